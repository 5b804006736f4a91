"""Runs whose devices report metrics: their tallies are summed once, and no tally, or a bad one, can fail a run."""

from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import Any

import numpy as np
import pytest

from edgetrain import keys, limits
from edgetrain.common.p256 import new_key
from edgetrain.contracts import (
    DataIndex,
    InviteDevicesRequest,
    Lineage,
    Manifest,
    PublishModelRequest,
    ReportedRound,
    RoundRequest,
    RunPosition,
    RunRecord,
    Tally,
    Ticket,
    WriteReportRequest,
)
from edgetrain.errors import InvalidRunInput, QuorumNotReached, RequestRefused
from edgetrain.federated.masking.keeper import Keeper, MemoryAnswers
from edgetrain.federated.masking.tallies import encode_tally
from edgetrain.federated.protocol.features import METRICS
from edgetrain.federated.sums.tallies import pack_tally, sum_tallies
from edgetrain.models.evaluation.verdicts import verdict_on
from edgetrain.models.runtime.metrics import tallies
from edgetrain.models.runtime.metrics.tally_parts import counted_mean
from edgetrain.operating.erasure.updates import plan_run_erasure
from edgetrain.server.api.http import Request
from edgetrain.server.api.rounds.get_next_task import get_next_task
from edgetrain.server.history.reading import read_facts
from edgetrain.server.history.rounds import RunHistory
from edgetrain.server.rounds.evaluate_model import evaluate_model
from edgetrain.server.rounds.invite_devices import invite_devices
from edgetrain.server.rounds.publish_model import _resolve_thresholds, publish_model
from edgetrain.server.rounds.verification.verify_run import verify_run
from edgetrain.server.rounds.write_report import write_report
from edgetrain.server.validation.inputs import parse_input
from edgetrain.storage.base import read_record, write_record
from tests.helpers.fakes.api import detector
from tests.helpers.fakes.aws import fake_dynamodb
from tests.helpers.fakes.contributions import masked_of, update_of
from tests.helpers.fakes.echoes import detections
from tests.helpers.fakes.programs import SPEC
from tests.helpers.rounds.federation import ARN, RUN, put_program, put_version
from tests.helpers.rounds.mixed import Mixed, make_mixed

#: A device's correct answers and its test examples; None if it has no test set.
Score = tuple[int, int] | None
THREE: Mapping[str, Score] = {"a": (9, 10), "b": (6, 10), "c": (15, 30)}


@pytest.fixture
def fleet() -> Iterator[Mixed]:
    with fake_dynamodb() as client:
        made = make_mixed(client, "ledger")
        made.stores = replace(made.stores, keeper=Keeper(new_key(), MemoryAnswers(), 2))
        yield made


def start(fleet: Mixed, devices: int = 3, **given: Any) -> RunPosition:
    """Start a run of devices alone. The cloud has no test set, unless `has_test_set`."""
    if not given.pop("has_test_set", False):
        key = keys.dataset_index("toy", "d1")
        index = read_record(fleet.stores.data, key, DataIndex).model_copy(update={"test_examples": 0})
        fleet.stores.data.put(key, index.model_dump_json().encode())
    return fleet.start(**{"clients_per_round": devices, "cohort": {"device": devices}, "rounds": 2, **given})


def numbers_of(correct: int, examples: int) -> Any:
    return np.array([examples, examples, *counted_mean(0.5, examples), *counted_mean(correct / examples, examples)])


def ticket_of(fleet: Mixed, device: str) -> Ticket:
    ticket = fleet.contributors.ticket(device, "toy", METRICS)
    assert ticket is not None
    return ticket


def tally_of(ticket: Ticket, score: Score | Tally) -> Tally | None:
    assert ticket.measuring is not None
    if score is None or not ticket.measuring.wants_metrics:
        return None
    return score if isinstance(score, Tally) else encode_tally(numbers_of(*score), ticket.measuring, ticket.client)


