"""Turn pydantic's `ValidationError` about an input into one sentence for the user.

The sentence names the first invalid field, its value and what was expected. For an unknown field, it suggests the one
that was probably meant. `kind` is the contract (the pydantic model) against which the input was checked.

An *input* is the JSON that starts a run or a central training (`server/validation/inputs.py`). `tasks/` uses
`sentence_of` for the settings in a task's file, too. A `path` has the names that lead to a nested field, such as
`["privacy", "clip_norm"]`.
"""

import difflib
import json
import re
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Final, get_args, get_origin

from pydantic import ValidationError
from pydantic.fields import FieldInfo

from edgetrain.common.text.values import number_of
from edgetrain.contracts import Contract
from edgetrain.contracts.sample_inputs import sample_input
from edgetrain.ids import ID_PATTERN

#: Length to which a message truncates a value.
SHOWN_CHARACTERS: Final = 60
#: Description of `ID_PATTERN`.
ID_CHARACTERS: Final = "1 to 64 of A-Z a-z 0-9 - _, not starting with - or _"
#: Minimum similarity of two names (difflib's ratio, from 0 to 1) for one to be treated as a typo of the other.
ALIKE: Final = 0.75
#: The field of the input that the Step Functions console proposes: `{"Comment": "Insert your JSON here"}`.
PLACEHOLDER: Final = "Comment"


def sentence_of(error: ValidationError, kind: type[Contract]) -> str:
    """Describe the first invalid field, its value and what was expected. Misspelt fields come before missing ones."""
    problems = error.errors(include_url=False)
    # A misspelt field is reported by pydantic as both unknown and missing, and the first explains more. False sorts
    # first, so any other problem comes before a missing field, and the console's placeholder comes last.
    first = min(problems, key=lambda problem: (problem["loc"] == (PLACEHOLDER,), problem["type"] == "missing"))
    path = [str(name) for name in first["loc"]]
    field = ".".join(path)
    message = first["msg"].removeprefix("Value error, ")
    # The problem concerns the input as a whole, as when a validator compares several fields.
    if not path:
        return message
    if first["type"] == "missing" and field == "task":
        return f"task is missing: {expected_input(kind)}"
    if field == PLACEHOLDER:
        return f"{PLACEHOLDER} is the placeholder of the Step Functions console: remove it from the input"
    if first["type"] == "missing":
        return f"{field} is missing: expected a value"
    if first["type"] == "extra_forbidden":
        return _unknown(path, kind)
    # A field that needs an object has another kind of value.
    if first["type"] == "model_type":
        return (
            f"{field} is {short(first['input'])}: "
            f"expected an object with {', '.join(_fields(_contract_at(path, kind)))}"
        )
    if first.get("ctx", {}).get("pattern") == ID_PATTERN:
        return f"{field} is {short(first['input'])}: expected {ID_CHARACTERS}"
    # A number that was given as text, such as "3", gets the hint to leave out the quotes.
    quoted = isinstance(first["input"], str) and number_of(first["input"]) is not None
    return (
        f"{field} is {short(first['input'])}: {message[:1].lower()}{message[1:]}{', without quotes' if quoted else ''}"
    )


def expected_input(kind: type[Contract]) -> str:
    """Return the end of a message, which shows an example of a valid input."""
    return f"expected an input such as {json.dumps(sample_input(kind))}, whose data `edgetrain setup` imports"


def short(value: Any) -> str:
    """Return a value's `repr`, cut to `SHOWN_CHARACTERS`."""
    text = repr(value)
    return text if len(text) <= SHOWN_CHARACTERS else text[: SHOWN_CHARACTERS - 3] + "..."


def _unknown(path: Sequence[str], kind: type[Contract]) -> str:
    """Return the sentence for an unknown field, with the one that was probably meant, and the valid ones."""
    siblings = list(_fields(_contract_at(path[:-1], kind)))
    name = ".".join(path)
    # Look among the fields at the same place first, and then anywhere in the input.
    meant = next((".".join([*path[:-1], near]) for near in _meant(path[-1], siblings)), None)
    meant = meant or next(_meant(path[-1], _nested(kind)), None)
    return (
        f"{name if name.isprintable() and len(name) <= SHOWN_CHARACTERS else short(name)} is not a field of "
        f"{'.'.join(path[:-1]) or 'the input'}{f' (did you mean {meant}?)' if meant else ''}: "
        f"expected one of {', '.join(siblings)}"
    )


def _contract_at(path: Sequence[str], kind: type[Contract]) -> type[Contract]:
    """Return the contract of the object at a path; `kind` itself for an empty path."""
    names = iter(path)
    for name in names:
        field = _fields(kind)[name]
        kind = _contract_of(field) or kind
        # After a field with several contracts, the path has a key or a position, which is no field's name.
        if get_origin(field.annotation) in (dict, list, tuple):
            next(names, None)
    return kind


def _fields(kind: type[Contract]) -> dict[str, FieldInfo]:
    """Return a contract's fields by the names that users type."""
    return {field.alias or name: field for name, field in kind.model_fields.items()}


def _contract_of(field: FieldInfo) -> type[Contract] | None:
    """Return the contract of a field's value, also within a union such as `X | None`; None if it has none."""
    kinds = (field.annotation, *get_args(field.annotation))
    return next((kind for kind in kinds if isinstance(kind, type) and issubclass(kind, Contract)), None)


def _nested(kind: type[Contract], under: str = "") -> Iterator[str]:
    """Yield all fields by their dotted names, the outer ones first."""
    yield from (under + name for name in _fields(kind))
    for name, field in _fields(kind).items():
        inner = _contract_of(field)
        if inner is not None:
            yield from _nested(inner, f"{under}{name}.")


def _meant(name: str, fields: Iterable[str]) -> Iterator[str]:
    """Yield the fields that a typed name may stand for, the likeliest first. A field may occur several times.

    The four rules are: the same letters (`learningRate`), the initials (`lr`), a prefix (`learn`), and a typo. Only the
    last part of a field's dotted name is compared.
    """
    typed = _letters(name)
    if len(typed) > SHOWN_CHARACTERS:  # no field is that long, and comparing thousands of letters takes seconds
        return
    known = {field: field.rsplit(".", 1)[-1] for field in fields}
    yield from (field for field, last in known.items() if _letters(last) == typed)
    yield from (field for field, last in known.items() if "".join(word[0] for word in last.split("_")) == typed)
    yield from (field for field, last in known.items() if len(typed) > 2 and _letters(last).startswith(typed))
    likeness = {field: difflib.SequenceMatcher(None, typed, _letters(last)).ratio() for field, last in known.items()}
    yield from (field for field in sorted(known, key=lambda field: -likeness[field]) if likeness[field] >= ALIKE)


def _letters(name: str) -> str:
    """Return a name's letters and digits, in lower case."""
    return re.sub(r"[\W_]", "", name.casefold())
