"""A run's report: its content, no external resources, and correct escaping."""

import base64
import hashlib
import re
from dataclasses import replace
from types import SimpleNamespace

import pytest

from edgetrain import keys
from edgetrain.contracts import FailRunRequest, Manifest, Refusal, WriteReportRequest
from edgetrain.server.history.facts import RunFacts, TicketOutcomes
from edgetrain.server.history.reading import read_facts
from edgetrain.server.reports import numbers, prices
from edgetrain.server.reports.comparison import comparison
from edgetrain.server.reports.costs import cost_of
from edgetrain.server.reports.differences import differences
from edgetrain.server.reports.page import report
from edgetrain.server.reports.sections import ticket_paragraphs
from edgetrain.server.rounds.fail_run import fail_run
from edgetrain.server.rounds.write_report import write_report
from edgetrain.storage.base import read_record
from tests.helpers.reports.pages import HOSTILE, stands_alone
from tests.helpers.reports.reading_html import parse
from tests.helpers.reports.runs import publish, written
from tests.helpers.rounds.federation import ARN, RUN, Federation


def test_a_page_is_self_contained(played: Federation) -> None:
    body = written(played)
    page = parse(body)
    stands_alone(page)
    (style,) = re.findall("<style>(.*?)</style>", body, re.DOTALL)
    digest = base64.b64encode(hashlib.sha256(style.encode()).digest()).decode()
    policies = [
        given["content"] for tag, given in page.elements if given.get("http-equiv") == "Content-Security-Policy"
    ]
    assert policies == [f"default-src 'none'; style-src 'sha256-{digest}'; base-uri 'none'; form-action 'none'"]
    assert "http" not in style
    assert "prefers-color-scheme:dark" in style


def test_it_shows_the_result_of_the_run(played: Federation) -> None:
    text = parse(written(played)).text
    facts = read_facts(played.stores, RUN)
    assert facts.last is not None
    assert f"accuracy {100 * facts.last.metrics['accuracy']:.1f} %" in text
    assert "2 rounds of 2, 6 of 10 clients in each" in text
    assert "12 of" in text
    assert f"version 1 of toy ({facts.manifest_key})" in text
    assert str(facts.head_sha256) in text
    assert "edgetrain verify run-1" in text
    assert "--seed 5" in text
    assert "None: all updates were accepted." in text
    worst = facts.last.spread["accuracy"]
    assert worst.worst_client in text
    assert prices.DATE in text
    assert prices.REGION in text


def test_each_chart_has_its_name_its_words_and_its_table(played: Federation) -> None:
    page = parse(written(played))
    charts = [given for tag, given in page.elements if tag == "svg" and given.get("role") == "img"]
    assert len(charts) == 8
    assert page.tags()["title"] == page.tags()["desc"] + 1 == len(charts) + 1
    assert page.tags()["table"] >= 7
    assert page.values("scope").count("col") >= 30
    assert page.tags()["h1"] == page.tags()["main"] == 1


def test_what_was_refused_is_there_with_its_reason(world: Federation) -> None:
    world.start(rounds=1, min_clients=4)
    world.select()
    *others, odd = world.cohort()
    world.train(others)
    world.send(odd, b"no tensors")
    for tile in world.seal():
        world.aggregate(tile)
    world.close()
    world.evaluate()
    page = parse(written(world))
    stands_alone(page)
    facts = read_facts(world.stores, RUN)
    (refused,) = facts.refused
    assert f"{odd} {refused.error}" in page.text
    assert refused.message in page.text
    assert facts.participation[odd].refused == 1
    assert page.tags()["pattern"] == 2


def test_a_run_that_failed_has_its_report_with_the_round_it_failed_in(world: Federation) -> None:
    world.start(rounds=2)
    world.play(1)
    world.select(2)
    world.train(world.cohort(2)[:2], 2)
    fail_run(
        world.stores,
        FailRunRequest(execution_arn=ARN + RUN, input={"run_id": RUN}, error="QuorumNotReached", cause="too <few>"),
    )
    page = parse(written(world))
    stands_alone(page)
    assert "failed" in page.text
    assert "QuorumNotReached : too <few>" in page.text
    assert "Round 2 was started but not closed: of 6 clients, 2 have sent an update, and 0 were refused." in page.text


def test_a_run_that_failed_before_its_first_round_has_one_too(world: Federation) -> None:
    world.start()
    fail_run(world.stores, FailRunRequest(execution_arn=ARN + RUN, input={"run_id": RUN}, error="E", cause="why"))
    page = parse(written(world))
    stands_alone(page)
    assert "No round has been evaluated yet" in page.text
    assert "$0" in page.text


