"""Muon's direction and the strategy `fedmuon`, compared with a singular value decomposition."""

import numpy as np
import pytest

from edgetrain import limits
from edgetrain.aws.function_memory import FunctionMemory
from edgetrain.contracts import StrategySettings, TensorSpec
from edgetrain.errors import InvalidRunInput
from edgetrain.federated import next_model, orthogonal, weights
from edgetrain.federated.headers import MemorySource
from edgetrain.federated.strategies import get_strategy
from edgetrain.federated.sums import number_format
from edgetrain.server.validation.inputs import parse_input
from edgetrain.server.validation.memory import check_memory
from tests.helpers.fakes.programs import SPEC
from tests.helpers.fakes.updates import B, Pieces, W


def by_decomposition(matrix):
    """Apply the iteration's polynomial to each singular value."""
    left, values, right = np.linalg.svd(matrix / np.linalg.norm(matrix), full_matrices=False)
    for _ in range(4):
        values = 3.4445 * values - 4.775 * values**3 + 2.0315 * values**5
    return 0.3 * np.sqrt(max(matrix.shape)) * (left * values) @ right


@pytest.mark.parametrize("shape", [(16, 16), (20, 90), (144, 32)])
@pytest.mark.parametrize("size", [1e-30, 1.0, 1e30])
def test_the_direction_follows_the_singular_values_whatever_the_size(shape, size):
    matrix = np.random.default_rng(0).standard_normal(shape) * size
    np.testing.assert_allclose(orthogonal.orthogonalise_momentum(matrix), by_decomposition(matrix), atol=1e-3)


def test_a_momentum_of_zero_gives_no_step():
    assert not orthogonal.orthogonalise_momentum(np.zeros((16, 20))).any()


@pytest.mark.parametrize("rank", [1, 64])
def test_the_bits_do_not_depend_on_the_order_in_which_products_are_added(rank):
    rng = np.random.default_rng(1)
    matrix = rng.standard_normal((64, rank)) @ rng.standard_normal((rank, 700))
    shuffled = np.ix_(rng.permutation(64), rng.permutation(700))
    assert (
        orthogonal.orthogonalise_momentum(matrix[shuffled]).tobytes()
        == orthogonal.orthogonalise_momentum(matrix)[shuffled].tobytes()
    )


def test_kernels_take_muons_steps_and_other_weights_adams_also_beyond_a_chunk(monkeypatch):
    monkeypatch.setattr(next_model, "CHUNK", 100)
    monkeypatch.setattr(next_model, "BLOCK", 30)
    shapes = {"bias": (16,), "depthwise": (3, 3, 16, 1), "kernel": (3, 3, 4, 16), "narrow": (40, 15)}
    specs = [TensorSpec(name=name, shape=shape) for name, shape in shapes.items()]
    rng = np.random.default_rng(2)
    form = number_format.choose_number_format(2, B, W)
    wanted = {name: rng.standard_normal(shape).astype(np.float32) for name, shape in shapes.items()}
    model = weights.encode(wanted)
    state = None
    first = dict.fromkeys(shapes, 0)
    second = dict.fromkeys(shapes, 1e-12)
    for _ in range(3):
        totals = {name: rng.integers(-(2**30), 2**30, shape) for name, shape in shapes.items()}
        out = Pieces()
        sinks = {"m": Pieces(), "v": Pieces()}
        next_model.make_next_model(
            [MemorySource(b"".join(total.astype("<i8").tobytes() for total in totals.values()))],
            MemorySource(model),
            specs,
            7,
            form,
            get_strategy(StrategySettings(name="fedmuon", server_learning_rate=0.01)),
            out.write,
            state=state,
            write_state={name: sink.write for name, sink in sinks.items()},
        )
        model = bytes(out.body)
        state = {name: MemorySource(bytes(sink.body)) for name, sink in sinks.items()}
        for name, total in totals.items():
            mean = total / 7 / 2.0**form.fraction_bits
            first[name] = 0.8 * first[name] + 0.2 * mean
            second[name] = 0.99 * second[name] + 0.01 * mean**2
            step = first[name] / (np.sqrt(second[name]) + 1e-6)
            if name == "kernel":
                step = by_decomposition((0.8 * first[name] + 0.2 * mean).reshape(36, 16)).reshape(total.shape)
            wanted[name] = wanted[name] + 0.01 * step
            np.testing.assert_allclose(weights.decode(model)[name], wanted[name], atol=2e-5, err_msg=name)


def test_a_weight_that_is_too_large_to_hold_is_refused_by_name():
    spec = SPEC.model_copy(update={"weights": (TensorSpec(name="wide", shape=(limits.MUON_TENSOR // 64 + 1, 64)),)})
    check_memory(FunctionMemory(), parse_input({"task": "toy", "strategy": {"name": "fedadam"}}), spec, spec.client)
    with pytest.raises(InvalidRunInput, match=r"weight wide has 4,194,368 numbers.*use fedadam"):
        check_memory(FunctionMemory(), parse_input({"task": "toy", "strategy": {"name": "fedmuon"}}), spec, spec.client)
