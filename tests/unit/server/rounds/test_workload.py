"""Work on heavy frozen layers fits the functions, or is refused with a remedy that is enough."""

import re
from dataclasses import replace

import pytest

from edgetrain import keys, limits
from edgetrain.aws.function_memory import FunctionMemory
from edgetrain.contracts import ClientData, ClientSettings, DataIndex, ProgramPointer, SiteDeclaration, TensorSpec
from edgetrain.contracts.tasks import FrozenCost
from edgetrain.errors import InvalidRunInput
from edgetrain.server.state.current_task import read_index
from edgetrain.server.validation.inputs import parse_input
from edgetrain.server.validation.memory import RUNTIME_MB, estimate_frozen_memory
from edgetrain.server.validation.site_needs import check_single_step
from edgetrain.server.validation.workload import check_comparison_time, check_run_time, count_measurable
from edgetrain.storage.base import read_record
from edgetrain.tables import Columns, Text
from tests.helpers.fakes.programs import SPEC
from tests.helpers.rounds.federation import RUN, Federation

#: Its features have 2 MiB, so a client's function keeps those of 192 images.
DETECTOR = SPEC.model_copy(update={"kind": "detection", "features": TensorSpec(name="features", shape=(2**19,))})
ONE_STEP = ClientSettings(steps=1, batch_size=4, mirror=True)


def make_cost(seconds=2.0, megabytes=300):
    return FrozenCost(multiply_adds=int(seconds * limits.LAMBDA_MULTIPLY_ADDS), memory_bytes=megabytes * limits.MIB)


def make_index(sizes=(45,) * 10, test=63, validation=127):
    clients = tuple(
        ClientData(client=f"c{n}", key="k", num_examples=size, sha256="0" * 64) for n, size in enumerate(sizes)
    )
    counts = {"test_examples": test, "validation_examples": validation}
    return DataIndex.without_data("toy").model_copy(update={"clients": clients, "client_tests": clients, **counts})


def check(index, client=ONE_STEP, memory=(), seconds=2.0, **given):
    run_input = parse_input({"task": "toy", "clients_per_round": len(index.clients), **given})
    check_run_time(FunctionMemory(*memory), run_input, DETECTOR, client, index, make_cost(seconds))


@pytest.mark.parametrize("seconds", [0.7, 2, 4])
def test_what_an_import_draws_fits_the_default_functions(seconds):
    most = count_measurable(make_cost(seconds), DETECTOR)
    index = make_index((1000,) * 10, most, most)
    check(index, seconds=seconds, promote=True)
    check_comparison_time(index, make_cost(seconds), further=most)


def test_cached_features_are_counted_once_and_views_each_time():
    check(make_index(), ClientSettings(epochs=20, mirror=True))
    with pytest.raises(InvalidRunInput, match="one client needs about 1,800 s"):
        check(make_index(), ClientSettings(epochs=20, views=True))
    with pytest.raises(InvalidRunInput, match="one client needs about 4,224 s"):  # 192, and half of 3,840
        check(make_index((192,) * 2), ClientSettings(epochs=20, mirror=True))


def test_the_memory_that_is_named_for_a_large_client_is_enough():
    index = make_index((10, 500))
    epoch = ClientSettings()
    with pytest.raises(InvalidRunInput, match=r"about 1,000 s, and a function has 870: .*client_memory_size=3008 "):
        check(index, epoch)
    check(index, epoch, (3008,))
    check(index, epoch, cohorts=[["c0"]], rounds=1, clients_per_round=1)


def test_the_deadline_that_is_named_for_many_clients_is_enough():
    index = make_index((100,) * 40)
    epoch = ClientSettings()
    with pytest.raises(InvalidRunInput, match="about 800 s, and round_timeout_seconds is 600: set it to 840"):
        check(index, epoch)
    check(index, epoch, round_timeout_seconds=840)


def test_the_last_round_measures_test_validation_training_and_clients_images():
    with pytest.raises(InvalidRunInput, match=r"about 1,030 s.* fewer evaluation_clients.*server_memory_size=3008 "):
        check(make_index(), evaluation_clients=5)
    check(make_index(), memory=(1769, 3008), evaluation_clients=5)


