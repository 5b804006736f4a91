"""SelectClients: repetitions give the same cohort, with a deadline that counts from the current time."""

import hashlib
import json
from datetime import datetime

import pytest

from edgetrain import keys
from edgetrain.contracts import RunRecord
from edgetrain.federated.protocol.terms import make_round_terms
from tests.helpers.rounds.federation import RUN, Federation


def test_the_cohort_is_written_once(federation: Federation) -> None:
    federation.start(seed=3)
    first = federation.select()
    cohort, items = (federation.runs.get(key(RUN, 1)) for key in (keys.cohort, keys.batches))
    federation.now += 1000
    second = federation.select()
    assert federation.runs.get(keys.cohort(RUN, 1)) == cohort
    assert federation.runs.get(keys.batches(RUN, 1)) == items
    assert second.deadline - first.deadline == 1000
    assert second.deadline == federation.now + 600
    assert second.timeout_seconds > 600


def test_a_cohort_follows_from_the_runs_seed_and_the_round(federation: Federation) -> None:
    federation.start(seed=3, rounds=2, clients_per_round=4)
    names = [f"client-{i:02d}" for i in range(10)]
    for number in (1, 2):
        federation.play(number)
        draws = sorted((hashlib.sha256(f"3/{number}/{name}".encode()).digest(), name) for name in names)
        assert list(federation.cohort(number)) == sorted(name for _, name in draws[:4])


@pytest.mark.parametrize(("of_run", "of_device"), [(64, 32), (32, 64)])
def test_the_terms_have_the_smaller_limit_of_examples(federation: Federation, of_run: int, of_device: int) -> None:
    federation.start(max_examples=of_run, max_device_examples=of_device)
    federation.select()
    assert (
        make_round_terms(federation.record(keys.run_record(RUN), RunRecord), federation.cohort_record()).max_examples
        == 32
    )


def test_given_cohorts_are_trained(federation: Federation) -> None:
    names = [["client-02", "client-01"], ["client-03", "client-02"]]
    federation.start(rounds=2, clients_per_round=2, cohorts=names)
    federation.play(1)
    federation.select(2)
    assert [sorted(members) for members in names] == [list(federation.cohort(1)), list(federation.cohort(2))]


def test_the_items_are_a_list_of_batches(federation: Federation) -> None:
    federation.start(max_concurrency=4)
    selected = federation.select()
    items = json.loads(federation.runs.get(selected.batches_key))
    assert [item["index"] for item in items] == [0, 1, 2, 3]
    assert sorted(name for item in items for name in item["clients"]) == list(federation.cohort())
    assert selected.max_concurrency == 4
    assert federation.runs.content_types[selected.batches_key] == "application/json"


@pytest.mark.parametrize(("timeout", "pause"), [(600, 15), (30, 6), (1, 2)])
def test_throttled_batches_know_their_deadline_and_pause(federation: Federation, timeout: int, pause: int) -> None:
    federation.start(round_timeout_seconds=timeout)
    selected = federation.select()
    assert datetime.fromisoformat(selected.deadline_at).timestamp() == int(selected.deadline)
    assert selected.pause_seconds == pause


def test_a_round_starts_from_the_last_ones_model(federation: Federation) -> None:
    federation.start(rounds=2)
    federation.play(1)
    federation.select(2)
    assert federation.cohort_record(2).base == federation.closed(1).next
    assert federation.cohort_record(1).base.key == keys.global_model(RUN, 0)


def test_the_number_format_follows_from_the_cohort_and_the_input(federation: Federation) -> None:
    federation.start(max_abs_delta=2.0, max_examples=1024)
    federation.select()
    form = federation.cohort_record().number_format
    assert (form.cohort_size, form.max_abs_delta, form.max_examples, form.fraction_bits) == (6, 2.0, 1024, 28)


def test_the_state_machine_learns_that_there_are_no_batches(federation: Federation) -> None:
    federation.start(clients_per_round=2, cohort={"device": 2})
    assert federation.select().model_dump()["no_batches"] is True


def test_with_batches_the_reply_is_that_of_earlier_versions(started: Federation) -> None:
    assert "no_batches" not in started.select().model_dump()
