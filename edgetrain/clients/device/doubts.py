"""Find the answers of which a model is unsure, because their input is the most useful to label and train on.

A detection is doubtful if its score is near the threshold for reporting it. A class is doubtful if it is barely ahead
of the next one.
"""

from dataclasses import dataclass, replace
from typing import Final, Self

from edgetrain.common.array_types import Float64
from edgetrain.common.decisions import divide_by_thresholds
from edgetrain.common.text.option_words import as_flag
from edgetrain.contracts import Manifest
from edgetrain.contracts.detectors import DOUBT_SCORE
from edgetrain.contracts.tasks import Thresholds
from edgetrain.inputs.encoders import Inputs
from edgetrain.models.detection.detections import Detection
from edgetrain.models.detection.thresholds import lowest_doubtful
from edgetrain.models.inference.answers import Answers, compute_best_scores
from edgetrain.models.inference.predictor import Predictor

#: Reported detections with a lower score are doubtful, if the version has no doubt score.
DOUBTFUL_SCORE: Final = 0.6
#: A class is doubtful unless it is this many times as probable as the next one, each relative to its threshold.
CLEAR_RATIO: Final = 3.0


@dataclass(frozen=True)
class Doubts:
    """The `score` below which a version's detections are doubtful, if its validation has given one."""

    score: float | None

    @classmethod
    def read(cls, manifest: Manifest) -> Self:
        """Read a version's doubt score."""
        score = manifest.lineage.get(DOUBT_SCORE)
        return cls(score if isinstance(score, int | float) else None)

    def answer(self, predictor: Predictor, inputs: Inputs) -> tuple[Answers, tuple[Detection, ...]]:
        """Return the answers with their counts, and the doubtful detections in the first image.

        The doubtful ones may include detections that are too weak to be in the answers. Raises as `Predictor.predict`
        does.
        """
        if self.score is None or predictor.detector is None:
            answers = predictor.predict(inputs, words=as_flag, count=True)
            return answers, _below(DOUBTFUL_SCORE, answers)
        min_score = predictor.detector.min_score
        # One prediction with a lower threshold also finds the doubtful detections just below `min_score`.
        wider = predictor.predict(inputs, min_score=lowest_doubtful(min_score, self.score), count=True)
        # A box never suppresses one with a higher score, so these are the detections that `min_score` gives.
        reported = tuple(
            tuple(detection for detection in in_image if detection.score >= min_score)
            for in_image in wider.detections or ()
        )
        values = compute_best_scores(reported, len(wider.labels))
        return replace(wider, detections=reported, values=values), _below(self.score, wider)


def find_doubtful_class(answers: Answers) -> tuple[Detection, ...]:
    """Return a classifier's answer for the first image if it is doubtful, and otherwise nothing.

    The answer is a detection that covers the whole image, so that the keeper can treat it like a detector's.
    """
    probabilities = answers.values[0]
    if _is_clear(probabilities, answers.interface.thresholds):
        return ()
    label = int(answers.decide()[0])
    return (Detection(label, float(probabilities[label]), 0.0, 0.0, 1.0, 1.0),)


def list_doubtful_windows(answers: Answers) -> list[tuple[int, int]]:
    """Return the position and the class of each doubtful answer.

    Equal probabilities for all classes mean silence, which is no doubt.
    """
    return [
        (index, int(label))
        for index, (row, label) in enumerate(zip(answers.values, answers.decide(), strict=True))
        if row.min() < row.max() and not _is_clear(row, answers.interface.thresholds)
    ]


def _is_clear(probabilities: Float64, thresholds: Thresholds | None) -> bool:
    second, best = sorted(divide_by_thresholds(probabilities, thresholds))[-2:]
    return bool(best >= CLEAR_RATIO * second)


def _below(score: float, answers: Answers) -> tuple[Detection, ...]:
    return (
        tuple(detection for detection in answers.detections[0] if detection.score < score) if answers.detections else ()
    )
