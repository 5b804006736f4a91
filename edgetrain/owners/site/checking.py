"""Check a site's data against its tasks, and say what its policy lets leave. `Site.check` calls this.

The data are read with the code that the site uses for its work, and nothing is sent. A task's `spec` is the `task.json`
of its newest program; it is None as long as the operator has offered none. `rules` are the part of the policy for one
task.

A *trainer* is a user's own training code in a task. With a function `read`, it opens the data itself
(`spec.reads_own_data`). A Flower `ClientApp` loads them only while it trains, so even their number is unknown before
(`spec.counts_own_data`). A *learner*, such as boosted trees, sends sums over the examples in place of trained weights.

`rules.shares` lists what may leave besides updates, and `rules.min_group` is the fewest examples about which anything
is reported. *Masks* hide a site's numbers, so that only the sum over sites can be read. They are removed by a mask
keeper in another account, or cancel among the site's *peers*. `max_example_epsilon` is a privacy budget for single
examples, under which the site trains by DP-SGD. `max_epsilon` is one for noise on the whole update.
"""

from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Final

from edgetrain.clients.shared import layout
from edgetrain.clients.shared.audit import AuditLog
from edgetrain.clients.shared.data import (
    check_own_settings,
    choose_division,
    divide_site_examples,
    name_test_unit,
    open_owner_folder,
)
from edgetrain.clients.shared.kept_sides import KeptSides, Past, advise_forgetting
from edgetrain.clients.shared.needs import list_needs, trains_layer
from edgetrain.clients.shared.rules import protects_examples
from edgetrain.clients.site.describing import columns_of
from edgetrain.clients.site.places import OpenData, as_placed
from edgetrain.clients.site.plain_words import describe_uncovered, exact_count_words, policy_words, round_size
from edgetrain.clients.site.unrecorded import search_log
from edgetrain.common.cores import cores_of_function, usable_cores
from edgetrain.common.text.folders import files_below
from edgetrain.common.text.option_words import option
from edgetrain.contracts import Invitation, SiteColumns, SitePolicy, TaskPolicy, TaskSpec
from edgetrain.contracts.sites.divisions import UnrecordedTraining
from edgetrain.contracts.tunable import describe_tunable
from edgetrain.datasets.one_client import ClientExamples, make_reader_task
from edgetrain.documents.sites import CheckedTask
from edgetrain.errors import DataFileInvalid, SiteInvalid
from edgetrain.federated.privacy.example_settings import find_task_obstacle
from edgetrain.federated.privacy.site_budgets import MEASUREMENTS, get_metrics_noise
from edgetrain.models.runtime.trainers.code import Code
from edgetrain.models.runtime.trainers.program import TrainerProgram
from edgetrain.owners.site.peer_words import describe_masking, peer_warnings
from edgetrain.owners.site.people import notes_on_people
from edgetrain.storage.base import ObjectStore, find_record
from edgetrain.tasks.files.trainer_file import code_of

COUNTED_LATER: Final = (
    "The data were not read: the task's ClientApp loads them when it trains. "
    "min_examples and min_group are compared with the numbers that it reports, before anything leaves"
)
ONLY_HERE: Final = (
    "Masks do not hide a class, a column or a category that only this site has: "
    "its counts and its weights in a sum are this site's own"
)


def read_allowed_code(
    policy: SitePolicy, specs: Mapping[str, TaskSpec | None], files: Sequence[Path]
) -> dict[str, Code]:
    """Return the owner's copies of trainers with `read`, by their tasks. Nothing is executed.

    Raises:
        SiteInvalid: a file is not such a trainer of a task, or the policy does not allow it.
    """
    trainers = {task: spec.trainer for task in policy.tasks if (spec := specs.get(task)) and spec.trainer}
    codes = {}
    for file, code in zip(files, map(code_of, files), strict=True):
        tasks = [task for task, trainer in trainers.items() if trainer.code == code.sha256]
        if not tasks:
            wanted = ", ".join(f"{trainer.code} ({trainer.file})" for trainer in trainers.values())
            remedy = (
                f"expected {wanted}: get the operator's version" if wanted else "no task has a trainer: leave it out"
            )
            raise SiteInvalid(f"{file} has the hash {code.sha256}, and {remedy}")
        for task in tasks:
            if not trainers[task].reads:
                raise SiteInvalid(f"{file} has no `read`, so the check does not run it: leave it out")
            if code.sha256 not in policy.tasks[task].trainers:
                raise SiteInvalid(
                    f"{file} is not run, because tasks.{task}.trainers does not have {code.sha256}: "
                    "read the code, and add its hash"
                )
            codes[task] = code
    return codes


