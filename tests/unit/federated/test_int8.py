"""Updates with one byte for each weight: their rounding, their size, and their exact sums."""

from fractions import Fraction

import numpy as np
import pytest
import safetensors.numpy

from edgetrain import keys
from edgetrain.contracts import RunInput
from edgetrain.errors import InvalidRunInput, UpdateDtypeDiffers, UpdateNamesDiffer, UpdateNotFinite, UpdateOutOfBounds
from edgetrain.federated import weights
from edgetrain.federated.headers import MemorySource
from edgetrain.federated.protocol.assignment import Assignment
from edgetrain.federated.protocol.formats import Int8, Plain, make_update_rules
from edgetrain.federated.protocol.int8 import SCALES, choose_scale
from edgetrain.federated.sums.aggregation import Update, add_scaled, open_valid_updates
from edgetrain.server.rounds.verification.verify_run import verify_run
from edgetrain.server.validation.inputs import parse_input
from tests.helpers.fakes.programs import SPEC as TOY
from tests.helpers.fakes.updates import Pieces, flat, specs_of
from tests.helpers.int8_terms import TERMS
from tests.helpers.rounds.federation import RUN, Federation, put_data, put_program

SPEC = TOY.model_copy(update={"weights": specs_of(70_000, 5, 0, 300), "statistics": ("w1",)})
BASE = "ab" * 32
RULES = make_update_rules(TERMS, SPEC, BASE)


def delta_of(seed):
    rng = np.random.default_rng(seed)
    return {tensor.name: (rng.normal(size=tensor.shape) / 100).astype(np.float32) for tensor in SPEC.weights}


def encoded(delta, client="a", seed=0, examples=3):
    return bytes(
        Int8().encode(delta, SPEC, Assignment(TERMS.model_copy(update={"seed": seed}), client, BASE), examples)
    )


def decoded(body):
    """Decode a file as docs/reference/protocol.md describes it."""
    tensors = safetensors.numpy.load(body)
    scales = iter(tensors[SCALES])
    parts = (tensors[tensor.name] for tensor in SPEC.weights)
    return np.concatenate([part if part.dtype == np.float32 else part * next(scales) for part in parts])


@pytest.mark.parametrize(("largest", "scale"), [(127, 1), (127.001, 2), (63.5, 0.5), (8, 0.125), (0, 2.0**-100)])
def test_the_scale_is_the_smallest_power_of_two_that_has_room(largest, scale):
    assert choose_scale(largest) == scale


def test_an_update_has_a_quarter_of_the_bytes():
    delta = delta_of(0)
    plain = bytes(Plain().encode(delta, SPEC, Assignment(TERMS, "a", BASE), 3))
    assert 0.25 < len(encoded(delta)) / len(plain) < 0.252
    assert 0 < len(encoded(delta)) - Int8().expected_size(SPEC) < 600, "the header"


def test_rounding_is_unbiased_and_statistics_are_not_rounded():
    delta = delta_of(0)
    delta["w0"][1:] = 0.3 * choose_scale(abs(delta["w0"][0]))
    delta["w3"][:] = -8
    numbers = decoded(encoded(delta))
    step = choose_scale(abs(delta["w0"][0]))
    assert set(numbers[1:70_000] / step) == {0, 1}
    assert numbers[1:70_000].mean() / step == pytest.approx(0.3, abs=0.006)  # 3.5 standard errors
    assert np.array_equal(numbers[70_000:70_005], delta["w1"])
    assert set(numbers[70_005:]) == {-8}, "the bound is not exceeded"


def test_the_rounding_follows_from_the_seed_and_the_client():
    delta = delta_of(0)
    assert encoded(delta) == encoded(delta)
    for other in (encoded(delta, seed=1), encoded(delta, client="b")):
        assert not np.array_equal(decoded(other), decoded(encoded(delta)))


@pytest.mark.parametrize(("start", "count"), [(0, 70_305), (69_990, 12), (70_003, 100), (70_304, 1)])
def test_any_range_can_be_read(start, count):
    body = encoded(delta_of(0))
    into = np.empty(count, np.float32)
    open_valid_updates([Update("a", 3, MemorySource(body))], RULES)[0]["a"].read(start, into)
    assert np.array_equal(into, decoded(body)[start : start + count])


def test_the_sum_is_exact_in_any_order():
    bodies = {
        client: encoded(delta_of(count), client, examples=count)
        for client, count in zip("abc", (1, 7, 900), strict=True)
    }
    updates = [
        Update(client, count, MemorySource(bodies[client])) for client, count in zip("abc", (1, 7, 900), strict=True)
    ]
    sums = [Pieces(), Pieces()]
    for order, sink in zip((updates, updates[::-1]), sums, strict=True):
        assert Int8().sum(order, RULES, "examples", sink, 0, add_scaled).weight == 908
    assert sums[0].body == sums[1].body
    numbers = {client: decoded(body) for client, body in bodies.items()}
    unit = 2**TERMS.number_format.fraction_bits
    for place in (0, 69_999, 70_002, 70_304):
        exact = sum(round(Fraction(float(numbers[one.client][place])) * one.num_examples * unit) for one in updates)
        assert np.frombuffer(sums[0].body, "<i8")[place] == exact


@pytest.mark.parametrize(
    ("change", "error"),
    [
        ({SCALES: np.full(3, np.nan, np.float32)}, UpdateNotFinite),
        ({SCALES: np.full(3, 3e38, np.float32)}, UpdateNotFinite),
        ({SCALES: np.ones(3, np.float32)}, UpdateOutOfBounds),
        ({"w3": np.zeros(300, np.float32)}, UpdateDtypeDiffers),
        ({SCALES: None}, UpdateNamesDiffer),
    ],
)
def test_an_invalid_update_is_refused(change, error):
    tensors = {name: part for name, part in (weights.decode(encoded(delta_of(0))) | change).items() if part is not None}
    body = weights.encode(tensors, Assignment(TERMS, "a", BASE).metadata(3))
    with pytest.raises(error):
        Int8().check(Update("a", 3, MemorySource(body)), RULES)


@pytest.mark.parametrize("strategy", ["fedavg", "krum"])
def test_a_run_is_verified_and_ends_near_the_plain_one(strategy):
    models = {}
    for name in ("float32", "int8"):
        world = Federation()
        put_data(world.stores, clients=10)
        put_program(world.stores)
        world.start(rounds=2, updates_per_tile=4, update_format=name, strategy={"name": strategy})
        world.play(1)
        world.play(2)
        assert verify_run(world.stores.runs, world.stores.models, RUN).verified
        models[name] = flat(world.runs.get(keys.global_model(RUN, 2)))
    moved = np.abs(models["float32"] - flat(world.runs.get(keys.global_model(RUN, 0)))).max()
    assert 0 < np.abs(models["int8"] - models["float32"]).max() < moved / 30


@pytest.mark.parametrize("other", [{"secure_aggregation": True}, {"privacy": {"epsilon": 1}}])
def test_masks_and_privacy_are_refused(other):
    with pytest.raises(InvalidRunInput, match="update_format is 'int8': expected float32"):
        parse_input({"task": "digits", "update_format": "int8", **other})


def test_the_input_of_other_runs_is_stored_as_before():
    assert not {"update_format", "initial_seed"} & RunInput(task="digits").model_dump().keys()
