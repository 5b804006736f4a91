"""Count a client's examples of each class, and find the *scarce* classes: those on which it cannot test a model.

Losing such a class costs a candidate nothing on the client's examples, so no comparison would show the harm. A personal
model therefore keeps the shared model's knowledge of them (`protection.py`).

An *output* is a model's only one, or one of its heads. It makes *decisions* between classes: a classifier one, a
multilabel output one for each label between "absent" and "present", and a regression none.
"""

from collections.abc import Sequence
from typing import Final, NamedTuple

import numpy as np

from edgetrain import limits
from edgetrain.common.array_types import Array, Float64
from edgetrain.contracts import SAMPLE_WEIGHT, TaskSpec
from edgetrain.federated.auxiliary_tensors import Tensors
from edgetrain.inputs.declarations import find_encoding_settings
from edgetrain.models.personal.examples import Examples
from edgetrain.models.runtime.metrics.heads import split_heads
from edgetrain.models.runtime.metrics.task_metrics import complete_logits
from edgetrain.models.runtime.training_program import TrainingProgram
from edgetrain.models.scoring.decisions import decide_classes

#: A class with fewer training examples is scarce.
MIN_CLASS_EXAMPLES: Final = 5
#: So is one that is this many times rarer than the commonest, unless it has enough judging examples to show a loss.
RARE_RATIO: Final = 6
MIN_RARE_JUDGING: Final = 20
#: If the shared model finds at most this share of a class's many examples, it has no knowledge of it to keep.
MAX_UNKNOWN_RECALL: Final = 0.1
#: A model loses a class if it finds less than this share of what the shared one finds, and this many examples fewer.
MIN_KEPT_SHARE: Final = 0.5
MIN_LOST_EXAMPLES: Final = 4


class Output(NamedTuple):
    """One output's `labels` [examples, steps, ...] and its logits or numbers [examples, steps, scores].

    `head` is empty for a model's only output. `spec` describes it as a task of its own.
    """

    head: str
    spec: TaskSpec
    labels: Array
    scores: Array


class ClassCounts(NamedTuple):
    """For one output: which examples `have` each class, and how much of it a model has `found` in each, from 0 to 1.

    Both are [examples, decisions, classes].
    """

    have: Array
    found: Float64


def infer_outputs(program: TrainingProgram, weights: Tensors, examples: Examples) -> list[Output]:
    """Return a model's answers for each output that has labels."""
    spec = program.spec
    labels = examples.y[spec.y[0].name]
    answers = program.infer(weights, examples.x)
    parts = [("", spec, labels, answers, answers.shape[-1])]
    if spec.heads:
        heads = split_heads(spec, labels, answers)
        parts = [(name, one.spec, one.labels, one.answers, one.head.shape[-1]) for name, one in heads.items()]
    outputs = []
    for head, as_task, truth, flat, width in parts:
        scores = flat.reshape(examples.size, -1, width)
        outputs.append(Output(head, as_task, truth.reshape(*scores.shape[:2], -1), scores))
    return outputs


def count_classes(program: TrainingProgram, outputs: Sequence[Output], examples: Examples) -> list[ClassCounts]:
    """Return the counts of each of a model's `outputs`. Padding and examples with the weight 0 have no class."""
    # [examples, steps], or [examples, 1] if all steps count alike
    counted = examples.y.get(SAMPLE_WEIGHT, np.ones(examples.size)).reshape(examples.size, -1) > 0
    if (unmasked := program.counted(examples.x)) is not None:
        counted = counted & unmasked.reshape(examples.size, -1)
    return [_count_output(one, counted) for one in outputs]


def _count_output(output: Output, counted: Array) -> ClassCounts:
    # `truth` and `decided` are class numbers, [examples, steps, decisions].
    if output.spec.kind == "classification":
        logits = complete_logits(output.scores)
        classes = logits.shape[-1]
        truth = output.labels
        decided: Array = decide_classes(logits, output.spec.thresholds, are_logits=True)[..., None]
    else:
        decisions = slice(None if output.spec.kind == "multilabel" else 0)
        classes = 2
        truth = output.labels[..., decisions] >= 0.5
        decided = output.scores[..., decisions] > 0
    is_class = (truth[..., None] == np.arange(classes)) & counted[..., None, None]
    steps = is_class.sum(1)
    return ClassCounts(steps > 0, (is_class & (truth == decided)[..., None]).sum(1) / np.maximum(steps, 1))


def find_scarce(spec: TaskSpec, training: ClassCounts, judging: ClassCounts) -> Array:
    """Return which classes of one output are scarce, [decisions, classes]. The counts are the shared model's."""
    # A sound's noisy copies are not further examples of its class.
    copies = 1 + find_encoding_settings(spec).count_copies()
    examples = training.have.sum(0) / copies
    judged = judging.have.sum(0) / (copies if judging is training else 1)
    is_rare = RARE_RATIO * examples < examples.max(1, keepdims=True)
    is_unknown = (examples >= limits.MIN_GROUP) & (training.found.sum(0) / copies <= MAX_UNKNOWN_RECALL * examples)
    return np.asarray((examples < MIN_CLASS_EXAMPLES) | (is_rare & (judged < MIN_RARE_JUDGING) & ~is_unknown))


def name_scarce(output: Output, scarce: Array) -> list[str]:
    """Return the names of an output's scarce classes, or of its labels that are scarcely present or absent."""
    places = np.flatnonzero(scarce[0] if output.spec.kind == "classification" else scarce.any(1))
    labels = output.spec.labels
    names = [f'"{labels[at] if at < len(labels) else at}"' for at in places]
    return [f"{name} of {output.head}" if output.head else name for name in names]


def count_found(program: TrainingProgram, weights: Tensors, examples: Examples) -> Float64:
    """Return how many examples a model finds of each class, for all outputs in one vector."""
    if program.spec.kind == "regression" and not program.spec.heads:
        return np.zeros(0)
    counts = count_classes(program, infer_outputs(program, weights, examples), examples)
    return np.concatenate([one.found.sum(0).ravel() for one in counts])


def loses_class(found: Float64, by_shared: Float64) -> bool:
    """Return whether a model clearly loses a class that the shared one finds. Both are results of `count_found`."""
    return bool(((found < MIN_KEPT_SHARE * by_shared) & (by_shared - found >= MIN_LOST_EXAMPLES)).any())
