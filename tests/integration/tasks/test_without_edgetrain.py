"""Each kind of saved model gives the answers of `predict` where only one runtime is, by the code in its own folder."""

import contextlib
import json
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import edgetrain
from edgetrain.errors import UsageError
from edgetrain.models.inference.onnx_model import load_onnx_runtime
from tests.helpers.fakes.workers import without_workers
from tests.helpers.without_edgetrain import check_descriptions

__all__ = ["without_workers"]  # a fixture

QUICKLY = {"clients": 2, "progress": False, "processes": 1, "baselines": False}
PLAIN = """
from edgetrain.tables import *
columns = Columns(
    Number("Größe (m²)", 0.5, gaps=True), Category("input", ["North Gate", "Süd", "7"], gaps=True),
    Number("price", 20.0, 10.0, unit="$"), Category("classes", ["no", "yes"]), missing=["-999"],
)
"""
DATED = """
from edgetrain.tables import *
columns = Columns(
    Date("day", ["hour", "weekday", "season", "year"], 24.5, 0.3, gaps=True, zone="+01:00"), Number("Größe (m²)", 0.5),
    Text("note", 64, gaps=True), Category("input", ["North Gate", "Süd", "7"]), missing=["-999"],
)
"""
TREES = "from edgetrain import Trees\nlearner = Trees(version=3, depth=4, min_gain=0)\n"
NETWORK = """
import keras
def model():
    return keras.Sequential([
        keras.Input([columns.width]), keras.layers.Normalization(mean=columns.means, variance=columns.variances),
        keras.layers.Dense(8, "gelu"), keras.layers.LayerNormalization(), keras.layers.Dense({}),
    ])
"""
HEADS = """
import keras
def model():
    row = keras.Input([columns.width])
    scaled = keras.layers.Normalization(mean=columns.means, variance=columns.variances)(row)
    heads = {"wear": (1, None, "mse"), "rust": (1, "sigmoid", "binary_crossentropy")}
    built = keras.Model(row, {name: keras.layers.Dense(*head[:2], name=name)(scaled) for name, head in heads.items()})
    built.compile("sgd", {name: head[2] for name, head in heads.items()})
    return built
"""
CLASSES = 'labels = ("a", "b", "c")\nlabel_column = "grade"\nclass_thresholds = {"a": 0.05}\n'
NUMBERS = 'kind = "regression"\nlabels = ("wear", "cost")\n'
LABELS = 'kind = "multilabel"\nlabels = ("rust", "leak")\n'
TWO_CLASSES = 'labels = ("0", "1")\nlabel_column = "rust"\nclass_thresholds = {"1": 0.3}\n'
TASKS = {
    "trees-classes": PLAIN + TREES + CLASSES,
    "trees-dated-numbers": DATED + TREES + NUMBERS,
    "network-dated-classes": DATED + NETWORK.format(3) + CLASSES,
    "network-numbers": PLAIN + NETWORK.format(2) + NUMBERS,
    "network-heads": PLAIN + HEADS,
    "network-labels": PLAIN + NETWORK.format(2) + LABELS,
    "network-sigmoid": PLAIN + NETWORK.format('1, "sigmoid"') + TWO_CLASSES,
}


def draw_rows(count, seed):
    rng = np.random.default_rng(seed)
    size = rng.random(count)
    hours = rng.integers(9000, size=count)
    days = (pd.Timestamp(2024, 1, 1) + pd.to_timedelta(hours, "h")).strftime("%Y-%m-%d %H:%M")
    notes = ["Läuft viel zu HEISS, sofort prüfen!", "all is well", "温度が高い 😀", "it\u2019s 12.50", "1.50", "n/a"]
    rows = pd.DataFrame(
        {
            "Größe (m²)": np.where(rng.random(count) < 0.2, rng.choice([np.nan, -999], count), size),
            "input": rng.choice(["North Gate", "north  GATE ", "SÜD", "7.0", "elsewhere", "N/A", None], count),
            "price": [f"${price:.2f}" if price < 35 else "?" for price in rng.uniform(1, 40, count)],
            "classes": rng.choice(["no", "yes", "Y", "false", "-999"], count),
            "day": np.where(rng.random(count) < 0.1, None, days + rng.choice(["", "Z", "+09:00"], count)),
            "note": rng.choice(notes, count),
        }
    )
    wear = size + (hours % 24 > 11) + (rows.note == notes[0]) + (rows.input == "SÜD")
    grade = np.array([*"abc"])[wear.clip(0, 2).astype(int)]
    return rows, rows.assign(wear=wear, cost=3 * size, grade=grade, rust=1 * (wear > 1), leak=1 * (size > 0.5))


