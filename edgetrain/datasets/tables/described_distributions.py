"""Add histograms and quartiles to the description of the sites' tables, and notice different units.

*Edges* are the boundaries of a histogram. n edges make n + 1 bins, of which the first and the last are open.
`quartiles.py` explains probes.
"""

import math
from collections import Counter
from collections.abc import Sequence
from typing import Final

import numpy as np

from edgetrain.common.array_types import Int64
from edgetrain.contracts.sites.descriptions import ColumnDescription, ColumnQuestion
from edgetrain.datasets.tables.client_numbers import MIN_VALUES
from edgetrain.datasets.tables.described_counts import round_count
from edgetrain.datasets.tables.quartiles import Ranks
from edgetrain.datasets.tables.tally_questions import Tallies, choose_round_step
from edgetrain.datasets.tables.unit_notes import MIN_MAGNITUDE_RATIO, MIN_Z_SCORE, PRIOR_SHARE_OF_SPREAD
from edgetrain.inputs.tables.survey import ROUNDING

#: The kinds of columns that get a histogram.
BINNED: Final = ("numbers", "dates")
#: The edges of a histogram reach about this many standard deviations from the mean.
REACH: Final = 2.5
#: The width of its bins is a round number, and at least this many standard deviations.
WIDTH: Final = 0.4
#: The upper edge of the bin that has only zeros.
ABOVE_ZERO: Final = 1e-300
#: The edges of a histogram of magnitudes, relative to a column's root mean square: two in each octave.
MAGNITUDES: Final = tuple(2 ** (step / 2) for step in range(-30, 9))
#: The smallest share of a column's numbers that counts as a group with its own scale.
GROUP: Final = 0.02
#: The same if only one empty bin separates the groups, which also happens between the whole numbers 1 and 2.
NEAR_GROUP: Final = 0.15
#: How often the sites are asked again, to narrow the quartiles.
FINER_QUESTIONS: Final = 2


def add_distributions(
    tallies: Tallies,
    table: list[list[ColumnDescription]],
    groups: Sequence[tuple[str, ...] | None],
    values: Sequence[Sequence[int]],
    min_group: int,
    *,
    checks_units: bool,
) -> list[str]:
    """Add histograms and quartiles to the columns in `table`, and return notes about their units.

    `table` and `values`, the most values that there may be, are [columns, `groups`].
    """
    ranks = dict[tuple[int, int], Ranks]()
    probes = dict[tuple[int, int], tuple[float, ...]]()
    for place, cells in enumerate(table):
        for cell, column in enumerate(cells):
            if column.kind == "codes":
                ranks[place, cell] = Ranks.from_codes(column.bound_words(), column.bound("values").high)
            elif column.kind == "numbers" and cells[0].numbers:
                own = ranks[place, cell] = Ranks(values[place][cell])
                probes[place, cell] = own.choose_first_probes(*(column if column.numbers else cells[0]).get_moments())
    # The position of each column that gets a histogram -> its edges.
    binned = {place: edges for place, cells in enumerate(table) if (edges := _choose_bin_edges(cells[0]))}
    histograms = [_ask_for_bins(table[place][0], edges) for place, edges in binned.items()]
    # Histograms of magnitudes show whether the sites use different units.
    scales = _scale_questions([table[place][0] for place in binned]) if checks_units else []

    def probe(others: Sequence[ColumnQuestion] = ()) -> list[Int64]:
        """Ask for the ranks at the `probes`, and return the bins for the other questions."""
        asked = [
            ColumnQuestion(name=table[at][0].name, group=groups[cell], probes=own) for (at, cell), own in probes.items()
        ]
        parts = tallies.count([*asked, *others])
        for (key, own), part in zip(probes.items(), parts, strict=False):
            ranks[key].add(own, part.ranks)
        return [part.bins for part in parts[len(asked) :]]

    bins = probe([*histograms, *scales])
    for _ in range(FINER_QUESTIONS):
        probes = {key: finer for key in probes if (finer := ranks[key].choose_finer_probes(min_group))}
        probe()
    for (place, cell), own in ranks.items():
        table[place][cell] = table[place][cell].model_copy(update={"quartiles": own.find_quartiles(min_group)})
    for (place, edges), counts in zip(binned.items(), bins, strict=False):
        # The sum of the bins would show a hidden number of values.
        counts[counts.argmax()] -= min(
            counts.sum() - round_count(int(counts.sum()), table[place][0].bound("values"), min_group), counts.max()
        )
        table[place][0] = _with_bins(table[place][0], edges, counts.tolist())
    return [note for scale in zip(scales, bins[len(binned) :], strict=True) for note in _two_scales(*scale)]


