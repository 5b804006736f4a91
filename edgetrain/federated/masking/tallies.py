"""Mask the tally of a site or a device, so that only the sum over all of them can be read."""

import numpy as np

from edgetrain.common.array_types import Int64
from edgetrain.contracts import Measuring, PeerSeeds, SiteTerms, Tally
from edgetrain.federated.masking.drawing import MaskTarget, draw_mask
from edgetrain.federated.sums.tallies import BYTES_PER_NUMBER, pack_tally


def encode_tally(
    numbers: Int64,
    terms: SiteTerms | Measuring,
    client: str,
    peers: PeerSeeds | None = None,
    omissions: Int64 | None = None,
) -> Tally:
    """Return the numbers as they leave the client: masked, if the work has masks.

    The same `peers` may cover only one tally.
    """
    if terms.masks is None:
        return pack_tally(numbers, omissions=omissions)
    drawn = draw_mask(terms.masks, MaskTarget("tally", terms.run_id, terms.round, client, BYTES_PER_NUMBER), peers)
    masked = (numbers if omissions is None else np.concatenate([numbers, omissions])).astype(np.uint64)
    drawn.mask.cover(masked, 0, BYTES_PER_NUMBER)
    size = len(numbers)
    return pack_tally(masked[:size], drawn.seed, drawn.context, None if omissions is None else masked[size:])
