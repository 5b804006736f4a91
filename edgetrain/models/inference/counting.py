"""Count a version's input and answers in histograms, and find input that is far outside its training data (ADR 84).

`quantities.py` reduces each example to a few numbers, such as the value of a column or the confidence of the answer.
Here, `HistogramCounter` counts these numbers, and `Monitor` also compares them with the version's *reference*: the
histograms of its test examples. `outliers.py` has the bounds for that comparison, which are called *fences*.

Each such number is a `Quantity`. Its *subject* says what it describes: a column, another summary of the input, the
answer, or its confidence. It is either a position among `categories`, or a number, which is counted in bins on a *grid*
of a `centre` and a `scale`. A histogram's *steps* describe how the number changes from each example to the next.
"""

from collections.abc import Callable, Iterable, Sequence
from itertools import accumulate
from typing import Any, Final

import numpy as np

from edgetrain import limits
from edgetrain.common.array_types import Array
from edgetrain.contracts.drift import INPUT_SUBJECTS, MAGNITUDE_OF, UNKNOWN, Counts, Reference
from edgetrain.contracts.predictions import ModelInterface
from edgetrain.federated.fleet.histograms import RESOLUTION, shorten_name
from edgetrain.inputs.encoders import LazyExamples
from edgetrain.inputs.logs.spec import LOGS
from edgetrain.inputs.tables.columns import Columns
from edgetrain.models.inference.answers import Answers
from edgetrain.models.inference.outliers import Fence, Outliers, build_fence, build_log_fence, compute_ranges
from edgetrain.models.inference.quantities import PIECE_NUMBERS, InputMeter, Quantity, measure_answers

#: The bytes of JSON that are planned for a histogram's fields, for its bins, and for a category in addition to its
#: name.
FIELD_BYTES = 90
BINS_BYTES = 400
CATEGORY_BYTES = 12
#: A histogram names categories up to this many bytes. Later ones count as `OTHER`.
MAX_CATEGORIES_BYTES: Final = limits.MAX_COUNTS_BYTES // 4
OTHER: Final = "(other)"


