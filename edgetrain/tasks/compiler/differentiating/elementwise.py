"""Elementwise operators and their gradients, built from LiteRT's operators.

The compiler copies a model's TensorFlow graph before it converts it. `REPLACEMENTS` maps an operator's type to a
function that builds its outputs from other operators, for types that LiteRT lacks or that the converter mishandles.
Each function gets the original operation and the copies of its inputs. The inputs of a gradient operator (`...Grad`)
are the gradient of the activation's result, and then that result or the activation's input.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Final

import tensorflow as tf

from edgetrain.tasks.compiler.differentiating.copying import BIAS_OF_STEPS, Operation, Replacement, Tensor
from edgetrain.tasks.compiler.lowering.ops import positive, relu


def _relu(operation: Operation, inputs: Sequence[Tensor]) -> Sequence[Tensor]:  # noqa: ARG001
    """Compute a relu in a form that the converter does not lose after a matrix product (see `relu`)."""
    (x,) = inputs
    return [relu(x, of_sum=x.op.type not in PRODUCTS)]


def _relu_gradient(operation: Operation, inputs: Sequence[Tensor]) -> Sequence[Tensor]:  # noqa: ARG001
    d, activation = inputs
    # `positive` is 1 where the relu's result is above 0, and otherwise 0.
    return [d * positive(activation)]


def _add_bias(operation: Operation, inputs: Sequence[Tensor]) -> Sequence[Tensor]:  # noqa: ARG001
    """Add a bias to the steps of a series without `BiasAdd`.

    If the channels come first, the converter has that operator only for images. Keras adds two series of one channel in
    this way, if a batch has a single example.
    """
    x, bias = inputs
    return [x + tf.reshape(bias, [1, -1, 1])]


def _erfc(operation: Operation, inputs: Sequence[Tensor]) -> Sequence[Tensor]:  # noqa: ARG001
    """Return 1 - erf(x), which a GELU needs."""
    (x,) = inputs
    return [1.0 - _erf_of(x)]


def _erf(operation: Operation, inputs: Sequence[Tensor]) -> Sequence[Tensor]:  # noqa: ARG001
    (x,) = inputs
    return [_erf_of(x)]


def _erf_of(x: Tensor) -> Tensor:
    """Return the error function with an accuracy of 1.5e-7.

    M. Abramowitz, I. A. Stegun: "Handbook of Mathematical Functions" (1964), 7.1.26.
    """
    t = 1.0 / (1.0 + ERF_SHARE * tf.abs(x))
    total = tf.zeros_like(x)
    for factor in reversed(ERF_FACTORS):
        total = (total + factor) * t
    return tf.sign(x) * (1.0 - total * tf.exp(-x * x))


def _selu(operation: Operation, inputs: Sequence[Tensor]) -> Sequence[Tensor]:  # noqa: ARG001
    (x,) = inputs
    return [SELU_SCALE * tf.maximum(x, 0.0) + SELU_BOTTOM * (tf.exp(tf.minimum(x, 0.0)) - 1.0)]


def _softplus(operation: Operation, inputs: Sequence[Tensor]) -> Sequence[Tensor]:  # noqa: ARG001
    """Compute a softplus that stays finite. The converter's log(1 + exp(x)) overflows above 88."""
    (x,) = inputs
    return [tf.maximum(x, 0.0) + tf.math.log(1.0 + tf.exp(-tf.abs(x)))]


def _softsign(operation: Operation, inputs: Sequence[Tensor]) -> Sequence[Tensor]:  # noqa: ARG001
    (x,) = inputs
    return [x / (1.0 + tf.abs(x))]


def _gradient(slope: Callable[[Operation, Tensor], Tensor]) -> Replacement:
    """Return the gradient of an elementwise operator.

    `slope` gets the same tensor as TensorFlow's gradient: the operator's result or its input.
    """
    return lambda operation, inputs: [inputs[0] * slope(operation, inputs[1])]


def _slope_of_leaky_relu(operation: Operation, x: Tensor) -> Tensor:
    return tf.where(x > 0, 1.0, operation.get_attr("alpha"))


#: SELU's slope above 0, and the magnitude of its lower limit.
SELU_SCALE: Final = 1.0507009873554805
SELU_BOTTOM: Final = 1.7580993408473766
#: The coefficients p and a1 to a5 of the approximation in `_erf_of`.
ERF_SHARE: Final = 0.3275911
ERF_FACTORS: Final = (0.254829592, -0.284496736, 1.421413741, -1.453152027, 1.061405429)
# The operators whose result may come directly from a matrix product, into which the converter would fuse a relu.
PRODUCTS: Final = {"BatchMatMulV2", "BatchMatMulV3", "Reshape", "Einsum"}
REPLACEMENTS: Final[Mapping[str, Replacement]] = {
    BIAS_OF_STEPS: _add_bias,
    "Relu": _relu,
    "ReluGrad": _relu_gradient,
    "Selu": _selu,
    "Softplus": _softplus,
    "Softsign": _softsign,
    "Relu6Grad": _gradient(lambda _, result: positive(result) * positive(6.0 - result)),
    "LeakyReluGrad": _gradient(_slope_of_leaky_relu),
    # Below 0, the result of an ELU is exp(x) - 1, so its slope is the result plus 1. That of a SELU follows likewise.
    "EluGrad": _gradient(lambda _, result: tf.minimum(result, 0.0) + 1.0),
    "SeluGrad": _gradient(lambda _, result: tf.where(result >= 0, SELU_SCALE, result + SELU_BOTTOM)),
    "SoftplusGrad": _gradient(lambda _, x: tf.sigmoid(x)),
    "SoftsignGrad": _gradient(lambda _, x: 1.0 / tf.square(1.0 + tf.abs(x))),
    "Erf": _erf,
    "Erfc": _erfc,
}
