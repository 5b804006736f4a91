"""`edgetrain tasks`: list, show, create, update and build tasks, and show their state.

Only `build` and `state` use a deployment. The other commands work on a task's Python file, or on a built-in task.

The commands' docstrings are their help. The group turns the parameter `as_json` into `--json`, and `deployment` and
`cloud` into the options that choose a cloud (`edgetrain.cli.groups`). The two decorators `with_...` expand `options`
into many options for data. Every start of the program imports this module, so slow imports are inside the functions.

A *trainer* is a task's own training code. A *learner* computes a model, such as trees, from sums over the examples.
"""

import shlex
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Final

import typer

from edgetrain.cli import console
from edgetrain.cli.groups import new_group
from edgetrain.cli.option_tables import with_data_options, with_describing_options
from edgetrain.cli.options import CloudName, TaskOrFileArgument
from edgetrain.common.whole_files import is_stream
from edgetrain.datasets.command_words import format_options
from edgetrain.datasets.formats import find_format
from edgetrain.datasets.options import DataOptions
from edgetrain.errors import CloudNotRunning, NotDeployed, TaskInvalid, UsageError
from edgetrain.tasks.pretrained.table import TEXT, describe_choices, list_networks

if TYPE_CHECKING:
    from edgetrain.documents.general import TaskDocument
    from edgetrain.sdk.deployment import Deployment
    from edgetrain.tasks.base import Task

#: Engine of a task's first model on this machine -> its description.
ENGINES: Final = {
    "native": "native C code (LiteRT in browsers)",
    "litert": "LiteRT",
    "trainer": "the task's own code, in simulations, on devices and at sites",
    "trees": "boosted trees from sums, in simulations, functions, devices and sites",
    "regression": "a regression from sums, in simulations, functions, devices and sites",
    None: "unknown until the program is built: edgetrain tasks build",
}
#: The data options whose values `tasks update` writes into the task's file, so that an import no longer needs them.
WRITTEN_TO_TASK: Final = (
    "ignore_column",
    "keep_column",
    "text_column",
    "classes",
    "bounds",
    "categories",
    "statistics_epsilon",
)

group = new_group("List, show, create, update and build tasks, and show their state.")


@group.command("list")
def list_(*, as_json: bool) -> None:
    """List the built-in tasks and those of installed packages."""
    from edgetrain.documents.general import TasksDocument
    from edgetrain.tasks.registry import get_task, task_names

    valid = []
    for name in task_names():
        try:
            valid.append(describe(get_task(name)))
        except TaskInvalid as error:  # an invalid task in an installed package does not hide the others
            console.note(f"Skipped an invalid task: {error}.")
    documents = tuple(valid)
    if as_json:
        console.emit(TasksDocument(tasks=documents))
        return
    rows = [(task.name, task.title, ", ".join(task.models), len(task.labels)) for task in documents]
    console.table(("task", "title", "models", "labels"), rows, right=("labels",))


