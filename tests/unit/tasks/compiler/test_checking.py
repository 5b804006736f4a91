"""The check of a large model, in which Keras computes only a short batch."""

import keras
import numpy as np
import pytest
from keras import Input, Sequential, layers, ops

from edgetrain import keys
from edgetrain.errors import ProgramInvalid, TaskInvalid
from edgetrain.models.runtime.litert_engine import _Gradients
from edgetrain.tasks.compiler import checking
from edgetrain.tasks.compiler.building import build_program
from edgetrain.tasks.compiler.preparing import prepared
from edgetrain.tasks.compiler.reference import Reference
from edgetrain.tasks.files.loading import task_of_model

pytestmark = pytest.mark.tensorflow


def network(kind=Sequential):
    return kind([Input((4,)), layers.Dense(5, "tanh"), layers.BatchNormalization(), layers.Dense(3)])


@pytest.fixture(scope="module")
def built():
    return build_program(task_of_model(network, "large"))


@pytest.fixture
def batches(monkeypatch):
    """Take every model for a large one, and collect the sizes of the batches on which Keras trains."""
    sizes = []
    step = Reference.step
    monkeypatch.setattr(checking, "MANY", 1)
    monkeypatch.setattr(Reference, "step", lambda self, x, *more: sizes.append(len(x)) or step(self, x, *more))
    return sizes


def check(built):
    with prepared(task_of_model(network, "large"), "model") as model:
        checking.check_program(built.files[keys.PROGRAM_FILE], built.spec, model.reference)


def test_keras_takes_one_short_step(built, batches):
    check(built)
    assert batches == [5]


def in_full(change):
    return lambda x, y: (change(x) if len(x) == 20 else x, y)


MISTAKES = {
    "the last example is lost": lambda x, y: (x[:19], y[:19]),
    "only the first examples count": lambda x, y: (x[:5], y[:5]),
    "examples get their neighbours' labels": in_full(lambda x: np.roll(x, 1, 0)),
    "the second half repeats the first": in_full(lambda x: np.concatenate([x[:10], x[:10]])),
    "padding counts": lambda x, y: (np.pad(x, [(0, 20 - len(x)), (0, 0)]), np.pad(y, (0, 20 - len(y)))),
}


@pytest.mark.parametrize("mistake", MISTAKES)
def test_a_mistake_in_a_full_or_a_short_batch_is_found(built, batches, monkeypatch, mistake):
    fill = _Gradients.fill

    def wrongly(self, x, y, *others):
        x, labels = MISTAKES[mistake](x, y["y"])
        fill(self, x, {"y": labels}, *others)

    monkeypatch.setattr(_Gradients, "fill", wrongly)
    with pytest.raises(ProgramInvalid, match="gradients of the program"):
        check(built)


def test_a_difference_that_is_only_due_to_the_repeats_refuses_nothing(built, batches, monkeypatch):
    predict = Reference.predict
    monkeypatch.setattr(Reference, "predict", lambda self, x, **more: predict(self, x, **more) + (len(x) == 5))
    check(built)
    assert batches == [20, 7]


@pytest.mark.parametrize(("batch", "count"), [(20, 5), (32, 4), (42, 7), (4, None), (13, None)])
def test_the_short_batch_divides_the_full_one(batches, batch, count):
    with prepared(task_of_model(network, "large"), "model") as model:
        spec = model.spec.model_copy(update={"program_batch": batch})
        assert checking._enough_examples(spec, model.reference) == count


def test_a_loss_of_the_hardest_examples_is_refused_although_a_short_batch_hides_it(batches):
    class Hardest(Sequential):
        def compute_loss(self, x, y, y_pred, sample_weight=None, training=True):
            each = keras.losses.sparse_categorical_crossentropy(y, y_pred, from_logits=True)
            return ops.mean(ops.top_k(each, min(8, len(y)))[0])

    with pytest.raises(TaskInvalid, match="has its own compute_loss"):
        build_program(task_of_model(lambda: network(Hardest), "hardest"))
    assert batches[0] == 20
