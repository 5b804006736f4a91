"""Notice that consecutive examples resemble each other, as they do in a sensor's log (ADR 61).

A random test set would then flatter a model, because every test row has a near twin among the training rows. There are
two signs: rows that are closer to their neighbours than to distant rows (`is_log`), and windows that overlap. A *row*
is one example, flattened. A *window* is an example that was cut from a longer recording.
"""

from collections.abc import Sequence
from itertools import pairwise
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.inputs.equal_rows import has_few_combinations, hash_rows

#: To bound the time, a sample of the pairs of rows and of the columns is checked, and of a long table some `CHUNKS`
#: with `MAX_ROWS` together. With fewer than `MIN_PAIRS` pairs, `is_log` never takes rows for a log.
MAX_PAIRS: Final = 500
MAX_COLUMNS: Final = 1024
MAX_ROWS: Final = 100_000
CHUNKS: Final = 20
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
#: A client's rows are a log if neighbours are alike in this share of the unsorted columns.
ENOUGH: Final = 0.25
#: This share of the votes is also enough. All rare columns together have one vote, so with many of them the votes could
#: never reach `ENOUGH` of the columns.
ALWAYS_ENOUGH: Final = 0.5
#: How many pairs of consecutive examples are checked for an overlap, and how many hops for each.
WINDOWS: Final = 32
MAX_HOPS: Final = 64
#: The fewest different numbers in an overlap. With fewer, it may be chance, such as a run of zeros.
SHARED: Final = 4
#: Floats are classes only if there are at most this many different ones.
MAX_CLASSES: Final = 20
#: Sorted numbers go back at fewer than this share of their steps.
MAX_RESTARTS: Final = 0.05
#: Clients are sources if there are this many, and this many for each class.
MIN_CLIENTS: Final = 5
MIN_CLIENTS_OF_A_CLASS: Final = 3
#: A label hardly changes within a client if it differs there by this fraction of what it does between clients.
CONSTANT: Final = 0.3
#: The examples of each client that are compared with those of others.
ROWS_OF_A_CLIENT: Final = 20


def are_ordered(x: Array, y: Array, order: Array | None = None) -> bool:
    """Return whether examples resemble their neighbours, in their own order or in this one."""
    rows = np.arange(len(x)) if order is None else order
    if len(rows) > MAX_ROWS:
        length = MAX_ROWS // CHUNKS
        rows = rows[(spread_evenly(len(rows) - length, CHUNKS)[:, None] + np.arange(length)).ravel()]
    if order is not None or len(rows) < len(x):
        x = x[rows]
        y = y[rows]
    flat = x.reshape(len(x), -1)
    # A list of all combinations changes one column at a time, too, but a model can recognise nothing in it.
    is_logged = is_log(flat, y.reshape(len(y), -1)) and not (
        len(np.unique(hash_rows(flat))) == len(flat) and has_few_combinations(flat, len(flat))
    )
    return is_logged or find_overlap(x) is not None


def are_ordered_together(clients: Sequence[tuple[Array, Array]]) -> bool:
    """Return whether clients that are too small for `are_ordered` show an order together.

    Each row is compared with its neighbour, and with any row of its own client and class.
    """
    if sum(len(y) for _, y in clients) <= MIN_PAIRS:
        return False
    columns = spread_evenly(clients[0][0][0].size, MAX_COLUMNS)
    rows = np.concatenate([x.reshape(len(x), -1)[:, columns] for x, _ in clients]).astype(np.float64)
    labels = np.concatenate([y.reshape(len(y), -1)[:, 0] for _, y in clients])
    owners = np.repeat(np.arange(len(clients)), [len(y) for _, y in clients])
    ranks, are_classes = read_labels(labels)
    draws = np.random.default_rng(0).random(len(rows))

    def compare(values: Array, groups: Array) -> Array:
        orders = np.argsort(groups, kind="stable"), np.lexsort((draws, groups))
        is_pair = np.diff(np.sort(groups)) == 0
        near, apart = (np.diff(values[order], axis=0)[is_pair] for order in orders)
        if len(near) < MIN_PAIRS:
            return np.zeros(1, np.bool_)
        is_unsorted = np.minimum((near > 0).sum(0), (near < 0).sum(0)) > BOTH_WAYS * (near != 0).sum(0)
        return np.asarray(is_unsorted & _compare_distances(np.abs(near), np.abs(apart)))

    if not compare(ranks[:, None], owners)[0]:
        return False
    return bool(compare(rows, owners * len(rows) + ranks * are_classes).mean() > ALWAYS_ENOUGH)


