"""Secure aggregation: choose a run's masks, and check before sealing that a round's masks can be removed.

Each client adds a random mask to its update, so that the server learns only the sum. The masks are removed in one of
two ways (docs/secure_aggregation.md):

- A client encrypts its mask's seed for the *mask keeper*, a separate function that returns only sums of masks. One
  unreadable seed would spoil the whole sum, so such an update is refused before the round is sealed.
- Sites that are *peers* mask against each other, and their masks cancel in the sum of all their updates.

This module does not import NumPy. `masked_rounds.py` removes the masks.
"""

import secrets
from collections.abc import Sequence
from functools import partial
from typing import Any, Final

from edgetrain.common.at_once import map_at_once
from edgetrain.contracts import (
    Cohort,
    KeeperTerms,
    Masks,
    PeerMasks,
    Receipt,
    Refusal,
    RunInput,
    RunRecord,
    SeedsQuestion,
)
from edgetrain.errors import MasksDiffer, UpdateRefused, UpdateSeedUnreadable
from edgetrain.federated.headers import Header, read_header
from edgetrain.federated.masking.checks import CONTEXT, find_context_mismatch, read_sealed_seed
from edgetrain.server.rounds.shared import RoundStores
from edgetrain.server.state.run_context import mask_keeper

NONCE_BYTES: Final = 16
#: Updates whose headers are read concurrently.
REQUESTS_AT_ONCE: Final = 16


def choose_run_masks(run_input: RunInput, against: KeeperTerms | str | None) -> Masks | PeerMasks | None:
    """Return a new run's settings for secure aggregation, with a fresh nonce, or None if `against` is None.

    `against` is the mask keeper's terms, or the hash of the peers if sites mask against each other. The nonce
    distinguishes the run from others with the same id.
    """
    if against is None:
        return None
    nonce = secrets.token_hex(NONCE_BYTES)
    weighting = run_input.strategy.weighting
    if isinstance(against, str):
        return PeerMasks(peers=against, nonce=nonce, fewest=len(run_input.sites), weighting=weighting)
    # `fewest` is the smallest number of clients whose sum may be unmasked. The run and the keeper each set a minimum.
    fewest = max(run_input.fewest_masked, against.fewest)
    return Masks(keeper=against.key, nonce=nonce, fewest=fewest, weighting=weighting, version=against.version)


def collect_mask_seeds(
    stores: RoundStores, run: RunRecord, cohort: Cohort, receipts: Sequence[Receipt]
) -> tuple[list[Receipt], list[Refusal], dict[str, str]]:
    """Read the encrypted mask seed of each update, and refuse the updates whose seed the mask keeper cannot decrypt.

    Returns the accepted receipts, the refusals, and the accepted seeds by client.
    Without a mask keeper, all receipts are accepted.

    Raises:
        MasksDiffer: the sites mask against each other, and their masks do not cancel.
    """
    if isinstance(run.masks, PeerMasks):
        _require_same_mask_context(stores, cohort, receipts)
    if not isinstance(run.masks, Masks):
        return list(receipts), [], {}

    def read_seed(receipt: Receipt) -> str | UpdateRefused:
        try:
            return read_sealed_seed(_read_update_header(stores, receipt), client=receipt.client)
        except UpdateRefused as error:
            return error

    read = map_at_once(read_seed, receipts, REQUESTS_AT_ONCE)
    results = dict(zip([receipt.client for receipt in receipts], read, strict=True))
    seeds = {client: result for client, result in results.items() if isinstance(result, str)}
    errors = {client: result for client, result in results.items() if isinstance(result, UpdateRefused)}
    question = SeedsQuestion(**build_keeper_request_fields(run.masks, cohort), seeds=seeds)
    for client in mask_keeper(stores).unreadable(question) if seeds else ():
        del seeds[client]
        message = "the mask keeper cannot decrypt the update's seed: it was encrypted for another key or another round"
        errors[client] = UpdateSeedUnreadable(message, client=client)
    refused = [
        Refusal.of(run.run_id, cohort.round, errors[receipt.client], receipt.kind)
        for receipt in receipts
        if receipt.client in errors
    ]
    return [receipt for receipt in receipts if receipt.client in seeds], refused, seeds


def _require_same_mask_context(stores: RoundStores, cohort: Cohort, receipts: Sequence[Receipt]) -> None:
    """Raise `MasksDiffer` unless all peers' updates name the same masking context, so that their masks cancel."""
    headers = map_at_once(partial(_read_update_header, stores), receipts, REQUESTS_AT_ONCE)
    contexts = {one.client: header.metadata.get(CONTEXT) for one, header in zip(receipts, headers, strict=True)}
    if (mismatch := find_context_mismatch(contexts)) is not None:
        raise MasksDiffer(
            f"round {cohort.round}: {mismatch}: "
            "ask their owners to compare `edgetrain site peers` and their versions of Edgetrain, and start a new run"
        )


def _read_update_header(stores: RoundStores, receipt: Receipt) -> Header:
    source = stores.runs.open(receipt.key, version_id=receipt.version_id, size=receipt.size)
    return read_header(source, client=receipt.client)


def build_keeper_request_fields(masks: Masks, cohort: Cohort) -> dict[str, Any]:
    """Return the fields common to a round's requests to the mask keeper.

    A run whose masks have version 1 omits `version` and `masked_bytes`, because a keeper of that version refuses them.
    """
    newer = {"version": masks.version, "masked_bytes": cohort.number_format.masked_bytes} if masks.version > 1 else {}
    return {
        **newer,
        "run_id": cohort.run_id,
        "round": cohort.round,
        "nonce": masks.nonce,
        "fewest": masks.fewest,
        "noise": cohort.number_format.masked_noise,
    }
