"""Find the shared libraries that installed packages expect from the system.

`python -m tests.helpers.shared_libraries FOLDER` lists them for the packages of `pip install --target FOLDER`.
"""

import mmap
import os
import re
import struct
import sys
from collections.abc import Iterable
from dataclasses import dataclass
from importlib.metadata import Distribution, distributions
from pathlib import Path

LIBRARY = re.compile(r"\.so(\.\d+)*$")
#: The beginning of an ELF file with 64 bits in little-endian order.
MAGIC = b"\x7fELF\x02\x01"
PT_LOAD = 1
PT_DYNAMIC = 2
DT_NEEDED = 1
DT_STRTAB = 5
DT_RPATH = 15
DT_RUNPATH = 29


@dataclass(frozen=True)
class Links:
    """The libraries that a file is linked with, and the folders in which it tells the loader to look."""

    needed: tuple[str, ...] = ()
    folders: tuple[Path, ...] = ()


def read_links(file: Path) -> Links:
    """Read a file's dynamic section. A file without one, such as a linker's script, has no links."""
    with file.open("rb") as opened:
        if opened.read(len(MAGIC)) != MAGIC:
            return Links()
        with mmap.mmap(opened.fileno(), 0, access=mmap.ACCESS_READ) as data:
            (first,) = struct.unpack_from("<Q", data, 32)
            size, count = struct.unpack_from("<HH", data, 54)
            segments = [struct.unpack_from("<I4xQQ8xQ", data, first + i * size) for i in range(count)]
            entries = [
                entry
                for kind, offset, _, length in segments
                if kind == PT_DYNAMIC
                for entry in struct.iter_unpack("<qQ", data[offset : offset + length])
            ]
            if not entries:
                return Links()
            table = dict(entries)[DT_STRTAB]
            (strings,) = (
                offset + table - address
                for kind, offset, address, length in segments
                if kind == PT_LOAD and address <= table < address + length
            )

            def read_texts(*tags: int) -> list[str]:
                starts = (strings + value for tag, value in entries if tag in tags)
                return [data[start : data.find(b"\0", start)].decode() for start in starts]

            paths = (path for text in read_texts(DT_RPATH, DT_RUNPATH) for path in text.split(":"))
            own = (path.replace("$ORIGIN", str(file.parent)) for path in paths if path.startswith("$ORIGIN"))
            return Links(tuple(read_texts(DT_NEEDED)), tuple(Path(os.path.normpath(path)) for path in own))


def list_libraries(package: Distribution) -> list[Path]:
    """Return a package's shared libraries and extension modules."""
    return [Path(str(package.locate_file(file))) for file in package.files or () if LIBRARY.search(file.name)]


def find_outside_needs(files: Iterable[Path]) -> dict[str, list[Path]]:
    """Return the libraries that are neither among `files` nor on the search path of a file that needs them,
    with those files.

    A package's own libraries count wherever they are, because it loads them before the modules that use them.
    """
    files = list(files)
    own = {file.name for file in files}
    needs = {}
    for file in files:
        links = read_links(file)
        for name in links.needed:
            if name not in own and not any((folder / name).exists() for folder in links.folders):
                needs.setdefault(name, []).append(file)
    return needs


if __name__ == "__main__":
    for found in sorted(distributions(path=sys.argv[1:]), key=lambda one: one.name):
        for library, users in sorted(find_outside_needs(list_libraries(found)).items()):
            sys.stdout.write(f"{found.name}=={found.version}\t{library}\t{users[0].name}\n")
