"""A task's own defaults for a run, and Adam's second moments as tensors of a round."""

import re

import numpy as np
import pytest

from edgetrain import keys
from edgetrain.contracts import MOMENTS, ClientSettings, RunDefaults, RunRecord
from edgetrain.errors import InvalidRunInput, RunInputDiffers
from edgetrain.federated import weights
from edgetrain.models.runtime.optimizers import Adam
from edgetrain.server.reports.reproduce import federate_command
from edgetrain.server.rounds.participants.site_rounds import choose_local_baseline
from edgetrain.server.validation.client_settings import merged_settings
from edgetrain.server.validation.inputs import parse_input
from tests.helpers.fakes.programs import SPEC
from tests.helpers.rounds.federation import RUN, put_program

SHARING = ClientSettings(optimizer="adam", shared_moments=True)
OWN = SPEC.model_copy(update={"client": SHARING, "run_defaults": RunDefaults(rounds=60, momentum=0.5)})
AGAINST = {
    "privacy": {"privacy": {"noise_multiplier": 1.0, "clip_norm": 1.0}},
    "secure_aggregation": {"secure_aggregation": True},
    "median": {"strategy": {"name": "median"}},
    "max_update_norm": {"max_update_norm": 5.0},
    "norm_statistics": {"norm_statistics": "local"},
}


@pytest.fixture
def world(federation):
    put_program(federation.stores, "own", made=OWN)
    return federation


def record(world) -> RunRecord:
    return world.record(keys.run_record(RUN), RunRecord)


@pytest.mark.parametrize(
    ("given", "wanted"),
    [
        ({}, (60, "fedavgm", 0.5, 1.0)),
        ({"rounds": 10, "strategy": {"name": "fedavg"}}, (10, "fedavg", None, 1.0)),
        ({"strategy": {"server_learning_rate": 2}}, (60, "fedavgm", 0.5, 2.0)),
    ],
)
def test_the_tasks_defaults_fill_what_the_input_leaves_out(world, given, wanted):
    world.start(**given)
    world.start("again", run_id=RUN, **given)  # the same input resumes the run
    found = record(world).input
    assert (found.rounds, found.strategy.name, found.strategy.momentum, found.strategy.server_learning_rate) == wanted
    assert world.state_table.run(RUN).rounds == wanted[0]
    assert f"--strategy {wanted[1]}" in federate_command(found, record(world).defaults)


@pytest.mark.parametrize(
    ("given", "wanted"),
    [
        ({}, ("fedmuon", 0.001, "cosine")),
        ({"strategy": {"server_learning_rate": 1.0, "schedule": {"name": "constant"}}}, ("fedmuon", 1.0, "constant")),
        ({"strategy": {"name": "fedavg"}}, ("fedavg", 1.0, None)),
    ],
)
def test_a_tasks_strategy_comes_with_its_defaults_and_keeps_what_was_given(federation, given, wanted):
    own = SPEC.model_copy(update={"run_defaults": RunDefaults(rounds=9, strategy="fedmuon")})
    put_program(federation.stores, "own", made=own)
    federation.start(**given)
    federation.start("again", run_id=RUN, **given)
    found = record(federation).input.strategy
    assert (found.name, found.server_learning_rate, found.schedule and found.schedule.name) == wanted


def test_a_task_has_a_strategy_or_momentum():
    with pytest.raises(ValueError, match="momentum is for fedavgm"):
        RunDefaults(rounds=9, strategy="fedmuon", momentum=0.5)


def test_the_general_default_is_another_input(world):
    world.start()
    with pytest.raises(RunInputDiffers, match="rounds was 60, now 10"):
        world.start("again", run_id=RUN, rounds=10)


def test_moments_are_averaged_exactly_and_take_no_step_of_the_strategy(world):
    world.start(strategy={"server_learning_rate": 2})
    world.select()
    first = weights.decode(world.model(0))
    assert list(first) == ["kernel", "bias", f"{MOMENTS}kernel", f"{MOMENTS}bias"]
    assert not first[f"{MOMENTS}kernel"].any()
    members = world.cohort_record().clients
    for number, member in enumerate(members):
        delta = {
            name: np.full_like(values, 100 * number if MOMENTS in name else 0.25) for name, values in first.items()
        }
        world.send(member.client, weights.encode(delta, world.metadata(member.client)))
    for tile in world.seal():
        world.aggregate(tile)
    world.close()
    after = weights.decode(world.model(1))
    mean = np.average(100 * np.arange(len(members)), weights=[member.num_examples for member in members])
    np.testing.assert_array_equal(after[f"{MOMENTS}bias"], np.float32([mean, mean]))
    np.testing.assert_array_equal(after["bias"], first["bias"] + np.float32(0.5))


