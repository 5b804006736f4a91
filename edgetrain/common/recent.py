"""Remember only the latest entries, in a process that runs for years."""

from typing import TypeVar

Key = TypeVar("Key")
Value = TypeVar("Value")


def remember_recent(entries: dict[Key, Value], key: Key, value: Value, most: int) -> None:
    """Make an entry the newest, and drop the oldest if there are then more than `most`."""
    entries.pop(key, None)
    entries[key] = value
    if len(entries) > most:
        del entries[next(iter(entries))]
