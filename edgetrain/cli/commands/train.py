"""`edgetrain train`: central training on SageMaker or on this machine.

Without `--local`, the command starts the state machine CentralTraining on the imported data, and follows it. With
`--local`, it runs the same training job's code in this process, on data that the options name.
"""

import shlex
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any, Literal

import typer

from edgetrain.cli import console
from edgetrain.cli.confirming import InterfaceOption, confirm_change
from edgetrain.cli.display import scores
from edgetrain.cli.display.verdicts import note_verdict
from edgetrain.cli.numbers import parse_version, share
from edgetrain.cli.option_tables import with_data_options
from edgetrain.cli.options import TaskOption
from edgetrain.common.application.places import make_importable, project_dir
from edgetrain.common.options import flag
from edgetrain.datasets.options import DataOptions
from edgetrain.errors import Interrupted, UsageError
from edgetrain.tasks.pretrained.table import describe_choices

if TYPE_CHECKING:
    from edgetrain.documents.general import TrainingDocument
    from edgetrain.sdk.deployment import Deployment

# The titles of two groups of options in `--help`.
WHERE = "Training job"
HOW = "Training settings"
TRAINERS_OWN = "the trainer's default"
CENTRAL = "central training does not grow trees"
TuneBackbone = Annotated[
    bool,
    typer.Option(
        "--tune-backbone", help="Also train the model's frozen layers: slower, and often better.", rich_help_panel=HOW
    ),
]


# The decorator replaces `options` by all data options, such as `--csv`. The command's group fills `deployment` and
# `as_json` from the shared options. Heavy modules are imported inside functions, so that `--help` stays quick.
@with_data_options
def train(
    *,
    task: TaskOption,
    model: Annotated[
        str | None,
        typer.Option(
            help=f"The task's model to train. For a new task {describe_choices()}.",
            show_default="the first, or the one that suits the images",
            rich_help_panel=HOW,
        ),
    ] = None,
    epochs: Annotated[
        int | None,
        typer.Option(min=1, help="Passes over the data.", show_default=TRAINERS_OWN, rich_help_panel=HOW),
    ] = None,
    learning_rate: Annotated[
        float | None, typer.Option(help="Peak learning rate.", show_default=TRAINERS_OWN, rich_help_panel=HOW)
    ] = None,
    optimizer: Annotated[
        Literal["adam", "muon"] | None,
        typer.Option(
            help="Muon needs fewer steps than Adam for most networks with convolutions.",
            show_default="adam; muon for the detectors mobilenet-large and dinov2",
            rich_help_panel=HOW,
        ),
    ] = None,
    mirror: Annotated[
        bool | None,
        typer.Option(
            "--mirror/--no-mirror",
            help="Also train on horizontally flipped images; not for text or digits.",
            show_default="only the pretrained detectors",
            rich_help_panel=HOW,
        ),
    ] = None,
    views: Annotated[
        bool | None,
        typer.Option(
            "--views/--no-views",
            help="Train a detector on new random crops, colours and mosaics in each epoch; for varied scenes.",
            show_default="only the model mobilenet-large",
            rich_help_panel=HOW,
        ),
    ] = None,
    tune_backbone: TuneBackbone = False,
    seed: Annotated[
        int | None,
        typer.Option(
            min=0,
            max=2**31 - 1,
            help="Seed for the training; with --local also for the test set and generated data.",
            show_default=False,
            rich_help_panel=HOW,
        ),
    ] = None,
    base_version: Annotated[
        int | None,
        typer.Option(
            parser=parse_version,
            metavar="N|live",
            help="Start from the weights of this version.",
            show_default=False,
            rich_help_panel=HOW,
        ),
    ] = None,
    margin: Annotated[
        float | None,
        typer.Option(
            parser=share,
            metavar="SHARE",
            help="Promote the new version if it scores at most this much below the live one.",
            show_default="0",
            rich_help_panel=HOW,
        ),
    ] = None,
    instance_type: Annotated[
        str | None,
        typer.Option(help="SageMaker instance type.", show_default="as deployed", rich_help_panel=WHERE),
    ] = None,
    spot: Annotated[
        bool,
        typer.Option("--spot", help="Use spot instances: cheaper, but they can be interrupted.", rich_help_panel=WHERE),
    ] = False,
    max_seconds: Annotated[
        int | None,
        typer.Option(
            min=60,
            help="End the training within this many seconds, and keep its best epoch.",
            show_default="4 hours",
            rich_help_panel=WHERE,
        ),
    ] = None,
    local: Annotated[
        bool,
        typer.Option(
            "--local",
            help=(
                "Train on this machine, without a cloud: on the data that the options below name, "
                "or that comes with the task."
            ),
            rich_help_panel=WHERE,
        ),
    ] = False,
    options: DataOptions,
    out: Annotated[
        Path | None,
        typer.Option(help="--local: output folder (default: build/train/TASK).", show_default=False),
    ] = None,
    detach: Annotated[bool, typer.Option("--detach", "-d", help="Start the training in the background.")] = False,
    yes: InterfaceOption = False,
    deployment: "Deployment",
    as_json: bool,
) -> None:
    """Train a task centrally, on all clients' data in one place.

    The state machine CentralTraining runs a training job, compares the model with the live version, publishes it,
    and promotes it if it scores well enough. Ctrl-C stops following; the training continues. The options for data are
    those of `data import`, and require --local: without it, the training uses the imported data.
    """
    # None means that an option was not given, so a flag that was not typed becomes None too.
    settings = {
        "model": model,
        "epochs": epochs,
        "learning_rate": learning_rate,
        "optimizer": optimizer,
        "mirror": mirror,
        "views": views,
        "tune_backbone": tune_backbone or None,
        "seed": seed,
    }
    in_the_cloud = {
        "base_version": base_version,
        "margin": margin,
        "instance_type": instance_type,
        "spot": spot or None,
        "max_seconds": max_seconds,
    }
    if local:
        conflicting = [name for name, value in in_the_cloud.items() if value is not None]
        if yes:
            conflicting.append("yes")
        if conflicting:
            raise UsageError(f"{flag(conflicting[0])} cannot be combined with --local")
        _train_here(task, options, settings, out, as_json=as_json)
        return
    if data_flags := " and ".join(map(flag, options.given())):
        raise UsageError(
            f"{data_flags} can only be used with --local: add --local to train on this machine, "
            f"or import the data first with `edgetrain data import --task {shlex.quote(task)}` and the same options, "
            "and then train without them"
        )
    if out is not None:
        raise UsageError("--out requires --local: use `edgetrain models download` for models trained on SageMaker")
    start_and_follow({"task": task, **settings, **in_the_cloud}, deployment, detach=detach, yes=yes, as_json=as_json)


