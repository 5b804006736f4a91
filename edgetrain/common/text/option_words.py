"""Name a data option in a message as its reader would type it: as a flag, unless the caller has other words.

The same reader of tables serves commands, Python, sites' policies and requests, and each spells an option differently.
Its messages call `option("totals", "skip")`, and an entrance sets its own spelling with `worded`.
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Final

#: Returns the words for an option's Python name, and for its value if that is not empty.
Words = Callable[[str, str], str]


def as_flag(name: str, value: str) -> str:
    """Return an option as it is typed in a command: `--totals skip`."""
    return f"--{name.replace('_', '-')} {value}".rstrip()


_WORDS: Final = ContextVar[Words]("words", default=as_flag)


def option(name: str, value: str = "") -> str:
    """Return the words for an option, with its value if one is given, as the current reader would type them."""
    return _WORDS.get()(name, value)


def or_option(name: str, value: str, other: str) -> str:
    """Return `, or --name value or other` for the end of a message, or "" if the reader cannot set the option."""
    words = option(name, value)
    return f", or {words} or {other}" if words else ""


@contextmanager
def worded(words: Words) -> Iterator[None]:
    """Use these words in the messages that are made in the block."""
    token = _WORDS.set(words)
    try:
        yield
    finally:
        _WORDS.reset(token)