def update_for(ticket: Ticket) -> bytes:
    return update_of(ticket, SPEC.weights) if ticket.masks is None else masked_of(ticket, SPEC)


def open_round(fleet: Mixed, number: int) -> None:
    fleet.select(number)
    fleet.invite(fleet.waiting, number)


def send(fleet: Mixed, scores: Mapping[str, Score | Tally]) -> None:
    for device, score in scores.items():
        ticket = ticket_of(fleet, device)
        fleet.contributors.contribute(ticket, update_for, can_measure=score is not None, tally=tally_of(ticket, score))


def end_round(fleet: Mixed, number: int) -> RunPosition:
    for tile in fleet.seal(number):
        fleet.aggregate(tile, number)
    fleet.close(number)
    return fleet.evaluate(number)


def play(fleet: Mixed, number: int, scores: Mapping[str, Score | Tally] = THREE) -> RunPosition:
    open_round(fleet, number)
    send(fleet, scores)
    return end_round(fleet, number)


def ask(fleet: Mixed, number: int, execution: str = "last") -> None:
    request = InviteDevicesRequest(run_id=RUN, round=number, is_last=True, task_token=execution)
    invite_devices(fleet.stores, fleet.waiting, request, clock=fleet.clock)


def answer(fleet: Mixed, scores: Mapping[str, Score | Tally]) -> None:
    for device, score in scores.items():
        ticket = ticket_of(fleet, device)
        fleet.contributors.evaluate(ticket, tally_of(ticket, score))


def collect(fleet: Mixed, number: int) -> ReportedRound:
    request = RoundRequest(run_id=RUN, round=number, is_last=True)
    evaluate_model(fleet.stores, fleet.sessions, fleet.programs, request, clock=fleet.clock)  # type: ignore[arg-type]
    return reported(fleet, number)


def reported(fleet: Mixed, number: int) -> ReportedRound:
    return fleet.record(keys.reported_round(RUN, number), ReportedRound)


def report_of(fleet: Mixed) -> str:
    key = write_report(fleet.stores, WriteReportRequest(execution_arn=ARN + RUN)).key
    return fleet.runs.get(key).decode()


def published(fleet: Mixed) -> Manifest:
    key = publish_model(fleet.stores, PublishModelRequest(run_id=RUN), clock=fleet.clock).manifest_key
    return read_record(fleet.stores.models, key, Manifest)


@pytest.mark.parametrize("is_masked", [False, True])
def test_each_model_gets_the_metrics_of_all_test_examples_and_the_run_can_go_on(fleet: Mixed, is_masked: bool) -> None:
    start(fleet, secure_aggregation=is_masked, min_clients=2)
    play(fleet, 1)
    last = play(fleet, 2).last_evaluation
    first = reported(fleet, 1)
    assert (first.metrics, first.examples, first.devices) == (
        {"loss": 0.5, "accuracy": pytest.approx(0.6)},
        50,
        tuple(THREE),
    )
    stored = fleet.record(keys.tally(RUN, 2, "train", "a"), Tally)
    assert (stored != pack_tally(numbers_of(9, 10)), stored.seed is not None) == (is_masked, is_masked)

    assert (last.round, last.seconds) == (2, 150)
    ask(fleet, 2)
    ticket = ticket_of(fleet, "a")
    assert (ticket.is_evaluation, ticket.weights.sha256) == (True, fleet.closed(2).next.sha256)
    answer(fleet, {"a": (10, 10), "b": (10, 10)})
    assert "last" not in fleet.waiting.succeeded
    ask(fleet, 2, "resumed")
    answer(fleet, {"c": (25, 30)})
    assert fleet.waiting.succeeded[-1] == "resumed"
    assert len(RunHistory(fleet.runs, fleet.stores.state_table, fleet.stores.tickets).in_progress(RUN, 2).receipts) == 3
    assert collect(fleet, 2).examples == 50
    assert published(fleet).metrics["accuracy"] == pytest.approx(0.9)

    start(fleet, name="more", run_id=RUN, rounds=3, secure_aggregation=is_masked, min_clients=2)
    assert play(fleet, 3).last_evaluation.round == 3
    assert reported(fleet, 2).metrics["accuracy"] == pytest.approx(0.9)
    assert verify_run(fleet.stores.runs, fleet.stores.models, RUN).verified


