"""Decide by an owner's policy whether a site or a device may do some work.

No function here reads data or stores anything. A broken rule raises `WorkRefused`, whose message is for the owner, and
whose code is what the operator learns. The `charge_` functions return the totals of the privacy ledger after the work,
and `ledger.py` records them.

`policy` is the owner's whole policy, and `rules` its section for one task. Messages name the policy's settings, such as
`min_sites`. *Terms* come from the operator: `SiteTerms` say what kind of work is wanted, and `RoundTerms` how a model
is trained or measured. The *ledger* is the owner's record of the work done and the privacy spent.

There are two budgets: `max_example_epsilon` protects single examples by DP-SGD, and `max_epsilon` the client's data as
a whole. The latter is accounted in *cost*, (sensitivity / noise deviation)^2, which adds up over updates. *Masks* hide
a client's numbers in a sum. They are agreed among *peers*, sites that have pinned each other's keys, or removed from
the sum by a *mask keeper*, which may also add the noise.
"""

import math
import sys
from collections import Counter
from collections.abc import Collection, Iterable

import numpy as np
import numpy.typing as npt

from edgetrain import limits
from edgetrain.clients.shared import layout
from edgetrain.clients.shared.held_budgets import require_confirmed
from edgetrain.clients.shared.peer_rules import check_peers
from edgetrain.clients.shared.trusted_noise import check_trusted, compute_update_cost, hash_keeper_run
from edgetrain.contracts import (
    CUSTOM_STRATEGY,
    ClientSettings,
    Masks,
    PeerMasks,
    RoundTerms,
    SiteOrder,
    SitePolicy,
    SiteTerms,
    Spent,
    TaskPolicy,
    TaskSpec,
)
from edgetrain.contracts.learners import Trees
from edgetrain.errors import WorkRefused
from edgetrain.federated.privacy.example_settings import find_dp_sgd_obstacle, find_shared_data
from edgetrain.federated.privacy.examples import compute_rdp_epsilon
from edgetrain.federated.privacy.gaussian import compute_gaussian_epsilon
from edgetrain.federated.privacy.site_budgets import get_metrics_noise, list_measurement_steps
from edgetrain.migrations.protocol.masks import wants_noisy_tally
from edgetrain.models.runtime.steps import examples_trained, steps_of


def check_work(
    policy: SitePolicy, terms: SiteTerms, training: RoundTerms | None, program: str | None, control: Collection[str]
) -> TaskPolicy:
    """Apply all rules that do not depend on the ledger, and return the task's policy.

    Args:
        policy: the owner's policy.
        terms: what is to be done.
        training: the round's settings; None for work without a model.
        program: the hash of the program, if it needs the owner's approval.
        control: the keys below `layout.CONTROL`, which stand for a pause and for approved programs.
    """
    rules = require_task_policy(policy, terms.task, control)
    needs_model = terms.work in ("train", "evaluate")
    needs_question = terms.work == "tally"
    if needs_model != (training is not None) or needs_question != (terms.question is not None):
        raise WorkRefused(f"the ticket does not have the parts of the work {terms.work}", code="task")
    if terms.groups is not None:
        _check_groups(policy, terms)
    check_peers(policy, terms, training)
    if program is not None:
        check_program(rules, terms.task, program, control)
    if training is not None:
        check_code(rules, training)
    if training is not None and terms.work == "train":
        check_training(policy, rules, training)
    # `terms.masks` are for a tally, and `training.masks` for an update. Either states the fewest clients in a sum.
    _check_terms(rules, terms, terms.masks or (None if training is None else training.masks))
    if terms.question is not None and terms.question.is_pooled:
        _check_pooling(policy, rules, terms)
    return rules


def _check_groups(policy: SitePolicy, terms: SiteTerms) -> None:
    """Check that results by group are asked of an evaluation, and that no privacy budget has to cover them."""
    if terms.work != "evaluate":
        raise WorkRefused(f"the work {terms.work} has no results by group", code="task")
    for budget in ("max_example_epsilon", "max_epsilon"):
        if getattr(policy, budget) is not None:
            raise WorkRefused(f"results by group are exact, which {budget} cannot cover", code="noise")


