"""Compare and list names, such as those of classes and columns."""

import unicodedata
from collections.abc import Iterable, Sequence
from typing import Final

#: How many names an error message lists.
SHOWN: Final = 10
#: Characters without a width, which are often copied from web pages.
UNSEEN: Final = dict.fromkeys(map(ord, "\u00ad\u200b\u200c\u200d\u200e\u200f\u2060\ufeff"))


def plain(text: str) -> str:
    """Return the form in which names are compared.

    It ignores letter case, extra spaces, full-width letters, the Unicode form of accents, and invisible characters.
    """
    if not text.isascii():
        text = unicodedata.normalize("NFKC", text.translate(UNSEEN))
    return " ".join(text.casefold().split())


def merge_spellings(names: Iterable[str]) -> list[str]:
    """Return the names that differ by `plain`, sorted.

    Each has its first spelling, with composed accents and without extra spaces.
    """
    first: dict[str, str] = {}
    for name in names:
        first.setdefault(plain(name), " ".join(unicodedata.normalize("NFC", name).split()) or name)
    return sorted(first.values())


def listed(names: Sequence[str]) -> str:
    """List names for an error message; of many only the first ones."""
    return ", ".join(names[:SHOWN]) + (", ..." if len(names) > SHOWN else "")
