"""Serialise moto's records as JSON, and read them back. Pickle is not used, because reading a pickle runs code.

A record is stored as the name of its type and its fields. Reading creates it without calling its constructor, and only
accepts types that packages in `PACKAGES` define.

Strings, numbers, booleans and None are stored as they are. Any other value becomes an object, whose keys show its kind:

    {"n": 3, "record": ..., "fields": ...}   the first occurrence of a value, with its number;
                                             likewise with "sequence", "mapping", "type" or "class"
    {"again": 3}                             a further reference to value 3, which keeps sharing and cycles
    {"known": name}                          an object that exists outside these values
    {"enum": type, "value": ...}             a member of an enumeration
    {"bytes": base64} or {"body": name}      a short byte string, or a long one that is stored separately
"""

import base64
from collections.abc import Callable, Mapping
from enum import Enum
from mmap import mmap
from typing import Any, Final
from weakref import WeakValueDictionary

from localcloud.durable.record_types import (
    FACTORIES,
    MAPPINGS,
    PACKAGES,
    PLAIN,
    SEQUENCES,
    VALUES,
    NotKept,
    base_of,
    is_record,
    name_of,
    new_record,
    type_of,
)

__all__ = ["NotKept", "Reader", "Writer"]

#: Longer byte strings are stored separately, as bodies.
BODY_BYTES: Final = 4096


class Writer:
    """Serialises values that may refer to each other."""

    def __init__(
        self, known: Mapping[int, Any], keep_body: Callable[[bytes | mmap], str], emptied: frozenset[str]
    ) -> None:
        """`known` has the names of existing objects by `id`.

        `keep_body` stores a long byte string and returns its name.

        For `emptied` fields (`LogGroup.streams`), only their presence is stored, not their content.
        """
        self._known = known
        self._keep_body = keep_body
        self._emptied = emptied
        #: By `id`: the number of each value that others may refer to, and the value itself,
        #: which keeps its `id` from being reused.
        self._numbers: dict[int, tuple[int, Any]] = {}

    def fields(self, record: Any) -> dict[str, Any]:
        """Serialise the fields of a record.

        Raises:
            NotKept: a value has a type that cannot be serialised.
        """
        owner = type(record).__name__
        written = {}
        for name, value in list(vars(record).items()):
            try:
                written[name] = self.write(_empty(value) if f"{owner}.{name}" in self._emptied else value)
            except NotKept as error:
                raise NotKept(f"{owner}.{name}: {error}") from error
        return written

    def record(self, record: Any) -> dict[str, Any]:
        """Serialise a record, even a known one, for `new_record` and `Reader.fill`. Raises `NotKept`."""
        kind: Any = type(record)
        return {"record": name_of(kind), "fields": self.fields(record)}

    def write(self, value: Any) -> Any:
        """Serialise a value. Raises `NotKept`."""
        if type(value) in PLAIN:
            return value
        if id(value) in self._known:
            return {"known": self._known[id(value)]}
        if isinstance(value, Enum):
            return {"enum": name_of(type(value)), "value": value.value}
        if isinstance(value, (bytes, mmap)):
            return _written_bytes(value, self._keep_body)
        if id(value) in self._numbers:
            return {"again": self._numbers[id(value)][0]}
        number = len(self._numbers)
        self._numbers[id(value)] = (number, value)
        return {"n": number, **self._new(value)}

    def _new(self, value: Any) -> dict[str, Any]:
        kind: Any = type(value)
        if kind.__name__ in SEQUENCES and not kind.__module__.startswith(PACKAGES):
            return {"sequence": kind.__name__, "items": [self.write(item) for item in list(value)]}
        if isinstance(value, (dict, WeakValueDictionary)):
            return self._mapping(value)
        for name, (is_of_type, write, _) in VALUES.items():
            if is_of_type(value):
                return {"type": name, "value": write(value)}
        if isinstance(value, type) and value.__module__.startswith(PACKAGES):
            return {"class": name_of(value)}
        if is_record(value):
            return self.record(value)
        raise NotKept(f"{kind.__module__}.{kind.__qualname__}")

    def _mapping(self, value: Any) -> dict[str, Any]:
        kind: Any = type(value)
        # `dict.items` reads what is stored, even if one of moto's subclasses overrides the method.
        pairs = value.items() if isinstance(value, WeakValueDictionary) else dict.items(value)
        items = [[self.write(name), self.write(item)] for name, item in list(pairs)]
        if kind.__module__.startswith(PACKAGES):
            return {"record": name_of(kind), "fields": self.fields(value), "items": items}
        if kind.__name__ not in MAPPINGS:
            raise NotKept(f"{kind.__module__}.{kind.__qualname__}")
        # For a `defaultdict`, "makes" stores the name of its factory, if that is one of `FACTORIES`.
        factory = getattr(getattr(value, "default_factory", None), "__name__", "")
        return {"mapping": kind.__name__, "items": items, **({"makes": factory} if factory in FACTORIES else {})}


