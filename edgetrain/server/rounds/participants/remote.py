"""What devices and sites share in a round: how it is described to them, and how their updates are collected.

`build_open_round` gathers all that a remote client needs to train. A client that joins gets a *ticket*, a row in the
state table that later holds its receipt or refusal. `collect_tickets` reads these rows.

A *cohort* is the stored record of a round's clients and base model. With `is_last`, a request is about the *last
evaluation*: after the last round, clients measure its result on their test sets, and send tallies in place of updates.
"""

import secrets
from collections.abc import Mapping

from edgetrain import keys
from edgetrain.common.at_once import map_at_once
from edgetrain.contracts import (
    ClosedRound,
    Cohort,
    EvaluatedRound,
    InviteDevicesRequest,
    ModelPointer,
    OpenRound,
    Receipt,
    Refusal,
    RoundRequest,
    RunRecord,
    StoredFile,
    TicketRow,
)
from edgetrain.contracts.trainers import contents_of
from edgetrain.errors import ObjectNotFound, TransientError
from edgetrain.federated import invitations
from edgetrain.federated.masking.formats import choose_round_format
from edgetrain.federated.protocol.features import THRESHOLDS
from edgetrain.federated.protocol.terms import make_round_terms
from edgetrain.server.rounds.followed_thresholds import apply_threshold_change, read_threshold_change
from edgetrain.server.rounds.participants.base import CollectedUpdates, choose_concurrency, judge_receipt
from edgetrain.server.rounds.participants.measuring import wants_histogram
from edgetrain.server.rounds.shared import RoundStores, read_spec
from edgetrain.storage.base import ObjectStore, open_current, read_record, sha256_of

SECRET_BYTES = 32


def read_tickets(stores: RoundStores, request: RoundRequest, counted: int) -> list[TicketRow]:
    """Return the tickets of a round or of the last evaluation, of which `counted` are known to have a receipt.

    Raises:
        TransientError: a receipt is missing.
            A query may run between the two writes of the transaction that counts an update.
    """
    rows = stores.tickets.tickets(request.run_id, request.round)
    # The last evaluation has the number of the last round, so the rows include the tickets of both.
    tickets = [row for row in rows if row.is_evaluation == request.is_last]
    found = sum(ticket.receipt is not None for ticket in tickets)
    if found < counted:
        sent = "tallies" if request.is_last else "updates"
        raise TransientError(
            f"round {request.round} counted {counted} {sent} of devices, but {found} receipts were read"
        )
    return tickets


def collect_tickets(
    stores: RoundStores, cohort: Cohort, checked: Mapping[str, Receipt], counted: int = 0
) -> CollectedUpdates:
    """Return a receipt or a refusal for each of the round's tickets, except for those of clients that dropped out.

    Receipts in `checked` are not checked again. At least `counted` tickets are known to have a receipt.
    """
    tickets = read_tickets(stores, RoundRequest(run_id=cohort.run_id, round=cohort.round), counted)

    def judge(ticket: TicketRow) -> Receipt | Refusal | None:
        return (
            # `judge_receipt` compares a receipt with the stored update. The None means that a remote client has no
            # entry in the cohort.
            ticket.refusal if ticket.receipt is None else judge_receipt(stores, cohort, None, ticket.receipt, checked)
        )

    verdicts = map_at_once(judge, tickets, choose_concurrency(stores))
    # A ticket in the state GIVEN has neither an update nor a refusal. Sites are left out, because `Sites.collect`
    # refuses each silent one by name.
    unanswered = tuple(ticket for ticket in tickets if ticket.state == "GIVEN" and ticket.kind != "site")
    return CollectedUpdates(
        tuple(verdict for verdict in verdicts if verdict is not None), tickets=len(tickets), unanswered=unanswered
    )


def find_final_round(stores: RoundStores, run: RunRecord, last: int) -> int:
    """Return the round whose model clients get in the evaluation after round `last`.

    Sites get that of an earlier round if the run has already gone back to it.
    """
    if not run.may_go_back or not run.input.sites:
        return last
    decline = read_record(stores.runs, keys.evaluated_round(run.run_id, last), EvaluatedRound).decline
    return last if decline is None else decline.round


