"""`edgetrain runs`: list, show, follow, stop and resume runs.

Each command calls the Python API and prints the result. Its docstring is its help text. `new_group` gives two
parameters a meaning: `as_json` becomes the option `--json`, and `deployment` receives the Python API of the cloud that
`--cloud`, `--stack` and `--data-dir` choose. Every start of the command line imports this module, so the API's modules
are imported only inside the functions that need them.

`console.result` prints to standard output, `console.note` to standard error, and `console.emit` prints a JSON document.
A `RunDocument` is a run as `--json` prints it. The model's *verdict* is a few sentences that say how good it is.
"""

from typing import TYPE_CHECKING, Annotated

import typer

from edgetrain.cli import console
from edgetrain.cli.display.coefficients import show_coefficients
from edgetrain.cli.display.following import follow_started
from edgetrain.cli.display.rounds import absence_remarks, cells_of, columns_of, means_remarks
from edgetrain.cli.display.run_result import measured_words, note_privacy, personal_words, spent_privacy
from edgetrain.cli.display.verdicts import note_verdict, show_evaluation
from edgetrain.cli.groups import new_group
from edgetrain.cli.options import RunArgument
from edgetrain.errors import RunNotFound, UsageError

if TYPE_CHECKING:
    from edgetrain.documents.runs import RunDocument
    from edgetrain.sdk.deployment import Deployment

group = new_group("List, show, follow, stop and resume runs.")


@group.command("list")
def list_(*, deployment: "Deployment", as_json: bool) -> None:
    """List all runs, newest first."""
    from edgetrain.documents.runs import RunsDocument

    runs = tuple(deployment.runs())
    if as_json:
        console.emit(RunsDocument(runs=runs))
        return
    if not runs:
        console.note("There are no runs yet: start one with `edgetrain federate --task digits`.")
        return
    rows = [
        (
            run.run_id,
            run.task,
            f"{run.status}, deleted" if run.deleted_at else run.status,
            f"{run.rounds_done}/{run.rounds}",
            run.model_version,
            run.error,
        )
        for run in runs
    ]
    console.table(("run", "task", "status", "rounds", "version", "error"), rows, right=("rounds", "version"))


@group.command()
def show(run: RunArgument, *, deployment: "Deployment", as_json: bool) -> None:
    """Show a run: its input, rounds, refused updates and model."""
    document = deployment.run(run).read()
    if as_json:
        console.emit(document)
    else:
        _show(document)


@group.command()
def follow(run: RunArgument, *, deployment: "Deployment", as_json: bool) -> None:
    """Follow a run until it ends. Ctrl-C stops following; the run continues."""
    follow_started(deployment.run(run), as_json=as_json)


@group.command()
def stop(run: RunArgument, *, deployment: "Deployment", as_json: bool) -> None:
    """Stop a run. It keeps its finished rounds and can be resumed."""
    running = deployment.run(run)
    # `stop` returns False only for a run that has succeeded. For one that has failed or was stopped, it raises.
    if not running.stop():
        raise UsageError(f"run {run!r} is not running: its status is SUCCEEDED")
    if as_json:
        try:
            console.emit(running.read())
        except RunNotFound:  # it was stopped before it stored anything
            console.emit({"run_id": run, "execution_arn": running.execution_arn, "status": "ABORTED"})
        return
    console.result(f"run {run} is stopped")
    console.note(f"Resume it with `edgetrain runs resume {run}`.")


@group.command()
def resume(
    run: RunArgument,
    *,
    rounds: Annotated[
        int | None,
        typer.Option(min=1, help="Total number of rounds of the run.", show_default="as it was started"),
    ] = None,
    no_masks: Annotated[
        bool,
        typer.Option(
            "--no-secure-aggregation", help="Let a learner's run that began without masks continue on devices or sites."
        ),
    ] = False,
    deployment: "Deployment",
    as_json: bool,
) -> None:
    """Resume a run after its last finished step, and follow it until it ends.

    The run keeps its input. If it is still running, the command follows it;
    if it is complete, the command prints the result, or trains more rounds with a larger `--rounds`.
    """
    resumed = deployment.run(run).resume(rounds, secure_aggregation=False if no_masks else None)
    follow_started(resumed, as_json=as_json)


def _show(document: "RunDocument") -> None:
    """Print a run for people: a table of facts, notes, a table of rounds, the verdict, and the refused updates."""
    from edgetrain.server.reports.work import describe_trainer_settings

    run_input = document.input
    # A *trainer* is a user's own training code. A *learner*, such as boosted trees, takes the place of a strategy, and
    # reports its name and settings in the same field as a trainer does.
    has_learner = "learner" in (document.trainer_settings or {})
    # These facts are shown only for a run that trains. A resumed run may have more rounds than its input names.
    rounds = [
        ("rounds", f"{len(document.rounds)} of {max(len(document.rounds), run_input.rounds)}"),
        ("clients per round", f"{run_input.clients_per_round}, at least {run_input.quorum}"),
        ("settings" if has_learner else "trainer's settings", describe_trainer_settings(document.trainer_settings)),
    ]
    facts = [
        ("run", document.run_id),
        ("status", document.status),
        ("error", document.error),
        ("cause", document.cause),
        ("task", run_input.task),
        ("started", document.created_at),
        ("deleted", document.deleted_at),
        # An evaluation is a run without rounds, which only measures an existing version.
        *([("measures", f"version {run_input.base_version}")] if run_input.is_evaluation else rounds),
        ("sites", ", ".join(run_input.sites) or None),
        ("strategy", None if run_input.is_evaluation or has_learner else run_input.strategy.name),
        ("local layers", ", ".join(run_input.local_layers) or None),
        ("own models", personal_words(document)),
        ("privacy", spent_privacy(document)),
        ("model", None if document.model.version is None else f"version {document.model.version}"),
        ("execution", document.execution_arn),
    ]
    console.table(("", ""), [fact for fact in facts if fact[1] is not None])
    # Each note applies only to some runs: what was carried over from the base version of a task that has changed, what
    # the sites have required of the run, and whether a learner's sums are masked.
    for sentence in document.carried:
        console.note(sentence)
    if document.site_needs is not None:
        for sentence in document.site_needs.sentences():
            console.note(sentence)
    if document.masks_note is not None:
        console.note(document.masks_note)
    note_privacy(document)
    if document.rounds:
        columns = columns_of(document.rounds)
        console.table(columns, [cells_of(round_, columns) for round_ in document.rounds], right=columns)
    # Below the table: which columns are means over clients, which devices have missed rounds, and on how many examples
    # devices have measured the model.
    for remark in (*means_remarks(document.rounds), *absence_remarks(document.rounds)):
        console.result(remark)
    if (measured := measured_words(document)) is not None:
        console.note(measured)
    show_coefficients(document.model.coefficients)
    note_verdict(document.model.verdict)
    if document.evaluation is not None:
        show_evaluation(document.evaluation)
    refused = [
        (round_.round, refusal.client, refusal.error, refusal.message)
        for round_ in document.rounds
        for refusal in round_.refused
    ]
    if refused:
        console.table(("round", "refused", "error", "why"), refused, right=("round",))
