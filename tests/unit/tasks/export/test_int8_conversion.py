"""A detector's `model.tflite`, converted to int8."""

from functools import cache

import flatbuffers
import numpy as np
import pytest
import tensorflow as tf
from ai_edge_litert import schema_py_generated as schema
from keras import Input, Model, layers

from edgetrain import keys
from edgetrain.contracts import TaskSpec
from edgetrain.errors import ModelDiverged, UsageError
from edgetrain.federated.templates import fill_template
from edgetrain.models.detection.centres import BOXES, LOGITS, NO_CENTRE, read_answer
from edgetrain.models.runtime.detector import Detector
from edgetrain.models.runtime.frozen_model import FrozenModel
from edgetrain.models.runtime.metrics.evaluation import detections_in
from edgetrain.tasks.compiler import exporting, freezing, templates, variables
from edgetrain.tasks.compiler.half_precision import operator_of
from edgetrain.tasks.export.int8.conversion import NAMES, convertible, to_int8
from tests.helpers.fakes import squares

pytestmark = pytest.mark.tensorflow

#: From "All operations supported by the Edge TPU", coral.ai/docs/edgetpu/models-intro.
EDGE_TPU = {
    *("ADD", "AVERAGE_POOL_2D", "CONCATENATION", "CONV_2D", "DEPTHWISE_CONV_2D", "LOGISTIC", "MAXIMUM", "MAX_POOL_2D"),
    *("MEAN", "MINIMUM", "MUL", "PAD", "QUANTIZE", "RELU", "RELU6", "RESHAPE", "RESIZE_BILINEAR"),
    *("RESIZE_NEAREST_NEIGHBOR", "SLICE", "SUB", "TANH"),
}
IMAGES = [squares.make_image(number)[0] for number in range(12)]


def conv(filters, size=3, **settings):
    return layers.Conv2D(filters, size, padding="same", bias_initializer="random_normal", **settings)


def pyramid(x):
    """The layers of the built-in models."""
    fine = conv(8, strides=4, activation="relu6")(layers.Rescaling(1 / 127.5, -1.0)(x))
    coarse = conv(8, 1)(layers.DepthwiseConv2D(3, strides=2, padding="same", activation="relu6")(fine))
    coarse = layers.LeakyReLU(0.2)(layers.Add()([coarse, layers.Rescaling(0.25)(conv(8)(coarse))]))
    both = layers.Concatenate()([layers.Rescaling(0.5)(fine), layers.UpSampling2D()(coarse)])
    return layers.Rescaling(4.0)(conv(6, 1)(both))


def own(x):
    """Other layers, and a map that is not the result of one convolution."""
    x = layers.Conv2D(8, 3, strides=2, use_bias=False)(layers.ZeroPadding2D()(layers.Rescaling(1 / 128, -1.0)(x)))
    fine = layers.SeparableConv2D(8, 3, 2, "same", depth_multiplier=2, activation="swish")(
        layers.ReLU()(layers.BatchNormalization()(x))
    )
    coarse = conv(8, dilation_rate=2, activation="tanh")(layers.MaxPooling2D()(fine))
    gate = layers.Dense(8, activation="sigmoid")(layers.GlobalAveragePooling2D(keepdims=True)(coarse))
    coarse = layers.UpSampling2D(interpolation="bilinear")(layers.Multiply()([coarse, gate]))
    x = layers.Concatenate()([coarse, layers.AveragePooling2D(3, 1, "same")(fine)])
    return layers.Concatenate()([conv(2)(x), conv(4)(x)])


@cache
def model_of(network):
    return exporting.seeded(lambda: Model(x := Input((squares.SIDE, squares.SIDE, 3)), network(x)), 3)


def central(model):
    return freezing.freeze(model, squares.spec_of(model)).program


def federated(model):
    spec = squares.spec_of(model)
    template = templates.template_of(model, spec)
    return fill_template(
        template.body, spec.model_copy(update={"frozen": template.places}), variables.program_weights(model)
    )


