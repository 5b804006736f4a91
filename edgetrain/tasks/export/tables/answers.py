"""Convert a model's output into the answers of `predict`, in an ONNX graph.

The graph of an exported table model has to answer as Edgetrain's own predictions do, so this module repeats
`convert_outputs` (`models/inference/answers.py`) and `decide_classes` (`models/scoring/decisions.py`) with ONNX's
operators. A `Tensor` is a name in the graph: `graph.apply` adds an operator, and `graph.store` a constant.

An `AnswerPart` is the answer of one head, or of a model without heads. It is `count` numbers of the output from
position `first` on, in the shape [*steps, width]. `steps` is empty unless each step of a sequence has an answer.

A *refused row* is one that a prediction would refuse, for instance for a gap that cannot be filled. A graph cannot
raise an error, so the model's output for such a row is NaN.
"""

from collections.abc import Mapping
from typing import Final

import numpy as np

from edgetrain.models.inference.answer_parts import CLASSES, AnswerPart
from edgetrain.tasks.export.tables.writer import GraphWriter, Tensor

#: Edgetrain's predictions compute in this type, too, so a probability near a threshold gives the same class.
DOUBLE: Final = np.float64


def add_answer(graph: GraphWriter, output: Tensor, part: AnswerPart, names: Mapping[str, str]) -> None:
    """Add the graph's outputs for one part of an answer: its probabilities or numbers, and its classes if it has any.

    Args:
        graph: The graph that is being written.
        output: The model's whole output [rows, numbers]. A row of NaN gets an empty class.
        part: Which of these numbers to use, and what they mean.
        names: The graph's name for each output, by the part's `prefix` followed by one of its `contents`.
    """
    numbers = graph.apply("Gather", output, graph.store(range(part.first, part.first + part.count), np.int64), axis=1)
    values = _compute_values(graph, graph.cast(graph.reshape(numbers, -1, *part.steps, part.width), DOUBLE), part)
    for content in part.contents:
        name = names[part.prefix + content]
        if content == CLASSES:
            graph.add_output(name, _decide_classes(graph, values, part), object, part.steps)
        else:
            graph.add_output(name, values, DOUBLE, [*part.steps, len(part.labels)])


def _compute_values(graph: GraphWriter, numbers: Tensor, part: AnswerPart) -> Tensor:
    """Return the probabilities or predicted numbers [rows, *steps, labels], as `convert_outputs` does."""
    if part.kind != "classification":
        return _apply_sigmoid(graph, numbers) if part.are_logits else numbers
    # Unlike a constant, these zeros have the batch's size, and keep the NaN of a refused row.
    zeros = graph.apply("Sub", numbers, numbers)
    # With a single class, its probability is always 1.
    if len(part.labels) == 1:
        return graph.apply("Add", zeros, graph.store(1, DOUBLE))
    # One number stands for the second of two classes. The first has the logit 0, or the remaining probability.
    if part.width == 1:
        first = zeros if part.are_logits else graph.apply("Sub", graph.store(1, DOUBLE), numbers)
        numbers = graph.apply("Concat", first, numbers, axis=-1)
    return graph.apply("Softmax", numbers, axis=-1) if part.are_logits else numbers


def _apply_sigmoid(graph: GraphWriter, logits: Tensor) -> Tensor:
    """Return 1 / (1 + exp(-logits)). Unlike the operator `Sigmoid`, this keeps the digits of small probabilities."""
    one = graph.store(1, DOUBLE)
    return graph.apply("Div", one, graph.apply("Add", one, graph.apply("Exp", graph.apply("Neg", logits))))


def _decide_classes(graph: GraphWriter, probabilities: Tensor, part: AnswerPart) -> Tensor:
    """Return the names [rows, *steps] of the classes that `decide_classes` chooses for these probabilities."""
    names = np.array(part.labels, object)
    ratios = probabilities
    if part.thresholds is not None:
        # The largest probability / threshold wins. `ArgMax` takes the first of equal values, so sorting the classes
        # lets the smaller threshold win a tie.
        order = np.argsort(part.thresholds, kind="stable")
        names = names[order]
        ratios = graph.apply("Div", probabilities, graph.store(part.thresholds, DOUBLE))
        ratios = graph.apply("Gather", ratios, graph.store(order, np.int64), axis=-1)
    best = graph.apply("ArgMax", ratios, axis=-1, keepdims=0)
    # All probabilities of a refused row are NaN, so the first one shows it.
    is_refused = graph.apply("IsNaN", graph.apply("Gather", probabilities, graph.store(0, np.int64), axis=-1))
    # A refused row gets the position behind the last class, where the table has an empty name.
    chosen = graph.apply("Where", is_refused, graph.store(len(names), np.int64), best)
    return graph.look_up([*names, ""], object, chosen)
