"""List what a policy lacks for a task, so that its owner can fix everything before a run is refused.

The modules in `sdk/sites/` call this when they write or check a policy. As far as possible, it calls the rules that
would refuse the work (`rules.py`), so that the advice agrees with them.

The *owner* has the data of a site or a device. `policy` is the owner's whole policy, `rules` its section for one task,
and `spec` the task's description. `rules.shares` lists what may leave besides updates, such as `metrics` or a learner's
`sums`. A policy may have two privacy budgets: `max_example_epsilon` protects single examples by DP-SGD, and
`max_epsilon` the client's data as a whole.
"""

from collections.abc import Callable, Iterable, Iterator
from functools import partial
from typing import NamedTuple

from edgetrain.clients.shared import rules as work_rules
from edgetrain.contracts import RoundTerms, SitePolicy, TaskPolicy, TaskSpec
from edgetrain.contracts.trainers import contents_of
from edgetrain.errors import WorkRefused
from edgetrain.federated.privacy.example_settings import find_shared_data, find_task_obstacle
from edgetrain.federated.privacy.noisy_scores import NO_NOISY_SCORE, find_noisy_score

#: The words for the work that a rule is about, such as "training", and a call that raises `WorkRefused` if it is
#: broken.
Check = tuple[str, Callable[[], None]]


class Need(NamedTuple):
    """A requirement that a policy does not meet.

    `sentence` explains it to the owner, and has no full stop. If `share` is set, the owner meets the requirement by
    adding that word to the task's `shares`.
    """

    sentence: str
    share: str | None = None


def list_needs(policy: SitePolicy, rules: TaskPolicy, spec: TaskSpec) -> list[Need]:
    """Return what the policy lacks for training and measuring a task. What depends on a run's options is left out."""
    needs = [*_collect_refusals(_list_checks(policy, rules, spec))]
    if policy.max_example_epsilon is not None:
        # This budget requires DP-SGD. Each function returns a sentence if DP-SGD cannot cover the task.
        lack = find_task_obstacle(spec) or find_shared_data(spec, by_owners=True)
        if lack is not None:
            needs.append(Need(f"All training will be refused: {lack}"))
    # `min_steps` is the fewest training steps that the owner allows for an update. A learner takes no steps, and those
    # of a task's own trainer do not follow from `spec.client`, the task's default settings.
    if rules.min_steps > 1 and spec.client.has_single_step and not (spec.learner or spec.trainer):
        needs.append(
            Need(
                "Training with the task's defaults will be refused, because a round has one step: ask the operator for "
                f"--epochs {rules.min_steps}, or set min_steps = 1"
            )
        )
    return [*needs, *list_measuring_needs(policy, rules, spec)]


def list_run_needs(policy: SitePolicy, rules: TaskPolicy, terms: RoundTerms) -> list[Need]:
    """Return what the policy lacks for a run that has offered work, apart from the approval of its program.

    `terms` are those of the offered round. The task's description is not known here.
    """
    checks: list[Check] = [
        ("work of that run", partial(work_rules.check_code, rules, terms)),
        ("training of that run", partial(work_rules.check_training, policy, rules, terms)),
    ]
    return [*_collect_refusals(checks), *list_measuring_needs(policy, rules, None)]


def trains_layer(policy: SitePolicy, spec: TaskSpec) -> bool:
    """Return whether the owner trains a `Linear` task's layer by DP-SGD, and sends no sums.

    Such a layer is usually *solved* from exact sums, which a budget per example cannot cover.
    """
    return spec.is_solved and policy.max_example_epsilon is not None


def _collect_refusals(checks: Iterable[Check]) -> Iterator[Need]:
    """Run all checks, and yield a need for each one that refuses."""
    # Among these checks, only `check_sums_allowed` refuses with the code `shares`, so "sums" is the remedy.
    for work, check in checks:
        try:
            check()
        except WorkRefused as refusal:
            yield Need(f"All {work} will be refused: {refusal}", "sums" if refusal.code == "shares" else None)


def _list_checks(policy: SitePolicy, rules: TaskPolicy, spec: TaskSpec) -> Iterator[Check]:
    """Yield the checks that depend only on the policy and the task: its trainer, its files' sizes, and its sums."""
    if spec.trainer is not None:
        yield "work", partial(work_rules.check_trainer, rules, spec.trainer.code)
    yield "work", partial(work_rules.check_own_order, rules, spec)
    sizes = [spec.model_bytes, *(file.size for file in contents_of(spec.trainer).values())]
    yield "work", partial(work_rules.check_sizes, policy, sizes)
    if spec.learner is not None and not trains_layer(policy, spec):
        yield "training", partial(work_rules.check_sums_allowed, policy, rules, spec.learner.name)


def list_measuring_needs(policy: SitePolicy, rules: TaskPolicy, spec: TaskSpec | None) -> Iterator[Need]:
    """Yield the reasons why the owner would send no metrics of a version.

    A need proposes a word for `shares` only if the owner's privacy budget would cover those metrics.
    """
    # Without a spec the task is unknown, and is assumed to allow noisy metrics.
    can_add_noise = spec is None or find_noisy_score(spec) is not None
    if "noisy_metrics" in rules.shares and not can_add_noise:
        yield Need(f"No metrics will be shared: {NO_NOISY_SCORE}")
    if {"metrics", "noisy_metrics", "own_metrics"} & set(rules.shares):
        return
    unmeasured = "No metrics will be shared, so the operator can neither evaluate nor compare versions here"
    # Exact metrics are proposed only without any budget, and noisy ones only with a budget per example. Only the policy
    # of a site has `api`.
    if policy.max_epsilon is None and policy.max_example_epsilon is None:
        yield Need(f'{unmeasured}: that needs "metrics" in shares', "metrics")
    elif policy.max_epsilon is None and can_add_noise and policy.api is not None:  # a device adds no noise to metrics
        yield Need(f'{unmeasured}: that needs "noisy_metrics" in shares, which take from the budget', "noisy_metrics")
    else:
        yield Need(f"{unmeasured}: the privacy budget would not cover that")
