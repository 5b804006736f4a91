"""Map characters to their numbers in an alphabet, with tolerance for typographic variants."""

import unicodedata
from collections.abc import Sequence
from functools import cache
from typing import Final

import numpy as np
import numpy.typing as npt

Numbers = npt.NDArray[np.uint8]

#: Characters that text programs substitute for those on the keyboard.
TYPED: Final = {
    **dict.fromkeys("\u2018\u2019\u201a\u201b\u2032\u00b4`", "'"),
    **dict.fromkeys("\u201c\u201d\u201e\u201f\u2033\u00ab\u00bb", '"'),
    **dict.fromkeys("\u2010\u2011\u2012\u2013\u2014\u2015\u2212", "-"),
    **dict.fromkeys("\r\u2028\u2029", "\n"),
    "\t": " ",
}
UNKNOWN: Final = 255


class Alphabet:
    """Characters that are numbered from 0, at most 255.

    A typographic quote or dash, or a letter with an accent, counts as its plain form unless the alphabet has it.
    """

    def __init__(self, characters: str) -> None:
        self.characters = characters
        self.number_of = cache(self._number_of)

    def numbers_of(self, texts: Sequence[str]) -> Numbers:
        """Return the characters' numbers, [texts, length].

        All texts have the same length. `UNKNOWN` marks a character outside the alphabet.
        """
        # UTF-32 gives one number for each character. Each different character is then looked up only once.
        codes = np.frombuffer("".join(texts).encode("utf-32-le", "surrogatepass"), np.uint32)
        different, places = np.unique(codes, return_inverse=True)
        numbers = np.array([self.number_of(chr(code)) for code in different.tolist()], np.uint8)
        return numbers[places.reshape(len(texts), -1)]

    def _number_of(self, character: str) -> int:
        for form in (character, TYPED.get(character, ""), unicodedata.normalize("NFKD", character)[:1]):
            if form and form in self.characters:
                return self.characters.index(form)
        return UNKNOWN