@group.command()
def show(
    task: TaskOrFileArgument,
    *,
    model: Annotated[
        str | None, typer.Option(help="The model whose settings are shown.", show_default="the first")
    ] = None,
    as_json: bool,
) -> None:
    """Show a task: its examples, labels and models, and each training setting with its origin."""
    from edgetrain.inputs.declarations import find_settings
    from edgetrain.models.runtime.engines import engine_of
    from edgetrain.server.reports import numbers
    from edgetrain.tasks.compiler.building import chosen_model, described
    from edgetrain.tasks.registry import load_task

    # `described` returns the task with the settings that its model was compiled with, and its `task.json`. `describe`,
    # below, makes the printed document.
    chosen = load_task(task, console.note)
    chosen = chosen.with_model(chosen_model(chosen, model))
    chosen, spec = described(chosen, model, console.note)
    document = describe(chosen)
    # A built-in task is not compiled just to be shown, so `spec` is None unless the program is cached. The same holds
    # without Keras. A *standalone* model is no network, and `constants` is the number of frozen parameters.
    if spec is None:
        document = document.model_copy(update={"engine": None})
    elif spec.trainer is not None:
        document = document.model_copy(
            update={"engine": "trainer", "sent": spec.parameters, "frozen": spec.constants or None}
        )
    elif spec.is_standalone:
        document = document.model_copy(update={"engine": "regression" if spec.is_regression else "trees"})
    else:
        document = document.model_copy(update={"engine": engine_of(spec)})
    if as_json:
        console.emit(document)
        return
    # This is None unless the task chooses its model by the user's images.
    model_for_real_data = chosen.model_for(is_generated=False)
    by_data = f" (your images decide the default; this table shows {document.models[0]}, and --model another)"
    rows = [
        ("task", document.name),
        ("title", document.title),
        ("example shape", " x ".join(map(str, document.example_shape)) or "whatever the task's read returns"),
        ("labels", ", ".join(document.labels) or "none"),
        (
            "models",
            ", ".join(document.models) + (" (the first is the default)" if model_for_real_data is None else by_data),
        ),
        ("training engine", ENGINES[document.engine]),
    ]
    if (declared := find_settings(chosen)) is not None:
        rows.insert(2, ("input", declared.describe()))
    # A learner's sums are int64, and a network's parameters float32.
    if spec is not None and spec.learner is not None:
        rows.append(("update size", f"{spec.learner.sums:,} sums (at most {numbers.size(8 * spec.learner.sums)})"))
    elif document.sent is not None:
        rows.append(("update size", f"{document.sent:,} parameters ({numbers.size(4 * document.sent)})"))
    if document.frozen:
        rows.append(("not sent", f"{document.frozen:,} parameters of frozen layers"))
    # `tunable` has a trainer's own settings. Their names keep their underscores, because `--set` takes them that way.
    tunable = chosen.client.tunable or {}
    settings = [
        (setting.name if setting.name in tunable else setting.name.replace("_", " "), setting.value, setting.origin)
        for setting in document.settings
    ]
    console.table(("", "value", "from"), [*((*row, "") for row in rows), *settings])


@group.command()
def state(
    task: Annotated[str | None, typer.Argument(help="A task's name or file.", show_default="all tasks")] = None,
    *,
    as_json: bool,
    deployment: "Deployment",
) -> None:
    """Show what is live, what devices run, what is running, what needs a person, and the next step."""
    from edgetrain.cli.display.task_state import print_details, print_table

    states = deployment.state(task)
    if as_json:
        console.emit(states)
    elif task is not None:
        print_details(states.tasks[0])
    elif states.tasks:
        print_table(states.tasks)
    else:
        console.note("The deployment has no task yet: `edgetrain tasks build FILE.py` adds one.")


@group.command("hash")
def hash_(
    file: Annotated[Path, typer.Argument(metavar="FILE", help="The trainer's main file.", show_default=False)],
) -> None:
    """Print the hash by which a device or a site allows a trainer's code. The file is not executed.

    The hash covers the modules of its folder that it imports, and its `files`.
    For a single file it is what `sha256sum` prints.
    """
    from edgetrain.tasks.files.trainer_file import code_of

    code = code_of(file.expanduser())
    console.result(code.sha256)
    console.note(f"It covers {code.listing}.")


