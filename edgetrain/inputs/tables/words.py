"""Split free text into tokens, and hash them to the inputs of a `Text` column (ADR 54).

Hashing needs no vocabulary, which would have to be collected from the clients and published with the model. Published
models and web/src/tables/words.ts rely on every detail, so the tokens must never change.

A `Text` column has a fixed number of model inputs, its *buckets*. `values.py` calls `hash_words` for each cell, and
sets the buckets that it returns. `survey.py` and `headers.py` call `are_sentences` to recognise free text. A `Cell` is
text, or a typed value from a workbook or a Parquet file.
"""

import math
import re
import unicodedata
import zlib
from collections.abc import Collection, Iterator
from functools import lru_cache
from typing import Final

from edgetrain.common.text.names import plain
from edgetrain.common.text.numbers import Cell
from edgetrain.inputs.tables.cells import read_cell_text, spell_number

#: Thai, Lao, Myanmar, Khmer, Japanese, Chinese and Korean,
#: in which spaces do not separate words from each other or from particles.
UNSPACED: Final = re.compile(
    r"[\u0e00-\u0eff\u1000-\u109f\u1780-\u17ff\u3000-\u9fff\uac00-\ud7af\uf900-\ufaff\U00020000-\U0003ffff]"
)
#: What is removed before splitting: variation selectors, halves of broken emoji (surrogates), and the dot that a
#: Turkish capital I leaves in lower case.
DROPPED: Final = re.compile(r"[\ufe00-\ufe0f\ud800-\udfff]|(?<=i)\u0307")
NUMBER: Final = re.compile(r"[-+]?([0-9]+(\.[0-9]*)?|\.[0-9]+)([eE][-+]?[0-9]+)?")
#: A token, in a text whose characters `_classify` has replaced by their classes: a word with its combining marks, one
#: letter of a script without spaces with its marks, or one symbol.
TOKEN: Final = re.compile(r"w[wm]*|um*|s")
#: The length of a word's *stem*: its first characters, which its inflected forms share.
STEM: Final = 4
#: A column is free text if most of its cells have at least this many words. Two letters of a script without spaces
#: count as one word.
MIN_WORDS: Final = 3


def are_sentences(texts: Collection[str]) -> bool:
    """Return whether most texts have as many words as free text has."""
    lengths = (len(text.split()) + len(UNSPACED.findall(text)) // 2 for text in texts)
    return 2 * sum(length >= MIN_WORDS for length in lengths) > len(texts)


def spell_text(cell: Cell) -> str:
    """Return a cell as free text.

    A cell that is only a number is respelled, so that `7.0` and `7` give the same tokens. Workbooks, JSON and pandas
    keep only a number's value, and not how it was written.
    """
    text = read_cell_text(cell)
    return spell_number(number) if NUMBER.fullmatch(text) and math.isfinite(number := float(text)) else text


def hash_words(cell: Cell, buckets: int) -> set[int]:
    """Return the indices of the buckets that a cell's tokens hash to. `buckets` is their total number."""
    return {zlib.crc32(token.encode()) % buckets for token in split_words(spell_text(cell))}


def split_words(text: str) -> Iterator[str]:
    """Yield each word and its stem, each symbol, and in scripts without spaces each letter and each pair of letters."""
    # `plain` normalises the Unicode form and the spaces. The case is then folded with upper() and lower(), because only
    # these are the same in JavaScript. The Greek final sigma becomes the usual one, and a curly apostrophe a straight
    # one.
    text = DROPPED.sub("", plain(text).upper().lower()).replace("\u03c2", "\u03c3").replace("\u2019", "'")
    text = unicodedata.normalize("NFC", text)
    # The span of the last letter of a script without spaces, which makes a pair with a letter that directly follows it.
    last_begin = 0
    last_end = -1
    # Each character is replaced by the letter of its class, so a match has the same span in the text itself.
    for match in TOKEN.finditer("".join(map(_classify, text))):
        begin, end = match.span()
        yield text[begin:end]
        if match[0].startswith("u"):
            if last_end == begin:
                yield text[last_begin:end]
            last_begin = begin
            last_end = end
        elif end - begin >= STEM:
            # The dash keeps a stem apart from a whole word with the same letters.
            yield text[begin : begin + STEM] + "-"


@lru_cache(maxsize=2**14)
def _classify(character: str) -> str:
    """Return the letter of a character's class.

    It is `w` for part of a word, `u` for a letter of a script without spaces, `m` for a combining mark, and a space for
    a space. Anything else is a symbol, `s`, including emoji that are newer than Python.
    """
    group = unicodedata.category(character)[0]
    if group in "LN":
        return "u" if UNSPACED.match(character) else "w"
    if group == "M":
        return "m"
    return " " if character == " " else "s"
