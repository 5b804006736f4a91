"""Keep the shared model's knowledge of a client's scarce classes (`classes.py`) while it is continued.

If a client has such classes, only the model's last, linear step may change: a forest's leaves and terms, or a network's
output layers. Each change is then *projected*. The scores of the scarce classes stay the shared model's, and so does
the mean score of the other classes. So for every input, also one unlike all the client's examples, a scarce class is as
far ahead of that mean as in the shared model. The client learns only to tell its other classes apart.

*Scores* are logits or predicted numbers. They are the last axis of each tensor of the last step.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple

import numpy as np

from edgetrain.common.array_types import Array, Float64
from edgetrain.contracts.learners import LINEAR
from edgetrain.federated.auxiliary_tensors import Tensors
from edgetrain.federated.learners.trees.arithmetic import to_float32
from edgetrain.models.personal.classes import Output, count_classes, find_scarce, infer_outputs, name_scarce
from edgetrain.models.personal.examples import Examples
from edgetrain.models.runtime.training_program import TrainingProgram

#: The tensors of a forest in which its scores are linear.
FOREST_TENSORS: Final = ("value", LINEAR + "weight", "bias")
#: Lowering a logit by this much takes its class out of a softmax.
HIDING_OFFSET: Final = 1000.0


class _Hidden(NamedTuple):
    """The number of an `output`, the name of its `bias`, and which of its classes are `scarce`."""

    output: int
    bias: str
    scarce: Array


@dataclass(frozen=True)
class Protection:
    """What may change in the model of a client that has scarce classes.

    Attributes:
        names: The scarce classes, as a message shows them.
        projections: For each tensor that may change, the matrix [scores, scores] by which its change is multiplied.
            It is empty if the client has to keep the shared model.
        hidden: The scarce classes of each softmax of a network that may change.
    """

    names: tuple[str, ...]
    projections: Mapping[str, Float64]
    hidden: Sequence[_Hidden]

    def project(self, model: Tensors, shared: Tensors) -> Tensors:
        """Return the `shared` model with the allowed part of the changes that `model` has."""
        projected = dict(shared)
        for name in self.projections.keys() & shared.keys():
            change = model[name].astype(np.float64) - shared[name]
            projected[name] = to_float32(shared[name] + change @ self.projections[name])
        return projected

    def hide_classes(self, model: Tensors) -> Tensors:
        """Return a network that never answers a scarce class, so that training spends no step on avoiding them.

        `project` removes this change again.
        """
        lowered = {one.bias: to_float32(model[one.bias] - HIDING_OFFSET * one.scarce) for one in self.hidden}
        return {**model, **lowered}

    def drop_hidden(self, program: TrainingProgram, shared: Tensors, examples: Examples) -> Examples:
        """Return the examples without those of hidden classes, which a network could never get right."""
        if not self.hidden:
            return examples
        counts = count_classes(program, infer_outputs(program, shared, examples), examples)
        has_hidden = [(counts[one.output].have & one.scarce).any((1, 2)) for one in self.hidden]
        return examples.select(~np.any(has_hidden, 0))


def protect_classes(
    program: TrainingProgram, shared: Tensors, training: Examples, judging: Examples
) -> Protection | None:
    """Return the protection of a client's scarce classes, or None if it has none.

    `judging` are the examples on which the candidates are compared: the `training` ones in a cross-validation.
    """
    spec = program.spec
    if spec.kind == "regression" and not spec.heads:
        return None
    outputs = infer_outputs(program, shared, training)
    counts = count_classes(program, outputs, training)
    judged = counts if judging is training else count_classes(program, infer_outputs(program, shared, judging), judging)
    scarce = [find_scarce(spec, *both) for both in zip(counts, judged, strict=True)]
    names = tuple(name for both in zip(outputs, scarce, strict=True) for name in name_scarce(*both))
    if not names:
        return None
    projections = dict[str, Float64]()
    hidden = list[_Hidden]()
    for at, output in enumerate(outputs):
        projection = _make_projection(output, scarce[at])
        if not projection.any() or not (tensors := _find_last_step(program, shared, training.select(slice(1)), at)):
            continue
        projections |= dict.fromkeys(tensors, projection)
        if spec.learner is None and output.spec.kind == "classification" and scarce[at].any():
            hidden.append(_Hidden(at, tensors[-1], scarce[at][0]))
    return Protection(names, projections, hidden)


def _make_projection(output: Output, scarce: Array) -> Float64:
    """Return the matrix [scores, scores] that leaves only the allowed part of a change of an output's scores."""
    width = output.scores.shape[-1]
    if not scarce.any():
        return np.eye(width)
    # Each label has a score of its own, which no other one affects.
    if output.spec.kind == "multilabel":
        return np.diag(~scarce.any(1)).astype(np.float64)
    is_free = ~scarce[0]
    if is_free.sum() < 2:
        return np.zeros((width, width))
    return np.asarray(np.diag(is_free) - np.outer(is_free, is_free) / is_free.sum())


def _find_last_step(program: TrainingProgram, shared: Tensors, example: Examples, output: int) -> Sequence[str]:
    """Return the tensors in which an output's scores are linear, with the bias last; none if there is no such layer.

    A program does not say which of a network's tensors these are. So each kernel and bias is tried on one example.
    """
    spec = program.spec
    if spec.is_standalone:
        return FOREST_TENSORS
    if spec.is_solved:
        return [one.name for one in spec.weights]
    for kernel, bias in reversed([*zip(spec.learned, spec.learned[1:], strict=False)]):
        is_layer = len(kernel.shape) > 1 and bias.shape == kernel.shape[-1:]
        if is_layer and _is_output_layer(program, shared, example, output, kernel.name, bias.name):
            return kernel.name, bias.name
    return ()


def _is_output_layer(
    program: TrainingProgram, shared: Tensors, example: Examples, output: int, kernel: str, bias: str
) -> bool:
    """Return whether a shift of this layer's bias shifts the scores of one output in proportion, and no others."""
    # It has both signs and unequal steps, so that no activation leaves it as it is.
    shift = np.cos(1 + 2 * np.arange(len(shared[bias]), dtype=np.float32))
    # Without the kernel, no answer is so sure that a probability would round the shift away.
    without = {**shared, kernel: np.zeros_like(shared[kernel])}
    before, after = (infer_outputs(program, {**without, bias: one}, example) for one in (0 * shift, shift))
    changes = [new.scores - old.scores for old, new in zip(before, after, strict=True)]
    change = changes.pop(output)[0]
    if change.shape[-1] != len(shift) or any(other.any() for other in changes):
        return False
    # A softmax ignores what all its logits have in common.
    if before[output].spec.kind == "classification" and len(shift) > 1:
        change = change - change.mean(-1, keepdims=True)
        shift = shift - shift.mean()
    factor = change[0] @ shift / (shift @ shift)
    return bool(factor > 0 and np.allclose(change / factor, shift, atol=1e-3))
