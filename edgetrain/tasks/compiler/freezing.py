"""Freeze a Keras model for inference: turn its weights into constants of a TensorFlow graph, and convert it for LiteRT.

`templates.py` freezes a model with random weights, to make the *template* into which a run's weights are later copied
without TensorFlow. `tasks/export/keras_files.py` freezes a trained model for an export.

There are two ways. If every layer has a *fast form*, a hand-written one in `lowering/`, then `freeze` traces the Keras
model itself. For any other model, `freeze_general` traces a `Differentiated`, which is the model as a function of its
input and its weights. The *converter* is TensorFlow's, which makes the `.tflite` file. It folds and merges constants,
but a template has to find each weight unchanged in the file. The maxima that change nothing in this module prevent that
folding.

Importing this module imports TensorFlow.
"""

from collections.abc import Callable, Collection
from dataclasses import dataclass
from typing import Any, Final

import numpy as np
import tensorflow as tf
from keras import layers

from edgetrain.contracts import TaskSpec
from edgetrain.models.detection.centres import BOX_NUMBERS, BOXES, LOGITS, NO_CENTRE
from edgetrain.tasks.compiler.converting import frozen_program_of, stored_frozen_program_of
from edgetrain.tasks.compiler.differentiating.network import Differentiated
from edgetrain.tasks.compiler.exporting import slow_because
from edgetrain.tasks.compiler.half_precision import shrink_file
from edgetrain.tasks.compiler.losses import ENDINGS, keras_loss_of
from edgetrain.tasks.compiler.lowering.rows import INPUT as MODEL_INPUT
from edgetrain.tasks.compiler.lowering.rows import rows_of
from edgetrain.tasks.compiler.open_length import open_length
from edgetrain.tasks.compiler.variables import program_weights
from edgetrain.tasks.tensorflow_internals import convert_variables_to_constants_v2, without_call_stacks

Tensor = Any
#: The input of both files, one example; for a detector an image in the format of `detector.json`.
INPUT: Final = "input"
#: Outputs of models that predict numbers, and of those that end in a softmax or in sigmoids.
NUMBERS: Final = "numbers"
PROBABILITIES: Final = "probabilities"
#: The lowest finite number.
MIN_FLOAT: Final = float(np.finfo(np.float32).min)
#: A number below every weight and input. `MIN_FLOAT` cannot serve, because the converter would remove a minimum with
#: it.
BELOW_ALL: Final = -1e30


@dataclass(frozen=True)
class Frozen:
    """A frozen model in two forms with the same input and outputs.

    `operators` is TensorFlow's graph, and `program` the content of a .tflite file.
    """

    operators: Any
    program: bytes

    @property
    def graph(self) -> bytes:
        """Return the bytes of `frozen_inference_graph.pb`."""
        return bytes(self.operators.as_graph_def().SerializeToString(deterministic=True))


def freeze(model: Any, spec: TaskSpec, *, apart: bool = False) -> Frozen:
    """Freeze a model for one example at a time, with the outputs that `outputs_of` names.

    Its output is the same as in Keras; a classifier also returns its `logits` [1, ..., classes]. A detector's outputs
    are those that `edgetrain.models.detection.centres.read_answer` returns.

    Args:
        model: The Keras model, which returns logits.
        spec: Its `task.json`.
        apart: Whether to keep each weight in a separate constant, at the cost of a few cheap operators. A template
            needs that. It has an effect only if every layer has a fast form. For other models, call `freeze_general`
            with `computed`.
    """
    # `slow_because` returns the reason why the model has no fast form, or None.
    if slow_because(model, spec) is not None:
        return freeze_general(model, spec)
    return _frozen(
        lambda example: _with_separated_layers(model, example) if apart else model(example, training=False), model, spec
    )


def freeze_general(
    model: Any, spec: TaskSpec, computed: Collection[str] = (), *, network: Differentiated | None = None
) -> Frozen:
    """Freeze a model that TensorFlow differentiates, because some layer has no fast form (see `exporting`).

    Args:
        model: The Keras model, which returns logits.
        spec: Its `task.json`.
        computed: The names of weights whose constants the converter must leave unchanged. They are made to look as if
            they depended on the input.
        network: The model's `Differentiated`, if it is frozen repeatedly and should be traced only once.
    """
    network = network or Differentiated(model, spec)
    weights = program_weights(model)

    def answer(example: Tensor) -> Tensor:
        # A maximum with this value changes no weight, but depends on the input, so the converter cannot fold it away.
        least = tf.minimum(tf.reshape(tf.cast(example, tf.float32), [-1])[0], BELOW_ALL)
        arguments = [
            tf.maximum(value, least) if name in computed else tf.constant(value) for name, value in weights.items()
        ]
        return network.forward(example, arguments)

    return _frozen(answer, model, spec)