def test_a_detectors_thresholds_and_constant_box_come_from_the_tallies_of_its_last_model(fleet: Mixed) -> None:
    program, x, y = detections()
    put_program(fleet.stores, "p2", made=program.spec.model_copy(update={"task": "toy", "weights": SPEC.weights}))
    start(fleet, 2, rounds=1)
    play(fleet, 1, {"a": (0, 0), "b": (0, 0)})
    ask(fleet, 1)
    for device, own in {"a": slice(50), "b": slice(50, None)}.items():
        numbers = tallies.tally_of(program, {}, x[own], {"y": y[own]}, constant_box=True)
        fleet.contributors.evaluate(ticket_of(fleet, device), pack_tally(numbers))
    fleet.programs.get = lambda *_: program
    last = collect(fleet, 1)
    version = published(fleet)
    pooled = tallies.tally_of(program, {}, x, {"y": y}, constant_box=True)
    assert (last.min_score, last.doubt_score) == tallies.thresholds_in(program.spec, pooled, constant_box=True)
    assert version.lineage.doubt_score == last.doubt_score
    assert last.findings == tallies.findings_at(program.spec, pooled, last.min_score, constant_box=True)
    verdict = verdict_on(version)
    assert (verdict.quality.min_score, verdict.quality.test.right) == (last.min_score, last.findings.right)
    assert "200 test images of devices; the threshold was chosen on the same images" in verdict.summary
    assert "they stay on devices" in verdict.training
    assert version.metrics["constant_ap50"] < version.metrics["ap50"]


@pytest.mark.parametrize("lineage", [{"doubt_score": 0.35}, {}])
def test_a_detector_that_nobody_has_measured_keeps_the_thresholds_of_its_base(fleet: Mixed, lineage: dict) -> None:
    start(fleet, rounds=1)
    play(fleet, 1, dict.fromkeys(THREE))
    collect(fleet, 1)
    base = published(fleet).model_copy(update={"version": 7, "lineage": Lineage(**lineage)})
    write_record(fleet.stores.models, keys.model_file("toy", 7, keys.MANIFEST_FILE), base)
    fleet.stores.models.put(keys.model_file("toy", 7, keys.DETECTOR_FILE), detector("thing"))
    run = fleet.record(keys.run_record(RUN), RunRecord)
    run = run.model_copy(update={"input": run.input.model_copy(update={"base_version": 7})})
    assert _resolve_thresholds(fleet.stores, run, reported(fleet, 1)) == ((0.3, 0.35) if lineage else (None, None))
    measured = reported(fleet, 1).model_copy(update={"min_score": 0.5, "doubt_score": 0.6})
    assert _resolve_thresholds(fleet.stores, run, measured) == (0.5, 0.6)


def test_tickets_say_what_to_hold_out_and_only_to_devices_that_measure(fleet: Mixed) -> None:
    start(fleet, secure_aggregation=True, min_clients=2)
    open_round(fleet, 1)
    ticket = ticket_of(fleet, "a")
    asked = ticket.measuring
    assert (asked.wants_metrics, asked.least_examples, asked.is_last_round) == (False, 7, False)
    assert asked.masks.nonce != ticket.masks.nonce
    assert METRICS not in ticket.requires
    earlier = fleet.ticket("earlier")
    assert "measuring" not in earlier.model_dump()
    fleet.contributors.contribute(earlier, update_for)
    send(fleet, {"a": (9, 10), "b": (6, 10)})
    end_round(fleet, 1)
    open_round(fleet, 2)
    assert ticket_of(fleet, "a").measuring.is_last_round
    send(fleet, THREE)
    end_round(fleet, 2)
    ask(fleet, 2)
    waits = get_next_task(fleet.contributors.rounds, Request(query="task=toy&examples=9", caller={"device": "earlier"}))
    assert (waits.status, "X-Waits-For" in waits.headers) == (204, False)


