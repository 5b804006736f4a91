"""DINOv2-small as a model of Keras's own layers (ADR 52). Importing this module imports TensorFlow.

M. Oquab and others: "DINOv2: Learning Robust Visual Features without Supervision" (TMLR 2024).

This is a vision transformer. Its weights have the names and the layouts that they have in Hugging Face's Transformers.
Tokens have the shape [batch, tokens, 1, channels], with the class token first, and the blocks' dense layers are 1 x 1
convolutions.

The blocks' kernels are rounded to numbers that both int8 and float16 hold exactly (`round_to_grid`), so that every
exported format can store them compactly and still computes the same. To *fold* a scale is to multiply it into a kernel.
That is done before the rounding, because LiteRT's converter would otherwise do it afterwards, and then need float32.
"""

from collections.abc import Mapping, Sequence
from math import isqrt, sqrt
from typing import Any, Final

import numpy as np
from keras import Input, Model, layers, ops

from edgetrain.common.array_types import Float32
from edgetrain.errors import UsageError
from edgetrain.tasks.pretrained.efficientnet import PIXEL_DEVIATION, PIXEL_MEAN
from edgetrain.tasks.pretrained.kernel_grids import round_to_grid
from edgetrain.tasks.pretrained.pooled_features import LENGTH
from edgetrain.tasks.pretrained.table import DINOV2

#: The architecture: a patch's side in pixels, and the numbers of blocks, of a token's channels, and of attention heads.
PATCH = 14
BLOCKS = 12
WIDTH = 384
HEADS = 6
EPSILON: Final = 1e-6
#: The parameter of PyTorch's bicubic interpolation.
CUBIC: Final = -0.75
Weights = Mapping[str, Float32]


