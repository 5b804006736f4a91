"""AggregateTile: sum one tile of the round's updates exactly.

A *tile* is a range of the sealed list of updates. Tiles run in parallel, each writes a partial sum, and CloseRound adds
these. An update with invalid values is refused here, where it is first read.

A robust rule, such as the median, cannot be computed from partial results. With such a rule, each tile reads all
updates, and computes the result for its range of the model's parameters (ADR 3).
"""

from collections.abc import Sequence

from edgetrain import keys, limits
from edgetrain.contracts import (
    AggregateTileRequest,
    Cohort,
    Receipt,
    Refusal,
    RunRecord,
    SealedRound,
    TaskSpec,
    Tile,
    TileResult,
)
from edgetrain.errors import DataInvalid, ObjectNotFound
from edgetrain.federated.headers import CachedSource
from edgetrain.federated.privacy.clipping import count_unclipped
from edgetrain.federated.protocol.formats import get_update_format, make_update_rules
from edgetrain.federated.protocol.terms import make_round_terms
from edgetrain.federated.strategies import Rule, get_rule
from edgetrain.federated.sums.aggregation import Sink, TileSum, Update, UpdateRules
from edgetrain.federated.sums.combining import combine_updates
from edgetrain.server.rounds.shared import RoundStores, read_exchanged_spec
from edgetrain.server.state.run_history import read_run_record
from edgetrain.server.state.strategy_code import read_strategy_code
from edgetrain.storage.base import ObjectStore, Written, read_record, write_record


def aggregate_tile(stores: RoundStores, request: AggregateTileRequest) -> dict[str, int]:
    """Write the tile's partial sum and its record, once. Refused updates get their rows in the state table.

    Returns the tile's number, and how many updates were accepted and refused.

    Raises:
        DataInvalid: the sealed round has no such tile, or a different partial sum is stored.
    """
    key = keys.tile_result(request.run_id, request.round, request.tile)
    try:
        result = read_record(stores.runs, key, TileResult)
    except ObjectNotFound:
        result = _aggregate_and_store(stores, request)
        # The result is written last, so an attempt that finds it does not need the state table.
        for refusal in result.refused:
            stores.measures.add("AggregateTileRefused", reason=refusal.error)
            stores.state_table.put_refusal(refusal)
        result = write_record(stores.runs, key, result)
    return {"tile": request.tile, "accepted": len(result.accepted), "refused": len(result.refused)}


def _aggregate_and_store(stores: RoundStores, request: AggregateTileRequest) -> TileResult:
    """Compute the tile's output, store it, and return the tile's record, which the caller writes."""
    run = read_run_record(stores.runs, request.run_id)
    cohort = read_record(stores.runs, keys.cohort(run.run_id, request.round), Cohort)
    sealed = read_record(stores.runs, keys.sealed_round(run.run_id, request.round), SealedRound)
    tile = _get_tile(sealed, request.tile)
    spec = read_exchanged_spec(stores, run)
    receipts = sealed.accepted[tile.start : tile.stop]
    stores.measures.add("AggregateTileBytes", sum(receipt.size for receipt in receipts))
    key = keys.combined_range if run.input.strategy.is_robust else keys.partial_sum
    writer = stores.runs.writer(key(run.run_id, request.round, tile.index))
    try:
        code = read_strategy_code(stores.models, run.input.strategy) if run.input.strategy.is_robust else b""
        summed = compute_tile(stores.runs, run, cohort, sealed, tile, spec, writer, code)
        written = writer.finish()
    finally:
        # This discards an unfinished object, and has no effect after `finish`.
        writer.abort()
    return _build_tile_result(run, cohort, tile, receipts, summed, written)


