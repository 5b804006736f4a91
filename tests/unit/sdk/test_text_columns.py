"""`--text-column`: its tokens, its entrances, its options, and tasks that change."""

import json
import unicodedata
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import edgetrain
from edgetrain import DataOptions
from edgetrain.datasets.from_options import open_named_tables
from edgetrain.datasets.proposals import task_source
from edgetrain.datasets.tables.frames import convert_to_table
from edgetrain.datasets.tables.propose import propose_from_bounds
from edgetrain.datasets.tables.survey import survey_tables
from edgetrain.errors import DataFileInvalid, UsageError
from edgetrain.federated.protocol.features import FEATURES, list_program_features
from edgetrain.importing.tasks.proposals import open_or_generate_task
from edgetrain.inputs.tables.decoding import decode_row
from edgetrain.inputs.tables.examples import Form
from edgetrain.inputs.tables.line_limits import TooWide
from edgetrain.inputs.tables.matching import match_columns
from edgetrain.inputs.tables.sheets import read_sheets
from edgetrain.inputs.tables.survey import choose_buckets
from edgetrain.inputs.tables.words import hash_words, split_words
from edgetrain.models.inference.interfaces import describe_interface
from edgetrain.models.inference.reading import read_input_file
from edgetrain.tables import Columns, Number, Text
from edgetrain.tasks.base import columns_of
from edgetrain.tasks.registry import get_task
from tools.golden_predictions import spec_of

NOTE = Columns(Text("note", 64))
FILE = {"csv": "rows.csv", "clients": 2}


