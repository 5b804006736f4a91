"""A tiny sentence encoder with random weights, which takes the place of `minilm` without the hub."""

import hashlib
import json
import string
from dataclasses import replace

import numpy as np
import pytest
from safetensors.numpy import save

from edgetrain.tasks.pretrained.hub import FOLDER_VARIABLE
from edgetrain.tasks.pretrained.table import MINILM

WIDTH = 24
LENGTH = 16
SPECIAL = ("[PAD]", "[UNK]", "[CLS]", "[SEP]")
WORDS = ("invoice", "refund", "price", "broken", "slow", "offline", "please", "help", "my", "the", "router", "is")
LETTERS = string.ascii_lowercase + string.digits
VOCABULARY = (*SPECIAL, *WORDS, *LETTERS, *(f"##{letter}" for letter in LETTERS), *string.punctuation)
IDS = {token: number for number, token in enumerate(VOCABULARY)}
#: The text of a `tokenizer.json` like BERT's. Other words than `WORDS` become their letters.
TOKENIZER = json.dumps(
    {
        "version": "1.0",
        "truncation": None,
        "padding": None,
        "added_tokens": [
            {"id": IDS[token], "content": token, "special": True, "normalized": False}
            | dict.fromkeys(("single_word", "lstrip", "rstrip"), False)
            for token in SPECIAL
        ],
        "normalizer": {"type": "BertNormalizer", "strip_accents": None}
        | dict.fromkeys(("clean_text", "handle_chinese_chars", "lowercase"), True),
        "pre_tokenizer": {"type": "BertPreTokenizer"},
        "post_processor": {"type": "BertProcessing", "cls": ["[CLS]", IDS["[CLS]"]], "sep": ["[SEP]", IDS["[SEP]"]]},
        "decoder": None,
        "model": {
            "type": "WordPiece",
            "unk_token": "[UNK]",
            "continuing_subword_prefix": "##",
            "max_input_chars_per_word": 100,
            "vocab": IDS,
        },
    }
)


def make_weights():
    """Return the tensors of a BERT with one block, by their names in Transformers."""
    rng = np.random.default_rng(0)
    tables = {"word": len(VOCABULARY), "position": 2 * LENGTH, "token_type": 2}
    weights = {f"embeddings.{name}_embeddings.weight": rng.normal(size=(rows, WIDTH)) for name, rows in tables.items()}
    block = "encoder.layer.0."
    dense = [f"attention.self.{part}" for part in ("query", "key", "value")]
    for name in (*dense, "attention.output.dense", "intermediate.dense", "output.dense"):
        weights[f"{block}{name}.weight"] = rng.normal(size=(WIDTH, WIDTH)) / 4
        weights[f"{block}{name}.bias"] = rng.normal(size=WIDTH) / 4
    for name in ("embeddings.", f"{block}attention.output.", f"{block}output."):
        weights[f"{name}LayerNorm.weight"] = rng.uniform(0.5, 1.5, WIDTH)
        weights[f"{name}LayerNorm.bias"] = rng.normal(size=WIDTH) / 4
    return {name: values.astype(np.float32) for name, values in weights.items()}


def install_tiny_encoder(monkeypatch, folder):
    """Make `minilm` the tiny encoder in this process, with its files in `folder`."""
    for field, body in (("weights", save(make_weights())), ("tokenizer", TOKENIZER.encode())):
        file = replace(getattr(MINILM, field), sha256=hashlib.sha256(body).hexdigest(), half_sha256=None)
        (path := folder / file.path).parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(body)
        monkeypatch.setitem(vars(MINILM), field, file)
    monkeypatch.setitem(vars(MINILM), "tokens", LENGTH)
    monkeypatch.setenv(FOLDER_VARIABLE, str(folder))


@pytest.fixture
def tiny_encoder(monkeypatch, tmp_path_factory):
    install_tiny_encoder(monkeypatch, tmp_path_factory.mktemp("pretrained"))
