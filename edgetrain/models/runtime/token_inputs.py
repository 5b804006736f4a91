"""Token ids in the form that Hugging Face's models take, for a trainer with `text_input` and for its exported graph.

Edgetrain's examples have -1 for each token that a text lacks. Such models expect their tokenizer's own id for padding,
and an attention mask. The tokenizer of a `text_input` has that id in its file (`tasks/files/text_input.py`).
"""

import json
from collections.abc import Callable
from dataclasses import dataclass
from functools import lru_cache
from typing import Any, Final, Self

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.contracts import TaskSpec
from edgetrain.contracts.columns import NO_TOKEN
from edgetrain.inputs.tables.tokens import Tokenizer

INPUT_IDS: Final = "input_ids"
ATTENTION_MASK: Final = "attention_mask"
TOKEN_TYPE_IDS: Final = "token_type_ids"  # noqa: S105
#: Made-up texts of different lengths, on which tokenizers and graphs are tried.
SENTENCES: Final = (
    "Why hasn't my new card arrived yet?",
    "No",
    "The café's Wi-Fi costs 3.50 €,  and was SLOW. " * 40,
    "Thank you, that works!",
)


@dataclass(frozen=True, eq=False)
class Tokens:
    """Texts as two int64 arrays [texts, tokens], which are as long as the longest text.

    `attention_mask` is 1 for a token, and 0 for the padding that follows them. `tokens[rows]` selects texts.
    """

    input_ids: Array
    attention_mask: Array

    @classmethod
    def of_examples(cls, x: Array, pad_id: int, length: int | None = None) -> Self:
        """Return the tokens of examples [texts, tokens], padded to `length`, or else to the longest text."""
        length = length or _measure_longest(x != NO_TOKEN)
        ids = np.full((len(x), length), NO_TOKEN, np.int64)
        ids[:, : x.shape[1]] = x[:, :length]
        is_token = ids != NO_TOKEN
        return cls(np.where(is_token, ids, pad_id), is_token.astype(np.int64))

    def __len__(self) -> int:
        return len(self.input_ids)

    def __getitem__(self, rows: Any) -> Self:
        """Return a batch of the texts with these numbers, without the padding that all of them have."""
        if isinstance(rows, str | tuple):
            raise TypeError("x has the tokens of texts: expected x[rows], x.input_ids or x.attention_mask")
        mask = np.atleast_2d(self.attention_mask[rows])
        length = _measure_longest(mask)
        return type(self)(np.atleast_2d(self.input_ids[rows])[:, :length].copy(), mask[:, :length].copy())

    def __array__(self, *_: Any, **__: Any) -> Array:
        raise TypeError("x has token ids and their mask: expected net(**x[rows].convert(torch.as_tensor))")

    def convert(self, to_tensor: Callable[..., Any] = np.asarray, **options: Any) -> dict[str, Any]:
        """Return a model's keyword arguments, each as `to_tensor(array, **options)`."""
        arrays = {INPUT_IDS: self.input_ids, ATTENTION_MASK: self.attention_mask}
        return {name: to_tensor(array, **options) for name, array in arrays.items()}


def as_inputs(spec: TaskSpec, x: Array) -> Array | Tokens:
    """Return a copy of examples as a trainer's functions get them: as float32, or with `text_input` as tokens."""
    tokenizer = Tokenizer.from_json(spec.input_spec.columns or {})
    return np.array(x, np.float32) if tokenizer is None else Tokens.of_examples(x[:], read_pad_id(tokenizer))


def _measure_longest(mask: Array) -> int:
    """Return the tokens of the longest text, but at least 1, because models fail on an empty axis."""
    return int(np.flatnonzero(mask.any(0)).max(initial=0)) + 1


@lru_cache(maxsize=4)
def read_pad_id(tokenizer: Tokenizer) -> int:
    """Return the id with which the tokenizer of a `text_input` pads."""
    return int(json.loads(tokenizer.file)["padding"]["pad_id"])
