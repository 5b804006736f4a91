"""Check a plan against its task, and compute the shapes of all that its steps read and write.

A *plan* is the list of a model's operators in `task.json`, which the engine in C executes. It arrives in a file, and
the C code checks nothing itself. So every shape and index is checked here, before C sees it.

Each *step* applies one operator to its *sources*, which are numbers of results: 0 is the model's input, and n is the
result of step n. Every result has the shape of an `Image` (height, width, channels) for one example, even a vector. A
batch has `spec.program_batch` examples, and brings `spec.noise` random numbers for operators such as dropout.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from math import prod
from typing import Final

from edgetrain.contracts import PlanStep, TaskSpec
from edgetrain.errors import ProgramInvalid
from edgetrain.models.detection.centres import BOX_NUMBERS, OBJECT_NUMBERS
from edgetrain.models.detection.centres import LOSSES as OF_DETECTORS
from edgetrain.models.runtime.native.shapes import KINDS, Image, Misfit, Shapes, image_of

#: The losses that C computes, in the order of their numbers there. `OF_DETECTORS` are those of object detectors.
LOSSES: Final = (
    *("softmax_cross_entropy", "binary_crossentropy", "mean_squared_error", "mean_absolute_error", "huber"),
    *("hinge", "squared_hinge", *OF_DETECTORS),
)
#: Elements of one array, over a whole batch: C has offsets of 32 bits.
MAX_ELEMENTS: Final = 2**31 - 1
MAX_STEPS: Final = 4096
#: Operators that only give their source another shape.
VIEWS: Final = ("flatten", "reshape")
#: The fields that a step may have, whatever its operator.
OF_EVERY_STEP: Final = ("operator", "sources", "weights", "penalties", "gradient_scale")


@dataclass(frozen=True)
class LaidStep:
    """A step that C computes, which is any step but one of `VIEWS`.

    Attributes:
        step: The step as the plan has it.
        sources: The numbers of its sources, counting only the steps that C computes. 0 is the input.
        images: The shape of each source, after any reshaping.
        shapes: The shape of its result, and the other sizes that its operator needs.
        noise: The index of its first random number among those of a batch.
    """

    step: PlanStep
    sources: tuple[int, ...]
    images: tuple[Image, ...]
    shapes: Shapes
    noise: int


def laid_out(spec: TaskSpec) -> list[LaidStep]:
    """Return the steps of a plan, without those that only change a shape.

    Raises:
        ProgramInvalid: the plan does not match the task's weights, its input, its random numbers or its loss.
    """
    _check_sizes(spec)
    # `spec.seen` is what the trained layers get: the output of the frozen layers, or else the example itself.
    results = [image_of(spec.seen.shape)]
    # For each result of the plan, the number of the computed step that holds it. 0 is the input, and a step that only
    # reshapes shares its source's number.
    numbers_in_c = [0]
    steps = list[LaidStep]()
    noise = 0
    for place, step in enumerate(spec.plan, 1):
        try:
            shapes = _shapes(step, results, spec)
        except Misfit as error:
            raise ProgramInvalid(f"step {place} of the plan in task.json ({step.operator}): {error}") from None
        results.append(shapes.result)
        if step.operator not in VIEWS:
            sources = tuple(numbers_in_c[i] for i in step.sources)
            images = tuple(results[i] for i in step.sources)
            steps.append(LaidStep(step, sources, images, shapes, noise))
            noise += shapes.noise * spec.program_batch
        numbers_in_c.append(numbers_in_c[step.sources[0]] if step.operator in VIEWS else len(steps))
    _check_weights(spec)
    # Every computed step but the last must be a source of another, and the last must hold the plan's final result.
    unused = set(range(1, len(steps))) - {source for laid in steps for source in laid.sources}
    if not steps or numbers_in_c[-1] != len(steps) or unused:
        raise ProgramInvalid("the plan in task.json has no last step, or a step whose result is not used")
    if noise != spec.noise:
        raise ProgramInvalid(f"the plan in task.json needs {noise} random numbers: task.json has {spec.noise}")
    _check_loss(spec, results[-1], steps[-1].shapes.result)
    return steps


def _check_sizes(spec: TaskSpec) -> None:
    """Check the plan's length, and that each weight and a batch of inputs or labels has 1 to `MAX_ELEMENTS` numbers."""
    if len(spec.plan) > MAX_STEPS:
        raise ProgramInvalid(f"the plan in task.json has {len(spec.plan)} steps: expected at most {MAX_STEPS}")
    for tensors, count in ((spec.weights, 1), ((spec.seen, *spec.y), spec.program_batch)):
        for tensor in tensors:
            if min(tensor.shape, default=1) < 1 or tensor.size * count > MAX_ELEMENTS:
                raise ProgramInvalid(
                    f"{tensor.name} in task.json is {list(tensor.shape)}: expected 1 to {MAX_ELEMENTS // count} numbers"
                )


