"""Provide examples as `tf.data` batches. Each epoch of a job has the same batches, however often the job was interrupted."""

from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from functools import lru_cache
from typing import Any, Final

import numpy as np
import numpy.typing as npt
import tensorflow as tf

from edgetrain import limits
from edgetrain.detection.views import GENTLE, Views

#: If features are computed once, an image has this many fixed views, itself included, as far as all of them are at most MOST_VIEWED.
VIEWS: Final = 3
MOST_VIEWED: Final = 3_000

Array = npt.NDArray[Any]


def order_of(rows: Array, size: int, rng: np.random.Generator) -> Array:
    """Return the rows in a random order, as batches [n, size]; the last one is filled up with other rows."""
    wanted = -(-len(rows) // size) * size
    return np.concatenate([rng.permutation(rows) for _ in range(-(-wanted // len(rows)))])[:wanted].reshape(-1, size)


def gathered(order: Array, x: Array, *others: Array) -> Any:
    """Return the batches of `order`: their examples as float32, and their rows of the other arrays."""
    all_x, *all_others = map(tf.constant, (x, *others))

    def batch_of(chosen: Any) -> tuple[Any, ...]:
        return tf.cast(tf.gather(all_x, chosen), tf.float32), *(tf.gather(other, chosen) for other in all_others)

    batches = tf.data.Dataset.from_tensor_slices(order)
    return _untuned(batches.map(batch_of).prefetch(2))


@contextmanager
def computed(count: int, batch_of: Callable[[int], tuple[Array, ...]]) -> Iterator[Any]:
    """Yield `count` batches, which a function computes from their numbers. One thread calls it, during the step before.

    TensorFlow would not do that itself: it prefetches nothing from Python while its operators have to be deterministic.
    """
    with ThreadPoolExecutor(1, thread_name_prefix="batches") as beside:
        coming = lru_cache(2)(lambda number: beside.submit(batch_of, number))
        formats = [(part.dtype, part.shape) for part in coming(0).result()]

        def take(number: Any) -> tuple[Array, ...]:
            wanted = coming(int(number))
            coming(min(int(number) + 1, count - 1))
            return wanted.result()

        def tensors_of(number: Any) -> tuple[Any, ...]:
            parts = tf.numpy_function(take, [number], [tf.as_dtype(dtype) for dtype, _ in formats])
            x, *others = (tf.ensure_shape(part, shape) for part, (_, shape) in zip(parts, formats, strict=True))
            return tf.cast(x, tf.float32), *others

        yield _untuned(tf.data.Dataset.range(count).map(tensors_of))


def _untuned(batches: Any) -> Any:
    """Switch off the thread that tunes a pipeline: the end of an epoch would wait for it, up to a minute."""
    options = tf.data.Options()
    options.autotune.enabled = False
    return batches.with_options(options)


def with_views(pictures: Array, objects: Array, seed: int) -> tuple[Array, Array]:
    """Return the images and their objects, followed by gently changed copies of all of them, if there are few."""
    copies = min(VIEWS, MOST_VIEWED // len(pictures), limits.FIXED_VIEWS_BYTES // pictures.nbytes) - 1
    if copies < 1:
        return pictures, objects
    x, y = np.concatenate([pictures] * (1 + copies)), np.concatenate([objects] * (1 + copies))
    views, rng = Views(pictures, objects, GENTLE), np.random.default_rng(seed)
    for row in range(len(pictures), len(x)):
        x[row], y[row] = views.of(row % len(pictures), rng)
    return x, y
