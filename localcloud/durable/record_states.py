"""Detect whether one of moto's records has changed, without serialising it.

`state_of` returns two lists. `now` has the live `__dict__` of the record and of each nested record, so it follows every
change. `then` has copies of them. The record has changed if the lists differ, and comparing them takes only
microseconds.

moto is the library that imitates most AWS services here, and a *record* is one of its objects, such as a user or a key.
It does not report its changes. So `moto_keeping/kept_backend.py` takes a record's state when it saves the record, and
saves it again only if the state shows a change.
"""

from collections.abc import Mapping, Set
from typing import Any, Final, NamedTuple
from weakref import WeakValueDictionary

from localcloud.durable.record_types import SEQUENCES, UNCHANGING, is_record


class _Anything:
    """An object that equals every value. It takes the place of an ignored field in the copy."""

    def __eq__(self, _other: object) -> bool:
        return True

    def __hash__(self) -> int:
        return 0


ANYTHING: Final = _Anything()


class State(NamedTuple):
    """The fields of a record and of its nested records: `now` has the live dictionaries, and `then` their copies."""

    now: list[dict[str, Any]]
    then: list[dict[str, Any]]


def state_of(record: Any, known: Mapping[int, Any], ignored: Set[str]) -> State:
    """Copy the fields of a record.

    Args:
        record: the record to watch.
        known: by `id`, the objects that are saved separately. Changes within them do not count.
        ignored: the fields whose changes do not count, each with its class, as in `LogGroup.streams`.
    """
    state = State([], [])
    # The objects that were already visited, by `id`. Holding them keeps their ids from being reused.
    seen: dict[int, Any] = {}

    def take(record: Any) -> None:
        owner = type(record).__name__
        copied = dict[str, Any]()
        state.now.append(vars(record))
        state.then.append(copied)
        for name, value in list(vars(record).items()):
            copied[name] = ANYTHING if f"{owner}.{name}" in ignored else copy(value)

    def copy(value: Any) -> Any:
        # Containers are copied. Anything else is returned as it is, and so compares as equal until the field gets
        # another value. That includes a nested record: `take` adds its fields to the two lists, where its changes show.
        # `seen` ends cycles.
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
