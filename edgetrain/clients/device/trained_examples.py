"""Open a device's record of the examples that it has trained on in rounds (`clients/shared/kept_sides.py`).

The record's times are by the deployment's clock, as is the time of a version's publication, so the device's own clock
may be wrong. `folder` is the one that the device has for a task's rounds.

`mark_round` lets the making of a personal model pause while a round needs the cores.
"""

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from datetime import datetime
from pathlib import Path

from edgetrain.clients.device.unrecorded import read_past
from edgetrain.clients.shared.kept_sides import KeptSides, advise_forgetting
from edgetrain.clients.shared.side_record import forget_training
from edgetrain.common.locks import locked
from edgetrain.migrations.folders.devices import HASHES_FILE
from edgetrain.storage.folder import DurableFolder


def open_sides(folder: Path) -> KeptSides:
    """Return the sides of the examples of the folder's task."""
    store = DurableFolder(folder)
    return KeptSides(store, folder.name, advise_forgetting("device", folder.name), lambda: read_past(store, folder))


def forget_examples(folder: Path) -> None:
    """Let every example count as new."""
    forget_training(DurableFolder(folder), folder.name)
    (folder / HASHES_FILE).unlink(missing_ok=True)


@contextmanager
def mark_round(folder: Path) -> Iterator[None]:
    """Lock a task's training folder during the block, which tells other threads and processes that a round runs."""
    with ExitStack() as held:
        with suppress(FileNotFoundError):  # the round itself reports a folder that is gone
            held.enter_context(locked(folder))
        yield


def parse_time(text: str) -> float:
    """Convert a time in ISO 8601 into seconds since 1970."""
    return datetime.fromisoformat(text).timestamp()
