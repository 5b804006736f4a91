"""Explanations are the Shapley values that result from enumerating the model's own answers."""

import csv
import io
import json
from itertools import product
from math import comb
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import edgetrain
from edgetrain import keys
from edgetrain.contracts import TaskSpec
from edgetrain.errors import DataInvalid, UsageError
from edgetrain.federated.learners.registry import create_learner
from edgetrain.federated.learners.trees import shapley
from edgetrain.federated.learners.trees.features import Feature
from edgetrain.federated.learners.trees.forest import Forest
from edgetrain.federated.weights import decode
from edgetrain.predicting.answering import predict_from_files, predict_in_batches
from tests.helpers.fakes.workers import without_workers

__all__ = ["without_workers"]  # a fixture

QUICKLY = {"clients": 2, "progress": False, "processes": 1, "baselines": False}
COLUMNS = (
    'Number("age", 60.5, 10.0, gaps=True), Category("ward", [*"abcd"], gaps=True), Number("smokes", 0.3, 0.458), '
    'Date("seen", ["season", "year"], 21.5, 1.0), Text("note", 16)'
)
REFERENCE = {"age": 60.5, "ward": "a", "smokes": 0, "seen": "2021-07-15 12:00", "note": ""}
TREES = "Trees(depth=6, min_gain=0, min_examples=10)"


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def draw_rows(count=600):
    """Return rows, and a risk in which their columns interact."""
    rng = np.random.default_rng(0)
    days = pd.Timestamp("2020-01-01") + pd.to_timedelta(rng.integers(0, 1000, count), "D")
    rows = pd.DataFrame({"age": rng.normal(60, 10, count).round(), "ward": rng.choice([*"abcd", None], count)})
    rows["smokes"] = (rng.random(count) < 0.3).astype(int)
    rows["seen"] = days.strftime("%Y-%m-%d %H:%M")
    rows["note"] = rng.choice(["short of breath", "chest pain", "feels well", ""], count)
    rows.loc[::7, "age"] = np.nan
    risk = np.sin(rows.age.fillna(70) / 5) * (1 + rows.smokes) + rows.ward.isin(["b", "d"]) * (days.month > 6)
    risk += (rows.note == "chest pain") * (days.year - 2020) + rng.normal(0, 0.5, count)
    return rows, risk


def simulate(rows, labels, settings, columns=COLUMNS, learner=TREES, rounds=14):
    """Train on the rows with these columns of `labels`, and save the model in the folder `model`."""
    Path("risk.py").write_text(
        f"import edgetrain\nfrom edgetrain.tables import *\ncolumns = Columns({columns})\n"
        f"learner = edgetrain.{learner}\n{settings}\n"
    )
    data = rows.assign(**labels)
    return edgetrain.simulate("risk.py", data=data, label_column=[*labels], rounds=rounds, save="model", **QUICKLY)


def enumerate_shapley_values(row, reference, convert):
    """Return the base and [columns, labels], from the answers for all mixtures of a row and the reference."""
    subsets = [*product((0, 1), repeat=len(reference))]
    mixed = [{name: (reference, row)[side][name] for name, side in zip(reference, one, strict=True)} for one in subsets]
    worth = dict(zip(subsets, convert(edgetrain.predict("model", pd.DataFrame(mixed)).values), strict=True))
    values = [
        sum(
            (worth[*one[:at], 1, *one[at + 1 :]] - worth[one]) / (len(one) * comb(len(one) - 1, sum(one)))
            for one in subsets
            if not one[at]
        )
        for at in range(len(reference))
    ]
    return worth[subsets[0]], np.array(values)


def check_by_enumeration(rows, convert):
    """Compare the explanation of some rows, also with gaps and an unknown ward, and return it."""
    rows = pd.concat([rows[:15], rows[1:3].assign(ward="new")])
    found = edgetrain.predict("model", rows, explain=True)
    explanation = found.explanation
    for row, contributions in zip(rows.to_dict("records"), explanation.contributions, strict=True):
        base, wanted = enumerate_shapley_values(row, explanation.reference, convert)
        np.testing.assert_allclose(contributions, wanted, atol=1e-5)
        np.testing.assert_allclose(explanation.base, base, atol=1e-5)
    np.testing.assert_allclose(explanation.totals, convert(found.values), atol=1e-5)
    assert (np.abs(explanation.contributions).max((0, 2)) > 1e-3).all()
    return explanation


def log_odds(probabilities):
    return np.log(probabilities / (1 - probabilities))


def centred_logits(probabilities):
    return np.log(probabilities) - np.log(probabilities).mean(1, keepdims=True)


