"""A sentence encoder in a training program and in a frozen model, beside Keras."""

import numpy as np
import pandas as pd
import pytest

from edgetrain import backbones, keys
from edgetrain.errors import TaskInvalid
from edgetrain.federated.protocol.features import list_program_features
from edgetrain.federated.templates import fill_template
from edgetrain.federated.weights import decode
from edgetrain.models.runtime import interpreters
from edgetrain.models.runtime.features import Features
from edgetrain.models.runtime.frozen_model import FrozenModel
from edgetrain.models.runtime.loading import load
from edgetrain.models.runtime.row_batches import RowBatches
from edgetrain.tables import Columns, Number, Text, Tokenizer
from edgetrain.tasks.compiler.building import build_program
from edgetrain.tasks.registry import get_task
from tests.helpers.sentences import LENGTH, TOKENIZER, WIDTH, tiny_encoder  # noqa: F401 (a fixture)

pytestmark = [pytest.mark.tensorflow, pytest.mark.usefixtures("tiny_encoder")]

TASK = """
import edgetrain
from edgetrain.tables import Columns, Number, Text

labels = ("billing", "fault")
columns = Columns(Text("title", 8), Text("body", 8), Number("age"), tokenizer=edgetrain.backbones.tokenizer())
program_batch = 2


def model():
    from keras import Input, Model, layers, ops

    row = Input((columns.width,))
    features = edgetrain.backbones.minilm(columns)(row)
    return Model(row, layers.Dense(2)({}))
"""
# An age of -1 looks like padding.
ROWS = pd.DataFrame(
    {
        "title": ["help", "a very long title indeed", "", "my router is slow", "", "price"],
        "body": ["", "refund", "", "please", "the invoice is broken", "slow"],
        "age": [1, 2, -1, 0, 1, 2],
    }
)


def build(tmp_path, features):
    (file := tmp_path / "topics.py").write_text(TASK.replace("{}", features))
    built = build_program(get_task(str(file)))
    frozen = fill_template(built.files[keys.TEMPLATE_FILE], built.spec, decode(built.files[keys.WEIGHTS_FILE]))
    (tmp_path / keys.MODEL_FILE).write_bytes(frozen)
    return built, FrozenModel(frozen), Columns.of_json(built.spec.input_spec.columns)


def test_texts_are_encoded_without_their_padding_and_as_keras_does(tmp_path, monkeypatch):
    built, frozen, columns = build(tmp_path, "features")
    assert "tokens" in list_program_features(built.spec)
    assert b"all-MiniLM-L6-v2" in built.files[keys.LICENSE_FILE]
    x = columns.encode(ROWS)
    wanted = np.asarray(backbones.minilm(columns)(x))
    widths = []
    call = interpreters._call
    monkeypatch.setattr(interpreters, "_call", lambda *given: widths.append(given[2]["x"].shape[1]) or call(*given))
    features = Features(load(built.files[keys.PROGRAM_FILE]), built.spec)
    np.testing.assert_allclose(features.of(x)(np.arange(6)), wanted, atol=1e-5)
    np.testing.assert_allclose(features.uncached(x), wanted, atol=1e-5)
    # Texts of similar length share a batch, which ends with their last token.
    assert widths == [17 + 5, 17 + 11, 17 + 2 * LENGTH - 1] * 2
    kernel, bias = (decode(built.files[keys.WEIGHTS_FILE])[one.name] for one in built.spec.weights)
    assert frozen.cuts_padding
    np.testing.assert_allclose([frozen.run(one, "logits") for one in x], wanted @ kernel + bias, atol=1e-5)
    many = np.tile(x, (11, 1))
    together = RowBatches(tmp_path, built.spec, frozen, "logits").run(many)
    np.testing.assert_array_equal(together, [frozen.run(one, "logits") for one in many])


@pytest.mark.parametrize("tokens", ["row[:, 17:]", "ops.mean(row, 1, keepdims=True)"])
def test_a_model_that_reads_the_padding_gets_it(tmp_path, tokens):
    built, frozen, columns = build(tmp_path, f"layers.Concatenate()([features, {tokens}])")
    x = columns.encode(ROWS)
    features = Features(load(built.files[keys.PROGRAM_FILE]), built.spec).uncached(x)
    wanted = x[:, 17:] if tokens.startswith("row") else x.mean(1, keepdims=True)
    assert not frozen.cuts_padding
    np.testing.assert_allclose(features[:, -wanted.shape[1] :], wanted, rtol=1e-5)


def test_features_are_the_sentence_the_scaled_inputs_and_the_bends_of_numbers():
    columns = Columns(Number("age", 40, 10), Text("title", 8), tokenizer=backbones.tokenizer())
    x = columns.encode(pd.DataFrame({"age": [28, 55], "title": ["help", "help"]}))
    sentence, age, words, bends = np.hsplit(np.asarray(backbones.minilm(columns)(x)), [WIDTH, WIDTH + 1, WIDTH + 9])
    np.testing.assert_allclose(np.linalg.norm(sentence, axis=1), 1, rtol=1e-5)
    np.testing.assert_allclose(age, [[-1.2], [1.5]], rtol=1e-5)
    np.testing.assert_array_equal(words, x[:, 1:9])
    np.testing.assert_allclose(bends, [[0.2, 0.7, 0, 0, 0, 0], [0, 0, 1.5, 1, 0.5, 0]], atol=1e-5)


def test_a_task_with_a_tokenizer_has_small_batches_by_default(tmp_path):
    (file := tmp_path / "topics.py").write_text(TASK.replace("{}", "features").replace("program_batch = 2", ""))
    assert get_task(str(file)).program_batch == 4


def test_other_tokens_are_refused():
    for tokenizer in (None, Tokenizer(TOKENIZER + " ", LENGTH)):
        with pytest.raises(TaskInvalid, match=r'tokenizer\("minilm"\)'):
            backbones.minilm(Columns(Text("title"), tokenizer=tokenizer))
    with pytest.raises(TaskInvalid, match="takes at most 32"):
        backbones.minilm(Columns(Text("title"), tokenizer=backbones.tokenizer(length=33)))
    with pytest.raises(TaskInvalid, match="expected minilm or multilingual"):
        backbones.tokenizer("dinov2")