def require_task_policy(policy: SitePolicy, task: str, control: Collection[str]) -> TaskPolicy:
    """Return a task's policy, unless it is paused.

    `control` lists the objects below `layout.CONTROL`: a pause, and approvals.
    """
    if layout.PAUSED in control:
        raise WorkRefused("the site is paused: `edgetrain site resume` ends that", code="paused")
    if task not in policy.tasks:
        raise WorkRefused(f"the policy has no task {task}", code="task")
    return policy.tasks[task]


def check_program(rules: TaskPolicy, task: str, program: str, control: Collection[str]) -> None:
    """Check that the policy names a program, or that the owner has approved it since."""
    if program not in rules.programs and layout.approval(task, program) not in control:
        raise WorkRefused(f"program {program} is not approved: see `edgetrain site approve`", code="program")


def check_code(rules: TaskPolicy, terms: RoundTerms) -> None:
    """Check that the policy names the Python code that the work would run: a user's strategy or a task's trainer."""
    # This is the part of the strategy that runs on clients, if there is one. Its `code` is the SHA-256 of a user's
    # file.
    client_side = terms.settings.strategy
    is_users = client_side is not None and (client_side.name == CUSTOM_STRATEGY or client_side.code is not None)
    if client_side is not None and is_users and client_side.code not in rules.strategies:
        raise WorkRefused(
            f"strategies does not have {client_side.code}: get the file with this SHA-256 from the operator, "
            "and read it before you add it",
            code="strategy",
        )
    if terms.trainer is not None:
        check_trainer(rules, terms.trainer)


def check_trainer(rules: TaskPolicy, code: str) -> None:
    """Check that the policy names the hash of a task's own trainer."""
    if code not in rules.trainers:
        raise WorkRefused(
            f"trainers does not have {code}: get the code from the operator, read it, "
            "and add what `edgetrain tasks hash` prints",
            code="trainer",
        )


def protects_examples(policy: SitePolicy, terms: RoundTerms | None = None) -> bool:
    """Return whether an epsilon for examples has to hold: the owner's budget, or that of a round."""
    return policy.max_example_epsilon is not None or (terms is not None and terms.settings.example_privacy is not None)


def check_own_order(rules: TaskPolicy, spec: TaskSpec) -> None:
    """Check that a policy does not rely on the order or the steps of a trainer that decides them itself."""
    if spec.trainer is None or not spec.trainer.has_own_order:
        return
    # An unset `order` means a secret one at a site.
    relied = {"a secret order": rules.order in (None, "secret"), "min_steps": rules.min_steps > 1}
    if unenforced := [name for name, is_set in relied.items() if is_set]:
        raise WorkRefused(
            f"{' and '.join(unenforced)} cannot be enforced, because {spec.trainer.file} makes its own batches: "
            "ask the operator for a "
            "train with the parameter `batches`, or check its loop yourself, "
            'and write order = "trainer" and min_steps = 1',
            code="data",
        )


def check_strategy_file(terms: RoundTerms, sha256: str | None) -> None:
    """Check that the file of a user's strategy is the one that the terms name, by which owners allow it."""
    if sha256 != (None if terms.settings.strategy is None else terms.settings.strategy.code):
        raise WorkRefused(
            f"the ticket's strategy has the SHA-256 {sha256}, and its terms name another, "
            "which strategies is compared with",
            code="strategy",
        )


def _check_terms(rules: TaskPolicy, terms: SiteTerms, masks: Masks | PeerMasks | None) -> None:
    """Check the kind of work, its cohort, and the masks of its tally. A round of devices does not name its clients."""
    if terms.work in ("columns", "tally") and "statistics" not in rules.shares:
        raise WorkRefused("shares does not have statistics", code="shares")
    # `sites` is empty in a round of devices. Only masks can then enforce a minimum of clients.
    if not terms.sites and masks is None and rules.min_sites > 1:
        raise WorkRefused(
            "a round without masks does not say how many take part, which min_sites requires", code="cohort"
        )
    if 0 < len(set(terms.sites)) < rules.min_sites:
        raise WorkRefused(
            f"the work is for {len(set(terms.sites))} sites, and min_sites is {rules.min_sites}", code="cohort"
        )
    if terms.work == "tally" or (terms.wants_metrics and {"metrics", "noisy_metrics"} & set(rules.shares)):
        _check_masks(rules, terms.masks)


