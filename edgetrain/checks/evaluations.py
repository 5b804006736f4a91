"""Check a run without rounds, which measures the version `base_version` and publishes nothing."""

from typing import Final

from edgetrain.checks.data_and_program import reads_alike
from edgetrain.contracts import DataIndex, RunInput, TaskSpec
from edgetrain.errors import InvalidRunInput

#: The fields that say what is measured and by whom. All others are about training.
FIELDS: Final = frozenset(
    {"task", "rounds", "run_id", "base_version", "sites", "cohort", "clients_per_round", "secure_aggregation"}
    | {"min_clients", "device_goal", "device_wait_seconds", "over_select"}
)
ON_FILES: Final = "or measure it on files of this machine, as by `edgetrain evaluate --data`"


def check_evaluation_input(given: RunInput) -> None:
    """Raise `InvalidRunInput` unless the input names a version, and has nothing that only training would use."""
    if given.base_version is None:
        raise InvalidRunInput(
            "rounds is 0: expected 1 or more; or base_version, to measure that version without training"
        )
    own = given.model_dump(include=given.model_fields_set & FIELDS)
    usual = RunInput.model_validate(own)
    unused = [name for name in RunInput.model_fields if getattr(given, name) != getattr(usual, name)]
    if not given.devices:
        unused += ["secure_aggregation"] * given.secure_aggregation + ["min_clients"] * bool(given.min_clients)
    if unused:
        raise InvalidRunInput(f"{unused[0]}: expected none in this run without rounds, which would not use it")
    if given.devices and given.functions:
        raise InvalidRunInput("cohort.lambda: expected 0 in a run without rounds, which measures in one place")


def check_evaluation(given: RunInput, index: DataIndex, spec: TaskSpec, of_version: TaskSpec) -> None:
    """Raise `InvalidRunInput` unless there are examples to measure on, which the task's program encodes as the version expects."""
    if not given.devices and spec.trainer is not None:
        raise InvalidRunInput(
            f"task {given.task!r} has its own trainer, which functions do not run: expected sites or devices, {ON_FILES}"
        )
    if not given.devices and not index.test_examples:
        raise InvalidRunInput(f"task {given.task!r} has no imported test set: expected sites or devices, {ON_FILES}")
    if not reads_alike(of_version, spec) or of_version.x != spec.x:
        raise InvalidRunInput(
            f"base_version is {given.base_version}: the task encodes its inputs differently by now: restore its file and build it, "
            f"{ON_FILES}"
        )
