"""ReservePrivacy: charge a private round to the data's privacy budget, and draw its clients.

The step comes before any training, so that nothing is computed from the data that has not been paid for. It also
reserves the run's remaining rounds, so that another run cannot use up the budget halfway through this one.

The clients are drawn from the run's secret, because sampling improves privacy only if the sample is unknown. A run's
*share* is its entry in the budget: its noise, its sampling probability and its rounds so far.

There are two limits. A run's input may limit the run's own epsilon, and the task's *budget*, a row in the state table,
limits that of all its runs together. The step's result is a `ReservedRound` in RunsBucket, which later steps read.

A run's `origins` say what else its models depend on: the `earlier` uses of the data by the task's column statistics and
by base versions, or the reason why the models are `unprotected` and have no epsilon. If they are unknown, the rounds'
records have no `model`.
"""

import hashlib
import secrets

from edgetrain import keys
from edgetrain.contracts import (
    ADAPTIVE,
    ClosedRound,
    ModelPrivacy,
    PrivacyBudget,
    PrivacySettings,
    ReservedRound,
    RoundPrivacy,
    RoundRequest,
    RunRecord,
    RunShare,
    Uses,
)
from edgetrain.errors import DataInvalid, PrivacyBudgetSpent
from edgetrain.federated import sampling
from edgetrain.federated.privacy.accounting import compute_epsilon, compute_privacy_loss, get_noise_multiplier
from edgetrain.federated.privacy.budgets import charge_run
from edgetrain.federated.privacy.norm_limits import INITIAL_CLIP_NORM
from edgetrain.federated.privacy.private_sums import derive_seed
from edgetrain.server.rounds.private_round import OpenSeedStore, read_secret
from edgetrain.server.rounds.shared import RoundStores
from edgetrain.server.state.budget_copies import change_budget, require_confirmed
from edgetrain.server.state.privacy_budgets import Describe, charged_devices, running_runs
from edgetrain.server.state.run_history import read_index_of, read_run_record
from edgetrain.server.validation.plan import share_of_run
from edgetrain.storage.base import ObjectStore, find_record, read_record, write_record

#: The length of the run's secret, from which the seeds of its samples and of the server's noise are derived.
SECRET_BYTES = 32


def reserve_privacy(
    stores: RoundStores, request: RoundRequest, *, seeds: OpenSeedStore | None = None, describe: Describe | None = None
) -> dict[str, int]:
    """Write the round's privacy parameters, once. Returns how many clients were drawn.

    A round is charged once, however often its run is retried or resumed.
    `seeds` opens the store with the run's secret, by default `stores.runs`.
    `describe` looks up the executions of other runs, so that a stopped run loses its reservation in the budget.

    Raises:
        PrivacyBudgetSpent: with this round the run would exceed its epsilon,
            or the data's budget has no room for its remaining rounds.
        SpendingUnconfirmed: a restore may have forgotten earlier charges.
        InvalidRunInput: no amount of noise gives the run its epsilon.
        DataInvalid: the run's secret has changed.
    """
    key = keys.round_privacy(request.run_id, request.round)
    reserved = find_record(stores.runs, key, ReservedRound)
    if reserved is None:
        reserved = write_record(
            stores.runs, key, _reserve_round(stores, seeds() if seeds else stores.runs, request, describe)
        )
    # The round was charged before. But a run loses its reservation while it is stopped, so a resumed one renews it.
    elif reserved.privacy.model is not None:
        _charge_budget(stores, stores.state_table.run(request.run_id).task, reserved.privacy.model.share, describe)
    return {"drawn": len(reserved.clients)}


def _reserve_round(
    stores: RoundStores, seeds: ObjectStore, request: RoundRequest, describe: Describe | None
) -> ReservedRound:
    """Draw the round's clients, check the run's epsilon, charge the budget, and return the round's record."""
    run = read_run_record(stores.runs, request.run_id)
    number = request.round
    settings = run.input.privacy
    if settings is None:
        raise DataInvalid(f"run {run.run_id!r} is not private: expected privacy in its input")
    index = read_index_of(stores.data, run)
    previous = None
    if number > 1:
        previous = read_record(stores.runs, keys.round_privacy(run.run_id, number - 1), ReservedRound).privacy
    secret, secret_sha256 = _read_or_create_secret(seeds, run, previous)
    # Each imported client is drawn independently. `functions` is the expected number of those that are drawn.
    drawn = sampling.draw_poisson_sample(index.clients, run.input.functions, derive_seed(secret, "clients", number))
    share = _find_prior_share(run, len(index.clients), previous)
    # A metric with noise costs privacy too. It is measured, and charged, only in the run's last round. The row has the
    # current number of rounds, which may differ from the input's.
    is_measured = share.metric_noise is not None and number >= stores.state_table.run(run.run_id).rounds
    share = share.model_copy(update={"rounds": number, "measurements": share.measurements + is_measured})
    epsilon = compute_epsilon(Uses(runs=(share,)), settings.delta)
    if settings.epsilon is not None and epsilon > settings.epsilon:
        raise PrivacyBudgetSpent(
            f"round {number} would bring run {run.run_id!r} to epsilon {epsilon:.3g}, "
            f"but its input allows {settings.epsilon:g}: start another run from its model (base_version)"
        )
    privacy = RoundPrivacy(
        clip_norm=_choose_clip_norm(stores, run, settings, number),
        noise_multiplier=get_noise_multiplier(run.input, share),
        where=settings.where,
        # Only imported clients are drawn. Without any, sampling protects nobody, which is a probability of 1.
        sampling_probability=run.input.functions / len(index.clients) if run.input.functions else 1.0,
        expected_clients=run.input.clients_per_round,
        epsilon=epsilon,
        delta=settings.delta,
        seed_sha256=secret_sha256,
        model=_compute_model_privacy(run, share, settings.delta, is_measured=is_measured),
    )
    _charge_budget(stores, run.task, share, describe)
    return ReservedRound(privacy=privacy, clients=tuple(client.client for client in drawn))