def _check_pooling(policy: SitePolicy, rules: TaskPolicy, terms: SiteTerms) -> None:
    """Check that small counts go only into a sum over all of enough sites, which all answer the same question."""
    needed = policy.count_pooled_sites(rules)
    sites = len(set(terms.sites))
    if needed is None or sites < needed or terms.masks is None or terms.masks.fewest != sites:
        raise WorkRefused("the question asks for small counts, which min_pooled_sites does not allow", code="cohort")
    if terms.masks.nonce != terms.question_nonce:
        raise WorkRefused("the masks are not bound to the question, so other sites may get another one", code="masks")


def check_training(policy: SitePolicy, rules: TaskPolicy, terms: RoundTerms) -> None:
    """Check the terms of an update, for the most examples that they allow."""
    # A learner, such as boosted trees, sends sums over the examples, and takes no training steps.
    if terms.learner is None:
        check_examples(rules, terms.settings, terms.max_examples)
    else:
        check_sums_allowed(policy, rules, terms.learner.name)
        check_summed_examples(rules, terms.max_examples)
    _check_masks(rules, terms.masks)
    if policy.max_example_epsilon is not None and terms.settings.example_privacy is None:
        raise WorkRefused("the run does not train by DP-SGD, which max_example_epsilon requires", code="noise")
    if policy.max_epsilon is not None:
        check_trusted(terms, rules.mask_keeper)


def check_sums_allowed(policy: SitePolicy, rules: TaskPolicy, learner: str) -> None:
    """Check that the owner has agreed to a learner's sums, from which a model can single out a row (docs/adr/0074)."""
    for budget in ("max_example_epsilon", "max_epsilon"):
        if getattr(policy, budget) is not None:
            raise WorkRefused(
                f"the learner {learner} sends exact sums, which {budget} cannot cover: "
                "ask the operator for a private run of a network",
                code="noise",
            )
    if "sums" not in rules.shares:
        raise WorkRefused(
            f"the learner {learner} sends exact sums, which can show single rows in spite of min_group and min_steps: "
            "if you accept "
            'that, add "sums" to shares',
            code="shares",
        )


def allows_sums(policy: SitePolicy, rules: TaskPolicy) -> bool:
    """Return whether `check_sums_allowed` lets trees train."""
    try:
        check_sums_allowed(policy, rules, Trees.name)
    except WorkRefused:
        return False
    return True


def check_summed_examples(rules: TaskPolicy, examples: int, persons: npt.NDArray[np.int64] | None = None) -> None:
    """Check that a learner's update is about enough examples, or about enough of their `persons`."""
    count = examples if persons is None else len(np.unique(persons))
    for name, least in {"min_examples": rules.min_examples, "min_group": rules.min_group}.items():
        if count < least:
            unit = rules.read.name_counted(are_grouped=persons is not None)
            raise WorkRefused(
                f"the sums are of {count:,} {unit}, and {name} is {least:,}",
                code="examples",
            )


