"""Recurrent layers become loops that give Keras's results, so that a build does not grow with the sequences."""

from math import prod

import numpy as np
import pytest
import tensorflow as tf
from ai_edge_litert import schema_py_generated as schema
from keras import Input, Sequential, layers, ops

from edgetrain.errors import LayerNotSupported
from edgetrain.keys import PROGRAM_FILE, TEMPLATE_FILE
from edgetrain.models.runtime.signatures import GRADIENTS
from edgetrain.tasks.compiler import exporting
from edgetrain.tasks.compiler.building import build_program
from edgetrain.tasks.compiler.differentiating.nesting import PASSES, passes_for
from edgetrain.tasks.compiler.fingerprints import fingerprint
from edgetrain.tasks.compiler.freezing import INPUT, freeze
from edgetrain.tasks.compiler.half_precision import operator_of
from edgetrain.tasks.compiler.keras_loops import KerasLoops
from edgetrain.tasks.compiler.preparing import prepared
from edgetrain.tasks.files.loading import task_of_model
from edgetrain.tasks.models import find_last_operators
from tests.helpers.models.layer_table import row
from tests.helpers.models.networks import described
from tests.helpers.models.recurrent_table import LOOPED, SERIES, UNROLLED, Cell, Penalised, cell_with

pytestmark = pytest.mark.tensorflow


def first_graph(program: bytes) -> list[int]:
    model = schema.ModelT.InitFromPackedBuf(program, 0)
    return [operator_of(model, operator) for operator in model.subgraphs[0].operators]


def gradients_of(build) -> bytes:
    model = exporting.seeded(build, 5)
    return exporting.export_program(model, described(model, "series"), only=(GRADIENTS,))


@pytest.mark.parametrize("case", LOOPED)
def test_loops_predict_train_and_freeze_as_keras_does(case):
    files = build_program(task_of_model(LOOPED[case], "series")).files  # which compares all three with Keras
    assert schema.BuiltinOperator.WHILE in first_graph(files[PROGRAM_FILE])
    assert TEMPLATE_FILE in files


@pytest.mark.parametrize("case", UNROLLED)
def test_what_no_loop_can_do_is_unrolled(case):
    files = build_program(task_of_model(UNROLLED[case], "series")).files
    assert schema.BuiltinOperator.WHILE not in first_graph(files[PROGRAM_FILE])
    assert TEMPLATE_FILE in files


def test_a_program_has_the_same_size_for_longer_sequences_and_the_same_bytes_each_time():
    def over(steps):
        return lambda: row(
            (steps, 3),
            layers.SimpleRNN(8, return_sequences=True),
            layers.TimeDistributed(layers.Dense(2)),
            layers.GlobalAveragePooling1D(),
        )

    short, long, again = (gradients_of(over(steps)) for steps in (125, 512, 512))
    assert len(long) == pytest.approx(len(short), rel=0.02)
    assert again == long


def test_a_build_calls_a_cell_less_often_than_there_are_steps():
    calls = []
    build_program(task_of_model(lambda: row((100, 3), layers.RNN(cell_with(lambda h: calls.append(1) or h))), "series"))
    assert 0 < len(calls) < 30


def test_a_label_for_each_word_is_learned_by_its_logits():
    def tagger():
        last = layers.TimeDistributed(layers.Dense(4, activation="softmax"))
        words = layers.Embedding(9, 3, mask_zero=True)
        return Sequential([Input(SERIES[:1]), words, layers.SimpleRNN(2, return_sequences=True), last])

    assert find_last_operators(tagger()) == ["Softmax"]
    assert TEMPLATE_FILE in build_program(task_of_model(tagger, "series")).files


def test_keras_runs_a_cell_that_adds_losses_eagerly():
    model = row(SERIES, layers.RNN(Penalised()))
    x = np.ones((2, *SERIES), np.float32)
    model(x)
    wanted = [*map(float, model.losses)]
    with KerasLoops(model).traced():
        model(x)
    assert [*map(float, model.losses)] == wanted
    assert len(wanted) >= SERIES[0]


def test_no_loop_has_many_passes_and_few_steps_are_added():
    for steps in range(1, 3000):
        passes = passes_for(steps)
        assert max(passes) <= PASSES
        assert steps <= prod(passes) <= 4 * steps / 3


def test_the_fingerprint_covers_a_cell():
    def of(factor):
        task = task_of_model(lambda: row(SERIES, layers.RNN(cell_with(lambda h: factor * h))), "series")
        with prepared(task, next(iter(task.models()))) as ready:
            return fingerprint(ready.model, ready.spec)

    assert of(0.5) == of(0.5) != of(0.25)


def test_tensorflow_runs_the_frozen_graph():
    task = task_of_model(lambda: row(SERIES, layers.RNN(Cell(), return_sequences=True)), "series")
    x = np.random.default_rng(0).random((1, *SERIES), np.float32)
    with prepared(task, next(iter(task.models()))) as ready:
        wanted = ready.model(x)
        frozen = freeze(ready.model, ready.spec)
    with tf.Graph().as_default(), tf.compat.v1.Session() as session:
        tf.import_graph_def(tf.compat.v1.GraphDef.FromString(frozen.graph), name="")
        np.testing.assert_allclose(session.run("logits:0", {f"{INPUT}:0": x}), wanted, atol=1e-5)


def test_an_operator_that_litert_lacks_is_refused_with_the_name_of_its_layer():
    with pytest.raises(LayerNotSupported, match=r"'culprit' \(RNN\), cannot be trained: .* TensorFlow's Digamma"):
        gradients_of(lambda: row(SERIES, layers.RNN(cell_with(lambda h: tf.math.lgamma(ops.exp(h))), name="culprit")))


def test_float64_is_named_as_the_cause():
    level = layers.Lambda(lambda x: ops.cast(ops.cast(x, "float64") + np.log(10), "float32"), name="culprit")
    with pytest.raises(LayerNotSupported, match=r"'culprit' .* AddV2 in float64, .* float\(\.\.\.\)"):
        gradients_of(lambda: row(SERIES, level))
