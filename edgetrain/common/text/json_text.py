"""Parse JSON strictly: no duplicate names in an object, and no number that is not finite.

Python's parser accepts both: it keeps the last of two equal names, and reads `NaN`. Its hooks can refuse them, but do
not know the position, so `_refused_at` searches the text for it afterwards.

`parse_json` reads JSON that comes from users, such as their files and their input for predictions. Its errors name the
line and the column. A `Fault` is an error's cause with its offset in the text (`place`), and `json_faults.py` words the
causes.
"""

import json
import math
import re
from typing import Any, Final

from edgetrain.common.text.json_faults import Fault, fault_at, no_number, words_around

#: Tokens: quoted strings, punctuation, and bare words and numbers.
PIECES: Final = re.compile(r'"[^"\\]*(?:\\.[^"\\]*)*"|[{}\[\],:]|[^\s{}\[\],:"]+', re.DOTALL)
#: How many characters are searched for the position of an error: the search is ten times slower than parsing.
LOOKED_AT: Final = 2**20
#: What Python's parser takes for a number at the start of a token. Other characters may follow, such as in `NaNs`.
NUMBER: Final = re.compile(r"NaN|-?Infinity|-?\d+(?:\.\d+)?(?:[eE][+-]?\d+)?", re.ASCII)


class JsonInvalid(ValueError):
    """The text is not JSON; the message has line and column, counted from 1, the cause, and the text around it."""

    def __init__(self, line: int, column: int, cause: str, near: str = "") -> None:
        super().__init__(f"line {line}, column {column}: {cause}" + (f" (near {near!r})" if near else ""))
        self.line = line
        self.column = column
        self.cause = cause


class _Refused(ValueError):
    """A hook refuses text that Python's parser would accept. The message is the reason."""


def parse_json(text: str) -> Any:
    """Return the value of a JSON text.

    Raises:
        JsonInvalid: it is not JSON, an object has a name twice, or a number is not finite.
    """
    try:
        return json.loads(text, object_pairs_hook=_once, parse_constant=_finite, parse_float=_finite)
    except json.JSONDecodeError as error:
        # "Extra data" means that a complete document ends before this position.
        fault = fault_at(text, error.pos, beyond=error.msg == "Extra data")
    except _Refused as error:
        fault = _refused_at(text) or Fault(0, str(error))
    except RecursionError:
        fault = Fault(0, "lists or objects are nested too deeply")
    except ValueError:  # Python's limit on digits
        fault = Fault(0, "a whole number has thousands of digits")
    raise place_fault(text, fault)


def place_fault(text: str, fault: Fault, line: int = 1, column: int = 1) -> JsonInvalid:
    """Return the error for a fault in `text`, with its offset converted to line and column.

    `line` and `column` are those of the text's first character. They differ from 1 if `text` is only a part of a file.
    """
    # `lines` counts the line breaks before the fault, and `within` the characters before it in its own line.
    lines = text.count("\n", 0, fault.place)
    within = fault.place - (text.rfind("\n", 0, fault.place) + 1)
    place = (line + lines, within + (1 if lines else column))
    return JsonInvalid(*place, fault.cause, words_around(text, fault.place))


def _once(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    """Return an object's pairs as a dict, and refuse a name that occurs twice."""
    document = dict(pairs)
    if len(document) < len(pairs):
        raise _Refused("an object has a name twice: expected it only once")
    return document


def _finite(word: str) -> float:
    """Return the number of a token, and refuse `NaN`, `Infinity` and numbers that overflow, such as `1e999`."""
    value = float(word)
    if not math.isfinite(value):
        raise _Refused(no_number(word))
    return value


def _refused_at(text: str) -> Fault | None:
    """Find the first duplicate name in an object, or the first number that is not finite.

    The parser has accepted the text up to there, so the syntax needs no check. Return None if the first `LOOKED_AT`
    characters have no such fault.
    """
    # `names` is a stack with one set for each open bracket: the names that an object has so far, and none for a list.
    # `name` is the latest string, with its quotes, and `place` is its offset.
    names: list[set[str]] = []
    name = ""
    place = 0
    for token in PIECES.finditer(text):
        piece = token.group()
        if token.start() > LOOKED_AT:
            return None
        if piece in ("{", "["):
            names.append(set())
        elif piece in ("}", "]"):
            names.pop()
        # The last string before a colon is a name. It is decoded, because escapes can spell it in several ways.
        elif piece == ":":
            if (decoded := json.loads(name, strict=False)) in names[-1]:
                return Fault(place, f"{decoded!r} is given twice: expected it only once")
            names[-1].add(decoded)
        elif piece[0] == '"':
            name = piece
            place = token.start()
        elif number := NUMBER.match(piece):
            # The parser keeps an integer exact, even if it is too large for a float.
            is_integer = number[0].removeprefix("-").isdecimal()
            if not is_integer and not math.isfinite(float(number[0])):
                return Fault(token.start(), no_number(number[0]))
    return None