@pytest.mark.parametrize(
    ("given", "asks"),
    [
        ({}, True),
        ({"device_metrics": False}, False),
        ({"has_test_set": True}, False),
        ({"has_test_set": True, "device_metrics": True}, True),
    ],
)
def test_devices_are_asked_if_the_cloud_cannot_measure_or_the_input_says_so(
    fleet: Mixed, given: dict[str, Any], asks: bool
) -> None:
    start(fleet, **given)
    assert ("devices_report" in fleet.record(keys.run_record(RUN), RunRecord).model_dump()) == asks
    open_round(fleet, 1)
    ticket = ticket_of(fleet, "a")
    assert (ticket.measuring is not None) == asks
    with pytest.raises(RequestRefused, match="tally is set" if asks else "the ticket has no measuring"):
        fleet.contributors.contribute(ticket, update_for, can_measure=True, tally=pack_tally(numbers_of(1, 2)))
    assert not list(fleet.runs.keys(keys.round_prefix(RUN, 1) + "tallies"))


@pytest.mark.parametrize(
    "private", [{"privacy": {"noise_multiplier": 1.0, "clip_norm": 1.0}}, {"example_privacy": {"epsilon": 1.0}}]
)
def test_a_private_run_does_not_ask(private: dict[str, Any]) -> None:
    given = {"task": "toy", "cohort": {"device": 3}, **private}
    assert not parse_input(given).asks_devices(cloud_measures=False)
    with pytest.raises(InvalidRunInput, match="device_metrics is true: expected false"):
        parse_input({**given, "device_metrics": True})


def test_the_target_ends_a_run_one_round_after_the_model_that_has_reached_it(fleet: Mixed) -> None:
    with pytest.raises(InvalidRunInput, match="nothing measures a model"):
        start(fleet, 1, device_metrics=False, target={"metric": "accuracy", "value": 0.8})
    start(fleet, 1, rounds=9, target={"metric": "accuracy", "value": 0.8})
    assert [play(fleet, number, {"a": (right, 10)}).more_rounds for number, right in ((1, 9), (2, 7))] == [True, True]
    assert play(fleet, 3, {"a": (9, 10)}).last_evaluation.round == 3


def test_only_the_first_tally_of_an_update_that_counts_is_summed(fleet: Mixed) -> None:
    start(fleet)
    play(fleet, 1)
    open_round(fleet, 2)
    for device, score in (("a", (1, 10)), ("gone", (0, 1000))):
        ticket = ticket_of(fleet, device)
        fleet.contributors.offer(ticket, update_for(ticket), 10, can_measure=True, tally=tally_of(ticket, score))
    send(fleet, {"a": (9, 10), "b": (6, 10)})
    fleet.contributors.contribute(ticket_of(fleet, "mute"), update_for, can_measure=True)
    end_round(fleet, 2)
    found = reported(fleet, 1)
    assert (found.metrics["accuracy"], found.devices) == (pytest.approx(0.35), ("a", "b"))
    assert found.left_out == {"mute": "it has sent no tally"}
    # An erasure finds this tally, and takes the two others of its round with it.
    assert plan_run_erasure(fleet.runs, RUN, "gone", {}).delete(fleet.runs, fleet.now) == 3
    assert fleet.runs.find(keys.tally(RUN, 2, "train", "gone")) is None