def test_no_input_becomes_markup(played: Federation) -> None:
    facts = hostile(read_facts(played.stores, RUN))
    clean = parse(report(read_facts(played.stores, RUN)))
    body = report(facts)
    page = parse(body)
    stands_alone(page)
    assert page.tags()["script"] == clean.tags()["script"] == 0
    assert page.text.count("<script>alert(1)</script>") >= 6
    assert "\u202e" not in body
    assert "\x00" not in body
    assert "\x1b" not in body
    stands_alone(parse(comparison([facts, replace(facts, record=facts.record.model_copy(update={"run_id": "b"}))])))


def hostile(facts: RunFacts) -> RunFacts:
    """Replace every name and text by markup, as a malicious user could."""
    refusal = Refusal.model_construct(run_id=HOSTILE, round=1, client=HOSTILE, error=HOSTILE, message=HOSTILE)
    first = facts.rounds[0]
    spread = {name: by_client.model_copy(update={"worst_client": HOSTILE}) for name, by_client in first.spread.items()}
    metrics = {**first.metrics, HOSTILE: 0.5}
    odd = replace(first, refused=(refusal,), spread=spread, metrics=metrics)
    return replace(
        facts,
        status="FAILED",
        error=HOSTILE,
        cause=HOSTILE,
        rounds=(odd, *facts.rounds[1:], replace(odd, number=3)),
        record=facts.record.model_copy(update={"run_id": HOSTILE, "task": HOSTILE, "code_version": HOSTILE}),
        spec=facts.spec.model_copy(update={"title": HOSTILE, "model": HOSTILE}),
        data=facts.data.model_copy(update={"source": {"kind": HOSTILE, HOSTILE: {HOSTILE: [HOSTILE]}}}),
        participation={**facts.participation, HOSTILE: next(iter(facts.participation.values()))},
        manifest_key=HOSTILE,
    )


def test_generated_data_are_called_so(played: Federation) -> None:
    facts = read_facts(played.stores, RUN)
    assert "generated" not in parse(report(facts)).text
    source = {"kind": "generated", "writers": 20, "seed": 3, "hold_out": {"share": 0.1}}
    made = replace(facts, data=facts.data.model_copy(update={"source": source}))
    text = parse(report(made)).text
    assert "generated data" in text
    assert f"{facts.record.dataset_id}: generated" in text
    assert "edgetrain data import --task toy --generate-writers 20 --seed 3 --test-share 0.1" in text
    assert "generated data" in parse(comparison([facts, replace(made)])).text


def test_a_page_is_the_same_every_time_and_written_once(played: Federation) -> None:
    body = written(played)
    assert report(read_facts(played.stores, RUN)) == body
    played.runs.objects[keys.run_report(RUN, RUN)] = [b"what stands"]
    assert written(played) == "what stands"


@pytest.mark.parametrize(
    ("name", "given"), [("other", {"run_id": RUN}), ("nobody", {"task": "toy"}), ("x", "nonsense")]
)
def test_an_execution_that_plays_no_run_writes_nothing(played: Federation, name: str, given: object) -> None:
    before = set(played.runs.objects)
    assert write_report(played.stores, WriteReportRequest(execution_arn=ARN + name, input=given)).key is None
    assert set(played.runs.objects) == before


def test_runs_next_to_each_other(played: Federation) -> None:
    facts = read_facts(played.stores, RUN)
    given = facts.record.input.model_copy(update={"seed": 6, "run_id": "run-2"})
    other = replace(facts, record=facts.record.model_copy(update={"run_id": "run-2", "input": given}))
    page = parse(comparison([facts, other]))
    stands_alone(page)
    assert "Comparison of 2 runs" in page.text
    assert "seed 5 6" in page.text
    assert "min_clients" not in page.text, "only what differs"
    assert page.values("stroke-dasharray"), "two lines are told apart by more than their colour"
    elsewhere = facts.data.test.model_copy(update={"sha256": "f" * 64})
    warned = parse(comparison([facts, replace(other, data=facts.data.model_copy(update={"test": elsewhere}))]))
    assert "The runs have different test sets" in warned.text
    assert "The runs have different test sets" not in page.text


@pytest.mark.parametrize("order", [1, -1])
def test_runs_with_different_lines_of_cost_are_compared_by_item(played: Federation, order: int) -> None:
    facts = read_facts(played.stores, RUN)
    on_arm = replace(facts.rounds[-1], architecture="arm64", client_seconds=90_000.0)
    record = facts.record.model_copy(update={"run_id": "resumed"})
    runs = [facts, replace(facts, record=record, rounds=(*facts.rounds[:-1], on_arm))][::order]
    text = parse(comparison(runs)).text
    lines = [{line.what: line.dollars for line in cost_of(run).lines} for run in runs]
    assert "Lambda, time of TrainClient on arm64" in lines[0].keys() ^ lines[1].keys()
    for item in lines[0] | lines[1]:
        assert " ".join([item, *(numbers.dollars(own.get(item, 0)) for own in lines)]) in text


