"""A private run is verified exactly with access to its secret, and without it except for the noise."""

import pytest

from edgetrain import keys
from edgetrain.contracts import ClosedRound
from edgetrain.server.rounds.verification.verify_run import verify_run
from edgetrain.storage.base import read_record
from tests.helpers.rounds.federation import RUN, Federation, put_data, put_program

#: The service adds the noise, or the clients do.
BY_SERVICE = [{"clip_norm": 0.5}, {"clip_norm": "adaptive"}]
BY_CLIENTS = {"clip_norm": 0.5, "where": "client"}


@pytest.fixture(params=[*BY_SERVICE, BY_CLIENTS])
def played(request):
    world = Federation()
    put_data(world.stores, clients=10)
    put_program(world.stores)
    world.start(rounds=2, privacy={"noise_multiplier": 1.0, **request.param}, strategy={"name": "fedavgm"})
    for number in (1, 2):
        world.reserve(number)
        world.play(number)
    return world, request.param


def verdict_of(world, *, with_secret):
    return verify_run(world.runs, world.stores.models, RUN, seeds=world.runs if with_secret else None)


def test_with_the_secret_all_is_made_again_and_without_it_the_sums(played):
    world, settings = played
    whole, part = (verdict_of(world, with_secret=has_it) for has_it in (True, False))
    assert (whole.findings, whole.verified, [round_verdict.recomputed for round_verdict in whole.rounds]) == (
        (),
        True,
        [True, True],
    )
    assert (part.findings, part.verified) == ((), True)
    is_local = "where" in settings  # the noise is in the updates
    assert [(round_verdict.recomputed, round_verdict.is_summed) for round_verdict in part.rounds] == [
        (is_local, not is_local)
    ] * 2


@pytest.mark.parametrize("played", BY_SERVICE, indirect=True)
def test_a_model_with_other_noise_is_found(played):
    world, _ = played
    key = keys.global_model(RUN, 2)
    model = bytearray(world.runs.get(key))
    model[-1] ^= 1
    world.runs.put(key, bytes(model))
    assert {finding.key for finding in verdict_of(world, with_secret=True).findings} == {key}
    assert {finding.key for finding in verdict_of(world, with_secret=False).findings} == {key}
    world.runs.objects[keys.noise_seed(RUN)] = [b"another"]
    assert keys.noise_seed(RUN) in {finding.key for finding in verdict_of(world, with_secret=True).findings}


@pytest.mark.parametrize("played", BY_SERVICE, indirect=True)
def test_a_sum_that_was_changed_is_found_without_the_secret(played):
    world, _ = played
    key = keys.partial_sum(RUN, 1, 0)
    body = bytearray(world.runs.get(key))
    body[3] ^= 1
    world.runs.put(key, bytes(body))
    (finding,) = verdict_of(world, with_secret=False).findings
    assert (finding.key, finding.code, finding.byte) == (key, "altered", 3)


def test_the_record_has_the_privacy_loss(played):
    world, _ = played
    first, second = (read_record(world.runs, keys.closed_round(RUN, number), ClosedRound).privacy for number in (1, 2))
    assert 0 < first.epsilon < second.epsilon
