"""EfficientNet-B0 as a Keras model, from the weights that timm publishes.

Keras is imported inside the functions, so that importing this module does not load TensorFlow.

M. Tan, Q. V. Le: "EfficientNet: Rethinking Model Scaling for Convolutional Neural Networks" (ICML 2019).

Batch normalisation is folded into the convolutions, whose kernels are then rounded to float16,
so that files store them in half the bytes.
"""

from collections.abc import Mapping
from typing import Any, Final

import numpy as np

from edgetrain.common.array_types import Float32
from edgetrain.tasks.pretrained.table import EFFICIENTNET

#: ImageNet's mean and standard deviation of red, green and blue, for pixels from 0 to 1.
PIXEL_MEAN: Final = (0.485, 0.456, 0.406)
PIXEL_DEVIATION: Final = (0.229, 0.224, 0.225)
#: The number of blocks in each stage, and the stride of its first block.
STAGES: Final = ((1, 1), (2, 2), (2, 2), (3, 2), (3, 1), (4, 2), (1, 1))
#: The first stage whose last block contributes to the features.
FIRST_POOLED_STAGE: Final = 2
#: The length of the last layer's features, relative to that of each stage's.
LAST_WEIGHT: Final = 2.0
BATCH_NORM_EPSILON: Final = 1e-5
#: Points of the Gauss-Hermite quadrature in `expected_activation`.
QUADRATURE_POINTS: Final = 32


def build_network(side: int) -> Any:
    """Return the model of `edgetrain.tasks.backbones.efficientnet`.

    It turns images [side, side, 3] with pixels from 0 to 255 into one vector of features. That joins the averaged
    channels of several depths: of the last depthwise convolution in each later stage, and of the final convolution.

    Raises:
        PackageMissing: see `HubWeights.read`.
    """
    from keras import Input, Model, layers

    from edgetrain.tasks.pretrained.pooled_features import pool_features

    weights = EFFICIENTNET.read_tensors()
    image = Input((side, side, 3))
    mean = [255 * one for one in PIXEL_MEAN]
    variance = [(255 * one) ** 2 for one in PIXEL_DEVIATION]
    x = layers.Normalization(mean=mean, variance=variance, name="pixels")(image)
    x = _convolve(x, weights, "conv_stem", "bn1", "silu", stride=2)
    # The feature maps that are pooled, and for each the usual means of its channels, on which it is centred.
    maps = []
    means = []
    for stage, (blocks, stride) in enumerate(STAGES):
        for number in range(blocks):
            x, inner = _add_block(x, weights, f"blocks.{stage}.{number}.", 1 if number else stride)
        if stage >= FIRST_POOLED_STAGE:
            maps.append(inner)
            means.append(expected_activation(weights, f"blocks.{stage}.{blocks - 1}.bn2"))
    maps.append(_convolve(x, weights, "conv_head", "bn2", "silu"))
    means.append(expected_activation(weights, "bn2"))
    model = Model(image, pool_features(maps, means, LAST_WEIGHT), name="backbone")
    model.trainable = False
    # This attaches the licence notice to the model, and the backbone's name to its layers.
    EFFICIENTNET.mark(model)
    return model


def expected_activation(weights: Mapping[str, Float32], batch_norm: str) -> Float32:
    """Return each channel's mean on ImageNet after a batch normalisation and SiLU.

    The normalised values are assumed to be Gaussian, so the mean follows from the layer's gain and bias, without any
    image.
    """
    points, shares = np.polynomial.hermite_e.hermegauss(QUADRATURE_POINTS)
    values = weights[f"{batch_norm}.bias"][:, None] + weights[f"{batch_norm}.weight"][:, None] * points
    # This is SiLU, x * sigmoid(x), with the sigmoid written as a tanh.
    activations = values * (1 + np.tanh(values / 2)) / 2
    return np.asarray(np.average(activations, axis=1, weights=shares), np.float32)


def _add_block(start: Any, weights: Mapping[str, Float32], prefix: str, stride: int) -> tuple[Any, Any]:
    """Return the output of a block, and that of its depthwise convolution. The first block has no expansion."""
    from keras import layers

    name = prefix.replace(".", "_")
    x = start
    # In timm's names, `conv_pw` is the expansion if a block also has `conv_pwl`, and otherwise its projection.
    if f"{prefix}conv_pwl.weight" in weights:
        x = _convolve(x, weights, f"{prefix}conv_pw", f"{prefix}bn1", "silu")
        depthwise_norm = "bn2"
        projection = "conv_pwl"
        projection_norm = "bn3"
    else:
        depthwise_norm = "bn1"
        projection = "conv_pw"
        projection_norm = "bn2"
    inner = _convolve(x, weights, f"{prefix}conv_dw", prefix + depthwise_norm, "silu", stride=stride)
    # This is squeeze-and-excitation: a factor from 0 to 1 for each channel, computed from the channels' means.
    gate = layers.GlobalAveragePooling2D(keepdims=True, name=f"{name}se_pool")(inner)
    gate = _convolve(gate, weights, f"{prefix}se.conv_reduce", None, "silu")
    gate = _convolve(gate, weights, f"{prefix}se.conv_expand", None, "sigmoid")
    x = layers.Multiply(name=f"{name}se")([inner, gate])
    x = _convolve(x, weights, prefix + projection, prefix + projection_norm, None)
    if stride == 1 and x.shape == start.shape:
        x = layers.Add(name=f"{name}add")([x, start])
    return x, inner


def _convolve(
    x: Any,
    weights: Mapping[str, Float32],
    convolution: str,
    batch_norm: str | None,
    activation: str | None,
    stride: int = 1,
) -> Any:
    """Apply one of timm's convolutions, with the batch normalisation after it or else with its own bias."""
    from keras import layers

    name = convolution.replace(".", "_")
    kernel = weights[f"{convolution}.weight"]
    filters, _, size, _ = kernel.shape
    if batch_norm is None:
        bias = weights[f"{convolution}.bias"]
    else:
        variance = weights[f"{batch_norm}.running_var"] + BATCH_NORM_EPSILON
        scale = np.asarray(weights[f"{batch_norm}.weight"] / np.sqrt(variance), np.float32)
        kernel = kernel * scale[:, None, None, None]
        bias = weights[f"{batch_norm}.bias"] - scale * weights[f"{batch_norm}.running_mean"]
    if stride > 1:  # PyTorch pads all sides alike, and `same` would not
        x = layers.ZeroPadding2D(size // 2, name=f"{name}_pad")(x)
    settings = {"strides": stride, "padding": "valid" if stride > 1 else "same", "activation": activation, "name": name}
    # PyTorch's kernels are [out, in, height, width]. Keras's are [height, width, in, out], and depthwise ones [height,
    # width, channels, 1].
    # The initial zeros are replaced below, so no random weights need to be drawn.
    if convolution.endswith("conv_dw"):
        layer = layers.DepthwiseConv2D(size, depthwise_initializer="zeros", **settings)
        axes = (2, 3, 0, 1)
    else:
        layer = layers.Conv2D(filters, size, kernel_initializer="zeros", **settings)
        axes = (2, 3, 1, 0)
    output = layer(x)
    layer.set_weights([kernel.transpose(axes).astype(np.float16).astype(np.float32), bias])
    return output
