"""Sanitise text from people, files and devices for terminals, web pages and printed JSON."""

import re
from typing import Final

#: Characters that control a terminal or the direction of text, and code points that are not characters.
UNFIT: Final = re.compile(
    "[\x00-\x08\x0b-\x1f\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069\ud800-\udfff\ufffe\uffff]"
)
#: Line ends of other systems. A terminal takes a lone carriage return for "overwrite this line".
LINE_ENDS: Final = re.compile("\r\n?")
REPLACEMENT: Final = "\ufffd"
MAX_NOTE_LENGTH: Final = 800
#: The first ten entries of a longer list of lines or rows, and the others.
MANY_LINES: Final = re.compile(r"\b((?:lines|rows) \d[\d-]*(?:, \d[\d-]*){9})((?:, \d+(?:-\d+)?(?=[,)]|$))+)")
#: The places from which a spreadsheet would run text as a formula.
#: One that splits at another separator ignores our quotes.
FORMULA: Final = re.compile(r"""(?:^|(?<=[,;|]))(?=[\s"]*[=+\-@\uff1d\uff0b\uff0d\uff20])""")


def printable(text: str) -> str:
    """Replace everything that is not text. Line ends and tabs stay."""
    return UNFIT.sub(REPLACEMENT, LINE_ENDS.sub("\n", text))


def printable_json(document: str) -> str:
    """Escape the same characters in a JSON document, which does not change its values."""
    return UNFIT.sub(lambda match: f"\\u{ord(match.group()):04x}", document)


def shortened(note: str) -> str:
    """Cut a note about data that lists too much for a terminal."""
    note = _count_later_lines(note)
    if len(note) <= MAX_NOTE_LENGTH:
        return note
    return f"{note[:MAX_NOTE_LENGTH]} ... (--json, or `notes` in Python, has the rest)"


def cut_long_lists(note: str) -> str:
    """Return a note that counts the later entries of its lists of lines, if it would otherwise be very long."""
    return note if len(note) <= MAX_NOTE_LENGTH else _count_later_lines(note)


def _count_later_lines(note: str) -> str:
    return MANY_LINES.sub(lambda found: f"{found[1]} and {count_lines(found[2]):,} more", note)


def count_lines(entries: str) -> int:
    """Return how many lines a list such as `4, 7-9` has."""
    return sum(int(last or first) - int(first) + 1 for first, last in re.findall(r"(\d+)(?:-(\d+))?", entries))
