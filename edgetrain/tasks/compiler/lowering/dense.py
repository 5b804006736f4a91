"""The blocks for dense layers, for flattening, and for a relu that is a layer of its own (see `blocks`).

To *lower* a model is to rewrite it, with its gradients, in operators that XNNPACK, LiteRT's fast backend, supports. A
*block* stands for one layer or a few. Its `forward` returns the activation, and keeps in `saved` what `backward` needs.
`backward` gets `d`, the gradient of the activation, and returns those of the input and of the `weights`. The input's
gradient may be None unless `need_input` is set.

A batch of images is stored in the *layout of rows*, [height, width * batch, channels] (`ImageShape.rows`).

The functions of `ops` are written so that the converter emits fast operators. `matmul` and `matmul_apart` give the same
product, `matmul_transposed(a, b)` is a b^T, and `positive` is 1 where a number is above 0, and otherwise 0.
"""

from dataclasses import dataclass, field
from typing import Any

import tensorflow as tf

from edgetrain.tasks.compiler.lowering.blocks import ImageShape
from edgetrain.tasks.compiler.lowering.ops import Tensor, matmul, matmul_apart, matmul_transposed, positive, relu


@dataclass
class DenseBlock:
    """a = relu(x W + b) or x W + b; x [batch, in], W [in, out]."""

    weight_names: tuple[str, ...]
    relu: bool
    #: Whether x was flattened from an image of one pixel. A plain `matmul` of it would become an operator that XNNPACK
    #: lacks, so `matmul_apart` is used.
    pixel: bool = False
    saved: dict[str, Tensor] = field(default_factory=dict)

    def forward(self, x: Tensor, weights: list[Tensor]) -> Tensor:
        """Return the activation [batch, out]. `weights` are the kernel and, if there is one, the bias."""
        a = (matmul_apart if self.pixel else matmul)(x, weights[0])
        if len(weights) > 1:
            a = a + weights[1]
        # The converter can fuse a relu into the addition of the bias. After a bare product, `relu` has to prevent that.
        a = relu(a, of_sum=len(weights) > 1) if self.relu else a
        self.saved = {"x": x, "a": a}
        return a

    def backward(self, d: Tensor, weights: list[Tensor], *, need_input: bool) -> tuple[Tensor | None, list[Tensor]]:
        """Return the gradients: dW = x^T d, db = sum d, dx = d W^T."""
        d = self.before_relu(d)
        return (matmul_transposed(d, weights[0]) if need_input else None), self.gradients(d, weights)

    def before_relu(self, d: Tensor) -> Tensor:
        """Return the gradient of x W + b, given that of the activation."""
        return d * positive(self.saved["a"]) if self.relu else d

    def gradients(self, d: Tensor, weights: list[Tensor]) -> list[Tensor]:
        """Return the gradients of W and b, given that of x W + b."""
        # The slice drops the bias's gradient if the layer has no bias.
        return [matmul(self.saved["x"], d, adjoint_a=True), tf.reduce_sum(d, 0)][: len(weights)]


@dataclass
class FlattenInputBlock:
    """Flattens the input itself, whose gradient is not needed: [batch, ...] -> [batch, elements]."""

    batch: int
    weight_names: tuple[str, ...] = ()

    def forward(self, x: Tensor, weights: list[Tensor]) -> Tensor:  # noqa: ARG002
        """Return each example as one vector."""
        return tf.reshape(x, [self.batch, -1])

    def backward(self, d: Tensor, weights: list[Tensor], *, need_input: bool) -> tuple[Tensor | None, list[Tensor]]:  # noqa: ARG002
        """Return no gradients: the input needs none, and the block has no weights."""
        return None, []


@dataclass
class FlattenBlock:
    """Converts [height, width * batch, channels] into [batch, height * width * channels], in Keras's order."""

    shape: ImageShape
    weight_names: tuple[str, ...] = ()

    def forward(self, x: Tensor, weights: list[Tensor]) -> Tensor:  # noqa: ARG002
        """Move the batch to the front, and return each example as one vector."""
        s = self.shape
        return tf.reshape(
            tf.transpose(tf.reshape(x, [s.height * s.width, s.batch, s.channels]), [1, 0, 2]), [s.batch, -1]
        )

    def backward(self, d: Tensor, weights: list[Tensor], *, need_input: bool) -> tuple[Tensor | None, list[Tensor]]:  # noqa: ARG002
        """Return the gradient `d` [batch, elements] in the layout of rows."""
        s = self.shape
        d = tf.reshape(d, [s.batch, s.height * s.width, s.channels])
        return tf.reshape(tf.transpose(d, [1, 0, 2]), s.rows), []


@dataclass
class FlattenDenseBlock:
    """A Flatten and the Dense layer behind it, as one block.

    Together they can compute the gradient of the large input as W d^T. That has the large matrix on the left, and
    XNNPACK copies only the right operand of a product into its own layout.
    """

    shape: ImageShape
    dense: DenseBlock

    @property
    def weight_names(self) -> tuple[str, ...]:
        return self.dense.weight_names

    def forward(self, x: Tensor, weights: list[Tensor]) -> Tensor:
        """Return the dense layer's activation for an image in the layout of rows."""
        return self.dense.forward(FlattenBlock(self.shape).forward(x, []), weights)

    def backward(self, d: Tensor, weights: list[Tensor], *, need_input: bool) -> tuple[Tensor | None, list[Tensor]]:
        """Return the input's gradient in the layout of rows, if it is needed, and those of kernel and bias."""
        s = self.shape
        d = self.dense.before_relu(d)
        gradients = self.dense.gradients(d, weights)
        if not need_input:
            return None, gradients
        product = matmul(weights[0], tf.reshape(d, [1, *d.shape]), adjoint_b=True)  # [1, in, batch]
        pixels = tf.reshape(product, [s.height * s.width, s.channels, s.batch])
        return tf.reshape(tf.transpose(pixels, [0, 2, 1]), s.rows), gradients


@dataclass
class ReluBlock:
    """max(x, 0), for a ReLU that follows neither a convolution nor a dense layer."""

    weight_names: tuple[str, ...] = ()
    saved: Any = None

    def forward(self, x: Tensor, weights: list[Tensor]) -> Tensor:  # noqa: ARG002
        """Return max(x, 0), and keep it for `backward`."""
        self.saved = relu(x, of_sum=False)
        return self.saved

    def backward(self, d: Tensor, weights: list[Tensor], *, need_input: bool) -> tuple[Tensor | None, list[Tensor]]:  # noqa: ARG002
        """Return `d` where the activation was positive, and 0 elsewhere."""
        return d * positive(self.saved), []
