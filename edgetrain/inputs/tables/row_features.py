"""Which features a sentence encoder's backbone gives for a table's row.

They are those of each text, the standardised inputs that are not tokens, the bends of the numbers, and the products of
pairs of inputs. With the last two, a linear layer learns what would otherwise need a hidden one (ADR 54).
`tasks/pretrained/sentences.py` builds the layers.
"""

from itertools import chain, combinations, islice, product
from typing import Final

from edgetrain.inputs.tables.columns import Columns, Text

#: The features of a text.
WIDTH: Final = 384
#: A column of numbers gets a further feature for each of these distances from its mean, in standard deviations. With
#: them, a linear layer learns a curve that bends there.
BENDS: Final = (-1.0, -0.5, 0.0, 0.5, 1.0, 2.0)
#: The most products of two inputs.
MAX_PAIRS: Final = 2048
#: Their factors are clipped at this many standard deviations. Most pairs are useless, so they are scaled down.
MAX_FACTOR: Final = 3.0
PAIR_SCALE: Final = 0.25


def list_pairs(columns: Columns) -> list[tuple[int, int]]:
    """Return the positions of inputs that are multiplied. They are of two columns, neither of which has free text.

    Pairs of narrow columns come first, so that those of wide categories are left out if there are too many.
    """
    spans = []
    begin = 0
    for column in columns.columns:
        end = begin + len(column.scales) + column.gaps
        if not isinstance(column, Text):
            spans.append(range(begin, end))
        begin = end
    ordered = sorted(combinations(spans, 2), key=lambda pair: len(pair[0]) * len(pair[1]))
    return [*islice(chain.from_iterable(product(one, other) for one, other in ordered), MAX_PAIRS)]


def count_features(columns: Columns, text_width: int = WIDTH) -> int:
    """Return how many features the backbone gives for these columns, whether or not they have a tokenizer yet."""
    others = columns.width - columns.token_inputs
    bends = len(BENDS) * len(columns.locate_numbers())
    return text_width * len(columns.texts) + others + bends + len(list_pairs(columns))
