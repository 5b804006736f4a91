"""Tell an operator what a task needs of its owners' policies."""

from edgetrain.clients.shared.needs import Need, list_needs
from edgetrain.contracts import SitePolicy, TaskPolicy, TaskSpec


def describe_approval(task: str, program: str, spec: TaskSpec) -> list[str]:
    """Return the owners' command for a program, and what else their policies need for it."""
    needs = _list_usual_needs(task, spec)
    shares = "".join(f" --share {need.share}" for need in needs if need.share)
    return [
        f"Each owner agrees with `edgetrain site approve {program} --task {task}{shares}`.",
        *(f"Owners will also read: {need.sentence}." for need in needs if need.share is None),
        *describe_budget_needs(task, spec),
    ]


def describe_budget_needs(task: str, spec: TaskSpec) -> list[str]:
    """Return what a task cannot do at a site because that has a privacy budget, of any size."""
    rules = TaskPolicy(shares=("noisy_metrics",))
    needs = list_needs(SitePolicy(max_example_epsilon=1, tasks={task: rules}), rules, spec)
    usual = _list_usual_needs(task, spec)
    return [f"Owners with a privacy budget will read: {need.sentence}." for need in needs if need not in usual]


def _list_usual_needs(task: str, spec: TaskSpec) -> list[Need]:
    """Return what a policy without a budget lacks, if it was written before the task had a program."""
    rules = TaskPolicy(shares=("metrics",))
    return list_needs(SitePolicy(tasks={task: rules}), rules, spec)
