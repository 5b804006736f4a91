"""Turn free text into the token ids of a pretrained model, with Hugging Face's library `tokenizers` (ADR 54).

A task's `Columns` hold the tokenizer's whole file, and so does its `task.json`. So whoever has a program or a version
can read sentences without the hub, and signatures and approvals cover the tokenizer.
"""

import base64
import hashlib
import json
import zlib
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import lru_cache
from typing import Any, Final, Self

import numpy as np

from edgetrain import limits
from edgetrain.common.array_types import Float32
from edgetrain.contracts.columns import NO_TOKEN, TOKENIZER, TOKENIZER_FILE
from edgetrain.errors import ExtraMissing, ProgramInvalid

#: The most tokens of a text that a task may ask for.
MAX_TOKENS: Final = 8192
#: The largest `tokenizer.json`. Multilingual ones have about 17 MB.
MAX_FILE_BYTES: Final = 64 * limits.MIB
#: Texts whose tokens are in memory at a time as the library's objects.
TEXTS_AT_ONCE: Final = 1024


@dataclass(frozen=True)
class Tokenizer:
    """A pretrained model's tokenizer. `file` is the text of its `tokenizer.json`.

    A text gives `length` inputs: the ids of its first tokens, with the model's special ones, and then -1 for each
    that it lacks. An empty cell has only the special ones.
    """

    file: str = field(repr=False)
    length: int

    def __post_init__(self) -> None:
        if type(self.length) is not int or not 2 < self.length <= MAX_TOKENS:
            raise ValueError(
                f"the tokenizer has length={self.length!r}: expected a whole number from 3 to {MAX_TOKENS:,}"
            )
        if not isinstance(self.file, str) or not self.file.lstrip().startswith("{") or len(self.file) > MAX_FILE_BYTES:
            raise ValueError(
                f"the tokenizer's file is {str(self.file)[:40]!r}: "
                f"expected the text of a tokenizer.json of at most {MAX_FILE_BYTES // limits.MIB} MiB"
            )

    @property
    def sha256(self) -> str:
        """Return the checksum of the file."""
        return hashlib.sha256(self.file.encode()).hexdigest()

    @classmethod
    def from_json(cls, document: Mapping[str, Any]) -> Self | None:
        """Return the tokenizer in the stored form of columns, if they have one.

        Args:
            document: The result of `Columns.to_json`.
        """
        if (entry := document.get(TOKENIZER)) is None:
            return None
        return cls(_unpack(document[TOKENIZER_FILE], entry["sha256"]), entry["length"])

    def to_json(self) -> dict[str, Any]:
        """Return its entries in the stored form of columns."""
        return {TOKENIZER: {"sha256": self.sha256, "length": self.length}, TOKENIZER_FILE: _pack(self.file)}

    def describe_for_library(self) -> str:
        """Return a `tokenizer.json` that cuts texts as `encode` does, and does not pad them."""
        cutting = {"direction": "Right", "max_length": self.length, "strategy": "LongestFirst", "stride": 0}
        return json.dumps(json.loads(self.file) | {"truncation": cutting, "padding": None}, ensure_ascii=False)

    def encode(self, texts: Sequence[str]) -> Float32:
        """Return the ids of texts, [texts, length].

        Args:
            texts: Any texts.
        """
        ids = np.full((len(texts), self.length), NO_TOKEN, np.float32)
        for first in range(0, len(texts), TEXTS_AT_ONCE):
            # JSON may have halves of broken emoji, which the library refuses.
            chosen = [text.encode(errors="ignore").decode() for text in texts[first : first + TEXTS_AT_ONCE]]
            for row, encoding in enumerate(_load(self).encode_batch(chosen), first):
                ids[row, : len(encoding)] = encoding.ids
        return ids


@lru_cache(maxsize=4)
def _load(tokenizer: Tokenizer) -> Any:
    """Return the library's tokenizer, ready to encode."""
    try:
        import tokenizers
    except ModuleNotFoundError as error:
        raise ExtraMissing("the task's texts need the package tokenizers: pip install tokenizers") from error
    try:
        loaded: Any = tokenizers.Tokenizer.from_str(tokenizer.describe_for_library())
        # From release 1.0, a tokenizer has to be compiled. Transformers 5 still requires an earlier one.
        return loaded.compile() if hasattr(loaded, "compile") else loaded
    except Exception as error:  # the library raises nothing more specific
        raise ProgramInvalid(f"the task's tokenizer cannot be loaded ({error}): expected a tokenizer.json") from error


@lru_cache(maxsize=2)
def _pack(file: str) -> str:
    return base64.b64encode(zlib.compress(file.encode())).decode()


@lru_cache(maxsize=4)
def _unpack(packed: str, sha256: str) -> str:
    try:
        file = zlib.decompressobj().decompress(base64.b64decode(packed), MAX_FILE_BYTES)
    except (ValueError, zlib.error) as error:
        raise ProgramInvalid(f"the task's tokenizer is damaged ({error}): build the task again") from error
    if hashlib.sha256(file).hexdigest() != sha256:
        raise ProgramInvalid("the task's tokenizer does not have its checksum: build the task again")
    return file.decode()
