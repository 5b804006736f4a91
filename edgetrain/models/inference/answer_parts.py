"""What a model's output means, for programs other than the predictor: one answer, or one for each of its heads."""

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
    """The answer in `count` numbers of an example's flattened output, from `first` on.
    A head's `prefix` is its name and `_`.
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
        """What it consists of, in this order."""
        return {"regression": (VALUES,), "multilabel": (PROBABILITIES,)}.get(self.kind, (CLASSES, PROBABILITIES))

    @property
    def width(self) -> int:
        """The output's numbers for each step. Two classes may have only one."""
        return self.count // math.prod(self.steps)


def list_answer_parts(spec: TaskSpec, model: FrozenModel) -> list[AnswerPart]:
    """Return the parts of that output of a version's `model.tflite` which its Keras model has, too."""
    output = model.output()
    parts = []
    for head, place in locate_heads(spec.heads):
        # Heads of different kinds are trained as one row of numbers.
        are_logits = not head.are_probabilities if spec.kind == "regression" else output == LOGITS
        are_logits = are_logits and head.kind != "regression"
        prefix = f"{head.name}_"
        parts.append(AnswerPart(prefix, head.kind, head.labels, head.steps, None, place.start, head.size, are_logits))
    if parts:
        return parts
    interface = describe_interface(spec)
    count = model.count_numbers(output)
    labels = interface.labels or tuple(map(str, range(count // math.prod(interface.steps))))
    are_logits = output == LOGITS and spec.kind != "regression"
    return [AnswerPart("", spec.kind, labels, interface.steps, spec.thresholds, 0, count, are_logits)]


def name_outputs(parts: Sequence[AnswerPart], inputs: Collection[str]) -> dict[str, str]:
    """Return each content's name as an output of ONNX, in their order.

    A name that one of the `inputs` has gets an underscore.
    """
    contents = (part.prefix + content for part in parts for content in part.contents)
    return {name: find_free_name(name, inputs) for name in contents}