def find_core_limit(policy: SitePolicy) -> int | None:
    """Return the most cores that a site's work uses, or None for all of a job's instance.

    A site without an `account` runs on this machine. One in an AWS account works in a SageMaker job if it has an
    `instance_type`, and otherwise in a Lambda function, whose memory decides its cores.
    """
    if policy.account is None:
        return usable_cores(policy.cores)
    if policy.instance_type is not None:
        return policy.cores
    of_function = cores_of_function(policy.memory_mb)
    return min(of_function, policy.cores or of_function)


def check_task(
    policy: SitePolicy,
    task: str,
    spec: TaskSpec | None,
    open_data: OpenData,
    invitation: Invitation | None = None,
    code: Code | None = None,
    store: ObjectStore | None = None,
) -> CheckedTask:
    """Read a task's data as the site does, and return their size, what would leave, and warnings.

    Args:
        policy: The site's policy.
        task: The task's name.
        spec: The description of its program. Without one, the data have to be tables.
        open_data: Gives a local folder with the task's data.
        invitation: The operator's invitation, if the site still has it.
        code: The owner's allowed copy of a trainer. Without it, data that the trainer's `read` opens are not read.
        store: The site's bucket or folder, if it has one yet, with the record of what it has trained on.

    Raises:
        DataFileInvalid: they cannot be read, do not fit the task, or are too few for the policy.
    """
    rules = policy.tasks[task]
    # The data are read first. The rest of the function collects the notes, with those on the reading first. `as_placed`
    # makes them name the policy's place, and not the local copy.
    folder, _ = open_data(task, rules)
    notes = list(_warnings(policy, rules, spec))
    try:
        examples = None if spec is None else read_site_examples(policy, task, folder, spec, code, store)
        columns, remarks = _description(folder, rules, spec)
        notes += notes_on_people(policy, rules, folder, spec, examples)
    except DataFileInvalid as error:
        raise DataFileInvalid(as_placed(str(error), {folder: rules})) from error
    if spec is None or spec.trainer is None:
        unread = "The task has no program yet, so the data were only read as tables"
    else:
        unread = (
            "The data were not read, because the task's code does that: "
            f"allow it, and repeat this with {option('code', spec.trainer.file)}"
        )
    if spec is not None and spec.counts_own_data:
        notes.insert(0, COUNTED_LATER)
    elif examples is None:
        notes.insert(0, unread)
    else:
        # The policy's minimums count `people`: single examples, unless `persons` groups them by person or by recording.
        unit = rules.read.name_counted(are_grouped=examples.persons is not None)
        if examples.people < rules.min_examples:
            counted = "training examples" if examples.persons is None else f"{unit} to train on"
            raise DataFileInvalid(
                f"{rules.data} has {examples.people:,} {counted}, and min_examples is {rules.min_examples:,}: "
                "add data, or lower it"
            )
        notes[:0] = [as_placed(note, {folder: rules}) for note in examples.notes]
        if examples.persons is not None and rules.read.named_persons is None:
            notes.append(
                f"The rules count recordings, not their windows or copies: {examples.people:,} for training, and "
                f"{examples.test_people:,} for testing"
            )
        if examples.test_group < rules.min_group and "noisy_metrics" not in rules.shares:
            unit = name_test_unit(rules.read, examples)
            notes.append(f"No metrics will be shared: the test set has fewer {unit} than min_group ({rules.min_group})")
    notes += _notes_on_size(policy, rules, examples)
    return CheckedTask(
        task=task,
        data=rules.data or "",
        examples=None if examples is None else len(examples.x),
        test_examples=None if examples is None else len(examples.test_x),
        people=None if examples is None or rules.read.named_persons is None else examples.people,
        test_people=None if examples is None or rules.read.named_persons is None else examples.test_people,
        columns=columns,
        leaves=tuple(_leaves(policy, task, spec, has_own_order=bool(examples and examples.columns))),
        exposure=tuple(policy_words(policy, rules, spec, invitation)),
        notes=(*notes, *remarks),
    )