def _read_or_create_secret(seeds: ObjectStore, run: RunRecord, before: RoundPrivacy | None) -> tuple[bytes, str]:
    """Return the run's secret, which its first round generates, and its SHA-256.

    `before` has the previous round's privacy parameters, whose checksum the stored secret must match.
    """
    if before is not None:
        return read_secret(seeds, run.run_id, before), before.seed_sha256
    seeds.put_once(keys.noise_seed(run.run_id), secrets.token_bytes(SECRET_BYTES))
    secret = seeds.get(keys.noise_seed(run.run_id))  # an earlier attempt may have stored another one
    return secret, hashlib.sha256(secret).hexdigest()


def _find_prior_share(run: RunRecord, clients: int, before: RoundPrivacy | None) -> RunShare:
    """Return the run's entry for the privacy accountant, as it was before this round.

    Usually the previous round's record has it. Otherwise it is computed from the run's input: in the first round, which
    calibrates the noise to the run's epsilon, and in a run whose origins are unknown.

    `clients` is the number of imported clients, and `before` has the previous round's privacy parameters.
    """
    if before is not None and before.model is not None:
        return before.model.share
    run_input = run.input
    if before is not None and run_input.privacy is not None:  # keep the noise of the earlier rounds
        noise = {"epsilon": None, "noise_multiplier": before.noise_multiplier}
        run_input = run_input.model_copy(update={"privacy": run_input.privacy.model_copy(update=noise)})
    share = share_of_run(run.run_id, run_input, clients, run.origins)
    if not run.counts_device_rounds:
        # Devices are not sampled, so they are charged for every round, with a probability of 1.
        probability = 1.0 if run_input.devices else share.sampling_probability
        return share.model_copy(update={"clients": "unknown", "sampling_probability": probability})
    # The planned share includes the run's measurement, which `_reserve_round` adds only when it is due.
    return share.model_copy(update={"measurements": 0})


def _compute_model_privacy(run: RunRecord, share: RunShare, delta: float, *, is_measured: bool) -> ModelPrivacy | None:
    """Return the privacy loss of the round's model.

    It includes the loss of the task's column statistics, and of the versions from which the model descends.
    """
    if run.origins is None:
        return None
    loss = None if run.origins.unprotected else compute_privacy_loss(run.origins.earlier.including(share), delta)
    return ModelPrivacy(share=share, loss=loss, is_measured=is_measured)


def _choose_clip_norm(stores: RoundStores, run: RunRecord, settings: PrivacySettings, number: int) -> float:
    """Return the norm to which updates are clipped in a round: the fixed one, or the previous round's adapted one."""
    if settings.clip_norm != ADAPTIVE:
        return float(settings.clip_norm)
    if number == 1:
        return INITIAL_CLIP_NORM
    closed = read_record(stores.runs, keys.closed_round(run.run_id, number - 1), ClosedRound)
    assert closed.privacy is not None, "the record of a private round has its epsilon"  # noqa: S101
    return closed.privacy.next_clip_norm


def _charge_budget(stores: RoundStores, task: str, share: RunShare, describe: Describe | None) -> None:
    """Charge the run's rounds so far to the task's privacy budget, and reserve its remaining rounds."""
    reserving = share.model_copy(update={"reserved": max(share.rounds, stores.state_table.run(share.run_id).rounds)})

    def apply_charge(budget: PrivacyBudget) -> PrivacyBudget:
        """Return the budget with this run's share. It is called again if another run changes the budget meanwhile."""
        require_confirmed(stores, budget)
        # Each device's rounds so far are needed only to check a limit, and `epsilon` is None without one.
        devices = [] if budget.epsilon is None else charged_devices(stores.tickets, budget)
        # Of the other runs, only those that are still running keep their reservations.
        others = budget.model_copy(update={"runs": tuple(run for run in budget.runs if run.run_id != share.run_id)})
        return charge_run(budget, reserving, devices, running_runs(stores.state_table, others, describe))

    # A simulation's table ends with it, so a copy in its folder would look like the sign of a restore.
    if stores.is_simulated:
        stores.state_table.change_privacy_budget(task, apply_charge)
    else:
        change_budget(stores, task, apply_charge)
