"""Detect files with the same examples as another client's file, so that no example is counted twice by accident."""

import re
from collections.abc import Mapping
from typing import Any, Final

import numpy.typing as npt

from edgetrain.common.text.remarks import Remarks

#: Names that Windows, macOS, browsers and people give to copies.
COPY: Final = re.compile(r"\(\d+\)|(?:^|[\W_])(?:copy|copie|copia|kopie)(?:[\W_]|$)", re.IGNORECASE)
#: Number of first examples that identify a file.
BEGINNING: Final = 3
SKIPPED_COPIES: Final = "Skipped, because they are copies of other files"


def find_copies(hashes: Mapping[str, str]) -> set[str]:
    """Return the files that are evidently accidental copies, from the hash of each file by its relative path.

    Equal content is not enough. A copy is also named like one, as `a (1).csv` is, or it is in a subfolder and has the
    same name as its original at the top.
    """
    originals = {digest for name, digest in hashes.items() if not COPY.search(name)}
    return {
        name
        for name, digest in hashes.items()
        if (COPY.search(name) and digest in originals)
        or ("/" in name and hashes.get(name.rpartition("/")[2]) == digest)
    }


class Beginnings:
    """Remembers the first examples of each file, to notice a later file that begins with the same ones.

    That may be a copy, or a file with the examples of all clients.
    """

    def __init__(self) -> None:
        self._files: dict[bytes, str] = {}

    def note_repeat(self, name: str, x: npt.NDArray[Any], y: npt.NDArray[Any], remarks: Remarks) -> None:
        """Add a remark if an earlier file begins with the same examples, unless too few differ to be conclusive."""
        first = [x[at].tobytes() + y[at].tobytes() for at in range(min(len(y), BEGINNING))]
        if len({*first}) == BEGINNING and (other := self._files.setdefault(b"".join(first), name)) != name:
            remarks.name(f"Starts with the same examples as {other}; if it is a copy, they are used twice", name)
