"""The ONNX graphs of trees, and those that take a table's columns, answer as `predict` does."""

import numpy as np
import onnx
import pandas as pd
import pytest

import edgetrain
from edgetrain import keys
from edgetrain.errors import DataFileInvalid, ProgramInvalid
from edgetrain.federated.learners.trees.forest import MAX_FLOAT
from edgetrain.federated.learners.trees.learner import TreesLearner
from edgetrain.inputs.tables.columns import Category, Columns, Date, Number, Text
from edgetrain.inputs.tables.layout import list_inputs
from edgetrain.inputs.tables.spellings import find_codes
from edgetrain.models.inference.answer_parts import list_answer_parts
from edgetrain.models.inference.onnx_model import load_onnx_runtime
from edgetrain.models.runtime.frozen import answers_of
from edgetrain.tasks.export.tables import graphs
from edgetrain.tasks.export.tables.categories import read_codes
from edgetrain.tasks.export.tables.graphs import export_by_column, export_trees
from edgetrain.tasks.export.tables.writer import GraphWriter
from tests.helpers.boosting import make_batch, make_spec, train

SHOPS = [f"Shop {at}" for at in range(20)]
#: The names are those that a graph has itself, and ones that are no identifiers.
COLUMNS = Columns(
    Number("probabilities", 0.5, gaps=True),
    Category("Größe (m².)", SHOPS, gaps=True),
    Number("edgetrain/0", 1.7e9, 300),
    Category("classes", ["no", "yes"]),
    Number("values", 0.2),
    missing=["-999", "not asked"],
)


def draw_rows(count=1500, seed=0):
    """Return rows with gaps and unknown categories, and a level from 0 to 1 that depends on all columns."""
    rng = np.random.default_rng(seed)
    shop = rng.integers(len(SHOPS) + 3, size=count)
    rows = pd.DataFrame(
        {
            "probabilities": np.where(rng.random(count) < 0.2, rng.choice([np.nan, -999], count), rng.random(count)),
            "Größe (m².)": np.array([*SHOPS, "", "Not Asked", "elsewhere"], object)[shop],
            "edgetrain/0": 1.7e9 + rng.integers(-1000, 1000, count),
            "classes": rng.choice(["no", "yes", "TRUE", "0", "n/a"], count),
            "values": np.where(rng.random(count) < 0.1, np.nan, rng.random(count)),
        }
    )
    parts = rows["probabilities"].clip(0).fillna(1), shop % 3 == 0, rows["edgetrain/0"] > 1.7e9, rows["classes"] == "no"
    return rows, (sum(parts) + rows["values"].fillna(0)).to_numpy() / 5.01


class Model:
    """Trained trees, with the files that `predict` needs in a folder."""

    def __init__(self, folder, kind="classification", labels=2, version=3, thresholds=None, columns=COLUMNS, data=None):
        rows, level = data or draw_rows()
        self.columns = columns
        self.folder = folder
        self.spec = make_spec(columns, kind, labels).with_thresholds(thresholds)
        self.learner = TreesLearner(self.spec, {"depth": 4, "version": version, "min_gain": 0})
        numbers = level[:, None] * (1 + np.arange(labels))
        y = {"classification": np.floor(level * labels), "multilabel": numbers > 0.6, "regression": numbers}[kind]
        self.weights = train(self.learner, [make_batch(columns.encode(rows), y)], 12)
        self.publish()

    def publish(self):
        self.frozen = self.learner.export(self.weights)
        (self.folder / keys.MODEL_FILE).write_bytes(self.frozen)
        (self.folder / keys.SPEC_FILE).write_text(self.spec.model_dump_json())

    def export(self):
        return export_by_column(self.spec, self.columns, self.weights, self.frozen)

    def run(self, rows):
        """Return the graph's outputs by name, for the user's own cells."""
        inputs = {name: cells.to_numpy(float if cells.dtype.kind in "if" else object) for name, cells in rows.items()}
        return run_graph(self.export(), inputs)


def run_graph(body, inputs):
    onnx.checker.check_model(body)
    session = load_onnx_runtime().InferenceSession(body)
    return dict(zip((one.name for one in session.get_outputs()), session.run(None, inputs), strict=True))


