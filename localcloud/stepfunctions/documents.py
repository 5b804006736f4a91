"""JSON documents that are passed between states, with cached values and texts.

The interpreter needs a state's input and output in two forms: as a value, to evaluate paths, and as text, for the
history, for calls and for the limit on a payload's size. A `Document` has both, and serialises its value at most once.
The functions here are the JSON conversions of the whole package, and refuse NaN and the infinities, which Python's
`json` would accept.
"""

import json
from typing import Any, Final

from localcloud.limits import STATE_PAYLOAD_BYTES

# Values come from JSON, so they cannot contain cycles.
_COMPACT: Final = json.JSONEncoder(check_circular=False, ensure_ascii=False, allow_nan=False, separators=(",", ":"))
# Escapes all characters outside ASCII. It is only used for a text that UTF-8 cannot encode.
_ASCII: Final = json.JSONEncoder(ensure_ascii=True, allow_nan=False, separators=(",", ":"))


def to_text(value: Any) -> str:
    """Serialise as compact JSON. Lone surrogates, which UTF-8 cannot encode, are escaped.

    Raises:
        ValueError: the value contains NaN or an infinity.
    """
    text = _COMPACT.encode(value)
    if not text.isascii():
        try:
            text.encode()
        except UnicodeEncodeError:
            return _ASCII.encode(value)
    return text


def _refuse_constant(name: str) -> None:
    """Raise `ValueError`. `json.loads` calls this for `NaN`, `Infinity` and `-Infinity`."""
    raise ValueError(f"{name} is not valid JSON")


def from_text(text: str | bytes) -> Any:
    """Parse JSON.

    Raises:
        ValueError: the text is invalid (as are NaN and Infinity), or nested too deeply.
    """
    try:
        return json.loads(text, parse_constant=_refuse_constant)
    except RecursionError:
        raise ValueError("nested too deeply") from None


def same_value(one: Any, other: Any) -> bool:
    """Compare JSON values. Unlike in Python, 1, 1.0 and true are different."""
    return canonical(one) == canonical(other)


def canonical(value: Any) -> str:
    """Return a text that is the same for two values exactly if they are equal as JSON."""
    return json.dumps(value, sort_keys=True)


class Document:
    """A value and its JSON text. The value is shared between states, and must not be modified."""

    __slots__ = ("_text", "value")

    def __init__(self, value: Any, text: str | None = None) -> None:
        """`text` is the value's JSON if the caller already has it. It is kept as it is, with its spaces."""
        self.value = value
        self._text = text

    @classmethod
    def of_text(cls, text: str) -> "Document":
        """Parse a JSON text. Raises as `from_text`."""
        return cls(from_text(text), text)

    @property
    def text(self) -> str:
        """Return the JSON text. Raises as `to_text`."""
        if self._text is None:
            self._text = to_text(self.value)
        return self._text

    @property
    def oversized(self) -> bool:
        """Return True if the document exceeds the maximum payload size (bytes in UTF-8)."""
        return oversized(self.text)


def oversized(text: str) -> bool:
    """Return whether `text` exceeds the maximum payload size, in bytes of UTF-8."""
    # A character has at most four bytes, so a short text need not be encoded.
    if len(text) * 4 <= STATE_PAYLOAD_BYTES:
        return False
    return len(text.encode()) > STATE_PAYLOAD_BYTES