@group.command()
@with_describing_options
def new(
    name: Annotated[
        str, typer.Argument(metavar="NAME", help="The task's name: letters, digits, - and _.", show_default=False)
    ],
    *,
    sample: Annotated[
        Path | None,
        typer.Option(
            metavar="FILE|DIR",
            help="A few examples like the owners': a table, a log, arrays, sounds, or images with classes or boxes.",
            show_default=False,
        ),
    ] = None,
    public: Annotated[
        bool,
        typer.Option(
            "--public", help="Declare that the sample is public or made up, so that private runs accept the task."
        ),
    ] = False,
    out: Annotated[
        Path | None, typer.Option(metavar="FILE", help="Output file (default: NAME.py).", show_default=False)
    ] = None,
    full: Annotated[
        bool,
        typer.Option("--full", help="Write a class with all settings of a task, not only a function for the model."),
    ] = False,
    images: Annotated[
        bool,
        typer.Option("--images", help="Write a classifier of images with these --classes, on a pretrained network."),
    ] = False,
    kind: Annotated[
        str | None,
        typer.Option(
            "--input",
            metavar="KIND",
            help="Write a task for this kind of input, such as audio or logs.",
            show_default=False,
        ),
    ] = None,
    options: DataOptions,
    model: Annotated[
        str | None,
        typer.Option(
            help=f"For a task {describe_choices()}; for tables: trees, regression or network.",
            show_default="the one that suits the data",
        ),
    ] = None,
    as_json: bool,
) -> None:
    """Create the file of a new task.

    For data that stay at devices or sites, give a small `--sample`, or describe them by options alone.
    Without either, the file defines a small working classifier for rows of numbers, for you to edit.
    Existing files are not overwritten.
    """
    from edgetrain.documents.general import NewTaskDocument
    from edgetrain.tasks.files.new_task import note_hidden_module, write_task

    _check_new_options(kind, options, model, has_sample=sample is not None or public, images=images, full=full)
    # Any of these describes data, from which the task is generated. Otherwise a template is written for the user to
    # edit.
    is_generated = any((sample, public, images, kind is not None, model is not None, options.given()))
    if is_generated:
        from edgetrain.sdk.tasks.creating import new_task

        # `given` returns the names of the options that the user has set.
        data_options = {option: getattr(options, option) for option in options.given()}
        kind = "images" if images else kind
        file = new_task(
            name, sample=sample, public=public, model=model, input=kind, out=out, progress=console, **data_options
        )
    else:
        file = write_task(name, out, full=full)
        note_hidden_module(file, console.note)  # warns if the file has the name of a module that Python could import
    if as_json:
        console.emit(NewTaskDocument(task=name, file=str(file)))
        return
    # `--out` may name a stream such as standard output, which must get only the source. No file exists to advise on.
    if is_stream(file):
        return
    console.result(str(file))
    task = shlex.quote(str(file))
    console.note(f"To continue in the web console, upload the task with `edgetrain tasks build {task}`.")
    if is_generated:
        console.note(
            f"Next: `edgetrain devices enrol {name} --count N --task {task}` for devices, or "
            f"`edgetrain sites invite NAME --task {task} --server` for a site."
        )
        return
    console.note(
        f"The task works without changes. Next: `edgetrain data import --task {task}`, or add --csv DIR for "
        "your own data."
    )


def _check_new_options(
    kind: str | None, options: DataOptions, model: str | None, *, has_sample: bool, images: bool, full: bool
) -> None:
    """Refuse options of `tasks new` that ask for different kinds of task."""
    from edgetrain.inputs.registry import choose_kind

    if kind is not None and (images or full):
        raise UsageError("--input is given with --images or --full: expected only one of them")
    if has_sample and full:
        raise UsageError("--full is given with --sample or --public: expected only one of them")
    if has_sample or kind is not None:
        return
    if images:
        if full or {*options.given()} - {"classes"}:
            raise UsageError(
                "--images is given with --full or with options for tables: expected only --classes and --model"
            )
        return
    # Without a sample or `--input`, the options decide which kind of input a CSV file would be, such as tables or logs.
    for_tables = (None, "trees", "regression", "network", *list_networks(TEXT))
    if choose_kind("csv", options.given()).name == "tables" and model not in for_tables:
        raise UsageError(
            "--model chooses a network for images: expected --images, too; or trees, regression or network for tables"
        )
    if full and (options.given() or model is not None):
        raise UsageError("--full is given with options for tables: expected one of them")


