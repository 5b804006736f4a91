"""Keep long lists of JSON entries in little memory by compressing them as they grow."""

import json
import zlib
from collections.abc import Iterable, Iterator
from typing import Any, Final

#: The fastest level: it reduces JSON to a sixth.
LEVEL: Final = 1


class PackedList:
    """A list that is filled entry by entry, and read once it is complete."""

    def __init__(self) -> None:
        self._compressor = zlib.compressobj(LEVEL)
        self._parts: list[bytes] = []

    def add(self, entry: Any) -> None:
        """Add an entry."""
        self._keep(self._compressor.compress(b"," + json.dumps(entry, separators=(",", ":")).encode()))

    def close(self) -> None:
        """Complete the list: no entries can be added after this."""
        self._keep(self._compressor.flush())

    def pieces(self) -> Iterator[bytes]:
        """Return the entries as JSON, with a comma before each. A piece may end within an entry, or be empty."""
        decompressor = zlib.decompressobj()
        return (decompressor.decompress(part) for part in self._parts)

    def _keep(self, part: bytes) -> None:
        if part:
            self._parts.append(part)


def list_pieces(lists: Iterable[PackedList]) -> Iterator[bytes]:
    """Return one JSON list of all entries, piece by piece."""
    # `begin` becomes empty after the first piece. If it is still set at the end, there were no entries.
    begin = b"["
    for packed in lists:
        for piece in packed.pieces():
            if piece:
                yield begin + piece[len(begin) :]  # replaces the first comma
                begin = b""
    yield b"[]" if begin else b"]"


def coco_pieces(
    images: Iterable[PackedList], annotations: Iterable[PackedList], labels: Iterable[str]
) -> Iterator[bytes]:
    """Yield the pieces of a COCO file with these entries, and with a category for each label."""
    categories = [{"id": number, "name": label} for number, label in enumerate(labels, 1)]
    yield b'{"images":'
    yield from list_pieces(images)
    yield b',"annotations":'
    yield from list_pieces(annotations)
    yield b',"categories":' + json.dumps(categories).encode() + b"}"
