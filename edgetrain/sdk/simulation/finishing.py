"""The last step of a simulation: save the model, compare it with the baselines, and save what that has added.

The model is saved first, because all that follows takes time, may be stopped with Ctrl-C, or runs the user's code.

*Baselines* are further models, such as those of each client alone or of all data pooled, that show what federating is
worth. With the option `personal`, the *local step* makes a model for each client after the rounds. A *trainer* is a
task's own training code, whose `export` writes the model in the user's format. The outcome's `facts` are what the HTML
report is made from.
"""

from collections import Counter
from dataclasses import replace
from pathlib import Path

from edgetrain.common.reporter import Reporter
from edgetrain.contracts.baselines import Baselines
from edgetrain.errors import UsageError
from edgetrain.exporting.client_folders import name_clients_folder
from edgetrain.exporting.saved_files import CHOICES_FILE
from edgetrain.models.evaluation.personal_words import describe_choices
from edgetrain.sdk.runs.results import Result, open_result
from edgetrain.sdk.simulation.notes import list_closing_notes
from edgetrain.sdk.simulation.outcome import Outcome, ReportPage, keep_client_states, make_result
from edgetrain.server.reports.baselines import list_lines
from edgetrain.server.reports.image_files import images_of
from edgetrain.simulation.baselines.measuring import FinishedRun, measure_baselines
from edgetrain.simulation.kept_files import ClaimedFolder, save_results
from edgetrain.simulation.local_step import LocalStep
from edgetrain.simulation.preparing import PreparedRun


def finish_run(
    run: PreparedRun, outcome: Outcome, claimed: ClaimedFolder | None, baselines: bool | None, reporter: Reporter
) -> tuple[Result, UsageError | KeyboardInterrupt | None]:
    """Make a simulation's result, add the baselines, and save both.

    Args:
        run: The simulation.
        outcome: What it has published.
        claimed: The folder for the model and its report, or None to keep no file.
        baselines: Whether the user wants baselines; None if the task decides.
        reporter: Receives the closing notes, and the table of baselines.

    Returns:
        The result; and the error that has kept the model from being saved, if any, for the caller to raise.
    """
    # The simulation's stores may be temporary, so the clients' own weights are moved out of them.
    outcome = keep_client_states(run, outcome)
    images = images_of(run.workspace.stores.data, outcome.facts)
    # The result refers to this object, so it gets the later page with the baselines, too.
    page = ReportPage(outcome.facts, images, run.index.notes)
    result = make_result(run, outcome, page, reporter)

    # A source writes the files to be saved, and its `clients` are the personal models among them.
    source = open_result(result)
    if outcome.local_step is not None:  # it takes time, so a failed save does not wait for its models
        source = replace(source, clients={})
    save_error = None if claimed is None else save_results(source, claimed)

    try:
        _show_closing_notes(run, outcome, result, reporter)
        measured = _measure_baselines(run, outcome, baselines, reporter) if save_error is None else None
        if measured is not None:
            # `result.baselines` reads them from this document.
            result.run = outcome.document.model_copy(update={"baselines": measured})
            page.baselines = result.baselines
    except KeyboardInterrupt:
        reporter.note("The report has no baselines, because of Ctrl-C. The run's model is complete.")
    if result.baselines is not None:
        for line in list_lines(result.baselines):
            reporter.note(line)

    if claimed is not None and save_error is None:
        _save_additions(result, outcome, claimed.path, reporter)
        # Until now, the next simulation could have replaced the folder's content.
        claimed.mark_finished()
    return result, save_error


def _show_closing_notes(run: PreparedRun, outcome: Outcome, result: Result, reporter: Reporter) -> None:
    """Show the notes about the finished run, except those that the user has seen at its start."""
    for note in list_closing_notes(result, run.task, outcome.spec, run.index):
        if note not in run.first_notes:
            reporter.note(note)


def _measure_baselines(
    run: PreparedRun, outcome: Outcome, is_asked: bool | None, reporter: Reporter
) -> Baselines | None:
    """Train and measure the baselines, or return None if there are to be none. `is_asked` is the user's choice."""
    document = outcome.document
    finished = FinishedRun(
        stores=run.workspace.stores,
        task=run.task,
        facts=outcome.facts,
        weights=outcome.weights,
        own=outcome.personal_models,
        # The published model may be that of an earlier, better round, and the baselines follow that number.
        rounds=document.model.round or len(document.rounds),
        options=run.options,
        has_owners=run.has_owners,
        is_asked=bool(is_asked),
        has_refusals=any(round_.refused for round_ in document.rounds),
    )
    return measure_baselines(finished, reporter, is_asked=is_asked)


def _save_additions(result: Result, outcome: Outcome, folder: Path, reporter: Reporter) -> None:
    """Add to the saved model what it still lacks: a trainer's export, the clients' own models, or the baselines.

    Each case saves the whole result again, which includes the baselines.
    """
    if outcome.local_step is not None:
        _save_personal_models(result, outcome, outcome.local_step, folder, reporter)
    elif outcome.exporter is not None or outcome.personal_models.clients:
        result.save(folder)
    elif result.baselines is not None:
        _save_baselines(result, folder, reporter)


def _save_baselines(result: Result, folder: Path, reporter: Reporter) -> None:
    """Replace the saved report by one with baselines. A failure is only noted, because the model is saved."""
    try:
        result.save(folder)  # not only the report, because another model may have been saved there meanwhile
    except UsageError as error:
        reporter.note(f"The report has no baselines, because {error}. The run's model is complete.")


def _save_personal_models(result: Result, outcome: Outcome, step: LocalStep, folder: Path, reporter: Reporter) -> None:
    """Make the remaining clients' models, and save all of them beside the folder that has the shared one."""
    clients = step.clients
    try:
        # Saving would make them, too, but without a progress bar.
        with reporter.counting("personal models") as count:
            for done, client in enumerate(clients, 1):
                # The local step keeps the result, so the returned weights are not needed.
                outcome.personal_models.weights(client, spec=outcome.spec, shared=outcome.weights)
                count(done, len(clients))
        result.save(folder)
    except KeyboardInterrupt:
        reporter.note(f"Only the shared model is saved, in {folder}, because of Ctrl-C.")
        return
    with_own_model = [client for client in clients if step.chosen[client].choice != "shared"]
    choices = describe_choices(Counter(chosen.choice for chosen in step.chosen.values()), with_own_model)
    reporter.note(f"{choices}. {name_clients_folder(folder) / CHOICES_FILE} lists all.")
