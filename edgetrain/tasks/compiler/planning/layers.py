"""Add the steps for Keras's own layers to a plan for the engine in C.

`LAYERS` has a function for each class of layer, which `walk` calls in place of the layer. It takes the plan
(`Builder`), the layer, and the arguments of its `call` without `training`, and returns the symbolic result. A setting
that the engine lacks raises `NoPlan`, and the model then trains in LiteRT.

A *plan* is the model as a list of the engine's operators, its *steps* (`builder.py`). `plan.add(operator, sources,
weights, **settings)` appends one. A `Tensor` is symbolic, and arithmetic on it, such as `a * b`, adds steps too.
`shape_of` is the shape of one example, without the batch's axis. `is_batch` is false for a value that is the same for
all examples, and `plan.repeated` turns such a value into a batch. `expect(layer, name=value)` raises `NoPlan` if the
layer's attribute has another value. "It" in the messages is the layer.

The engine sees every result as an image [height, width, channels]. A series [time, channels] is an image of height 1,
and `pointwise` is a Dense layer at each pixel. A *mask* is Keras's: 1 for each time step that is not padding.
"""

from collections.abc import Callable, Mapping, Sequence
from functools import partial
from math import prod
from typing import Any, Final

import numpy as np
from keras import config, layers, ops

from edgetrain.contracts import PlannedOperator
from edgetrain.tasks.compiler.planning.builder import Builder, NoPlan, Tensor, expect, is_batch, shape_of
from edgetrain.tasks.compiler.planning.masks import all_of
from edgetrain.tasks.compiler.planning.operations import activated, bordered, combined, concatenated, reduced
from edgetrain.tasks.compiler.planning.recurrent import RECURRENT, bidirectional, has_dropout, recurrent
from edgetrain.tasks.keras_internals import USUAL_ATTENTION, get_keras_mask, set_keras_mask


def _as_height_width(extents: Sequence[int]) -> tuple[int, ...]:
    """Return a kernel's size, strides or dilation as (height, width). A 1D layer's single value gets the height 1."""
    return (1, *extents)[-2:]


