"""Notice that consecutive examples resemble each other, as they do in a sensor's log (ADR 61).

A random test set then flatters a model, because every test row has a near twin among the training rows. An import
passes each client's examples to `Neighbours`, and shows its caveat. There are two signs: rows that are closer to their
neighbours than to distant rows (`is_log`), and windows that overlap.

The readers in `datasets/arrays/` and `datasets/tables/` use `Neighbours`, and the survey of a new task's tables calls
`is_log` directly. A *row* is one example, flattened. A *window* is an example that was cut from a longer recording. A
*caveat* is a sentence that is shown with a model's results. Nothing here changes the test set.
"""

from dataclasses import dataclass
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.option_words import option
from edgetrain.datasets.holdout.train_test_split import HoldOut

#: To bound the time, at most this many clients are checked, each on a sample of its pairs of rows and of its columns.
#: With fewer than `MIN_PAIRS` pairs, `is_log` never takes rows for a log.
MAX_CLIENTS: Final = 100
MAX_PAIRS: Final = 500
MAX_COLUMNS: Final = 1024
MIN_PAIRS: Final = 40
#: The longest distance to a distant row is this share of its class's rows, but at least `MIN_DISTANCE` rows. It is kept
#: short, so that in a table which is merely sorted, a distant row is nearly as similar as a neighbour.
DISTANT_SHARE: Final = 0.1
MIN_DISTANCE: Final = 5
#: In a column, neighbours are alike if their mean difference is below this fraction of that of distant rows, and is
#: lower by more than `MIN_ERRORS` standard errors.
ALIKE: Final = 0.7
MIN_ERRORS: Final = 3
#: A column counts only if more than this share of its changes are rises, and more than this share are falls. Otherwise
#: the rows are taken to be sorted by it, or by a related column.
BOTH_WAYS: Final = 0.25
#: Columns that differ in fewer than this share of the distant pairs count as one together. They are mostly one-hot
#: inputs, each of which changes too seldom to show anything, and which would outvote all others.
RARE: Final = 0.1
#: A client's rows are a log if neighbours are alike in this share of the unsorted columns. The caveat is shown if more
#: than this share of all examples belong to logs.
ENOUGH: Final = 0.25
#: This share of the votes is also enough. All rare columns together have one vote, so with many of them the votes could
#: never reach `ENOUGH` of the columns.
ALWAYS_ENOUGH: Final = 0.5
#: How many pairs of consecutive examples are checked for an overlap.
WINDOWS: Final = 8
#: The fewest different numbers in an overlap. With fewer, it may be chance, such as a run of zeros.
SHARED: Final = 4


@dataclass
class Neighbours:
    """Looks at clients' examples in their original order, if `hold_out` draws the test set at random.

    `hold_out` has the settings of the test set: its `share`, and whether it takes each client's `last` examples.
    """

    hold_out: HoldOut
    _clients: int = 0
    _examples: int = 0
    #: The number of examples that belong to logs.
    _logged: int = 0

    def add_examples(self, x: Array, y: Array) -> None:
        """Add the examples of one client, or of a table that is yet to be divided.

        `x` is [examples, ...], and so is `y`. Invalid arrays are ignored here, because their reader reports them.
        """
        is_valid = x.dtype.kind in "fiub" and x.ndim > 0 and x.shape[:1] == y.shape[:1] and min(x.size, y.size) > 1
        # Only a random test set is misleading: there is nothing to check without a test set, or with the last rows.
        if is_valid and len(x) > 1 and self.hold_out.share and not self.hold_out.last and self._clients < MAX_CLIENTS:
            rows = x.reshape(len(x), -1)
            labels = y.reshape(len(y), -1)
            self._clients = self._clients + 1
            self._examples = self._examples + len(x)
            # All of a client's examples count, or none.
            self._logged += len(x) * (_are_windows(rows) or is_log(rows, labels))

    def list_caveats(self, *, is_divided: bool = False, is_one_owner: bool = False) -> list[str]:
        """Return the caveat, if enough of the examples are those of logs.

        Args:
            is_divided: Edgetrain has made up the clients, so holding out whole clients would not help.
            is_one_owner: a site or a device reads its own data, so there is no other client to hold out.
        """
        on_clients = ""
        if self._clients > 1 and not (is_divided or is_one_owner):
            on_clients = f"on whole clients ({option('test_clients', '0.2')}), or "
        column_advice = ""
        if is_divided:
            column_advice = " If a column names people or machines, use --client-column and --test-clients."
        if self._logged > ENOUGH * self._examples:
            return [
                "Neighbouring examples resemble each other, "
                "as in a log or a time series, so the random test set makes the model look better than it is: "
                f"test {on_clients}on the last examples ({option('test_last')}).{column_advice}"
            ]
        return []


