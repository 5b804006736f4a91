"""How the files that a trainer names reach the process that runs it."""

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Final, NoReturn

from edgetrain import limits
from edgetrain.errors import ProgramInvalid


@dataclass(frozen=True)
class Delivery:
    """`pieces` returns the content with a SHA-256.
    The trainer gets a copy below `folder`, by default in the temporary directory.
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
