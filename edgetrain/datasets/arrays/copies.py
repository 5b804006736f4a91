"""Detect files with the same examples as another client's file, so that no example is counted twice by accident.

The readers of arrays, logs and tables use two checks. `find_copies` finds the files that are certainly copies, which
the reader then skips. `Beginnings` only warns of a file that may be one. `Remarks` collects such messages for the user,
each a heading with the names of the files that it concerns.
"""

import re
from collections.abc import Mapping
from typing import Any, Final

import numpy.typing as npt

from edgetrain.common.text.remarks import Remarks

#: What Windows, macOS, browsers and people add to a copy's name: a number as in `(1)`, or a word for copy.
COPY: Final = re.compile(r"\(\d+\)|(?:^|[\W_])(?:copy|copie|copia|kopie)(?:[\W_]|$)", re.IGNORECASE)
#: Number of first examples that identify a file.
BEGINNING: Final = 3
#: The heading of the remark under which a reader lists the result of `find_copies`.
SKIPPED_COPIES: Final = "Skipped, because they are copies of other files"


def find_copies(hashes: Mapping[str, str]) -> set[str]:
    """Return the files that are evidently accidental copies. `hashes` maps each file's relative path to its hash.

    Equal content is not enough. A copy must also be named like one, as `a (1).csv` is, or be in a subfolder and have
    the same name as its original in the top folder.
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
        # The bytes of the first examples -> the first file that began with them.
        self._files: dict[bytes, str] = {}

    def note_repeat(self, name: str, x: npt.NDArray[Any], y: npt.NDArray[Any], remarks: Remarks) -> None:
        """Add a remark if an earlier file begins with the same examples as the file `name`.

        `x` and `y` have that file's inputs and labels. A file is ignored unless its first `BEGINNING` examples all
        differ from each other, because equal ones, such as rows of zeros, may begin two files by chance.
        """
        first = [x[at].tobytes() + y[at].tobytes() for at in range(min(len(y), BEGINNING))]
        if len({*first}) == BEGINNING and (other := self._files.setdefault(b"".join(first), name)) != name:
            remarks.name(f"Starts with the same examples as {other}; if it is a copy, they are used twice", name)