def suggest_size(rules: TaskPolicy, examples: ClientExamples) -> int:
    """Return a round number for `declared_examples`. It counts the test set, too, so that no row's values decide it."""
    return round_size((examples.people + examples.test_people) * (1 - rules.read.test_share))


def _notes_on_size(policy: SitePolicy, rules: TaskPolicy, examples: ClientExamples | None) -> Iterator[str]:
    declared = rules.declared_examples
    suggested = None if examples is None else suggest_size(rules, examples)
    if declared is None and policy.max_example_epsilon is not None:
        yield exact_count_words(suggested)
    # The declared number is used in place of the exact one, which would reveal something. A factor of two is accepted.
    if declared is not None and examples is not None and not declared / 2 <= examples.people <= declared * 2:
        yield (
            f"declared_examples is {declared:,}, which is far from the data, so steps have the wrong length: "
            f"write {suggested}"
        )


def read_site_examples(
    policy: SitePolicy,
    task: str,
    folder: Path,
    spec: TaskSpec,
    code: Code | None = None,
    store: ObjectStore | None = None,
) -> ClientExamples | None:
    """Return the examples as the site's next work has them, or None if only code that is not at hand can read them."""
    rules = policy.tasks[task]
    program = None
    if code is not None and spec.trainer is not None and spec.reads_own_data and not spec.counts_own_data:
        # The owner's copy may have another name. It lacks the frozen weights, which `read` does not get.
        trainer = spec.trainer.model_copy(update={"file": code.main, "frozen": None})
        program = TrainerProgram(code.archive(), spec, trainer, code.delivery)
    if program is not None or not spec.reads_own_data:
        division = choose_division(folder, spec, rules.read, is_private=protects_examples(policy))
        sides = (
            None
            if store is None
            else KeptSides(store, task, advise_forgetting("site", task), lambda: _read_past(store, task))
        )
        return divide_site_examples(folder, policy.name or "", division, sides, rules.min_group, program).examples
    check_own_settings(rules.read)
    if not any(files_below(folder)):
        raise DataFileInvalid(f"{folder} has no files: expected those that the task's trainer reads")
    return None


def _read_past(store: ObjectStore, task: str) -> Past:
    """Return what the courier has found out, or will, about the training before the site's record."""
    stored = find_record(store, layout.unrecorded_training(task), UnrecordedTraining)
    return Past(stored or search_log(store, AuditLog(store), task, lambda _: None))


def _description(folder: Path, rules: TaskPolicy, spec: TaskSpec | None) -> tuple[SiteColumns | None, list[str]]:
    """Return what the site would say about its columns now, or None, and notes about what it would not say.

    Raises:
        DataFileInvalid: the task has no program, and its data cannot be read as tables.
    """
    is_shared = "statistics" in rules.shares
    # `columns_of` fills this with the columns that it leaves out, each with the reason. Without a program, the tables
    # are read even if nothing is shared, because that is then the only check of the data.
    withheld = dict[str, str]()
    if spec is not None and not is_shared:
        return None, []
    try:
        columns = columns_of(folder, rules.read, rules.min_group, withheld)
    except DataFileInvalid as error:
        if spec is None:
            raise
        if spec.reads_own_data:
            return None, ["No statistics can leave: they are only about tables, and these files cannot be read as such"]
        has_tables = open_owner_folder(folder, rules.read, "site").format(make_reader_task(spec)) == "csv"
        if not has_tables:
            return None, []
        return None, [f"No statistics can leave: {as_placed(str(error), {folder: rules})}"]
    notes = [
        f"The column {name} is not described, because {why}. If it identifies nobody, list it in describe_anyway"
        for name, why in withheld.items()
    ]
    return (columns, notes) if is_shared else (None, [])