def test_invalid_tallies_are_left_out_by_name_and_their_updates_count(fleet: Mixed) -> None:
    bad = {
        "short": (pack_tally(np.arange(3)), "has 24 bytes"),
        "padded": (Tally(numbers="A"), "not base64"),
        "masked": (pack_tally(numbers_of(1, 2), "A" * 151 + "="), "has a mask"),
        "negative": (pack_tally(-numbers_of(1, 2)), "-2 examples"),
        "boasting": (pack_tally(numbers_of(30, 10)), "accuracy is 3"),
    }
    start(fleet, 6)
    play(fleet, 1, {"a": (9, 10)})
    play(fleet, 2, {"a": (9, 10), **{device: tally for device, (tally, _) in bad.items()}})
    found = reported(fleet, 1)
    assert (found.metrics["accuracy"], found.devices, len(fleet.closed(2).updates)) == (pytest.approx(0.9), ("a",), 6)
    assert all(words in found.left_out[device] for device, (_, words) in bad.items())
    page = report_of(fleet)
    assert "short left out of the metrics: its tally has 24 bytes" in page
    assert "accuracy 90.0" in page
    assert "own test sets, as they have reported it" in page
    assert "7 devices&#x27; tallies" in page


def test_tallies_without_examples_give_no_metrics_and_say_why(fleet: Mixed) -> None:
    start(fleet, 1)
    for number in (1, 2):
        play(fleet, number, {"a": pack_tally(np.zeros_like(numbers_of(1, 2)))})
    found = reported(fleet, 1)
    assert (found.metrics, found.examples, found.why) == ({}, 0, "the tallies have no examples")


def test_the_api_takes_a_tally_of_the_largest_size(fleet: Mixed) -> None:
    largest = pack_tally(np.zeros(limits.TALLY_NUMBERS, np.int64))  # as of a detector
    start(fleet, 1)
    for number in (1, 2):
        play(fleet, number, {"a": largest})
    ask(fleet, 2)
    answer(fleet, {"a": largest})
    for found in (reported(fleet, 1), collect(fleet, 2)):
        assert f"has {8 * limits.TALLY_NUMBERS}" in found.left_out["a"].replace(",", "")


@pytest.mark.parametrize(
    ("sent", "why"),
    [
        (None, "at least 3 clients, and only 2 can give one"),
        ("foreign seed", "at least 3 clients, and only 2 can give one"),
        ("noise", "the sum of the tallies is impossible"),
        ("asked before", "already summed for other clients"),
    ],
)
def test_masked_tallies_without_a_sum_leave_the_reason(fleet: Mixed, sent: str | None, why: str) -> None:
    start(fleet, secure_aggregation=True, min_clients=3)
    play(fleet, 1)
    open_round(fleet, 2)
    terms = ticket_of(fleet, "c").measuring
    if sent == "asked before":
        others = {name: encode_tally(numbers_of(1, 2), terms, name) for name in "xyz"}
        assert sum_tallies(others, len(numbers_of(1, 2)), terms, fleet.stores.keeper).total is not None
    numbers = numbers_of(1, 2) + (2**62 if sent == "noise" else 0)
    send(fleet, {**THREE, "c": sent and encode_tally(numbers, terms, "other" if sent == "foreign seed" else "c")})
    end_round(fleet, 2)
    found = reported(fleet, 1)
    assert (found.metrics, why in found.why, "c" in found.left_out) == ({}, True, sent == "foreign seed")


def test_the_last_evaluation_is_skipped_if_no_device_could_measure(fleet: Mixed) -> None:
    start(fleet, 1, rounds=1)
    play(fleet, 1, {"a": None})
    ask(fleet, 1)
    assert fleet.waiting.succeeded[-1] == "last"
    assert fleet.contributors.ticket("a", "toy", METRICS) is None
    assert "needs enough examples" in collect(fleet, 1).why
    assert published(fleet).metrics == {}
    assert "There are no metrics: no device has measured" in report_of(fleet)