def read_output(predictions):
    predictions.write(text := io.StringIO())
    return pd.read_csv(io.StringIO(text.getvalue()))


RISK = draw_rows()[1]
#: The columns of labels, the task's settings, the scale, the explained labels, and the answers on that scale.
KINDS = {
    "two classes": (
        {"y": np.where(RISK > 0.5, "ill", "fit")},
        'labels = ("fit", "ill")',
        ("log_odds", ("ill",)),
        lambda values: log_odds(values[:, 1:]),
    ),
    "three classes": (
        {"y": pd.qcut(RISK, 3, [*"pqr"]).astype(str)},
        'labels = ("p", "q", "r")',
        ("logit", ("p", "q", "r")),
        centred_logits,
    ),
    "a number": ({"y": RISK}, 'kind = "regression"\nlabels = ("y",)', ("value", ("y",)), np.asarray),
    "two numbers": (
        {"y": RISK, "z": RISK.abs()},
        'kind = "regression"\nlabels = ("y", "z")',
        ("value", ("y", "z")),
        np.asarray,
    ),
    "two labels": (
        {"y": 1 * (RISK > 0), "z": 1 * (RISK > 1)},
        'kind = "multilabel"\nlabels = ("y", "z")',
        ("log_odds", ("y", "z")),
        log_odds,
    ),
}


@pytest.mark.parametrize("kind", KINDS)
def test_trees_give_the_shapley_values_of_their_answers(kind):
    labels, settings, names, convert = KINDS[kind]
    rows, _ = draw_rows()
    result = simulate(rows, labels, settings)
    explanation = check_by_enumeration(rows, convert)
    assert (explanation.scale, explanation.labels) == names
    assert (explanation.columns, explanation.reference) == ((*rows,), REFERENCE)
    found = result.predict(rows[:15], explain=True)
    np.testing.assert_array_equal(found.explanation.contributions, explanation.contributions[:15])
    for table in (read_output(found), found.to_frame()):
        for prefix in ("y_", "z_") if len(labels) > 1 else ("",):
            parts = table[[f"{prefix}base", *(f"{prefix}contribution_{name}" for name in rows)]]
            np.testing.assert_allclose(parts.sum(axis=1), table[f"{prefix}total"], atol=1e-5)
        if len(labels) > 1:
            np.testing.assert_allclose(table[["y_total", "z_total"]], convert(found.values), atol=1e-5)


COUNTS = {"y": np.random.default_rng(0).poisson(np.exp(RISK / 2))}
FAMILIES = {kind: KINDS[kind] for kind in ("two classes", "three classes", "a number")}
FAMILIES["counts"] = COUNTS, KINDS["a number"][1], ("log_rate", ("y",)), np.log


@pytest.mark.parametrize("kind", FAMILIES)
@pytest.mark.parametrize("gaps", ["drop", "mark"])
def test_a_regression_gives_its_coefficients_times_the_distances(kind, gaps):
    labels, settings, names, convert = FAMILIES[kind]
    rows = draw_rows()[0].drop(columns="note")
    # No row has the first ward, so it cannot be the reference.
    columns = COLUMNS.removesuffix(', Text("note", 16)').replace('"abcd"', '"0abcd"')
    simulate(rows, labels, settings, columns, f"Regression(counts={kind == 'counts'}, gaps={gaps!r})", None)
    explanation = check_by_enumeration(rows, convert)
    assert (explanation.scale, explanation.labels) == names
    assert explanation.reference == {name: REFERENCE[name] for name in rows}
    learner = create_learner(TaskSpec.model_validate_json(Path("model", keys.SPEC_FILE).read_bytes()))
    estimates = learner.read_fit(decode(Path("model", keys.WEIGHTS_FILE).read_bytes())).estimate
    if kind == "three classes":
        estimates = estimates - estimates.mean(1, keepdims=True)
    of = {term.name: estimate for term, estimate in zip(learner.design.terms, estimates, strict=True)}
    found = edgetrain.predict("model", rows[:1].assign(age=75, ward="d", smokes=1), explain=True)
    wanted = [14.5 * of["age"], of["ward=d"], of["smokes"]]
    np.testing.assert_allclose(found.explanation.contributions[0, :3], wanted, rtol=1e-5, atol=1e-7)


