"""Map characters to their numbers in an alphabet, with tolerance for typographic variants."""

import unicodedata
from collections.abc import Sequence
from functools import cache
from typing import Final

import numpy as np
import numpy.typing as npt

Numbers = npt.NDArray[np.uint8]

#: The typographic characters that word processors substitute, each with its plain form on the keyboard. Other line
#: breaks and the tab have one, too.
TYPED: Final = {
    **dict.fromkeys("\u2018\u2019\u201a\u201b\u2032\u00b4`", "'"),
    **dict.fromkeys("\u201c\u201d\u201e\u201f\u2033\u00ab\u00bb", '"'),
    **dict.fromkeys("\u2010\u2011\u2012\u2013\u2014\u2015\u2212", "-"),
    **dict.fromkeys("\r\u2028\u2029", "\n"),
    "\t": " ",
}
#: The number of a character that is not in the alphabet. It is the largest uint8, so an alphabet can use 0 to 254.
UNKNOWN: Final = 255


class Alphabet:
    """At most 255 characters, which are numbered by their position in `characters`. The limit is not checked.

    A typographic quote or dash, or a letter with an accent, counts as its plain form unless the alphabet has it.
    """

    def __init__(self, characters: str) -> None:
        self.characters = characters
        # Each alphabet has its own cache. A decorator on the method would share one, and keep all alphabets alive.
        self.number_of = cache(self._number_of)

    def numbers_of(self, texts: Sequence[str]) -> Numbers:
        """Return the characters' numbers, [texts, length].

        All texts have the same length. `UNKNOWN` marks a character outside the alphabet.
        """
        # UTF-32 gives one number for each character, and "surrogatepass" keeps a lone surrogate from raising an error.
        # Each different character is then looked up only once.
        codes = np.frombuffer("".join(texts).encode("utf-32-le", "surrogatepass"), np.uint32)
        different, places = np.unique(codes, return_inverse=True)
        numbers = np.array([self.number_of(chr(code)) for code in different.tolist()], np.uint8)
        return numbers[places.reshape(len(texts), -1)]

    def _number_of(self, character: str) -> int:
        """Return the number of the first form that the alphabet has: the character, its plain form, or its base letter.

        NFKD splits a letter from its accents, and puts it first.
        """
        for form in (character, TYPED.get(character, ""), unicodedata.normalize("NFKD", character)[:1]):
            if form and form in self.characters:
                return self.characters.index(form)
        return UNKNOWN
