"""Turn a trainer's `text_input` into the columns of a table with one text and a tokenizer (docs/own_trainer.md).

Only the build reads this variable. Clients and endpoints get the tokenizer's file with those columns, and need neither
Transformers nor the hub. `Misused` is the error for a mistake in the trainer's code.
"""

import json
from collections.abc import Mapping
from pathlib import Path
from types import ModuleType
from typing import Any, Final

import numpy as np

from edgetrain.errors import ProgramInvalid
from edgetrain.inputs.tables.columns import Columns, Text
from edgetrain.inputs.tables.tokens import Tokenizer
from edgetrain.models.runtime.token_inputs import SENTENCES, TOKEN_TYPE_IDS, Tokens, read_pad_id
from edgetrain.models.runtime.trainers.calls import Misused
from edgetrain.models.runtime.trainers.definitions import TEXT_INPUT

EXPECTED: Final = 'expected a dict such as {"tokenizer": "FacebookAI/roberta-base", "length": 128, "column": "text"}'
#: The usual names of the token for padding, for a file that does not say which it is.
PAD_TOKENS: Final = ("[PAD]", "<pad>")


def read_text_input(module: ModuleType, folder: Path) -> Columns | None:
    """Return the columns that a file's `text_input` describes, or None if it has no such dict.

    Args:
        module: The executed file.
        folder: Its folder, at which a relative path begins.

    Raises:
        Misused: the dict is invalid, or its tokenizer cannot be loaded or reproduced.
    """
    declared = vars(module).get(TEXT_INPUT)
    if not isinstance(declared, Mapping):
        return None
    if unknown := [name for name in declared if name not in ("tokenizer", "length", "column")]:
        raise Misused(f"{TEXT_INPUT} has {unknown[0]!r}: {EXPECTED}")
    if missing := [name for name in ("tokenizer", "length") if name not in declared]:
        raise Misused(f"{TEXT_INPUT} has no {missing[0]}: {EXPECTED}")
    column = declared.get("column", "text")
    if not isinstance(column, str) or not column.strip():
        raise Misused(f"{TEXT_INPUT} has the column {column!r}: expected one name; pairs of texts are not supported")
    given = declared["tokenizer"]
    try:
        source = _load(given, folder) if isinstance(given, str | Path) else given
        tokenizer = Tokenizer(_describe(source), declared["length"])
        ids = tokenizer.encode(SENTENCES)
    except (OSError, ValueError, ProgramInvalid) as error:
        raise Misused(f"{TEXT_INPUT}: {error}") from error
    if hasattr(source, "backend_tokenizer"):
        _compare_with_transformers(source, Tokens.of_examples(ids, read_pad_id(tokenizer), tokenizer.length))
    return Columns(Text(column, buckets=0), tokenizer=tokenizer)


def _load(name: str | Path, folder: Path) -> Any:
    """Return the path of a `tokenizer.json`, or Transformers' tokenizer for its folder or a name on the hub."""
    path = folder / Path(name).expanduser()
    if path.is_file():
        return path
    # Transformers' own file may change what `tokenizer.json` says, such as the letter case.
    if path.is_dir() and not (path / "tokenizer_config.json").exists():
        return path / "tokenizer.json"
    if not path.exists() and (isinstance(name, Path) or path.suffix == ".json"):
        raise Misused(f"{TEXT_INPUT}: {path} does not exist: expected a tokenizer.json, or its folder")
    try:
        from transformers import AutoTokenizer
    except ModuleNotFoundError as error:
        raise Misused(
            f"{TEXT_INPUT}: the tokenizer {name} needs Transformers: pip install transformers, or name a tokenizer.json"
        ) from error
    return AutoTokenizer.from_pretrained(path if path.exists() else name, trust_remote_code=False)


def _describe(source: Any) -> str:
    """Return the `tokenizer.json` of a file or an object, with its id for padding."""
    if hasattr(source, "backend_tokenizer"):
        # The backend's padding and truncation are those of the last call, so they say nothing.
        document = json.loads(source.backend_tokenizer.to_str())
        pad_id = source.pad_token_id
    elif isinstance(source, Path) or hasattr(source, "to_str"):
        document = json.loads(source.read_bytes() if isinstance(source, Path) else source.to_str())
        pad_id = _find_pad_id(document)
    else:
        raise Misused(
            f"{TEXT_INPUT} has a tokenizer of the type {type(source).__name__}: expected one of `tokenizers`, "
            "a fast one of Transformers, a tokenizer.json, its folder, or a name on the hub"
        )
    if pad_id is None:
        raise Misused(
            f"{TEXT_INPUT} has a tokenizer without a token for padding: "
            "expected an object that has one, as after tokenizer.pad_token = tokenizer.eos_token"
        )
    padding = {"strategy": "BatchLongest", "direction": "Right", "pad_id": pad_id, "pad_type_id": 0, "pad_token": ""}
    # Imported data record the file's checksum, so it must not depend on the order of a vocabulary in memory.
    return json.dumps(document | {"truncation": None, "padding": padding}, ensure_ascii=False, sort_keys=True)


def _find_pad_id(document: Any) -> int | None:
    """Return the id with which a parsed `tokenizer.json` pads, if it shows one."""
    if not isinstance(document, dict) or "model" not in document:
        raise Misused(f"{TEXT_INPUT} names a file without a tokenizer's model: expected a tokenizer.json")
    for step in ("padding", "truncation"):
        if (document.get(step) or {}).get("direction") == "Left":
            raise Misused(f"{TEXT_INPUT} has a tokenizer with {step} on the left: expected it on the right")
    if document.get("padding"):
        return int(document["padding"]["pad_id"])
    return next((token["id"] for token in document.get("added_tokens", ()) if token["content"] in PAD_TOKENS), None)


def _compare_with_transformers(source: Any, tokens: Tokens) -> None:
    """Raise `Misused` unless a tokenizer of Transformers gives these `tokens` for `SENTENCES`, too."""
    length = tokens.input_ids.shape[1]
    if length > source.model_max_length:
        raise Misused(f"{TEXT_INPUT} has the length {length}: expected at most the model's, {source.model_max_length}")
    for name, usual in (("padding_side", "right"), ("truncation_side", "right"), ("split_special_tokens", False)):
        if (value := getattr(source, name)) != usual:
            raise Misused(f"{TEXT_INPUT} has a tokenizer with {name}={value!r}: expected an object with {usual!r}")
    own = source([*SENTENCES], padding="max_length", truncation=True, max_length=length)
    for name, array in (tokens.convert() | {TOKEN_TYPE_IDS: np.zeros_like(tokens.input_ids)}).items():
        if name in own and not np.array_equal(own[name], array):
            raise Misused(
                f"{TEXT_INPUT} has a {type(source).__name__}, whose {name} do not follow from its tokenizer.json: "
                "remove it, and tokenize the texts in `read`"
            )
