"""Turn a client's update into a masked one, for secure aggregation.

The aggregator cannot round numbers that it cannot read. So the client itself computes the fixed-point integers of
`sums/aggregation.py`, and adds its mask to these. The file has one tensor of bytes. Its metadata have the mask's seed,
encrypted for the mask keeper, or the context that a site shares with its peers.

A *mask* is a stream of pseudo-random integers that is added modulo 2^48 or 2^64, so each masked *element* takes 6 or 8
bytes. The *mask keeper* is a service in another account that unmasks only sums. Masks among a site's *peers* cancel in
the sum instead.

`spec.statistics` names the moving means and variances of normalisation layers, which can be too large for the
fixed-point range. Each is divided by a power of two, the *split unit*, into a rounded quotient, its *whole*, and a
remainder, its *rest* (`sums/large_numbers.py`). The rest takes the number's place, and the wholes are appended.
"""

from collections.abc import Mapping
from typing import Final

import numpy as np
import numpy.typing as npt

from edgetrain.common.array_types import Array, Int64
from edgetrain.common.pieces import Pieces
from edgetrain.contracts import MaskedBytes, Masks, NumberFormat, PeerMasks, PeerSeeds, TaskSpec
from edgetrain.contracts.learners import SUMS
from edgetrain.errors import UpdateOutOfBounds
from edgetrain.federated import weights
from edgetrain.federated.bounds import BLOCK
from edgetrain.federated.masking.checks import CONTEXT, MASKED, SEED
from edgetrain.federated.masking.drawing import MaskTarget, draw_mask
from edgetrain.federated.masking.formats import count_elements
from edgetrain.federated.masking.ring import pack_elements
from edgetrain.federated.masking.streams import Mask
from edgetrain.federated.sums.aggregation import MAGIC, MAGIC_BITS
from edgetrain.federated.sums.large_numbers import compute_split_unit, split_off_wholes

Delta = Mapping[str, Array]
# The weight of each update if they are not weighted by their examples.
ONE_EACH: Final = 1


def mask_update(
    delta: Delta,
    spec: TaskSpec,
    number_format: NumberFormat,
    masks: Masks | PeerMasks,
    metadata: Mapping[str, str],
    peers: PeerSeeds | None = None,
) -> Pieces:
    """Return the file that a client sends in place of its plain update.

    Args:
        delta: the change of each weight, or a learner's sums.
        spec: the tensors that are exchanged.
        number_format: the round's fixed-point format.
        masks: the run's settings for secure aggregation.
        metadata: the plain update's metadata, with its run, round, client and number of examples.
        peers: a site's seeds with its peers. They may cover only one update, because the difference of two updates with
            the same mask could be read.

    Raises:
        UpdateOutOfBounds: the change of a normalisation layer's moving mean or variance does not fit into the masked
            sum.
    """
    client = metadata["client"]
    examples = int(metadata["num_examples"])
    size = number_format.masked_bytes or 8
    # In a private run, the standard deviation of the noise that the mask keeper adds to the sum.
    noise = number_format.masked_noise
    drawn = draw_mask(
        masks, MaskTarget("update", metadata["run_id"], int(metadata["round"]), client, size, noise), peers
    )
    weight = examples if masks.weighting == "examples" else ONE_EACH
    numbers = quantize_and_mask(delta, spec, number_format, weight, drawn.mask, client=client)
    label = {name: value for name, value in ((SEED, drawn.seed), (CONTEXT, drawn.context)) if value is not None}
    return Pieces(weights.encode_as_buffers({MASKED: numbers}, {**metadata, **label}))


def quantize_and_mask(
    delta: Delta, spec: TaskSpec, number_format: NumberFormat, weight: int, mask: Mask, *, client: str = ""
) -> npt.NDArray[np.uint8]:
    """Multiply an update by `weight`, round it to fixed-point integers, add the mask, and return the result as bytes.

    A learner's sums are only masked.

    Raises:
        UpdateOutOfBounds: the change of a normalisation layer's moving mean or variance does not fit into
            the masked sum.
    """
    size = number_format.masked_bytes or 8
    masked = np.empty(size * count_elements(spec.weights, spec.statistics), np.uint8)
    if spec.learner is not None:
        _write_masked(masked, delta[SUMS].astype(np.int64), 0, mask, size)
        return masked
    scale = weight * 2.0**number_format.fraction_bits
    unit = compute_split_unit(number_format)
    # The largest magnitude of one client's whole with which the cohort's sum still fits into a signed element.
    bound = 2.0 ** (8 * size - 1) / number_format.cohort_size
    first = 0
    wholes = []
    for tensor in spec.weights:
        values = delta[tensor.name].reshape(-1)
        if tensor.name in spec.statistics:
            values = values.copy()  # `split_off_wholes` leaves the rests in it
            wholes.append(weight * split_off_wholes(values, unit))
            if wholes[-1].size and np.abs(wholes[-1]).max() >= bound:
                raise UpdateOutOfBounds(
                    f"{tensor.name} changed too much for a masked sum: expected data of a smaller range, "
                    "or norm_statistics local",
                    client=client,
                )
        for start, stop in weights.split_into_chunks(tensor.size, BLOCK):
            numbers = values[start:stop].astype(np.float64)
            numbers *= scale
            numbers += MAGIC  # with the aggregator's rounding
            # Adding `MAGIC` has rounded each float64 to an integer, which is now in its lowest bits. The bits above
            # them are those of `MAGIC` itself.
            integers = numbers.view(np.int64)
            if size == 8:  # an element of 6 bytes keeps only the lowest 48 bits, which are 0 in `MAGIC`
                integers -= MAGIC_BITS
            _write_masked(masked, integers, first + start, mask, size)
        first += tensor.size
    # The wholes of all statistics follow the parameters, as in a partial sum.
    if wholes:
        _write_masked(masked, np.concatenate(wholes), first, mask, size)
    return masked


def _write_masked(masked: npt.NDArray[np.uint8], numbers: Int64, first: int, mask: Mask, size: MaskedBytes) -> None:
    """Add the mask to `numbers`, in place, and write them from number `first` on."""
    total = numbers.view(np.uint64)
    mask.cover(total, first, size)
    masked[size * first : size * (first + len(numbers))] = pack_elements(total, size)
