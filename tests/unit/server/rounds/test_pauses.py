"""The time for which a run was stopped is neither its training time nor its cost."""

import pytest

from edgetrain.contracts.pauses import Pause, find_pauses
from edgetrain.server.history.reading import read_facts
from edgetrain.server.reports.costs import cost_of
from edgetrain.server.reports.planning import durations
from tests.helpers.rounds.federation import RUN, Federation, put_data, put_program

PAUSE = 18 * 60
STEP = 10


def play(*stops):
    """Play two rounds with three steps of equal length. The first round is stopped before the steps in `stops`."""
    world = Federation()
    put_data(world.stores, clients=6)
    put_program(world.stores)
    given = {"rounds": 2, "budget_dollars": 5, "run_id": RUN}
    world.start(**given)
    for number in (1, 2):
        world.select(number)
        world.train(world.cohort(number), number)
        for step in ("seal", "close", "evaluate"):
            for attempt in range(stops.count(step) if number == 1 else 0):
                world.now += PAUSE
                world.start(f"after-{step}-{attempt}", **given)
            world.now += STEP
            if step == "close":
                world.aggregate(number=number)
            getattr(world, step)(number)
    assert world.state_table.run(RUN).resumed_at == ()
    return read_facts(world.stores, RUN)


@pytest.mark.parametrize("stops", [["seal"], ["close"], ["evaluate"], ["seal", "seal"], ["seal", "close", "evaluate"]])
def test_a_resumed_run_has_the_time_and_the_cost_of_an_unbroken_one(stops):
    resumed, unbroken = play(*stops), play()
    assert [round_.seconds for round_ in resumed.rounds] == [3 * STEP] * 2
    assert durations(resumed.rounds) == durations(unbroken.rounds)
    assert cost_of(resumed) == cost_of(unbroken)


def test_a_resumption_before_a_round_is_no_pause_of_it():
    assert find_pauses((100, 110, 150), (90, 140)) == (Pause(since=110, until=140),)
