"""The one check of a new run, which also works out everything that the run starts with.

StartRun calls `check_run`, also in a simulation; `plan` and the console call it through `check_plan`. So all of them
refuse the same inputs. The other modules of this package hold the single checks, and this one puts them in order.

The order matters, because the input is completed on the way: it gets the task's devices, the defaults of the task and
its data, and the masks and noise that its sites require. Later checks see the completed input.

`wanted` is that input, and `context` reads what is stored in the deployment or the simulation. *Masks* are secure
aggregation: they are removed with the help of the *mask keeper*, or cancel between sites that are *peers*. A *learner*
(boosted trees, or a solved linear layer) is fitted from sums over the examples. A run that `is_evaluation` only
measures its base version. The *rival* is the live version, if sites or devices have to measure it too before the new
one is promoted.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from edgetrain import keys, limits
from edgetrain.aws.function_memory import FunctionMemory
from edgetrain.contracts import (
    AT_SITES,
    ClientSettings,
    DataIndex,
    ExampleUses,
    FileEntry,
    KeeperTerms,
    Manifest,
    ProgramPointer,
    RunDefaults,
    RunInput,
    RunOrigins,
    RunRecord,
    SiteNeeds,
    SiteRow,
    TaskSpec,
)
from edgetrain.contracts.records import ComparedAt, MeasuredAs
from edgetrain.contracts.tasks import FrozenCost, Thresholds
from edgetrain.errors import InvalidRunInput, ModelNotFound
from edgetrain.federated.batches import choose_concurrency
from edgetrain.federated.privacy.budgets import refuse_without_privacy
from edgetrain.federated.privacy.example_origins import collect_earlier_uses
from edgetrain.federated.privacy.origins import determine_origins
from edgetrain.federated.privacy.planning import check_delta
from edgetrain.inputs.declarations import find_settings
from edgetrain.models.evaluation.kept_thresholds import set_thresholds
from edgetrain.server.validation import default_masks
from edgetrain.server.validation.batch_parts import describe_batch_parts
from edgetrain.server.validation.client_settings import settings_of_run
from edgetrain.server.validation.combinations import check_combinations
from edgetrain.server.validation.context import RunContext
from edgetrain.server.validation.data_and_program import other_model
from edgetrain.server.validation.data_needs import check_clients, check_metrics, check_target, check_without_data
from edgetrain.server.validation.evaluations import check_evaluation, check_groups, check_same_devices
from edgetrain.server.validation.features import Draft
from edgetrain.server.validation.inputs import check_input, parse_input
from edgetrain.server.validation.known_tests import check_known_tests
from edgetrain.server.validation.learners import check_learner_rounds, check_room_in_sums
from edgetrain.server.validation.memory import check_example_memory, check_memory, estimate_frozen_memory
from edgetrain.server.validation.peers import check_peer_run
from edgetrain.server.validation.personal import check_held_out_examples, describe_personal_models
from edgetrain.server.validation.places import WITHOUT_MEASURING, check_measurement
from edgetrain.server.validation.private_defaults import choose_dp_sgd, describe_scaling, replace_linear
from edgetrain.server.validation.private_learning import check_private_learning
from edgetrain.server.validation.promotion import check_promotion, describe_comparison, find_rival
from edgetrain.server.validation.site_needs import (
    check_min_sites,
    check_single_step,
    list_sites_needing_noise,
    needs_of,
)
from edgetrain.server.validation.task_defaults import choose_defaults
from edgetrain.server.validation.thresholds import resolve_run_thresholds
from edgetrain.server.validation.trainers import check_trainer_settings
from edgetrain.server.validation.validation import check_validation, describe_score, refuse_choice_for_own_models
from edgetrain.server.validation.workload import check_run_time, count_largest_client


@dataclass(frozen=True, kw_only=True)
class CheckedRun:
    """A run that may start, and what its check has found. `input` has the defaults of the task and its data."""

    input: RunInput
    #: The description of the imported data, and the current build of the task's training program.
    index: DataIndex
    program: ProgramPointer
    spec: TaskSpec
    defaults: RunDefaults | None
    #: Which of the task's defaults the run gets, and what its privacy protects.
    notes: tuple[str, ...]
    #: The settings with which clients train.
    client: ClientSettings
    strategy_code: bytes
    first_weights: FileEntry
    base: Manifest | None
    #: Sentences on how `first_weights` have to be adapted to the program; empty if they fit.
    carried: tuple[str, ...]
    #: How an evaluation measures a version that does not fit the task's current program.
    measured_as: MeasuredAs | None
    #: The decision thresholds of the version that is measured or trained, if they differ from the program's.
    thresholds: Thresholds | None
    #: The mask keeper's public key and its smallest cohort, if the run uses the keeper.
    keeper: KeeperTerms | None
    #: If the sites mask against each other: the hash of their names and keys.
    peers: str | None
    #: In a run with `privacy`: whether its task and its metrics come from public values or have noise.
    origins: RunOrigins | None
    #: In a run with `example_privacy`: the earlier uses of the examples that its model depends on.
    example_uses: ExampleUses | None
    #: The masks and noise that the run gets because its sites require them, and what it takes of their budgets.
    site_needs: SiteNeeds | None
    #: If masks are the run's default: that it has them, or a warning that it has not.
    masks_note: str | None
    compared_at: ComparedAt | None
    #: Whether it is a forced measurement, after which its version has no epsilon.
    ends_epsilon: bool
    #: The rows of the test set that do not count, because a version has trained on them, with a bit for each.
    known_tests: int

    def check_fleet(self, find_lack: Callable[[RunInput, TaskSpec], str | None]) -> None:
        """Raise `InvalidRunInput` if the fleet is too small for the run's default masks, according to `find_lack`."""
        if self.masks_note is not None and self.input.secure_aggregation:
            default_masks.check_fleet(self.input, self.keeper, lambda run: find_lack(run, self.spec))

    def describe_choices(self) -> tuple[str, ...]:
        """Say which masks and which noise the run gets, and what it takes of its sites' budgets."""
        return (*(self.site_needs or SiteNeeds()).sentences(), *filter(None, [self.masks_note]))


