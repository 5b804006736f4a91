"""Check the `thresholds` and `publish` of a run's input,
and find the thresholds that take the place of the task's (ADR 53).
"""

from typing import Final

from edgetrain import keys
from edgetrain.contracts import DataIndex, Manifest, RunInput, TaskSpec
from edgetrain.errors import InvalidRunInput, UsageError
from edgetrain.federated.privacy.origins import has_public_test
from edgetrain.models.evaluation.kept_thresholds import KeptThresholds, choose_predecessor, keep_thresholds
from edgetrain.models.evaluation.verdicts import is_private
from edgetrain.server.validation.context import RunContext

WITHOUT_MEASURING: Final = "`edgetrain models choose-thresholds`, which publishes such a version without measuring it"


def check_publish(given: RunInput) -> None:
    """Raise `InvalidRunInput` if an input has `publish`, but is not that of a run without rounds with `thresholds`."""
    if given.publish and not (given.is_evaluation and given.thresholds):
        raise InvalidRunInput("publish: expected none, except in a run without rounds that has thresholds")


def resolve_run_thresholds(
    context: RunContext, wanted: RunInput, index: DataIndex, base: Manifest | None, spec: TaskSpec
) -> KeptThresholds:
    """Return the thresholds that the input names, or else those that a training keeps from the live version or
    from its `base`.

    They are for the classes of `spec`.

    Raises:
        InvalidRunInput: they do not fit the model, or a private version's epsilon would not cover the
            results that it gets.
    """
    if wanted.thresholds is None:
        return KeptThresholds() if wanted.is_evaluation else _keep_earlier_thresholds(context, wanted.task, base, spec)
    if context.is_simulated:  # its baselines would be measured with the task's
        raise InvalidRunInput("thresholds: expected none in a simulation's input: set them in the task")
    # Imported here, so that other runs start without NumPy.
    from edgetrain.common.decisions import move_thresholds
    from edgetrain.common.text.chosen_thresholds import choose_thresholds
    from edgetrain.inputs.tables.matching import match_classes

    own = _read_own_spec(context, base) if base is not None and wanted.is_evaluation else spec
    try:
        thresholds = choose_thresholds(own, wanted.thresholds)
    except UsageError as error:
        raise InvalidRunInput(str(error)) from error
    if wanted.publish and base is not None and is_private(base) and (wanted.devices or not has_public_test(index)):
        raise InvalidRunInput(
            f"publish: version {base.version} is private, "
            f"and its epsilon would not cover results on the clients' examples: expected {WITHOUT_MEASURING}"
        )
    return KeptThresholds(move_thresholds(thresholds, match_classes(own, spec).places, len(spec.labels)))


def _keep_earlier_thresholds(context: RunContext, task: str, base: Manifest | None, spec: TaskSpec) -> KeptThresholds:
    """Return what becomes of the thresholds of the live version, or of a training's `base`."""
    live = context.live_manifest(task) if spec.kind == "classification" and not context.is_simulated else None
    earlier = choose_predecessor(base, live)
    return KeptThresholds() if earlier is None else keep_thresholds(earlier, _read_own_spec(context, earlier), spec)


def _read_own_spec(context: RunContext, base: Manifest) -> TaskSpec:
    return context.spec(next(entry for entry in base.files if entry.name == keys.SPEC_FILE))
