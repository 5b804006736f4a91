"""Provide examples as `tf.data` batches.

Each epoch of a job has the same batches, however often the job was interrupted.
"""

from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from functools import lru_cache
from typing import Any, Final

import numpy as np
import tensorflow as tf

from edgetrain import limits
from edgetrain.common.array_types import Array
from edgetrain.models.detection.views import GENTLE, FixedView, Views
from edgetrain.tasks.example_identity import hash_contents

#: If features are computed only once, an image has up to this many views (itself and augmented copies),
#: within MAX_TOTAL_VIEWS.
MAX_FIXED_VIEWS: Final = 3
MAX_TOTAL_VIEWS: Final = 3_000


def shuffle_into_batches(rows: Array, size: int, rng: np.random.Generator) -> Array:
    """Return the rows in a random order, as batches [n, size]. Some rows are repeated to fill the last batch."""
    # `-(-a // b)` divides and rounds up. Several permutations are joined, so that even fewer rows than `size` fill a
    # batch.
    padded_count = -(-len(rows) // size) * size
    permutations = [rng.permutation(rows) for _ in range(-(-padded_count // len(rows)))]
    return np.concatenate(permutations)[:padded_count].reshape(-1, size)


def gather_batches(order: Array, x: Array, *others: Array) -> Any:
    """Return a data set with one batch for each row of indices in `order`.

    A batch has those rows of `x` as float32, followed by the same rows of each of the `others`.
    """
    all_x, *all_others = map(tf.constant, (x, *others))

    def gather(chosen: Any) -> tuple[Any, ...]:
        return tf.cast(tf.gather(all_x, chosen), tf.float32), *(tf.gather(other, chosen) for other in all_others)

    batches = tf.data.Dataset.from_tensor_slices(order)
    return _disable_autotune(batches.map(gather).prefetch(2))


@contextmanager
def prefetch_batches(count: int, make_batch: Callable[[int], tuple[Array, ...]]) -> Iterator[Any]:
    """Yield a data set of `count` batches. A background thread calls `make_batch(number)`, one training step ahead.

    TensorFlow would not do that itself: it prefetches nothing from Python while its operators have to be deterministic.
    """
    with ThreadPoolExecutor(1, thread_name_prefix="batches") as executor:
        # The cache holds the futures of the current and the next batch, so that each batch is made only once.
        submit_once = lru_cache(2)(lambda number: executor.submit(make_batch, number))
        # TensorFlow cannot infer types and shapes from a Python function, so they are taken from the first batch.
        formats = [(part.dtype, part.shape) for part in submit_once(0).result()]

        def take(number: Any) -> tuple[Array, ...]:
            current = submit_once(int(number))
            submit_once(min(int(number) + 1, count - 1))
            return current.result()

        def take_tensors(number: Any) -> tuple[Any, ...]:
            parts = tf.numpy_function(take, [number], [tf.as_dtype(dtype) for dtype, _ in formats])
            x, *others = (tf.ensure_shape(part, shape) for part, (_, shape) in zip(parts, formats, strict=True))
            return tf.cast(x, tf.float32), *others

        yield _disable_autotune(tf.data.Dataset.range(count).map(take_tensors))


def _disable_autotune(batches: Any) -> Any:
    """Switch off the thread that tunes a pipeline: the end of an epoch would wait for it, up to a minute."""
    options = tf.data.Options()
    options.autotune.enabled = False
    return batches.with_options(options)


def add_fixed_views(
    images: Array, objects: Array, seed: int, *, mirror: bool, wanted: Sequence[FixedView] | None = None
) -> tuple[Array, Array, Array]:
    """Append augmented copies (*views*) of a detector's images, as far as the limits on their number and size allow.

    The frozen layers' features are computed only once, so the images cannot be augmented anew in each epoch. An epoch
    instead draws one of these fixed views of each image.

    Args:
        images: the training images, [n, height, width, channels].
        objects: their classes and boxes, [n, rows, 6].
        seed: seeds the default views.
        mirror: whether views may also be used flipped horizontally.
        wanted: the task's own views. Each depends only on its image, so that later trainings find its features in the
            cache. By default the copies are mild, and with `mirror` each is also used flipped.

    Returns:
        The images with their copies, the objects of all these, and the first row of each view. Flipped images are not
            stored: row `len(x) + i` means row `i`, flipped.
    """
    # `room` is the number of copies that fit next to the originals, by count and by bytes.
    room = max(0, min(MAX_TOTAL_VIEWS // len(images), limits.FIXED_VIEWS_BYTES // images.nbytes) - 1)
    # A view's `strength` says how an image is cropped and recoloured, and `GENTLE` is a mild one.
    planned = [FixedView(GENTLE)] * (MAX_FIXED_VIEWS - 1) if wanted is None else wanted
    # Only views with a strength need a copy. The others use the original images, which start at row 0.
    strengths = [(number, view.strength) for number, view in enumerate(planned) if view.strength][:room]
    # `x` is [(1 + copies) * n, ...]: the originals, then a block of n rows for each copy, which is overwritten below.
    x, y = (np.concatenate([part] * (1 + len(strengths))) if strengths else part for part in (images, objects))
    rng = np.random.default_rng(seed)
    starts = [0] * len(planned)
    for copy, (number, strength) in enumerate(strengths, 1):
        views = Views(images, objects, strength)
        start = copy * len(images)
        starts[number] = start
        for row, image in enumerate(images):
            if wanted is not None:
                # Seeded by the image's content, and not by the job, so that every training makes the same view of it.
                rng = np.random.default_rng([copy, *hash_contents([image.tobytes()]).tolist()])
            x[start + row], y[start + row] = views.of(row, rng)
    if wanted is None:
        # Every block is a view, and with `mirror` so is its flipped form, `len(x)` rows further on.
        return x, y, np.arange(0, 2 * len(x) if mirror else len(x), len(images))
    pairs = zip(starts, wanted, strict=True)
    # Without `mirror`, views that differ only in their flip have the same first row, and are listed once.
    return x, y, np.unique([start + len(x) if mirror and view.mirrored else start for start, view in pairs])
