"""A model with a tokenizer gives the answers of `predict` in each format, with only the files in its folder."""

import json
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import edgetrain
from edgetrain.errors import UsageError
from edgetrain.models.inference.onnx_model import load_onnx_runtime
from tests.helpers.fakes.workers import without_workers
from tests.helpers.sentences import IDS, LENGTH, WORDS, install_tiny_encoder
from tests.helpers.without_edgetrain import check_descriptions

__all__ = ["without_workers"]  # a fixture

HEADER = """
import edgetrain
from edgetrain.tables import *
labels = ("money", "other")
label_column = "topic"
tokenizer = edgetrain.backbones.tokenizer("minilm")
"""
MIXED = """
columns = Columns(
    Text("title", 0), Number("age", 0.5), Text("body", 32, gaps=True), Category("plan", ["free", "paid"]),
    tokenizer=tokenizer,
)
"""
ENCODER = """
import keras
def model():
    return keras.Sequential([keras.Input([columns.width]), edgetrain.backbones.minilm(columns), keras.layers.Dense(2)])
"""
# Padding counts in its mean, so that its `model.tflite` needs it.
EMBEDDING = """
import keras
columns = Columns(Text("body", 0), tokenizer=tokenizer)
def model():
    ids = keras.Input([columns.width])
    words = keras.layers.Embedding(200, 4, embeddings_initializer="he_normal")(ids + 1)
    return keras.Model(ids, keras.layers.Dense(2)(keras.layers.GlobalAveragePooling1D()(words)))
"""
TASKS = {"encoder": MIXED + ENCODER, "embedding": EMBEDDING}
UNUSUAL = ["", None, "N/A", "7.0", " Refund, PLEASE ", "slow " * 500 + "price", "温度が高い 😀", "half \ud83d", "[SEP]"]


def draw_rows(count):
    rng = np.random.default_rng(count)
    title, body = ([" ".join(rng.choice(WORDS, rng.integers(1, 9))) for _ in range(count)] for _ in range(2))
    rows = pd.DataFrame({"title": title, "body": body, "age": rng.random(count)})
    return rows.assign(plan=rng.choice(["free", "paid"], count))


#: They are more than one of the page's batches for ONNX Runtime.
ROWS = pd.concat(
    [draw_rows(30), pd.DataFrame({"title": UNUSUAL, "body": UNUSUAL[::-1], "age": 0.5, "plan": "paid"}, dtype=object)]
)


@pytest.fixture(scope="module")
def results(tmp_path_factory):
    """Return the result of each task by its folder, which has all formats."""
    root = tmp_path_factory.mktemp("saved")
    rows = draw_rows(120)
    rows["topic"] = np.where(rows.body.str.contains("invoice|refund"), "money", "other")
    results = {}
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(root)
        install_tiny_encoder(patch, root / "pretrained")
        for name, source in TASKS.items():
            Path(f"{name}.py").write_text(HEADER + source)
            options = {"clients": 2, "rounds": 2, "progress": False, "processes": 1, "baselines": False}
            result = results[root / name] = edgetrain.simulate(f"{name}.py", data=rows, **options)
            result.save(name, format="onnx")
            result.save(name, format="keras")
        yield results


@pytest.mark.parametrize("runtime", ["ONNX Runtime", "LiteRT", "Keras"])
def test_the_code_in_the_folder_answers_as_predict_does(results, runtime):
    check_descriptions(runtime, [(folder, ROWS) for folder in results])


def test_a_graph_with_one_input_is_made_from_the_folder_alone(results, tmp_path):
    edgetrain.export(next(iter(results)), tmp_path / "one", format="onnx", columns=False)
    check_descriptions("ONNX Runtime", [(tmp_path / "one", ROWS)])


def test_the_facts_say_where_the_ids_are(results):
    encoder, embedding = (json.loads((folder / "usage.json").read_text())["tokens"] for folder in results)
    same = {"file": "tokenizer.json", "length": LENGTH, "padding": -1}
    two = {"columns": ["title", "body"], "first": 36, "count": 2 * LENGTH, "litert_needs_padding": False}
    assert encoder == same | two
    assert embedding == same | {"columns": ["body"], "first": 0, "count": LENGTH, "litert_needs_padding": True}


def test_the_input_for_a_text_ends_in_its_own_ids(results):
    folder = next(iter(results))
    inputs = edgetrain.encode_columns(folder, ROWS)
    refund = [IDS[token] for token in ("[CLS]", "refund", ",", "please", "[SEP]")] + [-1] * (LENGTH - 5)
    assert inputs["title"][34].tolist() == inputs["body"][34, 33:].tolist() == refund
    _, found = load_onnx_runtime().InferenceSession(folder / "model.onnx").run(None, inputs)
    np.testing.assert_allclose(found, edgetrain.predict(folder, ROWS).values, atol=1e-5)


def test_the_keras_model_and_a_saved_model_take_the_encoded_rows(results, tmp_path):
    import keras
    import tensorflow as tf

    from edgetrain.tasks.export.half_exports import export_saved_model

    folder, result = next(iter(results.items()))
    model = result.keras_model()
    export_saved_model(model, tmp_path / "saved")
    saved = tf.saved_model.load(tmp_path / "saved")
    for run in (model, saved.serve):
        found = keras.ops.softmax(run(edgetrain.encode(folder, ROWS)))
        np.testing.assert_allclose(found, edgetrain.predict(folder, ROWS).values, atol=1e-5)


def test_the_licence_credits_what_the_model_has(results):
    encoder, embedding = ((folder / "LICENSE").read_text() for folder in results)
    assert encoder.startswith("This model contains all-MiniLM-L6-v2")
    assert embedding.startswith("This model contains the tokenizer of all-MiniLM-L6-v2")
    assert "END OF TERMS" in embedding


def test_int8_is_refused_and_writes_nothing(results, tmp_path):
    with pytest.raises(UsageError, match=r"int8 is for detectors .* another format"):
        edgetrain.export(next(iter(results)), tmp_path / "small", format="int8")
    assert not (tmp_path / "small").exists()