def check_examples(
    rules: TaskPolicy, settings: ClientSettings, examples: int, persons: npt.NDArray[np.int64] | None = None
) -> None:
    """Check that these settings train on enough examples, and in enough steps, for a client with so many `examples`.

    With `persons`, people are counted in place of rows. The worst case applies: the rows that are trained on belong
    to the people who have the most rows.
    """
    steps = min(steps_of(examples, settings), _count_visible_steps(settings))
    privacy = settings.example_privacy
    if privacy is None:
        seen = min(examples, examples_trained(examples, settings.model_copy(update={"steps": steps})))
        if persons is not None:
            # The rows of each person, in falling order. `seen` becomes the fewest people who have that many rows
            # together.
            largest_first = np.sort(np.unique(persons, return_counts=True)[1])[::-1]
            seen = int(np.searchsorted(largest_first.cumsum(), seen)) + 1
    else:
        # The expected number of examples that DP-SGD's sampling draws at least once.
        seen = math.ceil(examples * (1 - (1 - privacy.sampling_rate) ** steps))
    if seen < rules.min_examples:
        unit = rules.read.name_counted(are_grouped=persons is not None)
        raise WorkRefused(
            f"the round trains on {seen:,} {unit}, and min_examples is {rules.min_examples:,}",
            code="examples",
        )
    if steps < rules.min_steps:
        raise WorkRefused(f"the round takes {steps:,} steps, and min_steps is {rules.min_steps:,}", code="examples")


def _count_visible_steps(settings: ClientSettings) -> int:
    """Return how many of the last steps show in an update.

    FedProx's term and weight decay shrink all earlier steps.
    If they remove them entirely, the update is that of the last batch.
    """
    # Each step multiplies the change so far by this factor. If it shrinks nothing, there is no limit.
    kept = abs(1 - settings.learning_rate * (settings.proximal_mu + settings.of_optimizer["weight_decay"]))
    # The step that lies k steps back has the weight kept^k, and these weights sum to 1 / (1 - kept).
    return round(1 / (1 - kept)) if kept < 1 else sys.maxsize


def _check_masks(rules: TaskPolicy, masks: Masks | PeerMasks | None) -> None:
    """Check that the work is masked for the policy's mask keeper, if it names one, and among enough sites."""
    if isinstance(masks, PeerMasks):  # they replace the keeper, and `check_peers` has checked them
        return
    if rules.mask_keeper is not None and (masks is None or masks.keeper != rules.mask_keeper):
        raise WorkRefused(
            "the work has no masks, which mask_keeper requires"
            if masks is None
            else "the masks are for another keeper than mask_keeper",
            code="masks",
        )
    if masks is not None and masks.fewest < rules.min_sites:
        raise WorkRefused(
            f"the keeper may reveal a sum of {masks.fewest} sites, and min_sites is {rules.min_sites}", code="cohort"
        )


def charge_work(
    policy: SitePolicy, spent: Spent, day: str, task: str, update: tuple[RoundTerms, TaskSpec] | None
) -> Spent:
    """Return the ledger's totals after one more piece of work, or raise `WorkRefused` if a limit has no room for it.

    `update` has the round's settings and the program's description. It is None if the work makes no update.
    """
    rules = policy.tasks[task]
    if spent.day == day and spent.today.get(task, 0) >= rules.rounds_per_day:
        raise WorkRefused(f"rounds_per_day is {rules.rounds_per_day:,}", code="rate")
    # For each kind of DP-SGD step (sampling rate and noise), how many were taken. Epsilon is computed from all of them.
    steps = Counter(dict(spent.example_steps))
    if update is not None:
        terms, spec = update
        require_confirmed(policy, spent)
        if (obstacle := find_dp_sgd_obstacle(spec, terms.settings)) is not None:
            raise WorkRefused(obstacle, code="noise")
        # Examples that share data, such as overlapping windows, would make the epsilon of one example misleading.
        if policy.max_example_epsilon is not None and (shared := find_shared_data(spec, by_owners=True)) is not None:
            raise WorkRefused(shared, code="noise")
        if terms.settings.example_privacy is not None:
            steps[terms.settings.example_privacy] += terms.settings.steps or 0
        if policy.max_example_epsilon is not None:
            _check_budget(
                "max_example_epsilon", policy.max_example_epsilon, compute_rdp_epsilon(steps.items(), policy.delta)
            )
        if policy.max_epsilon is not None:
            spent = _charge_client_epsilon(
                spent,
                terms,
                compute_update_cost(terms, rules.mask_keeper, spec.parameters),
                policy.max_epsilon,
                policy.delta,
            )
    return count_work(spent, day, task).model_copy(update={"example_steps": tuple(steps.items())})


