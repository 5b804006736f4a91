"""`edgetrain simulate`: run a federation on this machine, without a cloud.

The command only translates its options for `edgetrain.simulate`, and prints the result. Most of them are declared once
for Python and the command line, and the decorators of `edgetrain.cli.option_tables` add them here.
"""

import shlex
from contextvars import copy_context
from functools import partial
from itertools import count
from pathlib import Path
from typing import Annotated, Any, Final

import typer

from edgetrain import keys
from edgetrain.cli import console
from edgetrain.cli.advice import RUNNING
from edgetrain.cli.display.coefficients import show_coefficients
from edgetrain.cli.display.run_result import closing_words, note_privacy
from edgetrain.cli.display.simulation import SimulationProgress
from edgetrain.cli.layout import Layout
from edgetrain.cli.option_tables import InputFile, TaskName, read_input, with_data_options, with_run_options
from edgetrain.cli.options import Cores
from edgetrain.cli.repeating import format_changed
from edgetrain.common.gc_tuning import keep_for_good
from edgetrain.common.option_panels import DATA_TOPICS, FOLDERS
from edgetrain.common.whole_files import check_writable, save_file
from edgetrain.datasets.options import DataOptions
from edgetrain.errors import UsageError
from edgetrain.server.validation.run_options import RUN, RUN_TOPICS
from edgetrain.tasks.pretrained.table import describe_choices

KEEPS_NOTHING: Final = "This simulation keeps no model and no report: --save DIR keeps them."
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
    examples=(
        "edgetrain simulate --task digits --clients 20 --rounds 10 --save trial",
        "edgetrain simulate --task soil --csv stations --label-column moisture",
        "edgetrain simulate --task waste --images photos --clients 5",
    ),
    summary={
        "task": "A task's name or file, or a name for a new one.",
        "csv": "Your table, or a folder with one per client.",
        "label_column": "The column to predict.",
        "images": "Your images, in one folder per class.",
        "model": "The model, such as network for a table.",
        "clients": "Split the data over this many clients.",
        "rounds": "Number of rounds.",
        "save": "Keep the model and its report in this folder.",
    },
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
            help=f"The task's model to train. For a new task {describe_choices()}; "
            "for tables: trees, regression or network.",
            show_default="the first, or the one that suits the data",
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
    save: Annotated[
        Path | None,
        typer.Option(
            metavar="DIR",
            help="Folder for the model, history.csv and report.html (default: nothing is kept). "
            "Clients' own models go into DIR-clients.",
            show_default=False,
        ),
    ] = None,
    out: Annotated[
        Path | None,
        typer.Option(
            metavar="DIR",
            help="In place of --save: a folder that also gets the data, and all records and updates of each round.",
            show_default=False,
        ),
    ] = None,
    report_with_examples: Annotated[
        Path | None,
        typer.Option(
            metavar="FILE",
            help="Write a report that also has the worst examples and ranks the clients. Do not hand that file on.",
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
    with keep_for_good():
        from edgetrain.runs.inputs import overridden
        from edgetrain.sdk.simulation.simulate import simulate as simulate_run
        from edgetrain.simulation.baselines.advice import FORMAT_COMMAND

    document = read_input(input_file)
    # Advice shows the user's own command with some options changed. The copy still has the field `task`.
    format_command = partial(format_changed, RUNNING.get(), dict(document))
    chosen_task = _choose_task(task, document.pop("task", None))
    # The fields of `--input` become keywords of the call, and options on the command line override them.
    keywords = overridden(document, run_options)
    _check_folders(options, test=test, save=save, out=out)

    kept = save or out
    if report_with_examples is not None:
        _check_own_report(report_with_examples, save)
    progress = SimulationProgress(None if kept else KEEPS_NOTHING)
    context = copy_context()  # so that the variable is set for this simulation only
    context.run(FORMAT_COMMAND.set, format_command)
    result = context.run(
        simulate_run,
        chosen_task,
        model=model,
        data=options,
        test=test,
        save=save,
        folder=out,
        baselines=baselines,
        cores=cores,
        progress=progress,
        on_round=None if as_json else progress.show_round,
        **keywords,
    )

    if report_with_examples is not None:
        save_file(report_with_examples, result.report_with_examples.encode())
        console.note(f"Report with examples: {report_with_examples}")
    if as_json:
        console.emit(result.run)
    else:
        show_coefficients(result.run.model.coefficients)
        console.result(closing_words(result.run, is_simulated=True))
        note_privacy(result.run)
    if kept is None:
        console.note(f"Next, to keep the model: `{format_command({'save': _name_folder(result.run.model.task)})}`")
    else:
        if out is not None:
            copying = f"edgetrain models download {shlex.quote(str(out))} --out {_name_folder(result.run.model.task)}"
            console.note(f"{out} has the clients' data. To hand on only the model: `{copying}`")
        _note_saved(kept, has_coefficients=result.run.model.coefficients is not None)


def _choose_task(option: str | None, in_input: object) -> str:
    """Return the value of `--task`, or else the field `task` of `--input`. Raise `UsageError` if both are missing."""
    if option:
        return option
    if isinstance(in_input, str):
        return in_input
    raise UsageError("the task is missing: expected --task, or --input FILE with a field `task`")


def _check_folders(options: DataOptions, *, test: Path | None, save: Path | None, out: Path | None) -> None:
    """Refuse wrong combinations of the folders that the command has under other names or rules than Python."""
    if save is not None and out is not None:
        raise UsageError("--save cannot be combined with --out, which keeps the same and more: expected one of them")
    if options.files is None and test is not None:
        raise UsageError("--test is for a trainer with `read`: expected --data, too; or --public-test for a file")


def _check_own_report(file: Path, save: Path | None) -> None:
    """Refuse a file for the report with examples that cannot be written, or would be handed on with the model."""
    if save is not None and file.resolve().is_relative_to(save.resolve()):
        raise UsageError(
            f"--report-with-examples is in {save}, which is meant to be handed on: expected a file outside that folder"
        )
    check_writable(file)


def _note_saved(folder: Path, *, has_coefficients: bool) -> None:
    """Name the report in a saved model's folder, and the command that uses the model."""
    console.note(f"Report: {folder / 'report.html'}")
    if has_coefficients:
        console.note(f"Coefficients: {folder / keys.COEFFICIENTS_FILE}")
    quoted = shlex.quote(str(folder))
    # A trainer that exports no model leaves only weights, which can still be evaluated.
    can_predict = any(folder.rglob(keys.MODEL_FILE)) or (folder / keys.ONNX_SPEC_FILE).exists()
    if can_predict:
        console.note(f"Next: `edgetrain predict {quoted} NEW_DATA`")
    else:
        console.note(f"Next: `edgetrain evaluate {quoted} --data NEW_DATA`")


def _name_folder(task: str) -> str:
    """Return the name of a folder that does not exist yet."""
    names = (f"{task}-model-{number}" if number > 1 else f"{task}-model" for number in count(1))
    return next(name for name in names if not Path(name).exists())
