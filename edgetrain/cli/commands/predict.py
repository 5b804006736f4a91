"""`edgetrain predict`: apply a published model to rows, arrays or images."""

import io
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from edgetrain.cli import console
from edgetrain.cli.option_tables import with_reading_options
from edgetrain.cli.options import ModelArgument, is_model_folder
from edgetrain.errors import UsageError
from edgetrain.sdk.data.options import DataOptions
from edgetrain.text.paths import from_home
from edgetrain.text.printable import shortened

if TYPE_CHECKING:
    from edgetrain.sdk.deployment import Deployment


@with_reading_options
def predict(
    model: ModelArgument,
    inputs: Annotated[
        list[Path] | None,
        typer.Argument(
            metavar="[INPUT]...",
            help="Tables, arrays (.npy, .npz), JSON, images, or folders of them.",
            show_default=False,
        ),
    ] = None,
    *,
    table: Annotated[
        Path | None, typer.Option("--csv", metavar="FILE", help="A table, in place of INPUT.", show_default=False)
    ] = None,
    version: Annotated[int | None, typer.Option(min=1, help="The task's version.", show_default="the newest")] = None,
    out: Annotated[
        Path | None, typer.Option(metavar="FILE", help="File for the predictions.", show_default="standard output")
    ] = None,
    options: DataOptions,
    deployment: "Deployment",
    as_json: bool,
) -> None:
    """Apply a model to new rows, arrays or images, on this machine.

    Writes CSV: each row's line or each image's file, the predicted class, and each class's probability; for a regression the predicted
    numbers, and for a detector a row for each object.
    """
    from dataclasses import replace

    from edgetrain.sdk.models import predictions
    from edgetrain.sdk.models.documents import PredictionsDocument
    from edgetrain.support.whole_files import replace_file

    paths, folder = [*map(from_home, [*(inputs or ()), *([] if table is None else [table])])], from_home(model)
    if not paths:
        raise UsageError(f"there is no input: expected a file or a folder, as in `edgetrain predict {model} new.csv`")
    if options.given() and len(paths) > 1:
        raise UsageError("options for reading a table are for one file or folder: give only one, or leave them out")
    if out is not None and out.exists() and any(path.exists() and out.samefile(path) for path in paths):
        raise UsageError(f"--out {out} is the table itself: expected another file")
    rows = replace(options, csv=paths[0]) if options.given() else paths
    is_folder = is_model_folder(model)
    if is_folder and version is not None:
        raise UsageError(f"--version is for a task, and {model} is a folder: leave it out")
    found = predictions.predict(folder, rows) if is_folder else deployment.models.predict(model, rows, version=version)
    for note in found.notes:
        console.note(shortened(note))
    if out is not None or not as_json:
        found.write(text := io.StringIO())
        if out is None:
            console.result(text.getvalue().removesuffix("\n"))
        else:
            try:
                replace_file(out, text.getvalue().encode())
            except OSError as error:
                raise UsageError(f"{out} cannot be written: {error.strerror or error}") from error
    if as_json:
        console.emit(PredictionsDocument.of(found))
