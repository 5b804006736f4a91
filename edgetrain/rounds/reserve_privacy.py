"""ReservePrivacy: reserve a round's share of the data's privacy budget before any training, and draw the clients. Only for private runs."""

import hashlib
import secrets
from functools import partial

from edgetrain import keys
from edgetrain.contracts import (
    ADAPTIVE,
    ClosedRound,
    DataIndex,
    PrivacyBudget,
    PrivacySettings,
    ReservedRound,
    RoundPrivacy,
    RoundRequest,
    RunRecord,
    RunShare,
)
from edgetrain.errors import DataInvalid, InvalidRunInput, PrivacyBudgetSpent
from edgetrain.federated import sampling
from edgetrain.federated.privacy.accounting import epsilon_of, noise_of, share_of
from edgetrain.federated.privacy.norm_limits import FIRST_NORM
from edgetrain.federated.privacy.private_sums import seed_of
from edgetrain.rounds.private_round import Seeds, read_secret
from edgetrain.rounds.shared import RoundStores
from edgetrain.stores.base import ObjectStore, find_record, read_record, write_record
from edgetrain.stores.run_history import read_run_record

SECRET_BYTES = 32


def reserve_privacy(stores: RoundStores, request: RoundRequest, *, seeds: Seeds | None = None) -> dict[str, int]:
    """Write the round's privacy parameters, once. Returns how many clients were drawn.

    A round that has its share keeps it, however often its run is retried or resumed. `seeds` is the store of the run's secret, if that is
    not among its records.

    Raises:
        PrivacyBudgetSpent: with this round the run, or all runs on the data together, would exceed their privacy budget.
        InvalidRunInput: no amount of noise gives the run its epsilon.
        DataInvalid: the run's secret has changed.
    """
    key = keys.round_privacy(request.run_id, request.round)
    reserved = find_record(stores.runs, key, ReservedRound)
    if reserved is None:
        reserved = write_record(stores.runs, key, _reserve(stores, seeds() if seeds else stores.runs, request))
    return {"drawn": len(reserved.clients)}


def _reserve(stores: RoundStores, seeds: ObjectStore, request: RoundRequest) -> ReservedRound:
    run, number = read_run_record(stores.runs, request.run_id), request.round
    settings = run.input.privacy
    if settings is None:
        raise DataInvalid(f"run {run.run_id!r} is not private: expected privacy in its input")
    index = read_record(stores.data, run.index_key, DataIndex)
    before = None
    if number > 1:
        before = read_record(stores.runs, keys.round_privacy(run.run_id, number - 1), ReservedRound).privacy
    secret, secret_sha256 = _secret(seeds, run, before)
    drawn = sampling.draw(index.clients, run.input.functions, seed_of(secret, "clients", number))
    # Devices are not drawn: they always take part, so their privacy does not profit from sampling.
    probability = 1.0 if run.input.devices else run.input.functions / len(index.clients)
    noise = before.noise_multiplier if before else _noise(settings, run, probability)
    share = share_of(run.run_id, settings, noise, probability, number)
    epsilon = epsilon_of([share], settings.delta)
    if settings.epsilon is not None and epsilon > settings.epsilon:
        raise PrivacyBudgetSpent(
            f"round {number} would bring run {run.run_id!r} to epsilon {epsilon:.3g}, but its input allows {settings.epsilon:g}: start "
            "another run from its model (base_version)"
        )
    privacy = RoundPrivacy(
        clip_norm=_clip_norm(stores, run, settings, number),
        noise_multiplier=noise,
        where=settings.where,
        sampling_probability=probability,
        expected_clients=run.input.clients_per_round,
        epsilon=epsilon,
        delta=settings.delta,
        seed_sha256=secret_sha256,
    )
    stores.ledger.change_privacy_budget(run.task, partial(_with_share, share, run.input.rounds))
    return ReservedRound(privacy=privacy, clients=tuple(client.client for client in drawn))


def _secret(seeds: ObjectStore, run: RunRecord, before: RoundPrivacy | None) -> tuple[bytes, str]:
    """Return the run's secret, which its first round generates, and its SHA-256."""
    if before is not None:
        return read_secret(seeds, run.run_id, before), before.seed_sha256
    seeds.put_once(keys.noise_seed(run.run_id), secrets.token_bytes(SECRET_BYTES))
    secret = seeds.get(keys.noise_seed(run.run_id))
    return secret, hashlib.sha256(secret).hexdigest()


def _noise(settings: PrivacySettings, run: RunRecord, probability: float) -> float:
    try:
        return noise_of(settings, probability, run.input.rounds)
    except ValueError as error:
        raise InvalidRunInput(f"privacy.{error}; expected a larger one, or fewer rounds") from error


def _clip_norm(stores: RoundStores, run: RunRecord, settings: PrivacySettings, number: int) -> float:
    if settings.clip_norm != ADAPTIVE:
        return float(settings.clip_norm)
    if number == 1:
        return FIRST_NORM
    closed = read_record(stores.runs, keys.closed_round(run.run_id, number - 1), ClosedRound)
    assert closed.privacy is not None, "the record of a private round has its epsilon"  # noqa: S101
    return closed.privacy.next_clip_norm


def _with_share(share: RunShare, planned: int, budget: PrivacyBudget) -> PrivacyBudget:
    """Return the budget including the run's rounds until now. A run only begins if there is budget for all its rounds.

    Raises:
        PrivacyBudgetSpent: there is not enough left.
    """
    standing = next((entry for entry in budget.runs if entry.run_id == share.run_id), None)
    if standing is not None and standing.rounds >= share.rounds:
        return budget
    others = tuple(other for other in budget.runs if other.run_id != share.run_id)
    if budget.epsilon is not None:
        rounds = max(share.rounds, planned) if standing is None else share.rounds
        wanted = epsilon_of([*others, share.model_copy(update={"rounds": rounds})], budget.delta)
        if wanted > budget.epsilon:
            raise PrivacyBudgetSpent(
                f"{rounds} rounds of run {share.run_id!r} would bring the data of task {budget.task!r} to epsilon {wanted:.3g}: their "
                f"privacy budget is {budget.epsilon:g}, of which {epsilon_of(budget.runs, budget.delta):.3g} is spent; use fewer rounds "
                "or more noise, or raise the budget (edgetrain privacy budget)"
            )
    return budget.model_copy(update={"runs": (*others, share)})
