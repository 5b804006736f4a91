"""What the `summaries.py` of a kind of input provides: a few numbers for each example (ADR 84).

An image's brightness is such a *summary*. Monitoring compares their distributions with those of the training data, to
notice drift. Stored references and web/src/prediction/summaries.ts rely on each formula, so a changed summary needs a
new name.
"""

from typing import Any, Final, Protocol

import numpy as np

from edgetrain.common.array_types import Array

#: Added to a size before it is a divisor, or before its logarithm is taken.
TINY: Final = 1e-6


class Summarize(Protocol):
    """A kind's function `summarize`."""

    def __call__(self, settings: Any, x: Array, /) -> dict[str, Array]:
        """Return finite numbers [examples] by name. The names depend only on the settings and on an example's shape."""


def take_log(sizes: Array) -> Array:
    """Return the natural logarithms of sizes that may be 0."""
    return np.asarray(np.log(sizes + TINY))
