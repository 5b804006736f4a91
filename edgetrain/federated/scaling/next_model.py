"""Let a run's strategy work in standardised units, and refine those units in the first rounds.

In a private run with `scaling`, clients train on standardised examples, so their updates are in those units, while the
stored global model is in its own. CloseRound and `verify` wrap the computation of the next model in
`in_standardised_units`, which converts the model there and back.

The units are given by the *estimate*: the centres and scales of the inputs and labels. It travels in the global model
as the extra tensor `SCALING_TENSOR`. In the first `scaling.rounds` rounds, clients do not train. In that tensor they
send a noisy mean of their examples' *terms*, the moments from which the next estimate is computed.

A `Scaler` (`scaler.py`) converts weights for one estimate. `unfold` converts them from the model's own units to
standardised ones, and `fold` converts them back.
"""

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from math import fsum, sqrt
from typing import Final

import numpy as np

from edgetrain.contracts import Receipt, RunRecord, TaskSpec
from edgetrain.contracts.scaling import SCALING_TENSOR
from edgetrain.federated import weights
from edgetrain.federated.headers import ByteSource, MemorySource
from edgetrain.federated.scaling.scaler import Scaler

Write = Callable[[bytes | memoryview], None]
#: The number of weights of a model with a single layer: a kernel and a bias.
LINEAR_WEIGHTS: Final = 2


@contextmanager
def in_standardised_units(
    run: RunRecord, spec: TaskSpec, round_number: int, accepted: Sequence[Receipt], base: ByteSource, write: Write
) -> Iterator[tuple[ByteSource, Write]]:
    """Yield the global model to which the round's updates apply, and a function that takes the result.

    At the end, `write` gets the next global model. In a run without scaling, it yields `base` and `write` themselves.

    Args:
        run: The run's record.
        spec: The task's description.
        round_number: The round that is being closed, counted from 1.
        accepted: The receipts of the updates that count in it.
        base: The file of the global model that the round's clients have received.
        write: Takes the bytes of the next global model's file.
    """
    if (scaling := run.client.scaling) is None:
        yield base, write
        return
    model = weights.read_tensors(base)
    result = bytearray()
    estimate = model[SCALING_TENSOR]
    scaler = Scaler(spec, scaling, estimate)
    # The round adds the clients' mean to `SCALING_TENSOR`. The tensor is set to zero first, so it becomes that mean.
    yield MemorySource(weights.encode(scaler.unfold(model) | {SCALING_TENSOR: np.zeros_like(estimate)})), result.extend
    # The caller's block has now written the strategy's result to `result`.
    trained = weights.decode_as_views(bytes(result))
    if round_number <= scaling.rounds:
        # This round has only measured. A new network keeps its random weights in standardised units, so folding them
        # with the refined estimate adapts them to the data. The two cases below are the exceptions.
        estimate = scaler.refine(trained[SCALING_TENSOR], compute_mean_noise(run, accepted))
        refined = Scaler(spec, scaling, estimate)
        if run.input.base_version is not None:
            # A model that was already trained must give the same answers in the new units.
            trained = refined.unfold(model)
        elif len(spec.weights) == LINEAR_WEIGHTS:
            # A single layer needs no random start, which would only be noise to unlearn.
            trained = {name: np.zeros_like(values) for name, values in trained.items()}
        scaler = refined
    write(weights.encode(scaler.fold(trained) | {SCALING_TENSOR: estimate}))


def compute_mean_noise(run: RunRecord, accepted: Sequence[Receipt]) -> float:
    """Return the standard deviation of the noise in the round's mean of terms, each with a norm of at most 1."""
    privacy = run.client.example_privacy
    steps = run.client.steps
    assert privacy is not None, "only DP-SGD scales"  # noqa: S101
    assert steps is not None, "DP-SGD has steps"  # noqa: S101
    # In each step, a client adds noise with the deviation `noise_multiplier` to a sum of terms, and divides by
    # `sampling_rate * n` for its n examples. It sends the mean over the steps, whose noise is thus `of_one_sum / n`.
    of_one_sum = privacy.noise_multiplier / (privacy.sampling_rate * sqrt(steps))
    sizes = [max(receipt.num_examples, 1) for receipt in accepted]
    # The k clients' noises are independent, so their variances add. Each client has the weight 1 / k, or else its share
    # of all examples, whose n cancels the n above.
    if run.input.strategy.weighting == "uniform":
        return of_one_sum * sqrt(fsum(1 / (size * size) for size in sizes)) / len(sizes)
    return of_one_sum * sqrt(len(sizes)) / sum(sizes)
