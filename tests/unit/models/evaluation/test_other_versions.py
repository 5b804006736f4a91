"""Versions with other classes and columns: their interfaces, their measurement, and the decision."""

from functools import partial

import numpy as np
import pytest

from edgetrain import keys
from edgetrain.cli import confirming
from edgetrain.contracts import InputSpec, Manifest, TensorSpec
from edgetrain.errors import UsageError
from edgetrain.models.evaluation.comparison import compare_versions, warn_about
from edgetrain.models.evaluation.interface_changes import describe_change
from edgetrain.models.inference.interfaces import describe_interface
from edgetrain.models.runtime.frozen import measure
from edgetrain.notes import Note
from edgetrain.sdk.runs.evaluating import evaluate_versions
from edgetrain.server.comparison.facts import Scores
from edgetrain.server.comparison.on_test_set import NotComparable, convert_inputs, measure_by_names
from edgetrain.tables import Category, Columns, Number
from tests.helpers.fakes.programs import SPEC
from tests.helpers.fakes.trainers import session_of, simulated
from tests.helpers.gate import decide_today

HEAT = Number("Heat", mean=5)
LINE = Category("Line", ["A", "B"])
LIVE = Manifest(task="toy", version=1, created_at="", files=(), metrics={"accuracy": 0.98}, lineage={})


def make_spec(*columns, labels="ab", shape=None):
    table = Columns(*columns or (HEAT, LINE))
    x = TensorSpec(name="x", shape=shape or (table.width,))
    known = InputSpec() if shape else InputSpec(columns=table.to_json())
    return SPEC.model_copy(
        update={"x": x, "labels": tuple(labels), "input_spec": known, "metrics": ("accuracy", "recall")}
    )


def find_change(new, old=None):
    return describe_change(describe_interface(new), describe_interface(old or make_spec()), 1)


@pytest.mark.parametrize(
    ("new", "old", "refuses", "words"),
    [
        (make_spec(HEAT, LINE, Number("Noise")), None, True, "needs the new column Noise"),
        (make_spec(HEAT, Number("Line")), None, True, "needs a number in Line instead of a category"),
        (make_spec(Number("Heat"), LINE), None, True, "no longer takes gaps in Heat"),
        (make_spec(HEAT), None, False, "no longer reads the column Line"),
        (make_spec(labels="ac"), None, False, "answers the new class c; it no longer answers the class b."),
        (make_spec(labels="ba"), None, False, "at other positions"),
        (make_spec(shape=(9, 9, 3)), make_spec(shape=(8, 8, 3)), False, "9 x 9 x 3 instead of 8 x 8 x 3"),
        (make_spec(shape=(9,)), make_spec(shape=(8,)), True, "arrays of 9 numbers instead of 8"),
    ],
)
def test_a_change_is_named_and_refused_input_needs_a_confirmation(new, old, refuses, words):
    for answer, goes_live in ((None, not refuses), (True, True), (False, False)):
        scores = Scores("accuracy", {"accuracy": 1}, LIVE.version, LIVE.metrics, change=find_change(new, old))
        decision = decide_today(scores, is_change_accepted=answer)
        assert decision.is_good_enough == goes_live
        assert words in decision.why + "."
        assert ("models promote toy --version 2" in decision.explain("toy", 2)) != goes_live


def test_order_scale_and_further_categories_change_no_interface():
    assert find_change(make_spec(Category("line", ["C", "B", "A"]), Number("Heat", mean=9))) is None


def test_figures_for_other_classes_do_not_make_a_version_worse():
    new = LIVE.model_copy(update={"version": 2, "metrics": {"accuracy": 0.92}})
    comparison = compare_versions(new, LIVE, find_change(make_spec(labels="abc")))
    assert not comparison.is_worse
    assert warn_about(new, comparison) == "The interface differs from version 1: it answers the new class c."


