"""A program is a single XNNPACK partition: an operator outside it is many times slower, and splits the graph."""

import numpy as np
import pytest
import tensorflow as tf

from edgetrain.models.runtime import signatures
from edgetrain.tasks.compiler.lowering import Chain
from tests.helpers.models.networks import NETWORKS, exported, exported_of, partitions

pytestmark = pytest.mark.tensorflow


@pytest.mark.parametrize("signature", [signatures.TRAIN, signatures.INFER])
@pytest.mark.parametrize("network", ["digits-cnn", "digits-mlp", "valid-without-bias", "strided", "residual"])
def test_train_and_infer_are_one_partition(network, signature):
    assert partitions(exported(network).only(signature)) == (1, set())


def test_an_operator_that_falls_off_is_seen(monkeypatch):
    network = exported("one-layer")
    forward = Chain.forward
    cast = lambda chain, x, weights: forward(chain, tf.cast(tf.cast(x, tf.int32), tf.float32), weights)  # noqa: E731
    monkeypatch.setattr(Chain, "forward", cast)
    _, outside = partitions(network.only(signatures.INFER))
    assert "CAST" in outside


@pytest.mark.parametrize("network", ["digits-cnn", "one-layer"])
def test_equal_models_give_equal_bytes(network):
    program = exported(network)
    again = exported_of.__wrapped__(network, NETWORKS[network])
    assert (again.program, again.spec) == (program.program, program.spec)
    for name, array in program.weights.items():
        np.testing.assert_array_equal(again.weights[name], array)
