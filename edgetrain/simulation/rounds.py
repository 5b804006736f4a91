"""The third step of a simulation: execute the rounds with the steps of a deployed run, and report each.

`execute_run` calls the same steps as the state machine, in a loop. Two functions take the place of Lambda's parallel
invocations: `train` trains a round's clients, and `measure` evaluates a model. A *trainer* is a user's own training
code, and a *learner*, such as boosted trees, computes its model from sums.
"""

from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager

from edgetrain.common.phases import showing_time
from edgetrain.common.reporter import Reporter
from edgetrain.contracts import EvaluatedRound, PublishedModel
from edgetrain.documents.runs import RoundDocument
from edgetrain.models.evaluation.declines import Measured, list_candidates
from edgetrain.runs.records import round_document
from edgetrain.server.history.rounds import FinishedRound, RunHistory
from edgetrain.server.rounds.run_loop import execute_run
from edgetrain.server.rounds.shared import read_spec
from edgetrain.server.state.run_history import read_run_record
from edgetrain.simulation.clients import PROGRAMS, SharedStores, start_workers
from edgetrain.simulation.preparing import PreparedRun


@contextmanager
def execute_rounds(
    run: PreparedRun, processes: int | None, on_round: Callable[[RoundDocument], None] | None, reporter: Reporter
) -> Iterator[PublishedModel]:
    """Execute all rounds, and yield the published model. The workers and the progress bar end with the block.

    Args:
        run: The prepared simulation.
        processes: The most processes that train clients, or None to choose by the work.
        on_round: Called with each finished round.
        reporter: Shows the progress, and the notes of a trainer or a learner.
    """
    workspace = run.workspace
    stores = workspace.stores
    workers = start_workers(
        workspace.path,
        stores,
        processes,
        # This gets a trainer's notes, and the reasons for which clients were refused.
        reporter.note if run.task.is_trainer or run.task.learner else None,
        has_trainer=run.task.is_trainer,
        # A learner's total can be computed without single updates. They are made anyway if the user keeps the records,
        # or has chosen the run's id (ADR 98).
        needs_updates=workspace.keeps_records or run.is_named,
    )
    # The results of the rounds to which the run may go back.
    candidates: dict[int, Measured] = {}
    with workers as (train, measure), reporter.counting("rounds") as count, ExitStack() as first_round:
        if run.built.spec.token_inputs and run.built.spec.features is not None:
            first_round.enter_context(showing_time(reporter.note, "Round 1", "encoding the texts, which is done once"))

        def report_round(evaluated: EvaluatedRound) -> None:
            first_round.close()
            record = read_run_record(stores.runs, run.run_id)
            number = evaluated.closed.round
            count(number, record.input.rounds)
            if on_round is not None:
                cohort = RunHistory(stores.runs, stores.state_table, stores.tickets).cohort(run.run_id, number)
                on_round(round_document(record, cohort, FinishedRound.of(evaluated)))
            # `tidy` is None if the user keeps all records.
            if workspace.tidy is not None:
                best = [] if evaluated.best is None else [evaluated.best.round]
                if record.may_go_back:
                    candidates[number] = Measured(evaluated.metrics)
                    best = list_candidates(candidates, read_spec(stores, record.task, record.program_id).score)
                    for outdone in candidates.keys() - best:
                        del candidates[outdone]
                # This deletes the earlier rounds' models, except those that may still be published.
                workspace.tidy.after_round(run.run_id, number, best)

        # `SharedStores` gives every client the same stores, in place of a role for each. `PROGRAMS` is this process's
        # cache of the training program.
        yield execute_run(
            stores, SharedStores(stores), PROGRAMS, run.run_id, run.run_input, train, report_round, measure
        )
