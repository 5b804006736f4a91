"""Divide examples further, as for a validation, so that those of one source stay together (ADR 61).

`sources` has a key for each example, which the examples of one person, recording or stretch of time share
(`datasets/holdout/sources.py`). A *fold* is one of the resulting parts.
"""

import numpy as np

from edgetrain.common.array_types import Array


def number_sources(sources: Array) -> tuple[Array, Array]:
    """Return the row of each source's first example, ascending, and for each example its source's place among these."""
    _, firsts, places = np.unique(sources, return_index=True, return_inverse=True)
    return np.sort(firsts), np.argsort(np.argsort(firsts))[places]


def find_classes(labels: Array) -> Array | None:
    """Return stored labels if they are one class for each example, and otherwise None."""
    return labels if labels.ndim == 1 and labels.dtype.kind == "i" else None


def deal_sources(sources: Array, folds: int, classes: Array | None = None) -> Array:
    """Return each example's fold. The sources are dealt out in turn, in the order of their first examples.

    With each example's class in `classes`, they are dealt class by class, so all folds have about the same classes. A
    source counts for the class of its first example.
    """
    firsts, places = number_sources(sources)
    if classes is None:
        return places % folds
    # The outer `argsort` gives each source's place in the order by class.
    return np.asarray(np.argsort(np.argsort(classes[firsts], kind="stable"))[places] % folds)