def _shapes(step: PlanStep, results: Sequence[Image], spec: TaskSpec) -> Shapes:
    """Check one step against its operator's `Kind`, and return its shapes. `results` are those of earlier steps."""
    kind = KINDS[step.operator]
    if max(step.sources, default=0) >= len(results):
        raise Misfit("it needs the result of a later step")
    # `kind.sources` and `kind.weights` are the least and the greatest number. A penalty is one weight's L1 and L2
    # factors.
    if not kind.sources[0] <= len(step.sources) <= kind.sources[1]:
        raise Misfit(f"it has {len(step.sources)} sources: expected {_between(*kind.sources)}")
    if not kind.weights[0] <= len(step.weights) <= kind.weights[1] or len(step.penalties) > len(step.weights):
        raise Misfit(
            f"it has {len(step.weights)} weights and {len(step.penalties)} penalties: "
            f"expected {_between(*kind.weights)}"
        )
    if max(step.weights, default=-1) >= len(spec.weights):
        raise Misfit(f"it has the weights {list(step.weights)} of {len(spec.weights)}")
    # The dump has only the fields that differ from their defaults, so these are settings that C would ignore.
    if others := step.model_dump().keys() - {*OF_EVERY_STEP, *kind.settings}:
        raise Misfit(f"it has {min(others)}: expected none")
    is_relu = step.relu or step.operator == "relu"
    # `leak` and `cap` are settings of a ReLU, and `activation` names another function.
    has_conflict = step.activation if is_relu else (step.leak or step.cap)
    if has_conflict:
        raise Misfit("it has settings of two activations")
    sources = [results[source] for source in step.sources]
    shapes = kind.shapes(step, sources, [spec.weights[weight].shape for weight in step.weights])
    if min(shapes.result) < 1:
        raise Misfit(f"nothing is left of {sources[0]}")
    if max(shapes.result.size, shapes.largest) * spec.program_batch > MAX_ELEMENTS:
        raise Misfit(f"its result is larger than {MAX_ELEMENTS} numbers")
    return shapes


def _check_weights(spec: TaskSpec) -> None:
    """Check that each weight is used once, because the engine changes it as soon as its step has its gradient."""
    used = [weight for step in spec.plan for weight in step.weights]
    if not used or sorted(used) != list(range(len(spec.weights))):
        raise ProgramInvalid(
            f"the plan in task.json uses the weights {used[:20]}: expected each of {len(spec.weights)} once"
        )
    # The last two weights of a batch normalisation are its moving mean and variance. They must be exactly the weights
    # that `spec.statistics` names.
    moving = [weight for step in spec.plan if step.operator == "batch_normalization" for weight in step.weights[-2:]]
    if sorted(moving) != [i for i, tensor in enumerate(spec.weights) if tensor.name in spec.statistics]:
        raise ProgramInvalid(f"the plan in task.json has the statistics {moving[:20]}: task.json names others")


def _check_loss(spec: TaskSpec, answer: Image, computed: Image) -> None:
    """Check that C has the task's loss, and that the model's `answer` has the shape that this loss takes.

    `computed` is the result of the last step that C computes, before any reshaping.
    """
    if spec.loss not in LOSSES or len(spec.y) != 1:
        raise ProgramInvalid(f"the plan in task.json has no last step for the loss {spec.loss} of {len(spec.y)} labels")
    labels = spec.y[0].size
    if spec.loss in OF_DETECTORS:
        # A detector's answer has class logits and a box in each cell, and must not be reshaped. Its labels are whole
        # rows of objects. `spec.steps` is unrelated to the plan's steps: it is the shape of an example's time steps or
        # pixels if each has its own label, and otherwise empty.
        fits = answer == computed and answer.channels > BOX_NUMBERS and not (labels % OBJECT_NUMBERS or spec.steps)
    else:
        # With a softmax, each label is a class number and has a logit for each class. Otherwise it has one number.
        fits = answer.size == labels * (answer.channels if spec.loss == "softmax_cross_entropy" else 1)
    # With `weighted`, C gets one sample weight for each time step or pixel, or else one for the example. A softmax must
    # have the same number of labels.
    if spec.weighted and spec.loss == "softmax_cross_entropy" and prod(spec.steps) != labels:
        raise ProgramInvalid(f"task.json has the kind {spec.kind}, and weights for {labels} classes of an example")
    if not fits:
        raise ProgramInvalid(f"the plan in task.json ends with {answer}: task.json has other labels")


def _between(least: int, most: int) -> str:
    return f"{least} to {most}" if least < most else str(most or "none")
