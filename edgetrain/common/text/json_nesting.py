"""Measure how deeply the lists and objects of JSON are nested, without parsing it.

The readers of a user's files (`json_files.py`, `json_places.py`) and of prediction requests use this to refuse deep
nesting with a clear message. Everything but brackets and quotes is deleted, the brackets within strings are dropped,
and the depth is the running sum of +1 and -1 for the others. The text is not checked for being valid JSON.
"""

import re
from array import array
from itertools import accumulate
from typing import Final

#: The most levels in a user's file. Functions that copy or show a value call themselves for each level, and the memory
#: of ijson, the streaming parser, grows with the square of the depth.
MAX_NESTING: Final = 100
TOO_DEEP: Final = f"lists or objects are nested too deeply: expected at most {MAX_NESTING} levels"
#: A backslash with the byte after it.
ESCAPE: Final = re.compile(rb"\\.", re.DOTALL)
#: Turns a bracket into its change of the depth, as a signed byte.
STEPS: Final = bytes.maketrans(b"[{]}", b"\x01\x01\xff\xff")
#: All bytes except brackets and quotes. `bytes.translate` deletes them.
OTHER_BYTES: Final = bytes(set(range(256)) - set(b'[{]}"'))


class Nesting:
    """Follows JSON in UTF-8 that arrives in pieces. `deepest` is the largest depth so far."""

    def __init__(self) -> None:
        self.deepest = 0
        #: Whether the last piece was all within one string, or had no bracket and no quote. A reader then suspects a
        #: very long value, and reads larger pieces.
        self.was_flat = False
        self._depth = 0
        #: A backslash that ended the last piece, and the quote of a string that is still open.
        self._backslash = self._quote = b""

    def feed(self, piece: bytes) -> None:
        """Update the depth with the next piece. A piece may end anywhere, even within a string or an escape."""
        piece = self._backslash + piece
        # Escapes are removed, so that an escaped quote does not end a string.
        if b"\\" in piece:
            piece = ESCAPE.sub(b"", piece)
        self._backslash = b"\\" if piece.endswith(b"\\") else b""
        # `marks` has only the quotes, and a byte of +1 or -1 for each bracket.
        marks = piece.translate(STEPS, OTHER_BYTES)
        self.was_flat = b'"' not in marks if self._quote else not marks
        # A string without brackets is now two adjacent quotes. Most strings are such, and dropping them before the
        # split saves most of the time.
        parts = (self._quote + marks).replace(b'""', b"").split(b'"')
        # An even number of parts means an odd number of quotes, so a string is still open.
        self._quote = b"" if len(parts) % 2 else b'"'
        # Every second part is outside of quotes.
        steps = array("b", b"".join(parts[::2]))
        self.deepest = max(self.deepest, max(accumulate(steps, initial=self._depth)))
        self._depth += sum(steps)


def measure_nesting(text: str) -> int:
    """Return the largest number of lists and objects that are open at once."""
    nesting = Nesting()
    nesting.feed(text.encode(errors="replace"))
    return nesting.deepest
