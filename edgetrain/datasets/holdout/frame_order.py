"""Recognise frames by their order: each resembles the next far more than it does the others (ADR 61).

The *distance* of two thumbnails is the mean of their squared differences. `rows` are positions among the thumbnails.
"""

import re
from collections import defaultdict, deque
from collections.abc import Sequence
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.datasets.holdout.stretches import split_rows

#: An order is one of time if the median distance of neighbours is at most this fraction of that of far images.
MAX_STEP: Final = 0.35
#: In such an order, a step is a cut between two clips if it exceeds this fraction of that distance, and also of the
#: image's variance. Before a fixed camera, a step may be as large as any distance.
MIN_CUT: Final = 0.5
#: Fewer images show no order.
MIN_FRAMES: Final = 8
DIGITS: Final = re.compile(r"\d+")


def rank_names(names: Sequence[str]) -> Array:
    """Return each name's place in the order in which `frame9` comes before `frame10`."""
    padded = [DIGITS.sub(lambda number: number[0].zfill(12), name) for name in names]
    return np.argsort(np.argsort(padded, kind="stable"))


def list_orders(rows: Array, ranks: Array, classes: Array) -> list[Array]:
    """Return the orders that the images of one origin may have been taken in: of each class, and of all together.

    The latter needs names that are numbered across the classes. Otherwise neighbours are alike through their class.
    """
    together = rows[np.argsort(ranks[rows], kind="stable")]
    orders = [together[some] for some in split_rows(classes[together])]
    is_mixed = np.count_nonzero(np.diff(classes[together])) >= 2 * len(orders)
    return [*orders, together] if is_mixed else orders


def pair_consecutive(thumbnails: Array, rows: Array) -> Array:
    """Return the pairs [n, 2] of consecutive frames, if these rows are in the order of time, and otherwise none."""
    steps, far = _measure_steps(thumbnails, rows)
    is_cut = steps >= MIN_CUT * np.maximum(far, thumbnails[rows[1:]].var(axis=(1, 2), dtype=np.float32))
    is_linked = ~is_cut & (len(rows) >= MIN_FRAMES and np.median(steps) < MAX_STEP * far)
    return np.asarray(np.stack([rows[:-1], rows[1:]], axis=1)[is_linked])


def order_frames(thumbnails: Array, rows: Array, ranks: Array, pairs: Array, *, is_numbered: bool) -> Array | None:
    """Return a source's rows in the order of time, or None if they have none.

    Args:
        thumbnails: those of all images.
        rows: the source's images.
        ranks: each image's place in the order of names.
        pairs: the images that show one view. Their chain gives the order if the names do not.
        is_numbered: whether the names call the images frames.
    """
    by_name = rows[np.argsort(ranks[rows])]
    if (is_numbered and len(rows) > 1) or len(pair_consecutive(thumbnails, by_name)):
        return np.asarray(by_name)
    neighbours = defaultdict[int, list[int]](list)
    for one, other in pairs[np.isin(pairs[:, 0], rows)].tolist():
        neighbours[one].append(other)
        neighbours[other].append(one)
    # The image that is farthest from any other is an end of the chain.
    steps = _count_steps(neighbours, [*_count_steps(neighbours, min(neighbours, default=rows[0]))][-1])
    # Photographs of one background are all a few links apart.
    if max(steps.values()) < MIN_FRAMES or not len(pair_consecutive(thumbnails, np.array([*steps]))):
        return None
    return np.concatenate([[*steps], rows[~np.isin(rows, [*steps])]])


def _measure_steps(thumbnails: Array, rows: Array) -> tuple[Array, float]:
    """Return the distance of each image from the next, and the median distance of images that are far apart."""
    images = thumbnails[rows].reshape(len(rows), -1).astype(np.float32)
    images -= images.mean(axis=1, keepdims=True)
    far = np.square(images - np.roll(images, len(rows) // 2, axis=0)).mean(axis=1)
    return np.square(np.diff(images, axis=0)).mean(axis=1), float(np.median(far))


def _count_steps(neighbours: dict[int, list[int]], start: int) -> dict[int, int]:
    """Return how many links each image is from `start`, the nearest first."""
    steps = {start: 0}
    pending = deque([start])
    while pending:
        row = pending.popleft()
        for neighbour in neighbours[row]:
            if neighbour not in steps:
                steps[neighbour] = steps[row] + 1
                pending.append(neighbour)
    return steps
