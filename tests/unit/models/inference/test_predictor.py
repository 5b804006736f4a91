"""One predictor answers every kind of task, from every form of input."""

import base64
import io
import json
import math

import numpy as np
import pandas as pd
import pytest
from PIL import Image

import edgetrain
from edgetrain import keys, limits
from edgetrain.contracts import DataIndex
from edgetrain.contracts.predictions import PredictionsReply
from edgetrain.errors import InputInvalid, ModelDiverged, SelfTestFailed, UsageError
from edgetrain.models.inference.answers import parse_answers
from edgetrain.models.inference.interfaces import describe_interface
from edgetrain.models.inference.made_up_inputs import make_self_test
from edgetrain.models.inference.predictor import Predictor
from edgetrain.models.inference.raw_inputs import mark_arrays
from edgetrain.models.inference.reading import read_body
from edgetrain.models.inference.self_test import load_tested
from edgetrain.tasks.builtin import objects
from tests.helpers.fakes.predictors import spec_for, use_matrices, write_pumps, write_version

ROW = {"Heat": 81.5, "Line": "B", "Age": None}
ENCODED = [81.5, 0, 1, 7, 1]
LN3 = math.log(3)


@pytest.fixture(autouse=True)
def matrices(monkeypatch):
    use_matrices(monkeypatch)


@pytest.fixture
def pumps(tmp_path):
    return Predictor(write_pumps(tmp_path / "model"))


def ask(predictor, body, media_type="application/json"):
    sent = body if isinstance(body, bytes) else json.dumps({"instances": body}).encode()
    answers = predictor.predict(read_body(predictor, sent, media_type))
    PredictionsReply.model_validate_json(json.dumps(answers.reply(), allow_nan=False))
    np.testing.assert_allclose(
        parse_answers(predictor.interface, answers.to_documents()).values, answers.values, atol=1e-5
    )
    return answers


def png(pixels):
    Image.fromarray(pixels).save(written := io.BytesIO(), "PNG")
    return written.getvalue()


@pytest.mark.parametrize(
    ("kind", "steps", "logits", "answer"),
    [
        ("classification", (), [0, LN3], {"label": "b", "probabilities": {"a": 0.25, "b": 0.75}}),
        ("classification", (), [-LN3], {"label": "a", "probabilities": {"a": 0.75, "b": 0.25}}),
        ("multilabel", (), [LN3, -LN3], {"labels": ["a"], "probabilities": {"a": 0.75, "b": 0.25}}),
        ("regression", (), [0.1, -3e-9], {"values": {"a": 0.1, "b": -3e-9}}),
        (
            "classification",
            (2,),
            [0, LN3, 900, 0],
            {"steps": ["b", "a"], "probabilities": {"a": [0.25, 1], "b": [0.75, 0]}},
        ),
    ],
)
def test_each_kind_has_its_answer(tmp_path, kind, steps, logits, answer):
    spec = spec_for((len(logits),), ("a", "b"), kind, steps)
    assert ask(Predictor(write_version(tmp_path, spec, np.eye(len(logits)))), [logits]).reply() == {
        "predictions": [answer]
    }


@pytest.mark.parametrize(
    ("body", "media_type"),
    [
        ([ROW], "application/json"),
        ([{"age": "-999", "LINE": " b", "Heat": "81,5"}], "Application/JSON; charset=utf-8"),
        (b"Line,Age,Heat\nB,,81.5\n", "text/csv"),
        ("\ufeffHeat;Line;Age\r\n81,5;B;NA\r\n".encode(), "text/csv"),
        ("Heat\tLine\tAge\n81.5\tB\t-999\n".encode("utf-16"), "text/csv; charset=utf-16"),
    ],
)
def test_a_row_is_encoded_as_in_training_however_it_is_written(pumps, body, media_type):
    answers = ask(pumps, body, media_type)
    assert (answers.values.tolist(), answers.notes) == ([ENCODED], ())