def test_the_last_evaluation_waits_for_those_that_could_measure_and_counts_each_once(fleet: Mixed) -> None:
    start(fleet, rounds=1, over_select=1)
    open_round(fleet, 1)
    training = ticket_of(fleet, "a")
    send(fleet, {**THREE, "c": None})
    end_round(fleet, 1)
    ask(fleet, 1)
    answer(fleet, dict.fromkeys("cde"))  # their seats are free again
    first = ticket_of(fleet, "a")
    late = ticket_of(fleet, "late")
    with pytest.raises(RequestRefused, match="is for training"):
        fleet.contributors.evaluate(training, pack_tally(numbers_of(1, 10)))
    with pytest.raises(RequestRefused, match="is for an evaluation"):
        fleet.contributors.contribute(first, update_for)
    for right in (9, 1):
        fleet.contributors.evaluate(first, pack_tally(numbers_of(right, 10)))
    assert "last" not in fleet.waiting.succeeded
    found = collect(fleet, 1)  # the time is up
    assert (found.metrics["accuracy"], found.devices) == (pytest.approx(0.9), ("a",))
    with pytest.raises(RequestRefused, match="is over"):
        fleet.contributors.evaluate(late, pack_tally(numbers_of(1, 10)))


def test_a_copy_of_an_evaluation_is_refused(fleet: Mixed) -> None:
    start(fleet, rounds=1)
    open_round(fleet, 1)
    send(fleet, THREE)
    end_round(fleet, 1)
    ask(fleet, 1)
    ticket = ticket_of(fleet, "a")
    fleet.contributors.evaluate(ticket, pack_tally(numbers_of(9, 10)))
    fleet.contributors.tokens -= 1
    with pytest.raises(RequestRefused, match="token was already used"):
        fleet.contributors.evaluate(ticket, pack_tally(numbers_of(9, 10)))


def test_a_large_round_sums_a_sample_of_its_tallies(fleet: Mixed, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "MAX_TALLIES", 2)
    start(fleet, rounds=1)
    play(fleet, 1)
    ask(fleet, 1)
    answer(fleet, {"a": (9, 10), "b": (6, 10)})
    assert fleet.waiting.succeeded[-1] == "last"


def test_the_row_has_the_result_of_the_last_model_that_devices_have_measured(fleet: Mixed) -> None:
    start(fleet, min_clients=2)
    play(fleet, 1)
    assert fleet.stores.state_table.run(RUN).result is None
    play(fleet, 2)
    result = fleet.stores.state_table.run(RUN).result
    assert (result.round, result.metric, result.value) == (1, "accuracy", pytest.approx(0.6))
    ask(fleet, 2)
    collect(fleet, 2)
    result = fleet.stores.state_table.run(RUN).result
    assert (result.round, result.value) == (2, None)


@pytest.mark.parametrize("is_masked", [False, True])
def test_devices_measure_a_version_in_a_run_without_rounds(fleet: Mixed, is_masked: bool) -> None:
    put_version(fleet.stores)
    asked = start(fleet, rounds=0, base_version=1, secure_aggregation=is_masked, has_test_set=True).last_evaluation
    assert (asked.round, asked.seconds) == (1, 300)
    ask(fleet, 1)
    ticket = ticket_of(fleet, "a")
    version = fleet.stores.models.find(keys.model_file("toy", 1, keys.WEIGHTS_FILE))
    assert (ticket.is_evaluation, ticket.weights.sha256) == (True, version.sha256)
    answer(fleet, THREE)
    assert fleet.waiting.succeeded[-1] == "last"
    found = collect(fleet, 1)
    assert (found.metrics["accuracy"], found.examples, found.devices) == (pytest.approx(0.6), 50, tuple(THREE))


def test_devices_measure_the_thresholds_that_a_run_publishes(fleet: Mixed) -> None:
    put_version(fleet.stores)
    fleet.stores.state_table.claim_version("toy", "first")
    start(fleet, 1, rounds=0, base_version=1, thresholds={"yes": 0.1}, publish=True)
    ask(fleet, 1)
    ticket = fleet.contributors.ticket("a", "toy", f"{METRICS},thresholds")
    program = fleet.stores.models.find(keys.program_file("toy", "p1", keys.SPEC_FILE))
    assert (ticket.thresholds, ticket.spec.sha256) == ((0.9, 0.1), program.sha256), "the program stays the same"
    fleet.contributors.evaluate(ticket, pack_tally(numbers_of(9, 10)))
    collect(fleet, 1)
    version = publish_model(fleet.stores, PublishModelRequest(run_id=RUN)).version
    verdict = verdict_on(
        read_record(fleet.stores.models, keys.model_file("toy", version, keys.MANIFEST_FILE), Manifest)
    )
    assert (version, verdict.assessment.thresholds["yes"]) == (2, 0.1)
    assert "90.0 % on 10 test examples of devices" in verdict.summary


