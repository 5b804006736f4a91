"""`edgetrain models`: list, show, download, verify and promote published models."""

from enum import StrEnum
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from edgetrain.cli import console, scores
from edgetrain.cli.application import give_up
from edgetrain.cli.cloud import federation
from edgetrain.cli.commands import import_pretrained, promote, rollout
from edgetrain.cli.groups import new_group
from edgetrain.cli.options import Cloud, CloudName, DataDir, Json, TaskArgument, VersionOption
from edgetrain.errors import DataInvalid, TaskNotFound

if TYPE_CHECKING:
    from edgetrain.sdk.model_documents import VerifiedFile


class Format(StrEnum):
    """File format of a download."""

    FILES = "files"
    KERAS = "keras"
    ONNX = "onnx"


group = new_group("List, show, download, verify and promote models.")


@group.command("list")
def list_(
    *,
    task: Annotated[str | None, typer.Option(help="Only models of this task.", show_default=False)] = None,
    cloud: Cloud = CloudName.LOCAL,
    data_dir: DataDir = None,
    as_json: Json = False,
) -> None:
    """List published versions by task, newest first."""
    from edgetrain.sdk.model_documents import ModelsDocument, ModelVersion
    from edgetrain.sdk.models import list_models

    versions = tuple(ModelVersion.of(manifest) for manifest in list_models(federation(cloud, data_dir, task), task))
    if as_json:
        console.emit(ModelsDocument(models=versions))
        return
    if not versions:
        console.note(
            "No models are published yet: train one with `edgetrain federate --task digits`, or register the pretrained detector with "
            "`edgetrain models import-pretrained`."
        )
        return
    rows = [
        (
            version.task,
            version.version,
            version.created_at,
            scores.listed(version.metrics),
            version.lineage.get("run_id") or version.lineage.get("source"),
        )
        for version in versions
    ]
    console.table(("task", "version", "published", "scores", "from"), rows, right=("version",))


@group.command()
def show(
    task: TaskArgument,
    *,
    version: VersionOption = None,
    cloud: Cloud = CloudName.LOCAL,
    data_dir: DataDir = None,
    as_json: Json = False,
) -> None:
    """Show a version: its metrics, its origin and its files."""
    from edgetrain.sdk.model_documents import ModelVersion
    from edgetrain.sdk.models import find_model

    document = ModelVersion.of(find_model(federation(cloud, data_dir, task), task, version))
    if as_json:
        console.emit(document)
        return
    facts = [
        ("model", f"{document.task} version {document.version}"),
        ("published", document.created_at),
        *((name, scores.decimal(value)) for name, value in document.metrics.items()),
        *document.lineage.items(),
    ]
    console.table(("", ""), facts)
    console.table(("file", "bytes", "SHA-256"), [(f.name, f.size, f.sha256) for f in document.files], right=("bytes",))


@group.command()
def download(
    task: TaskArgument,
    *,
    version: VersionOption = None,
    out: Annotated[
        Path | None, typer.Option(help="Output folder (default: models/TASK/VERSION).", show_default=False)
    ] = None,
    format_: Annotated[
        Format,
        typer.Option(
            "--format",
            help="`keras`: add model.keras, for `keras.models.load_model`. `onnx`: add model.onnx, for ONNX runtimes.",
        ),
    ] = Format.FILES,
    cloud: Cloud = CloudName.LOCAL,
    data_dir: DataDir = None,
    as_json: Json = False,
) -> None:
    """Download a version, and check every file against the manifest."""
    from edgetrain.sdk.model_documents import DownloadDocument
    from edgetrain.sdk.models import download_model, find_model
    from edgetrain.tasks.registry import name_of

    deployed = federation(cloud, data_dir, task)
    manifest = find_model(deployed, name_of(task), version)
    folder = download_model(deployed, manifest, out or Path("models", manifest.task, str(manifest.version)))
    if format_ is not Format.FILES:
        _add_file(task, folder, format_)
    if as_json:
        console.emit(
            DownloadDocument(
                task=manifest.task, version=manifest.version, folder=str(folder.absolute()), files=manifest.files
            )
        )
        return
    console.result(f"{manifest.task} version {manifest.version} is in {folder}")


@group.command()
def verify(
    task: TaskArgument,
    *,
    version: VersionOption = None,
    cloud: Cloud = CloudName.LOCAL,
    data_dir: DataDir = None,
    as_json: Json = False,
) -> None:
    """Check the stored files of a version against its manifest. Exits with code 1 if a file differs."""
    from edgetrain.sdk.model_documents import VerifyDocument
    from edgetrain.sdk.models import find_model, verify_model

    deployed = federation(cloud, data_dir, task)
    manifest = find_model(deployed, task, version)
    files = verify_model(deployed, manifest)
    wrong = [file for file in files if not file.intact]
    if as_json:
        console.emit(VerifyDocument(task=manifest.task, version=manifest.version, intact=not wrong, files=files))
    else:
        rows = [(file.name, file.stored_size, file.stored_sha256, _verdict(file)) for file in files]
        console.table(("file", "bytes", "SHA-256", "verdict"), rows, right=("bytes",))
    if wrong:
        names = ", ".join(file.key for file in wrong)
        raise give_up(DataInvalid(f"{names}: the stored file does not match the manifest"))


group.command("import-pretrained")(import_pretrained.import_pretrained)
group.command()(promote.promote)
group.command()(rollout.rollout)
group.command()(rollout.rollback)


def _add_file(task: str, folder: Path, wanted: Format) -> None:
    """Write model.keras or model.onnx to a downloaded version, unless a training job has published the file."""
    path = folder / f"model.{wanted.value}"
    if wanted is Format.KERAS and path.is_file():
        return
    from edgetrain import keys
    from edgetrain.contracts import TaskSpec
    from edgetrain.federated.weights import decode
    from edgetrain.tasks.registry import get_task

    try:
        known = get_task(task)
    except TaskNotFound as error:
        raise TaskNotFound(f"{error}; for a task of your own, give its file") from error
    from edgetrain.tasks.silence import quiet

    with quiet():
        from edgetrain.tasks.keras_files import save_keras, save_onnx

    spec = TaskSpec.model_validate_json((folder / keys.SPEC_FILE).read_bytes())
    save = save_keras if wanted is Format.KERAS else save_onnx
    save(known, spec, decode((folder / keys.WEIGHTS_FILE).read_bytes()), path)


def _verdict(file: "VerifiedFile") -> str:
    if file.intact:
        return "intact"
    return "missing" if file.stored_sha256 is None else "differs"