def test_unknown_categories_and_columns_are_noted_and_a_file_has_its_lines(pumps):
    answers = ask(pumps, [ROW, {**ROW, "Line": "Z", "Id": 4}])
    assert answers.values[1].tolist() == [81.5, 0, 0, 7, 1]
    assert answers.notes[0] == "Skipped the column Id, which the task does not use: instances"
    assert answers.notes[1].endswith("(Z): instances, row 1")
    assert ask(pumps, b"Heat,Line,Age\n1,A,2\n\n3,B,4\n", "text/csv").reply()["lines"] == [2, 4]


@pytest.mark.parametrize(
    ("body", "media_type", "code", "message"),
    [
        (
            [ROW, {"Heat": 1, "Line": "A"}],
            "",
            "invalid",
            "row 1: there is no column Age: expected all of Heat, Line, Age",
        ),
        ([ROW, {**ROW, "Heat": "hot"}], "", "invalid", "row 1: Heat is 'hot': expected a number"),
        ([{**ROW, "Age": "old"}], "", "invalid", "row 0: Age is 'old': expected a number, or null in place of"),
        ([{**ROW, "Heat": None}], "", "invalid", "row 0: Heat is '': expected a number"),
        ([ROW, {**ROW, "Age": "1,234"}], "", "invalid", "row 1: Age is '1,234', which may be 1.234 or 1234"),
        ([{**ROW, "Heat": [1]}], "", "invalid", "row 0: Heat is a list"),
        ([{**ROW, "Heat": 10**400}], "", "invalid", "row 0: Heat is '1000"),
        ([{**ROW, "Heat": 1e39}], "", "invalid", "expected a number that float32 has"),
        ([{"heat": 1, "HEAT": 2, "Line": "A", "Age": 1}], "", "invalid", "2 columns are named Heat"),
        ([ROW, 7], "", "invalid", "row 1 is not an object"),
        ([[81.5, "B", None]], "", "invalid", "row 0 is not an object: expected a row with the columns Heat, Line, Age"),
        ([{**ROW, "Heat": 77}], "", "invalid", "instances, row 0: an example has an unknown id"),
        ([], "", "invalid", "instances is empty"),
        (b'{"instances": [NaN]}', "", "invalid", "the body is not JSON: NaN is not a valid number"),
        (b'{"rows": []}', "", "invalid", "another document"),
        (b"\xff\xd8\xff", "", "invalid", "the body"),
        (b"Heat,Line\n1,A\n", "text/csv", "invalid", "there is no column Age"),
        (b"Heat,Line,Age\n1,A,2\nhot,A,2\n", "text/csv", "invalid", "line 3: Heat is 'hot'"),
        (b"", "text/csv", "invalid", "the body"),
        (b"PK\x03\x04", "text/csv", "invalid", "workbook"),
        (b"x", "text/csv; charset=rot13", "invalid", "rot13"),
        (b"x", "image/png", "type", "does not take images"),
        (b"x", "application/x-www-form-urlencoded", "type", "expected application/json, text/csv"),
        pytest.param([ROW] * 10_001, "", "too_large", "10,001 rows: expected at most 10,000", id="rows"),
        pytest.param(b"1\n" * 10**6, "text/csv", "too_large", "1,000,000 lines", id="lines"),
        pytest.param(b" " * (limits.PREDICTION_BYTES + 1), "", "too_large", "4,000,001 bytes", id="bytes"),
    ],
)
def test_bad_input_is_refused_with_its_place(pumps, body, media_type, code, message):
    with pytest.raises(InputInvalid, match=message) as raised:
        ask(pumps, body, media_type or "application/json")
    assert raised.value.code == f"input_{code}"


def test_arrays_are_checked_row_by_row(tmp_path):
    predictor = Predictor(write_version(tmp_path, spec_for((2, 3), ("a", "b"), x_range=[0, 1]), np.ones((6, 2))))
    good = [[0, 1, 0], [1, 0, 1]]
    assert len(ask(predictor, [good, [0.5] * 6]).values) == 2
    for bad, message in (
        ([[0, 1]] * 3, r"row 1 has the shape \[3, 2\]: expected an array of 2 x 3 numbers from 0 to 1"),
        ([[0, 1, 0], [1]], "row 1 has lists of different lengths"),
        ([0, 0, None, 0, 0, 0], "row 1 has something that is not a number"),
        ([0, 0, 16, 0, 0, 0], "row 1: number 2 is 16: expected 0 to 1"),
    ):
        with pytest.raises(InputInvalid, match=message):
            ask(predictor, [good, bad])


