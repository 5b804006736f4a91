"""Parse users' TOML files with guards against input that `tomllib` handles badly.

A very long dotted key would take it too much time and memory. Deep nesting and huge numbers make it raise other errors
than `TOMLDecodeError`. All of these become `TomlInvalid`.
"""

import re
import tomllib
from collections.abc import Callable
from typing import Any, Final

#: The largest file. Callers apply this limit when they read it, and `parse_toml` does not check it.
MAX_TOML_BYTES: Final = 1_000_000
#: The parser's time and memory grow with the square of a dotted key's parts.
MAX_KEY_PARTS: Final = 100
#: One part of a dotted key: a bare word, or a string in double or single quotes. The possessive quantifiers (`*+`,
#: `++`) keep the search from backtracking.
KEY_PART: Final = r"""[ \t]*+(?:[\w-]++|"(?:[^"\\\n]|\\.)*"|'[^'\n]*+')[ \t]*+"""
#: Matches `MAX_KEY_PARTS` parts that each follow a dot, anywhere in the text, and so also in a string or a comment.
LONG_KEY: Final = re.compile(rf"(?:\.{KEY_PART}){{{MAX_KEY_PARTS}}}")


class TomlInvalid(ValueError):
    """The text is not TOML, or exceeds a limit of the parser. The message says why."""


def parse_toml(text: str, parse_float: Callable[[str], Any] = float) -> dict[str, Any]:
    """Parse text, or raise `TomlInvalid`. `parse_float` converts the text of each float, as in `tomllib.loads`."""
    if LONG_KEY.search(text):
        raise TomlInvalid(f"a key has more than {MAX_KEY_PARTS} parts")
    try:
        settings = tomllib.loads(text, parse_float=parse_float)
        # Python refuses to convert integers of thousands of digits from or to decimal text, with a `ValueError`. A
        # hexadecimal one passes the parser, so `repr` is called only to raise that error here, and not in a later
        # message.
        repr(settings)
    except tomllib.TOMLDecodeError as error:
        raise TomlInvalid(str(error)) from error
    except RecursionError as error:
        raise TomlInvalid("lists or tables are nested too deeply") from error
    except ValueError as error:
        raise TomlInvalid("a whole number has thousands of digits") from error
    return settings