def test_a_cost_is_the_sum_of_its_lines_and_each_shows_its_calculation(played: Federation) -> None:
    facts = read_facts(played.stores, RUN)
    cost = cost_of(facts)
    assert cost.dollars == pytest.approx(sum(line.dollars for line in cost.lines))
    lines = {line.what: line for line in cost.lines}
    # Calculated by hand: two rounds of six clients in six batches, with one tile each.
    assert lines["Lambda, requests"].amount == 3 + 4 * 2 + 12 + 2
    assert lines["Lambda, requests"].dollars == pytest.approx(25 * 0.2 / 1e6)
    assert lines["Step Functions, state transitions"].amount == 7 + 11 * 2 + 2 * 12 + 2
    assert lines["Step Functions, state transitions"].dollars == pytest.approx(55 * 0.025 / 1000)
    assert lines["S3, PUT requests"].amount == 7 + 12 + 2 * (5 + 1) + 2 * (1 + 1)
    assert lines["DynamoDB, writes"].amount == 12 + 2 * 2 + 4
    training = replace(facts, rounds=tuple(replace(round_, client_seconds=10.0) for round_ in facts.rounds))
    seconds = cost_of(training).lines[0]
    assert seconds.amount == pytest.approx(20 * 1769 / 1024)
    assert seconds.dollars == pytest.approx(20 * 1769 / 1024 * 0.0000166667)
    assert "20.00 s" in seconds.arithmetic


def test_a_private_run_shows_its_privacy_loss(world):
    world.start(rounds=2, privacy={"clip_norm": 0.5, "noise_multiplier": 1.0})
    for number in (1, 2):
        world.reserve(number)
        world.play(number)
    publish(world)
    page = written(world)
    epsilon = world.closed(2).privacy.epsilon
    known = world.closed(2).privacy.model.loss.cohort_epsilon
    assert known > epsilon
    assert f"After round 2 the model has epsilon {epsilon:.3g} at delta 1e-05 ({known:.3g} for those who know" in page
    assert 'href="#privacy"' in page
    manifest = read_record(world.stores.models, keys.model_file("toy", 1, keys.MANIFEST_FILE), Manifest)
    assert (manifest.lineage.epsilon, manifest.lineage.delta) == (epsilon, 1e-5)


def test_a_run_whose_rounds_drew_no_client_has_a_report(world):
    world.runs.put_once(keys.noise_seed(RUN), bytes([0]) * 32)  # with this seed, nobody is drawn
    world.start(rounds=1, clients_per_round=1, privacy={"clip_norm": 0.5, "noise_multiplier": 1.0})
    assert world.reserve() == 0
    world.select()
    world.seal()
    world.close()
    world.evaluate()
    publish(world)
    stands_alone(parse(written(world)))


@pytest.mark.parametrize(("rounds", "catches_up", "warns"), [(6, False, True), (5, False, False), (6, True, False)])
def test_the_report_warns_if_the_same_devices_are_always_late(rounds: int, catches_up: bool, warns: bool):
    tickets = TicketOutcomes()
    for number in range(rounds):
        is_late = not (catches_up and number % 2)
        accepted = () if is_late else (SimpleNamespace(client="slow"),)
        tickets.add(SimpleNamespace(tickets=4, lost=1, late=("slow",) * is_late, accepted=accepted))
    text = "".join(map(str, ticket_paragraphs(tickets)))
    assert f"browsers: {4 * rounds}. Lost, because their client failed, stopped or fell silent: {rounds}." in text
    assert ("counted in 0 of their next 5 rounds" in text, "hardly ever" in text) == (warns, warns)


def test_a_comparison_gives_a_trainer_no_setting_that_it_does_not_use(played: Federation) -> None:
    keras = read_facts(played.stores, RUN).record
    earlier = keras.model_copy(update={"run_id": "earlier", "trainer": "0" * 64})
    assert "trainer_settings" not in earlier.model_dump_json()
    own = earlier.model_copy(update={"run_id": "own", "trainer_settings": {"tunable": {"step": 0.5}}})
    found = differences([keras, own])
    assert (found["client.optimizer"], found["client.tunable.step"]) == ({RUN: "sgd"}, {"own": "0.5"})
    assert differences([earlier, own]) == {}