def test_a_comparison_gains_nothing_from_more_memory():
    check(make_index(test=250, validation=0))
    with pytest.raises(InvalidRunInput, match="on 250 test examples needs about 1,000 s"):
        check(make_index(test=250, validation=0), memory=(1769, 10_240), promote=True)


@pytest.mark.parametrize(
    ("cost", "words"), [(make_cost(30), "about 1,200 s"), (make_cost(1, 2000), "LiteRT needs at least 3,061 MB")]
)
def test_a_run_is_refused_before_it_stores_anything(federation: Federation, cost, words):
    world = federation
    key = keys.program_pointer("toy")
    pointer = read_record(world.stores.models, key, ProgramPointer)
    assert "frozen_cost" not in pointer.model_dump_json()
    world.stores.models.put(key, pointer.model_copy(update={"frozen_cost": cost}).model_dump_json().encode())
    world.stores = replace(world.stores, memory=FunctionMemory())
    with pytest.raises(InvalidRunInput, match=words) as refused:
        world.start()
    assert keys.run_record(RUN) not in world.runs
    size = int(re.findall(r"_memory_size=(\d+)", str(refused.value))[0])
    world.stores = replace(world.stores, memory=FunctionMemory(size, size))
    world.start()


def test_short_texts_pass_where_long_ones_are_refused(federation: Federation):
    stores = federation.stores = replace(federation.stores, memory=FunctionMemory())
    key = keys.program_pointer("toy")
    pointer = read_record(stores.models, key, ProgramPointer)
    stores.models.put(key, pointer.model_copy(update={"frozen_cost": make_cost(30)}).model_dump_json().encode())
    index = read_index(stores.data, "toy")

    def start(share):
        changed = index.model_copy(update={"token_share": share})
        stores.data.put(keys.dataset_index("toy", index.dataset_id), changed.model_dump_json().encode())
        federation.start()

    with pytest.raises(InvalidRunInput, match="about 900 s"):
        start(0.75)
    start(1 / 16)


def test_the_memory_covers_the_639_megabytes_that_the_dinov2_detector_has_taken():
    spec = DETECTOR.model_copy(update={"program_batch": 1, "features": TensorSpec(name="f", shape=(1_867_776,))})
    added = estimate_frozen_memory(parse_input({"task": "toy"}), spec, ONE_STEP, make_index(), make_cost(2, 263))
    assert 639 <= RUNTIME_MB + added.client_mb < 800


def test_the_rows_of_a_table_take_four_bytes_for_each_number():
    spec = SPEC.model_copy(update={"x": TensorSpec(name="x", shape=(2**18,)), "features": SPEC.x})
    table = spec.with_input(columns=Columns(Text("note")).to_json())
    rest = (ONE_STEP, make_index(validation=0), make_cost())
    as_bytes, as_rows = (estimate_frozen_memory(parse_input({"task": "toy"}), one, *rest) for one in (spec, table))
    assert as_rows.client_mb - as_bytes.client_mb == pytest.approx(45 * 0.75, abs=1)
    assert as_rows.server_mb - as_bytes.server_mb == pytest.approx(63 * 0.75, abs=1)


@pytest.mark.parametrize("given", [{"steps": 1}, {"batch_size": limits.WHOLE_BATCH}])
def test_a_single_step_is_announced_with_its_remedy_if_earlier_sites_have_declared_no_minimum(given):
    at_sites = parse_input({"task": "toy", "sites": ["a", "b"]})
    client = ClientSettings(**given)
    stored = {"a": SiteDeclaration.model_validate_json('{"tasks": {"toy": {"needs_keeper": false}}}')}
    assert "--epochs 2" in check_single_step(at_sites, SPEC, client, stored)[0]
    assert not check_single_step(at_sites, SPEC, client.changed({"epochs": 2}), stored)
    assert not check_single_step(parse_input({"task": "toy"}), SPEC, client, {})