def build_open_round(
    stores: RoundStores, run: RunRecord, request: InviteDevicesRequest, available: int, now: float
) -> OpenRound:
    """Return the round as remote clients get it: its terms, its files and its deadline. Nothing is stored.

    `available` is the estimated number of clients that could join.
    For the final evaluation, the weights are the round's result.
    """
    cohort = _read_cohort(stores, run, request.round, now)
    model = cohort.base
    # Clients measure the model that they get, with the thresholds with which the cloud has evaluated it.
    measured_round = request.round if request.is_last else request.round - 1
    run = apply_threshold_change(run, read_threshold_change(stores.runs, run, measured_round))
    # A run that only evaluates a version has no closed round, and measures its base.
    if request.is_last and not run.input.is_evaluation:
        final = find_final_round(stores, run, request.round)
        model = read_record(stores.runs, keys.closed_round(run.run_id, final), ClosedRound).next
    run_input = run.input
    seats = invitations.count_seats(run.input)
    # `code` identifies the file of a strategy that the user has written. A *trainer* is a task's own training code,
    # which takes the place of the compiled program and may come with further files.
    code = None if run.client.strategy is None else run.client.strategy.code
    program = keys.PROGRAM_FILE if run.trainer is None else keys.TRAINER_FILE
    trainer = None if run.trainer is None else read_spec(stores, run.task, run.program_id).trainer

    def describe_cached(key: str) -> StoredFile:
        if key not in stores.program_files:
            stores.program_files[key] = describe_stored_file(stores.models, key)
        return stores.program_files[key]

    return OpenRound(
        **make_round_terms(run, cohort).terms(),
        # The ids of the round's tickets are derived from this secret.
        secret=secrets.token_hex(SECRET_BYTES),
        # With this token, the API lets Step Functions continue once the `goal`, a number of updates, is reached.
        task_token=request.task_token,
        goal=run_input.device_goal or run_input.devices,
        # There may be more seats than the goal, because some devices drop out. `share` is the fraction of the available
        # clients that may join at once.
        seats=seats,
        share=invitations.compute_invited_share(seats, available),
        opened_at=now,
        deadline=now + run_input.device_wait_seconds,
        program=describe_cached(keys.program_file(run.task, run.program_id, program)),
        spec=describe_cached(keys.program_file(run.task, run.program_id, keys.SPEC_FILE)),
        files=tuple(
            StoredFile(key=keys.trainer_file(run.task, file.sha256), sha256=file.sha256, size=file.size)
            for file in contents_of(trainer).values()
        ),
        strategy=None if code is None else describe_cached(keys.strategy_file(code)),
        weights=describe_stored_file(stores.runs, model.key, model.sha256),
        device_rounds=get_max_device_rounds(run),
        # Only measuring needs a client that applies the model's thresholds, so a round of training does not require it.
        # A feature is something that a client has to support in order to join.
        program_features=tuple(name for name in run.program_features if request.is_last or name != THRESHOLDS),
        has_thresholds=THRESHOLDS in run.program_features,
        wants_histogram=request.is_last and wants_histogram(run, read_spec(stores, run.task, run.program_id)),
    )


def _read_cohort(stores: RoundStores, run: RunRecord, number: int, now: float) -> Cohort:
    """Read a round's cohort. A run that only evaluates a version has stored none, and gets a cohort without clients."""
    if not run.input.is_evaluation:
        return read_record(stores.runs, keys.cohort(run.run_id, number), Cohort)
    base = ModelPointer(key=keys.global_model(run.run_id, 0), sha256=run.initial_sha256)
    return Cohort(
        run_id=run.run_id,
        round=number,
        clients=(),
        base=base,
        number_format=choose_round_format(run, (), None),
        started_at=now,
    )


def get_max_device_rounds(run: RunRecord) -> int | None:
    """Return the most rounds of the run that one device may join, if there is a limit."""
    return None if run.input.privacy is None else run.input.privacy.device_rounds


def describe_stored_file(store: ObjectStore, key: str, sha256: str = "") -> StoredFile:
    """Return an object's key, size and SHA-256.

    The checksum is computed if it is neither given nor known to S3 (multipart uploads).
    """
    stored = store.find(key)
    if stored is None:
        raise ObjectNotFound(f"{key} does not exist")
    checksum = sha256 or stored.sha256 or sha256_of(open_current(store, stored))
    return StoredFile(key=key, sha256=checksum, size=stored.size)