def _leaves(policy: SitePolicy, task: str, spec: TaskSpec | None, *, has_own_order: bool) -> Iterator[str]:
    """Yield a phrase for each thing that the policy lets leave the site for this task.

    `has_own_order` means that the task does not name the columns, so the site's tables decide their order.
    """
    rules = policy.tasks[task]
    masked = (
        "without masks, if the run has none"
        if rules.mask_keeper is None
        else f"masked, in a sum of at least {max(2, rules.min_sites)} sites"
    )
    if policy.peers:
        masked = describe_masking(policy)
    noise = [f"by DP-SGD within epsilon {policy.max_example_epsilon:g}"] if policy.max_example_epsilon else []
    noise += [f"with noise within epsilon {policy.max_epsilon:g}"] if policy.max_epsilon else []
    # A run with DP-SGD may spend its first rounds on measuring how the inputs and labels have to be scaled.
    scales = spec is not None and spec.has_dp_sgd and policy.max_example_epsilon is not None
    # With a budget for examples, the layer of `Linear` is trained by DP-SGD, so updates leave, and not a learner's
    # sums.
    if spec is not None and trains_layer(policy, spec):
        spec = spec.model_copy(update={"learner": None})
    size = "" if spec is None else f" of {spec.exchanged(spec.client).parameters:,} numbers"
    if spec is None or spec.learner is None:
        yield ", ".join([f"a model update{size} in each round", masked, *noise])
    if scales:
        yield (
            "in place of the first updates, the centre and spread of the model's inputs and labels, "
            "with the same noise and budget"
        )
    declared = rules.declared_examples
    count = (
        "the number of training examples"
        if declared is None
        else f"the declared number of training examples, {declared:,}"
    )
    yield f"{count}, and the code of a refusal"
    yield "its version of Edgetrain"
    yield "which masks it requires, its budget, and what runs have spent of it"
    if policy.peers:
        yield "its public key, and the names and public keys of its peers"
    if has_own_order:
        yield "a checksum of the columns' names, by which a run checks that all sites have the same order"
    counted = "people" if rules.read.named_persons else "rows"
    pooled = policy.count_pooled_sites(rules)
    sentences = {
        "metrics": f"counts and sums about a model's answers on the test set and about left-out examples, {masked}",
        "noisy_metrics": (
            f"counts of the answers, probabilities or errors of a run's last model on the test set, with noise of ± "
            f"{get_metrics_noise(policy, task) or 0:.1f}, {masked}; "
            f"{MEASUREMENTS} such answers would spend the whole budget"
        ),
        "counts": (
            f"with --share-counts, histograms of a model's input and answers, in groups of at least {rules.min_group}"
        ),
        "own_metrics": "a model's metrics on the test set, under the site's name",
        "statistics": f"the names and kinds of columns, and categories of at least {rules.min_group} {counted}; "
        f"their counts, sums, ranks, histograms and events over time, also for each category of a column, {masked}"
        + ("" if pooled is None else f"; also counts below {rules.min_group}, in a sum of at least {pooled} sites"),
        "loss": ", ".join(["the training loss", *(spec.trainer.train_metrics if spec and spec.trainer else ())]),
    }
    if not noise and (spec is None or spec.input_spec.columns is not None):
        sentences["metrics"] += f"; the same by an input column, for groups of at least {rules.min_group} {counted}"
    # Exact sums have no noise, so they are not listed for a site with a budget.
    if not noise:
        sums = "a learner's" if spec is None or spec.learner is None else f"{spec.learner.sums:,}"
        sentences["sums"] = f"{sums} exact sums over the training examples in each round, {masked}"
    yield from (sentences[share] for share in dict.fromkeys(rules.shares) if share in sentences)


def _warnings(policy: SitePolicy, rules: TaskPolicy, spec: TaskSpec | None) -> Iterator[str]:
    """Yield what the owner should know of the task's program, and of the gaps in the policy's protection."""
    if spec is not None and spec.trainer is not None and spec.trainer.tunable:
        yield describe_tunable(spec.trainer.tunable)
    if spec is not None:
        yield from (need.sentence for need in list_needs(policy, rules, spec))
    yield from peer_warnings(policy, rules)
    if (policy.peers or rules.mask_keeper) and not (policy.max_epsilon or policy.max_example_epsilon):
        yield ONLY_HERE
    if rules.mask_keeper is None and not policy.peers and rules.min_sites > 1:
        yield "Without mask_keeper the operator can read this site's update, whatever min_sites says"
    if (uncovered := describe_uncovered(policy, rules.shares)) is not None:
        yield uncovered
    if spec is None or spec.trainer is None or policy.max_example_epsilon is None:
        return
    # Nothing keeps the trainer from taking part under the budget, so its own code adds the noise.
    if find_task_obstacle(spec) is None:
        yield (
            f"The privacy budget trusts {spec.trainer.file}: read whether its train clips each example's gradient, "
            "and adds the noise that it declares"
        )
