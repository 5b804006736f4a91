"""Predictions as an array and as a DataFrame, compared with scikit-learn and pandas."""

import sys
from dataclasses import replace

import numpy as np
import pandas as pd
import pytest
from sklearn import metrics

import edgetrain
from edgetrain.errors import ExtraMissing
from edgetrain.models.detection.detections import Detection
from edgetrain.predicting.predictions import Predictions, join_predictions

VALUES = np.array([[0.9, 0.1], [0.2, 0.8], [0.7, 0.3]])


def classify(labels: tuple[str, str]) -> Predictions:
    return Predictions(labels, VALUES, (labels[0], labels[1], labels[0]), np.arange(3), (), kind="classification")


@pytest.fixture(scope="module")
def frame() -> pd.DataFrame:
    heat = np.random.default_rng(0).normal(size=200)
    return pd.DataFrame({"heat": heat, "line": np.resize(["a", "b"], 200), "fails": heat > 0.3})


@pytest.fixture(scope="module")
def result(frame, tmp_path_factory) -> edgetrain.Result:
    options = {"label_column": "fails", "model": "trees", "clients": 2, "rounds": 4, "baselines": False}
    return edgetrain.simulate(tmp_path_factory.mktemp("task") / "fails.py", data=frame, progress=False, **options)


@pytest.mark.parametrize(
    ("labels", "own"),
    [
        (("0", "1"), [0, 1]),
        (("10", "-2"), [10, -2]),
        (("False", "True"), [False, True]),
        (("true", "false"), [True, False]),
        (("0.5", "2"), [0.5, 2.0]),
        (("007", "8"), ["007", "8"]),
        (("1", "1.0"), ["1", "1.0"]),
        (("cat", "1"), ["cat", "1"]),
    ],
)
def test_classes_have_the_type_that_their_names_spell(labels, own):
    predictions = classify(labels)
    expected = [own[0], own[1], own[0]]
    assert [(one, type(one)) for one in predictions] == [(one, type(one)) for one in expected]
    assert (len(predictions), predictions[1], predictions[::2].tolist()) == (3, own[1], [own[0]] * 2)
    assert (predictions == own[1]).tolist() == (predictions == labels[1]).tolist() == [False, True, False]
    assert (predictions != expected).tolist() == [False] * 3
    assert predictions.classes == (labels[0], labels[1], labels[0])
    if not isinstance(own[0], float):  # scikit-learn takes no fractions as classes
        assert metrics.accuracy_score([own[0], own[1], own[1]], predictions) == pytest.approx(2 / 3)


def test_a_shuffled_and_filtered_frame_gets_each_rows_own_answer(result, frame):
    rows = frame.sample(frac=1, random_state=1).query("line == 'a'").copy()
    predictions = result.predict(rows)
    rows["p"] = predictions
    assert rows.p.tolist() == [result.predict(rows.loc[[label], ["heat", "line"]])[0] for label in rows.index]
    assert rows.p.dtype.kind in "bi"
    assert metrics.f1_score(rows.fails, predictions) > 0.9
    assert metrics.accuracy_score(rows.fails, predictions) == (rows.fails == predictions).mean() > 0.9
    assert pd.Series(predictions).tolist() == pd.DataFrame(predictions)[0].tolist() == rows.p.tolist()
    joined = rows.join(predictions.to_frame())
    assert joined.prediction.tolist() == rows.p.tolist()
    assert metrics.roc_auc_score(joined.fails, joined[f"probability_{predictions.labels[1]}"]) > 0.95


def test_rows_that_are_left_out_cannot_shift_the_answers(result, frame):
    rows = frame[["heat", "line"]].iloc[[5, 3, 9, 1]].copy()
    whole = result.predict(rows)
    rows.loc[3] = None
    predictions = result.predict(rows)
    joined = rows.join(predictions.to_frame())
    assert joined.prediction[[5, 9, 1]].tolist() == whole[[0, 2, 3]].tolist()
    partial = replace(whole, values=whole.values[1:], classes=whole.classes[1:])
    with pytest.raises(ValueError, match="does not match length of index"):
        rows["p"] = partial