def test_input_that_overflows_is_the_callers_fault_and_other_nan_the_models(tmp_path):
    spec = spec_for((1,), ("a",), "regression")
    with pytest.raises(InputInvalid, match="row 1 has a number that is too large"):
        ask(Predictor(write_version(tmp_path, spec, [[1e5]])), [[1], [1e38]])
    with pytest.raises(ModelDiverged):
        ask(Predictor(write_version(tmp_path, spec, [[math.nan]])), [[1]])


def test_images_are_scaled_as_in_training_also_with_16_bits(tmp_path):
    spec = spec_for((2, 2, 1), tuple("abcd"), "regression", x_range=[0, 256])
    predictor = Predictor(write_version(tmp_path / "model", spec, np.eye(4)))
    coloured = png(np.full((9, 5, 3), (30, 60, 0), np.uint8))
    deep = png(np.full((3, 3), 384, np.uint16))
    instances = [{"data": base64.b64encode(body).decode()} for body in (coloured, deep)]
    assert ask(predictor, instances).values.tolist() == [[30] * 4, [1.5] * 4]
    with pytest.raises(InputInvalid, match="row 1: "):
        ask(predictor, [instances[0], {"data": "AAAA"}])


@pytest.mark.parametrize(
    ("of_input", "takes"),
    [
        ({}, "pictures"),
        ({"x_range": [0, 255]}, "pictures"),
        ({"x_range": [0, 1]}, "arrays"),
        ({"from_arrays": True}, "arrays"),
    ],
)
def test_images_are_taken_only_if_the_scale_of_pixels_is_known(of_input, takes):
    assert describe_interface(spec_for((8, 8, 1), ("a", "b"), **of_input)).takes == takes


@pytest.mark.parametrize("steps", [(), (50,)])
def test_the_most_instances_have_a_reply_that_fits(tmp_path, steps):
    labels = tuple(f"Größe {number}" for number in range(40))
    matrix = np.random.default_rng(0).normal(size=(1, 40 * math.prod(steps))) * 4
    predictor = Predictor(write_version(tmp_path, spec_for((1,), labels, steps=steps), matrix))
    reply = json.dumps(predictor.predict(np.ones((predictor.interface.most_instances, 1))).reply())
    assert limits.PREDICTION_BYTES / 4 < len(reply) <= limits.PREDICTION_BYTES


def test_a_detector_is_one_case(tmp_path):
    for name, body in objects.pretrained_files().items():
        (tmp_path / name).write_bytes(body)
    (answer,) = ask(Predictor(tmp_path), objects.golden_image(), "image/jpeg").to_documents()
    _, score, *box = objects.GOLDEN.detections[0]
    assert answer["objects"][0] == {
        "label": "Cat",
        "score": pytest.approx(score, abs=0.01),
        "box": pytest.approx(box, abs=0.01),
    }
    edgetrain.predict(tmp_path, [objects.golden_image(), png(np.zeros((9, 9, 3), np.uint8))]).write(
        text := io.StringIO()
    )
    lines = text.getvalue().splitlines()
    assert (lines[0], lines[1][:6], lines[-1]) == ("line,prediction,score,xmin,ymin,xmax,ymax", "0,Cat,", "1,,,,,,")


def test_a_version_has_to_repeat_its_published_answer(tmp_path):
    spec = spec_for((300,), ("a", "b"))
    matrix = np.random.default_rng(0).normal(size=(300, 2))
    write_version(tmp_path, spec, matrix)
    (tmp_path / keys.SELF_TEST_FILE).write_bytes(make_self_test((tmp_path / keys.MODEL_FILE).read_bytes(), spec))
    assert load_tested(write_version(tmp_path, spec, matrix * 1.0001), None).interface.task == "pumps"
    with pytest.raises(SelfTestFailed, match="number 0 of the answer is"):
        load_tested(write_version(tmp_path, spec, matrix[:, ::-1]), None)
    (tmp_path / keys.SELF_TEST_FILE).write_text("{")
    with pytest.raises(SelfTestFailed, match="is damaged"):
        load_tested(tmp_path, None)


