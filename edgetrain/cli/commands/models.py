"""`edgetrain models`: list, show, download, verify and promote published models.

The group's other commands have their own modules, and are registered at the end of this one. A version's *lineage* is
the part of its manifest that records where it came from.
"""

from enum import StrEnum
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from edgetrain.cli import console
from edgetrain.cli.application import give_up
from edgetrain.cli.commands import choose_thresholds, import_pretrained, promote, rollout
from edgetrain.cli.display import int8, scores
from edgetrain.cli.display.coefficients import show_coefficients
from edgetrain.cli.display.verdicts import note_trades, note_verdict
from edgetrain.cli.groups import new_group
from edgetrain.cli.options import (
    ModelArgument,
    TaskArgument,
    VersionArgument,
    VersionOption,
    is_model_folder,
    naming_missing_folder,
)
from edgetrain.common.text.paths import from_home
from edgetrain.common.text.printable import printable
from edgetrain.errors import DataInvalid, UsageError

if TYPE_CHECKING:
    from edgetrain.contracts import Lineage
    from edgetrain.documents.models import ModelVersion, VerifiedFile
    from edgetrain.sdk.deployment import Deployment


class Format(StrEnum):
    """File format of a download."""

    FILES = "files"
    KERAS = "keras"
    ONNX = "onnx"
    INT8 = "int8"


group = new_group(
    "List, show, download and verify published models, and choose where they run.\n\n"
    "`promote` changes the version that the endpoint serves. "
    "`rollout` and `rollback` change the version that devices run."
)


@group.command("list")
def list_(
    *,
    task: Annotated[str | None, typer.Option(help="Only models of this task.", show_default=False)] = None,
    deployment: "Deployment",
    as_json: bool,
) -> None:
    """List published versions by task, newest first."""
    from edgetrain.contracts import Lineage
    from edgetrain.documents.models import ModelsDocument

    versions = tuple(deployment.models.list(task))
    if as_json:
        console.emit(ModelsDocument(models=versions))
        return
    if not versions:
        console.note(
            "No models are published yet: train one with `edgetrain federate --task digits`, "
            "or register the pretrained detector with `edgetrain models import-pretrained`."
        )
        return
    lineages = (Lineage.model_validate(version.lineage) for version in versions)
    rows = [
        (
            version.task,
            version.version,
            version.created_at,
            scores.listed(version.metrics, lineage.metrics_deviation, version.client_means),
            _name_origin(lineage),
            _describe_state(version),
        )
        for version, lineage in zip(versions, lineages, strict=True)
    ]
    console.table(("task", "version", "published", "scores", "from", ""), rows, right=("version",))


def _name_origin(lineage: "Lineage") -> str | None:
    """Return where a version came from, for the column `from`: another version, a simulation, a run or a source."""
    if lineage.weights_of is not None:
        return f"version {lineage.weights_of}, with other thresholds"
    if lineage.simulation is not None:
        return f"simulation {lineage.simulation}"
    return lineage.run_id or lineage.source


def _describe_state(version: "ModelVersion") -> str:
    if version.deleted_at:
        return "deleted"
    states = []
    if version.is_live:
        states.append("live")
    if version.verdict and version.verdict.is_poor:
        states.append("poor")
    return ", ".join(states)


def _lineage_value(name: str, value: object) -> object:
    """Format one entry of a version's lineage for the table of `models show`."""
    if name == "metrics_deviation":
        return f"{value:.4f}, the noise in the metrics"
    if name == "cohort_epsilon":
        return f"{value:.3g}, for those who know who was drawn"
    if name in ("thresholds", "task_thresholds") and isinstance(value, dict):
        return ", ".join(f"{printable(label)}={threshold:g}" for label, threshold in value.items()) or "none"
    return f"{value:.3g}" if name in ("epsilon", "example_epsilon") else value


@group.command()
def show(
    task: TaskArgument,
    *,
    version: VersionOption = None,
    deployment: "Deployment",
    as_json: bool,
) -> None:
    """Show a version: its metrics, its origin, its files, and how it does in use."""
    from edgetrain.contracts.metrics import heading_of
    from edgetrain.federated.fleet.drift_words import BLIND_SPOT

    document = deployment.models.show(task, version)
    if as_json:
        console.emit(document)
        return
    facts: list[tuple[str, object]] = [
        ("model", f"{document.task} version {document.version}"),
        ("published", document.created_at),
    ]
    if document.takes:
        facts.append(("takes", document.takes))
    if document.deleted_at:
        facts.append(("deleted", document.deleted_at))
    for name, score in document.metrics.items():
        facts.append((heading_of(name, document.client_means), scores.decimal(score)))
    # These entries of the lineage get no row of their own. The privacy and the verdict are printed below the table.
    unlisted = ("privacy", "example_uses", "quality", "assessment", "private_results", "client_means", "solved_layer")
    for name, value in document.lineage.items():
        if name not in unlisted:
            facts.append((name, _lineage_value(name, value)))
    console.table(("", ""), facts)
    if document.privacy:
        console.table(
            ("privacy of", "state", "why"),
            [(condition.name, condition.state, condition.why) for condition in document.privacy],
        )
    console.table(
        ("file", "bytes", "SHA-256"), [(file.name, file.size, file.sha256) for file in document.files], right=("bytes",)
    )
    show_coefficients(document.coefficients)
    note_verdict(document.verdict)
    note_trades(document.verdict)
    if document.monitoring is not None:
        console.result(" ".join(printable(document.monitoring.summary).split()))
        if document.monitoring.drift:
            console.note(
                f"{BLIND_SPOT}. "
                f"`edgetrain schedule {document.task} --rounds 0 --every 7d --monthly-dollars 1` repeats one."
            )