def test_the_pieces_of_a_frame_keep_their_index():
    pieces = [replace(classify(("a", "b")), row_index=pd.Index([*names])) for names in ("zyx", "cba")]
    assert [*join_predictions(pieces).to_frame().index] == [*"zyxcba"]


def test_numbers_several_labels_steps_silence_and_objects():
    several = replace(classify(("a", "b")), classes=None, kind="regression")
    one = replace(several, labels=("a",), values=VALUES[:, :1])
    assert metrics.mean_absolute_error([1, 0, 1], one) == pytest.approx(0.2)
    assert (one.shape, [*one.to_frame()]) == ((3,), ["prediction"])
    assert several.to_frame().to_dict("list") == {"prediction_a": [0.9, 0.2, 0.7], "prediction_b": [0.1, 0.8, 0.3]}
    assert metrics.f1_score([[1, 0], [0, 1], [1, 0]], replace(several, kind="multilabel"), average="macro") == 1
    steps = replace(several, kind="classification", values=VALUES[None], lines=np.arange(1), thresholds=(0.75, 0.25))
    assert steps.tolist() == [["a", "b", "b"]]
    assert steps.to_frame().probability_b[0].tolist() == [0.1, 0.8, 0.3]
    assert replace(classify(("0", "1")), classes=("1", "", "0")).tolist() == [1, None, 0]
    found = ((), (Detection(1, 0.8, 0, 0, 1, 1),), ())
    detected = replace(several, kind="detection", objects=found, files=("x", "y", "z"))
    assert ([*detected], [*detected.to_frame()]) == ([*found], ["file", "prediction", "score_a", "score_b"])


def test_a_changed_array_changes_no_answer():
    predictions = replace(classify(("a", "b")), classes=None, kind="regression", values=VALUES.copy())
    np.asarray(predictions)[0] = 5
    assert predictions.tolist() == VALUES.tolist()


def test_only_a_frame_needs_pandas(monkeypatch):
    monkeypatch.setitem(sys.modules, "pandas", None)
    assert np.asarray(classify(("0", "1"))).tolist() == [0, 1, 0]
    with pytest.raises(ExtraMissing, match="needs pandas"):
        classify(("0", "1")).to_frame()


@pytest.mark.parametrize("dtype", [object, "str", "category"])
def test_a_column_can_be_compared_from_either_side(dtype):
    predictions = classify(("0", "1"))
    column = pd.Series([None, "1", "0"], index=[7, 5, 3], dtype=dtype)
    for same in (column == predictions, predictions == column, ~(column != predictions)):
        assert same.to_dict() == {7: False, 5: True, 3: True}
    assert (np.array(["1", "1", "0"]) == predictions).tolist() == [False, True, True]
    assert predictions.astype(str).tolist() == ["0", "1", "0"]
    assert column.groupby(predictions.to_numpy()).size().to_dict() == {0: 2, 1: 1}


def test_numbers_compute_as_an_array():
    numbers = VALUES[:, 0]
    column = pd.Series([1.0, 0.0, 1.0], index=[7, 5, 3])
    predictions = replace(classify(("a", "b")), labels=("a",), values=VALUES[:, :1], classes=None, kind="regression")
    for compute in (lambda p: p > 0.5, lambda p: 100 * p, lambda p: abs(p - numbers[::-1]), np.log, np.mean):
        assert np.array_equal(compute(predictions), compute(numbers))
    assert (predictions.mean(), predictions.round().tolist()) == (numbers.mean(), [1, 0, 1])
    pd.testing.assert_series_equal(column - predictions, column - numbers)
    with pytest.raises(ValueError, match="read-only"):
        predictions *= 2


def test_many_rows_give_a_short_text_and_short_notes(result):
    predictions = result.predict(pd.DataFrame({"heat": 0.0, "line": np.resize(["a", "new"], 4000)}))
    assert repr(predictions).startswith("<Predictions for 4,000 rows: [")
    assert len(repr(predictions)) < 120
    (note,) = predictions.notes
    assert note.endswith("rows 1, 3, 5, 7, 9, 11, 13, 15, 17, 19 and 1,990 more")
