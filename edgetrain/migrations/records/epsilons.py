"""Say what an epsilon of 0.2 covers. That release has recorded no origins, so the run's data have to show them."""

from typing import NamedTuple


class DataFacts(NamedTuple):
    """Whether the classes were found in the clients' data, the columns may have been, and the test set is public."""

    has_clients_classes: bool
    may_define_task: bool
    has_public_test: bool


def derive_conditions(
    data: DataFacts | None, base_version: int | None, *, public_task: str, public_test: str
) -> list[dict[str, str]]:
    """Return the fields of each `PrivacyCondition`. Without `data`, those of the task and the metrics are unknown.

    `public_task` and `public_test` are the sentences for the conditions that hold.
    """
    task = "unknown", "Its classes, means and variances may come from the clients' data."
    metrics = "unknown", "Its test set may belong to the clients."
    if data is not None:
        if data.has_clients_classes:
            task = "broken", "Its classes were found in the clients' data."
        elif not data.may_define_task:
            task = "holds", public_task
        metrics = "broken", "Its metrics and normalisation statistics come from the clients' examples, without noise."
        if data.has_public_test:
            metrics = "holds", public_test
    base = "holds", "It has no base version."
    if base_version is not None:
        base = "broken", f"Epsilon leaves out base version {base_version}."
    counts = (
        "The size of each cohort and the data set's id were published, so epsilon is too small, "
        "often by a factor of three to four."
    )
    conditions = {"task": task, "metrics": metrics, "base": base, "counts": ("broken", counts)}
    return [{"name": name, "state": state, "why": why} for name, (state, why) in conditions.items()]
