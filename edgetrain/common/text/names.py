"""Compare and list names, such as those of classes and columns.

Users spell one name in several ways, as in `Cat` and `cat `. So the readers of data compare names by their `plain`
form, and show them as they were written.
"""

import unicodedata
from collections.abc import Iterable, Sequence
from typing import Final

#: How many names an error message lists.
SHOWN: Final = 10
#: Characters without a width, which are often copied from web pages: the soft hyphen, zero-width spaces and joiners,
#: marks of direction, and the byte order mark. As a table for `str.translate`, it deletes them.
UNSEEN: Final = dict.fromkeys(map(ord, "\u00ad\u200b\u200c\u200d\u200e\u200f\u2060\ufeff"))


def plain(text: str) -> str:
    """Return the form in which names are compared.

    It ignores letter case, extra spaces, full-width letters, the Unicode form of accents, and invisible characters.
    """
    if not text.isascii():
        text = unicodedata.normalize("NFKC", text.translate(UNSEEN))
    return " ".join(text.casefold().split())


def merge_spellings(names: Iterable[str]) -> list[str]:
    """Return one name for each `plain` form among these, sorted: `dog`, `Cat` and `cat` give `Cat` and `dog`.

    Each has its first spelling, with composed accents and without extra spaces. A name of only spaces stays as it is.
    """
    first: dict[str, str] = {}
    for name in names:
        first.setdefault(plain(name), " ".join(unicodedata.normalize("NFC", name).split()) or name)
    return sorted(first.values())


def listed(names: Sequence[str]) -> str:
    """Join names with commas for a message. After the first `SHOWN` of them, `...` stands for the rest."""
    return ", ".join(names[:SHOWN]) + (", ..." if len(names) > SHOWN else "")