@pytest.fixture(autouse=True)
def rows(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    rng = np.random.default_rng(0)
    words = ["call", "me", "now", "win", "prize", "at", "home", "today"]
    frame = pd.DataFrame({"age": rng.normal(size=300), "note": [*map(" ".join, rng.choice(words, (300, 5)))]})
    frame["label"] = np.where(frame.note.str.contains("prize"), "spam", "ham")
    frame.to_csv("rows.csv", index=False)
    return frame


def encode(*cells):
    return NOTE.encode(convert_to_table("rows", pd.DataFrame({"note": pd.Series(cells, dtype=object)})))


def read(columns, name):
    spec = spec_of((columns.width,), "ab", table_columns=columns.to_json())
    return columns.encode(read_input_file(describe_interface(spec), Form.from_spec(spec)[0], Path(name)), alone=True)


def generate(**options):
    with open_or_generate_task("spam", DataOptions(**FILE, **options), model="trees") as task:
        return task


@pytest.mark.parametrize(
    ("text", "tokens"),
    [
        ("Cafés, 2h!", "cafés café- , 2h !"),
        ("很好ok手 机", "很 好 很好 ok 手 机"),
        ("ไม่ดี", "ไ ม่ ไม่ ดี ม่ดี"),
        ("नमस्ते जी", "नमस्ते नमस्- जी"),
        ("좋아", "좋 아 좋아"),
        ("Maß \u0130yi", "mass mass- iyi"),
        ("so\u2764\ufe0f👍\ud83d", "so \u2764 👍"),
    ],
)
def test_tokens_do_not_depend_on_case_or_the_form_of_accents(text, tokens):
    for written in (text, text.upper(), unicodedata.normalize("NFD", text)):
        assert [*split_words(written)] == tokens.split()


def test_the_hash_is_crc32_and_a_row_has_length_one():
    assert hash_words("abc", 4096) == {0x352441C2 % 4096}
    x = encode("so late", "so late " * 20_000, "", None, "NA")
    np.testing.assert_allclose((x**2).sum(1), [1, 1, 0, 0, 0], atol=1e-6)
    assert [decode_row(NOTE, row)["note"] for row in x[1:3]] == ["(text, stored only as hashes)", "(gap)"]


def test_a_number_has_the_same_inputs_as_a_value_and_as_text():
    np.testing.assert_array_equal(encode("7.0", "007", "1e3", "TRUE"), encode(7, 7.0, 1000, True))


@pytest.mark.parametrize("cells", [["gate 5", "row 7"], ["late; again", "ok"], ["#fail", 'a, "b"\nc', "很好"]])
def test_files_with_only_text_give_the_inputs_of_training(cells):
    frame = pd.DataFrame({"note": cells})
    frame.to_csv("only.csv", index=False)
    frame.assign(age=None, label=None).to_csv("wide.csv", index=False)
    Path("only.json").write_text(json.dumps(frame.to_dict("records")))
    for name in ("only.csv", "wide.csv", "only.json"):
        np.testing.assert_array_equal(read(NOTE, name), encode(*cells))


def test_large_tables_get_fewer_buckets_or_are_refused():
    assert [*map(choose_buckets, (65_536, 65_537, 10**7))] == [4096, 2048, 256]
    with pytest.raises(DataFileInvalid, match="expected at most 8,192 rows"):
        Columns(Text("note", 65_536)).encode(convert_to_table("rows", pd.DataFrame({"note": ["a"] * 8193})))
    with pytest.raises(ValueError, match="buckets=0"):
        Columns(Text("note", 0))


def test_requests_are_bounded_and_rounds_need_the_feature():
    spec = spec_of((4096,), "ab", table_columns=Columns(Text("note")).to_json())
    interface = describe_interface(spec)
    assert (interface.most_instances, interface.example) == (2048, {"note": "A few words"})
    assert {*list_program_features(spec)} == {"task_format_2", "text_columns"} <= FEATURES


def test_buckets_match_only_if_their_number_stays():
    moved = match_columns(NOTE, Columns(Number("age"), Text("Note", 64)))
    assert (moved.encode_for_old(np.arange(65)[None]).tolist(), moved.inexact) == ([[*range(1, 65)]], ())
    assert match_columns(NOTE, Columns(Text("note", 128))).added == ("column note (it had 64 buckets and now has 128)",)


@pytest.mark.parametrize(
    ("options", "message"),
    [
        (
            {"ignore_column": "age"},
            r"free text \(use --text-column note to learn from its words\): expected at least one$",
        ),
        ({"text_column": "nose"}, "no column nose: expected one for --text-column"),
        ({"text_column": "note", "ignore_column": "Note"}, "--text-column and --ignore-column both name note"),
        ({"text_column": "note", "categories": "note=a,b"}, "note is there twice"),
        ({"text_column": "label"}, "names the label"),
    ],
)
def test_refusals(options, message):
    with pytest.raises(UsageError, match=message):
        generate(**options)


def test_public_values_need_nothing_for_text():
    task = generate(text_column="note", classes="ham,spam")
    assert (task.task_origin.kind, columns_of(task).columns) == ("public", (Text("note"),))
    options = DataOptions(label_column="label", classes="ham,spam", text_column="note")
    assert 'Text("note", buckets=4096)' in propose_from_bounds(options, "hashing").source


def test_the_generated_network_is_narrow_and_has_no_word_of_the_data():
    source = task_source(survey_tables(open_named_tables(DataOptions(**FILE, text_column="note"))))
    assert ("Dense(16," in source, "prize" in source) == (True, False)


@pytest.mark.parametrize(
    ("classes", "width", "epsilon", "decay"), [(5, 16, 0.03, 0.013), (6, 64, 0.0001, 0.002), (32, 128, 0.0001, 0.002)]
)
def test_more_classes_get_a_wider_network_that_follows_small_gradients(rows, classes, width, epsilon, decay):
    names = [f"topic{at}" for at in range(classes)]
    rows.assign(label=np.resize(names, 300), who=["a", "b"] * 150).to_csv("rows.csv", index=False)
    tables = open_named_tables(DataOptions(csv="rows.csv", client_column="who", text_column="note"))
    source = task_source(survey_tables(tables))
    for setting in (f"Dense({width},", f"optimizer_epsilon={epsilon},", f"weight_decay={decay},"):
        assert setting in source
    options = DataOptions(label_column="label", classes=",".join(names), text_column="note")
    public = propose_from_bounds(options, "hashing").source
    assert "Dense(16," in public, "each further weight would get noise in a private run"
    assert f"optimizer_epsilon={epsilon}," in public


@pytest.mark.parametrize("data", [None, "rows.csv"])
def test_an_update_adds_text_that_was_left_out(data):
    generate()
    with pytest.raises(UsageError, match=r"edgetrain tasks update spam .*--text-column note"):
        edgetrain.simulate("spam", data=DataOptions(**FILE), text_column="note", progress=False)
    assert edgetrain.update_task("spam", data=data, text_column="note").columns == ("note",)
    columns = columns_of(get_task("spam.py"))
    assert (columns.columns[1], columns.added) == (Text("note"), ("note",))
    with pytest.raises(UsageError, match="age is a Number, which it stays"):
        edgetrain.update_task("spam", data=data, text_column="age")


def test_trees_learn_a_word_beside_a_number(rows):
    quickly = {"rounds": 5, "clients": 2, "progress": False, "processes": 1, "baselines": False}
    result = edgetrain.simulate("spam", data=rows, text_column="note", model="trees", **quickly)
    assert result.run.rounds[-1].metrics["accuracy"] == 1
    assert result.importance["note"] > 0.9


def test_commas_in_a_quoted_text_are_not_counted_as_columns():
    text = "one, " * 20
    (sheet, *_) = read_sheets(Path("body"), None, (), f'id,note\n1,"{text}"\n'.encode(), max_columns=10)
    assert [cells for _, cells in sheet.rows()] == [["id", "note"], ["1", text]]
    with pytest.raises(TooWide, match="line 2 has 22 columns"):
        read_sheets(Path("body"), None, (), f"id,note\n1,{text}\n".encode(), max_columns=10)