def is_sorted_in_groups(y: Array) -> bool:
    """Return whether numbers are sorted within groups, such as prices by town. A countdown has even steps instead."""
    labels = y.reshape(len(y), -1)[:MAX_ROWS, 0]
    if read_labels(labels)[1]:
        return False
    steps = np.diff(labels)
    steps = steps[steps != 0]
    is_even = 2 * np.count_nonzero(np.isclose(steps, np.median(steps), rtol=0.01)) > len(steps)
    return bool(min(np.mean(steps > 0), np.mean(steps < 0)) < MAX_RESTARTS and not is_even)


def are_clients_sources(clients: Sequence[tuple[Array, Array]]) -> bool:
    """Return whether a model could get the labels by recognising the client. `clients` has each one's `x` and `y`."""
    if len(clients) < MIN_CLIENTS:
        return False
    rng = np.random.default_rng(0)
    drawn = [rng.choice(len(y), ROWS_OF_A_CLIENT, len(y) < ROWS_OF_A_CLIENT) for _, y in clients]
    # These are [clients, rows].
    labels = np.stack([y.reshape(len(y), -1)[rows, 0] for (_, y), rows in zip(clients, drawn, strict=True)])
    are_classes = labels.dtype.kind != "f" or np.isin(labels, (0, 1)).all()
    ranks = np.unique(labels, return_inverse=True)[1].reshape(labels.shape)
    within, between = (
        np.mean(ranks != other if are_classes else np.abs(ranks - other))
        for other in (np.roll(ranks, 1, 1), rng.permutation(ranks.ravel()).reshape(ranks.shape))
    )
    if within >= CONSTANT * between:
        return False
    groups = np.median(ranks, 1).astype(np.int64) if are_classes else np.zeros(len(clients), np.int64)
    if len(clients) < MIN_CLIENTS_OF_A_CLASS * len(np.unique(groups)):
        return False
    # Clients that were made by dealing out each class differ only in that. So each is compared with one of its class.
    order = np.lexsort((np.median(ranks, 1), groups))
    pairs = [(one, other) for one, other in pairwise(order) if groups[one] == groups[other]]
    columns = spread_evenly(clients[0][0][0].size, MAX_COLUMNS)
    x = [
        x[rows].reshape(len(rows), -1)[:, columns].astype(np.float64)
        for (x, _), rows in zip(clients, drawn, strict=True)
    ]
    near = np.concatenate([np.abs(x[one] - np.roll(x[one], 1, 0)) for one, _ in pairs])
    apart = np.concatenate([np.abs(x[one] - x[other]) for one, other in pairs])
    # A row may have been drawn twice.
    differ = near.any(1)
    return bool(not differ.any() or _compare_distances(near[differ], apart[differ]).any())


def read_labels(labels: Array) -> tuple[Array, bool]:
    """Return each label's rank among the different ones, and whether they are classes.

    Floats are numbers, unless they have few values, each with about `MIN_PAIRS` rows.
    """
    ranks = np.unique(labels, return_inverse=True)[1]
    return ranks, bool(labels.dtype.kind != "f" or ranks.max() <= min(MAX_CLASSES, len(labels) / MIN_PAIRS))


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
    classes, are_classes = read_labels(labels[:, 0])
    if not are_classes:
        # The ranks of numbers are compared, and all rows count as one class.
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
    columns = spread_evenly(rows.shape[1], MAX_COLUMNS)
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


def find_overlap(x: Array) -> tuple[Array, int] | None:
    """Return the examples as rows and their hop, if most end as the next one begins, as windows of one recording do."""
    # Windows may also have their channels first, and the first channel then shows the overlap.
    for rows in (x.reshape(len(x), -1), *([x[:, 0]] if x.ndim == 3 else [])):
        firsts = spread_evenly(len(rows) - 1, WINDOWS)
        hops = [hop for row in firsts if (hop := _find_hop(rows[row], rows[row + 1]))]
        if 2 * len(hops) > len(firsts):
            return rows, max(hops, key=hops.count)
    return None


def _find_hop(earlier: Array, later: Array) -> int | None:
    """Return the place in `earlier` from which on it is the beginning of `later`, with `SHARED` different numbers."""
    # Each place of the later row's first number is a possible hop. Only the first few are tried, which bounds the time
    # for rows with many equal numbers.
    hops = np.flatnonzero(earlier[1:] == later[0])[:MAX_HOPS] + 1
    # The earlier row's last number has to fit, too, which rules out most hops at once.
    for hop in hops[later[-hops - 1] == earlier[-1]].tolist():
        if np.array_equal(earlier[hop:], later[:-hop]) and len(np.unique(earlier[hop:])) >= SHARED:
            return int(hop)
    return None


def spread_evenly(count: int, most: int) -> Array:
    """Return at most this many evenly spaced numbers below `count`."""
    return np.linspace(0, count - 1, min(count, most)).astype(np.int64)
