"""Write the values of a task's attributes as JSON, and read them again with their types.

`memory.py` caches what executing a task's file has given. It stores values this way, because reading them runs no code
of Keras or of the user. A value is *plain* if it consists only of numbers, strings, None, lists, tuples, dicts,
`RECORDS` and *contracts*, which are the pydantic models in `edgetrain.contracts`. Everything but a scalar becomes a
list that begins with its type: `(1, 2)` is written as `["tuple", 1, 2]`.
"""

import json
from importlib import import_module
from typing import Any, Final

import numpy as np

from edgetrain.contracts import Contract
from edgetrain.inputs.tables.columns import Category, Columns, Date, Number, Text
from edgetrain.inputs.tables.tokens import Tokenizer
from edgetrain.tasks.base import ModelShapes
from edgetrain.tasks.compiler.built_programs import Ids

CONTRACTS: Final = "edgetrain.contracts."
#: Besides the contracts: the classes whose objects are nothing but their attributes.
RECORDS: Final = {kind.__name__: kind for kind in (Category, Columns, Date, Ids, ModelShapes, Number, Text, Tokenizer)}
CONTAINERS: Final = {"list": list, "tuple": tuple}


def text_of(value: Any) -> str | None:
    """Return a value as JSON, or None if it is not plain."""
    try:
        return json.dumps(_encoded(value))
    except _NotPlain:
        return None


def value_of(text: str | bytes) -> Any:
    """Return the value that `text_of` was given. NumPy's numbers become Python's."""
    return _decoded(json.loads(text))


class _NotPlain(Exception):
    """A value has code of its own."""


def _encoded(value: Any) -> Any:
    """Return a value in the form that is written as JSON. Raise `_NotPlain` if any part of it is not plain.

    Types are compared exactly, because a user's subclass may have behaviour that its values do not restore.
    """
    kind = type(value)
    if isinstance(value, np.str_ | np.bool_ | np.integer | np.floating):
        return value.item()
    if value is None or kind in (bool, int, float, str):
        return value
    if kind in CONTAINERS.values():
        return [kind.__name__, *map(_encoded, value)]
    if kind is dict:
        return ["dict", *map(_encoded, value.items())]
    if kind in RECORDS.values():
        return [kind.__name__, _encoded(vars(value))]
    if isinstance(value, Contract) and kind.__module__.startswith(CONTRACTS):
        # The names of the fields that were set follow the values, because a stated default differs from an omitted one.
        fields = {name: getattr(value, name) for name in kind.model_fields}
        return [
            f"{kind.__module__.removeprefix(CONTRACTS)}:{kind.__name__}",
            _encoded(fields),
            *sorted(value.model_fields_set),
        ]
    raise _NotPlain


def _decoded(value: Any) -> Any:
    """Return the value for which `_encoded` has given this form."""
    if not isinstance(value, list):
        return value
    name = value[0]
    parts = [*map(_decoded, value[1:])]
    if name == "dict":
        return dict(parts)
    if name in CONTAINERS:
        return CONTAINERS[name](parts)
    if name in RECORDS:
        # The stored attributes are those of a finished object, so its constructor is not called again.
        record = object.__new__(RECORDS[name])
        vars(record).update(parts[0])
        return record
    module, _, kind = name.partition(":")
    # `parts` has the fields, and then the names of those that were set. They were valid when written, and are not
    # validated again.
    return getattr(import_module(CONTRACTS + module), kind).model_construct({*parts[1:]}, **parts[0])
