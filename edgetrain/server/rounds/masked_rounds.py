"""Secure aggregation: remove the masks from the sum of a round's updates (docs/secure_aggregation.md).

CloseRound calls this module. It sends the accepted clients' encrypted seeds to the *mask keeper*, a separate function
that alone can decrypt them, and gets back only the sum of their masks. Subtracting that leaves the sum of the updates.
Sites that mask against each other need no keeper, because their masks cancel.

`verification/recomputation.py` also uses this module, to recompute a round. Each client has added a random *mask* to
its update, which is generated from the client's *seed*. A *partial sum* is the sum of one tile's masked updates, and a
`ByteSource` reads such an object by ranges of bytes. A `ModelPointer` has an object's key and its SHA-256.
"""

from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Final

from edgetrain import keys, limits
from edgetrain.contracts import (
    Cohort,
    Masks,
    ModelPointer,
    NumberFormat,
    Receipt,
    RunRecord,
    SealedRound,
    SumQuestion,
    TaskSpec,
)
from edgetrain.federated.headers import ByteSource
from edgetrain.federated.masking.formats import count_elements
from edgetrain.federated.masking.summing import UnmaskedSum
from edgetrain.federated.weights import split_into_chunks
from edgetrain.server.rounds.mask_seeds import build_keeper_request_fields
from edgetrain.server.rounds.shared import RoundStores
from edgetrain.server.state.run_context import mask_keeper
from edgetrain.storage.base import ObjectStore, open_verified

#: Concurrent requests for parts of a sum of masks.
PARTS_AT_ONCE: Final = 3


def fetch_mask_sum(
    stores: RoundStores,
    run: RunRecord,
    cohort: Cohort,
    sealed: SealedRound,
    accepted: Sequence[Receipt],
    spec: TaskSpec,
) -> ModelPointer | None:
    """Ask the mask keeper for the sum of the `accepted` clients' masks, store it, and return a pointer to it.

    `cohort` has the round's number format, `sealed` has the clients' encrypted seeds, and `spec` gives the number of
    elements in an update. Returns None if the run has no mask keeper. A repeated call stores the same bytes.

    Raises:
        MasksRefused: the keeper refuses to compute it.
    """
    size = cohort.number_format.masked_bytes
    # `size` is the number of bytes in one masked number. Only `Masks` have a keeper; those among peers are another
    # class.
    if not isinstance(run.masks, Masks) or size is None:
        return None
    keeper = mask_keeper(stores)
    fields = build_keeper_request_fields(run.masks, cohort) | {"masked_bytes": size}
    seeds = {receipt.client: sealed.seeds[receipt.client] for receipt in accepted}
    # The sum is requested in parts. Each question has all seeds, and names a range of the elements.
    questions = [
        SumQuestion(**fields, seeds=seeds, first=start, count=stop - start)
        for start, stop in split_into_chunks(count_elements(spec.weights, spec.statistics), limits.MASKS_AT_ONCE)
    ]
    writer = stores.runs.writer(keys.mask_sum(run.run_id, sealed.round))
    try:
        with ThreadPoolExecutor(PARTS_AT_ONCE) as pool:
            # The questions are asked in groups, so that at most `PARTS_AT_ONCE` answers are in memory. `map` keeps
            # their order.
            for first in range(0, len(questions), PARTS_AT_ONCE):
                for part in pool.map(keeper.masks, questions[first : first + PARTS_AT_ONCE]):
                    writer.write(part)
        stored = writer.finish().stored
    finally:
        writer.abort()  # discards an incomplete object, and does nothing after `finish`
    return ModelPointer(key=stored.key, sha256=stored.sha256)


def unmask_partial_sums(
    store: ObjectStore, partials: Sequence[ByteSource], masks: ModelPointer | None, number_format: NumberFormat
) -> Sequence[ByteSource]:
    """Return sources whose sum is that of the round's updates without their masks.

    Masked `partials` become a single source, which adds them and subtracts the masks while it is read. Without secure
    aggregation, they are returned unchanged. `masks` points to the keeper's sum of masks in `store`, and is None if the
    sites' masks cancel each other.
    """
    # `masked_bytes` is the width of a masked number. It is None in a run without secure aggregation.
    if number_format.masked_bytes is None:
        return partials
    mask_sum = None if masks is None else open_verified(store, masks.key, masks.sha256)
    return [UnmaskedSum(partials, mask_sum, number_format.masked_bytes)]
