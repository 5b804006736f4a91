"""Read a column of text as categories in an ONNX graph.

An exported model can take a table's raw columns. `columns.py` calls `read_codes` to add the operators that turn a
column's texts into *codes*, the numbers of its categories. They imitate `inputs/tables/spellings.py`, which reads the
same texts for training. `values` are the task's categories, and `missing` are further texts that stand for a *gap*, a
cell without a value.

The known spellings are looked up. Only the different texts that remain go through regular expressions, which accept
other letter cases, spaces and spellings of numbers. ONNX's expressions have the syntax of the library RE2.

Nothing is computed here: a `Tensor` is the name of a value in the graph. `graph.apply` adds an ONNX operator, and
`graph.store` a constant.
"""

import re
import unicodedata
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Final

import numpy as np

from edgetrain.common.text.names import plain
from edgetrain.inputs.tables.cells import GAP
from edgetrain.inputs.tables.spellings import UNKNOWN, find_codes, list_known_numbers, list_known_words
from edgetrain.tasks.export.tables.writer import GraphWriter, Tensor

#: The code that the look-up gives a text that it does not have. The regular expressions then replace it.
NOT_FOUND: Final = -1
#: One of the characters that `str.split` takes for spaces, in the syntax of RE2.
SPACE: Final = r"[\s\v\x1c-\x1f\x85\pZ]"
#: The most categories that `_choose_code` gets at once, because RE2 limits the memory of one expression.
MAX_ALTERNATIVES: Final = 127


def read_codes(graph: GraphWriter, texts: Tensor, values: Sequence[str], missing: Collection[str]) -> Tensor:
    """Return int64 [rows]: 0 for an unknown text, 1 for the first of the `values`, and `len(values) + 1` for a gap."""
    # The look-up has the categories as they are spelled in the task, and two common spellings of a gap.
    spellings = [*dict.fromkeys(["", "nan", *values])]
    codes = graph.apply(
        "LabelEncoder",
        texts,
        keys_strings=spellings,
        values_int64s=find_codes(spellings, values, missing),
        default_int64=NOT_FOUND,
    )
    is_left = graph.apply("Equal", codes, graph.store(NOT_FOUND, np.int64))
    rows = graph.reshape(graph.apply("NonZero", is_left), -1)
    # `rows` are those not found. Each different text among them is matched once; `places` leads back to the rows.
    different, _, places = graph.apply_with_outputs("Unique", [graph.apply("Gather", texts, rows)], 3, {})
    found = graph.apply("Gather", _match_spellings(graph, different, values, missing), places)
    return graph.apply("ScatterElements", codes, rows, found)


def _match_spellings(graph: GraphWriter, texts: Tensor, values: Sequence[str], missing: Collection[str]) -> Tensor:
    """Return the codes of texts that are not spelled as in the training data.

    A text that matches in several ways gets the code of the word, or else of the number, or else that of a gap.
    """
    is_gap = _match(graph, texts, [GAP.pattern])
    codes = graph.apply("Where", is_gap, graph.store(len(values) + 1, np.int64), graph.store(UNKNOWN, np.int64))
    # A later match replaces an earlier code, so this order gives the priority.
    for patterns in (_list_number_patterns(values, missing), _list_word_patterns(values, missing)):
        entries = [*patterns.items()]
        for begin in range(0, len(entries), MAX_ALTERNATIVES):
            codes = _choose_code(graph, texts, dict(entries[begin : begin + MAX_ALTERNATIVES]), codes)
    return codes


def _choose_code(graph: GraphWriter, texts: Tensor, patterns: Mapping[int, Sequence[str]], otherwise: Tensor) -> Tensor:
    """Return for each text the code whose patterns it matches, or its entry in `otherwise` if it matches none.

    `patterns` maps each code to its patterns. The codes get the positions 1, 2, 3 and so on. For each bit of a
    position, one expression matches the patterns of all codes that have this bit set. So 127 codes need only seven
    expressions. No text may match the patterns of two codes, because their bits would mix.
    """
    bits = len(patterns).bit_length()
    position = graph.store(0, np.int64)
    for bit in (2**exponent for exponent in range(bits)):
        with_bit = [
            pattern
            for number, code_patterns in enumerate(patterns.values(), 1)
            if number & bit
            for pattern in code_patterns
        ]
        is_set = graph.cast(_match(graph, texts, with_bit), np.int64)
        position = graph.apply("Add", position, graph.apply("Mul", is_set, graph.store(bit, np.int64)))
    # The table maps each position to its code. Positions count from 1, and 0 means that no pattern has matched.
    table = np.pad([*patterns], (1, 2**bits - len(patterns) - 1), constant_values=UNKNOWN)
    return graph.apply("Where", graph.cast(position, np.bool_), graph.look_up(table, np.int64, position), otherwise)


def _match(graph: GraphWriter, texts: Tensor, patterns: Iterable[str]) -> Tensor:
    """Return which texts match one of the patterns, in any letter case and between any spaces."""
    return graph.apply("RegexFullMatch", texts, pattern=f"(?i){SPACE}*(?:{'|'.join(patterns)}){SPACE}*")


def _list_word_patterns(values: Sequence[str], missing: Collection[str]) -> dict[int, list[str]]:
    """Return code -> the patterns of its words: its category, and for example other words for yes or for a gap."""
    patterns = defaultdict[int, list[str]](list)
    for word, code in list_known_words(values, missing).items():
        # The plain form of m² is m2, and RE2 does not take one for the other.
        patterns[code] += dict.fromkeys(map(_write_word_pattern, (plain(word), word.lower())))
    return patterns


def _write_word_pattern(word: str) -> str:
    """Return the pattern of a word in lower case.

    It accepts any spaces between the word's parts, composed or separate accents, and ß for ss.
    """
    parts = []
    for letter in re.findall("ss|.", " ".join(word.split())):
        forms = dict.fromkeys([letter, "ß" if letter == "ss" else unicodedata.normalize("NFD", letter)])
        escaped = "|".join("".join(map(_escape, form)) for form in forms)
        if letter == " ":
            parts.append(f"{SPACE}+")
        else:
            parts.append(f"(?:{escaped})" if len(forms) > 1 else escaped)
    return "".join(parts)


def _escape(character: str) -> str:
    """Return a character as a literal for RE2: unchanged if it is a letter or a digit, otherwise by its number."""
    return character if character.isalnum() else f"\\x{{{ord(character):x}}}"


def _list_number_patterns(values: Sequence[str], missing: Collection[str]) -> dict[int, list[str]]:
    """Return code -> the patterns of its numbers, so that for example `7.0` is read as the category `7`."""
    patterns = defaultdict[int, list[str]](list)
    for number, code in list_known_numbers(values, missing).items():
        patterns[code].append(_write_number_pattern(number))
    return patterns


def _write_number_pattern(number: float) -> str:
    """Return the pattern of a number: with any padding zeros and either decimal mark, or as Python prints it."""
    # `fraction` is empty for a whole number. The result's second alternative covers an exponent, as in `1e-07`.
    whole, fraction = np.format_float_positional(abs(number)).split(".")
    if number == 0:
        return "[-+]?(?:0+(?:[.,]0*)?|[.,]0+)"
    sign = "-" if number < 0 else r"\+?"
    ending = f"[.,]{fraction}0*" if fraction else "(?:[.,]0*)?"
    return f"{sign}0*{whole.lstrip('0')}{ending}|{''.join(map(_escape, repr(number)))}"
