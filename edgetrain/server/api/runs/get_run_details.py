"""`GET /runs/{run}/details`: return a run's settings, its cost, and a link to its report.

A run's *record* is its object in S3, which never changes. Its *row* in the state table has its progress. The *verdict*
says in words how good the run's model is. The *lineage* in a version's manifest says how the version was made, for
example from which round. Only administrators get what concerns single clients or examples.
"""

import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import lru_cache, partial
from typing import Final

from edgetrain import keys
from edgetrain.contracts import Manifest, RunRecord, RunRow, TaskSpec
from edgetrain.contracts.evaluations import Evaluation
from edgetrain.contracts.single_examples import drop_examples
from edgetrain.contracts.verdicts import Verdict
from edgetrain.errors import RequestRefused
from edgetrain.ids import is_id, run_id_from
from edgetrain.models.evaluation.score_notes import describe_choice
from edgetrain.models.evaluation.subgroup_tables import tabulate_subgroups
from edgetrain.models.evaluation.verdicts import verdict_on
from edgetrain.server.api.callers import is_admin
from edgetrain.server.api.http import Request, Response, fresh, parameters, shown
from edgetrain.server.api.ports import Uploads
from edgetrain.server.api.runs.messages import ReportLink, RunCost, RunDetails
from edgetrain.server.api.runs.report_links import link_to
from edgetrain.server.api.runs.watched_rounds import AT_ONCE, READING_SECONDS
from edgetrain.server.history.facts import CountedRound
from edgetrain.server.history.reading import RunRecordStores, read_evaluation, read_quality, read_round
from edgetrain.server.history.redaction import redact_round
from edgetrain.server.reports import prices
from edgetrain.server.reports.costs import lines_of
from edgetrain.server.state.run_history import find_row, first_row
from edgetrain.storage.base import find_record, read_record

#: Number of runs whose rounds a warm function remembers.
REMEMBERED: Final = 16


class RunCosts:
    """Computes the costs of runs, and remembers the rounds that it has read.

    Finished rounds never change, so each is read once. A long run cannot be read within one request: each request
    continues where the previous one stopped.
    """

    def __init__(self, stores: RunRecordStores, clock: Callable[[], float] = time.time) -> None:
        self._stores = stores
        self._clock = clock
        # For each run, by id and time of creation, a list that starts empty and to which `of` appends.
        self._counted: Callable[[str, str], list[CountedRound]] = lru_cache(REMEMBERED)(lambda *_: [])

    def of(self, run: RunRecord, done: int, model_bytes: int) -> RunCost:
        """Return the cost of a run's first `done` rounds as in its report, or of as many as there was time to read.

        `model_bytes` is the size of the model that is exchanged with a client. Rounds are read `AT_ONCE` at a time, for
        about `READING_SECONDS`. The result states how many rounds it covers.
        """
        counted = self._counted(run.run_id, run.created_at)
        began = self._clock()
        with ThreadPoolExecutor(AT_ONCE) as pool:
            while len(counted) < done and self._clock() - began < READING_SECONDS:
                numbers = range(len(counted) + 1, min(len(counted) + AT_ONCE, done) + 1)
                read = list(pool.map(partial(read_round, self._stores, run), numbers))
                for round_ in read:
                    if round_ is None:
                        break
                    # As in the report, a private run's round is stripped of what its epsilon does not cover.
                    counted.append(redact_round(run, round_))
                if None in read:  # its records were deleted
                    break
        dollars = sum(line.dollars for line in lines_of(counted, run.input, model_bytes))
        return RunCost(dollars=round(dollars, 6), rounds=len(counted), prices_of=prices.DATE)


def get_run_details(
    stores: RunRecordStores, reports: Uploads, costs: RunCosts, now: Callable[[], float], request: Request
) -> Response:
    """Return a run's details.

    The cost of a private run depends on which clients were drawn. So only administrators get it, who may also read its
    report.

    Raises:
        RequestRefused: there is no such run, or it has no record yet.
    """
    # The route has no query parameters, so this only refuses any that were sent.
    parameters(request)
    run_id = request.path["run"]
    admin = is_admin(request)
    run = find_record(stores.runs, keys.run_record(run_id), RunRecord) if is_id(run_id) else None
    if run is None:
        raise RequestRefused(f"there is no run {shown(run_id)} that has started", code="run_not_found")
    row = find_row(stores.state_table, run_id) or first_row(run)  # StartRun writes the row after the record
    spec = read_record(stores.models, keys.program_file(run.task, run.program_id, keys.SPEC_FILE), TaskSpec)
    # The record has the number of rounds with which the run began, and the row has the current one.
    run_input = run.input.model_copy(update={"rounds": row.rounds})
    # Only a run without rounds has an evaluation: its measurement of an existing version.
    evaluation = read_evaluation(stores.runs, run, spec)
    subgroups = evaluation.subgroups if evaluation is not None and admin else None
    model_bytes = spec.exchanged(run.client).model_bytes
    return fresh(
        RunDetails(
            run_id=run_id,
            task=run.task,
            title=spec.title,
            # `cohorts` lists the clients of each round, and `sites` has the sites' names.
            input=run_input.model_dump(mode="json", exclude={"cohorts"} if admin else {"cohorts", "sites"}),
            client=run.client,
            trainer_settings=spec.select_trainer_settings(run.client),
            site_count=len(run_input.sites),
            cost=costs.of(run, row.rounds_done, model_bytes) if admin or run_input.privacy is None else None,
            report=_link(reports, row, now()) if admin else None,
            verdict=_verdict(stores, row, is_admin=admin)
            if evaluation is None
            else _hide_sites(evaluation, is_admin=admin),
            subgroups=None if subgroups is None else tabulate_subgroups(subgroups),
        )
    )


def _verdict(stores: RunRecordStores, row: RunRow, *, is_admin: bool) -> Verdict | None:
    """Return the verdict of the run's version. Administrators also get its results by client and single answers."""
    if row.model_version is None:
        return None
    key = keys.model_file(row.task, row.model_version, keys.MANIFEST_FILE)
    manifest = read_record(stores.models, key, Manifest)
    results_round = manifest.lineage.locate_results(row.rounds_done)
    stored_quality = read_quality(stores.runs, row.run_id, results_round) if is_admin else None
    verdict = verdict_on(manifest, None if stored_quality is None else stored_quality.quality)
    # There is a choice if the run has not simply published its last round. A remark then says so.
    choice = manifest.lineage.find_choice(row.rounds_done)
    if verdict is None or choice is None:
        return verdict
    return verdict.model_copy(update={"remarks": (*verdict.remarks, *describe_choice(choice))})


def _hide_sites(evaluation: Evaluation, *, is_admin: bool) -> Verdict:
    """Return the verdict of a run without rounds. Only administrators get single answers and the names of clients."""
    remarks = (*evaluation.verdict.remarks, *(f"{note}." for note in evaluation.notes))
    verdict = evaluation.verdict if is_admin else drop_examples(evaluation.verdict)
    return verdict.model_copy(update={"remarks": remarks if is_admin else ()})


def _link(reports: Uploads, row: RunRow, now: float) -> ReportLink | None:
    """Return a link to the report of the run's latest execution, or None if that has not written one yet."""
    # Each execution of a run writes its own report. The execution's name is the last part of its ARN.
    key = keys.run_report(row.run_id, run_id_from(row.execution_arn.rsplit(":", 1)[-1]))
    return None if reports.find(key) is None else link_to(reports, key, now)
