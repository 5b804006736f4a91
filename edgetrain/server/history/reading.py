"""Collect a run's facts from RunsBucket, DataBucket, ModelsBucket and the state table.

Each step of a round leaves a small JSON record: the cohort that was selected, the sealed list of updates, the closed
round and its evaluation. This module joins them into the classes of `facts.py`. Models and updates are not read.

The result is not redacted. Pass it through `redaction.py` before it is shown.

Reports, the API's routes for runs and the Python API read runs through this module. The terms:

- A run's *record* (`RunRecord`) is its `run.json` in RunsBucket, with its input and settings. Its *row* in the state
  table has its status and its progress.
- A round is *closed* once its next model is stored. Its `closed.json` lists the updates that counted, and the refused
  ones.
- A client is *remote* if it is a device, a browser or a site, and not one of the operator's functions. Names with
  `device` here include all three.
- An *evaluation* is a run without rounds, which only measures a version. Its results are stored under the number
  `EVALUATION_ROUND`.
- *Quality* is a model's detailed results, such as those by class.
"""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from functools import partial
from typing import Protocol

from edgetrain import keys
from edgetrain.aws.function_memory import FunctionMemory
from edgetrain.common.at_once import map_at_once
from edgetrain.contracts import (
    ClosedRound,
    Cohort,
    EvaluatedRound,
    Receipt,
    Refusal,
    ReportedRound,
    RunRecord,
    RunRow,
    SealedRound,
    TaskSpec,
    UpdateEntry,
)
from edgetrain.contracts.coefficients import Coefficients
from edgetrain.contracts.evaluations import EVALUATION_ROUND, Evaluation
from edgetrain.contracts.pauses import skip_pauses
from edgetrain.contracts.results import RunQuality
from edgetrain.contracts.round_metrics import locate_results
from edgetrain.contracts.rounds import is_remote
from edgetrain.errors import ObjectNotFound
from edgetrain.federated.schedules import get_client_rate
from edgetrain.models.evaluation.evaluations import describe_run_evaluation
from edgetrain.models.scoring.coefficients import mention_test
from edgetrain.server.history.facts import Participation, RoundFacts, RunFacts, TicketOutcomes
from edgetrain.server.history.rounds import ROUNDS_AT_ONCE, RunHistory, read_rounds
from edgetrain.server.state.fleet.tickets import TicketStore
from edgetrain.server.state.run_history import RunState, read_index_of, read_round_choice, read_run_record
from edgetrain.server.state.state_table import StateTable
from edgetrain.storage.base import ObjectStore, find_record, read_digested, read_record


class RunRecordStores(Protocol):
    """The stores with a run's records."""

    @property
    def data(self) -> ObjectStore: ...
    @property
    def runs(self) -> ObjectStore: ...
    @property
    def models(self) -> ObjectStore: ...
    @property
    def state_table(self) -> StateTable: ...
    @property
    def tickets(self) -> TicketStore: ...


@dataclass(frozen=True)
class _ReadRound:
    """A round's facts, with its records that list single clients.

    The records can be large, so callers add them to their totals and keep only `facts`.
    """

    facts: RoundFacts
    cohort: Cohort
    closed: ClosedRound
    #: By client, the receipts of the updates that counted.
    receipts: Mapping[str, Receipt]
    sealed: SealedRound | None


