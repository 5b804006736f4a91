"""Provide examples as `tf.data` batches. Each epoch of a job has the same batches, however often the job was interrupted."""

from typing import Any, Final

import numpy as np
import numpy.typing as npt
import tensorflow as tf

from edgetrain.runtime.features import Seen

#: Random changes of training pictures: of the size, of the position (as fractions of the extent), and of the brightness.
ZOOM: Final = 0.25
SHIFT: Final = 0.12
CONTRAST: Final = 0.3
BRIGHTNESS: Final = 30.0
MIDDLE: Final = 128.0
#: Pixel value outside a picture.
OUTSIDE: Final = 110.0
#: An object is removed if less than this fraction of it remains.
LEAST_SHARE: Final = 0.6
#: If features are computed once, a picture has this many fixed views, itself included, as far as all of them are at most MOST_VIEWED.
VIEWS: Final = 3
MOST_VIEWED: Final = 3_000
VIEWED_AT_ONCE: Final = 32

Array = npt.NDArray[Any]


def batches_of_epoch(
    x: Array,
    y: Array,
    rows: Array,
    size: int,
    seed: int,
    epoch: int,
    *,
    pictures: bool,
    mirror: bool,
    weights: Array | None = None,
) -> Any:
    """Return batches of `size` from these rows, in a different order for each epoch; the last one is filled up with other rows.

    Each `pictures` batch gets random changes, and with `mirror` half of the pictures are flipped horizontally. A batch has
    its `weights` as a third part, if there are any.
    """
    order = _order(rows, size, np.random.default_rng([seed, epoch]))
    wanted = len(order)
    all_x, all_y = tf.constant(x), tf.constant(y)

    def batch_of(number: Any, chosen: Any) -> tuple[Any, ...]:
        examples, labels = tf.cast(tf.gather(all_x, chosen), tf.float32), tf.gather(all_y, chosen)
        if not pictures:
            return examples, labels, *_weights_of(weights, chosen)
        return seen_differently(
            examples, labels, tf.stack([seed, epoch * wanted + tf.cast(number, tf.int32)]), mirror=mirror
        )

    batches = tf.data.Dataset.from_tensor_slices(order.reshape(-1, size)).enumerate()
    return batches.map(batch_of, num_parallel_calls=tf.data.AUTOTUNE, deterministic=True).prefetch(2)


def with_views(pictures: Array, objects: Array, seed: int) -> tuple[Array, Array]:
    """Return the pictures and their objects, followed by randomly changed copies of all of them, if there are few."""
    copies = min(VIEWS, MOST_VIEWED // len(pictures)) - 1
    if copies < 1:
        return pictures, objects
    x, y = np.concatenate([pictures] * (1 + copies)), np.concatenate([objects] * (1 + copies))
    for begin in range(len(pictures), len(x), VIEWED_AT_ONCE):
        part = slice(begin, begin + VIEWED_AT_ONCE)
        seen, moved = seen_differently(tf.cast(x[part], tf.float32), tf.constant(y[part]), [seed, -begin], mirror=False)
        x[part], y[part] = seen.numpy(), moved.numpy()
    return x, y


def batches_of_features(
    seen: Seen,
    y: Array,
    shape: tuple[int, ...],
    examples: int,
    rows: Array,
    size: int,
    seed: int,
    epoch: int,
    weights: Array | None = None,
) -> Any:
    """Return the batches of `batches_of_epoch` with the features, of this `shape`, of a random view of each example.

    `seen` and `y` have one view of all `examples` after the other.
    """
    rng = np.random.default_rng([seed, epoch])
    order = _order(rows, size, rng)
    order = order + examples * rng.integers(len(y) // examples, size=len(order))

    def batch_of(chosen: Any) -> tuple[Any, ...]:
        features = tf.numpy_function(seen, [chosen], tf.float32)
        return tf.ensure_shape(features, [size, *shape]), tf.gather(y, chosen), *_weights_of(weights, chosen)

    return tf.data.Dataset.from_tensor_slices(order.reshape(-1, size)).map(batch_of).prefetch(2)


def _weights_of(weights: Array | None, chosen: Any) -> list[Any]:
    return [] if weights is None else [tf.gather(weights, chosen)]


def _order(rows: Array, size: int, rng: np.random.Generator) -> Array:
    """Return the rows in a random order, and some again until the last batch is complete."""
    wanted = -(-len(rows) // size) * size
    return np.concatenate([rng.permutation(rows) for _ in range(-(-wanted // len(rows)))])[:wanted]


def seen_differently(pictures: Any, objects: Any, seed: Any, *, mirror: bool) -> tuple[Any, Any]:
    """Return pictures float32 [batch, height, width, 3] with random scale, position and brightness, and their objects."""
    batch, height, width, _ = pictures.shape
    draws = tf.random.stateless_uniform([7, batch], seed, -1.0, 1.0)
    extent = 1.0 + ZOOM * draws[0]
    left, top = 0.5 + SHIFT * draws[1] - extent / 2, 0.5 + SHIFT * draws[2] - extent / 2
    flipped = draws[3] < 0 if mirror else tf.zeros([batch], tf.bool)
    begin, end = tf.where(flipped, left + extent, left), tf.where(flipped, left, left + extent)
    windows = tf.stack([top, begin, top + extent, end], 1)
    seen = tf.image.crop_and_resize(pictures, windows, tf.range(batch), [height, width], extrapolation_value=OUTSIDE)
    contrast, brightness = (
        tf.reshape(factor, [batch, 1, 1, 1]) for factor in (1 + CONTRAST * draws[4], BRIGHTNESS * draws[5])
    )
    seen = tf.clip_by_value((seen - MIDDLE) * contrast + MIDDLE + brightness, 0.0, 255.0)
    return seen, _moved(objects, left[:, None], top[:, None], extent[:, None], flipped[:, None])


def _moved(objects: Any, left: Any, top: Any, extent: Any, flipped: Any) -> Any:
    """Return the objects' positions in the window, clipped at its edges."""
    label, xmin, ymin, xmax, ymax, crowd = tf.unstack(objects, axis=-1)
    low, high = (xmin - left) / extent, (xmax - left) / extent
    low, high = tf.where(flipped, 1 - high, low), tf.where(flipped, 1 - low, high)
    edges = [low, (ymin - top) / extent, high, (ymax - top) / extent]
    inside = [tf.clip_by_value(edge, 0.0, 1.0) for edge in edges]
    left_over = _area(inside) > LEAST_SHARE * _area(edges)
    return tf.stack([tf.where(left_over, label, -1.0), *inside, crowd], -1)


def _area(edges: list[Any]) -> Any:
    return (edges[2] - edges[0]) * (edges[3] - edges[1])
