"""Remember only the latest entries, in a process that runs for years."""


def remember_recent[Key, Value](entries: dict[Key, Value], key: Key, value: Value, most: int) -> None:
    """Make an entry the newest, and drop the oldest if there are then more than `most`."""
    entries.pop(key, None)
    entries[key] = value
    if len(entries) > most:
        del entries[next(iter(entries))]