def read_facts(stores: RunRecordStores, run_id: str) -> RunFacts:
    """Collect all facts for a report. The run's status is the state table's.

    Raises:
        RunNotFound: there is no such run.
        ObjectNotFound: its record, its data's index or its program's task.json is missing.
    """
    row = stores.state_table.run(run_id)
    record = read_run_record(stores.runs, run_id)
    history = RunHistory(stores.runs, stores.state_table, stores.tickets)
    participation: dict[str, Participation] = {}
    rounds = list[RoundFacts]()
    tickets = TicketOutcomes()
    # `row.rounds` is the most rounds that there can be. The reading stops at the first one that is not closed.
    for read in read_rounds(row.rounds, partial(_read_round, stores, history, record)):
        rounds.append(read.facts)
        _add_participation(participation, read)
        # A private run gets no totals of its tickets.
        if read.sealed is not None and record.input.privacy is None:
            tickets.add(read.sealed)
    spec_key = keys.program_file(record.task, record.program_id, keys.SPEC_FILE)
    spec = read_record(stores.models, spec_key, TaskSpec)
    manifest = keys.MANIFEST_FILE
    # Set if the run has chosen the round whose model is published.
    best = read_round_choice(stores.runs, record, row) if row.status == "SUCCEEDED" else None
    last = find_record(stores.runs, keys.evaluated_round(run_id, len(rounds)), EvaluatedRound) if rounds else None
    thresholds_since = None if last is None else last.thresholds_since
    published = locate_results(len(rounds) if best is None else best.round, thresholds_since)
    evaluated = None
    if spec.is_standalone and not spec.is_regression and row.rounds_done:  # only trees have an importance of columns
        evaluated = find_record(
            stores.runs, keys.evaluated_round(run_id, best.round if best else row.rounds_done), EvaluatedRound
        )
    return RunFacts(
        row=row,
        status=row.status,
        error=row.error,
        cause=row.cause,
        record=record,
        spec=spec.as_trained(record.client),
        data=read_index_of(stores.data, record),
        rounds=tuple(rounds),
        open_round=history.in_progress(run_id, len(rounds) + 1, devices=record.input.devices > 0),
        participation=participation,
        tickets=tickets,
        head_sha256=_read_head_sha256(stores.runs, run_id, len(rounds)),
        manifest_key=None if row.model_version is None else keys.model_file(row.task, row.model_version, manifest),
        quality=read_quality(stores.runs, run_id, EVALUATION_ROUND if record.input.is_evaluation else published),
        choice=best,
        thresholds_since=thresholds_since,
        importance=None if evaluated is None else evaluated.importance,
        coefficients=read_coefficients(stores.runs, record, row, is_tested=any(one.metrics for one in rounds)),
        evaluation=read_evaluation(stores.runs, record, spec),
    )


def read_current_facts(stores: RunRecordStores, state: RunState) -> RunFacts:
    """Collect a run's facts, with the status from `state` in place of the state table's.

    The state table does not know that a run was stopped. This raises the same errors as `read_facts`.
    """
    return replace(read_facts(stores, state.row.run_id), status=state.status, error=state.error, cause=state.cause)


def read_quality(runs: ObjectStore, run_id: str, rounds: int) -> RunQuality | None:
    """Return the results of the model of a run that has ended after this many rounds, or None."""
    return find_record(runs, keys.round_quality(run_id, rounds), RunQuality) if rounds else None


def read_coefficients(runs: ObjectStore, run: RunRecord, row: RunRow, *, is_tested: bool) -> Coefficients | None:
    """Return the table of the regression that a run has published, or None. `is_tested` says that it has metrics."""
    if not run.is_regression or row.model_version is None:
        return None
    last = find_record(runs, keys.evaluated_round(run.run_id, row.rounds_done), EvaluatedRound)
    if last is None or last.coefficients is None:
        return None
    return mention_test(last.coefficients, is_tested=is_tested, has_sites=bool(run.input.sites))


def read_evaluation(runs: ObjectStore, run: RunRecord, spec: TaskSpec) -> Evaluation | None:
    """Return the results of a run without rounds; None for other runs, and before it has any."""
    if not run.input.is_evaluation:
        return None
    reported = find_record(runs, keys.reported_round(run.run_id, EVALUATION_ROUND), ReportedRound)
    if reported is None:
        return None
    return describe_run_evaluation(run, spec, reported, read_quality(runs, run.run_id, EVALUATION_ROUND))


def read_last_rounds(stores: RunRecordStores, run_id: str, most: int) -> tuple[RunRecord, list[RoundFacts]]:
    """Return a run's record and its last closed rounds, at most `most`.

    Raises:
        RunNotFound: there is no such run.
        ObjectNotFound: its record is missing.
    """
    done = stores.state_table.run(run_id).rounds_done
    record = read_run_record(stores.runs, run_id)
    history = RunHistory(stores.runs, stores.state_table, stores.tickets)
    numbers = range(max(1, done - most + 1), done + 1)
    rounds = map_at_once(partial(_read_round, stores, history, record), numbers, ROUNDS_AT_ONCE)
    return record, [read.facts for read in rounds if read is not None]