def _frozen(model_answer: Callable[[Tensor], Tensor], model: Any, spec: TaskSpec) -> Frozen:
    """Trace and convert `model_answer`, a function from one example to the model's logits."""
    outputs = outputs_of(model, spec)

    def answer(example: Tensor) -> list[Tensor]:
        with tf.name_scope("model"):  # a layer may have the same name as an output
            answered = model_answer(example)
        # The identity operators give the outputs their names in the graph.
        return [tf.identity(value, name) for name, value in outputs(answered).items()]

    wanted = tf.TensorSpec([1, *spec.x.shape], tf.float32, name=INPUT)
    with without_call_stacks():
        concrete = tf.function(answer, input_signature=[wanted], autograph=False).get_concrete_function()
    # This call on zeros only finds the outputs' names, in order.
    names = list(outputs(tf.zeros([1, *model.output_shape[1:]])))
    # A trace of the Keras model captures its variables, which still have to become constants. In `freeze_general`, the
    # weights are constants already.
    if concrete.captured_inputs:
        graph = convert_variables_to_constants_v2(concrete).graph
        program = stored_frozen_program_of(graph.as_graph_def(), [INPUT], names)
    else:
        graph = concrete.graph
        program = frozen_program_of(concrete.graph, [INPUT], names)
    return Frozen(graph, open_length(shrink_file(program), spec))


def _with_separated_layers(model: Any, x: Tensor) -> Tensor:
    """Return the model's output, with maxima that change nothing between some of its layers.

    Without them the converter would merge the constants of two layers:
    those of a Dense layer and a preceding layer without activation, and those of a Rescaling and its neighbours.
    """
    # A *row* is a sequence of layers without branches. Its `sources` are the rows before it, and `meeting` is the layer
    # that joins several of them. `ends` has each row's output by its number. The last row ends in the model's output.
    ends = {MODEL_INPUT: x}
    for number, row in enumerate(rows_of(model)):
        met = [ends[source] for source in row.sources]
        y = met[0] if row.meeting is None else row.meeting(met)
        for layer in row.layers:
            if isinstance(layer, layers.Dense | layers.Rescaling):
                y = tf.maximum(y, MIN_FLOAT)
            y = layer(y)
            if isinstance(layer, layers.Rescaling):
                y = tf.maximum(y, MIN_FLOAT)
        ends[number] = y
    return y


def outputs_of(model: Any, spec: TaskSpec) -> Callable[[Tensor], dict[str, Tensor]]:
    """Return a function that converts the model's raw output, such as logits, into a frozen model's outputs by name."""
    if spec.kind == "detection":
        return lambda answer: _objects(answer, only_peaks=not spec.averages_boxes)
    if spec.kind == "regression":
        return lambda answer: {NUMBERS: tf.nn.relu(answer) if spec.non_negative else answer}
    # The activation that turns the logits into probabilities: "softmax", "sigmoid", or None.
    ending = keras_loss_of(model, spec).ending
    if ending is None:
        return lambda answer: {LOGITS: answer}
    return lambda answer: {PROBABILITIES: ENDINGS[ending](answer), LOGITS: answer}


def _objects(answer: Tensor, *, only_peaks: bool) -> dict[str, Tensor]:
    """Split a detector's output into boxes [batch, cells, 4] and logits [batch, cells, classes].

    `answer` is a map [batch, height, width, classes + 4]: each cell has a logit for each class, and then a box. With
    `only_peaks`, a logit that is below the highest in its 3 x 3 neighbourhood becomes `NO_CENTRE`, a very low logit. So
    only the centres of objects are left.

    That is done by a comparison, which needs no large numbers, so the graph can be quantised. Neighbours that become
    equal in int8 are both centres, and the suppression of overlapping boxes keeps one of them.
    """
    batch, height, width, channels = answer.shape
    classes = channels - BOX_NUMBERS
    logits = tf.slice(answer, [0, 0, 0, 0], [batch, height, width, classes])
    boxes = tf.slice(answer, [0, 0, 0, classes], [batch, height, width, BOX_NUMBERS])
    if only_peaks:
        highest = tf.nn.max_pool2d(logits, 3, 1, "SAME")
        logits = tf.where(logits < highest, NO_CENTRE, logits)
    cells = height * width
    return {BOXES: tf.reshape(boxes, [batch, cells, BOX_NUMBERS]), LOGITS: tf.reshape(logits, [batch, cells, classes])}
