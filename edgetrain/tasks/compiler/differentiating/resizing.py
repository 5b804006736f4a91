"""Replace the gradients of TensorFlow's image resizing by matrix products, which LiteRT can run.

The compiler copies a traced training step into the program's graph (`copying.py`), and calls the functions in
`REPLACEMENTS` in place of the operators with these names. Resizing is linear: along each axis it is a product with a
constant matrix. So its gradient is the product with the transposes of the two matrices.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final

import tensorflow as tf

from edgetrain.tasks.compiler.differentiating.copying import Operation, Replacement, Tensor


def _gradient(resize: Callable[..., Tensor]) -> Replacement:
    """Return the replacement for the gradient of `resize`, which is one of TensorFlow's resizing operators."""

    def gradient(operation: Operation, inputs: Sequence[Tensor]) -> Sequence[Tensor]:
        # `d` is the gradient of the resized images [batch, h, w, channels]. The output has the original images' shape.
        d = inputs[0]
        _, height, width, _ = operation.outputs[0].shape
        settings = {name: operation.get_attr(name) for name in ("align_corners", "half_pixel_centers")}
        rows, columns = (
            _matrix(resize, before, after, settings) for before, after in ((height, d.shape[1]), (width, d.shape[2]))
        )
        # h and w are the axes of the resized image, and i and j those of the original.
        return [tf.einsum("bhwc,hi,wj->bijc", d, rows, columns)]

    return gradient


def _matrix(resize: Callable[..., Tensor], before: int, after: int, settings: Mapping[str, Any]) -> Any:
    """Return the matrix [after, before] that resizes an axis from the length `before` to `after`."""
    # This leaves the graph that is being traced, so that the matrix is computed now, and becomes a constant.
    with tf.init_scope():
        # This is an image of one column whose channel i is 1 only in row i. Resizing it shows the weight of each old
        # row in each new one, by TensorFlow's own rule.
        places = tf.reshape(tf.eye(before), [1, before, 1, before])
        return resize(images=places, size=[after, 1], **settings).numpy().reshape(after, before)


REPLACEMENTS: Final[Mapping[str, Replacement]] = {
    "ResizeBilinearGrad": _gradient(tf.raw_ops.ResizeBilinear),
    "ResizeNearestNeighborGrad": _gradient(tf.raw_ops.ResizeNearestNeighbor),
    "ResizeBicubicGrad": _gradient(tf.raw_ops.ResizeBicubic),
}
