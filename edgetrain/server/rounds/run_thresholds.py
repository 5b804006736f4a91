"""The score threshold with which a run's detector is measured at the end, and published.

A detector reports only the boxes whose score reaches its threshold, `min_score`. The *base version* is the one that the
run started from.
"""

from edgetrain import keys
from edgetrain.contracts import DetectorSpec, Manifest, RunRecord
from edgetrain.contracts.quality import ChosenOn
from edgetrain.models.detection.centres import MIN_SCORE
from edgetrain.storage.base import ObjectStore, find_record, read_record


def resolve_threshold(
    models: ObjectStore, run: RunRecord, chosen: float | None, where: ChosenOn
) -> tuple[float, ChosenOn]:
    """Return a detector's score threshold, and where it comes from.

    `chosen` is the threshold that the run has found, if any, and `where` names the data on which it was found. Without
    one, the base version's is taken ("base"), or else the default ("nothing").
    """
    if chosen is not None:
        return chosen, where
    inherited, _ = read_base_thresholds(models, run)
    return (MIN_SCORE, "nothing") if inherited is None else (inherited, "base")


def read_base_thresholds(models: ObjectStore, run: RunRecord) -> tuple[float | None, float | None]:
    """Return the base version's score threshold, and its score below which a detection counts as uncertain.

    Both are None if the run has no base version, or if that version lacks either value. They are also None in a run
    with privacy for whole clients, which does not inherit thresholds.
    """
    base = run.input.base_version
    if base is None or run.input.privacy is not None:
        return None, None
    manifest = read_record(models, keys.model_file(run.task, base, keys.MANIFEST_FILE), Manifest)
    min_score = _find_threshold(models, run.task, base)
    doubt_score = manifest.lineage.doubt_score
    if min_score is None or doubt_score is None:
        return None, None
    return min_score, doubt_score


def read_version_threshold(models: ObjectStore, run: RunRecord) -> float:
    """Return the score threshold of the version that a run only evaluates, or the default if it has none."""
    # Such a run always has a base version, so the 0 only satisfies the type checker.
    min_score = _find_threshold(models, run.task, run.input.base_version or 0)
    return MIN_SCORE if min_score is None else min_score


def _find_threshold(models: ObjectStore, task: str, version: int) -> float | None:
    """Return a version's score threshold, from its detector's description or else its manifest; None if it has none."""
    detector = find_record(models, keys.model_file(task, version, keys.DETECTOR_FILE), DetectorSpec)
    if detector is not None:
        return detector.min_score
    manifest = find_record(models, keys.model_file(task, version, keys.MANIFEST_FILE), Manifest)
    return None if manifest is None else manifest.lineage.min_score
