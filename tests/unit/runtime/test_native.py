"""The engine in C: cases that the small exported networks do not cover, and invalid plans."""

import ctypes
from fractions import Fraction
from pathlib import Path

import numpy as np
import pytest
import tensorflow as tf
from keras import Model, layers
from numpy._core import _multiarray_umath

from edgetrain.contracts import PlanStep, TaskSpec, TensorSpec
from edgetrain.errors import ProgramInvalid, UsageError
from edgetrain.runtime import engines
from edgetrain.runtime.native import layout, library, matrices
from edgetrain.runtime.native.engine import NativeEngine
from edgetrain.runtime.program import TrainingProgram
from edgetrain.tasks.compiler import exporting, variables
from edgetrain.tasks.compiler.losses import keras_loss_of
from tests.unit.tasks.networks import BATCH, conv, described, row

if library.load_library() is None:
    pytest.skip("there is no engine in C for this machine: make install builds it", allow_module_level=True)

RATE = 0.5


def branched():
    """Return a network with two kernels on one image, whose gradients are added there."""
    x = layers.Input((12, 9, 2))
    a = conv(9, 1)(x)
    joined = layers.Concatenate()([conv(10, 3)(a), conv(11, 5)(a), a])
    return Model(x, layers.Dense(3)(layers.GlobalAveragePooling2D()(joined)))


#: Networks with tiled convolutions, with channels that are not a multiple of any processor's vector size, and with long windows and
#: rows.
NETWORKS = {
    "tiles of 3x3": lambda: row(
        (19, 14, 1),
        conv(9, 3),
        conv(10, 3),
        layers.MaxPooling2D(),
        layers.Conv2D(12, 3),
        layers.Flatten(),
        layers.Dense(3),
    ),
    "tiles of 5x5": lambda: row(
        (17, 16, 2), conv(8, 1), conv(17, 5), layers.MaxPooling2D((2, 3)), layers.Flatten(), layers.Dense(3)
    ),
    "tiles that meet": branched,
    "long rows": lambda: row(
        (16, 12, 1),
        conv(3, 3),
        layers.MaxPooling2D((16, 12)),
        layers.Flatten(),
        layers.Dense(300, activation="relu"),
        layers.Dense(70),
    ),
}


def near(found, wanted):
    """Return whether two results differ by rounding only."""
    return np.linalg.norm(found - wanted) <= 2e-5 * np.linalg.norm(wanted) + 1e-7


def engine_for(model, **changes):
    spec = described(model, "network").model_copy(update=changes)
    return spec, NativeEngine(library.load_library(), exporting.with_layers_of(model, spec))


def keras_gradients(model, spec, x, y):
    with tf.GradientTape() as tape:
        loss = tf.reduce_mean(keras_loss_of(model, spec)(tf.constant(y), model(x, training=True)))
    own = [variable.value for variable in variables.program_variables(model).values()]
    return float(loss), [gradient.numpy() for gradient in map(tf.convert_to_tensor, tape.gradient(loss, own))]


@pytest.mark.parametrize("name", NETWORKS)
def test_gradients_are_tensorflows(name):
    model = exporting.seeded(NETWORKS[name], 3)
    spec, engine = engine_for(model)
    rng, weights = np.random.default_rng(8), variables.program_weights(model)
    for count in (BATCH, 1):
        x = rng.standard_normal((count, *spec.x.shape)).astype(np.float32)
        y = {"y": np.arange(count, dtype=np.float32) % 3}
        loss, wanted = keras_gradients(model, spec, x, y["y"])
        np.testing.assert_allclose(engine.infer(list(weights.values()), x), model(x), rtol=1e-4, atol=1e-5)
        assert engine.gradients(x, y, RATE, rng) == pytest.approx(loss, rel=1e-5)
        assert all(near(engine.gradient(i), RATE * gradient) for i, gradient in enumerate(wanted))
        assert engine.descend(x, y, RATE, rng) == pytest.approx(loss, rel=1e-5)
        assert all(
            near(engine.weight(i) - before, -RATE * gradient)
            for i, (gradient, before) in enumerate(zip(wanted, weights.values(), strict=True))
        )


