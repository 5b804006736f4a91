"""Which features a sentence encoder's backbone gives for a table's row. `sentences.py` builds its layers."""

from typing import Final

from edgetrain.inputs.tables.columns import Columns

#: The features of a text.
WIDTH: Final = 384
#: A column of numbers gets a further feature for each of these distances from its mean, in standard deviations. With
#: them, a linear layer learns a curve that bends there.
BENDS: Final = (-1.0, -0.5, 0.0, 0.5, 1.0, 2.0)


def count_features(columns: Columns) -> int:
    """Return how many features the backbone gives for these columns, whether or not they have a tokenizer yet."""
    others = columns.width - columns.token_inputs
    return WIDTH * len(columns.texts) + others + len(BENDS) * len(columns.locate_numbers())
