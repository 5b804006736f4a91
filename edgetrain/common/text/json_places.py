"""Track the lines and columns of a JSON stream, and find the error that ended its parsing.

ijson reads large files in parts, and its errors have no position, only a quotation of the text around them.
`PlacedStream` sits between the file and the parser, and keeps the last part with its line and column. After an error it
searches that part for the quotation.

`json_files.py` creates the stream, and calls `invalid` if parsing fails. ijson's parser is the C library yajl, whose
messages this module interprets. A `Fault` is a position in a text with the reason why it is not JSON, and `fault_at`
finds that reason from the text at a position. `place_fault` converts a fault into a `JsonInvalid` with line and column.
"""

from typing import BinaryIO, Final

from edgetrain.common.text.json_faults import Fault, fault_at
from edgetrain.common.text.json_nesting import MAX_NESTING, TOO_DEEP, Nesting
from edgetrain.common.text.json_text import JsonInvalid, place_fault

#: Bytes kept before the last part, to show the text around an error.
KEPT: Final = 256
#: The layout of yajl's quotation: the position where it stopped is `SHOWN_BEFORE` characters from the beginning of the
#: line, and the first `BLANKS` of these are always spaces.
SHOWN_BEFORE = 40
BLANKS = 10
#: The continuation bytes of UTF-8. Every other byte begins a character.
CONTINUED: Final = bytes(range(0x80, 0xC0))


class PlacedStream:
    """A UTF-8 stream that tracks the position of its last part."""

    def __init__(self, opened: BinaryIO) -> None:
        self._opened = opened
        # `_part` is the last part that was read, and `_held` the same with up to `KEPT` bytes before it. The line and
        # the column are those of the first byte of `_held`.
        self._line = 1
        self._column = 1
        self._held = b""
        self._part = b""
        self._nesting = Nesting()

    def read(self, size: int = -1) -> bytes:
        """Read the next part, which may be longer than `size`. Raise `JsonInvalid` if it is nested too deeply."""
        # `was_flat` means that the last part lay within one value, such as a long string, or between two brackets.
        if size > 0 and self._nesting.was_flat:
            # yajl reads an unfinished token again with each part, so a long one would take quadratic time. Doubling the
            # size avoids that.
            size = max(size, 2 * len(self._part))
        part = self._opened.read(size)
        if part:
            left = max(0, len(self._held) - KEPT)
            self._move(self._held[:left])
            self._held = self._held[left:] + part
            self._part = part
            self._nesting.feed(part)
        if self._nesting.deepest > MAX_NESTING:
            raise JsonInvalid(self._line, self._column, f"after this, {TOO_DEEP}")
        return part

    def invalid(self, error: Exception) -> JsonInvalid:
        """Return the line, column and cause of the error that ended ijson's parsing."""
        reported = error.args[0] if error.args else ""
        message = reported if isinstance(reported, bytes) else str(reported).encode()
        # The kept bytes may begin in the middle of a character.
        held = self._held.lstrip(CONTINUED)
        # `stop` becomes the position in `held` at which the parser stopped.
        if b"premature EOF" in message:
            stop = len(held)
        else:
            # The message's second line is the quotation, with spaces for line breaks. The part is padded and changed in
            # the same way, so that the quotation is also found at its very beginning.
            shown = message.split(b"\n")[1][BLANKS:] if b"\n" in message else b""
            blank = b" " * SHOWN_BEFORE + self._part.replace(b"\n", b" ").replace(b"\r", b" ")
            # The stop is `SHOWN_BEFORE - BLANKS` bytes into `shown`. Subtracting the padding of `SHOWN_BEFORE` leaves
            # `-BLANKS`, and the last two terms add the bytes that `held` has before the part.
            stop = blank.find(shown) - BLANKS + len(held) - len(self._part)
            if not shown or shown not in blank:
                return JsonInvalid(self._line, self._column, "the following text is not valid JSON")
        text = held.decode(errors="replace")
        # Decoding the bytes before `stop` converts that position from bytes to characters.
        fault = _fault(text, len(held[:stop].decode(errors="replace")), message)
        return place_fault(text, fault, self._line, self._column)

    def _move(self, passed: bytes) -> None:
        """Advance the line and the column over bytes that are no longer kept."""
        lines = passed.count(b"\n")
        rest = passed[passed.rfind(b"\n") + 1 :]
        characters = len(rest) if rest.isascii() else len(rest.translate(None, CONTINUED))
        self._line = self._line + lines
        self._column = (1 if lines else self._column) + characters


def _fault(text: str, stop: int, message: bytes) -> Fault:
    """Return the position and the cause of an error, given yajl's `message` and the character at which it stopped.

    yajl usually stops at the end of the wrong token, but for some errors at its beginning. `fault_at` needs the
    beginning, so each kind of message has its own way to find it.
    """
    if b"premature EOF" in message:
        return fault_at(text, len(text))
    if b"invalid bytes" in message:
        # Decoding has replaced the bytes by U+FFFD. A character of UTF-8 has at most 4 bytes.
        return Fault(text.find("\ufffd", max(0, stop - 4)), "this is not UTF-8: expected text saved as UTF-8")
    if b"overflow" in message:
        return Fault(stop, "this number is too large: expected at most 64 bits")
    if b"invalid character inside string" in message or b"comment" in message:
        return fault_at(text, stop)
    # The message is about an invalid escape in a string, so the fault is at the last backslash.
    if b"'\\" in message:
        return fault_at(text, text.rfind("\\", 0, stop))
    # A comma or a closing brace was expected. If yajl stopped just inside a string, the fault is at that string's
    # opening quote.
    if b"after key and value" in message:
        return fault_at(text, stop - 2 if text[stop - 2] == '"' and text[stop - 1].strip() else stop)
    place = stop - 1
    # The token is a string, so go back to its opening quote, past any escaped ones.
    if text[place] == '"':
        while (place := text.rfind('"', 0, place)) > 0 and text[place - 1] == "\\":
            pass
    # "Trailing garbage" is text after the end of a complete document.
    return fault_at(text, max(0, place), beyond=b"trailing garbage" in message)