def check_run(context: RunContext, given: Any) -> CheckedRun:
    """Check the input of a new run against its task, its data and its deployment. Nothing is written.

    Raises:
        InvalidRunInput: the message names the field and what was expected.
        DataNotFound: the task has neither imported data nor devices that train.
        TaskNotBuilt: the task has no training program.
        TaskChanged: data and program have different labels or shapes.
        StrategyInvalid: the input names a user's strategy that is not stored, or cannot be used.
        ModelNotFound: the version `base_version` does not exist.
        PrivacyBudgetSpent: the budgets of its sites have no room for it.
    """
    # Find what the input refers to: its data, its sites, its program and its base version.
    wanted = context.resolve_base_version(_parse_within_quota(context, context.add_task_devices(given)))
    index = context.index(wanted)
    wanted = _make_room_for_largest_client(wanted, index)
    sites = _check_sites(context, wanted)
    program, spec = context.program(index)
    declared = {row.name: row.declared for row in sites if row.declared is not None}
    protects_examples = wanted.example_privacy is not None or bool(list_sites_needing_noise(wanted, spec, declared))
    # No epsilon covers the exact sums of the learner `Linear`, so a run that protects examples trains that layer by
    # DP-SGD. `replace_linear` removes the learner from the spec, which is why this is noted first.
    is_linear = spec.is_solved
    if protects_examples and not wanted.is_evaluation:
        spec = replace_linear(spec)
    # This refuses features that cannot be used together.
    check_combinations(Draft(wanted, "simulation" if context.is_simulated else "deployment", spec))
    # This id stands for a task without imported data.
    if index.dataset_id == AT_SITES:
        check_without_data(wanted)
    base = context.base_version(wanted)
    base_run = _find_base_run(context, base)
    if (earlier_run := wanted.same_devices_as) is not None:
        check_same_devices(wanted, context.stored_run(earlier_run), context.list_measuring_devices(earlier_run))

    # Complete the input with the task's defaults, and then with what its sites require.
    defaults = None
    notes = tuple[str, ...]()
    if protects_examples and not wanted.is_evaluation:
        defaults, notes = choose_dp_sgd(wanted, spec, is_linear=is_linear)
    if defaults is None:
        has_site_budgets = any(declaration.budget for declaration in declared.values())
        defaults, fedsgd_notes = choose_defaults(wanted, spec, index, base_run, has_site_budgets=has_site_budgets)
        notes += fedsgd_notes
    wanted = wanted.fitted_to(len(index.clients), defaults)
    check_clients(wanted, index)
    check_input(wanted)  # again, as the data may have fewer clients than the input expects, and the task more rounds
    rival = find_rival(context, wanted, index, spec)
    measurements = 1 if rival is None else 2  # the sites measure the new version, and the live one if it is a rival
    needs = needs_of(wanted, spec, declared, defaults, measurements=measurements)
    if needs is not None:
        wanted = needs.filled_into(wanted)
        check_target(wanted, index, needs)

    # Check the completed input against the task and its data.
    check_trainer_settings(wanted, spec)
    check_learner_rounds(spec.learner, wanted.rounds)
    check_room_in_sums(spec.learner, wanted, index)
    if wanted.privacy is None:
        # Data with a privacy budget allow only private runs. `instead` is the remedy that fits this kind of run.
        instead = {"expected": "`edgetrain evaluate --data` with files of this machine"} if wanted.is_evaluation else {}
        if spec.learner is not None and not wanted.is_evaluation:
            instead = {"expected": "a task with a network, because no epsilon covers a learner's sums"}
        if wanted.publish:
            instead = {"expected": WITHOUT_MEASURING}
        refuse_without_privacy(context.budget(wanted.task), **instead)
    check_metrics(wanted, index, spec)
    check_held_out_examples(wanted, index, is_simulated=context.is_simulated)
    compared_at = check_promotion(context, wanted, index, spec, needs, rival)
    check_validation(wanted, index, spec, is_simulated=context.is_simulated)

    # Determine what the run starts with: its weights, its decision thresholds and its clients' settings.
    code = context.strategy_code(wanted)
    weights = _first_weights(context, wanted, index, program, spec, base)
    measured_as = None
    thresholds = None
    ends_epsilon = False
    if wanted.is_evaluation and base is not None:
        ends_epsilon = check_measurement(base, wanted, index, context.site)
        plan = context.plan_evaluation(base, program, spec, is_remote=bool(wanted.devices))
        program = plan.program
        spec = plan.spec
        measured_as = plan.measured_as
        thresholds = plan.thresholds
        check_groups(wanted, spec, declared)
    chosen = resolve_run_thresholds(context, wanted, base, spec)
    thresholds = chosen.thresholds or thresholds
    spec = set_thresholds(spec, chosen.thresholds)
    notes += chosen.notes
    client = settings_of_run(wanted, spec, code)
    check_private_learning(wanted, spec, client)
    notes += describe_scaling(client, wanted.rounds)
    if not wanted.is_evaluation:
        notes += tuple(describe_batch_parts(spec, client))
    # The strategy gives each client a model of its own, as Ditto does.
    if client.is_personal:
        refuse_choice_for_own_models(wanted)

    # Check what the deployment has to provide: masks, and functions that are large enough.
    masks_note = None
    is_left_open = not (context.is_simulated or wanted.secure_aggregation)
    if is_left_open and default_masks.has_default_masks(wanted, spec, base_run):
        wanted, masks_note = default_masks.mask_by_default(context, wanted)
    _check_functions(context.memory, wanted, spec, client, index, program.frozen_cost)
    peers = check_peer_run(wanted, sites)
    # Peers mask against each other, and need no keeper.
    keeper = _check_keeper(context, wanted) if peers is None else None
    if keeper is not None:
        check_min_sites(wanted, declared, keeper)
    if wanted.privacy is not None:
        check_delta(wanted.privacy, len(wanted.sites or index.clients) or wanted.devices)
    return CheckedRun(
        input=wanted,
        index=index,
        program=program,
        spec=spec,
        defaults=defaults,
        notes=(
            *notes,
            *describe_score(wanted, spec),
            *_describe_protection(wanted, spec),
            *check_single_step(wanted, spec, client, declared),
            *describe_comparison(compared_at, rival),
            *describe_personal_models(wanted, index),
        ),
        client=client,
        strategy_code=code,
        first_weights=weights,
        base=base,
        carried=() if base is None or wanted.is_evaluation else context.plan_carry(base, program),
        measured_as=measured_as,
        thresholds=thresholds,
        keeper=keeper,
        peers=peers,
        origins=None if wanted.privacy is None else determine_origins(wanted, index, program, spec, base),
        example_uses=None if wanted.example_privacy is None else collect_earlier_uses(index, program, base),
        site_needs=needs,
        masks_note=masks_note,
        compared_at=compared_at,
        ends_epsilon=ends_epsilon,
        known_tests=check_known_tests(context, wanted, index, spec, base),
    )