def test_a_version_without_a_test_has_to_give_finite_answers_for_its_classes(tmp_path):
    spec = spec_for((1,), ("a", "b"))
    load_tested(write_version(tmp_path, spec, [[1, 2]]), None)
    for matrix, message in (([[1, math.nan]], "not finite"), ([[1, 2, 3]], "3 numbers: expected 2")):
        with pytest.raises(SelfTestFailed, match=message):
            load_tested(write_version(tmp_path, spec, matrix), None)
    assert make_self_test(b"[[1, NaN]]", spec) is None


def test_programs_give_rows_in_any_form(tmp_path):
    model = write_pumps(tmp_path / "model")
    (tmp_path / "a.csv").write_text("Heat,Line,Age\n81.5,B,\n")
    (tmp_path / "a.jsonl").write_text(json.dumps(ROW) + "\r\n\r\n")
    columns = {name: [value] for name, value in ROW.items()}
    for rows in (ROW, [ROW], columns, pd.DataFrame([ROW]), tmp_path / "a.csv", str(tmp_path / "a.jsonl")):
        assert edgetrain.predict(model, rows).values.tolist() == [ENCODED]
    for rows, message in ((None, "expected a row with"), (tmp_path / "b.csv", "does not exist"), ([], "is empty")):
        with pytest.raises(UsageError, match=message):
            edgetrain.predict(model, rows)


def test_the_rule_of_thresholds_is_said_if_a_class_reaches_its_own_and_loses(tmp_path):
    model = write_version(tmp_path / "model", spec_for((3,), ("a", "b", "c")), np.eye(3))
    outweighed = np.log([[0.03, 0.9, 0.07]])
    clear = np.log([[0.01, 0.9, 0.09]])
    found = edgetrain.predict(model, outweighed, thresholds="a=0.02")
    assert found.classes == ("b",)
    assert "largest probability divided by its threshold" in found.notes[0]
    assert edgetrain.predict(model, clear, thresholds="a=0.02").notes == ()
    assert edgetrain.predict(model, outweighed).notes == ()


def test_several_files_are_named_and_steps_have_a_row_each(tmp_path, monkeypatch):
    model = write_version(tmp_path / "model", spec_for((2, 2), ("=a", "b"), steps=(2,)), np.eye(4))
    monkeypatch.chdir(tmp_path)
    (tmp_path / "in").mkdir()
    np.save("in/one.npy", [[0, LN3], [LN3, 0]])
    np.savez("in/two.npz", x=np.zeros((1, 2, 2)), y=[0])
    (tmp_path / "in" / "notes.txt").write_text("")
    found = edgetrain.predict(model, "in")
    found.write(text := io.StringIO())
    assert found.notes == ("Skipped files: 1 (notes.txt)",)
    assert text.getvalue().splitlines()[:4] == [
        "file,line,step,prediction,'=a,b",
        "in/one.npy,0,0,b,0.25,0.75",
        "in/one.npy,0,1,'=a,0.75,0.25",
        "in/two.npz,0,0,'=a,0.5,0.5",
    ]
    edgetrain.predict(model, "in", thresholds="b=20%").write(text := io.StringIO())
    assert text.getvalue().splitlines()[2] == "in/one.npy,0,1,b,0.75,0.25"


@pytest.mark.parametrize(("kind", "takes"), [("pictures", "pictures"), ("sites", "pictures"), ("arrays", "arrays")])
def test_an_import_of_arrays_is_recorded(kind, takes):
    spec = spec_for((8, 8, 1), ("a", "b"))
    index = DataIndex.without_data("pumps")
    if kind != "sites":
        index = index.model_copy(update={"dataset_id": "d1", "source": {"kind": kind}})
    assert describe_interface(mark_arrays(spec, index)).takes == takes
