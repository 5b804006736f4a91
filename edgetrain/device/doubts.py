"""Find the detections of a version that are doubtful: those with a score near its threshold (`edgetrain.detection.thresholds`)."""

from dataclasses import dataclass, replace
from typing import Final, Self

from edgetrain.contracts import Manifest
from edgetrain.contracts.detectors import DOUBT_SCORE
from edgetrain.detection.detections import Detection
from edgetrain.detection.thresholds import lowest_doubtful
from edgetrain.prediction.answers import Answers, best_scores
from edgetrain.prediction.predictor import Inputs, Predictor

#: Reported detections with a lower score are doubtful, if the version has no doubt score.
DOUBTFUL_SCORE: Final = 0.6


@dataclass(frozen=True)
class Doubts:
    """A version's doubt `score`, if its validation has given one."""

    score: float | None

    @classmethod
    def of(cls, manifest: Manifest) -> Self:
        """Read a version's doubt score."""
        score = manifest.lineage.get(DOUBT_SCORE)
        return cls(score if isinstance(score, int | float) else None)

    def answer(self, predictor: Predictor, inputs: Inputs) -> tuple[Answers, tuple[Detection, ...]]:
        """Return the usual answers, and the doubtful detections in the first image, which may be too weak to be among them.

        Raises as `Predictor.predict` does.
        """
        if self.score is None or predictor.detector is None:
            answers = predictor.predict(inputs)
            return answers, _below(DOUBTFUL_SCORE, answers)
        least = predictor.detector.spec.min_score
        wider = predictor.predict(inputs, min_score=lowest_doubtful(least, self.score))
        # A box never suppresses one with a higher score, so these are the detections that `least` gives.
        found = tuple(tuple(one for one in own if one.score >= least) for own in wider.detections or ())
        return replace(wider, detections=found, values=best_scores(found, len(wider.labels))), _below(self.score, wider)


def _below(score: float, answers: Answers) -> tuple[Detection, ...]:
    return tuple(one for one in answers.detections[0] if one.score < score) if answers.detections else ()
