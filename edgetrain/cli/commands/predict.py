"""`edgetrain predict`: apply a model to new input on this machine, and write the answers as CSV.

The input is answered in batches, so that it need not fit into memory. The output waits in a *spool*, which moves from
memory to a temporary file as it grows.

`cli/groups.py` fills the parameters `deployment` (the Python API) and `as_json` (`--json`). `with_reading_options` adds
the options that say how a table or a log is read, and passes their values as `options`. `from_home` expands a `~`.
"""

import io
import tempfile
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import IO, TYPE_CHECKING, Annotated, Final

import typer

from edgetrain.cli import console
from edgetrain.cli.option_tables import with_reading_options
from edgetrain.cli.options import ModelArgument, ThresholdOption, VersionOption, is_model_folder, naming_missing_folder
from edgetrain.clients.device.home import belongs_to_device
from edgetrain.common.text.paths import from_home
from edgetrain.common.text.printable import shortened
from edgetrain.datasets.options import DataOptions
from edgetrain.errors import UsageError

if TYPE_CHECKING:
    from edgetrain.documents.models import PredictionsDocument
    from edgetrain.predicting.predictions import Predictions

if TYPE_CHECKING:
    from edgetrain.sdk.deployment import Deployment

#: More output than this waits in a temporary file.
SPOOL_BYTES: Final = 2**18
STANDARD_INPUT: Final = Path("/dev/stdin")


@with_reading_options
def predict(
    model: ModelArgument,
    inputs: Annotated[
        list[Path] | None,
        typer.Argument(
            metavar="[INPUT]...",
            help="Tables, logs, arrays (.npy, .npz), JSON, images, sounds, or folders of them. - reads standard input.",
            show_default=False,
        ),
    ] = None,
    *,
    table: Annotated[
        Path | None, typer.Option("--csv", metavar="FILE", help="A table, in place of INPUT.", show_default=False)
    ] = None,
    version: VersionOption = None,
    out: Annotated[
        Path | None, typer.Option(metavar="FILE", help="File for the predictions.", show_default="standard output")
    ] = None,
    threshold: ThresholdOption = None,
    explain: Annotated[
        bool, typer.Option("--explain", help="Add each column's contribution to the answer. For trees and regressions.")
    ] = False,
    options: DataOptions,
    deployment: "Deployment",
    as_json: bool,
) -> None:
    """Apply a model to new rows, images, logs or sounds, on this machine.

    Writes CSV: each row's line, each image's file, or each window's start and end; the predicted class,
    and each class's probability; for a regression the predicted numbers, and for a detector a row for each object.
    A forecast is for the time `at`.
    The answers for a long table begin with their `series`.

    MODEL may also be a device's folder, whose running version answers. If it runs several tasks, add /tasks/TASK.
    """
    from dataclasses import replace

    from edgetrain.common.phases import showing_progress
    from edgetrain.common.whole_files import check_writable, save_file
    from edgetrain.predicting.answering import predict_in_batches
    from edgetrain.predicting.explanation_columns import describe_reference
    from edgetrain.predicting.predictions import join_predictions

    paths = [from_home(path) for path in inputs or ()]
    if table is not None:
        paths.append(from_home(table))
    folder = from_home(model)
    paths = [STANDARD_INPUT if path == Path("-") else path for path in paths]
    if not paths:
        raise UsageError(f"there is no input: expected a file or a folder, as in `edgetrain predict {model} new.csv`")
    if options.given() and len(paths) > 1:
        raise UsageError("options for reading a table are for one file or folder: give only one, or leave them out")
    if out is not None and out.is_file() and any(path.exists() and out.samefile(path) for path in paths):
        raise UsageError(f"--out {out} is the table itself: expected another file")
    if out is not None:
        check_writable(out)
    # Reading options are passed together with their file, as its `csv`. The check above has left exactly one path.
    rows = replace(options, csv=paths[0]) if options.given() else paths
    # MODEL is a device's folder, a saved model's folder, or else a task. Only a task needs the deployment.
    is_folder = belongs_to_device(folder) or is_model_folder(model)
    if is_folder and version is not None:
        raise UsageError(f"--version is for a task, and {model} is a folder: leave it out")
    batches: Iterable[Predictions]
    if is_folder:
        batches = predict_in_batches(folder, rows, threshold or None, explain=explain)
    else:
        # The user may have mistyped a folder, so an error about the task also says that there is no such folder.
        with naming_missing_folder(model):
            batches = deployment.models.predict_in_batches(
                model, rows, version=version, thresholds=threshold or None, explain=explain
            )
    if as_json:
        # One JSON document needs all answers in memory.
        joined = join_predictions(batches)
        batches = [joined]
    # Nothing is printed before the whole input has been read: an error refuses all of it.
    with (
        tempfile.SpooledTemporaryFile(SPOOL_BYTES, "w+", encoding="utf-8", newline="") as spool,
        showing_progress(console.note),
    ):
        notes = dict[str, None]()  # each note once, in order
        for index, batch in enumerate(batches):
            text = io.StringIO()
            batch.write(text, header=index == 0)
            _append(spool, text.getvalue())
            if index == 0 and batch.explanation is not None:
                notes[describe_reference(batch.explanation)] = None
            notes |= dict.fromkeys(batch.notes)
        for note in notes:
            console.note(shortened(note))
        spool.seek(0)
        if out is not None:
            # This form of `iter` reads the spool piece by piece, until a piece is empty.
            save_file(out, iter(lambda: spool.read(SPOOL_BYTES).encode(), b""))
        elif not as_json:
            while lines := spool.readlines(SPOOL_BYTES):
                # `console.result` adds the last line end again.
                console.result("".join(lines).removesuffix("\n"))
    if as_json:
        console.emit(make_document(joined))


def make_document(found: "Predictions") -> "PredictionsDocument":
    """Return what `--json` prints."""
    from edgetrain.documents.models import ExplanationDocument, HeadPredictionsDocument, PredictionsDocument

    objects = None if found.objects is None else [[one.row() for one in row] for row in found.objects]
    heads = {
        name: HeadPredictionsDocument(labels=one.labels, values=one.values.tolist(), classes=one.classes)
        for name, one in found.heads.items()
    }
    # Each field of the document must be an attribute of `Predictions`. Arrays and objects become lists.
    fields = {name: getattr(found, name) for name in PredictionsDocument.model_fields}
    plain = {"values": found.values.tolist(), "lines": found.lines.tolist(), "objects": objects}
    explanation = None if found.explanation is None else ExplanationDocument.from_result(found.explanation)
    return PredictionsDocument(**{**fields, **plain, "heads": heads or None, "explanation": explanation})


def _append(spool: IO[str], text: str) -> None:
    """Add text to the spool, or raise `UsageError` if the temporary folder cannot take it."""
    from edgetrain.common.whole_files import describe_write_error

    try:
        spool.write(text)
        spool.flush()
    except OSError as error:
        with suppress(OSError):  # closing tries to write the same text again
            spool.close()
        sentence = describe_write_error(Path(tempfile.gettempdir()), error)
        raise UsageError(f"{sentence}, or set TMPDIR to another folder") from error