def count_work(spent: Spent, day: str, task: str) -> Spent:
    """Return the ledger with one more piece of work for this day and task, without checking `rounds_per_day`."""
    today = Counter(spent.today if spent.day == day else {})
    return spent.model_copy(update={"day": day, "today": dict(today + Counter([task]))})


def choose_metrics_noise(policy: SitePolicy, terms: SiteTerms) -> float | None:
    """Return the noise with which this work measures a model, or None.

    Each measurement is charged, so only a run's last model gets one.
    """
    if terms.work != "evaluate" or not terms.wants_metrics:
        return None
    # A noisy tally has zeros in place of most counts. In a masked sum with exact tallies, those counts would come
    # from the other sites only, and so could reveal a single site's.
    return get_metrics_noise(policy, terms.task) if terms.masks is None or wants_noisy_tally(terms) else None


def draws_noise(policy: SitePolicy, order: SiteOrder) -> bool:
    """Return whether the work would give another result a second time, and be charged for it."""
    if order.terms.work != "train" or order.model is None:
        return choose_metrics_noise(policy, order.terms) is not None
    return order.model.terms.settings.example_privacy is not None or order.model.terms.privacy is not None


def charge_metrics(policy: SitePolicy, spent: Spent, terms: SiteTerms, spec: TaskSpec) -> Spent:
    """Return the ledger after the work's metrics with noise, if it has any."""
    measured = list_measurement_steps(choose_metrics_noise(policy, terms), spec)
    if not measured or policy.max_example_epsilon is None:
        return spent
    require_confirmed(policy, spent)
    steps = Counter(dict(spent.example_steps)) + Counter(dict(measured))
    _check_budget("max_example_epsilon", policy.max_example_epsilon, compute_rdp_epsilon(steps.items(), policy.delta))
    return spent.model_copy(update={"example_steps": tuple(steps.items())})


def _charge_client_epsilon(spent: Spent, terms: RoundTerms, cost: float, limit: float, delta: float) -> Spent:
    """Return the ledger after an update with this privacy cost.

    A keeper's noise covers only one update of a client in each round.
    """
    # The first check gives better advice if even an unused budget is too small for one round.
    if (alone := compute_gaussian_epsilon(cost, delta)) > limit:
        raise WorkRefused(
            f"one round of this run costs epsilon {alone:.3g}, more than max_epsilon {limit:g}: "
            "ask the operator for a run with more noise, or raise the limit",
            code="budget",
        )
    sums = dict(spent.sums)
    # Without a `noise_multiplier`, the client adds no noise, and relies on the keeper's. `sums` has the last round of
    # each such run for which an update has left.
    if terms.masks is not None and terms.privacy is not None and terms.privacy.noise_multiplier is None:
        run = hash_keeper_run(terms.masks.nonce, terms.run_id)
        if terms.round <= sums.get(run, 0):
            raise WorkRefused(
                f"an update for round {sums[run]} has left already, and the keeper's noise covers only one: "
                "wait for the next round",
                code="noise",
            )
        sums[run] = terms.round
    _check_budget("max_epsilon", limit, compute_gaussian_epsilon(spent.cost + cost, delta))
    return spent.model_copy(update={"cost": spent.cost + cost, "sums": sums})


def _check_budget(name: str, limit: float, epsilon: float) -> None:
    if epsilon > limit:
        raise WorkRefused(f"the round would raise epsilon to {epsilon:.3g}, and {name} is {limit:g}", code="budget")


def check_sizes(policy: SitePolicy, sizes: Iterable[int]) -> None:
    """Raise `WorkRefused` if a site in an account cannot receive files of these sizes."""
    largest = max(sizes, default=0)
    if policy.account is not None and largest > limits.SITE_FILE_BYTES:
        raise WorkRefused(
            f"a file of the task has {largest / 1e9:.1f} GB: a site in an AWS account receives files of at most "
            f"{limits.SITE_FILE_BYTES / 1e9:g} GB, so the operator has to divide it",
            code="failed",
        )
