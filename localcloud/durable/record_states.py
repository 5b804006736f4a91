"""Detect whether one of moto's records has changed, without serialising it.

`state_of` returns two lists. `now` has the live `__dict__` of the record and of each nested record, so it follows every
change. `then` has copies of them. The record has changed if the lists differ, and comparing them takes only
microseconds.
"""

from collections.abc import Mapping, Set
from typing import Any, Final, NamedTuple
from weakref import WeakValueDictionary

from localcloud.durable.record_types import SEQUENCES, UNCHANGING, is_record


class _Anything:
    """An object that equals every value."""

    def __eq__(self, _other: object) -> bool:
        return True

    def __hash__(self) -> int:
        return 0


ANYTHING: Final = _Anything()


class State(NamedTuple):
    """A copy of the fields of a record and of its nested records. The record has changed if they differ."""

    now: list[dict[str, Any]]
    then: list[dict[str, Any]]


def state_of(record: Any, known: Mapping[int, Any], ignored: Set[str]) -> State:
    """Copy the fields of a record.

    Nested records in `known` (by `id`) are skipped. `ignored` fields (`LogGroup.streams`) may change.
    """
    state = State([], [])
    seen: dict[int, Any] = {}

    def take(record: Any) -> None:
        owner = type(record).__name__
        copied = dict[str, Any]()
        state.now.append(vars(record))
        state.then.append(copied)
        for name, value in list(vars(record).items()):
            copied[name] = ANYTHING if f"{owner}.{name}" in ignored else copy(value)

    def copy(value: Any) -> Any:
        # An object that is returned itself always compares as equal. A nested record is returned so, too: `take` adds
        # its fields to the two lists, where its changes show. `seen` ends cycles.
        if isinstance(value, UNCHANGING) or id(value) in known or id(value) in seen:
            return value
        seen[id(value)] = value
        if is_record(value):
            take(value)
        if isinstance(value, (dict, WeakValueDictionary)):
            return {name: copy(item) for name, item in list(value.items())}
        kind: Any = type(value)
        return kind(map(copy, list(value))) if kind in SEQUENCES.values() else value

    take(record)
    return state