def test_only_a_terminal_is_asked(monkeypatch):
    change = find_change(make_spec(HEAT))
    monkeypatch.setattr("typer.confirm", lambda *_, **__: False)
    assert confirming.confirm_change(change, yes=False) is None
    monkeypatch.setattr(confirming, "_has_terminal", lambda: True)
    assert [confirming.confirm_change(change, yes=yes) for yes in (False, True)] == [False, True]


@pytest.mark.parametrize(
    ("own", "answers", "labels", "truth", "accuracy", "recall"),
    [("ba", "abab", "abc", "abcc", 2 / 4, 2 / 3), ("cab", "acbcb", "ab", "aabbb", 3 / 5, 2 / 3)],
)
def test_lacking_and_removed_classes_count_as_wrong(
    tmp_path, monkeypatch, own, answers, labels, truth, accuracy, recall
):
    (tmp_path / keys.MODEL_FILE).touch()
    monkeypatch.setattr("edgetrain.models.runtime.frozen.answers_of", lambda _, x, *__, **___: np.stack([*x]))
    x = np.eye(len(own))[[*map(own.index, answers)]] - 500
    y = np.array([*map(labels.index, truth)])
    spec = make_spec(labels=labels)
    measured = measure_by_names(partial(measure, tmp_path, spec, x, y, ()), 1, make_spec(labels=own), spec)
    assert measured.metrics == pytest.approx({"accuracy": accuracy, "recall": recall})
    assert measured.assessment.classes["c"].answers == answers.count("c")
    assert ("cannot answer c" in "".join(measured.caveats)) == ("c" not in own)


def test_stored_rows_are_converted_only_if_they_are_exact():
    old = make_spec()
    new = make_spec(Category("Line", ["B", "C"]), Number("Heat", mean=7))
    x = np.array([[1, 0, 7], [0, 1, 2], [0, 0, 3]], np.float32)
    assert convert_inputs(old, new, x[:2], ()).tolist() == [[7, 0, 1], [2, 0, 0]]
    with pytest.raises(NotComparable, match="category A of Line"):
        convert_inputs(old, new, x, ())
    with pytest.raises(NotComparable, match="gaps in Heat"):
        convert_inputs(old, new, x[:2], [Note("Some heats got the mean", "unmarked_gaps")])
    with pytest.raises(NotComparable, match="column Line was removed"):
        convert_inputs(old, make_spec(HEAT), x[:, 2:], ())


#: Its three inputs are the logits of a, b and c.
TRAINER = """import numpy as np
example_shape, labels = (3,), [*"{}"]
def initial_weights():
    return dict(kernel=np.eye(3)[:, [*map("abc".index, labels)]])
def train(weights, x, y):
    return weights
def predict(weights, x):
    return x @ weights["kernel"]
"""


def test_two_versions_of_a_trainer_are_compared_by_the_names_of_their_classes(tmp_path):
    for folder, labels in ((old := tmp_path / "old", "ba"), (new := tmp_path / "new", "abc")):
        folder.mkdir()
        simulated(folder, TRAINER.format(labels))
    session = session_of(old, [])
    later = session_of(new, []).federation.models
    for key in later.keys(keys.model_file("toy", 1, "")):
        body = later.get(key)
        if key.endswith(keys.MANIFEST_FILE):
            manifest = Manifest.model_validate_json(body.replace(b"/000001/", b"/000002/"))
            body = manifest.model_copy(update={"version": 2}).model_dump_json().encode()
        session.federation.models.put(key.replace("/000001/", "/000002/"), body)
    np.savez(exam := tmp_path / "exam.npz", x=5 * np.eye(3)[[0, 0, 1, 2]], y=[0, 0, 1, 2])
    with pytest.raises(UsageError, match=r"stored code is never run.*earlier/toy\.py"):
        evaluate_versions(session, new / "toy.py", [2, 1], exam, {})
    (new / "earlier").mkdir()
    (old / "toy.py").rename(new / "earlier/toy.py")
    found = evaluate_versions(session, new / "toy.py", [2, 1], exam, {}).comparison
    assert (found.value, found.other_value, found.is_same_data) == (1, 3 / 4, True)
    assert "Version 1 cannot answer c" in found.summary