def _add_convolution(plan: Builder, layer: Any, x: Tensor, operator: PlannedOperator, kernel: Any, bias: Any) -> Tensor:
    """Add the step of a convolution or a depthwise one, without its activation."""
    padding = layer.padding
    *pixels, channels = shape_of(x)
    # The engine has no groups, but one group for each channel is the same as a depthwise convolution.
    if getattr(layer, "groups", 1) > 1:
        expect(layer, groups=channels)
        operator = "depthwise"
    if operator == "depthwise" and (times := prod(kernel.shape[-2:]) // channels) > 1:
        # A depthwise step has one filter for each channel, so a depth multiplier repeats the channels first.
        x = plan.reshaped(plan.add("upsampling", [plan.reshaped(x, (-1, 1))], size=(1, times)), (*pixels, -1))
    # Causal padding is zeros before the series, as many as the dilated kernel reaches back.
    if padding == "causal":
        x = bordered(plan, x, [(layer.dilation_rate[0] * (layer.kernel_size[0] - 1), 0)])
        padding = "valid"
    return plan.add(
        operator,
        [x],
        [kernel, bias],
        padding=padding,
        strides=_as_height_width(layer.strides),
        dilation=_as_height_width(layer.dilation_rate),
    )


def _convolution(operator: PlannedOperator, plan: Builder, layer: Any, inputs: Tensor) -> Tensor:
    return activated(plan, _add_convolution(plan, layer, inputs, operator, layer.kernel, layer.bias), layer.activation)


def _separable(plan: Builder, layer: Any, inputs: Tensor) -> Tensor:
    """Plan a separable convolution: a depthwise one without a bias, followed by a pointwise one."""
    each = _add_convolution(plan, layer, inputs, "depthwise", layer.depthwise_kernel, None)
    return activated(plan, plan.add("pointwise", [each], [layer.pointwise_kernel, layer.bias]), layer.activation)


def _dense(plan: Builder, layer: Any, inputs: Tensor) -> Tensor:
    """Plan a Dense layer. On a series or an image, it applies to the last axis at each position."""
    operator: PlannedOperator = "dense" if len(shape_of(inputs)) == 1 else "pointwise"
    return activated(plan, plan.add(operator, [inputs], [layer.kernel, layer.bias]), layer.activation)


def _pooling(operator: PlannedOperator, plan: Builder, layer: Any, inputs: Tensor) -> Tensor:
    size = _as_height_width(layer.pool_size)
    strides = _as_height_width(layer.strides)
    return plan.add(
        operator, [inputs], size=size, pool_strides=None if strides == size else strides, padding=layer.padding
    )


def _global(operator: PlannedOperator, plan: Builder, layer: Any, inputs: Tensor, mask: Tensor = None) -> Tensor:
    """Plan a global pooling, which reduces all axes of an example except the channels."""
    pooled = partial(reduced, plan, operator, axis=range(1, len(shape_of(inputs))), keepdims=layer.keepdims)
    if mask is None:
        return pooled(inputs)
    # The mean over the unmasked steps is mean(inputs * mask) / mean(mask), with the mask as [steps, 1].
    counted = plan.reshaped(all_of(plan, [mask], inputs.shape[1]), (-1, 1))
    return pooled(inputs * counted) / pooled(counted)


def _dropout(plan: Builder, layer: Any, inputs: Tensor, spatial: tuple[int | None, ...] | None = None) -> Tensor:
    """Plan a dropout. `spatial` is the `noise_shape` of a layer that drops whole channels."""
    if not layer.rate:
        return inputs
    if (noise_shape := spatial or layer.noise_shape) is None:
        return plan.add("dropout", [inputs], rate=layer.rate)
    batch, *extents = noise_shape
    if batch is not None:
        raise NoPlan("its noise_shape has a number for the batch's axis: expected None")
    # None in `noise_shape` stands for the input's own extent.
    shape = tuple(noise_extent or extent for noise_extent, extent in zip(extents, shape_of(inputs), strict=True))
    # A dropout of ones in the noise's shape gives the factors, which are broadcast along its axes of length 1.
    return combined(plan, "multiply", [inputs, plan.add("dropout", [plan.repeated(1, shape)], rate=layer.rate)])


def _normalization(
    plan: Builder, layer: Any, inputs: Tensor, operator: PlannedOperator, *statistics: Any, **settings: Any
) -> Tensor:
    """Plan a normalisation over the channels. `statistics` are the moving mean and variance, if the layer has them.

    `gamma` is the layer's learned scale and `beta` its offset. Either may be absent.
    """
    expect(layer, renorm=False, rms_scaling=False)
    if np.ravel(layer.axis).tolist() not in ([-1], [len(shape_of(inputs))]):
        raise NoPlan(f"it has axis={layer.axis}: expected the last")
    variables = [getattr(layer, "gamma", None), getattr(layer, "beta", None), *statistics]
    return plan.add(operator, [inputs], variables, epsilon=layer.epsilon, unscaled=variables[0] is None, **settings)


def _batch_normalization(plan: Builder, layer: Any, inputs: Tensor) -> Tensor:
    return _normalization(
        plan, layer, inputs, "batch_normalization", layer.moving_mean, layer.moving_variance, momentum=layer.momentum
    )


def _attention(plan: Builder, layer: Any, query: Tensor, value: Tensor, key: Tensor = None, **settings: Any) -> Tensor:
    """Plan a MultiHeadAttention: three projections, one step for the attention of all heads, and a last projection.

    `settings` are the other arguments of the layer's call, such as its masks.
    """
    expect(layer, **USUAL_ATTENTION)
    if settings.get("return_attention_scores"):
        raise NoPlan("it is called with return_attention_scores")

    def projected(dense: Any, x: Tensor) -> Tensor:
        return plan.add("pointwise", [x], [dense.kernel, dense.bias])

    pairs = (layer.query_dense, query), (layer.key_dense, value if key is None else key), (layer.value_dense, value)
    query_mask = get_keras_mask(query)
    key_masks = _masks_of_keys(plan, settings)
    for _, x in pairs:
        set_keras_mask(x, None)  # as the layer does
    sources = [projected(*pair) for pair in pairs]
    # The step's sources are queries, keys and values, and optionally both masks. A missing one is all ones.
    if query_mask is not None or key_masks:
        sources += [all_of(plan, [query_mask], query.shape[1]), all_of(plan, key_masks, value.shape[1])]
    heads = plan.add(
        "attention", sources, groups=layer.num_heads, causal=bool(settings.get("use_causal_mask")), rate=layer.dropout
    )
    result = plan.reshaped(
        projected(layer.output_dense, heads), layer.compute_output_shape(query.shape, value.shape)[1:]
    )
    set_keras_mask(result, query_mask)
    return result


def _masks_of_keys(plan: Builder, settings: Mapping[str, Any]) -> list[Tensor]:
    """Return the masks [batch, keys] in an attention's call. The engine has no mask that differs between queries."""
    masks = [settings[name] for name in ("value_mask", "key_mask") if name in settings]
    if (pairs := settings.get("attention_mask")) is None:
        return masks
    if not is_batch(pairs) or pairs.shape[1:-1] != (1,):
        raise NoPlan("it is called with attention_mask: expected one of the shape [batch, 1, keys]")
    return [*masks, plan.reshaped(pairs, (-1,))]


def _embedding(plan: Builder, layer: Any, inputs: Any) -> Tensor:
    shape = shape_of(inputs) if is_batch(inputs) else tuple(np.shape(inputs))
    ids = inputs if is_batch(inputs) else plan.repeated(inputs, shape)
    # The ids become one row. Constant ids, such as positions, give a result that is the same for all examples.
    rows = plan.add("embedding", [plan.reshaped(ids, (1, prod(shape)))], [layer.embeddings])
    return plan.reshaped(rows, (*shape, layer.output_dim), as_batch=is_batch(inputs))


def _rescaled(plan: Builder, x: Tensor, scale: Any, offset: Any) -> Tensor:
    """Plan x * scale + offset. The engine's own step takes only single numbers, so arrays need two other steps."""
    if np.size(scale) == np.size(offset) == 1:
        return plan.add(
            "rescaling", [x], scale=np.asarray(scale, float).item(), offset=np.asarray(offset, float).item()
        )
    return combined(plan, "add", [combined(plan, "multiply", [x, scale]), offset])


def _standardised(plan: Builder, layer: Any, inputs: Tensor) -> Tensor:
    """Plan Keras's Normalization, (x - mean) / deviation, whose statistics are constants."""
    expect(layer, invert=False)
    deviation = np.maximum(np.sqrt(np.asarray(layer.variance)), config.epsilon())
    return combined(plan, "multiply", [combined(plan, "add", [inputs, -np.asarray(layer.mean)]), 1 / deviation])


def _upsampling(plan: Builder, layer: Any, inputs: Tensor) -> Tensor:
    expect(layer, interpolation="nearest")
    return plan.add("upsampling", [inputs], size=_as_height_width(np.ravel(layer.size).tolist()))


def _borders(sign: int, setting: str, plan: Builder, layer: Any, inputs: Tensor) -> Tensor:
    # `sign` is 1 for padding and -1 for cropping. `setting` names the layer's attribute with (before, after) by axis.
    return bordered(plan, inputs, (sign * np.reshape(getattr(layer, setting), (-1, 2))).tolist())


def _merged(operator: PlannedOperator, plan: Builder, _: Any, inputs: Sequence[Tensor]) -> Tensor:
    """Add or multiply as Keras's merging layers do: a batch with fewer axes gets new ones after its first."""
    if operator == "multiply" and any(get_keras_mask(x) is not None for x in inputs):
        raise NoPlan("its input has a mask")
    rank = max(len(shape_of(x)) for x in inputs)
    return combined(plan, operator, [plan.reshaped(x, (1,) * (rank - len(shape_of(x))) + shape_of(x)) for x in inputs])


def _masking(plan: Builder, layer: Any, inputs: Tensor) -> Tensor:
    """Plan Keras's Masking: a time step whose numbers all equal `mask_value` is masked, and becomes zeros."""
    mask = ops.any(ops.not_equal(inputs, layer.mask_value), -1)
    result = combined(plan, "multiply", [inputs, plan.reshaped(mask, (*shape_of(mask), 1))])
    set_keras_mask(result, mask)
    return result


def _time_distributed(plan: Builder, layer: Any, inputs: Tensor, mask: Tensor = None) -> Tensor:  # noqa: ARG001
    """Plan a TimeDistributed Dense layer. Without the unused parameter `mask`, `walk` would refuse a masked input."""
    if type(layer.layer) is not layers.Dense:
        raise NoPlan(f"its layer is {type(layer.layer).__name__}: expected Dense")
    expect(layer.layer, activity_regularizer=None)
    return _dense(plan, layer.layer, inputs)


def _repeated(plan: Builder, layer: Any, inputs: Tensor) -> Tensor:
    # The vector becomes a series of one step, which is upsampled to n steps.
    return plan.add("upsampling", [plan.reshaped(inputs, (1, -1))], size=(1, layer.n))


def _for_1d_and_2d(names: str, function: Callable[..., Tensor]) -> dict[type, Callable[..., Tensor]]:
    """Return the entries of `LAYERS` for the 1D and 2D forms of a layer, such as Conv1D and Conv2D for `Conv`."""
    return {getattr(layers, f"{name}{rank}D"): function for name in names.split() for rank in (1, 2)}


LAYERS: Final[Mapping[type, Callable[..., Tensor]]] = {
    **_for_1d_and_2d("Conv", partial(_convolution, "convolution")),
    **_for_1d_and_2d("DepthwiseConv", partial(_convolution, "depthwise")),
    **_for_1d_and_2d("SeparableConv", _separable),
    **_for_1d_and_2d("MaxPooling", partial(_pooling, "max_pooling")),
    **_for_1d_and_2d("AveragePooling", partial(_pooling, "average_pooling")),
    **_for_1d_and_2d("GlobalMaxPooling", partial(_global, "max_pooling")),
    **_for_1d_and_2d("GlobalAveragePooling", partial(_global, "average_pooling")),
    **_for_1d_and_2d("UpSampling", _upsampling),
    **_for_1d_and_2d("ZeroPadding", partial(_borders, 1, "padding")),
    **_for_1d_and_2d("Cropping", partial(_borders, -1, "cropping")),
    layers.Dense: _dense,
    layers.Dropout: _dropout,
    layers.SpatialDropout1D: partial(_dropout, spatial=(None, 1, None)),
    layers.SpatialDropout2D: partial(_dropout, spatial=(None, 1, 1, None)),
    layers.BatchNormalization: _batch_normalization,
    layers.GroupNormalization: lambda plan, layer, inputs: _normalization(
        plan, layer, inputs, "group_normalization", groups=layer.groups
    ),
    layers.LayerNormalization: partial(_normalization, operator="layer_normalization"),
    layers.MultiHeadAttention: _attention,
    layers.Embedding: _embedding,
    layers.Activation: lambda plan, layer, inputs: activated(plan, inputs, layer.activation),
    layers.PReLU: lambda _, layer, inputs: ops.relu(inputs) - ops.relu(-inputs) * layer.alpha,
    layers.Rescaling: lambda plan, layer, inputs: _rescaled(plan, inputs, layer.scale, layer.offset),
    layers.Normalization: _standardised,
    layers.Identity: lambda _, __, inputs: inputs,
    layers.Flatten: lambda plan, _, inputs: plan.reshaped(inputs, (-1,)),
    layers.Reshape: lambda plan, layer, inputs: plan.reshaped(inputs, layer.target_shape),
    layers.Add: partial(_merged, "add"),
    layers.Multiply: partial(_merged, "multiply"),
    layers.Subtract: lambda plan, layer, inputs: _merged("add", plan, layer, [inputs[0], -inputs[1]]),
    layers.Average: lambda plan, layer, inputs: _merged("add", plan, layer, inputs) / len(inputs),
    layers.Concatenate: lambda plan, layer, inputs: concatenated(plan, inputs, layer.axis),
    **dict.fromkeys(RECURRENT, recurrent),
    layers.Bidirectional: bidirectional,
    layers.Masking: _masking,
    layers.TimeDistributed: _time_distributed,
    layers.RepeatVector: _repeated,
}
#: Keras's layers that need no function here. `walk` runs their own `call`, whose operations add the steps.
CALLED: Final = (layers.Lambda, layers.ReLU, layers.LeakyReLU, layers.ELU)


def differs_in_training(layer: Any) -> bool:
    """Return whether a layer may compute something else in training than in prediction.

    The engine uses the training form of such a layer in all training passes, and never otherwise. So `walk` refuses
    a model that calls it with a fixed `training`.
    """
    return isinstance(layer, layers.Dropout | layers.BatchNormalization | layers.MultiHeadAttention) or has_dropout(
        layer
    )