def earlier(model):
    """Return the file of a release that found peaks by multiplying by 2^60."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(
            tf, "where", lambda _, lowest, x: tf.maximum(x + (x - tf.nn.max_pool2d(x, 3, 1, "SAME")) * 2.0**60, lowest)
        )
        file = central(model)
    assert np.float32(2.0**60).tobytes() in file
    return file


@cache
def converted(network, frozen):
    return to_int8(convertible(frozen(model_of(network))), IMAGES[:10])


@pytest.mark.parametrize(
    ("network", "frozen"), [(pyramid, central), (pyramid, federated), (pyramid, earlier), (own, federated)]
)
def test_it_has_only_integers_and_listed_operators_and_answers_as_keras(network, frozen):
    file = converted(network, frozen)
    parsed = schema.ModelT.InitFromPackedBuf(file, 0)
    (graph,) = parsed.subgraphs
    assert {tensor.type for tensor in graph.tensors} == {schema.TensorType.INT8, schema.TensorType.INT32}
    assert {graph.tensors[number].type for number in (*graph.inputs, *graph.outputs)} == {schema.TensorType.INT8}
    assert {NAMES[operator_of(parsed, operator)] for operator in graph.operators} <= EDGE_TPU
    wanted = model_of(network)(IMAGES[0][None].astype(np.float32)).numpy()[0]
    for model in (FrozenModel(file), FrozenModel(file, in_place=True)):
        boxes = model.run(IMAGES[0], BOXES)
        logits = model.read(LOGITS, lowest=NO_CENTRE)
        assert np.abs(boxes - read_answer(wanted)[BOXES]).mean() < 0.03 * wanted[..., 2:].std()
        is_centre = logits > NO_CENTRE
        assert is_centre[read_answer(wanted)[LOGITS] > -6].mean() > 0.8
        assert np.abs(logits - wanted[..., :2].reshape(-1, 2))[is_centre].mean() < 0.04


@pytest.mark.parametrize("in_place", [False, True])
def test_peaks_are_exactly_those_of_the_integer_logits(in_place):
    parsed = schema.ModelT.InitFromPackedBuf(converted(pyramid, central), 0)
    (graph,) = parsed.subgraphs
    (pooling,) = [one for one in graph.operators if NAMES[operator_of(parsed, one)] == "MAX_POOL_2D"]
    graph.outputs = [*graph.outputs, pooling.inputs[0]]
    graph.tensors[pooling.inputs[0]].name = "all"
    builder = flatbuffers.Builder()
    builder.Finish(parsed.Pack(builder), file_identifier=b"TFL3")
    model = FrozenModel(bytes(builder.Output()), in_place=in_place)
    for image in IMAGES:
        model.run(image, BOXES)
        every = np.pad(model.read("all", lowest=NO_CENTRE), ((0, 0), (0, 0), (0, 4)))
        np.testing.assert_array_equal(model.read(LOGITS, lowest=NO_CENTRE), read_answer(every)[LOGITS])


def test_a_detector_finds_each_object_once_although_neighbours_are_equal(tmp_path):
    for name, body in squares.files().items():
        (tmp_path / name).write_bytes(body)
    (tmp_path / keys.MODEL_FILE).write_bytes(to_int8(convertible(squares.files()[keys.MODEL_FILE]), IMAGES))
    detector = Detector(tmp_path)
    between_two_cells = np.zeros((64, 64, 3), np.uint8)
    between_two_cells[22:38, 24:40, 1] = 255
    (found,) = detector.detect(between_two_cells, min_score=1e-6)
    assert (detector.model.read(LOGITS) > 0).sum() == 2
    assert (found.label, found.score, found.ymin) == pytest.approx((1, 0.953, 21.6 / 64), abs=0.005)
    scales = {one["name"]: one["quantization"][0] for one in detector.model.interpreter.get_output_details()}
    assert scales[BOXES] < 0.001 < scales[LOGITS] < 0.06, "each has its own range, and that of the logits is clipped"


def test_averaged_boxes_are_the_same_in_metrics_in_the_served_file_and_in_int8(tmp_path):
    files = squares.files(averages_boxes=True)
    between_two_cells = np.zeros((64, 64, 3), np.uint8)
    between_two_cells[23:39, 22:38, 1] = 255
    spec = TaskSpec.model_validate_json(files[keys.SPEC_FILE])
    answers = squares.build_model()(between_two_cells[None].astype(np.float32)).numpy()
    measured = detections_in(spec, answers)[0][0]
    peak = detections_in(spec.model_copy(update={"averages_boxes": False}), answers)[0][0]
    assert abs(measured.ymin - peak.ymin) > 0.008
    int8 = to_int8(convertible(files[keys.MODEL_FILE]), IMAGES)
    for model, tolerance in ((files[keys.MODEL_FILE], 1e-5), (int8, 0.004)):
        for name, body in (files | {keys.MODEL_FILE: model}).items():
            (tmp_path / name).write_bytes(body)
        assert Detector(tmp_path).detect(between_two_cells)[0].row() == pytest.approx(measured.row(), abs=tolerance)


def test_the_bias_makes_up_for_a_rounded_kernel():
    model = model_of(lambda x: layers.Conv2D(6, 8, strides=4)(layers.Rescaling(1 / 255)(x)))
    kernel = np.full((8, 8, 3, 6), 0.003, np.float32)
    kernel[0, 0, 0] = 1  # the other weights are less than half a step
    model.set_weights([kernel, np.zeros(6)])
    white = np.full((64, 64, 3), 255, np.uint8)
    boxes = FrozenModel(to_int8(convertible(central(model)), [white])).run(white, BOXES)
    np.testing.assert_allclose(boxes, kernel[..., 0].sum(), atol=0.02)


def test_an_operator_that_cannot_be_written_is_named():
    model = model_of(lambda x: conv(6, 1)(conv(4, strides=4, activation="elu")(x)))
    with pytest.raises(UsageError, match="because of its operators ELU: expected convolutions"):
        convertible(central(model))


def test_a_loop_is_named():
    def along_cells(x):
        cells = layers.Reshape((-1, 4))(grid := conv(4, strides=4)(x))
        return conv(6, 1)(layers.Reshape(grid.shape[1:])(layers.SimpleRNN(4, return_sequences=True)(cells)))

    with pytest.raises(UsageError, match=r"because of its operators .*WHILE: expected convolutions"):
        convertible(central(model_of(along_cells)))


def test_a_diverged_model_is_refused():
    network = convertible(squares.files()[keys.MODEL_FILE])
    bias = network.source(network.outputs[1]).inputs[2]
    network.constants[bias] = np.full(4, np.inf, np.float32)
    with pytest.raises(ModelDiverged, match="cannot be calibrated"):
        to_int8(network, IMAGES)
