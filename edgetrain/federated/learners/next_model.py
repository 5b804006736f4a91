"""Compute a learner's next global model from a round's partial sums.

A *learner*, such as boosted trees, needs only sums over the examples. Each client's update is a vector of
`learner.sums` integers, and AggregateTile has added the updates of each tile into a *partial sum*. CloseRound calls
`make_learned_model` with these, and the verification of a run calls it again, to recompute the same model.
"""

from collections.abc import Callable, Sequence

import numpy as np

from edgetrain.contracts import RunRecord, TaskSpec
from edgetrain.contracts.drift import Counts
from edgetrain.federated import weights
from edgetrain.federated.headers import ByteSource
from edgetrain.federated.learners.base import Step
from edgetrain.federated.learners.registry import create_learner


def make_learned_model(
    run: RunRecord,
    spec: TaskSpec,
    round_number: int,
    partials: Sequence[ByteSource],
    base: ByteSource,
    record_counts: Callable[[Counts], None] | None = None,
) -> bytes:
    """Add a round's partial sums, and return the file of the learner's next model.

    Args:
        run: the run's record.
        spec: the task's `task.json`, which names its learner.
        round_number: the round, from 1.
        partials: the partial sum of each tile, after any masks of secure aggregation have been removed.
        base: the file of the current global model.
        record_counts: receives the histograms of the columns of the round's examples, if the sums show them. They can
            become the reference against which drift is measured.
    """
    learner = create_learner(spec)
    total = np.zeros(learner.sums, np.int64)
    addend = np.empty(learner.sums, "<i8")
    for partial in partials:
        # A partial sum's file is only its int64 numbers, little-endian, so it is read into the array's bytes.
        partial.read_into(0, addend.data.cast("B"))
        total += addend
    # `min_group` is the fewest examples on which a threshold may be based.
    step = Step(round_number, run.input.seed, run.min_group)
    model = weights.read_tensors(base)
    if record_counts is not None and (counts := learner.count_columns(model, total, step)) is not None:
        record_counts(counts)
    next_model = learner.compute_next_model(model, total, step)
    learner.check_result(next_model, step)
    return weights.encode(next_model)
