"""Find the answers of which a model is unsure, because their input is the most useful to label and train on.

A detection is doubtful if its score is near the threshold for reporting it. A class is doubtful if it is barely ahead
of the next one. A classifier may have a threshold for each class, by which the probabilities are divided first.

A detector's *doubt score* is the score below which its detections are doubtful. It is recorded in the `lineage` of the
version's manifest, the part that says how the version was made.
"""

from dataclasses import dataclass
from typing import Final, Self

from edgetrain.common.array_types import Float64
from edgetrain.common.text.option_words import as_flag
from edgetrain.contracts import Manifest
from edgetrain.contracts.tasks import Thresholds
from edgetrain.inputs.encoders import Inputs
from edgetrain.models.detection.detections import Detection
from edgetrain.models.detection.thresholds import lowest_doubtful
from edgetrain.models.inference.answers import Answers
from edgetrain.models.inference.predictor import Predictor
from edgetrain.models.scoring.decisions import divide_by_thresholds

#: Reported detections with a lower score are doubtful, if the version has no doubt score.
DOUBTFUL_SCORE: Final = 0.6
#: A class is doubtful unless it is this many times as probable as the next one, each relative to its threshold.
CLEAR_RATIO: Final = 3.0


@dataclass(frozen=True)
class Doubts:
    """Finds a version's doubtful detections. `score` is its doubt score, or None if it has none."""

    score: float | None

    @classmethod
    def read(cls, manifest: Manifest) -> Self:
        """Read a version's doubt score."""
        return cls(manifest.lineage.doubt_score)

    def answer(self, predictor: Predictor, inputs: Inputs) -> tuple[Answers, tuple[Detection, ...]]:
        """Return the answers with their `counts`, the histograms for monitoring, and the first image's doubtful boxes.

        The doubtful ones may include detections that are too weak to be in the answers. Raises as `Predictor.predict`
        does.
        """
        if self.score is None or predictor.detector is None:
            # `as_flag` spells the options for tables as command-line flags in error messages. A detector reads no
            # tables, so the call below does without it.
            answers = predictor.predict(inputs, words=as_flag, count=True)
            return answers, _below(DOUBTFUL_SCORE, answers)
        min_score = predictor.detector.min_score
        # One prediction with a lower threshold also finds the doubtful detections just below `min_score`.
        wider = predictor.predict(inputs, min_score=lowest_doubtful(min_score, self.score), count=True)
        # A box never suppresses one with a higher score, so these are the detections that `min_score` gives. The
        # `counts` need no correction, because they are always taken at the detector's own threshold.
        return wider.narrow_detections(min_score), _below(self.score, wider)


def find_doubtful_class(answers: Answers) -> tuple[Detection, ...]:
    """Return a classifier's answer for the first image if it is doubtful, and otherwise nothing.

    The answer is a detection that covers the whole image. `Keeper`, which stores doubtful input for the owner to label,
    can then treat it like a detector's.
    """
    probabilities = answers.values[0]
    if _is_clear(probabilities, answers.interface.thresholds):
        return ()
    label = int(answers.decide()[0])
    return (Detection(label, float(probabilities[label]), 0.0, 0.0, 1.0, 1.0),)


def list_doubtful_windows(answers: Answers) -> list[tuple[int, int]]:
    """Return the position and the class of each doubtful answer for the windows (time slices) of a recording.

    A silent window has equal probabilities for all classes, and is not doubtful.
    """
    return [
        (index, int(label))
        for index, (row, label) in enumerate(zip(answers.values, answers.decide(), strict=True))
        if row.min() < row.max() and not _is_clear(row, answers.interface.thresholds)
    ]


def _is_clear(probabilities: Float64, thresholds: Thresholds | None) -> bool:
    """Return whether the best of one answer's `probabilities` [classes] is clearly ahead of the second."""
    second, best = sorted(divide_by_thresholds(probabilities, thresholds))[-2:]
    return bool(best >= CLEAR_RATIO * second)


def _below(score: float, answers: Answers) -> tuple[Detection, ...]:
    """Return the first image's detections with a lower score. A model that is not a detector has none."""
    return (
        tuple(detection for detection in answers.detections[0] if detection.score < score) if answers.detections else ()
    )