@pytest.mark.parametrize(
    ("kind", "labels", "version", "outputs"),
    [
        ("classification", 2, 1, ["classes_", "probabilities_"]),
        ("classification", 2, 2, ["classes_", "probabilities_"]),
        ("classification", 7, 2, ["classes_", "probabilities_"]),
        ("classification", 7, 3, ["classes_", "probabilities_"]),
        ("multilabel", 3, 2, ["probabilities_"]),
        ("regression", 1, 1, ["values_"]),
        ("regression", 3, 2, ["values_"]),
    ],
)
def test_both_forms_of_trees_answer_as_predict_does(tmp_path, kind, labels, version, outputs):
    model = Model(tmp_path, kind, labels, version)
    rows = draw_rows(600, seed=1)[0]
    assert model.weights["subset"].any()
    wanted = edgetrain.predict(tmp_path, rows)
    found = model.run(rows)
    assert [*found] == outputs
    np.testing.assert_allclose(found[outputs[-1]], wanted.values, atol=1e-6)
    if kind == "classification":
        assert found["classes_"].tolist() == [*wanted.classes]
    x = COLUMNS.encode(rows)
    (encoded,) = run_graph(export_trees(model.spec, model.weights, model.frozen), {"input": x}).values()
    np.testing.assert_allclose(encoded, answers_of(model.frozen, x), atol=1e-5)


@pytest.mark.parametrize("thresholds", [(0.9, 0.1), (0.2, 0.7, 0.1)])
def test_the_versions_thresholds_decide_the_class(tmp_path, thresholds):
    model = Model(tmp_path, labels=len(thresholds), thresholds=thresholds)
    rows = draw_rows(300, seed=1)[0]
    found = model.run(rows)
    assert found["classes_"].tolist() == [*edgetrain.predict(tmp_path, rows).classes]
    assert (found["classes_"].astype(int) != found["probabilities_"].argmax(1)).any()


def test_in_a_tie_the_smaller_threshold_wins(tmp_path):
    model = Model(tmp_path, labels=4, thresholds=(0.4, 0.1, 0.4, 0.1))
    model.weights = model.learner.make_initial_model()
    model.publish()
    assert model.run(draw_rows(1)[0])["classes_"].tolist() == ["1"]


def test_every_second_of_a_time_stamp_and_the_smallest_numbers_take_the_side_that_predict_takes(tmp_path):
    model = Model(tmp_path, "regression", 1, version=1)
    splits = model.weights["threshold"] < MAX_FLOAT
    assert (splits & (model.weights["feature"] == 2)).any()
    model.weights["threshold"][np.flatnonzero(splits & (model.weights["feature"] == 4))] = 0
    model.publish()
    rows = draw_rows(900, seed=1)[0]
    rows["edgetrain/0"] = 1.7e9 + np.arange(-450, 450)
    rows["values"] = np.resize([0, -1e-37, 1e-37], 900)
    np.testing.assert_allclose(model.run(rows)["values_"], edgetrain.predict(tmp_path, rows).values, atol=1e-6)


def test_rows_that_predict_refuses_get_no_answer_and_no_rows_get_none(tmp_path):
    columns = Columns(Number("values"), Category("classes", ["no", "yes"]))
    rows, level = draw_rows()
    model = Model(tmp_path, columns=columns, data=(rows.fillna(0), level))
    rows = pd.DataFrame({"values": [0.5, np.nan, 1e39, -np.inf], "classes": "no"})
    found = model.run(rows)
    assert np.isnan(found["probabilities"]).all(1).tolist() == [False, True, True, True]
    assert found["classes_"].tolist() == [edgetrain.predict(tmp_path, rows[:1]).classes[0], "", "", ""]
    assert [len(one) for one in model.run(rows[:0]).values()] == [0, 0]


def test_dates_and_text_are_given_encoded_beside_the_other_columns(tmp_path):
    rows, level = draw_rows()
    rows["day"] = (pd.Timestamp(2024, 1, 1) + pd.to_timedelta(level * 200, "D")).strftime("%Y-%m-%d %H:%M")
    rows["note"] = np.where(level > 0.5, "runs far too hot", "all is well")
    rows.loc[::3, "day"] = rows.loc[::4, "note"] = None
    columns = Columns(Date("day", ["hour", "year"], 24, gaps=True), Number("values", 0.2), Text("note", 16, gaps=True))
    model = Model(tmp_path, columns=columns, data=(rows, level))
    inputs = edgetrain.encode_columns(tmp_path, rows)
    assert {name: one.shape[1:] for name, one in inputs.items()} == {"day": (4,), "values": (), "note": (17,)}
    found = run_graph(model.export(), inputs | {"values": rows["values"].to_numpy()})
    np.testing.assert_allclose(found["probabilities"], edgetrain.predict(tmp_path, rows).values, atol=1e-6)


