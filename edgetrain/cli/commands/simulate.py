"""`edgetrain simulate`: run a federation on this machine, without a cloud."""

from contextvars import copy_context
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any, Final

import typer

from edgetrain.cli import console
from edgetrain.cli.advice import RUNNING
from edgetrain.cli.display.following import closing_words, line_of, note_privacy
from edgetrain.cli.layout import Layout
from edgetrain.cli.option_tables import InputFile, TaskName, read_input, with_data_options, with_run_options
from edgetrain.cli.options import Cores
from edgetrain.cli.repeating import format_changed
from edgetrain.datasets.options import DATA_TOPICS, FOLDERS, DataOptions
from edgetrain.errors import UsageError
from edgetrain.server.validation.run_options import RUN, RUN_TOPICS, USUAL_RUN_OPTIONS
from edgetrain.tasks.pretrained.table import describe_choices

if TYPE_CHECKING:
    from edgetrain.sdk.runs.documents import RoundDocument

#: The data options that `edgetrain.simulate` also takes next to a folder.
WITH_DATA: Final = ("test_share", "test_clients", "clients", "alpha", "label_column", "client_column", "text_column")
#: The run options that need a deployment: its devices, its sites, its published versions or its endpoint.
OF_DEPLOYMENTS: Final = (
    "devices",
    "sites",
    "min_devices",
    "max_device_examples",
    "device_metrics",
    "device_rounds",
    "device_wait_seconds",
    "base_version",
    "promote",
)


@Layout(
    usual=("task", "clients", "alpha", *USUAL_RUN_OPTIONS, "out"),
    topics=(*DATA_TOPICS, *RUN_TOPICS),
    hidden=OF_DEPLOYMENTS,
)
@with_data_options
@with_run_options()
def simulate(
    *,
    task: TaskName = None,
    model: Annotated[
        str | None,
        typer.Option(
            help=f"The task's model to train. For a new task {describe_choices()}; from --csv: trees.",
            show_default="the first, or the one that suits the images",
            rich_help_panel=RUN,
        ),
    ] = None,
    run_options: dict[str, Any],
    input_file: InputFile = None,
    test: Annotated[
        Path | None,
        typer.Option(
            metavar="DIR",
            help="For a trainer with `read`: the folder of a common test set, in place of the clients' own.",
            rich_help_panel=FOLDERS,
        ),
    ] = None,
    options: DataOptions,
    out: Annotated[
        Path | None,
        typer.Option(
            metavar="DIR",
            help="Folder for all records, updates and models, history.csv and report.html (default: nothing is kept).",
            show_default=False,
        ),
    ] = None,
    baselines: Annotated[
        bool | None,
        typer.Option(
            "--baselines/--no-baselines",
            help="Compare the run with all data in one place, each client alone, and new clients.",
            show_default="for generated tasks on tables or frozen backbones, without privacy",
            rich_help_panel=RUN,
        ),
    ] = None,
    cores: Cores = None,
    as_json: bool,
) -> None:
    """Simulate a federated run on this machine, without a cloud. Gives the same model as a deployed run."""
    from edgetrain.sdk.runs.inputs import overridden
    from edgetrain.sdk.simulation.baselines.advice import FORMAT_COMMAND
    from edgetrain.sdk.simulation.simulate import simulate as run

    document = read_input(input_file)
    context = copy_context()
    context.run(FORMAT_COMMAND.set, partial(format_changed, RUNNING.get(), dict(document)))
    named = document.pop("task", None)
    if not (task or isinstance(named, str)):
        raise UsageError("the task is missing: expected --task, or --input FILE with a field `task`")
    keywords = overridden(document, run_options)

    def show(round_: "RoundDocument") -> None:
        if not as_json:
            console.result(line_of(round_, keywords.get("rounds")))

    result = context.run(
        run,
        task or named,
        model=model,
        **_data_keywords(test, options),
        folder=out,
        baselines=baselines,
        cores=cores,
        say=console.note,
        on_round=show,
        **keywords,
    )
    if out is not None:
        console.note(f"Report: {out / 'report.html'}")
    if as_json:
        console.emit(result.run)
    else:
        console.result(closing_words(result.run))
        note_privacy(result.run)


def _data_keywords(test: Path | None, options: DataOptions) -> dict[str, Any]:
    """Return the keywords of `edgetrain.simulate` that name the data."""
    if options.files is None and test is not None:
        raise UsageError("--test is for a trainer with `read`: expected --data, too; or --public-test for a file")
    if options.files is None or not {"files", *WITH_DATA}.issuperset(options.given()):
        return {"data": options, "test": test}
    return {"data": options.files, "test": test, **{name: getattr(options, name) for name in WITH_DATA}}
