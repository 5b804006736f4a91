"""Make a table's `model.onnx`, and check it against the version's `model.tflite`, which `predict` runs.

There are two forms. `export_trees` writes trees that take encoded examples, as their `model.tflite` does.
`export_by_column` writes trees or a network with one input for each column of the table, and does the encoding and the
choice of classes inside the graph.

An *encoded example* is the row of floats that Edgetrain makes of a table's row, with one-hot categories, for instance.
`GraphWriter` builds the ONNX graph, and gets the names of its inputs and outputs so that it avoids them for its inner
tensors. A `Tensor` is the name of a value in that graph.
"""

from collections.abc import Callable, Mapping
from functools import partial
from typing import Final

import numpy as np
import onnx

from edgetrain import keys
from edgetrain.common.array_types import Array
from edgetrain.common.quiet import quiet
from edgetrain.contracts import TaskSpec
from edgetrain.errors import ProgramInvalid
from edgetrain.federated.learners.trees.features import Feature, list_features
from edgetrain.federated.learners.trees.forest import Forest
from edgetrain.federated.learners.trees.objective import MAX_EXPONENT, Objective
from edgetrain.inputs.tables.columns import Columns
from edgetrain.inputs.tables.layout import COLUMNS_PRODUCER, list_inputs
from edgetrain.models.inference.answer_parts import list_answer_parts, name_outputs
from edgetrain.models.runtime.frozen_model import LOGITS, FrozenModel
from edgetrain.tasks.export.tables.answers import add_answer
from edgetrain.tasks.export.tables.checks import check_column_graph, check_encoded_graph
from edgetrain.tasks.export.tables.columns import (
    blank_refused_rows,
    encode_examples,
    read_column,
    read_column_feature,
    read_encoded_feature,
)
from edgetrain.tasks.export.tables.trees import compute_scores
from edgetrain.tasks.export.tables.writer import GraphWriter, Tensor

#: The input of a graph that takes encoded examples, and the output of trees that predict numbers, as in `model.tflite`.
INPUT: Final = "input"
NUMBERS: Final = "numbers"


def export_trees(spec: TaskSpec, weights: Mapping[str, Array], frozen: bytes) -> bytes:
    """Return an ONNX graph of trees with the same input and output as their `model.tflite`, for any number of rows.

    `frozen` is that file, with which the graph is compared.

    Raises:
        ProgramInvalid: it would not run, or give other results.
    """
    forest = _read_forest(spec, weights)
    objective = Objective(spec)
    output = NUMBERS if objective.has_numbers else LOGITS
    graph = GraphWriter([INPUT, output])
    x = graph.add_input(INPUT, np.float32, spec.x.shape)
    scores = _compute_output(graph, spec, forest, partial(read_encoded_feature, graph, x))
    graph.add_output(output, scores, np.float32, [objective.labels])
    body = graph.serialise("edgetrain")
    check_encoded_graph(body, spec, _load(frozen, spec), forest)
    return body


def export_by_column(spec: TaskSpec, columns: Columns, model: Mapping[str, Array] | bytes, frozen: bytes) -> bytes:
    """Return a graph that takes the `columns`, and gives the answers of `predict`.

    `model` is the weights of trees, or a network's graph for encoded examples.
    `frozen` is the version's `model.tflite`.

    Raises:
        ProgramInvalid: it would not run, or give other results.
    """
    reference = _load(frozen, spec)
    inputs = list_inputs(columns)
    # A part is the answer of one head, or the whole output if the model has no heads. `outputs` has the ONNX name of
    # each thing that a part gives, such as its class and its probabilities.
    parts = list_answer_parts(spec, reference)
    outputs = name_outputs(parts, [column_input.name for column_input in inputs])
    graph = GraphWriter([*(column_input.name for column_input in inputs), *outputs.values()])
    read = [read_column(graph, column_input, columns.missing) for column_input in inputs]
    forest = None
    if isinstance(model, bytes):
        # The parts are slices of [rows, numbers], whatever shape the network's output has.
        output = graph.apply("Flatten", _embed_network(graph, model, encode_examples(graph, read)))
    else:
        forest = _read_forest(spec, model)
        output = _compute_output(graph, spec, forest, partial(read_column_feature, graph, read))
    # A graph cannot raise an error, so a row that `predict` would refuse gets NaN.
    output = blank_refused_rows(graph, output, read)
    for part in parts:
        add_answer(graph, output, part, outputs)
    body = graph.serialise(COLUMNS_PRODUCER)
    check_column_graph(body, spec, columns, reference, forest)
    return body


def _embed_network(graph: GraphWriter, network: bytes, x: Tensor) -> Tensor:
    """Copy a network's ONNX graph into `graph`, with the input `x`, and return its output.

    Raises:
        ProgramInvalid: ONNX cannot convert the network to the newer operator set that `graph` needs.
    """
    try:
        return graph.embed(onnx.load_model_from_string(network), x)
    except (RuntimeError, onnx.version_converter.ConvertError) as error:
        raise ProgramInvalid(
            f"{keys.ONNX_FILE} cannot get an input for each column ({error}): save it with columns=False, "
            "or without --columns"
        ) from error


def _compute_output(graph: GraphWriter, spec: TaskSpec, forest: Forest, read: Callable[[Feature], Tensor]) -> Tensor:
    """Return the output of a forest's `model.tflite`, for all rows: [rows, labels].

    `read` adds the operators that get a feature, which is a number or a category that splits test.
    """
    scores = compute_scores(graph, forest, list_features(spec), read)
    if Objective(spec).is_exponential:
        return graph.apply("Exp", graph.apply("Min", scores, graph.store(MAX_EXPONENT, np.float32)))
    if spec.non_negative:
        return graph.apply("Relu", scores)
    if not Objective(spec).is_binary:
        return scores
    # Two classes have one score. The pads, (rows, columns) before and then after, put a column of zeros in front of it.
    return graph.apply("Pad", scores, graph.store([0, 1, 0, 0], np.int64))  # the first class has the logit 0


def _read_forest(spec: TaskSpec, weights: Mapping[str, Array]) -> Forest:
    return Forest.read(weights, list_features(spec), Objective(spec).outputs)


def _load(frozen: bytes, spec: TaskSpec) -> FrozenModel:
    with quiet():  # LiteRT prints a greeting
        return FrozenModel(frozen, in_place=spec.is_standalone)
