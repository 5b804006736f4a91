"""Sanitise text from people, files and devices for terminals, web pages and printed JSON.

A *note* is a sentence for the user about their data, such as the lines of a file that were skipped.
"""

import re
from typing import Final

#: Characters that control a terminal or the direction of text, and code points that are not characters.
UNFIT: Final = re.compile(
    "[\x00-\x08\x0b-\x1f\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069\ud800-\udfff\ufffe\uffff]"
)
#: Characters that end a cell or a row, or control a terminal.
CONTROL: Final = re.compile(rf"[\t\n]|{UNFIT.pattern}")
#: Line ends of other systems. A terminal takes a lone carriage return for "overwrite this line".
LINE_ENDS: Final = re.compile("\r\n?")
REPLACEMENT: Final = "\ufffd"
MAX_NOTE_LENGTH: Final = 800
#: Matches a list such as `lines 4, 7-9, ...` with more than ten entries. Group 1 has the first ten, group 2 the others.
MANY_LINES: Final = re.compile(r"\b((?:lines|rows) \d[\d-]*(?:, \d[\d-]*){9})((?:, \d+(?:-\d+)?(?=[,)]|$))+)")
#: The positions in a CSV cell from which a spreadsheet would run text as a formula; writers of CSV insert `'` there or
#: avoid the text. Positions after a separator count too, because a spreadsheet that splits at another separator than
#: ours ignores our quotes. The last four characters are the full-width forms of `=+-@`.
FORMULA: Final = re.compile(r"""(?:^|(?<=[,;|]))(?=[\s"]*[=+\-@\uff1d\uff0b\uff0d\uff20])""")


def printable(text: str) -> str:
    """Replace everything that is not text. Line ends and tabs stay."""
    return UNFIT.sub(REPLACEMENT, LINE_ENDS.sub("\n", text))


def escape_controls(text: str) -> str:
    """Return a name on one line, with escapes for its control characters."""
    return CONTROL.sub(lambda found: found[0].encode("unicode_escape").decode(), text)


def printable_json(document: str) -> str:
    """Escape the same characters in a JSON document, which does not change its values."""
    return UNFIT.sub(lambda match: f"\\u{ord(match.group()):04x}", document)


def shortened(note: str) -> str:
    """Return a note for a terminal, with its long lists of lines cut, and then itself cut after `MAX_NOTE_LENGTH`."""
    note = _count_later_lines(note)
    if len(note) <= MAX_NOTE_LENGTH:
        return note
    return f"{note[:MAX_NOTE_LENGTH]} ... (--json, or `notes` in Python, has the rest)"


def cut_long_lists(note: str) -> str:
    """Cut the lists of lines in a note that exceeds `MAX_NOTE_LENGTH`. Unlike `shortened`, it keeps all other text."""
    return note if len(note) <= MAX_NOTE_LENGTH else _count_later_lines(note)


def _count_later_lines(note: str) -> str:
    """Replace the entries after the tenth of each list of lines by `and N more`."""
    return MANY_LINES.sub(lambda found: f"{found[1]} and {count_lines(found[2]):,} more", note)


def count_lines(entries: str) -> int:
    """Return how many lines a list such as `4, 7-9` has."""
    return sum(int(last or first) - int(first) + 1 for first, last in re.findall(r"(\d+)(?:-(\d+))?", entries))