def test_a_run_without_rounds_fails_if_no_device_measures(fleet: Mixed) -> None:
    put_version(fleet.stores)
    start(fleet, rounds=0, base_version=1)
    ask(fleet, 1)
    answer(fleet, {"a": None})
    with pytest.raises(QuorumNotReached, match="no device has measured it within --device-wait"):
        collect(fleet, 1)


def put_to_sleep(fleet: Mixed) -> None:
    for device in THREE:
        fleet.contributors.rounds.pace.count("toy", device, fleet.now, pause=600, every=1, sleep=600)


def test_a_round_waits_for_sleeping_devices_and_so_does_the_evaluation_of_a_resumed_run(fleet: Mixed) -> None:
    put_to_sleep(fleet)
    start(fleet, rounds=1)
    selected = fleet.select(1)
    assert (selected.device_wait_seconds, selected.device_silence_seconds) == (300 + 750, 150 + 750)
    fleet.invite(fleet.waiting, 1)
    fleet.now += 750
    assert ticket_of(fleet, "a").seconds == 300
    send(fleet, THREE)
    assert end_round(fleet, 1).last_evaluation.seconds == 150
    fleet.now += 2 * 86_400
    put_to_sleep(fleet)
    assert start(fleet, rounds=1).last_evaluation.seconds == 150 + 750
    ask(fleet, 1)
    assert ticket_of(fleet, "a").seconds == 150 + 750


def test_a_second_evaluation_asks_only_the_devices_of_the_first(fleet: Mixed) -> None:
    put_version(fleet.stores)
    start(fleet, rounds=0, base_version=1)
    again = {"name": "again", "rounds": 0, "base_version": 1, "same_devices_as": RUN}
    with pytest.raises(InvalidRunInput, match="in which devices have measured"):
        start(fleet, **again)
    ask(fleet, 1)
    two = {"a": (9, 10), "c": (15, 30)}
    answer(fleet, two)
    collect(fleet, 1)
    with pytest.raises(InvalidRunInput, match="asked 3 devices: expected the same number"):
        start(fleet, 2, **again)
    with pytest.raises(InvalidRunInput, match="except in a run without rounds"):
        start(fleet, **again | {"rounds": 1})
    start(fleet, **again)
    request = InviteDevicesRequest(run_id="again", round=1, is_last=True, task_token="again")
    invite_devices(fleet.stores, fleet.waiting, request, clock=fleet.clock)
    assert fleet.contributors.ticket("b", "toy", METRICS) is None
    answer(fleet, two)
    assert fleet.waiting.succeeded[-1] == "again"


@pytest.mark.parametrize(("first", "published"), [("abc", 1), ("def", 2)])
def test_a_run_goes_back_to_a_clearly_better_round_if_the_same_devices_have_measured_both(fleet, first, published):
    start(fleet, rounds=2)
    play(fleet, 1)
    play(fleet, 2, dict.fromkeys(first, (27, 30)))
    ask(fleet, 2)
    answer(fleet, dict.fromkeys("abc", (15, 30)))
    collect(fleet, 2)
    key = publish_model(fleet.stores, PublishModelRequest(run_id=RUN)).manifest_key
    manifest = read_record(fleet.stores.models, key, Manifest)
    assert manifest.lineage.round == published
    assert manifest.metrics["accuracy"] == pytest.approx(0.9 if published == 1 else 0.5)
    verdict = read_facts(fleet.stores, RUN).verdict
    assert (verdict.assessment.examples, "was better" in str(verdict)) == (90, False)
