"""Robust rules in the steps of a round: tiles are ranges of the parameters,
and an invalid update is refused in all of them.
"""

import numpy as np
import pytest

from edgetrain.contracts import ROBUST_RULES
from edgetrain.errors import InvalidRunInput, QuorumNotReached
from edgetrain.federated import weights
from edgetrain.server.rounds.verification.verify_run import verify_run
from tests.helpers.fakes.programs import CENTRED, CentredProgram, ToyPrograms
from tests.helpers.rounds.federation import RUN, Federation, put_data, put_program


def play(name, tile, *, clients=10, liar=None, server_learning_rate=1, **given):
    """Play two rounds of all clients. `liar` is the update of one of them in the first round."""
    world = Federation(programs=ToyPrograms(CentredProgram()))
    put_data(world.stores, clients=clients)
    put_program(world.stores, made=CENTRED)
    strategy = {"name": name, "server_learning_rate": server_learning_rate}
    world.start(clients_per_round=clients, rounds=2, updates_per_tile=tile, strategy=strategy, **given)
    world.select()
    first = world.cohort()[0]
    if liar is not None:
        sent = {spec.name: np.full(spec.shape, liar, np.float32) for spec in CENTRED.weights}
        world.send(first, weights.encode(sent, world.metadata(first)))
    world.play(1)
    world.play(2)
    return world


@pytest.mark.parametrize("name", sorted(ROBUST_RULES))
def test_a_run_has_the_same_bytes_for_any_tiling_and_is_verified(name):
    """The round has one tile, or four. One client is refused by every tile that reads its update."""
    whole, tiled = (play(name, tile, liar=np.nan) for tile in (64, 3))
    assert [len(world.sealed().tiles) for world in (whole, tiled)] == [1, 4]
    assert whole.model(2) == tiled.model(2)
    assert whole.model(1) != whole.model(0)
    closed = tiled.closed()
    assert ([refusal.error for refusal in closed.refused], len(closed.updates)) == (["UpdateNotFinite"], 9)
    verdict = verify_run(tiled.stores.runs, tiled.stores.models, RUN)
    assert (verdict.findings, [round_.recomputed for round_ in verdict.rounds]) == ((), [True, True])


def test_a_tile_may_have_no_parameter():
    """There are eleven parameters in twelve tiles."""
    assert play("median", 1, clients=12).model(2) == play("median", 64, clients=12).model(2)


def test_the_server_learning_rate_applies_to_the_median():
    whole, half = (play("median", 4, server_learning_rate=rate) for rate in (1, 0.5))
    before, small, large = (weights.decode(body)["kernel"] for body in (whole.model(0), half.model(1), whole.model(1)))
    np.testing.assert_allclose(small - before, (large - before) / 2, atol=1e-7)


def test_too_few_updates_miss_the_quorum():
    with pytest.raises(QuorumNotReached, match="9 updates were accepted, min_clients is 10"):
        play("krum", 4, liar=np.inf, min_clients=10)


def test_few_clients_in_the_data_are_refused_before_the_run_begins():
    world = Federation()
    put_data(world.stores, clients=3)
    put_program(world.stores)
    with pytest.raises(
        InvalidRunInput,
        match=r"krum needs 3 updates, but a round may have only 2: .* larger min_clients$",
    ):
        world.start(clients_per_round=3, strategy={"name": "krum"})
