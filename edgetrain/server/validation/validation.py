"""Decide whether a run has examples on which it can choose its best round."""

from typing import Final

from edgetrain.contracts import DataIndex, RunRecord, TaskSpec

#: A smaller test set is not divided into halves.
MIN_DIVIDED_EXAMPLES: Final = 20


def explain_missing_validation(index: DataIndex, spec: TaskSpec, *, is_simulated: bool) -> str | None:
    """Return why a run has neither validation examples nor a test set that it can divide; None if it has."""
    if spec.reads_own_data or (spec.trainer is not None and not is_simulated):
        return "only clients measure this trainer's models, and they report only on their test sets"
    if index.validation is not None or index.test_examples >= MIN_DIVIDED_EXAMPLES:
        return None
    if index.test_examples:
        return f"the test set has {index.test_examples} examples, and dividing it takes {MIN_DIVIDED_EXAMPLES}"
    return "no test set was imported, and sites and devices report only on their own"


def may_keep_best(run: RunRecord, index: DataIndex, spec: TaskSpec) -> bool:
    """Return whether a run like this one could have `keep` `best`."""
    is_open = not run.is_protected and not run.client.is_personal
    return (
        is_open
        and explain_missing_validation(index, spec, is_simulated=not run.is_reported and not run.input.devices) is None
    )