def build_network(side: int | tuple[int, int], blocks: Sequence[int], *, pooled: bool) -> Any:
    """Return the model of `edgetrain.tasks.backbones.dinov2`, whose docstring describes the arguments and errors."""
    sides = np.asarray(side)
    if sides.shape not in ((), (2,)) or sides.dtype.kind not in "iu" or sides.min() < PATCH or (sides % PATCH).any():
        raise UsageError(f"the side of dinov2 is {side!r}: expected a multiple of {PATCH}, such as 224, or two of them")
    # The intersection is as long as `blocks` only if all are different and valid.
    if np.ndim(blocks) != 1 or not 0 < len(blocks) == len({*blocks} & {*range(1, BLOCKS + 1)}):
        raise UsageError(
            f"the blocks of dinov2 are {blocks!r}: expected different numbers from 1 to {BLOCKS}, such as (6, 12)"
        )
    height, width = np.broadcast_to(sides, 2).tolist()
    weights = DINOV2.read_tensors()
    image = Input((height, width, 3))
    # `tokens[n]` will be the result of block n, counted from 1.
    tokens = [_embed_patches(image, weights)]
    for number in range(max(blocks)):
        prefix = f"encoder.layer.{number}."
        block_weights = {
            name.removeprefix(prefix): values for name, values in weights.items() if name.startswith(prefix)
        }
        tokens.append(_add_block(tokens[-1], block_weights, f"block{number + 1}"))
    parts = [_normalise(tokens[number], f"block{number}_tokens") for number in blocks]
    shape = (-1, height // PATCH, width // PATCH, WIDTH)
    features = _pool_tokens(parts, weights) if pooled else [ops.reshape(part[:, 1:], shape) for part in parts]
    model = Model(image, features, name=DINOV2.name)
    model.trainable = False
    # This attaches the licence notice and the backbone's name, which the compiler collects.
    DINOV2.mark(model)
    return model


def _pool_tokens(parts: Sequence[Any], weights: Weights) -> Any:
    """Return the class tokens and average patches of several blocks as one vector, in which all are equally long."""
    # This is [batch, 2 * blocks, channels]. Each of these rows gets the length 1, and is then scaled so that the whole
    # vector has the Euclidean length `LENGTH`. The gain and bias are those of the network's final normalisation.
    x = ops.concatenate([*(part[:, 0] for part in parts), *(ops.mean(part[:, 1:], axis=1) for part in parts)], axis=1)
    x = layers.UnitNormalization(name="normalised")(x * weights["layernorm.weight"] + weights["layernorm.bias"])
    return layers.Flatten(name="features")(x * (LENGTH / sqrt(x.shape[1])))


def _embed_patches(image: Any, weights: Weights) -> Any:
    """Return an image's tokens. The class token is an empty patch, and the positions are the bias of the projection."""
    rows, columns = (size // PATCH for size in image.shape[1:3])
    mean = [255 * one for one in PIXEL_MEAN]
    variance = [(255 * one) ** 2 for one in PIXEL_DEVIATION]
    x = layers.Normalization(mean=mean, variance=variance, name="pixels")(image)
    # Each strip of PATCH image rows becomes [columns, PATCH, 3 * PATCH], so that a patch's pixels are contiguous.
    x = ops.transpose(ops.reshape(x, (-1, PATCH, columns, 3 * PATCH)), (0, 2, 1, 3))
    x = layers.ZeroPadding1D((1, 0), name="class_token")(ops.reshape(x, (-1, rows * columns, 3 * PATCH**2)))
    kernel, bias = (weights[f"embeddings.patch_embeddings.projection.{part}"] for part in ("weight", "bias"))
    (positions,) = weights["embeddings.position_embeddings"]
    # The first position is the class token's. The others form a square, which is resized to this image's patches.
    grid = positions[1:].reshape(isqrt(len(positions)), -1, WIDTH)
    grid = _resize_rows(_resize_rows(grid, rows).swapaxes(0, 1), columns).swapaxes(0, 1)
    table = np.concatenate([weights["embeddings.cls_token"][0] + positions[0], grid.reshape(-1, WIDTH) + bias])
    # The axes are batch, token, a patch's numbers, and channel. Unlike `Dense`, this layer has a bias for each token.
    layer = layers.EinsumDense("btp,pc->btc", table.shape, bias_axes="tc", kernel_initializer="zeros", name="patches")
    return ops.expand_dims(_apply_layer(layer, x, kernel.transpose(2, 3, 1, 0).reshape(-1, WIDTH), table), 2)


def _resize_rows(grid: Float32, count: int) -> Float32:
    """Return `count` rows by bicubic interpolation (R. Keys, 1981), with the edges repeated."""
    # `places` [count, 1] are the new rows' centres among the old rows. Each is a weighted sum of its four `neighbours`,
    # with the cubic kernel's two pieces for distances up to 1 and from 1 to 2.
    places = (np.arange(count)[:, None] + 0.5) * len(grid) / count - 0.5
    neighbours = np.floor(places).astype(int) + np.arange(-1, 3)
    far = np.abs(places - neighbours)
    shares = np.where(far <= 1, np.polyval([CUBIC + 2, -CUBIC - 3, 0, 1], far), CUBIC * np.polyval([1, -5, 8, -4], far))
    return np.asarray(np.einsum("rn,rn...->r...", shares, grid.take(neighbours, axis=0, mode="clip")), np.float32)


def _add_block(x: Any, weights: Weights, name: str) -> Any:
    """Return the tokens after a block with these weights."""

    def read_tokens(normalised: Any, norm: str, dense: str, scale: float = 1.0) -> Any:
        """Apply a dense layer, with the gain and the bias of the preceding normalisation folded into it."""
        kernel = weights[f"{dense}.weight"] * scale
        bias = weights[f"{dense}.bias"] * scale + (kernel * weights[f"{norm}.bias"]).sum(axis=1, dtype=float)
        return _project(normalised, kernel * weights[f"{norm}.weight"], bias, f"{name}_{dense.split('.')[-1]}")

    def write_tokens(inner: Any, dense: str, layer_scale: str) -> Any:
        """Apply a dense layer, with the layer scale that follows it folded into it."""
        scale = weights[f"{layer_scale}.lambda1"]
        kernel = weights[f"{dense}.weight"] * scale[:, None]
        bias = weights[f"{dense}.bias"] * scale
        return _project(inner, kernel, bias, f"{name}_{dense.split('.')[-1]}")

    y = _normalise(x, f"{name}_norm1")
    # Attention's factor 1 / sqrt(channels of a head) is folded into the query's kernel.
    scales = {"query": sqrt(HEADS / WIDTH), "key": 1.0, "value": 1.0}
    y = _attend(*(read_tokens(y, "norm1", f"attention.attention.{part}", scale) for part, scale in scales.items()))
    x = x + write_tokens(y, "attention.output.dense", "layer_scale1")
    y = ops.gelu(read_tokens(_normalise(x, f"{name}_norm2"), "norm2", "mlp.fc1"), approximate=False)
    return x + write_tokens(y, "mlp.fc2", "layer_scale2")


def _attend(query: Any, key: Any, value: Any) -> Any:
    # Queries and values become [batch, heads, tokens, depth], and keys [batch, heads, depth, tokens].
    count = query.shape[1]
    query, key, value = (
        ops.transpose(ops.reshape(part, (-1, count, HEADS, WIDTH // HEADS)), axes)
        for part, axes in ((query, (0, 2, 1, 3)), (key, (0, 2, 3, 1)), (value, (0, 2, 1, 3)))
    )
    mixed = ops.softmax(query @ key) @ value
    return ops.reshape(ops.transpose(mixed, (0, 2, 1, 3)), (-1, count, 1, WIDTH))


def _normalise(x: Any, name: str) -> Any:
    """Apply a layer normalisation without gain and bias. A caller that needs those applies them itself."""
    return layers.LayerNormalization(epsilon=EPSILON, center=False, scale=False, name=name)(x)


def _project(x: Any, kernel: Float32, bias: Float32, name: str) -> Any:
    """Apply a dense layer whose kernel has a row for each output."""
    layer = layers.Conv2D(len(bias), 1, kernel_initializer="zeros", name=name)
    return _apply_layer(layer, x, round_to_grid(kernel).T[None, None], bias)


def _apply_layer(layer: Any, x: Any, *weights: Float32) -> Any:
    """Call a new layer, and give it these weights, rounded to float16."""
    answer = layer(x)
    layer.set_weights([one.astype(np.float16).astype(np.float32) for one in weights])
    return answer
