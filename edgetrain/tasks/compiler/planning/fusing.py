"""Shorten a plan for the engine in C by joining steps that the engine computes in one pass (ADR 23).

A relu, an activation, a max-pool or a sum joins the step that computes its input, if nothing else reads that input.
Steps are known by the numbers of their results, from 1; 0 is the model's input.

A *plan* is a model as a list of steps. Each step applies one `operator` to the earlier results that its `sources` name.
`walk.py` builds the plan from a Keras model, and then calls `fused`. A result's *readers* are the steps that have it as
a source. Its shape is an `Image`: height, width and channels. `KINDS` lists the settings that each operator accepts.
"""

from collections import Counter
from collections.abc import Sequence

from edgetrain.contracts import PlanStep
from edgetrain.models.runtime.native.shapes import KINDS, Image


def fused(steps: Sequence[PlanStep], images: Sequence[Image]) -> tuple[PlanStep, ...]:
    """Return the plan with joined steps, and without those on which the last does not depend.

    `images` has each result's shape by its number, so it begins with that of the model's input.
    """
    kept = dict(enumerate(steps, 1))
    # There are three passes: count each result's readers and drop unread steps, join steps, and number them anew.
    readers = Counter[int]()
    for number in reversed(list(kept)):
        if readers[number] or number == len(steps):
            readers.update(kept[number].sources)
        else:
            del kept[number]
    for number in list(kept):
        step = kept[number]
        # A step whose sources differ in shape, as in a sum that broadcasts, joins none of them.
        has_equal_shapes = len({images[source] for source in step.sources}) == 1
        # Try the latest source first. Source 0 is the model's input, which no step computes.
        for source in sorted(step.sources, reverse=True):
            if source and readers[source] == 1 and has_equal_shapes and (joined := _joined(kept[source], step, source)):
                # The joined step takes the later place, where all of its sources are computed.
                kept[number] = joined
                del kept[source]
                break
    numbers = {old: new for new, old in enumerate([0, *kept])}
    return tuple(
        step.model_copy(update={"sources": tuple(numbers[old] for old in step.sources)}) for step in kept.values()
    )


def _joined(first: PlanStep, second: PlanStep, number: int) -> PlanStep | None:
    """Return one step that does both, or None if the engine has no such step.

    `second` reads the result of `first`, whose number is `number`.
    """
    # `is_linear`: the first step can end in an activation, and has none yet. A convolution's `size` is its pool.
    is_linear = "relu" in KINDS[first.operator].settings and not (first.relu or first.activation)
    is_pooled = first.size != (1, 1)
    # A relu is monotonic, so it commutes with a max-pool, and can join a pooled step. Other activations cannot.
    if second.operator == "relu" and is_linear:
        return first.model_copy(update={"relu": True, "leak": second.leak, "cap": second.cap})
    if second.operator == "activation" and is_linear and not is_pooled:
        return first.model_copy(update={"activation": second.activation})
    # Only a plain pool can join a convolution: one without padding, whose strides are its size.
    if second.operator == "max_pooling" and second.padding == "valid" and second.pool_strides is None:
        can_pool = first.operator in ("convolution", "depthwise") and not (is_pooled or first.activation)
        return first.model_copy(update={"size": second.size}) if can_pool else None
    # A normalisation can add one further source to its result, as a residual connection does.
    others = [source for source in second.sources if source != number]
    if (
        second.operator == "add"
        and first.operator.endswith("normalization")
        and is_linear
        and len(others) == len(first.sources) == 1
    ):
        return first.model_copy(update={"sources": (*first.sources, *others)})
    return None
