"""Name a data option in a message as the user would type it: by default as a command's flag.

The same code reads tables for commands, for Python, for sites' policies and for the API's requests, and each of these
spells an option differently. So a message calls `option("totals", "skip")` in place of writing `--totals skip`. A
caller with another spelling, such as `datasets/one_client.py` for a site or a device, sets it with `worded`.
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Final

#: A spelling: it gets an option's Python name and its value, which may be empty, and returns what the user would type.
#: It returns "" for an option that this user cannot set.
Words = Callable[[str, str], str]


def as_flag(name: str, value: str) -> str:
    """Return an option as it is typed in a command: `--totals skip`."""
    return f"--{name.replace('_', '-')} {value}".rstrip()


# The current spelling. As a context variable, it is separate for each thread.
_WORDS: Final = ContextVar[Words]("words", default=as_flag)


def option(name: str, value: str = "") -> str:
    """Return an option in the current spelling, with its value if one is given."""
    return _WORDS.get()(name, value)


def or_option(name: str, value: str, other: str) -> str:
    """Return `, or --name value or other` for the end of a message, or "" if the user cannot set the option."""
    words = option(name, value)
    return f", or {words} or {other}" if words else ""


@contextmanager
def worded(words: Words) -> Iterator[None]:
    """Use this spelling in the messages that are made in the block."""
    token = _WORDS.set(words)
    try:
        yield
    finally:
        _WORDS.reset(token)