@pytest.mark.parametrize("loss", layout.LOSSES[1:])
def test_losses_are_kerass(loss):
    model = exporting.seeded(lambda: row((5,), layers.Dense(3)), 3)
    kind = "regression" if loss in ("mean_squared_error", "mean_absolute_error", "huber") else "multilabel"
    spec, engine = engine_for(model, loss=loss, y=(TensorSpec(name="y", shape=(3,)),), kind=kind)
    rng, weights = np.random.default_rng(8), variables.program_weights(model)
    x, y = 2 * rng.standard_normal((BATCH, 5)).astype(np.float32), rng.integers(0, 2, (BATCH, 3)).astype(np.float32)
    wanted, gradients = keras_gradients(model, spec, x, y)
    engine.infer(list(weights.values()), x)
    assert engine.gradients(x, {"y": y}, 1.0, rng) == pytest.approx(wanted, rel=1e-5)
    assert all(near(engine.gradient(i), gradient) for i, gradient in enumerate(gradients))


@pytest.mark.parametrize("kernel", matrices.KERNELS)
def test_minimal_filtering_is_exact_in_fractions(kernel):
    a, g, b = matrices.minimal_filtering(kernel)
    x, w = [Fraction(i * i % 7 + 1) for i in range(8)], [Fraction(i + 1) for i in range(kernel)]
    times = lambda matrix, vector: [sum(p * q for p, q in zip(line, vector, strict=True)) for line in matrix]  # noqa: E731
    products = [p * q for p, q in zip(times(g, w), times(b, x), strict=True)]
    wanted = [sum(x[i + j] * w[j] for j in range(kernel)) for i in range(9 - kernel)]
    assert times([list(column) for column in zip(*a, strict=True)], products) == wanted


DENSE = PlanStep(operator="dense", sources=(0,), weights=(0, 1))
SPEC = {
    "x": TensorSpec(name="x", shape=(4, 4, 1)),
    "weights": (TensorSpec(name="k", shape=(16, 3)), TensorSpec(name="b", shape=(3,))),
}


@pytest.mark.parametrize(
    ("plan", "sentence"),
    [
        ([DENSE.model_copy(update={"sources": (1,)})], "needs the result of a later step"),
        ([DENSE.model_copy(update={"sources": (0, 0)})], "it has 2 sources"),
        ([DENSE.model_copy(update={"weights": (0,)})], "uses the weights"),
        ([DENSE.model_copy(update={"weights": (0, 7)})], "it has the weights"),
        ([DENSE.model_copy(update={"weights": (1, 0)})], "its weights are"),
        ([DENSE.model_copy(update={"operator": "convolution"})], "its kernel is"),
        ([PlanStep(operator="max_pooling", sources=(0,), size=(5, 1)), DENSE], "nothing is left"),
        ([PlanStep(operator="upsampling", sources=(0,), size=(60_000, 60_000)), DENSE], "larger than"),
        ([PlanStep(operator="relu", sources=(0,), relu=True), DENSE], "expected none"),
        ([DENSE, PlanStep(operator="add", sources=(0, 1))], "different shapes"),
        ([DENSE, PlanStep(operator="concatenate", sources=(0, 1))], "different sizes"),
        ([PlanStep(operator="flatten", sources=(0,))], "uses the weights"),
    ],
)
def test_a_plan_that_does_not_fit_is_refused_before_c_sees_it(network, plan, sentence):
    spec = TaskSpec.model_validate(network.spec.model_dump() | SPEC | {"plan": tuple(plan)})
    with pytest.raises(ProgramInvalid, match=sentence):
        layout.laid_out(spec)


def test_python_and_c_have_the_same_structures():
    assert ctypes.sizeof(library.Step) == 4 * 29


def test_the_variable_selects_the_engine(network, monkeypatch):
    assert network.spec.plan
    assert engines.engine_of(network.spec) == "native"
    assert engines.engine_of(network.spec.model_copy(update={"plan": ()})) == "litert"
    monkeypatch.setenv(engines.ENGINE_VARIABLE, "litert")
    assert engines.engine_of(network.spec) == "litert"
    monkeypatch.setenv(engines.ENGINE_VARIABLE, "fast")
    with pytest.raises(UsageError, match="EDGETRAIN_ENGINE is 'fast': expected litert, or native"):
        TrainingProgram(network.program, network.spec)


def test_without_a_library_programs_run_under_litert(network, monkeypatch, tmp_path):
    monkeypatch.setattr(library, "FOLDER", tmp_path)
    monkeypatch.setattr(engines, "load_library", library.load_library.__wrapped__)
    assert engines.engine_of(network.spec) == "litert"
    library.library_file().write_bytes(b"no library")
    assert engines.engine_of(network.spec) == "litert"


def test_an_engine_of_another_version_is_reported(monkeypatch):
    """Any other library has none of the functions."""
    monkeypatch.setattr(library, "library_file", lambda: Path(_multiarray_umath.__file__))
    with pytest.warns(UserWarning, match=r"from another version .* `make install` builds it again"):
        assert library.load_library.__wrapped__() is None
