"""Columns with a tokenizer: the ids of real cells, and the stored form."""

import json

import numpy as np
import pandas as pd
import pytest

from edgetrain.contracts.columns import TOKENIZER_FILE, count_text_inputs, count_token_inputs, without_notations
from edgetrain.errors import ProgramInvalid
from edgetrain.inputs.tables import tokens
from edgetrain.tables import Columns, Number, Text, Tokenizer
from tests.helpers.sentences import IDS, TOKENIZER

SIX = Tokenizer(TOKENIZER, 6)


def spell(*words):
    return [IDS[word] for word in ("[CLS]", *words, "[SEP]")] + [-1] * (4 - len(words))


@pytest.mark.parametrize(
    ("cell", "words"),
    [
        ("My  ROUTER\r\n", ("my", "router")),
        ("the router is slow, please help", ("the", "router", "is", "slow")),
        ("", ()),
        (None, ()),
        ("?", ()),
        (7.0, ("7",)),
        ("7.0", ("7",)),
        ("slow \ud83d", ("slow",)),
        ("網", ("[UNK]",)),
    ],
)
def test_a_cell_gives_its_first_tokens_and_then_padding(cell, words):
    columns = Columns(Text("note", buckets=0), missing=["?"], tokenizer=SIX)
    assert columns.encode(pd.DataFrame({"note": [cell]}, dtype=object)).tolist() == [spell(*words)]


def test_the_file_s_own_padding_and_truncation_are_replaced():
    padding = {"strategy": {"Fixed": 9}, "direction": "Left", "pad_id": 0, "pad_type_id": 0, "pad_token": "[PAD]"}
    cutting = {"direction": "Left", "max_length": 3, "strategy": "LongestFirst", "stride": 0}
    file = json.dumps(json.loads(TOKENIZER) | {"padding": padding, "truncation": cutting})
    assert Tokenizer(file, 6).encode(["my slow router"]).tolist() == [spell("my", "slow", "router")]


def test_tokens_follow_all_other_inputs_by_turns(monkeypatch):
    monkeypatch.setattr(tokens, "TEXTS_AT_ONCE", 2)
    rows = pd.DataFrame({"title": ["help", "price", "slow"], "age": [1, 2, 3], "body": ["my invoice", "", "refund"]})
    plain = Columns(Text("title", 8), Number("age"), Text("body", 8))
    columns = Columns(*plain.columns, tokenizer=SIX)
    x = columns.encode(rows)
    assert x.shape == (3, columns.width) == (3, len(columns.means)) == (3, 17 + 12)
    assert x[:, 17::2].tolist() == [spell("help"), spell("price"), spell("slow")]
    assert x[:, 18::2].tolist() == [spell("my", "invoice"), spell(), spell("refund")]
    assert (count_text_inputs(columns.to_json()), count_token_inputs(columns.to_json())) == (28, 12)
    # The same rows are tested with and without an encoder.
    np.testing.assert_array_equal(columns.drop_added(x), plain.encode(rows))


def test_tokens_choose_the_test_rows_if_no_words_are_hashed():
    columns = Columns(Text("title", 0), Text("body", 0), added=["body"], tokenizer=SIX)
    x = columns.encode(pd.DataFrame({"title": ["help"], "body": ["slow"]}))
    assert columns.drop_added(x).tolist() == [spell("help")]


def test_stored_columns_have_the_tokenizer_and_its_checksum_stands_for_it():
    columns = Columns(Text("note"), tokenizer=SIX)
    stored = json.loads(json.dumps(columns.to_json()))
    assert Columns.of_json(stored).tokenizer == SIX
    assert TOKENIZER_FILE not in without_notations(stored)
    for other in (Tokenizer(TOKENIZER, 7), Tokenizer(TOKENIZER + " ", 6)):
        assert without_notations(Columns(Text("note"), tokenizer=other).to_json()) != without_notations(stored)


@pytest.mark.parametrize("packed", ["AAAA", Tokenizer("{}", 6).to_json()[TOKENIZER_FILE]])
def test_a_damaged_tokenizer_is_refused(packed):
    with pytest.raises(ProgramInvalid, match="build the task again"):
        Columns.of_json(Columns(Text("note"), tokenizer=SIX).to_json() | {TOKENIZER_FILE: packed})


@pytest.mark.parametrize(
    ("make", "message"),
    [
        (lambda: Tokenizer("tokenizer.json", 6), "expected the text of a tokenizer.json"),
        (lambda: Tokenizer(TOKENIZER, 2), "from 3 to 8,192"),
        (lambda: Tokenizer("{}", 6).encode(["help"]), "cannot be loaded"),
        (lambda: Columns(Number("age"), tokenizer=SIX), "needs a Text"),
        (lambda: Columns(Text("note"), tokenizer="minilm"), "has to be a Tokenizer"),
        (lambda: Columns(Text("note", 0)), "Columns with a `tokenizer`"),
    ],
)
def test_wrong_settings_are_named(make, message):
    with pytest.raises((ValueError, TypeError, ProgramInvalid), match=message):
        make()
