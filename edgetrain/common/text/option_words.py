"""Name an option in a message as the user would type it: by default as a command's flag.

The same code works for commands, for Python, for sites' policies and for the API's requests, and each of these spells
an option differently. So a message calls `option("totals", "skip")` in place of writing `--totals skip`. A caller with
another spelling sets it with `worded`, as `arguments/calls.py` does for a program, and `datasets/one_client.py`
for a site or a device.
"""

import json
import re
import shlex
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Final

from edgetrain.common.options import flag

#: A spelling: it gets an option's Python name and its value, which may be empty, and returns what the user would type.
#: It returns "" for an option that this user cannot set.
Words = Callable[[str, str], str]
#: The options without a value, which are `True` in Python.
SWITCHES: Final = (
    *("afresh", "baselines", "central", "columns", "explain", "fleet", "follow", "force", "header", "personal"),
    *("promote", "public", "secure_aggregation", "server", "share_counts", "test_last", "with_examples"),
)
#: The options that Python does not write as their name and an equals sign.
KEYWORDS: Final = {
    **{name: f"{name}=True" for name in SWITCHES},
    "detach": "require_enrolled=False",
    "no_baselines": "baselines=False",
    "no_header": "header=False",
    "policy": "file=",
    "run": "runs=",
    "verbose": "say=print, or your own reporter as progress=,",
}
#: How the names of options end whose values are texts, even if they have only digits.
TEXT_ENDINGS: Final = ("_column", "account", "by", "sites", "task")
#: Numbers, and placeholders such as `FILE`. They get no quotes in Python.
UNQUOTED: Final = re.compile(r"-?(0|[1-9]\d*)(\.\d+)?|N|NAME|DIR|FILE|DAYS|ID")


def as_flag(name: str, value: str) -> str:
    """Return an option as it is typed in a command: `--totals skip`."""
    return f"{flag(name)} {value}".rstrip()


def as_keyword(name: str, value: str) -> str:
    """Return an option as it is written in a call: `totals="skip"`, or `totals=` without a value."""
    keyword = KEYWORDS.get(name, f"{name}=")
    if not value or (UNQUOTED.fullmatch(value) and not (value.isdigit() and name.endswith(TEXT_ENDINGS))):
        return keyword + value
    # The value is one text in a shell's quotes, or else it may list choices.
    inner = value[1:-1].replace("'\"'\"'", "'")
    texts = [inner] if shlex.quote(inner) == value else value.split(" or ")
    # JSON's notation of a text is also a string literal in Python.
    return keyword + " or ".join(json.dumps(text, ensure_ascii=False) for text in texts)


# The current spelling. As a context variable, it is separate for each thread.
_WORDS: Final = ContextVar[Words]("words", default=as_flag)


def get_words() -> Words:
    """Return the current spelling."""
    return _WORDS.get()


def option(name: str, value: object = "") -> str:
    """Return an option in the current spelling, with its value if one is given."""
    return get_words()(name, str(value))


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
