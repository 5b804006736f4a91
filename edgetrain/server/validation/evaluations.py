"""Check a run without rounds, which measures the version `base_version`.

It publishes nothing, except with `publish`: a version with the same weights and other thresholds. In an input,
`devices` counts sites too, so a run without `devices` measures in the cloud. `functions` is the number of imported
clients that Lambda functions would train, which the user sets as `cohort.lambda`.

*Thresholds* decide a classifier's answer, one for each class. A *trainer* is a task's own training code. `given` is the
run's input, `index` describes the task's imported data, and `spec` is its `task.json`.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from edgetrain import limits
from edgetrain.contracts import DataIndex, ProgramPointer, RunInput, RunRecord, TaskSpec
from edgetrain.contracts.records import MeasuredAs
from edgetrain.contracts.sites.declarations import SiteDeclaration
from edgetrain.contracts.tasks import Thresholds
from edgetrain.errors import InvalidRunInput, UsageError
from edgetrain.inputs.tables.grouping import plan_grouping

#: The fields that say what is measured and by whom. All others are about training.
FIELDS: Final = frozenset(
    {"task", "rounds", "run_id", "base_version", "sites", "cohort", "clients_per_round", "secure_aggregation"}
    | {"min_clients", "device_goal", "device_wait_seconds", "over_select", "same_devices_as", "thresholds", "publish"}
    | {"force", "compared_with", "by"}
)
#: The alternative with which two of the messages below end.
ON_FILES: Final = "or measure it on files of this machine, as by `edgetrain evaluate --data`"


@dataclass(frozen=True)
class EvaluationPlan:
    """How a run without rounds measures its version.

    Attributes:
        program: The program that runs the version's weights.
        spec: The description of that program, with the version's decision thresholds.
        measured_as: How the version is run if its weights do not fit the task's current program, and otherwise None.
        thresholds: The version's thresholds, if they have to replace those of the program.
    """

    program: ProgramPointer
    spec: TaskSpec
    measured_as: MeasuredAs | None = None
    thresholds: Thresholds | None = None


def check_evaluation_input(given: RunInput) -> None:
    """Raise `InvalidRunInput` unless the input names a version, and has nothing that only training would use."""
    if given.base_version is None:
        raise InvalidRunInput(
            "rounds is 0: expected 1 or more; or base_version, to measure that version without training"
        )
    # An input with only the fields for measuring has the default everywhere else. Whatever differs would go unused.
    measuring_fields = given.model_dump(include=given.model_fields_set & FIELDS)
    usual = RunInput.model_validate(measuring_fields)
    unused = [name for name in RunInput.model_fields if getattr(given, name) != getattr(usual, name)]
    if given.keep == "last":  # it asks for no choice
        unused.remove("keep")
    # These two are among `FIELDS`, but have an effect only if devices or sites measure.
    if not given.devices:
        if given.secure_aggregation:
            unused.append("secure_aggregation")
        if given.min_clients:
            unused.append("min_clients")
    if unused:
        raise InvalidRunInput(f"{unused[0]}: expected none in this run without rounds, which would not use it")
    if given.devices and given.functions:
        raise InvalidRunInput("cohort.lambda: expected 0 in a run without rounds, which measures in one place")


def check_evaluation(given: RunInput, index: DataIndex, spec: TaskSpec) -> None:
    """Raise `InvalidRunInput` unless there are examples to measure on."""
    if not given.devices and spec.trainer is not None:
        raise InvalidRunInput(
            f"task {given.task!r} has its own trainer, which functions do not run: "
            f"expected sites or devices, {ON_FILES}"
        )
    if not given.devices and not index.test_examples:
        raise InvalidRunInput(f"task {given.task!r} has no imported test set: expected sites or devices, {ON_FILES}")


def check_groups(given: RunInput, spec: TaskSpec, declared: Mapping[str, SiteDeclaration]) -> None:
    """Raise `InvalidRunInput` unless the run can measure the groups of `by`. `declared` is by site."""
    if given.by is None:
        return
    if given.publish:
        raise InvalidRunInput("by: expected none with publish: measure the new version afterwards")
    if given.devices and not given.sites:
        raise InvalidRunInput(
            f"by: devices do not measure by group, because one device's groups are too small: use sites, {ON_FILES}"
        )
    if budgeted := [site for site, one in declared.items() if one.budget or one.has_site_budget]:
        raise InvalidRunInput(
            f"by: results by group are exact, which the privacy budget of {', '.join(budgeted)} cannot cover: "
            f"use other sites, {ON_FILES}"
        )
    try:
        plan_grouping(spec, given.by)
    except UsageError as error:
        raise InvalidRunInput(str(error)) from error


def check_same_devices(given: RunInput, other: RunRecord | None, devices: tuple[str, ...]) -> None:
    """Check that the devices of an earlier evaluation can measure again on the same examples.

    Args:
        given: The new run's input, whose `same_devices_as` names the earlier run.
        other: That run's record, or None if it does not exist.
        devices: The devices that have measured in it.

    Raises:
        InvalidRunInput: they cannot.
    """
    named = f"same_devices_as is {given.same_devices_as!r}"
    if other is None or other.task != given.task or not other.input.is_evaluation or not devices:
        raise InvalidRunInput(
            f"{named}: expected a run without rounds in which devices have measured task {given.task!r}"
        )
    if len(devices) > limits.MAX_COMPARING_DEVICES:
        raise InvalidRunInput(
            f"{named}, with {len(devices):,} devices: expected at most {limits.MAX_COMPARING_DEVICES}"
        )
    # `most_updates` is the number of answers with which a round closes at the latest.
    if given.most_updates != other.input.most_updates:
        raise InvalidRunInput(
            f"{named}, which asked {other.input.most_updates} devices: expected the same number, "
            "because it decides how many examples each holds out"
        )
