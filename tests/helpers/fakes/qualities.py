"""Results of detectors."""

from typing import Any

from edgetrain.contracts.quality import BoxCounts, Findings, Quality


def findings(ap50: float, right: int, wrong: int) -> Findings:
    """Return results on a hundred objects, of which ten are puffins that are never found."""
    classes = {
        "fish": BoxCounts(objects=90, right=right, wrong=wrong),
        "puffin": BoxCounts(objects=10, right=0, wrong=0),
    }
    return Findings(objects=100, right=right, wrong=wrong, pictures=63, ap50=ap50, classes=classes)


#: A model that is too small for its images.
AQUARIUM = Quality(
    task="detection",
    model="mobilenet",
    min_score=0.27,
    chosen_on="validation",
    test=findings(0.2, 36, 67),
    training=findings(0.34, 45, 55),
)


def quality(**changes: Any) -> Quality:
    return AQUARIUM.model_copy(update=changes)