def record_log(count, step):
    times = pd.date_range("2024-03-01", periods=count, freq=step)
    load = np.sin(np.arange(count) / 4) + np.random.default_rng(count).normal(0, 0.1, count)
    return pd.DataFrame({"time": times.strftime("%Y-%m-%d %H:%M:%S.%f"), "load": load, "heat": load**2})


@pytest.fixture(scope="module")
def saved(tmp_path_factory):
    """Return for each kind of model its folder with all its formats, and new rows."""
    root = tmp_path_factory.mktemp("saved")
    cases = {}
    labelled = draw_rows(400, 0)[1]
    moves = record_log(3000, "100ms").assign(label=np.repeat([*"ababab"], 500))
    with contextlib.chdir(root):
        for name, source in TASKS.items():
            Path(f"{name}.py").write_text(source)
            cases[name] = edgetrain.simulate(f"{name}.py", data=labelled, rounds=8, **QUICKLY), draw_rows(150, 1)[0]
        moving = edgetrain.simulate("moves", data=moves, window="2s", **QUICKLY)
        cases["windows"] = moving, record_log(95, "100ms")
        forecast = edgetrain.simulate("load", data=record_log(1500, "h"), label_column="load", ahead="2h", **QUICKLY)
        cases["forecast"] = forecast, record_log(400, "h")
        totals = record_log(150, "MS").assign(load=lambda log: log.load.abs().cumsum())
        cases["totals"] = edgetrain.simulate("total", data=totals, label_column="load", ahead="1q", **QUICKLY), totals
        for name, (result, _) in cases.items():
            result.save(name, format="onnx")
            if not name.startswith("trees"):  # the description has to keep the format that is there
                result.save(name, format="keras")
    return {name: (root / name, rows) for name, (_, rows) in cases.items()}


@pytest.mark.parametrize("runtime", ["ONNX Runtime", "LiteRT", "Keras"])
def test_the_code_in_the_folder_answers_as_predict_does(saved, runtime):
    cases = [case for name, case in saved.items() if runtime != "Keras" or not name.startswith("trees")]
    check_descriptions(runtime, cases)


def test_the_graph_has_the_columns_unless_it_is_asked_for_one_input(saved, tmp_path):
    def list_inputs(folder):
        return [one.name for one in load_onnx_runtime().InferenceSession(folder / "model.onnx").get_inputs()]

    cases = [(tmp_path / name, saved[name][1]) for name in ("trees-classes", "network-dated-classes")]
    for folder, _ in cases:
        edgetrain.export(saved[folder.name][0], folder, format="onnx", columns=False)
        assert list_inputs(folder) == ["input"]
    check_descriptions("ONNX Runtime", cases)
    assert list_inputs(saved["network-numbers"][0]) == ["Größe (m²)", "input", "price", "classes"]
    assert list_inputs(saved["network-dated-classes"][0]) == ["day", "Größe (m²)", "note", "input"]
    with pytest.raises(UsageError, match=r"columns=True is for a model of a table, and task moves has no columns"):
        edgetrain.export(saved["windows"][0], tmp_path / "windows", format="onnx", columns=True)


def test_the_encoder_gives_the_windows_that_predict_answers(saved):
    folder, log = saved["forecast"]
    log = log.drop(index=[300, 301])
    windows = json.loads((folder / "usage.json").read_text())["windows"]
    x = edgetrain.encode(folder, log)
    assert (windows["has_calendar"], x.shape[1]) == (True, windows["length"])
    (found,) = load_onnx_runtime().InferenceSession(folder / "model.onnx").run(None, {"input": x})
    np.testing.assert_allclose(found, edgetrain.predict(folder, log).values, atol=1e-4)
    with pytest.raises(UsageError, match="task load has no columns"):
        edgetrain.encode_columns(folder, log)


def test_a_keras_model_that_was_given_a_data_frame_takes_its_columns(tmp_path, monkeypatch):
    import keras

    monkeypatch.chdir(tmp_path)
    rows = pd.DataFrame(np.random.default_rng(0).random((200, 3)), columns=["b", "a.1", "input"])
    model = keras.Sequential([keras.Input([3]), keras.layers.Dense(2, "softmax")])
    model.compile("sgd", "sparse_categorical_crossentropy")
    result = edgetrain.simulate(model, data=(rows, 1 * (rows.b > 0.5)), rounds=1, **QUICKLY)
    session = load_onnx_runtime().InferenceSession(result.save("model", format="onnx") / "model.onnx")
    _, found = session.run(None, {name: cells.to_numpy() for name, cells in rows.items()})
    np.testing.assert_allclose(found, result.predict(rows.to_numpy()).values, atol=1e-6)
    np.testing.assert_array_equal(edgetrain.encode("model", rows[["input", "b", "a.1"]]), rows.to_numpy(np.float32))