def find_codes_in_graph(texts, values, missing=()):
    graph = GraphWriter(["texts", "codes"])
    graph.add_output("codes", read_codes(graph, graph.add_input("texts", object), values, missing), np.int64)
    return run_graph(graph.serialise("test"), {"texts": np.array(texts, object)})["codes"].tolist()


@pytest.mark.parametrize(
    "values",
    [
        ["New York", "Straße", "Müller", "a.b (c|d)", "m²", "ΟΔΟΣ", "東京", "NA", "None"],
        ["no", "yes"],
        ["F", "M"],
        ["0", "1", "2.5", "-3", "1e-05", "1000"],
        ["1", "2", "many"],
        [f"zone {at}" for at in range(300)],
        [],
    ],
    ids=lambda values: ",".join(values[:2]),
)
def test_a_category_is_found_in_the_spellings_that_predict_accepts(values):
    gaps = [
        "",
        " ",
        "nan",
        "NaN",
        "N/A",
        "na",
        "?",
        "--",
        "<NA>",
        "NULL",
        "#DIV/0!",
        "none",
        "Nil",
        "-999.0",
        " Not Asked",
    ]
    words = [
        "new\u00a0 york\t",
        "newyork",
        "STRASSE",
        "Mu\u0308LLER",
        "aXb (c|d)",
        "M2",
        "οδος",
        "Y",
        "f",
        "TRUE",
        "Nein",
    ]
    numbers = ["1.0", "01", "+2", "2,50", "-0.0", "-3.00", "3", "0.00001", "1000.0", "10", ".", "1.", "12"]
    texts = [*gaps, *words, *numbers, *values, *(f" {value.upper()} " for value in values)]
    missing = ["-999", "not asked"]
    found = find_codes_in_graph(texts, values, missing)
    assert dict(zip(texts, found, strict=True)) == dict(zip(texts, find_codes(texts, values, missing), strict=True))
    assert found[-len(values) or len(found) :] == [*range(1, len(values) + 1)]


def test_categories_that_are_the_same_number_keep_their_own_spellings():
    assert find_codes_in_graph(["01", " 1", "1.0", "true", "2.0"], ["01", "1", "2"]) == [1, 2, 0, 0, 3]


def test_a_data_frame_is_encoded_as_for_a_prediction(tmp_path):
    rows = pd.DataFrame({"Shop": ["b ", "Not Asked", None, "c"], "other": 0, "age": [1.5, -999, np.nan, 3]})
    columns = Columns(
        Number("age", 2, gaps=True), Category("shop", ["a", "b"], gaps=True), missing=["-999", "not asked"]
    )
    wanted = [[1.5, 0, 0, 1, 0], [2, 1, 0, 0, 1], [2, 1, 0, 0, 1], [3, 0, 0, 0, 0]]
    assert columns.encode(rows).tolist() == wanted
    with pytest.raises(DataFileInvalid, match="the rows are dict: expected a DataFrame"):
        columns.encode(rows.to_dict())
    Model(tmp_path, columns=columns, data=(rows, np.array([0, 0.9, 0, 0.9])))
    rows.to_csv(tmp_path / "rows.csv", index=False)
    assert (
        edgetrain.encode(tmp_path, rows).tolist()
        == edgetrain.encode(tmp_path, tmp_path / "rows.csv").tolist()
        == wanted
    )


def test_inputs_without_a_name_of_their_own_get_one():
    inputs = list_inputs(Columns(Number(""), Number("a"), Category("a", ["1"]), Number("a_")))
    assert [one.name for one in inputs] == ["_", "a", "a__", "a_"]


def test_a_graph_that_differs_from_the_model_is_refused(tmp_path, monkeypatch):
    model = Model(tmp_path, thresholds=(0.9, 0.1))
    other = {**model.weights, "missing_right": np.zeros_like(model.weights["missing_right"])}
    with pytest.raises(ProgramInvalid, match=r"differs from model\.tflite: for a made-up row it gives"):
        export_by_column(model.spec, COLUMNS, other, model.frozen)
    with pytest.raises(ProgramInvalid, match=r"differs from model\.tflite"):
        export_trees(model.spec, other, model.frozen)
    monkeypatch.setattr(
        graphs, "list_answer_parts", lambda spec, frozen: list_answer_parts(spec.with_thresholds(None), frozen)
    )
    with pytest.raises(ProgramInvalid, match="would choose other classes"):
        model.export()
