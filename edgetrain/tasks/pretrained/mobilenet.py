"""The MobileNetV2 inside the pretrained detector `objects`, as a Keras model. Importing this module imports TensorFlow.

The detector's file has its batch normalisation folded into the convolutions,
so the network has only convolutions and sums.

`backbones.mobilenet` and the built-in task in `dinov2_photographs.py` call `network`. It rebuilds the first layers from
the detector's `.tflite` file, as a *backbone*: a pretrained network on whose outputs a task puts its own layers.
*Layers* are numbered from 0 in the file's order, counting only convolutions and sums. A *feature map* is a layer's
output [n, height, width, channels], and its *stride* is the number of the image's pixels from one of its cells to the
next.
"""

from collections.abc import Iterator, Mapping
from typing import Any, Final

import numpy as np
from ai_edge_litert import schema_py_generated as schema
from keras import Input, Model, layers

from edgetrain import keys
from edgetrain.common.array_types import Float32
from edgetrain.inputs.images.resizing import example_of
from edgetrain.tasks.builtin import objects
from edgetrain.tasks.compiler.half_precision import CONVOLUTIONS, operator_of
from edgetrain.tasks.pretrained.pooled_features import pool_features
from edgetrain.tasks.pretrained.table import MOBILENET

#: The number of each layer whose output a detector gets -> the standard deviation of that output on photographs. Their
#: means are near 0. The strides are 8, 16, 16 and 32.
OUTPUTS: Final = {20: 3.2, 35: 3.1, 46: 2.4, 62: 0.85}
#: Like `OUTPUTS`, but without stride 32. The first map has the 192 channels inside the last block of stride 8, whose
#: values are from 0 to 6, in place of that block's 32 outputs.
WIDE_OUTPUTS: Final = {18: 1.0, 35: OUTPUTS[35], 46: OUTPUTS[46]}
#: Numbers of the layers from which a classifier's features are pooled: the last depthwise convolution of four stages,
#: and the last layer.
POOLED: Final = (18, 33, 44, 61, 63)
#: The numbers of the layers of stride 16. If the network is tuned, it ends with them, and only they learn.
TUNED: Final = range(21, 47)
#: The activation that is fused into a convolution in the file -> its name in Keras.
ACTIVATIONS: Final = {schema.ActivationFunctionType.NONE: None, schema.ActivationFunctionType.RELU6: "relu6"}


def network(side: int, *, tuned: bool = False, pooled: bool = False, wide: bool = False) -> Any:
    """Return the Keras model for images [side, side, 3] with pixels from 0 to 255.

    By default it is frozen, and returns three feature maps with the strides 8, 16 and 32.

    Args:
        side: The height and width of the images, in pixels.
        tuned: Whether the layers in `TUNED` learn. The map of stride 32 is then left out.
        pooled: Whether it returns one vector of features for a classifier, in place of the maps.
        wide: Whether it returns the two maps that are made from `WIDE_OUTPUTS`.

    Raises:
        PackageMissing: the pretrained detector is not installed.
    """
    files = MOBILENET.read_files()
    image = Input((side, side, 3))
    # This maps the pixels to the range on which the detector was trained.
    scaled = layers.Rescaling(objects.INPUT.scale, objects.INPUT.offset, name="range")(image)
    deviations = WIDE_OUTPUTS if wide else OUTPUTS
    wanted = POOLED if pooled else deviations
    last = TUNED[-1] if tuned else max(wanted)
    outputs = _outputs(schema.ModelT.InitFromPackedBuf(files[keys.MODEL_FILE], 0), scaled, last)
    maps = {number: output for number, output in outputs if number in wanted}
    model = Model(
        image, _pool_maps(image, [*maps.values()]) if pooled else _scale_maps(maps, deviations), name="backbone"
    )
    model.trainable = tuned
    for number in range(TUNED[0]):
        model.get_layer(f"layer{number}").trainable = False
    # This attaches the licence's notice, and the mark by which a build recognises the backbone's layers.
    MOBILENET.mark(model)
    return model


def _pool_maps(image: Any, maps: list[Any]) -> Any:
    """Return a classifier's features: the average of each channel of the maps, centred and normalised.

    The file has no statistics of its layers, so the features are centred on those of one photograph that comes with
    Edgetrain.
    """
    photograph, _ = example_of(objects.golden_image(), image.shape[1:])
    outputs = Model(image, maps)(photograph[None].astype(np.float32))
    # Rounded, because the last digits depend on the processor.
    return pool_features(maps, [np.mean(output, axis=(0, 1, 2)).round(2) for output in outputs])


def _scale_maps(maps: Mapping[int, Any], deviations: Mapping[int, float]) -> list[Any]:
    """Return a detector's feature maps, one for each stride, scaled by `deviations` to about unit variance."""
    # The second and the third map both have stride 16, and are joined. `coarse` is that of stride 32, if it was built.
    fine, middle, deeper, *coarse = (
        layers.Rescaling(1 / deviations[number], name=f"map{number}")(output) for number, output in maps.items()
    )
    return [fine, layers.Concatenate(name="middle")([middle, deeper]), *coarse]


def _outputs(file: Any, image: Any, last: int) -> Iterator[tuple[int, Any]]:
    """Build the file's layers up to number `last`, and yield the number and the output of each.

    `file` is the parsed `.tflite` file, and `image` the Keras tensor that takes the place of its input.
    """
    (graph,) = file.subgraphs
    # Both dicts are by the index of a tensor in the file: the Keras tensors so far, and the weights in float32.
    tensors = {graph.inputs[0]: image}
    constants = dict[int, Float32]()
    number = 0
    for operator in graph.operators:
        code = operator_of(file, operator)
        first, *others = operator.inputs
        (result,) = operator.outputs
        # The file stores its weights in float16, and this operator converts each before a convolution reads it.
        if code == schema.BuiltinOperator.DEQUANTIZE:
            stored = graph.tensors[first]
            constants[result] = file.buffers[stored.buffer].data.view("<f2").reshape(stored.shape).astype(np.float32)
        if code == schema.BuiltinOperator.ADD:
            tensors[result] = layers.Add(name=f"layer{number}")([tensors[first], tensors[others[0]]])
        elif code in CONVOLUTIONS:
            kernel, bias = (constants[place] for place in others)
            layer = _convolution(code, operator.builtinOptions, kernel, f"layer{number}")
            tensors[result] = layer(tensors[first])
            # Keras wants the filters as the last axis. The same transposition suits a depthwise kernel, which is [1,
            # height, width, channels] in LiteRT, and [height, width, channels, 1] in Keras.
            layer.set_weights([kernel.transpose(1, 2, 3, 0), bias])
        else:  # not a layer of the backbone
            continue
        yield number, tensors[result]
        number += 1
        if number > last:
            return


def _convolution(code: int, options: Any, kernel: Float32, name: str) -> Any:
    """Return the layer for a kernel in LiteRT's order of axes: filters, height, width, channels."""
    activation = ACTIVATIONS[options.fusedActivationFunction]
    settings = {"strides": options.strideH, "padding": "same", "activation": activation, "name": name}
    if code == schema.BuiltinOperator.CONV_2D:
        return layers.Conv2D(len(kernel), kernel.shape[1], kernel_initializer="zeros", **settings)
    return layers.DepthwiseConv2D(kernel.shape[1], depthwise_initializer="zeros", **settings)