class Reader:
    """Reads values in the order in which one `Writer` wrote them."""

    def __init__(self, known: Callable[[Any], Any], body: Callable[[str], bytes | mmap]) -> None:
        """`known` finds an existing object, and `body` a long byte string, by name."""
        self._known = known
        self._body = body
        # The values read so far, by their numbers, for the references `again`.
        self.made: dict[int, Any] = {}

    def fill(self, record: Any, written: Mapping[str, Any]) -> None:
        """Set a record's fields to the stored values.

        Nested records and mappings are updated in place, because some have factories that cannot be serialised.
        """
        attributes = vars(record)
        attributes.update({name: self.read(value, attributes.get(name)) for name, value in written.items()})

    def read(self, written: Any, existing: Any = None) -> Any:
        """Read a value. `existing` is the value that it replaces.

        Raises:
            StoreUnreadable: its type is unknown, or it is malformed.
        """
        if not isinstance(written, dict):
            return written
        if "n" in written:
            return self._new(written["n"], written, existing)
        if "again" in written:
            return self.made[written["again"]]
        if "known" in written:
            return self._known(written["known"])
        if "enum" in written:
            return type_of(written["enum"], Enum)(written["value"])
        return self._body(written["body"]) if "body" in written else base64.b64decode(written["bytes"])

    def _new(self, number: int, written: Mapping[str, Any], existing: Any) -> Any:
        if "sequence" in written:
            return self._sequence(number, written)
        if "type" in written:
            # The third function of an entry is the one that reads.
            value = VALUES[written["type"]][2](written["value"])
        elif "class" in written:
            value = type_of(written["class"])
        else:
            value = _container(written, existing)
        self.made[number] = value  # before its parts, which may refer to it
        if "fields" in written:
            self.fill(value, written["fields"])
        for name, item in written.get("items", ()):
            _put(value, self.read(name), self.read(item))
        return value

    def _sequence(self, number: int, written: Mapping[str, Any]) -> Any:
        kind = SEQUENCES[written["sequence"]]
        add = getattr(kind, "append", None) or getattr(kind, "add", None)
        if add is None:  # a tuple or a frozenset, which can only be created after its items
            self.made[number] = kind(self.read(item) for item in written["items"])
        else:
            sequence = self.made[number] = kind()
            for item in written["items"]:
                add(sequence, self.read(item))
        return self.made[number]


def _container(written: Mapping[str, Any], existing: Any) -> Any:
    """Return the existing record or mapping, emptied, if it has the stored type; else create one."""
    if "record" in written:
        container = existing if type(existing) is type_of(written["record"]) else new_record(written["record"])
    elif type(existing).__name__ == written["mapping"]:
        container = existing
    else:
        container = MAPPINGS[written["mapping"]]()
        if "makes" in written:
            container.default_factory = FACTORIES[written["makes"]]
    if "items" in written:
        container.clear()
    return container


def _empty(value: Any) -> Any:
    """Return the empty value for a field."""
    return {} if isinstance(value, Mapping) else type(value)()


def _put(mapping: Any, name: Any, value: Any) -> None:
    """Set an item without calling the mapping's own `__setitem__`."""
    if isinstance(mapping, dict):
        base_of(type(mapping)).__setitem__(mapping, name, value)
    else:
        mapping[name] = value


def _written_bytes(value: bytes | mmap, keep_body: Callable[[bytes | mmap], str]) -> dict[str, str]:
    if len(value) > BODY_BYTES:
        return {"body": keep_body(value)}
    return {"bytes": base64.b64encode(value).decode()}
