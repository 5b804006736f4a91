"""The memory that a client needs, and the refusal of a model for which the functions have too little."""

import tracemalloc
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from edgetrain import keys, limits
from edgetrain.aws.function_memory import FunctionMemory
from edgetrain.contracts import ClientSettings, FrozenWeight, TaskSpec, TensorSpec
from edgetrain.deployment.handlers.state_entry import round_stores
from edgetrain.errors import InvalidRunInput
from edgetrain.server.rounds.train_client import ProgramCache
from edgetrain.server.state.run_history import read_run_record
from edgetrain.server.validation.client_settings import settings_of_run
from edgetrain.server.validation.inputs import parse_input
from edgetrain.server.validation.memory import RUNTIME_MB, check_memory, client_mb
from edgetrain.storage.folder import FolderStore
from tests.helpers.fakes.programs import SPEC, ToyProgram
from tests.helpers.fakes.stores import memory_stores
from tests.helpers.rounds.federation import RUN, Federation, put_data, put_program
from tests.helpers.rounds.handlers import NAMES

#: Parameters of a model of 100 MB.
HUNDRED_MB = 100 * limits.MIB // 4


def spec_of(parameters: int, **changes: Any) -> TaskSpec:
    """Return the description of a model that trains in C and can be frozen. Only the presence of its plan matters."""
    tensor = TensorSpec(name="kernel", shape=(parameters,))
    frozen = FrozenWeight(name="kernel", offset=0, axes=(0,))
    return SPEC.model_copy(update={"weights": (tensor,), "plan": ("a step",), "frozen": (frozen,), **changes})


def check(spec: TaskSpec, memory: FunctionMemory | None = None, **given: Any) -> None:
    run_input = parse_input({"task": "toy", **given})
    check_memory(memory or FunctionMemory(), run_input, spec, settings_of_run(run_input, spec, b""))


class FarFolder(FolderStore):
    """A folder that is used as if it were S3."""

    ahead = 3


@pytest.mark.parametrize(("update_format", "copies"), [("float32", 2), ("int8", 2.25)])
def test_clients_need_only_the_global_model_and_the_trained_weights(
    tmp_path: Path, update_format: str, copies: float
) -> None:
    """An engine has one more copy, which the toy program lacks."""
    large = TensorSpec(name="large", shape=(limits.OVERLAPPED_UPDATE_BYTES // 4,))
    spec = SPEC.model_copy(update={"weights": (*SPEC.weights, large)})
    programs: Any = ProgramCache(lambda *_: ToyProgram(spec))
    world = Federation(replace(memory_stores(), runs=FarFolder(tmp_path)), programs)
    put_data(world.stores, clients=10)
    put_program(world.stores, made=spec)
    world.start(update_format=update_format)
    world.select()
    tracemalloc.start()
    try:
        assert world.train(world.cohort()) == {"trained": 6, "refused": 0}
        peak = tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()
    assert copies <= peak / spec.model_bytes < copies + 0.1


@pytest.mark.parametrize(
    ("given", "copies"),
    [
        ({}, 3),
        ({"client": {"momentum": 0.9}}, 4),
        ({"client": {"optimizer": "adam"}}, 5),
        ({"client": {"optimizer": "adam", "shared_moments": True}}, 7),
        ({"client": {"optimizer": "rmsprop", "momentum": 0.9, "clip_norm": 1.0}}, 6),
        ({"strategy": {"name": "scaffold"}}, 9),
        ({"update_format": "int8"}, 3.25),
        ({"secure_aggregation": True}, 4.5),
        ({"privacy": {"epsilon": 8, "delta": 1e-5}}, 4),
    ],
)
def test_the_copies_of_a_client(given: dict[str, Any], copies: float) -> None:
    run_input = parse_input({"task": "toy", **given})
    spec = spec_of(HUNDRED_MB)
    assert client_mb(run_input, spec, settings_of_run(run_input, spec, b"")) == RUNTIME_MB + 100 * copies


def test_litert_needs_more() -> None:
    needed = client_mb(parse_input({"task": "toy"}), spec_of(HUNDRED_MB, plan=()), ClientSettings())
    assert needed == RUNTIME_MB + 500


def test_a_hundred_million_parameters_fit_with_sgd_and_not_with_adam() -> None:
    check(spec_of(100_000_000))
    with pytest.raises(InvalidRunInput) as refused:
        check(spec_of(100_000_000), client={"optimizer": "adam"})
    assert str(refused.value) == (
        "the model of task 'toy' has 100,000,000 parameters: "
        "training it with client.optimizer adam needs at least 1,988 MB, and client_memory_size is 1,769: "
        "use a smaller model, or deploy with -c client_memory_size=2496 (docs/runs.md#large-models)"
    )
    check(spec_of(100_000_000), FunctionMemory(client_mb=2496), client={"optimizer": "adam"})


def test_both_settings_are_named_at_once() -> None:
    with pytest.raises(InvalidRunInput, match="-c client_memory_size=3008 -c server_memory_size=3008 "):
        check(spec_of(200_000_000))


def test_devices_do_not_need_the_memory_of_a_client_function() -> None:
    check(spec_of(HUNDRED_MB), FunctionMemory(client_mb=256), cohort={"device": 3})
    with pytest.raises(
        InvalidRunInput, match="parameters: publishing it needs at least 380 MB, and server_memory_size is 379"
    ):
        check(spec_of(HUNDRED_MB), FunctionMemory(256, 379), cohort={"device": 3})


def test_no_setting_is_recommended_beyond_lambdas_limit() -> None:
    with pytest.raises(
        InvalidRunInput, match=r"expected a smaller model, because a Lambda function has at most 10,240 MB$"
    ):
        check(spec_of(1_000_000_000))


def test_a_refused_run_leaves_nothing(federation: Federation) -> None:
    federation.stores = replace(federation.stores, memory=FunctionMemory(client_mb=RUNTIME_MB))
    with pytest.raises(InvalidRunInput, match="client_memory_size"):
        federation.start()
    assert keys.run_record(RUN) not in federation.runs
    assert not list(federation.state_table.runs())


def test_the_function_knows_the_sizes_from_its_environment(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("edgetrain.deployment.handlers.state_entry.client", lambda *_: None)
    assert round_stores(NAMES).memory is None
    assert round_stores(NAMES | {"CLIENT_MEMORY_MB": "300", "SERVER_MEMORY_MB": "400"}).memory == FunctionMemory(
        300, 400
    )


def test_an_update_that_s3_does_not_take_in_one_request_is_refused():
    with pytest.raises(InvalidRunInput, match=r"has at least 6\.0 GB: expected at most 5\.4, which S3 takes"):
        check(spec_of(1_000_000_000), secure_aggregation=True)


def test_a_large_client_raises_max_examples_and_needs_a_function_with_room(monkeypatch: pytest.MonkeyPatch) -> None:
    for module in ("run", "memory"):
        monkeypatch.setattr(f"edgetrain.server.validation.{module}.count_largest_client", lambda *_: 30_000_000)
    world = Federation(memory_stores(), ProgramCache())
    put_data(world.stores, clients=10)
    put_program(world.stores)
    small = replace(world, stores=replace(world.stores, memory=FunctionMemory(128, 1024)))
    with pytest.raises(
        InvalidRunInput, match=r"30,000,000 examples.*among more clients, or deploy with -c client_memory"
    ):
        small.start()
    world.start()
    record = read_run_record(world.stores.runs, RUN)
    assert record.input.max_examples == record.fill_defaults(parse_input({"task": "toy"})).max_examples == 2**25
