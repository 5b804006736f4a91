"""Track the lines and columns of a JSON stream, and find the error that ended its parsing.

ijson reads large files in parts, and its errors have no position, only a quotation of the text around them.
`PlacedStream` sits between the file and the parser, and keeps the last part with its line and column. After an error it
searches that part for the quotation.
"""

from typing import BinaryIO, Final

from edgetrain.common.text.json_faults import Fault, fault_at
from edgetrain.common.text.json_nesting import MAX_NESTING, TOO_DEEP, Nesting
from edgetrain.common.text.json_text import JsonInvalid, place_fault

#: Bytes kept before the last part, to show the text around an error.
KEPT: Final = 256
#: yajl, ijson's parser, shows the text around the position where it stopped: this many characters before it,
#: the first ones blank.
SHOWN_BEFORE = 40
BLANKS = 10
#: Bytes of UTF-8 that continue a character.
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
        if size > 0 and self._nesting.was_flat:
            # yajl reads an unfinished token again with each part, so a long one would take quadratic time.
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
        held = self._held.lstrip(CONTINUED)
        # `stop` becomes the position in `held` at which the parser stopped.
        if b"premature EOF" in message:
            stop = len(held)
        else:
            # The message's second line is the quotation, with spaces for line breaks. The part is padded and changed in
            # the same way, so that the quotation is also found at its very beginning.
            shown = message.split(b"\n")[1][BLANKS:] if b"\n" in message else b""
            blank = b" " * SHOWN_BEFORE + self._part.replace(b"\n", b" ").replace(b"\r", b" ")
            stop = blank.find(shown) - BLANKS + len(held) - len(self._part)
            if not shown or shown not in blank:
                return JsonInvalid(self._line, self._column, "the following text is not valid JSON")
        text = held.decode(errors="replace")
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
    """Find the token at which a parser stopped: for most errors it reports the token's end, for some its beginning."""
    if b"premature EOF" in message:
        return fault_at(text, len(text))
    if b"invalid bytes" in message:
        # Decoding has replaced the bytes by U+FFFD. A character of UTF-8 has at most 4 bytes.
        return Fault(text.find("\ufffd", max(0, stop - 4)), "this is not UTF-8: expected text saved as UTF-8")
    if b"overflow" in message:
        return Fault(stop, "this number is too large: expected at most 64 bits")
    if b"invalid character inside string" in message or b"comment" in message:
        return fault_at(text, stop)
    if b"'\\" in message:
        return fault_at(text, text.rfind("\\", 0, stop))
    if b"after key and value" in message:
        return fault_at(text, stop - 2 if text[stop - 2] == '"' and text[stop - 1].strip() else stop)
    place = stop - 1
    # The token is a string, so go back to its opening quote, past any escaped ones.
    if text[place] == '"':
        while (place := text.rfind('"', 0, place)) > 0 and text[place - 1] == "\\":
            pass
    return fault_at(text, max(0, place), beyond=b"trailing garbage" in message)
