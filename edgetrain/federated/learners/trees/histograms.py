"""Turn the counts on the trees' grid into histograms of the training rows (ADR 84).

To find thresholds, clients count each column's values in the cells of a grid (`quantiles.py`). Converted to the bins
that devices use for drift, these counts can be a version's reference, although the cloud never sees the rows.

A version's *reference* is the histograms with which its input in use is compared. `learner.py` calls `convert_cells`
for each column of numbers. *Cells* belong to the trees' grid, and *bins* to the histograms. A *small group* is fewer
than `min_group` values, which could reveal single examples.
"""

from collections import Counter
from typing import Final

import numpy as np

from edgetrain import limits
from edgetrain.common.array_types import Float32, Int64
from edgetrain.contracts.drift import Histogram
from edgetrain.federated.fleet.histograms import RESOLUTION, shorten_name
from edgetrain.federated.learners.trees.features import Feature
from edgetrain.federated.learners.trees.forest import MAX_FLOAT
from edgetrain.federated.small_groups import merge_bins

#: A cell that spans more bins than this is *wide*: it does not show where its values are.
MAX_CELL_BINS: Final = 4
#: A wide cell at either end may hold this many times `min_group` values. These are the column's tail, which the grid
#: leaves undivided. With more, the column's range is unknown.
MAX_TAIL_GROUPS: Final = 2
#: Counts are clipped to this. With secure aggregation, a client's false counts cannot be seen, so a total can be any
#: number.
MAX_CELL_COUNT: Final = 2**32


def convert_cells(feature: Feature, edges: Float32, counts: Int64, min_group: int) -> Histogram | None:
    """Return a column's histogram without small groups.

    Returns None if its values are too few, or the grid does not show their range.

    Args:
        feature: has the column's name, and the mean and deviation that define the histogram's bins.
        edges: the upper edge of each cell. Cell i has the values above edge i - 1, and the first has no lower edge.
        counts: the number of all clients' values in each cell.
        min_group: the fewest values in a bin of the result.
    """
    counts = counts.clip(0, MAX_CELL_COUNT)
    if counts.sum() < min_group:
        return None
    scale = abs(feature.deviation) or 1.0
    filled = np.flatnonzero(counts)
    # `places` has the cells' bounds in units of the drift histograms' bins (`edgetrain.federated.fleet.histograms`).
    places = RESOLUTION * np.arcsinh((np.append(-MAX_FLOAT, edges.astype(np.float64)) - feature.mean) / scale)
    places = places.clip(-limits.MAX_BIN, limits.MAX_BIN)
    # From here on, the arrays describe only the occupied cells.
    low = places[filled]
    high = places[filled + 1]
    counts = counts[filled]
    is_wide = high - low > MAX_CELL_BINS
    # `[0, -1]` selects the two outermost occupied cells.
    if is_wide.all() or (is_wide & (counts > MAX_TAIL_GROUPS * min_group))[[0, -1]].any():
        return None
    middles = (low + high) / 2
    # A narrow cell's values are put in its middle. Those of a wide cell are put at its point that is nearest to the
    # median of the narrow cells, which for a tail is its inner edge.
    placed = np.where(is_wide, np.clip(np.median(middles[~is_wide]), low, high), middles)
    bins = Counter[int]()
    for index, count in zip(np.rint(placed).astype(int).tolist(), counts.tolist(), strict=True):
        bins[index] += count
    return Histogram(
        subject="column",
        name=shorten_name(feature.column),
        centre=feature.mean,
        scale=scale,
        bins=merge_bins(bins, min_group),
        # Merging small bins may have moved this many values past any bound, which comparisons allow for.
        blur=min_group - 1.0,
    )
