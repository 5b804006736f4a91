"""A federated run from its start to its published model: the state machine `FederatedTraining` as a loop.

The steps are the deployed ones, so this is the quickest way to read how a run works.
`edgetrain.sdk.simulation` uses it. The states that invite devices or sites and wait for them are left out.
"""

from collections.abc import Callable, Mapping
from typing import Any

from edgetrain import keys
from edgetrain.contracts import (
    AggregateTileRequest,
    ClientBatch,
    EvaluatedRound,
    PublishedModel,
    PublishModelRequest,
    RoundRequest,
    RunPosition,
    SealRoundRequest,
    SelectedCohort,
    StartRunRequest,
)
from edgetrain.server.rounds.aggregate_tile import aggregate_tile
from edgetrain.server.rounds.close_round import close_round
from edgetrain.server.rounds.evaluate_model import MeasureClients, evaluate_model
from edgetrain.server.rounds.publish_model import publish_model
from edgetrain.server.rounds.reserve_privacy import reserve_privacy
from edgetrain.server.rounds.seal_round import seal_round
from edgetrain.server.rounds.select_clients import BATCHES, select_clients
from edgetrain.server.rounds.shared import ClientSessions, RoundStores
from edgetrain.server.rounds.start_run import start_run
from edgetrain.server.rounds.train_client import ProgramCache
from edgetrain.storage.base import read_record

#: Trains the clients of a cohort, which come in batches: one after another, or concurrently.
CohortTrainer = Callable[[SelectedCohort, tuple[ClientBatch, ...]], None]


def execute_run(
    stores: RoundStores,
    sessions: ClientSessions,
    programs: ProgramCache,
    run_id: str,
    run_input: Mapping[str, Any],
    train: CohortTrainer,
    on_round: Callable[[EvaluatedRound], None],
    measure: MeasureClients | None = None,
) -> PublishedModel:
    """Execute a whole run in this process, and publish its model.

    Args:
        stores: the buckets and the state table.
        sessions: opens the stores on behalf of a client.
        programs: the cache of the training program and the global model.
        run_id: the run's id.
        run_input: the input, as the state machine would get it.
        train: trains a round's cohort, and stores its updates and receipts.
        on_round: called with each round after its model was evaluated.
        measure: evaluates a model on clients' own test sets in other processes. By default this process does it.
    """
    # There is no execution of a state machine here, so the run's id serves as its ARN and its name.
    position = start_run(
        stores, StartRunRequest(execution_arn=run_id, execution_name=run_id, input={**run_input, "run_id": run_id})
    )
    # The position says which round is next, if any. `start_run` returns the first, and each round's evaluation the
    # next.
    while position.more_rounds:
        number = position.next_round
        request = RoundRequest(run_id=run_id, round=number)
        if position.is_private:
            reserve_privacy(stores, request)
        position = execute_round(stores, sessions, programs, request, train, measure)
        on_round(read_record(stores.runs, keys.evaluated_round(run_id, number), EvaluatedRound))
    return publish_model(stores, PublishModelRequest(run_id=run_id))


def execute_round(
    stores: RoundStores,
    sessions: ClientSessions,
    programs: ProgramCache,
    request: RoundRequest,
    train: CohortTrainer,
    measure: MeasureClients | None = None,
) -> RunPosition:
    """Select clients, train them, combine their updates into the next model, and measure it."""
    train_round(stores, request, train)
    return evaluate_model(stores, sessions, programs, request, measure=measure)


def train_round(stores: RoundStores, request: RoundRequest, train: CohortTrainer) -> None:
    """Do the steps of a round that make its model."""
    cohort = select_clients(stores, request)
    train(cohort, BATCHES.validate_json(stores.runs.get(cohort.batches_key)))
    for tile in seal_round(stores, SealRoundRequest(run_id=request.run_id, round=request.round)).tiles:
        aggregate_tile(stores, AggregateTileRequest(run_id=request.run_id, round=request.round, tile=tile))
    close_round(stores, request)