def compute_tile(
    store: ObjectStore,
    run: RunRecord,
    cohort: Cohort,
    sealed: SealedRound,
    tile: Tile,
    spec: TaskSpec,
    sink: Sink,
    code: bytes = b"",
) -> TileSum:
    """Write a tile's partial sum, or its range of a robust rule's result, to `sink`.

    Repeating it writes the same bytes and refuses the same updates.

    Args:
        store: the bucket with the updates.
        run: the run's record.
        cohort: the round's clients, global model and number format.
        sealed: the round's final list of updates.
        tile: the range of that list for which this call is responsible.
        spec: the tensors that an update must have.
        sink: receives the output.
        code: the source of a user's own robust rule, if the run has one.

    Returns:
        Which of the tile's updates were accepted and refused, and the weight of the accepted ones.
    """
    # Imported late: only sums need the engine in C, and not the start of every function.
    from edgetrain.models.runtime.native.sums import fastest_sums

    # `rules` are the checks that every update has to pass. They are unrelated to a robust `Rule`.
    terms = make_round_terms(run, cohort)
    rules = make_update_rules(terms, spec, cohort.base.sha256)
    if run.input.strategy.is_robust:
        return _apply_robust_rule(store, get_rule(run.input.strategy, code, cohort.round), rules, sealed, tile, sink)
    updates = _open_updates(store, sealed.accepted[tile.start : tile.stop])
    return get_update_format(terms).sum(updates, rules, run.input.strategy.weighting, sink, store.ahead, fastest_sums())


def _apply_robust_rule(
    store: ObjectStore, rule: Rule, rules: UpdateRules, sealed: SealedRound, tile: Tile, sink: Sink
) -> TileSum:
    """Apply the rule to all updates, on the tile's range of the parameters.

    Every tile checks all updates, but reports only those in its range of the list, so that each is reported once.
    """
    updates = _open_updates(store, sealed.accepted)
    parameters = sum(spec.size for spec in rules.specs)
    # The tile gets the same fraction of the parameters as it has of the list of updates.
    start, stop = (index * parameters // len(updates) for index in (tile.start, tile.stop))
    valid_clients, refused = combine_updates(updates, rules, rule, range(start, stop), sink, ahead=store.ahead)
    tile_updates = {update.client: update for update in updates[tile.start : tile.stop]}
    accepted = tuple(client for client in tile_updates if client in valid_clients)
    return TileSum(
        # A robust rule gives every update the same weight, whatever its number of examples.
        weight=len(accepted),
        examples=sum(tile_updates[client].num_examples for client in accepted),
        accepted=accepted,
        refused=tuple(error for error in refused if error.client in tile_updates),
    )


def _get_tile(sealed: SealedRound, index: int) -> Tile:
    """Return the tile with this index from a round's seal, or raise `DataInvalid` if there is none."""
    for tile in sealed.tiles:
        if tile.index == index:
            return tile
    raise DataInvalid(f"round {sealed.round} was sealed with {len(sealed.tiles)} tiles, but not tile {index}")


def _open_updates(store: ObjectStore, receipts: Sequence[Receipt]) -> list[Update]:
    """Open the receipts' updates.

    If they are small and the store is remote, each is fetched with one request and kept in memory.
    """
    # `ahead` is the number of reads to start in advance. It is 0 for a store that needs no network.
    cached = store.ahead > 0 and sum(receipt.size for receipt in receipts) <= limits.CACHED_UPDATES_BYTES
    updates = []
    for receipt in receipts:
        source = store.open(receipt.key, version_id=receipt.version_id, size=receipt.size)
        updates.append(Update(receipt.client, receipt.num_examples, CachedSource(source) if cached else source))
    return updates


def _build_tile_result(
    run: RunRecord, cohort: Cohort, tile: Tile, receipts: Sequence[Receipt], summed: TileSum, written: Written
) -> TileResult:
    """Return a tile's record: where its partial sum is stored, its weight, and what became of its updates."""
    kinds = {receipt.client: receipt.kind for receipt in receipts}
    return TileResult(
        tile=tile,
        key=written.stored.key,
        version_id=written.stored.version_id,
        sha256=written.stored.sha256,
        size=written.stored.size,
        examples=summed.examples,
        weight=summed.weight,
        accepted=summed.accepted,
        refused=tuple(Refusal.of(cohort.run_id, cohort.round, error, kinds[error.client]) for error in summed.refused),
        # A private run with an adaptive clip norm needs the number of updates below that norm. Otherwise it is None.
        unclipped=count_unclipped(run.input, cohort, summed.norms),
    )
