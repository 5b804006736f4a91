"""Hand a trainer the files that it names, wherever they are stored.

A *trainer* is a task's own training code. It may name further files, such as pretrained weights, which its program
identifies by their SHA-256. A simulation has them on disk, a device downloads them, and a site has them in its store.
Each passes a `Delivery`, so that the code which runs the trainer need not know the difference.

`models/runtime/trainers/` reads the files from the delivery when it loads a trainer. The content comes in pieces, so
that a large file need not fit into memory.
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
        """Return a delivery that has one more file, whose content `body` is in memory. `sha256` is not checked here."""
        parts = [body[start : start + limits.PART_BYTES] for start in range(0, len(body), limits.PART_BYTES)]
        return Delivery(lambda wanted: parts if wanted == sha256 else self.pieces(wanted), self.folder)


def undelivered(sha256: str) -> NoReturn:
    """Raise `ProgramInvalid`. A `pieces` function calls this for a SHA-256 whose file it does not have."""
    raise ProgramInvalid(f"the trainer names a file with the SHA-256 {sha256}, which was not delivered with it")


#: The delivery for a program that names no files. It refuses every checksum.
NO_FILES: Final = Delivery(undelivered)
