"""Describe which numbers of a model's output form which answer, for programs other than the predictor.

A model has one answer, or one for each of its *heads*: the named outputs of a model that predicts several things. The
heads' numbers follow each other in one flat output.
"""

import math
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from typing import Final

from edgetrain.contracts import TaskSpec
from edgetrain.contracts.heads import locate_heads
from edgetrain.inputs.tables.layout import find_free_name
from edgetrain.models.inference.interfaces import describe_interface
from edgetrain.models.runtime.frozen_model import LOGITS, FrozenModel

#: What an answer consists of. These are also the names of an ONNX model's outputs.
CLASSES: Final = "classes"
PROBABILITIES: Final = "probabilities"
VALUES: Final = "values"


@dataclass(frozen=True)
class AnswerPart:
    """One answer within an example's flattened output.

    Attributes:
        prefix: begins the names of its outputs: a head's name with `_`, or "" for a model without heads.
        kind: the kind of task, such as "classification".
        labels: the names of its classes or predicted numbers.
        steps: the axes before the labels if each step of a sequence has an answer; otherwise empty.
        thresholds: the version's decision threshold for each class, if it has any. A head has none.
        first: the position of its first number in the output.
        count: how many numbers it has.
        are_logits: whether these still need a softmax or a sigmoid.
    """

    prefix: str
    kind: str
    labels: tuple[str, ...]
    steps: tuple[int, ...]
    thresholds: tuple[float, ...] | None
    first: int
    count: int
    are_logits: bool

    @property
    def contents(self) -> tuple[str, ...]:
        """The names of the arrays that the answer consists of, in their order."""
        return {"regression": (VALUES,), "multilabel": (PROBABILITIES,)}.get(self.kind, (CLASSES, PROBABILITIES))

    @property
    def width(self) -> int:
        """The output's numbers for each step. Two classes may have only one."""
        return self.count // math.prod(self.steps)


def list_answer_parts(spec: TaskSpec, model: FrozenModel) -> list[AnswerPart]:
    """Return the answers within the output of `model`, a version's `model.tflite`.

    The file may have two outputs: that of the task's Keras model, and the logits before its final activation. The parts
    describe the former. It is named `LOGITS` if the Keras model itself returns logits.
    """
    output = model.output()
    # `place` is the slice of the output that has a head's numbers. A model without heads skips the loop.
    parts = []
    for head, place in locate_heads(spec.heads):
        # Heads of different kinds are trained as one row of numbers. The task's kind is then "regression", and each
        # head says whether its own outputs are probabilities.
        if head.kind == "regression":
            are_logits = False
        elif spec.kind == "regression":
            are_logits = not head.are_probabilities
        else:
            are_logits = output == LOGITS
        prefix = f"{head.name}_"
        parts.append(AnswerPart(prefix, head.kind, head.labels, head.steps, None, place.start, head.size, are_logits))
    if parts:
        return parts
    interface = describe_interface(spec)
    count = model.count_numbers(output)
    # Unnamed classes or numbers are called by their positions.
    labels = interface.labels or tuple(map(str, range(count // math.prod(interface.steps))))
    are_logits = output == LOGITS and interface.kind != "regression"
    return [AnswerPart("", spec.served_kind, labels, interface.steps, spec.thresholds, 0, count, are_logits)]


def name_outputs(parts: Sequence[AnswerPart], inputs: Collection[str]) -> dict[str, str]:
    """Map each array of the answers, as prefix and content, to the name of its ONNX output, in the outputs' order.

    The two are equal unless one of the graph's `inputs` has that name. Then underscores are appended to the output's.
    """
    contents = (part.prefix + content for part in parts for content in part.contents)
    return {name: find_free_name(name, inputs) for name in contents}
