"""Hand a trainer the files that it names, wherever they are stored.

A *trainer* is a task's own training code. It may name further files, such as pretrained weights, which its program
identifies by their SHA-256. A simulation has them on disk, a device downloads them, and a site has them in its store.
Each passes a `Delivery`, so that the code which runs the trainer need not know the difference.
"""

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Final, NoReturn

from edgetrain import limits
from edgetrain.errors import ProgramInvalid


@dataclass(frozen=True)
class Delivery:
    """A source of files, by their checksums.

    Attributes:
        pieces: Takes a SHA-256, and returns that file's content in pieces.
        folder: Where the trainer's copies are written. By default that is the temporary directory.
    """

    pieces: Callable[[str], Iterable[bytes]]
    folder: Path | None = None

    def including(self, sha256: str, body: bytes) -> "Delivery":
        """Return a delivery that also has this content."""
        parts = [body[start : start + limits.PART_BYTES] for start in range(0, len(body), limits.PART_BYTES)]
        return Delivery(lambda wanted: parts if wanted == sha256 else self.pieces(wanted), self.folder)


def undelivered(sha256: str) -> NoReturn:
    """Raise `ProgramInvalid` for a file that the work does not include."""
    raise ProgramInvalid(f"the trainer names a file with the SHA-256 {sha256}, which was not delivered with it")


NO_FILES: Final = Delivery(undelivered)