def _parse_within_quota(context: RunContext, given: Any) -> RunInput:
    """Parse a run's input, and fit its default `max_concurrency` to the account's quota of Lambda functions.

    The default leaves room for the functions of the API, and for those that run each minute.
    """
    wanted = parse_input(given)
    if "max_concurrency" in wanted.model_fields_set:
        return wanted
    functions = choose_concurrency(context.concurrency_quota())
    if functions == wanted.max_concurrency:
        return wanted
    # The input is parsed again, because its default deadline depends on this field.
    return parse_input({**given, "max_concurrency": functions})


def _check_functions(
    memory: FunctionMemory | None,
    wanted: RunInput,
    spec: TaskSpec,
    client: ClientSettings,
    index: DataIndex,
    cost: FrozenCost | None,
) -> None:
    """Check that a deployment's functions have the memory for a run, and the time for its heavy frozen layers."""
    if memory is None:
        return
    if cost is None:
        check_memory(memory, wanted, spec, client)
        check_example_memory(memory, wanted, spec, client, index)
    else:
        check_memory(memory, wanted, spec, client, estimate_frozen_memory(wanted, spec, client, index, cost))
        check_run_time(memory, wanted, spec, client, index, cost.shorten(index.token_share))


def _make_room_for_largest_client(wanted: RunInput, index: DataIndex) -> RunInput:
    """Raise the default of `max_examples` to the next power of two that an imported client needs.

    Raises:
        InvalidRunInput: no value is enough.
    """
    largest = count_largest_client(wanted, index)
    if largest <= wanted.max_examples or "max_examples" in wanted.model_fields_set or wanted.privacy is not None:
        return wanted
    if largest > limits.MAX_CLIENT_EXAMPLES:
        raise InvalidRunInput(
            f"a client has {largest:,} examples: expected at most {limits.MAX_CLIENT_EXAMPLES:,}; "
            "divide them among more clients"
        )
    return wanted.model_copy(update={"max_examples": 1 << (largest - 1).bit_length()})