@pytest.mark.parametrize("name", AGAINST)
def test_moments_are_refused_where_they_cannot_be_shared_and_a_tasks_default_does_not_apply(name):
    with pytest.raises(InvalidRunInput, match=rf"client\.shared_moments is true: expected false.* {name}"):
        parse_input({"task": "toy", "client": {"shared_moments": True}, **AGAINST[name]})
    assert not merged_settings(parse_input({"task": "toy", **AGAINST[name]}), SHARING).shared_moments


@pytest.mark.parametrize(
    ("client", "sentence"),
    [
        ({"shared_moments": True, "optimizer": "sgd"}, "expected client.optimizer adam, not sgd"),
        ({"mirror": True}, "task 'toy', which is not a detector"),
        ({"views": True}, "client.views is true: expected false for task 'toy'"),
    ],
)
def test_a_setting_without_an_effect_is_refused(world, client, sentence):
    with pytest.raises(InvalidRunInput, match=re.escape(sentence)):
        world.start(client=client)


def test_adam_continues_from_its_roots_with_the_second_moments_that_it_had():
    gradients = np.random.default_rng(0).standard_normal((7, 5)).astype(np.float32)
    whole, before, after = (Adam([(5,)]) for _ in range(3))
    for number, gradient in enumerate(gradients):
        if number == 4:
            after.continue_from(before.roots(), 4)
        for adam in (whole, before if number < 4 else after):
            adam.step([gradient.copy()], 0.1)
    ages = 0.999 ** np.arange(6, -1, -1)
    np.testing.assert_allclose(after.roots()[0], np.sqrt(np.average(gradients**2, 0, ages)), rtol=1e-4)
    np.testing.assert_allclose(after.roots()[0], whole.roots()[0], rtol=1e-6)


@pytest.mark.parametrize(
    ("sizes", "per_round", "momentum"),
    [([30], 1, 0), ([30] * 4, 4, 0.5), ([30] * 100, 4, 0.5), ([30] * 100, 100, 0.75), ([1000, 1, 1, 1], 4, 0)],
)
def test_few_or_unequal_clients_get_less_momentum(sizes, per_round, momentum):
    assert RunDefaults(rounds=1, momentum=0.75).for_cohorts(sizes, per_round).momentum == momentum


@pytest.mark.parametrize(
    ("name", "is_table", "rate"),
    [
        ("fedavg", False, 1e-6),
        ("fedmuon", False, None),
        ("fedadam", False, None),
        ("fedadam", True, SHARING.learning_rate),
    ],
)
def test_a_site_trains_alone_only_with_settings_that_need_no_server(world, monkeypatch, name, is_table, rate):
    monkeypatch.setattr(type(SPEC), "has_table_defaults", is_table)
    world.start(strategy={"name": name}, client={"learning_rate": 1e-6})
    alone = choose_local_baseline(world.stores, record(world), 1)
    assert (alone and alone.settings.learning_rate) == rate


@pytest.mark.parametrize(
    ("batch", "own", "given", "wanted"),
    [
        (9_999, None, {}, (0.1, 10)),
        (10_000, None, {}, (1.0, 1)),
        (10_000, 0.5, {}, (0.5, 2)),
        (10_000, None, {"sampling_rate": 0.1}, (0.1, 10)),
    ],
)
def test_dp_sgd_draws_all_examples_by_default_if_the_task_has_one_batch(federation, batch, own, given, wanted):
    task = {"client": ClientSettings(batch_size=batch), "run_defaults": RunDefaults(rounds=3, sampling_rate=own)}
    put_program(federation.stores, "own", made=SPEC.model_copy(update=task))
    private = {"example_privacy": {"noise_multiplier": 2, **given}}
    federation.start(**private)
    federation.start("again", run_id=RUN, **private)  # the same input resumes the run
    client = record(federation).client
    assert (client.example_privacy.sampling_rate, client.steps) == wanted