@group.command()
@with_data_options
def update(
    task: TaskOrFileArgument,
    *,
    options: DataOptions,
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Show the changes without writing them.")] = False,
    as_json: bool,
) -> None:
    """Add new classes, categories and columns to a generated task, and keep your edits.

    Takes the data options of an import. Columns that no table has, and those of --ignore-column, are removed. Without
    data, and for a task from public values, it adds only what --classes, --categories, --bounds and --text-column name.
    """
    from edgetrain.sdk.tasks.updating import update_task

    document = update_task(task, data=options, dry_run=dry_run, progress=console)
    if as_json:
        console.emit(document)
        return
    for line in document.diff.splitlines() or [f"{document.file} is up to date"]:
        console.result(line)
    if not document.written:
        return
    # If the options name no data, no complete command for the import can be suggested.
    if options.files is None and find_format(options) is None:
        step = f"import the data again, or train on sites or devices with --task {shlex.quote(document.file)}."
    else:
        # Each of these options is set to None, so that the advised command leaves it out.
        import_options = replace(options, **dict.fromkeys(WRITTEN_TO_TASK))
        step = (
            f"`edgetrain data import {shlex.join(['--task', task, *format_options(import_options, with_paths=True)])}`"
        )
        if (table := options.path("csv")) and table.is_file() and not (options.clients or options.client_column):
            step += " with --client-column NAME or --clients N"
        step += ", or simulate."
    console.note(f"Updated {document.file}. Next: {step}")


@group.command()
def build(
    task: TaskOrFileArgument,
    *,
    model: Annotated[
        str | None, typer.Option(help="The task's model to build (default: the first).", show_default=False)
    ] = None,
    out: Annotated[
        Path | None, typer.Option(help="Output folder (default: build/tasks/TASK/MODEL).", show_default=False)
    ] = None,
    classes: Annotated[
        str | None,
        typer.Option(
            metavar="A,B,...",
            help=(
                "The classes of a detector that devices or sites train without an import. "
                "The default model is then the pretrained one."
            ),
            show_default=False,
        ),
    ] = None,
    max_objects: Annotated[
        int | None, typer.Option(help="The most objects in one image of such a detector.", show_default="64")
    ] = None,
    fresh: Annotated[
        bool,
        typer.Option("--fresh", help="Replace a stored program that Edgetrain would write differently now."),
    ] = False,
    deployment: "Deployment",
    cloud: CloudName,
    as_json: bool,
) -> None:
    """Build a task's training program with TensorFlow, and upload it if a cloud is running.

    Writes `program.tflite`, the initial `weights.safetensors`, `task.json`,
    and the parts of the `model.tflite` of published versions.
    """
    from edgetrain.importing.tasks.building import build_task
    from edgetrain.tasks.registry import load_task

    try:
        document = deployment.build(task, out, model=model, classes=classes, max_objects=max_objects, fresh=fresh)
    except CloudNotRunning, NotDeployed:
        # Without an embedded cloud, the program is still built, and only the upload is left out: the first argument
        # below is None in place of the deployment.
        if cloud is CloudName.AWS:
            raise
        document = build_task(
            None,
            load_task(task, console.note),
            task,
            model=model,
            folder=out,
            note=console.note,
            classes=classes,
            max_objects=max_objects,
        )
    if as_json:
        console.emit(document)
        return
    size = document.model if document.model in ("trees", "regression") else f"{document.parameters:,} parameters"
    console.result(f"program {document.program_id} of task {document.task} ({size}) in {document.folder}")
    if document.uploaded_to is not None:
        console.result(f"uploaded to {document.uploaded_to}: new runs use it")
    else:
        console.note(f"The program was not uploaded: {document.not_uploaded}.")


def describe(task: "Task") -> "TaskDocument":
    """Describe a task without importing TensorFlow."""
    from edgetrain.documents.general import TaskDocument
    from edgetrain.operating.tasks.settings import list_settings
    from edgetrain.tasks.calls import models_of
    from edgetrain.tasks.kinds import loss_named

    # Only a task whose file defines just a model has `shapes`, with the numbers of its sent and frozen parameters. For
    # other tasks both fields are None. A trainer that `reads_own_data` declares no shape of its examples.
    shapes = getattr(task, "shapes", None)
    return TaskDocument(
        name=task.name,
        title=task.title,
        models=tuple(models_of(task)),
        labels=task.labels,
        example_shape=() if task.reads_own_data else task.x.shape,
        client=task.client,
        kind=task.kind,
        loss=loss_named(task.loss) or str(task.loss),
        metrics=task.metrics,
        sent=shapes and shapes.sent,
        frozen=shapes and shapes.frozen,
        settings=list_settings(task),
    )
