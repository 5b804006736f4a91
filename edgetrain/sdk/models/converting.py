"""`edgetrain.export`: give a saved model another format, without a cloud.

`edgetrain models download` calls it, too, if it is given a folder. `open_saved_folder` opens the folder as a source of
a model's files, and `save_model` converts and writes these, as it does for `Result.save`. `word_for_python` makes
messages name Python's keywords in place of the command's options.

The docstring of `export` is published in the Python reference.
"""

from pathlib import Path

from edgetrain.arguments.calls import word_for_python
from edgetrain.cloud.session import format_task_argument, open_offline_session
from edgetrain.common.reporter import Reporter, choose_reporter
from edgetrain.common.text.paths import from_home
from edgetrain.documents.models import DownloadDocument
from edgetrain.exporting.saved_files import enter_job_folder
from edgetrain.exporting.saving import Format, FormatName, save_model
from edgetrain.exporting.sources import open_saved_folder
from edgetrain.exporting.staged_models import StagedModel


@word_for_python()
def export(
    model: str | Path,
    folder: str | Path | None = None,
    *,
    format: FormatName | None = None,  # noqa: A002 (as the command's option)
    columns: bool | None = None,
    images: str | Path | None = None,
    task: str | Path | None = None,
    progress: bool | Reporter = True,
) -> DownloadDocument:
    """Add a format to a saved model, as `Result.save` would have.

    This needs no cloud, and runs no code from the folder.

    Args:
        model: The folder of `Result.save`, of a simulation, or of a downloaded version.
        folder: The folder to write. Default: `model` itself; for int8, one next to it whose name ends in `-int8`.
        format: As in `Result.save`.
        columns: As in `Result.save`.
        images: As in `Result.save`.
        task: The task's file. Only own layers, a trainer's `export`, and a folder without an architecture need it.
        progress: Whether notes are shown on standard error.

    Raises:
        UsageError: The folder has no model, the model has no such format, or a file of yours is in the way.
    """
    wanted = Format(format or "files", columns, None if images is None else from_home(images))
    session = open_offline_session(choose_reporter(progress))
    saved = enter_job_folder(from_home(model))
    source = open_saved_folder(session, saved, None if task is None else format_task_argument(task))
    if folder is not None:
        place = from_home(folder)
    elif wanted.name == "int8":
        # An int8 model would replace `model.tflite`, against which every other format is checked. So it gets its own
        # folder.
        place = saved.resolve().with_name(f"{saved.resolve().name}-int8")
    else:
        place = saved
    done = save_model(source, place, wanted)
    # The result's task and version are read from the files that were just written.
    written = StagedModel(place, None, source.note)
    manifest = written.manifest
    return DownloadDocument(
        task=written.spec.task if manifest is None else manifest.task,
        # A personal model has no manifest, and so no number of its own.
        version=1 if manifest is None else manifest.version,
        folder=str(place.absolute()),
        files=done.files,
        int8=done.int8,
    )