def is_log(rows: Array, labels: Array) -> bool:
    """Return whether rows look like consecutive readings of a log.

    That takes two things: the labels come in runs, and in enough columns a row is clearly closer to the next row than
    to a distant one. Rows are compared only within their class, and sorted columns do not count, because a table that
    is merely sorted has similar neighbours, too.

    Args:
        rows: the inputs in their original order, [rows, columns].
        labels: [rows, labels]. Only the first label is used.
    """
    if len(rows) <= MIN_PAIRS:
        return False
    # First the labels: `changes` measures how much they change from row to row, and `by_chance` is the yardstick for
    # shuffled rows. For classes, that is the probability that two random rows differ. `classes` has each row's rank
    # among the different labels.
    classes = np.unique(labels[:, 0], return_inverse=True)[1]
    if labels.dtype.kind == "f" and classes.max() * MIN_PAIRS > len(rows):
        # Floats with fewer than about `MIN_PAIRS` rows for each value are numbers, and not classes. Their ranks are
        # compared, and all rows count as one class.
        changes = np.abs(np.diff(classes)).mean()
        by_chance = np.abs(classes - classes.mean()).mean()
        classes = np.zeros_like(classes)
    else:
        changes = np.mean(np.diff(classes) != 0)
        by_chance = 1 - np.sum((np.bincount(classes) / len(rows)) ** 2)
    if changes > ALIKE * by_chance:
        return False
    # Then the inputs: each sampled row is compared with the next row of its class, and with a distant one.
    order = np.argsort(classes, kind="stable")
    sizes = np.bincount(classes)
    sorted_classes = classes[order]
    rng = np.random.default_rng(0)
    longest = np.maximum(MIN_DISTANCE, DISTANT_SHARE * sizes[sorted_classes]).astype(np.int64)
    distant = np.arange(len(rows)) + rng.integers(longest // 2, longest) + 1  # a fixed distance may be a whole cycle
    # These are positions in `order`. A pair counts only if its distant row still has the same class.
    firsts = np.flatnonzero(distant < sizes.cumsum()[sorted_classes])
    if len(firsts) < MIN_PAIRS:
        return False
    firsts = rng.choice(firsts, min(len(firsts), MAX_PAIRS), replace=False)
    columns = _spread(rows.shape[1], MAX_COLUMNS)
    # Each is [pairs, columns].
    here, following, far = (
        rows[np.ix_(order[places], columns)].astype(np.float64) for places in (firsts, firsts + 1, distant[firsts])
    )
    near = np.abs(following - here)
    apart = np.abs(far - here)
    rises = (far > here).sum(0)
    falls = (far < here).sum(0)
    is_unsorted = np.minimum(rises, falls) > BOTH_WAYS * (rises + falls)
    is_rare = rises + falls < RARE * len(firsts)
    # Each column that changes often has its own vote. The rare ones share one, by how many of them differ in a pair.
    is_alone = is_unsorted & ~is_rare
    are_alike = [*_compare_distances(near[:, is_alone], apart[:, is_alone])]
    if (is_joined := is_unsorted & is_rare).any():
        are_alike += [*_compare_distances(*(np.count_nonzero(one[:, is_joined], 1)[:, None] for one in (near, apart)))]
    needed = min(ENOUGH * is_unsorted.sum(), ALWAYS_ENOUGH * len(are_alike))
    return bool(sum(are_alike) >= max(1, needed))


def _compare_distances(near: Array, apart: Array) -> Array:
    """Return for each column whether neighbours are clearly closer than distant rows.

    Both distances are [pairs, columns].
    """
    gain = apart - near
    # The mean gain has to exceed `MIN_ERRORS` standard errors, each of which is std / sqrt(pairs).
    is_clear = gain.mean(0) * len(gain) ** 0.5 > MIN_ERRORS * gain.std(0)
    return np.asarray((near.mean(0) < ALIKE * apart.mean(0)) & is_clear)


def _are_windows(rows: Array) -> bool:
    """Return whether most examples end as the next one begins, as overlapping windows of one recording do."""
    firsts = _spread(len(rows) - 1, WINDOWS)
    # A quick filter: the first number of the next row has to occur later in this one.
    candidates = firsts[(rows[firsts, 1:] == rows[firsts + 1, :1]).any(1)]
    return 2 * sum(_continues(rows[row], rows[row + 1]) for row in candidates) > len(firsts)


def _continues(earlier: Array, later: Array) -> bool:
    """Return whether `later` begins with an end of `earlier` that has at least `SHARED` different numbers."""
    # Each place of the later row's first number is a possible hop. Only the first few are tried, which bounds the time
    # for rows with many equal numbers.
    shifts = np.flatnonzero(earlier[1:] == later[0])[: WINDOWS**2] + 1
    return any(
        np.array_equal(earlier[shift:], later[:-shift]) and len(np.unique(earlier[shift:])) >= SHARED
        for shift in shifts
    )


def _spread(count: int, most: int) -> Array:
    """Return at most this many evenly spaced numbers below `count`."""
    return np.linspace(0, count - 1, min(count, most)).astype(np.int64)