def test_the_explained_class_is_the_one_that_the_thresholds_choose():
    rows, _ = draw_rows()
    simulate(rows, *KINDS["three classes"][:2])
    found = edgetrain.predict("model", rows, thresholds={"q": 0.1}, explain=True)
    table = read_output(found)
    chosen = table.prediction.map("pqr".index)
    assert (chosen != found.values.argmax(1)).any()
    assert table.scale.tolist() == [f"logit of {name}" for name in found.classes]
    parts = table.base + table.filter(like="contribution_").sum(axis=1)
    np.testing.assert_allclose(parts, centred_logits(found.values)[table.index, chosen], atol=1e-5)


def test_a_clipped_answer_adds_up_in_any_batch(monkeypatch):
    rows, risk = draw_rows()
    simulate(rows, {"y": (risk - 1).clip(0)}, 'kind = "regression"\nlabels = ("y",)\nnon_negative = True')
    whole = edgetrain.predict("model", rows, explain=True)
    table = read_output(whole)
    assert ((table.clipping > 0) == (table.y == 0)).all()
    assert 0 < (table.clipping > 0).sum() < len(rows)
    parts = table.base + table.filter(like="contribution_").sum(axis=1) + table.clipping
    np.testing.assert_allclose(parts, table.y, atol=1e-5)
    monkeypatch.setattr(shapley, "MAX_ROWS", 37)
    rows[:250].to_csv("a.csv", index=False)
    rows[250:].to_csv("b.csv", index=False)
    assert len([*predict_in_batches("model", ["a.csv", "b.csv"], explain=True)]) == 2
    divided = edgetrain.predict("model", ["a.csv", "b.csv"], explain=True).explanation
    np.testing.assert_array_equal(divided.contributions, whole.explanation.contributions)
    np.testing.assert_array_equal(divided.clipping, whole.explanation.clipping)


def test_names_stay_text_and_titles_are_unique():
    names = ["base", "=1+1", "x;=2+2", "a\x07", "a\\x07"]
    rows = pd.DataFrame(np.random.default_rng(0).normal(size=(200, 5)), columns=names)
    columns = ", ".join(f"Number({name!r})" for name in names)
    simulate(rows, {"y": np.where(rows.base > 0, "z,=3", "total")}, 'labels = ("total", "z,=3")', columns)
    found = edgetrain.predict("model", rows[:1], explain=True)
    found.write(text := io.StringIO())
    header, cells = csv.reader(io.StringIO(text.getvalue()))
    contributions = [f"contribution_{name}" for name in ("base", "=1+1", "x;'=2+2", "a\\x07", "a\\x07_")]
    assert header == ["line", "prediction", "total", "z,'=3", "scale", "base", *contributions, "total_"]
    assert cells[4] == "log odds of z,'=3"
    assert found.to_frame().filter(like="contribution_").shape == (1, 5)


def test_arrays_are_explained_by_input():
    x = np.random.default_rng(0).normal(size=(300, 3)).astype(np.float32)
    data = x, 1 * (x[:, 0] * x[:, 1] + x[:, 2] > 0)
    edgetrain.simulate("plain", data=data, model="trees", rounds=12, save="model", **QUICKLY)
    found = edgetrain.predict("model", x, explain=True)
    assert [*found.explanation.reference.values()] == pytest.approx(x.mean(0), abs=1e-3)
    np.testing.assert_allclose(found.explanation.totals, log_odds(found.values[:, 1:]), atol=1e-5)
    # A task without columns states no means.
    files = {name: Path("model", name).read_bytes() for name in (keys.MODEL_FILE, keys.WEIGHTS_FILE)}
    spec = json.loads(Path("model", keys.SPEC_FILE).read_bytes()) | {"input_spec": {}}
    bare = predict_from_files(files | {keys.SPEC_FILE: json.dumps(spec).encode()}, x, explain=True).explanation
    assert bare.reference == {"input 1": 0, "input 2": 0, "input 3": 0}
    np.testing.assert_allclose(bare.totals, found.explanation.totals, atol=1e-5)


def test_a_folder_without_its_weights_is_refused():
    rows, _ = draw_rows()
    simulate(rows, *KINDS["a number"][:2])
    Path("model", keys.WEIGHTS_FILE).unlink()
    with pytest.raises(UsageError, match=r"weights\.safetensors is missing.*save the model again"):
        edgetrain.predict("model", rows, explain=True)


def test_nodes_that_share_children_are_refused():
    forest, _ = Forest.make_empty([Feature("a", 0)], 1).add_leaves(np.zeros(4, int))
    forest.left[:3] = 1, 3, 3
    with pytest.raises(DataInvalid, match="'left'"):
        shapley.ShapleyValues(forest, np.zeros(1, int), 1, np.zeros((1, 1), np.float32))
