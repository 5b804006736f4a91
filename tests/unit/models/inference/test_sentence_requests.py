"""A model with a tokenizer: the limits of a request, and what is counted of its texts."""

import json
import sys

import pytest

from edgetrain import limits
from edgetrain.errors import ExtraMissing, InputInvalid, UsageError
from edgetrain.inputs.tables import tokens
from edgetrain.models.inference.predictor import Predictor
from edgetrain.models.inference.reading import JSON, read_body
from edgetrain.predicting.inputs import read_parts
from tests.helpers.fakes.predictors import use_matrices, write_notes


@pytest.fixture
def predictor(tmp_path, monkeypatch):
    use_matrices(monkeypatch)
    return Predictor(write_notes(tmp_path, "title"))


def ask(predictor, *rows):
    body = json.dumps({"instances": [{"note": note, "title": title} for note, title in rows]}).encode()
    return predictor.predict(read_body(predictor, body, JSON), count=True)


def test_a_request_is_limited_by_its_tokens_up_to_each_rows_longest_text(predictor, monkeypatch):
    monkeypatch.setattr(limits, "PREDICTION_TOKENS", 10)
    assert len(ask(predictor, ("", "help"), ("", "")).values) == 2
    with pytest.raises(InputInvalid, match="2 rows with 12 tokens: expected at most 10 tokens") as refused:
        ask(predictor, ("", "help please"), ("", ""))
    assert refused.value.code == "input_too_large"
    assert len(ask(predictor, ("help " * 9,) * 2).values) == 1


def test_empty_texts_are_limited_too(predictor):
    with pytest.raises(InputInvalid, match="513 rows: expected at most 512"):
        ask(predictor, *[("", "")] * 513)


def test_of_a_text_without_hashed_words_only_the_number_of_tokens_is_counted(predictor):
    x = predictor.predict(read_body(predictor, b"note,title\nmy router is slow,help\n,my invoice\n", "text/csv")).values
    assert [one.name for one in predictor.monitor.meter.quantities] == ["length of note", "length of title"]
    assert predictor.monitor.meter.measure(x).tolist() == [[6, 3], [2, 4]]


def test_the_missing_package_is_named(predictor, monkeypatch):
    tokens._load.cache_clear()
    monkeypatch.setitem(sys.modules, "tokenizers", None)
    with pytest.raises(ExtraMissing, match="pip install tokenizers"):
        ask(predictor, ("help", ""))


def test_empty_and_long_texts_are_named(predictor):
    empty, long = ask(predictor, ("help", "help"), ("", "help"), ("help", "help " * 9)).notes
    assert empty.startswith("Empty texts in")
    assert "note" in empty
    assert empty.endswith(" 1")
    assert "title that reach the limit" in long
    assert long.endswith(" 2")


def test_a_model_with_only_a_text_takes_bare_sentences(tmp_path, predictor):
    (folder := tmp_path / "one").mkdir()
    single = Predictor(write_notes(folder))
    texts = ["my router is slow", None, "7"]
    bare, named = (
        single.predict(read_body(single, json.dumps({"instances": instances}).encode(), JSON)).values.tolist()
        for instances in (texts, [{"note": text} for text in texts])
    )
    assert bare == named
    with pytest.raises(InputInvalid, match="is not an object"):
        read_body(predictor, b'{"instances": ["help"]}', JSON)
    # A text in Python is a path, because a sentence could otherwise name a file.
    with pytest.raises(UsageError, match=r"give sentences as \{'note': \[\.\.\.\]\}"):
        read_parts(single.encoder, ["my router is slow"])