def read_round(stores: RunRecordStores, record: RunRecord, number: int) -> RoundFacts | None:
    """Return a closed round, or None."""
    read = _read_round(stores, RunHistory(stores.runs, stores.state_table, stores.tickets), record, number)
    return None if read is None else read.facts


def _read_round(stores: RunRecordStores, history: RunHistory, record: RunRecord, number: int) -> _ReadRound | None:
    """Read the records of one round. Return None if it is not closed."""
    finished = history.closed(record.run_id, number)
    if finished is None:
        return None
    closed = finished.closed
    cohort = history.cohort(record.run_id, number)
    sealed = find_record(stores.runs, keys.sealed_round(record.run_id, number), SealedRound)
    # A sealed update may still be refused afterwards, so only the receipts of those in `closed.json` are kept.
    accepted = {entry.client for entry in closed.updates}
    receipts = {
        receipt.client: receipt for receipt in (sealed.accepted if sealed else ()) if receipt.client in accepted
    }
    facts = RoundFacts(
        **vars(finished.summary),
        # The cohort has the clients that functions train. Each other client that was asked has a ticket.
        clients=len(cohort.clients) + (sealed.tickets if sealed else 0),
        accepted=len(closed.updates),
        client_rate=get_client_rate(record, cohort),
        tiles=len(sealed.tiles) if sealed else 1,
        state_arrays=len(closed.state),
        client_seconds=sum(receipt.seconds or 0.0 for receipt in receipts.values()),
        update_bytes=sum(receipt.size for receipt in sealed.accepted) if sealed else None,
        started_at=skip_pauses(closed.started_at, finished.pauses),
        sealed_at=skip_pauses(sealed.sealed_at, finished.pauses) if sealed else None,
        closed_at=skip_pauses(closed.closed_at, finished.pauses),
        evaluated_at=finished.evaluated_at,
        device_seconds=sum(receipt.seconds or 0.0 for receipt in receipts.values() if is_remote(receipt.kind)),
        tallies=sum(receipt.can_measure for receipt in receipts.values()),
        architecture=sealed.architecture if sealed else "x86_64",
        memory=FunctionMemory(sealed.client_mb, sealed.server_mb) if sealed else FunctionMemory(),
        woken_again=tuple(outcome.site for outcome in sealed.sites if outcome.wakes > 1) if sealed else (),
    )
    return _ReadRound(facts, cohort, closed, receipts, sealed)


def _add_participation(participation: dict[str, Participation], round_: _ReadRound) -> None:
    """Add one round to each client's totals."""
    entries: list[UpdateEntry | Refusal] = [*round_.closed.updates, *round_.closed.refused]
    # The cohort lists only the clients that functions train. Any other counts as drawn if it has sent an update.
    devices = {entry.client for entry in entries if is_remote(entry.kind)}
    for client in (*(member.client for member in round_.cohort.clients), *devices):
        participation.setdefault(client, Participation()).drawn += 1
    for entry in round_.closed.updates:
        totals = participation.setdefault(entry.client, Participation())
        totals.accepted += 1
        totals.examples += entry.num_examples
        receipt = round_.receipts.get(entry.client)
        if receipt is not None:
            totals.seconds += receipt.seconds or 0.0
    for refusal in round_.closed.refused:
        participation.setdefault(refusal.client, Participation()).refused += 1


def _read_head_sha256(runs: ObjectStore, run_id: str, rounds: int) -> str | None:
    """Return the SHA-256 of the last round's `closed.json`, or None if there is no such record.

    Each `closed.json` has the checksum of the one before it. So this *head* of the chain covers all of the run's
    rounds.
    """
    try:
        return read_digested(runs, keys.closed_round(run_id, rounds), ClosedRound)[1] if rounds else None
    except ObjectNotFound:
        return None
