"""`edgetrain web`: build, publish, share, serve and remove the web app.

The web app is a set of static files in an S3 bucket, usually behind CloudFront. The commands here call `deployment.web`
of the Python API (`edgetrain/sdk/cloud/web.py`) and print the result. `share` is defined in `share.py`.

The group from `new_group` fills two parameters by their names: `deployment` is the Python API of the cloud that
`--cloud`, `--stack` and `--data-dir` choose, and `as_json` is `--json`. A command's docstring is its help text.
"""

from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from edgetrain.cli import console
from edgetrain.cli.commands import share
from edgetrain.cli.groups import new_group
from edgetrain.cli.interrupts import signals_interrupt
from edgetrain.common.application.places import application_dir
from edgetrain.deployment.web_bundle import DIST, WEB
from edgetrain.errors import UsageError

if TYPE_CHECKING:
    from edgetrain.documents.general import PublishedDocument
    from edgetrain.sdk.deployment import Deployment

group = new_group("Build, publish, share, serve and remove the web app.")


@group.command()
def publish(
    *,
    dist: Annotated[
        Path | None,
        typer.Option(help="Publish this folder with a built web app.", file_okay=False, show_default=False),
    ] = None,
    build: Annotated[bool, typer.Option("--build/--no-build", help="Build web/ first if its sources changed.")] = True,
    deployment: "Deployment",
    as_json: bool,
) -> None:
    """Build the web app and publish it with its settings.

    Uploads changed files, the page last, and invalidates CloudFront's cache.
    Replaced files are kept for a week, for pages that are still open.
    """
    # Without a folder, `publish` builds the app if its sources changed. So `--no-build` passes the existing build.
    if dist is None and not build:
        dist = _find_built_app()
    _show_published(deployment.web.publish(dist), as_json=as_json)


group.command()(share.share)


@group.command()
def serve(*, deployment: "Deployment") -> None:
    """Serve the web app of a deployment with `-c cloudfront=no` to this machine's browsers, until Ctrl-C."""

    def announce(url: str) -> None:
        console.result(url)
        console.note("Press Ctrl-C to stop serving it.")

    # `serve` blocks. Ctrl-C, `kill` and a closed terminal all raise `KeyboardInterrupt`, which is its regular end.
    with suppress(KeyboardInterrupt), signals_interrupt():
        deployment.web.serve(announce)


@group.command()
def remove(*, deployment: "Deployment", as_json: bool) -> None:
    """Delete the published web app, so that its bucket can be deleted with the stack."""
    document = deployment.web.remove()
    if as_json:
        console.emit(document)
        return
    console.result(f"{len(document.removed)} files are deleted: {document.url}/ is offline.")


def _find_built_app() -> Path:
    """Return `web/dist` of the application: the user's own project, or else the copy in the user's cache.

    Raises:
        UsageError: the web app was not built.
    """
    folder = application_dir() / WEB / DIST
    if not folder.is_dir():
        raise UsageError(f"{folder} does not exist: build the web app first, or omit --no-build")
    return folder


def _show_published(document: "PublishedDocument", *, as_json: bool) -> None:
    """Print the web app's URL as the result, and the numbers of files as a note on standard error."""
    if as_json:
        console.emit(document)
        return
    done = f"{len(document.uploaded)} files uploaded, {document.unchanged} unchanged"
    removed = f", {len(document.removed)} old ones deleted" if document.removed else ""
    console.note(f"{done}{removed}.")
    # An invalidation clears CloudFront's cache, which takes time only on AWS. The embedded cloud uses `http:`.
    if document.invalidation is not None and document.url.startswith("https:"):
        console.note("CloudFront may serve the old page for one or two more minutes.")
    console.result(f"{document.url}/")
