"""Choose the training examples on which a central training validates, by whole sources (ADR 61)."""

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.datasets.holdout.sources import Sources, draw_sources
from edgetrain.models.scoring.source_folds import find_classes
from edgetrain.tasks.example_identity import Mask


def hold_out_sources(sources: Sources, y: Array, share: float, seed: int) -> Mask:
    """Return which examples validate: those of about a `share` of the sources, and of at least one if it can be spared.

    Each class keeps a source to train on. A source's own draw decides, so it keeps its side as the data grow.
    """
    draws = draw_sources(sources, seed)
    classes = find_classes(y)
    if classes is None:
        classes = np.zeros(len(y), np.intp)
    highest = np.zeros(classes.max() + 1)
    np.maximum.at(highest, classes, draws)
    is_spare = ~np.isin(sources, sources[draws == highest[classes]])
    return np.asarray(is_spare & ((draws < share) | (draws == draws[is_spare].min(initial=1))))