def _find_base_run(context: RunContext, base: Manifest | None) -> RunRecord | None:
    """Return the run that has trained a version, if it is stored."""
    run_id = None if base is None else base.lineage.run_id
    return None if run_id is None else context.stored_run(run_id)


def _describe_protection(wanted: RunInput, spec: TaskSpec) -> list[str]:
    """Return what one example is, if the run protects single examples, and these are cut from recordings."""
    if wanted.example_privacy is None or (settings := find_settings(spec)) is None:
        return []
    return [*filter(None, [settings.describe_protection(by_owners=not wanted.functions)])]


def _check_sites(context: RunContext, wanted: RunInput) -> list[SiteRow]:
    """Check that the run's sites have joined for its task, and return their rows."""
    rows = []
    for name in wanted.sites:
        row = context.site(name)
        if row is None or row.left_at is not None:
            raise InvalidRunInput(
                f"sites: {name} has {'not joined' if row is None else 'left'}: "
                "expected sites of `edgetrain sites list`, or invite it"
            )
        if row.suspended_at is not None:
            raise InvalidRunInput(
                f"sites: {name} is suspended: leave it out, or lift that with `edgetrain sites restore {name}`"
            )
        if wanted.task not in row.tasks:
            raise InvalidRunInput(
                f"sites: {name} takes part in {', '.join(row.tasks)}, and not in {wanted.task}: its owner has to "
                f"accept the invitation of `edgetrain sites invite {name} --task {wanted.task}`"
            )
        rows.append(row)
    return rows


def _first_weights(
    context: RunContext,
    wanted: RunInput,
    index: DataIndex,
    program: ProgramPointer,
    spec: TaskSpec,
    base: Manifest | None,
) -> FileEntry:
    """Return the weights with which the run begins, after checking that they exist."""
    version = wanted.base_version
    if version is None:
        if (weights := context.initial_weights(program, wanted.initial_seed)) is None:
            raise InvalidRunInput(
                f"initial_seed is {wanted.initial_seed}, but no weights were drawn with it, which needs Keras: "
                "start the first such run with `edgetrain federate --initial-seed`"
            )
        return weights
    files = {} if base is None else {entry.name: entry for entry in base.files}
    if keys.WEIGHTS_FILE not in files or keys.SPEC_FILE not in files:
        raise ModelNotFound(
            f"base_version is {version}: task {wanted.task!r} does not have this version, or it has no weights"
        )
    before = context.spec(files[keys.SPEC_FILE])
    if wanted.is_evaluation:
        check_evaluation(wanted, index, spec)
    # `model` is the architecture's name, and `weights` describes its tensors. Another name is accepted if the tensors
    # are the same.
    elif spec.kind == "detection" and before.model != spec.model and before.weights != spec.weights:
        raise InvalidRunInput(other_model(version, before.model, spec.model, index))
    return files[keys.WEIGHTS_FILE]


def _check_keeper(context: RunContext, wanted: RunInput) -> KeeperTerms | None:
    """Return the terms of the mask keeper for a run with masks, after checking that it allows the run's cohort."""
    keeper = context.keeper_terms() if wanted.secure_aggregation else None
    if keeper is not None and (small := default_masks.find_small_size(wanted, keeper.fewest)):
        raise InvalidRunInput(
            f"{small}: expected {keeper.fewest} or more with secure_aggregation, "
            "because the mask keeper's owner allows no sum of fewer clients (mask_keeper_min_clients)"
        )
    return keeper