def start_and_follow(
    training_input: dict[str, Any], deployment: "Deployment", *, detach: bool, yes: bool, as_json: bool
) -> None:
    """Start a central training in the deployment, wait for it, and print its result.

    Args:
        training_input: The keywords of `Deployment.train`. A value of None means the default.
        deployment: The deployment that trains.
        detach: Only print the training's id, and do not wait.
        yes: Accept a change of the model's interface without asking.
        as_json: Print a JSON document in place of sentences.

    Raises:
        Interrupted: Ctrl-C; the training continues.
    """
    from edgetrain.documents.general import StartedTrainingDocument

    # A model's interface is its input and its output. If that would differ from the live version's, `confirm` asks the
    # user.
    training = deployment.train(**training_input, confirm=partial(confirm_change, yes=yes))
    console.note(f"training {training.training_id}")
    if detach:
        if as_json:
            console.emit(
                StartedTrainingDocument(training_id=training.training_id, execution_arn=training.execution_arn)
            )
        else:
            console.result(training.training_id)
        return
    try:
        document = training.wait()
    except KeyboardInterrupt as error:
        raise Interrupted(
            f"training {training.training_id} continues: "
            f"`edgetrain trainings show {training.training_id}` shows its result"
        ) from error
    if as_json:
        console.emit(document)
        return
    _show_training(document)


def _show_training(document: "TrainingDocument") -> None:
    verb = "is live" if document.status == "PROMOTED" else "is published but not live"
    console.result(f"{document.task} version {document.version} {verb} ({scores.listed(document.metrics)})")
    console.result(str(document.why))
    console.note(f"`edgetrain report {document.training_id}` writes a report with curves and scores by class.")


def _train_here(task: str, options: DataOptions, settings: dict[str, Any], out: Path | None, *, as_json: bool) -> None:
    """Train in this process for `--local`, and print the result. Nothing is published."""
    from edgetrain.common.phases import showing_progress
    from edgetrain.contracts.learners import Standalone
    from edgetrain.datasets.sources import ClientSource
    from edgetrain.documents.general import TrainDocument
    from edgetrain.importing.tasks.growth_advice import TaskData
    from edgetrain.importing.tasks.proposals import open_or_generate_task
    from edgetrain.inputs.tables.parsed_files import keep_parsed_files
    from edgetrain.models.evaluation.verdicts import verdict_of
    from edgetrain.server.validation.learners import refuse_central_training
    from edgetrain.simulation.local_trainings import LocalVersion

    make_importable()  # `training_jobs` belongs to the application's folder, not to the installed package
    from training_jobs.local import train_locally

    with (
        # Generating a task and training it read the same tables, which are then parsed only once.
        keep_parsed_files(),
        showing_progress(console.note),
        open_or_generate_task(task, options, console, model=settings["model"], network_reason=CENTRAL) as chosen,
    ):
        name = chosen.name  # `task` may be a file
        if isinstance(chosen.learner, Standalone):  # it has no network that the job could train
            refuse_central_training(name, chosen.learner)
        data = options.data(chosen, settings["seed"] or 0, console) if options.given() else None
        # Anything else is a split of the task's own data over clients, which central training does not need.
        source = data if isinstance(data, ClientSource) else None
        if data is not None and source is None:
            console.note("--clients and --alpha have no effect: central training uses all of the task's own data.")
        folder = out or project_dir() / "build" / "train" / name
        prepare = partial(LocalVersion.prepare, note=console.note)
        result = train_locally(task, folder, source=source, progress=console.note, prepare=prepare, **settings)
    # This advises updating the task if the data have classes, categories or columns that it lacks.
    TaskData(chosen, options).note_growth(() if source is None else source.notes, console.note)
    document = TrainDocument(
        task=name,
        metrics=result.metrics,
        seconds=result.seconds,
        folder=str(result.folder),
        notes=() if source is None else tuple(source.notes),
        verdict=verdict_of(result.metrics, result.quality, is_federated=False),
    )
    if as_json:
        console.emit(document)
        return
    console.result(
        f"{name}, trained centrally: {scores.listed(document.metrics)} after {document.seconds:.0f} s; "
        f"files in {document.folder}"
    )
    note_verdict(document.verdict, by_class=True)
