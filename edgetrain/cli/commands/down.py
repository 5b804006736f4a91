"""`edgetrain down`: stop the embedded cloud."""

from pathlib import Path

from edgetrain.cli import console
from edgetrain.cloud.clouds import locate_data_dir, no_cloud


def down(*, data_dir: Path | None, as_json: bool) -> None:
    """Stop the embedded cloud, with all its accounts."""
    from edgetrain.deployment import process
    from edgetrain.documents.general import StatusDocument

    folder = locate_data_dir(data_dir)
    stopped = process.stop(folder)
    if stopped is None:
        console.note(f"{no_cloud(folder, should_start=False)}.")
    else:
        console.note(
            f"The embedded cloud at {stopped.endpoint} (process {stopped.pid}) is stopped. Its data remain in {folder}."
        )
    if as_json:
        console.emit(StatusDocument(running=False, cloud="embedded", data_dir=str(folder)))
