"""Check the `thresholds` and `publish` of a run's input, and find the run's decision thresholds (ADR 53).

A classifier's thresholds say from which probability it answers each class. They belong to a version, and take the place
of the task's. A new training keeps those of its predecessor, unless its input names others.

`inputs.py` calls `check_publish`, and `check_run` (`run.py`) calls `resolve_run_thresholds`, both before a run starts.
A run without rounds (`is_evaluation`) only measures its base version. A `RunContext` reads what is stored in the
deployment or the simulation. In `KeptThresholds`, `thresholds` has one number for each class, or is None if the run
takes none from its input or from a predecessor.
"""

from edgetrain import keys
from edgetrain.contracts import Manifest, RunInput, TaskSpec
from edgetrain.errors import InvalidRunInput, UsageError
from edgetrain.models.evaluation.kept_thresholds import KeptThresholds, choose_predecessor, keep_thresholds
from edgetrain.server.validation.context import RunContext


def check_publish(given: RunInput) -> None:
    """Raise `InvalidRunInput` if an input has `publish`, but is not that of a run without rounds with `thresholds`."""
    # `publish` stores the base version's weights as a new version, which differs from it only by its thresholds.
    if given.publish and not (given.is_evaluation and given.thresholds):
        raise InvalidRunInput("publish: expected none, except in a run without rounds that has thresholds")


def resolve_run_thresholds(
    context: RunContext, wanted: RunInput, base: Manifest | None, spec: TaskSpec
) -> KeptThresholds:
    """Return the run's thresholds for the classes of `spec`, with notes for the user.

    They are those that the input names. Without any, a training keeps those of the live version or of its `base`.

    Args:
        context: Reads the stored versions.
        wanted: The run's input.
        base: The manifest of the run's base version, if it has one.
        spec: The `task.json` with which the run trains or measures.

    Raises:
        InvalidRunInput: they do not fit the model.
    """
    if wanted.thresholds is None:
        return KeptThresholds() if wanted.is_evaluation else _keep_earlier_thresholds(context, wanted.task, base, spec)
    # A simulation's baselines would be measured with the task's thresholds, and so could not be compared.
    if context.is_simulated:
        raise InvalidRunInput("thresholds: expected none in a simulation's input: set them in the task")
    # Imported here, so that other runs start without NumPy.
    from edgetrain.inputs.tables.matching import match_classes
    from edgetrain.models.scoring.chosen_thresholds import choose_thresholds
    from edgetrain.models.scoring.decisions import move_thresholds

    # A version that is measured may have other classes than the task has today. The input names the version's.
    model_spec = _read_own_spec(context, base) if base is not None and wanted.is_evaluation else spec
    try:
        thresholds = choose_thresholds(model_spec, wanted.thresholds)
    except UsageError as error:
        raise InvalidRunInput(str(error)) from error
    # `places` has the position of each of the model's classes among those of `spec`, matched by name.
    return KeptThresholds(move_thresholds(thresholds, match_classes(model_spec, spec).places, len(spec.labels)))


def _keep_earlier_thresholds(context: RunContext, task: str, base: Manifest | None, spec: TaskSpec) -> KeptThresholds:
    """Return what becomes of the thresholds of the live version, or of a training's `base`."""
    live = context.live_manifest(task) if spec.kind == "classification" and not context.is_simulated else None
    # The live version counts only if an operator has chosen its thresholds, and `base` has no later such choice.
    earlier = choose_predecessor(base, live)
    return KeptThresholds() if earlier is None else keep_thresholds(earlier, _read_own_spec(context, earlier), spec)


def _read_own_spec(context: RunContext, base: Manifest) -> TaskSpec:
    """Return the `task.json` that was published with a version, which may be older than the task's."""
    return context.spec(next(entry for entry in base.files if entry.name == keys.SPEC_FILE))
