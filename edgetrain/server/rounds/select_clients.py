"""SelectClients: begin a round by choosing the imported clients that Lambda functions train in it.

The step writes the round's *cohort*: its clients, its global model, its learning rates and the fixed-point format of
its sums. It divides the clients into *batches*, each of which is one invocation of TrainClient. Its reply has the
deadline and the time limits that the state machine needs. Devices and sites are not chosen here; InviteDevices lets
them join.
"""

import time
from datetime import UTC, datetime

from pydantic import ConfigDict, TypeAdapter

from edgetrain import keys, limits
from edgetrain.contracts import (
    ClientBatch,
    ClosedRound,
    Cohort,
    ModelPointer,
    ReservedRound,
    RoundRequest,
    RunRecord,
    SelectedCohort,
)
from edgetrain.federated import sampling
from edgetrain.federated.masking.formats import choose_round_format
from edgetrain.federated.schedules import compute_scheduled_rate
from edgetrain.server.rounds.participants import get_awaited_participants
from edgetrain.server.rounds.participants.functions import split_into_batches
from edgetrain.server.rounds.shared import Clock, RoundStores, read_run_index, require_privacy
from edgetrain.server.state.fleet.reachable import find_waking_seconds
from edgetrain.server.state.run_history import last_updates, read_run_record
from edgetrain.storage.base import read_record, write_record

#: Time that an invocation needs after the deadline to report that it stopped.
GRACE_SECONDS = 15

#: Reads and writes a round's `batches.json`. `defer_build` postpones pydantic's work from the import to the first use.
BATCHES = TypeAdapter(tuple[ClientBatch, ...], config=ConfigDict(defer_build=True))


def select_clients(stores: RoundStores, request: RoundRequest, *, clock: Clock = time.time) -> SelectedCohort:
    """Select and write the cohort and its batches, once. The deadline counts from now, also when the run is resumed.

    Raises:
        InvalidRunInput: the run is not private, and its data have a privacy budget by now.
    """
    run = read_run_record(stores.runs, request.run_id)
    run_input = run.input
    # This is checked in each round, because the data may have got a privacy budget after the run started.
    require_privacy(stores, run_input)
    index = read_run_index(stores, run)
    privacy = None
    if run_input.privacy is not None:
        # ReservePrivacy has drawn the clients, from a secret that this step cannot read.
        reserved = read_record(stores.runs, keys.round_privacy(run.run_id, request.round), ReservedRound)
        privacy = reserved.privacy
        chosen = sampling.select_by_name(index.clients, reserved.clients)
    elif run_input.cohorts is None:
        # The user has not listed each round's clients in `cohorts`. `functions` is the number of clients to draw.
        chosen = sampling.select_uniform_sample(index.clients, run_input.functions, run_input.seed, request.round)
    else:
        chosen = sampling.select_by_name(index.clients, run_input.cohorts[request.round - 1])
    now = clock()
    # A client that keeps state between rounds continues from its last counted update. Without such state, this is
    # empty.
    latest_updates = last_updates(stores.runs, run, request.round - 1)
    cohort = Cohort(
        run_id=run.run_id,
        round=request.round,
        clients=chosen,
        base=_find_base_model(stores, run, request.round),
        number_format=choose_round_format(run, chosen, privacy),
        started_at=now,
        client_learning_rate=compute_scheduled_rate(
            run.client.learning_rate, run.client.schedule, request.round, run_input.rounds
        ),
        server_learning_rate=compute_scheduled_rate(
            run_input.strategy.server_learning_rate, run_input.strategy.schedule, request.round, run_input.rounds
        ),
        privacy=privacy,
        last_updates={
            member.client: latest_updates[member.client] for member in chosen if member.client in latest_updates
        },
    )
    # A retry continues with the cohort that the first attempt has stored.
    cohort = write_record(stores.runs, keys.cohort(run.run_id, request.round), cohort)
    batches = split_into_batches(run, cohort)
    key = keys.batches(run.run_id, request.round)
    body = BATCHES.dump_json(batches)
    stores.runs.put_once(key, body, content_type="application/json")
    # Sleeping devices ask for work less often, so both waits for devices are extended by this time.
    waking_seconds = find_waking_seconds(stores.tickets, run_input, now)
    return SelectedCohort(
        run_id=run.run_id,
        round=request.round,
        batches_key=key,
        max_concurrency=run_input.max_concurrency,
        # The time limit of one invocation. A round may last longer than Lambda lets a function run.
        timeout_seconds=min(run_input.round_timeout_seconds, limits.LAMBDA_TIMEOUT_SECONDS) + GRACE_SECONDS,
        deadline=now + run_input.round_timeout_seconds,
        deadline_at=f"{datetime.fromtimestamp(now + run_input.round_timeout_seconds, UTC):%Y-%m-%dT%H:%M:%SZ}",
        pause_seconds=_compute_max_pause(min(len(batches), run_input.max_concurrency), run_input.round_timeout_seconds),
        # The round waits for this many updates of devices or sites. The two waits are the longest in all, and the
        # longest without any sign of a device.
        devices=run_input.devices,
        device_wait_seconds=run_input.device_wait_seconds + waking_seconds,
        device_silence_seconds=get_awaited_participants(run).silence_seconds + waking_seconds,
        # The state machine then skips the map of TrainClient.
        no_batches=not batches,
    )


def _compute_max_pause(batches: int, round_seconds: int) -> int:
    """Return the longest pause, in seconds, before a throttled batch is retried.

    `batches` is the number that run concurrently. The state machine draws each pause between 1 and the result, which is
    therefore at least 2. On average a pause is half the result.

    - Each attempt costs state transitions. `batches // 4` keeps all batches together to about 8 attempts a second.
    - `round_seconds // 400` keeps one batch to about 800 attempts, which fit into the execution's history.
    - The last pause may delay the round's end, so it is limited to a fifth of the round.
    """
    return max(2, min(max(limits.THROTTLED_PAUSE_SECONDS, batches // 4, round_seconds // 400), round_seconds // 5))


def _find_base_model(stores: RoundStores, run: RunRecord, round_number: int) -> ModelPointer:
    """Return the global model with which round `round_number` starts."""
    if round_number == 1:
        return ModelPointer(key=keys.global_model(run.run_id, 0), sha256=run.initial_sha256)
    return read_record(stores.runs, keys.closed_round(run.run_id, round_number - 1), ClosedRound).next