@group.command("accept-drift")
def accept_drift(
    task: TaskArgument,
    *,
    device: Annotated[
        str | None, typer.Option(metavar="NAME", help="Only that of this device.", show_default=False)
    ] = None,
    deployment: "Deployment",
) -> None:
    """Accept a harmless, lasting change of a task's input, and end its alarm. The next days become the usual ones."""
    deployment.models.accept_drift(task, device=device)
    console.result(
        f"The counts of {device or 'all devices and the endpoint'} are deleted. The next days become the usual ones."
    )


@group.command()
def download(
    model: ModelArgument,
    *,
    version: VersionOption = None,
    out: Annotated[
        Path | None,
        typer.Option(
            help="Output folder (default: models/TASK/VERSION, or the saved folder itself).", show_default=False
        ),
    ] = None,
    format_: Annotated[
        Format,
        typer.Option(
            "--format",
            help="`keras`: add model.keras, for `keras.models.load_model`. `onnx`: add model.onnx, for ONNX runtimes. "
            "`int8`: a detector whose model.tflite computes only with integers, for accelerators.",
        ),
    ] = Format.FILES,
    columns: Annotated[
        bool, typer.Option("--columns", help="With onnx: one input for each column of a table, in place of `input`.")
    ] = False,
    task: Annotated[
        str | None,
        typer.Option(
            metavar="FILE", help="For a saved folder with own layers or a trainer: the task's file.", show_default=False
        ),
    ] = None,
    pictures: Annotated[
        Path | None,
        typer.Option(
            metavar="DIR",
            help="Calibrate int8 on this folder's images, and measure it if they have boxes.",
            show_default="the task's data",
        ),
    ] = None,
    client: Annotated[
        str | None, typer.Option(help="Download this client's own model of a personalised run.", show_default=False)
    ] = None,
    deployment: "Deployment",
    as_json: bool,
) -> None:
    """Download a version, or give a saved folder another format without a cloud.
    Every file is checked against the manifest.

    A task with its own trainer also gets state_dict.safetensors.
    Give the trainer's file, and its export writes the subfolder export.
    """
    if _names_saved_folder(model):
        from edgetrain.sdk.models.converting import export

        if version is not None or client is not None:
            raise UsageError(
                f"--version and --client are for a task, and {model} is a folder: "
                "leave them out, or name the client's own folder, such as DIR-clients/CLIENT"
            )
        document = export(
            model, out, format=format_.value, columns=columns, images=pictures, task=task, progress=console
        )
    elif task is not None:
        raise UsageError(f"--task is for a saved folder, and {model} is a task: give the task's file in its place")
    else:
        with naming_missing_folder(model):
            document = deployment.models.download(
                model, out, version=version, format=format_.value, client=client, pictures=pictures, columns=columns
            )
    if as_json:
        console.emit(document)
        return
    place = Path(document.folder)
    if place.is_relative_to(Path.cwd()):
        place = place.relative_to(Path.cwd())
    console.result(f"{document.task} version {document.version} is in {out or place}")
    if document.int8 is not None:
        int8.show(document.int8)


def _names_saved_folder(model: str) -> bool:
    """Return whether a `ModelArgument` names a saved folder, and not a task.

    If a folder has the name of a task and contains a download of that task, the name still means the task.
    """
    from edgetrain.exporting.saved_files import enter_job_folder, read_task_name

    if not is_model_folder(model):
        return False
    return "/" in model or read_task_name(enter_job_folder(from_home(model))) not in (model, None)


@group.command()
def verify(
    task: TaskArgument,
    *,
    version: VersionOption = None,
    deployment: "Deployment",
    as_json: bool,
) -> None:
    """Check the stored files of a version against its manifest. Exits with code 1 if a file differs."""
    document = deployment.models.verify(task, version)
    files = document.files
    wrong = [file for file in document.files if not file.intact]
    if as_json:
        console.emit(document)
    else:
        rows = [(file.name, file.stored_size, file.stored_sha256, _verdict(file)) for file in files]
        console.table(("file", "bytes", "SHA-256", "verdict"), rows, right=("bytes",))
    if wrong:
        names = ", ".join(file.key for file in wrong)
        # `give_up` prints the error as text only, so that `--json` does not print a second document.
        raise give_up(
            DataInvalid(
                f"{names}: the stored file does not match the manifest; "
                "a deleted or replaced one can be recovered (docs/runbook.md#recover-a-deleted-object)"
            )
        )


@group.command()
def access(
    task: TaskArgument,
    version: VersionArgument,
    *,
    is_open: Annotated[
        bool | None,
        typer.Option(
            "--open/--close", help="Let everybody who can sign in download it, or only operators.", show_default=False
        ),
    ] = None,
    deployment: "Deployment",
    as_json: bool,
) -> None:
    """Show or change who may download a version through the API, as browsers do to run it.

    A version that can reveal its training data is closed until it is opened or rolled out (docs/security.md).
    """
    document = deployment.models.access(task, version, is_open=is_open)
    if as_json:
        console.emit(document)
        return
    who = "Everybody who can sign in" if document.is_open else "Only operators"
    risk = " Its weights can reveal its training data." if document.reveals_data else ""
    console.result(f"{who} may download version {document.version} of task {document.task}.{risk}")


group.command("import-pretrained")(import_pretrained.import_pretrained)
group.command("choose-thresholds")(choose_thresholds.choose_thresholds)
group.command()(promote.promote)
group.command()(rollout.rollout)
group.command()(rollout.rollback)


def _verdict(file: "VerifiedFile") -> str:
    if file.intact:
        return "intact"
    return "missing" if file.stored_sha256 is None else "differs"
