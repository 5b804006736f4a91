"""Initial weights of a central training."""

from types import SimpleNamespace

import numpy as np
import pytest
from keras import Input, Sequential, layers

from edgetrain.errors import TrainingJobInvalid
from edgetrain.tasks.compiler.variables import program_weights, statistics_of
from training_jobs.learner import Learner

pytestmark = pytest.mark.tensorflow


def job():
    made = object.__new__(Learner)
    made.model = Sequential([Input((3,)), layers.BatchNormalization(name="norm"), layers.Dense(2, name="logits")])
    made.spec = SimpleNamespace(statistics=statistics_of(made.model), constants=0)
    made.tuned = []
    return made


def test_a_version_of_before_has_no_statistics():
    made = job()
    base = {name: array + 1 for name, array in program_weights(made.model).items() if "moving" not in name}
    made.load_base_weights(base)
    after = program_weights(made.model)
    for name, array in base.items():
        np.testing.assert_array_equal(after[name], array)
    assert not after["norm/moving_mean"].any()


def test_weights_of_another_model_are_refused():
    base = program_weights(job().model)
    del base["norm/gamma"]
    with pytest.raises(TrainingJobInvalid, match="belong to another model"):
        job().load_base_weights(base)
