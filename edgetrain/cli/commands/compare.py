"""`edgetrain compare`: train one model centrally, centrally with large batches, and by a federation."""

import shlex
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any

import typer

from edgetrain.cli import console
from edgetrain.cli.display.following import watch_to_success
from edgetrain.cli.option_tables import with_run_options
from edgetrain.cli.options import TaskOption
from edgetrain.common.options import flag
from edgetrain.errors import Interrupted, UsageError
from edgetrain.server.validation.run_options import RUN

if TYPE_CHECKING:
    from edgetrain.documents.comparison import ComparisonDocument
    from edgetrain.sdk.deployment import Deployment

TABLE = "comparison.md"
DOCUMENT = "comparison.json"
CENTRAL = "Central training"


@with_run_options("rounds", "clients_per_round", "strategy", "seed")
def compare(
    *,
    task: TaskOption,
    run: Annotated[
        str | None,
        typer.Option(
            metavar="RUN",
            help="Use this finished run instead of starting a new one.",
            show_default=False,
            rich_help_panel=RUN,
        ),
    ] = None,
    run_options: dict[str, Any],
    large_batch: Annotated[
        int,
        typer.Option(
            metavar="K",
            help="Multiply the clients' batch size and learning rate by K for large-batch training.",
            rich_help_panel=CENTRAL,
        ),
    ] = 4,
    warm_up_epochs: Annotated[
        float, typer.Option(help="Epochs over which the large-batch learning rate ramps up.", rich_help_panel=CENTRAL)
    ] = 5.0,
    central_epochs: Annotated[
        float | None,
        typer.Option(
            help="Epochs of central training.", show_default="the same as the federated run", rich_help_panel=CENTRAL
        ),
    ] = None,
    instance: Annotated[
        str,
        typer.Option(
            help="SageMaker instance type for the cost estimate of central training.", rich_help_panel=CENTRAL
        ),
    ] = "ml.m5.large",
    out: Annotated[
        Path | None,
        typer.Option(
            help="Folder for the plot, the table and the JSON document (default: build/compare/TASK).",
            show_default=False,
        ),
    ] = None,
    force: Annotated[
        bool, typer.Option("--force", help="Also use a private --run. Its versions have no epsilon afterwards.")
    ] = False,
    # `cli/groups.py` turns these two into shared options, such as `--cloud` and `--json`, and passes their values.
    deployment: "Deployment",
    as_json: bool,
) -> None:
    """Compare federated and central training of one model: score, time, data transfer and cost.

    Starts a federated run on the imported data, or uses a finished one. Then trains the same model from the same
    initial weights on all clients' examples in one place, once with the clients' batch size and once with a larger one.
    """
    from edgetrain.common.whole_folders import check_folder
    from edgetrain.simulation.comparing import Settings
    from edgetrain.tasks.registry import find_task_file, get_task, read_task_name

    Settings(large_batch, warm_up_epochs, instance, central_epochs)  # refuses invalid ones before a run starts
    file = find_task_file(task)
    name = get_task(task).name if file is None else read_task_name(str(file))
    folder = out or Path("build", "compare", name)
    check_folder(folder)  # before the run, so that its results are not lost to a folder that cannot be written
    if run is None:
        run = run_federation(deployment, task, name, run_options)
    else:
        _check_run(deployment, name, run, run_options)
    document = deployment.compare(
        run,
        large_batch=large_batch,
        warm_up_epochs=warm_up_epochs,
        central_epochs=central_epochs,
        instance=instance,
        force=force,
    )
    table = keep(document, folder)
    if as_json:
        console.emit(document)
    else:
        console.result(table.rstrip())
        console.note(f"The plot, the table and all figures are in {folder}/.")


def run_federation(deployment: "Deployment", task: str, name: str, run_options: dict[str, Any]) -> str:
    """Start a run, wait until it succeeds, and return its id.

    Raises:
        Interrupted: Ctrl-C; the run continues.
        EdgetrainError: the run did not succeed; the class is the run's own typed error.
    """
    started = deployment.federate(task, require_enrolled=True, **run_options)
    try:
        watch_to_success(started, console.stderr())
    except KeyboardInterrupt as error:
        raise Interrupted(
            f"run {started.run_id} continues: "
            f"compare it later with `edgetrain compare --task {shlex.quote(name)} --run {started.run_id}`"
        ) from error
    return started.run_id


def _check_run(deployment: "Deployment", task: str, run_id: str, run_options: dict[str, Any]) -> None:
    """Check that a run exists and trained this task.

    Raises:
        RunNotFound: the run does not exist.
        UsageError: it trained another task, or there are options for a new run as well.
    """
    if run_options:
        raise UsageError(f"--run uses a finished run: it cannot be combined with {' or '.join(map(flag, run_options))}")
    trained = deployment.run(run_id).read().input.task
    if trained != task:
        raise UsageError(f"run {run_id!r} trained task {trained}: expected a run of task {task}")


def keep(document: "ComparisonDocument", folder: Path) -> str:
    """Write the plot, the table and the document into `folder`, and return the table."""
    from edgetrain.cli.display.comparison_image import draw_comparison
    from edgetrain.cli.display.comparison_table import markdown
    from edgetrain.common.whole_files import write_files
    from edgetrain.common.whole_folders import update_folder

    table = markdown(document)
    with update_folder(folder) as update:
        write_files(update.staged, {TABLE: table.encode(), DOCUMENT: console.as_json(document).encode()})
        draw_comparison(document, update.staged)
    return table
