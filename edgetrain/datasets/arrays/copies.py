"""Detect files with the same examples as another client's file, so that no example is counted twice by accident.

The readers of arrays, logs and tables use two checks. `find_copies` finds the files that are certainly copies, which
the reader then skips. `Beginnings` only warns of a file that may be one. `Remarks` collects such messages for the user,
each a heading with the names of the files that it concerns.
"""

import hashlib
import re
from collections import defaultdict
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

import numpy.typing as npt

from edgetrain.common.text.remarks import Remarks
from edgetrain.inputs.tables.endings import COMPRESSED_ENDINGS, strip_table_ending
from edgetrain.inputs.tables.file_bytes import read_beginning, stream_bytes

#: What Windows, macOS, browsers and people add to a copy's name: a number as in `(1)`, or a word for copy.
COPY: Final = re.compile(r"\(\d+\)|(?:^|[\W_])(?:copy|copie|copia|kopie)(?:[\W_]|$)", re.IGNORECASE)
#: Number of first examples that identify a file.
BEGINNING: Final = 3
#: Files are compared whole only if they begin with this many equal bytes.
BEGINNING_BYTES: Final = 2**12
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


def find_compressed_copies(files: Mapping[str, Path]) -> list[str]:
    """Return the compressed files that repeat another file, such as `a.csv.gz` or `download.zip` beside `a.csv`.

    Of two files that are both compressed, the second has to have the first one's name, or be named like a copy.

    Raises:
        DataFileInvalid: a compressed file is damaged.
    """
    files = {name: path for name, path in files.items() if path.is_file()}
    compressed = {name for name, path in files.items() if path.suffix.lower() in COMPRESSED_ENDINGS}
    # Line ends are ignored, because unpacking may change them.
    alike = defaultdict[bytes, list[str]](list)
    for name in sorted(files, key=lambda name: (name in compressed, bool(COPY.search(name)))) if compressed else ():
        beginning = read_beginning(files[name], 2 * BEGINNING_BYTES).replace(b"\r", b"")[:BEGINNING_BYTES]
        alike[hashlib.sha256(beginning).digest()].append(name)
    copies = []
    for names in (names for names in alike.values() if len(names) > 1 and names[-1] in compressed):
        originals = dict[bytes, str]()
        for name in names:
            digest = hashlib.sha256()
            for part in stream_bytes(files[name]):
                digest.update(part.replace(b"\r", b""))
            original = originals.setdefault(digest.digest(), name)
            is_named_alike = COPY.search(name) or strip_table_ending(name) == strip_table_ending(original)
            if name != original and name in compressed and (original not in compressed or is_named_alike):
                copies.append(name)
    return sorted(copies)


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