class HistogramCounter:
    """Counts quantities in histograms: as many as fit into the limits on a report, in their order.

    The bins and categories of all histograms are numbered in one row of *cells*, so that one `bincount` counts them
    all. `left_out` has the names of the quantities for which there was no room.
    """

    def __init__(self, quantities: Sequence[Quantity]) -> None:
        self.left_out: list[str] = []
        # For each histogram: the position of its quantity among all, and its fixed fields.
        self._places: list[int] = []
        self._fields: list[dict[str, Any]] = []
        #: All histograms' bins and categories in one row: the histogram's position, its field, and the key there.
        self._cells: list[tuple[int, str, int | str]] = []
        room = limits.MAX_COUNTS_BYTES
        starts = list[int]()
        # Long names are shortened, so two quantities may have the same key. They get only one histogram.
        for (subject, name), index in {quantity.key: index for index, quantity in enumerate(quantities)}.items():
            quantity = quantities[index]
            names = _name_categories(quantity.categories)
            size = FIELD_BYTES + len(name.encode()) + (sum(map(_count_bytes, {*names})) or BINS_BYTES)
            if size > room or len(starts) == limits.MAX_HISTOGRAMS:
                self.left_out.append(name)
                continue
            room -= size
            starts.append(len(self._cells))
            self._places.append(index)
            self._fields.append({"subject": subject, "name": name})
            if names:
                self._cells += [(len(starts) - 1, "categories", category) for category in names]
            else:
                self._fields[-1] |= {"centre": quantity.centre, "scale": quantity.scale}
                self._cells += [(len(starts) - 1, "bins", key) for key in range(-limits.MAX_BIN, limits.MAX_BIN + 1)]
        kept = [quantities[index] for index in self._places]
        # Only the numbers of the input have steps: statistics of their changes from one example to the next.
        self._stepping = [
            index
            for index, quantity in enumerate(kept)
            if quantity.subject in INPUT_SUBJECTS and not quantity.categories
        ]
        self._stepping_places = [self._places[index] for index in self._stepping]
        self._starts = np.array(starts, int)
        # The number of each histogram's categories, which is 0 for a number. It is also the position of the unknown
        # category.
        self._sizes = np.array([len(quantity.categories) for quantity in kept])
        self._centres = np.array([quantity.centre for quantity in kept])
        # A quantity without a scale gets 1, so that `_find_cells` can divide by it.
        self._scales = np.array([quantity.scale or 1 for quantity in kept])

    def count(self, values: Array, series: Array | None = None) -> Counts:
        """Return the histograms of `values` [examples, quantities].

        `series` has the same rows, after the last row of the previous call if there was one. With it, the histograms of
        the input's numbers also get their `Steps`.
        """
        rows_at_once = max(PIECE_NUMBERS // values.shape[1], 1)
        totals = np.zeros(len(self._cells), int)
        for begin in range(0, len(values), rows_at_once):
            cells = self._find_cells(values[begin : begin + rows_at_once, self._places].astype(float))
            totals += np.bincount(cells.ravel(), minlength=len(totals))
        histograms = [{**fields, "bins": {}, "categories": {}} for fields in self._fields]
        filled = np.flatnonzero(totals > 0)
        for cell, total in zip(filled.tolist(), totals[filled].tolist(), strict=True):
            # Several categories may share a key, such as `OTHER`, so their counts are added.
            index, field, key = self._cells[cell]
            histograms[index][field][key] = histograms[index][field].get(key, 0) + total
        if series is not None:
            for index, steps in zip(self._stepping, _measure_steps(series[:, self._stepping_places]), strict=True):
                histograms[index]["steps"] = steps
        return Counts.model_validate({"answers": len(values), "histograms": histograms})

    def _find_cells(self, values: Array) -> Array:
        """Return the cell of each value: its bin, or its category. An unknown category goes into the last one."""
        # asinh makes the bins equally wide near the centre, and logarithmic far from it.
        bins = np.rint(RESOLUTION * np.arcsinh((values - self._centres) / self._scales))
        is_known = (values >= 0) & (values < self._sizes) & (values == np.rint(values))
        categories = np.where(is_known, values, self._sizes)
        cells = np.where(self._sizes, categories, bins.clip(-limits.MAX_BIN, limits.MAX_BIN) + limits.MAX_BIN)
        return np.asarray(self._starts + cells.astype(int))


class Monitor:
    """Compares a version's input with its training data, and counts its input and answers.

    Its methods take the values [examples, quantities] that its `meter` has measured.
    """

    def __init__(self, interface: ModelInterface, columns: Columns | None, reference: Reference | None) -> None:
        self.meter = InputMeter(interface, columns)
        histograms = reference.counts.histograms if reference else ()
        ranges = compute_ranges(reference.counts) if reference else {}
        # The input is counted on the reference's grids, so that the bins of both can be compared.
        self._grids = {(grid.subject, grid.name): grid for grid in histograms if grid.bins}
        self._inputs = self._apply_grids(self.meter.quantities)
        is_log = interface.takes == LOGS.takes
        build = build_log_fence if is_log else build_fence
        # A log's *magnitudes*, the overall size of each sensor's readings, get fences but no histograms: a sensor's
        # calibration shifts them too much for a comparison. They are the last quantities, so leaving them out moves no
        # other.
        self._counted = [one for one in self._inputs if not (is_log and one.name.startswith(MAGNITUDE_OF))]
        self._fences: list[Fence] = []
        for quantity in self._inputs:
            known_range = ranges.get(shorten_name(quantity.name))
            # Without a reference, a fence follows from the task's mean and scale. A column that an existing reference
            # lacks gets none, because the task's scale may come from a sample and not from the training data. `Fence()`
            # lets every value pass.
            if quantity.has_range and (reference is None or known_range is not None):
                self._fences.append(build(quantity.name, quantity.centre, quantity.scale, known_range))
            else:
                self._fences.append(Fence())
        # The first two fields of a fence are its `low` and its `high`.
        self._lows, self._highs = (np.array([fence[side] for fence in self._fences]) for side in (0, 1))
        self._may_be_flag = np.array([*map(_may_be_flag, self._inputs)], bool)
        #: Whether any input can be reported as an outlier. Only a fence with bounds has a `remark`.
        self.has_fences = any(fence.remark for fence in self._fences)
        self._counter: HistogramCounter | None = None
        # The last values of the previous call, from which the first step of the next is measured.
        self._last_row: Array | None = None

    @property
    def left_out(self) -> Sequence[str]:
        """The names of the quantities for which `count` has had no room."""
        return self._counter.left_out if self._counter else ()

    def find_outliers(self, values: Array, name_row: Callable[[int], str]) -> tuple[Outliers, ...]:
        """Return the columns or summaries with values far outside the training data.

        `name_row` returns what messages call an example. Each result names its first such example, and counts them all.
        """
        is_far = (values < self._lows) | (values > self._highs)
        if not is_far.any():
            return ()
        # The rare value of a yes/no column is many standard deviations from its mean, but is not an outlier.
        is_far &= ~(self._may_be_flag & ((values == 0) | (values == 1)))
        return tuple(
            Outliers(one.name, fence.remark, name_row(int(rows.argmax())), int(rows.sum()))
            for one, fence, rows in zip(self._inputs, self._fences, is_far.T, strict=True)
            if rows.any()
        )

    def count(self, values: Array, answers: Answers) -> Counts:
        """Return the histograms of some examples' values and of their answers.

        Their steps continue from the last call.
        """
        # The counter is made on first use, because only answers show which quantities they have.
        quantities, answered = measure_answers(answers)
        if self._counter is None:
            self._counter = HistogramCounter([*self._apply_grids(quantities), *self._counted])
            # The answer without a name is one histogram of all classes. Without it, each label has its own, and
            # `measure_answers` has dropped those beyond the limit.
            if all(one.key != ("answer", "") for one in quantities):
                self._counter.left_out += answers.labels[limits.MAX_COUNTED_LABELS :]
        # The counter ignores the columns of the magnitudes, which come last.
        rows = np.hstack([answered, values])
        series = rows if self._last_row is None else np.vstack([self._last_row, rows])
        self._last_row = rows[-1].copy()
        return self._counter.count(rows, series)

    def _apply_grids(self, quantities: Iterable[Quantity]) -> list[Quantity]:
        """Return the quantities with the centres and scales of the reference, where it has any."""
        return [
            Quantity(one.subject, one.name, (), grid.centre, grid.scale) if (grid := self._grids.get(one.key)) else one
            for one in quantities
        ]


class MeasuredExamples:
    """Examples that are measured while the model reads them, so that no image is decoded twice."""

    def __init__(self, meter: InputMeter, x: Array | LazyExamples) -> None:
        self._meter = meter
        self._x = x
        self._rows = dict[int, Array]()

    def __len__(self) -> int:
        return len(self._x)

    def __getitem__(self, row: int) -> Array:
        example: Array = self._x[row]
        # An array is measured as a whole later, which is faster.
        if not isinstance(self._x, np.ndarray):
            self._rows[row] = self._meter.measure(example[None])
        return example

    def collect_values(self) -> Array:
        """Return the values [examples, quantities], after each example has been read."""
        if isinstance(self._x, np.ndarray):
            return self._meter.measure(self._x)
        return np.concatenate([self._rows[row] for row in range(len(self))])


def _measure_steps(series: Array) -> list[dict[str, float]]:
    """Return the fields of `Steps` for each column of consecutive values."""
    changes = np.abs(np.diff(series.astype(float), axis=0))
    has_moved = changes > 0
    moves = has_moved.sum(0)
    logarithms = np.log(changes, out=np.zeros_like(changes), where=has_moved)
    # The geometric mean of the changes that are not 0.
    sizes = np.where(moves, np.exp(logarithms.sum(0) / np.maximum(moves, 1)), 0)
    return [
        {"repeats": len(changes) - count, "moves": count, "size": size}
        for count, size in zip(moves.tolist(), sizes.tolist(), strict=True)
    ]


def _may_be_flag(quantity: Quantity) -> bool:
    """Return whether a column may have only zeros and ones, judged by its mean and standard deviation.

    Such a column has the variance `mean * (1 - mean)`. Half of that standard deviation is enough, hence the factor 4,
    because both figures may have noise.
    """
    mean = quantity.centre
    return 0 <= mean <= 1 and 4 * (quantity.scale or 0) ** 2 >= mean * (1 - mean)


def _name_categories(categories: Sequence[str]) -> list[str]:
    """Return the name under which each category is counted, followed by the name for unknown values.

    A number has no categories, and gets an empty list.
    """
    names = [*map(shorten_name, categories)]
    if not names:
        return []
    sizes = zip(names, accumulate(map(_count_bytes, names)), strict=True)
    return [*(name if size <= MAX_CATEGORIES_BYTES else OTHER for name, size in sizes), UNKNOWN]


def _count_bytes(category: str) -> int:
    return len(category.encode()) + CATEGORY_BYTES
