"""`edgetrain models import-pretrained`: register a saved simulation or a pretrained detector as a version.

`edgetrain.cli.groups` supplies the parameters `deployment` (the Python API for the chosen cloud) and `as_json`
(`--json`).
"""

from enum import StrEnum
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from edgetrain.cli import console
from edgetrain.cli.display.verdicts import note_verdict
from edgetrain.errors import NotDeployed, UsageError

if TYPE_CHECKING:
    from edgetrain.documents.models import PretrainedDocument
    from edgetrain.sdk.deployment import Deployment


class Model(StrEnum):
    """A pretrained detector."""

    SSD = "ssd-mobilenet-v2"
    DETR = "detr-resnet-50"


def import_pretrained(
    folder: Annotated[
        Path | None,
        typer.Argument(
            metavar="[FOLDER]", help="The folder of `simulate --save`, in place of a detector.", show_default=False
        ),
    ] = None,
    *,
    task: Annotated[
        str | None, typer.Option(help="The task that gets the folder's model.", show_default="the simulation's")
    ] = None,
    model: Annotated[
        Model | None,
        typer.Option(
            "--model",
            help=(
                "`ssd-mobilenet-v2`: 23 classes, 10 MB; it becomes version 1. `detr-resnet-50`: COCO's 80 classes, "
                "downloaded from the Hugging Face hub (167 MB); it is too large for small devices."
            ),
            show_default="ssd-mobilenet-v2",
        ),
    ] = None,
    promote: Annotated[
        bool | None,
        typer.Option(
            "--promote/--no-promote",
            help="Deploy the version to the endpoint (default: only detr-resnet-50).",
            show_default=False,
        ),
    ] = None,
    deployment: "Deployment",
    as_json: bool,
) -> None:
    """Register a saved simulation as a version of its task, or a pretrained detector as a version of task `objects`."""
    if folder is not None and model is not None:
        raise UsageError("a folder cannot be combined with --model: expected one of them")
    if folder is not None and promote:
        raise UsageError(
            "--promote is for pretrained detectors: leave it out. "
            "`edgetrain models promote` then compares the version with the live one"
        )
    # The first argument is either the folder of a saved simulation, or the name of a detector.
    document = deployment.models.import_pretrained(folder or (model or Model.SSD).value, task=task)
    if not as_json:
        note_verdict(document.verdict)
        origin = f"{document.source}, {document.licence}" if folder is None else document.source
        console.result(
            f"{document.task} version {document.version} ({origin}) "
            + ("is registered" if document.imported else "was already registered")
        )
    # Without the option, only DETR is promoted. The import has made the small detector live, if no other version was.
    if promote is None:
        promote = model is Model.DETR
    if promote:
        document = document.model_copy(update={"endpoint": _promote(deployment, document)})
    if as_json:
        console.emit(document)
        return
    if document.endpoint is not None:
        console.result(f"{document.task} version {document.version} is live on endpoint {document.endpoint}")
    if model is Model.DETR:
        _advise(document)


def _promote(deployment: "Deployment", document: "PretrainedDocument") -> str:
    """Deploy the version, and return the name of its endpoint."""
    try:
        return deployment.models.promote(document.task, document.version).endpoint
    except NotDeployed as error:
        raise NotDeployed(f"version {document.version} is registered, but {error}") from error
    except UsageError as error:
        command = f"edgetrain models promote {document.task} --version {document.version} --force"
        raise UsageError(f"{error}. It is registered. To promote it, run `{command}`") from error


def _advise(document: "PretrainedDocument") -> None:
    """Say after an import of DETR where it runs, and how to change that."""
    console.note("It is too large for small devices, which keep their version. Browsers ask before its download.")
    if document.endpoint is None:
        console.note(f"To make it live: `edgetrain models promote objects --version {document.version}`")
    else:
        console.note("To return to the small detector: `edgetrain models promote objects --version 1`")
