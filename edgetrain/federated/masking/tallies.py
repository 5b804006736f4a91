"""Mask the tally of a site or a device, so that only the sum over all of them can be read.

A *tally* is a vector of counts from a client's test set, such as its right answers. `sums/tallies.py` adds them.

`clients/shared/turn.py` calls this for a test set, and `clients/site/answering.py` for a site's description.

A *mask* is pseudo-random numbers that the client adds to its counts. It is removed only from the sum: either the *mask
keeper* reveals the sum of all masks, or the masks of sites that are *peers* cancel each other (`drawing.py`).
"""

import numpy as np

from edgetrain import limits
from edgetrain.common.array_types import Int64
from edgetrain.contracts import Measuring, PeerSeeds, SiteTerms, Tally
from edgetrain.federated.masking.drawing import MaskTarget, draw_mask
from edgetrain.federated.sums.tallies import BYTES_PER_NUMBER, locate_histogram, pack_tally


def encode_tally(
    numbers: Int64,
    terms: SiteTerms | Measuring,
    client: str,
    peers: PeerSeeds | None = None,
    omissions: Int64 | None = None,
    supplement: Int64 | None = None,
    histogram: Int64 | None = None,
) -> Tally:
    """Return a client's tally as it is sent: masked, if the terms ask for masks.

    Args:
        numbers: the counts.
        terms: what the client was asked to measure, and how to mask it.
        client: the client's name.
        peers: the seeds that a site shares with its peers. The caller must not use them for a second tally, because the
            difference of two tallies with the same mask could be read.
        omissions: the counts of examples that the client has left out. They are masked too, after the `numbers`.
        supplement: the sums over sources and weights. They have the same place in the mask with or without omissions.
        histogram: a score histogram. Its place in the mask is behind that of the longest supplement.
    """
    if terms.masks is None:
        return pack_tally(numbers, omissions=omissions, supplement=supplement, histogram=histogram)
    drawn = draw_mask(terms.masks, MaskTarget("tally", terms.run_id, terms.round, client, BYTES_PER_NUMBER), peers)
    parts = (numbers, omissions, supplement, histogram)
    starts = (0, len(numbers), len(numbers) + limits.OMISSION_NUMBERS, locate_histogram(len(numbers)))
    places = [
        None if part is None else slice(start, start + len(part)) for part, start in zip(parts, starts, strict=True)
    ]
    masked = np.zeros(max(place.stop for place in places if place is not None), np.uint64)
    for part, place in zip(parts, places, strict=True):
        if part is not None:
            masked[place] = part.astype(np.uint64)
    # This adds the mask in place, from its first number on. The sums wrap modulo 2^64.
    drawn.mask.cover(masked, 0, BYTES_PER_NUMBER)
    further = [None if place is None else masked[place] for place in places[1:]]
    # Only one of the two is set: the `seed`, encrypted for the keeper, or the `context`, by which the server checks
    # that all peers have masked the same work.
    return pack_tally(masked[: len(numbers)], drawn.seed, drawn.context, *further)