def _ask_for_bins(column: ColumnDescription, edges: tuple[float, ...]) -> ColumnQuestion:
    """Return the question for a column's histogram. If its numbers can be mostly zero, the zeros get their own bin."""
    # With more than half of them at 0, the deviation exceeds the mean. The edges then include 0.
    mean, deviation = column.get_moments()
    if column.kind != "dates" and deviation > abs(mean):
        edges = tuple(sorted([*edges, ABOVE_ZERO]))
    return ColumnQuestion(name=column.name, edges=edges)


def _with_bins(column: ColumnDescription, edges: tuple[float, ...], bins: list[int]) -> ColumnDescription:
    """Return a column with its histogram. `bins` answer the question of `_ask_for_bins`."""
    zeros = 0
    if len(bins) > len(edges) + 1:
        place = edges.index(0) + 1
        zeros = bins.pop(place)
        bins[place] += zeros
    return column.model_copy(update={"edges": edges, "bins": tuple(bins), "zeros": zeros})


def _choose_bin_edges(column: ColumnDescription) -> tuple[float, ...]:
    """Return round edges around the mean; none if the column gets no histogram."""
    mean, deviation = column.get_moments()
    # Such a small variance is only the rounding error of equal numbers.
    if column.kind not in BINNED or deviation**2 <= ROUNDING * mean**2:
        return ()
    step = choose_round_step(WIDTH * deviation)
    low, high = (round((mean + side * REACH * deviation) / step) for side in (-1, 1))
    return tuple(float(multiple * step) for multiple in range(low, high + 1))


def _scale_questions(columns: Sequence[ColumnDescription]) -> list[ColumnQuestion]:
    """Return the questions for histograms of magnitudes.

    Such a histogram has logarithmic bins. Only the sum over all sites is known, so two units can show only as two
    groups of values in it.
    """
    return [
        ColumnQuestion(name=column.name, edges=[size * edge for edge in MAGNITUDES])
        for column in columns
        # `size` is the root mean square of the column's numbers.
        if column.kind == "numbers" and (size := math.hypot(*column.get_moments()))
    ]


def _two_scales(question: ColumnQuestion, bins: Int64) -> list[str]:
    """Return a sentence if a column seems to have two units.

    The sign is that empty bins divide its positive numbers into two narrow groups, at least about tenfold apart.
    """
    # The first bin has zeros, negative and tiny numbers. Without it, `counts[i]` is the bin that begins at edge i.
    counts = bins[1:]
    below = counts.cumsum()
    total = int(counts.sum())
    # The running count stays the same along a stretch of empty bins. So each stretch gives one pair: the number of
    # values below it, and its length.
    for lower, empty in Counter(below[counts == 0].tolist()).items():
        if min(lower, total - lower) >= max(MIN_VALUES, (GROUP if empty > 1 else NEAR_GROUP) * total):
            # `ranks` is [3 quartiles, 2 groups]. `low` and `high` are then the lower edges of the bins with the groups'
            # medians.
            ranks = np.linspace((0, lower), (lower, total), 5)[1:-1]  # of both groups' quartiles
            first, (low, high), third = np.array(question.edges)[np.searchsorted(below, ranks)]
            # As in `unit_notes.py`, the step between the groups has to be large compared with their own spread, here
            # the ratio of the quartiles.
            if high / low >= max(MIN_MAGNITUDE_RATIO, (third / first).max() ** (MIN_Z_SCORE * PRIOR_SHARE_OF_SPREAD)):
                # This factor leads from a bin's lower edge to its geometric middle.
                middle = math.sqrt(MAGNITUDES[1] / MAGNITUDES[0])
                return [
                    f"The scale of {question.name} may differ between sites, so check its unit: "
                    f"{lower:,} values are near {float(f'{low * middle:.2g}'):g}, "
                    f"and {total - lower:,} near {float(f'{high * middle:.2g}'):g}"
                ]
    return []
