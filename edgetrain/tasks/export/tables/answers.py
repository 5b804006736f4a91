"""Convert a model's output into the answers of `predict`, in an ONNX graph."""

import math
from typing import Final

import numpy as np

from edgetrain.contracts.predictions import ModelInterface
from edgetrain.inputs.tables.layout import CLASSES, PROBABILITIES, VALUES
from edgetrain.tasks.export.tables.writer import GraphWriter, Tensor

#: Predictions compute in this type, so a threshold decides alike.
DOUBLE: Final = np.float64


def compute_values(
    graph: GraphWriter, output: Tensor, interface: ModelInterface, size: int, *, are_probabilities: bool
) -> Tensor:
    """Return [rows, *steps, labels], as `convert_outputs` does, from an `output` with `size` numbers for each row."""
    width = size // math.prod(interface.steps)
    values = graph.cast(graph.reshape(output, -1, *interface.steps, width), DOUBLE)
    if interface.kind == "regression":
        return values
    if interface.kind == "multilabel":
        return values if are_probabilities else _apply_sigmoid(graph, values)
    zeros = graph.apply("Sub", values, values)
    if len(interface.labels) == 1:
        return graph.apply("Add", zeros, graph.store(1, DOUBLE))
    if width == 1:
        first = graph.apply("Sub", graph.store(1, DOUBLE), values) if are_probabilities else zeros
        values = graph.apply("Concat", first, values, axis=-1)
    return values if are_probabilities else graph.apply("Softmax", values, axis=-1)


def compute_answers(
    graph: GraphWriter, values: Tensor, interface: ModelInterface, refused: Tensor | None
) -> dict[str, Tensor]:
    """Return the graph's outputs by their meaning. The rows in which `refused` is NaN get NaN, and an empty class."""
    if refused is not None:
        marks = graph.reshape(graph.cast(refused, DOUBLE), -1, *[1] * len(interface.steps), 1)
        values = graph.apply("Add", values, marks)
    if interface.kind == "regression":
        return {VALUES: values}
    if interface.kind == "multilabel":
        return {PROBABILITIES: values}
    return {CLASSES: _decide_classes(graph, values, interface), PROBABILITIES: values}


def _apply_sigmoid(graph: GraphWriter, logits: Tensor) -> Tensor:
    """Return 1 / (1 + exp(-logits)), which keeps the digits of small probabilities, as the operator `Sigmoid` does not."""
    one = graph.store(1, DOUBLE)
    return graph.apply("Div", one, graph.apply("Add", one, graph.apply("Exp", graph.apply("Neg", logits))))


def _decide_classes(graph: GraphWriter, probabilities: Tensor, interface: ModelInterface) -> Tensor:
    """Return the names of the classes that `decide_classes` chooses."""
    names = np.array(interface.labels, object)
    ratios = probabilities
    if interface.thresholds is not None:
        order = np.argsort(interface.thresholds, kind="stable")
        names = names[order]
        ratios = graph.apply("Div", probabilities, graph.store(interface.thresholds, DOUBLE))
        ratios = graph.apply("Gather", ratios, graph.store(order, np.int64), axis=-1)
    best = graph.apply("ArgMax", ratios, axis=-1, keepdims=0)
    is_refused = graph.apply("IsNaN", graph.apply("Gather", probabilities, graph.store(0, np.int64), axis=-1))
    chosen = graph.apply("Where", is_refused, graph.store(len(names), np.int64), best)
    return graph.look_up([*names, ""], object, chosen)
