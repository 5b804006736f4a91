"""Read a label column whose cells list *tags*, such as `rust;leak`, as the labels of a multilabel task.

A cell is split at the first of `SEPARATORS` that it has, so a tag may contain the later ones. It may also be a list as
Python, NumPy or JSON writes it. An empty cell is an example without a tag, whereas a gap such as `NA` has no label.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.names import plain
from edgetrain.inputs.tables.cells import distinct, is_gap, is_number, read_cell_text
from edgetrain.inputs.tables.table import Table

SEPARATORS: Final = ";|,"
QUOTED: Final = re.compile(r"""'([^']*)'|"([^"]*)\"""")
QUOTED_LIST: Final = re.compile(rf"[\[({{]\s*(?:(?:{QUOTED.pattern})[\s,]*)*[\])}}]")
#: A single combination in a smaller share of the rows is a slip among classes.
MIN_COMBINED_SHARE: Final = 0.01


def split_tags(text: str, known: Collection[str] = ()) -> list[str]:
    """Return the tags in a cell's text. One that is among the `known` plain names is not split."""
    if plain(text) in known:
        return [text]
    if QUOTED_LIST.fullmatch(text):
        parts = [single or double for single, double in QUOTED.findall(text)]
    else:
        is_list = text[:1] + text[-1:] in ("[]", "{}")
        parts = (text[1:-1] if is_list else text).split(SEPARATORS[_rank_separator(text)])
    return [" ".join(part.split()) for part in parts if plain(part)]


def _rank_separator(text: str) -> int:
    """Return the position of the first of `SEPARATORS` that the text has, or else that of the last."""
    return next((rank for rank, separator in enumerate(SEPARATORS) if separator in text), len(SEPARATORS) - 1)


def are_tags(counts: Mapping[str, int]) -> bool:
    """Return whether a column lists tags, given the number of rows with each of its texts.

    The parts of a class such as `Smith, John` keep their positions. A tag's position depends on the cell's other tags.
    """
    rows = Counter[tuple[str, ...]]()
    for text, count in counts.items():
        rows[(text,) if is_number(text) else tuple(map(plain, split_tags(text)))] += count
    combined = [cell for cell in rows if len(cell) > 1]
    if not combined:
        return False
    if all(QUOTED_LIST.fullmatch(text) for text in counts):
        return True
    if len(combined) == 1 and rows[combined[0]] < MIN_COMBINED_SHARE * rows.total():
        return False
    # Cells of one length are records, such as the ranges `[0, 10]` and `[10, 20]`, unless their order is free.
    has_free_order = len({*map(frozenset, combined)}) < len(combined)
    if len({*map(len, rows)}) == 1 and not has_free_order:
        return False
    positions = defaultdict[str, set[int]](set)
    for cell in rows:
        for part in cell:
            positions[part].add(cell.index(part))
    later = [positions[part] for cell in combined for part in cell[1:]]
    moving = [found for found in later if len(found) > 1]
    return 2 * len(moving) >= len(later) and any(0 in found for found in moving)


def count_cells(table: Table, place: int) -> Counter[str]:
    """Return the number of rows with each text of a column, without its gaps."""
    cells, codes = distinct(table.columns[place])
    counts = Counter[str]()
    for cell, count in zip(cells, np.bincount(codes, minlength=len(cells)).tolist(), strict=True):
        if not is_gap(cell, table.missing):
            counts[read_cell_text(cell)] += count
    return counts


def count_tags(cells: Mapping[str, int], labels: Iterable[str] = ()) -> Counter[str]:
    """Return the number of rows with each tag, from those with each text. Known tags are spelt as in `labels`."""
    spellings = {plain(label): label for label in labels}
    counts = Counter[str]()
    # In this order, `Smith, John` is known as one tag from `Smith, John;Lee` before it is met alone.
    for text in sorted(cells, key=lambda text: -1 if QUOTED_LIST.fullmatch(text) else _rank_separator(text)):
        for tag in {spellings.setdefault(plain(tag), tag) for tag in split_tags(text, spellings)}:
            counts[tag] += cells[text]
    return counts


def skip_new_tags(table: Table, place: int, labels: Sequence[str]) -> tuple[Table, Counter[str]]:
    """Return the table without the rows of tags that the task lacks. Each such row is counted for its first new tag."""
    texts, codes = index_texts(table, place)
    known = {*map(plain, labels)}
    new = [next((tag for tag in split_tags(text or "", known) if plain(tag) not in known), "") for text in texts]
    counts = Counter[str]()
    for tag, count in zip(new, np.bincount(codes, minlength=len(new)).tolist(), strict=True):
        if tag:
            counts[tag] += count
    # If the encoding was guessed (`doubt`), a tag beyond ASCII may be a known one that was decoded wrongly.
    if not counts or (table.doubt and not all(map(str.isascii, counts))):
        return table, Counter()
    return table.rows(np.array([not tag for tag in new], bool)[codes]), counts


def index_texts(table: Table, place: int) -> tuple[list[str | None], Array]:
    """Return a column's different texts, with None for a gap that is not empty, and each row's position among them."""
    cells, codes = distinct(table.columns[place])
    return [None if text and is_gap(text, table.missing) else text for text in map(read_cell_text, cells)], codes
