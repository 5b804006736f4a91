"""Choose a detector's score threshold from its detections on validation images.

A detector reports only detections whose score reaches its threshold. The threshold is the one with the best F1 score. A
band of *doubtful* scores around it is chosen, too: those of detections that were barely reported or barely missed.
Devices use the band to find the images that are most useful to label (`edgetrain/clients/device/doubts.py`). It is as
wide as it can be while only few images have such a detection.

`thresholds_of` needs only `ScoreCounts`. `edgetrain/models/runtime/metrics/` gets these from single detections with
`counts_of`, or from the summed histograms of the clients' tallies.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple

import numpy as np
import numpy.typing as npt

from edgetrain.common.array_types import Float64
from edgetrain.models.detection.detections import Detection
from edgetrain.models.detection.scoring import matches_of

#: Score thresholds that a detector may get: 0.05 to 0.90 in steps of 0.01.
THRESHOLDS: Final = tuple(hundredths / 100 for hundredths in range(5, 91))
#: F1 scores that differ by more than this never count as equal.
NEARLY: Final = 0.05
#: The most doubtful detections per validation image, on average. So at most this fraction of the images has one.
DOUBTS: Final = 0.25
#: Doubtful scores differ from the threshold by at most this fraction of it.
MAX_DOUBT: Final = 0.5
#: Digits of a doubt score after the decimal point.
DIGITS: Final = 4


class Thresholds(NamedTuple):
    """The score from which detections are reported, and the upper end of the doubtful band around it.

    The band reaches as far below `min_score` as `doubt_score` is above it.
    """

    min_score: float
    doubt_score: float


@dataclass(frozen=True)
class ScoreCounts:
    """The numbers of right and wrong detections at each score.

    A detection is right if it matches an object of its class with an intersection over union (IoU) of at least 0.5.

    Attributes:
        scores: [n] scores, in any order.
        right: [n] how many right detections have each score. Counts from a histogram may be fractions.
        wrong: [n] how many wrong ones have it.
        objects: the number of true objects in the images.
        images: the number of images.
    """

    scores: Float64
    right: Float64
    wrong: Float64
    objects: int
    images: int


def counts_by_class(
    detected: Sequence[Sequence[Detection]], objects: npt.NDArray[np.float32], labels: Sequence[str]
) -> dict[int, ScoreCounts]:
    """Count the detections of each class that was detected or has objects, by the class's index.

    Args:
        detected: The detections in each image.
        objects: The true objects [images, most objects, 6], each as class, xmin, ymin, xmax, ymax, crowd. The class -1
            marks an unused row.
        labels: The names of the classes.
    """
    return {
        # `right` and `wrong` have a row of flags for each IoU threshold, and row 0 is that of 0.5. The factor 1.0 turns
        # the flags into counts.
        label: ScoreCounts(case.scores, 1.0 * case.right[0], 1.0 * case.wrong[0], case.objects, len(objects))
        for label, case in matches_of(detected, objects, labels).items()
    }


def counts_of(
    detected: Sequence[Sequence[Detection]], objects: npt.NDArray[np.float32], labels: Sequence[str]
) -> ScoreCounts:
    """Count the detections of all classes together. The arguments are those of `counts_by_class`."""
    cases = counts_by_class(detected, objects, labels).values()
    # The empty array keeps the three rows if there are no cases.
    scores, right, wrong = np.hstack([np.zeros((3, 0)), *([case.scores, case.right, case.wrong] for case in cases)])
    return ScoreCounts(scores, right, wrong, sum(case.objects for case in cases), len(objects))


def thresholds_of(counts: ScoreCounts) -> Thresholds | None:
    """Return the score threshold and the doubt score; None if no detection is right."""
    min_score = _best_threshold(counts)
    return None if min_score is None else Thresholds(min_score, _doubt_score(counts, min_score))


def lowest_doubtful(min_score: float, doubt_score: float) -> float:
    """Return the lower end of the doubtful band: `doubt_score`, mirrored at the threshold `min_score`.

    The result is never above the threshold, and at most the fraction `MAX_DOUBT` below it.
    """
    return min(min_score, max(2 * min_score - doubt_score, (1 - MAX_DOUBT) * min_score))


def _best_threshold(counts: ScoreCounts) -> float | None:
    """Return the one of THRESHOLDS with the highest F1 score over all objects.

    Thresholds that differ by about one object count as equally good, and the middle one of them is chosen:
    on few images the very best is often at one end, by chance.
    """
    right, wrong = (
        np.array([kind[counts.scores >= threshold].sum() for threshold in THRESHOLDS])
        for kind in (counts.right, counts.wrong)
    )
    # The denominator is the usual 2 * right + wrong + missed, because the objects are the right and the missed ones.
    f1 = 2 * right / np.maximum(1, right + wrong + counts.objects)
    # One object changes the F1 score by about 1 / objects.
    best = np.flatnonzero(f1 >= f1.max() - min(NEARLY, 1 / max(1, counts.objects)))
    return THRESHOLDS[best[len(best) // 2]] if f1.max() > 0 else None


def _doubt_score(counts: ScoreCounts, min_score: float) -> float:
    """Return the upper end of the widest band around the threshold with at most `DOUBTS` detections per image."""
    distances = np.abs(counts.scores - min_score)
    order = np.argsort(distances)
    # `beyond` has the distances from the threshold at which the band would hold too many detections, the smallest
    # first.
    beyond = distances[order][(counts.right + counts.wrong)[order].cumsum() > DOUBTS * counts.images]
    margin = min([MAX_DOUBT * min_score, 1 - min_score, *beyond[:1]])
    # The margin is rounded down, so that the band does not grow.
    return round(min_score + float(math.floor(margin * 10**DIGITS) / 10**DIGITS), DIGITS)
