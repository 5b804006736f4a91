"""The default deadline follows the cohort, and a long round has batches that each fit into an invocation."""

import heapq
import json

import pytest

from edgetrain import keys, limits
from edgetrain.contracts import RunInput
from edgetrain.errors import RunInputDiffers
from edgetrain.federated.batches import count_batches
from edgetrain.server.history.reading import read_facts
from edgetrain.server.reports.costs import cost_of
from edgetrain.server.reports.reproduce import federate_command
from edgetrain.server.state.fleet.tickets import KEPT_SECONDS
from tests.helpers.rounds.federation import RUN, Federation, put_data, put_program


def world_of(clients: int) -> Federation:
    world = Federation()
    put_data(world.stores, clients=clients)
    put_program(world.stores)
    return world


@pytest.mark.parametrize(
    ("given", "deadline", "batches"),
    [
        ({"clients_per_round": 180, "max_concurrency": 6}, 600, 6),
        ({"clients_per_round": 181, "max_concurrency": 6}, 1_200, 12),
        ({"clients_per_round": 1_000, "max_concurrency": 100}, 600, 100),
        ({"clients_per_round": 10_000, "max_concurrency": 6}, 33_600, 336),
        ({"clients_per_round": 10_000, "max_concurrency": 1}, 43_200, 72),
        ({"cohort": {"lambda": 2, "device": 5_000}, "max_concurrency": 6}, 600, 2),
        ({"cohort": {"device": 3}}, 600, 0),
        ({"clients_per_round": 1_000, "max_concurrency": 6, "round_timeout_seconds": 600}, 600, 6),
        ({"clients_per_round": 1_000, "max_concurrency": 6, "round_timeout_seconds": 870}, 870, 6),
        ({"clients_per_round": 1_000, "max_concurrency": 6, "round_timeout_seconds": 871}, 871, 12),
        ({"clients_per_round": 10_000, "max_concurrency": 900, "round_timeout_seconds": 3_000}, 3_000, 1_000),
    ],
)
def test_deadline_and_batches(given: dict, deadline: int, batches: int) -> None:
    run = RunInput(task="toy", **given)
    stored = RunInput.model_validate_json(run.model_dump_json())
    for one in (run, stored):
        assert (one.round_timeout_seconds, count_batches(one, one.functions)) == (deadline, batches)


def test_a_thousand_clients_of_ten_seconds_are_on_time_with_the_defaults() -> None:
    world = world_of(1_000)
    world.start(clients_per_round=1_000)
    selected = world.select()
    functions = [world.now] * selected.max_concurrency
    trained = 0
    for batch in json.loads(world.runs.get(selected.batches_key)):
        seconds = 10 * len(batch["clients"])
        assert seconds < min(selected.timeout_seconds, limits.LAMBDA_TIMEOUT_SECONDS)
        heapq.heapreplace(functions, functions[0] + seconds)
        trained += len(batch["clients"])
    assert trained == 1_000
    assert max(functions) < selected.deadline


def test_a_long_round_is_trained_and_priced_in_its_batches(federation: Federation) -> None:
    federation.start(rounds=1, max_concurrency=2, round_timeout_seconds=1_200)
    selected = federation.select()
    assert (selected.max_concurrency, selected.deadline) == (2, federation.now + 1_200)
    assert selected.timeout_seconds == 915, "Lambda ends the invocation first, and that error is retried"
    assert len(json.loads(federation.runs.get(selected.batches_key))) == 4
    federation.play()
    assert any("4 of TrainClient" in line.arithmetic for line in cost_of(read_facts(federation.stores, RUN)).lines)


def test_a_run_with_the_earlier_defaults_is_resumed_with_its_original_input() -> None:
    world = world_of(400)
    given = {"run_id": RUN, "clients_per_round": 400}
    world.start(**given)
    record = json.loads(world.runs.get(keys.run_record(RUN)))
    record["input"] |= {"round_timeout_seconds": 600}
    del record["format"], record["frozen_defaults"]
    world.runs.put(keys.run_record(RUN), json.dumps(record).encode())
    assert world.start("resumed", **given).more_rounds
    selected = world.select()
    assert (selected.deadline, len(json.loads(world.runs.get(selected.batches_key)))) == (world.now + 600, 10)
    with pytest.raises(RunInputDiffers, match="round_timeout_seconds was 600, now 1200"):
        world.start("longer", **given, round_timeout_seconds=1_200)


def test_a_run_with_its_own_deadline_is_not_resumed_without_it(federation: Federation) -> None:
    federation.start(round_timeout_seconds=30)
    with pytest.raises(RunInputDiffers, match="round_timeout_seconds was 30, now 600"):
        federation.start("resumed", run_id=RUN)


def test_the_command_of_a_report_has_a_deadline_that_is_not_the_default() -> None:
    large = {"task": "toy", "clients_per_round": 1_000}
    assert "--round-timeout 600" in federate_command(RunInput(**large, round_timeout_seconds=600))
    assert "--round-timeout" not in federate_command(RunInput(**large))


def test_tickets_and_updates_outlast_the_longest_round() -> None:
    shortest_expiry = 86_400  # keep_updates_days=1
    assert min(KEPT_SECONDS, shortest_expiry) >= 2 * limits.MAX_ROUND_TIMEOUT_SECONDS


def test_a_batch_that_is_throttled_for_the_longest_round_fits_into_its_history(federation: Federation) -> None:
    federation.start(round_timeout_seconds=limits.MAX_ROUND_TIMEOUT_SECONDS)
    attempts = limits.MAX_ROUND_TIMEOUT_SECONDS / (federation.select().pause_seconds / 2)
    events_of_an_attempt = 25
    assert attempts * events_of_an_attempt < limits.HISTORY_EVENTS
