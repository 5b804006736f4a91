"""What a schedule starts, spends, promotes and records. Each tick is delivered twice."""

from dataclasses import replace
from datetime import timedelta
from types import SimpleNamespace

import pytest

from edgetrain import keys
from edgetrain.aws import row_keys
from edgetrain.contracts import (
    CheckIn,
    DeviceRow,
    Lineage,
    Refusal,
    ScoredModel,
    TrainingInput,
    TrainingOutcome,
    TrainingRecord,
)
from edgetrain.contracts.schedules import Appointment
from edgetrain.contracts.sites.answers import REFUSALS, SiteOutcome, SiteResult
from edgetrain.errors import QuorumNotReached, TransientError
from edgetrain.server.comparison import measuring
from edgetrain.server.operations.run_schedules import run_schedules
from edgetrain.server.operations.schedules.services import CentralServices
from edgetrain.server.rounds.shared import require_quorum
from edgetrain.server.state.central.jobs import JobUsage
from edgetrain.server.state.current_task import read_index
from edgetrain.server.state.live_version import choose_base
from edgetrain.server.state.run_history import read_run_record
from edgetrain.server.validation.inputs import parse_input
from edgetrain.storage.base import write_record
from tests.helpers.fakes.federation import ARN
from tests.helpers.fakes.schedules import DAY, DEVICES, PLAN, SERVED_SPEC, Scheduled
from tests.helpers.fakes.stores import MemoryStore
from tests.helpers.rounds.federation import put_data, put_program

PRIVATE = {"rounds": 2, "privacy": {"epsilon": 0.1}}


@pytest.fixture
def cloud():
    return Scheduled()


def list_attention(cloud):
    return [row.is_alarming for row in cloud.monitoring.list_attention()]


def change_task(cloud):
    put_program(cloud.stores, f"p{len(cloud.versions) + 1}", made=SERVED_SPEC)


def test_it_trains_from_the_live_version_whenever_something_is_new(cloud):
    cloud.publish()
    cloud.set()
    assert cloud.tick(-DAY) is None
    first = cloud.tick(DAY).input
    assert (first["base_version"], cloud.running()[1]) == (1, first)
    assert (cloud.finish().outcome, cloud.devices.rollout("toy")) == ("promoted", None)
    assert [cloud.tick(DAY).outcome for _ in range(2)] == ["nothing_new"] * 2
    change_task(cloud)
    second = cloud.tick(DAY).input
    assert (second["base_version"], len(cloud.executions.known), list_attention(cloud)) == (3, 4, [])
    assert second["seed"] != first["seed"]


def test_a_run_that_has_taken_the_attempts_id_is_not_promoted(cloud):
    cloud.publish()
    cloud.set()
    arn = ARN + cloud.tick().id
    cloud.executions.known[arn] = replace(cloud.executions.known[arn], input='{"task": "toy", "seed": 7}')
    ended = cloud.tick()
    assert (ended.outcome, "somebody else has started it" in ended.why, cloud.served) == ("failed", True, 1)


def test_missed_times_give_one_attempt_and_a_time_during_it_is_skipped(cloud):
    cloud.set()
    assert cloud.tick(3.5 * DAY).due_at.startswith("2026-03-05T03:00")
    cloud.tick(DAY)
    cloud.finish()
    (entry,) = cloud.schedules.entries(cloud.now)
    assert [one.outcome for one in entry.attempts] == ["skipped", "promoted"]
    assert entry.schedule.next_at.startswith("2026-03-07T03:00")


def test_a_tick_with_an_outdated_row_changes_nothing(cloud, monkeypatch):
    cloud.set()
    due = cloud.schedules.read_unparsed()
    cloud.tick()
    training = cloud.schedules.read_unparsed()
    cloud.finish()
    before = cloud.schedules.entries(cloud.now)
    for rows in (due, training):
        with monkeypatch.context() as patch:
            patch.setattr(type(cloud.schedules), "read_unparsed", lambda *_, rows=rows: rows)
            run_schedules(cloud.edge, {}, cloud.now)
    assert (cloud.schedules.entries(cloud.now), len(cloud.executions.known)) == (before, 3)


def test_an_error_stops_no_other_task_and_is_tried_again(cloud):
    def fail(*_):
        raise TransientError("throttled")

    cloud.set()
    cloud.set(task="unbuilt")
    cloud.executions.on_start = fail
    with pytest.raises(TransientError):
        cloud.tick()
    cloud.executions.on_start = None
    assert "no training program" in cloud.schedules.attempts("unbuilt")[0].why
    assert cloud.finish().outcome == "promoted"


def test_a_run_gets_the_rest_of_the_month_and_the_next_month_goes_on(cloud):
    cloud.set()
    cloud.tick()
    assert cloud.finish(dollars=3).dollars == pytest.approx(3.0017, abs=0.0001), "with two evaluations"
    change_task(cloud)
    assert 1.996 < cloud.tick(DAY).input["budget_dollars"] < 1.997
    assert "after 6 of 10 rounds" in cloud.finish(dollars=1.8, done=6).why
    spent = cloud.tick(DAY)
    assert (spent.outcome, spent.dollars, list_attention(cloud)) == ("budget_spent", 0, [True])
    assert spent.why.startswith("$4.80 of this month's $5.00 are spent, and an attempt needs at least $0.30")
    assert 4.998 < cloud.tick(30 * DAY).input["budget_dollars"] < 4.999
    assert (cloud.finish().outcome, list_attention(cloud)) == ("promoted", [])


def test_epsilon_is_charged_for_failed_runs_and_never_renews(cloud):
    cloud.set(PRIVATE, total_epsilon=0.3)
    for _ in range(3):
        cloud.tick(DAY)
        cloud.start()
        failed = cloud.end("FAILED", "QuorumNotReached", "too few")
        assert (failed.outcome, failed.why, failed.epsilon, failed.dollars > 0) == ("failed", "too few", 0.1, True)
    cloud.schedules.delete(*cloud.schedules.schedules())
    cloud.set(PRIVATE, total_epsilon=0.3)
    assert cloud.tick(40 * DAY).why.startswith("epsilon 0.3 of 0.3 is spent")
    expiring = ["expires_at" in item for item in cloud.table.rows[row_keys.dynamo_attempts("toy")].values()]
    assert expiring == [False, False, False, True]


@pytest.mark.parametrize("has_started", [False, True])
@pytest.mark.parametrize(
    ("error", "outcome"), [("PrivacyBudgetSpent", "budget_spent"), ("SpendingUnconfirmed", "needs_person")]
)
def test_a_run_that_another_budget_refuses_spends_no_epsilon(cloud, has_started, error, outcome):
    cloud.set(PRIVATE, total_epsilon=1)
    cloud.tick()
    if has_started:
        cloud.start()
    refused = cloud.end("FAILED", error, "no room")
    assert (refused.outcome, refused.epsilon, list_attention(cloud)) == (outcome, 0, [True])


@pytest.mark.parametrize(
    ("code", "outcome"), [("budget", "budget_spent"), ("unconfirmed", "needs_person"), ("rate", "failed")]
)
def test_a_sites_spent_budget_is_told_from_other_refusals_whatever_their_wording(cloud, monkeypatch, code, outcome):
    monkeypatch.setitem(REFUSALS, code, "no more of that")
    error, message = SiteOutcome(site="north", result=SiteResult(refusal=code)).failure
    refusal = Refusal(run_id="any", round=1, client="north", error=error, message=message, kind="site")
    with pytest.raises(QuorumNotReached) as failure:
        require_quorum(0, [refusal], 1, 1)
    cloud.set(PRIVATE, total_epsilon=1)
    cloud.tick()
    cloud.start()
    assert cloud.end("FAILED", "QuorumNotReached", str(failure.value)).outcome == outcome


def test_the_same_data_get_another_attempt_once_the_version_that_beat_them_is_replaced(cloud):
    cloud.serve(cloud.publish().version)
    cloud.set(rollout=PLAN)
    cloud.tick()
    cloud.train()
    assert [cloud.measure(accuracy).outcome for accuracy in (0.5, 0.9)] == [None, "worse"]
    assert cloud.tick(DAY).outcome == "nothing_new"
    cloud.serve(1)
    cloud.tick(DAY)
    cloud.train()
    _, unjudged = (cloud.measure(0.9, examples=19) for _ in range(2))
    assert "Devices get it only by `edgetrain models rollout toy 4 --stages" in unjudged.why


def test_attention_ends_when_a_person_has_promoted_the_version(cloud):
    cloud.set()
    cloud.tick()
    version = cloud.finish(model=keys.TRAINER_FILE).version
    assert list_attention(cloud) == [True]
    cloud.serve(version)
    cloud.tick()
    assert list_attention(cloud) == []


def test_the_same_devices_measure_both_versions_before_the_roll_out(cloud):
    cloud.set(DEVICES, rollout=PLAN)
    assert cloud.tick().input["device_metrics"], "they must not train on their test examples"
    name = cloud.train().id
    assert cloud.running()[1]["base_version"] == 2
    cloud.measure(0.9)
    assert cloud.running()[1].items() >= {"base_version": 1, "same_devices_as": f"{name}-new"}.items()
    cloud.measure(0.9)
    assert cloud.tick(DAY).why == "the roll-out of version 2 has not passed all its stages"
    cloud.pass_stages()
    assert cloud.promotions.inputs[ARN + name]["before"] == cloud.models.get(keys.served_pointer("toy")).decode()
    cloud.promote()
    done = cloud.schedules.attempts("toy")[-1]
    rollout = cloud.devices.rollout("toy")
    assert (done.outcome, done.rollout, rollout.ordered.version, rollout.stages.plan) == ("promoted", 1, 2, PLAN)
    assert 0.011 < done.dollars < 0.012


@pytest.mark.parametrize(
    ("results", "outcome", "words"),
    [
        ([(0.89, {}), (0.9, {})], "worse", "accuracy is 0.8900, compared with 0.9000 for version 1: worse"),
        ([(0.9, {"examples": 19}), (0.5, {"examples": 19})], "needs_person", "19 examples"),
        ([(0.9, {}), (0.5, {"devices": ("a",)})] * 2, "needs_person", "different devices"),
        ([(0.9, {}), (0.5, {"examples": 99})] * 2, "needs_person", "different examples"),
        ([(0.9, {}), (0.5, {"devices": ("a",)}), (0.4, {}), (0.5, {})], "worse", "0.4000"),
    ],
)
def test_only_a_fair_comparison_promotes(cloud, results, outcome, words):
    cloud.set(DEVICES, rollout=PLAN)
    cloud.tick()
    cloud.train()
    *_, last = (cloud.measure(accuracy, **fields) for accuracy, fields in results)
    assert (last.outcome, cloud.promotions.known, cloud.devices.rollout("toy")) == (outcome, {}, None)
    assert words in last.why


@pytest.mark.parametrize(
    ("is_forecast", "later", "is_fair"),
    [(True, 202, True), (True, 203, False), (True, 199, False), (False, 202, False)],
)
def test_only_the_test_set_of_a_forecast_may_grow_a_little(cloud, monkeypatch, is_forecast, later, is_fair):
    monkeypatch.setattr(measuring, "is_forecast", lambda _: is_forecast)
    cloud.set(DEVICES, rollout=PLAN)
    cloud.tick()
    cloud.train()
    cloud.measure(0.9, examples=200)
    assert cloud.measure(0.8, examples=later).outcome == ("in_stages" if is_fair else None)


def test_no_version_is_measured_twice_under_masks(cloud):
    cloud.set({"cohort": {"lambda": 0, "device": 5}})
    cloud.tick()
    name = cloud.train().id
    record = read_run_record(cloud.runs, name)
    masked = record.model_copy(update={"input": parse_input(cloud.tick().input | {"secure_aggregation": True})})
    cloud.measure(0.9)
    cloud.runs.put(keys.run_record(name), masked.model_dump_json().encode())
    last = cloud.measure(0.5, devices=("a",))
    assert (last.outcome, last.evaluations) == ("needs_person", (f"{name}-new", f"{name}-live"))


def test_a_version_on_devices_is_not_replaced_after_a_comparison_with_an_older_one(cloud):
    cloud.rollouts.roll_out(cloud.publish(), 100)
    cloud.set(rollout=PLAN)
    assert (cloud.tick().outcome, cloud.executions.known) == ("needs_person", {})
    assert "models promote toy --version 2" in cloud.tick().why
    cloud.serve(2)
    assert cloud.tick(DAY).input["base_version"] == 2


def test_a_version_that_is_only_rolled_out_is_compared_too(cloud):
    cloud.rollouts.roll_out(cloud.versions[0], 100)
    cloud.models.delete([*cloud.models.versions(keys.served_pointer("toy"))])
    cloud.set()
    assert cloud.tick().input.items() >= {"promote": False, "base_version": 1}.items()
    cloud.train()
    assert [cloud.measure(accuracy).outcome for accuracy in (0.5, 0.9)] == [None, "worse"]


@pytest.mark.parametrize("is_first", [False, True])
def test_only_a_first_version_goes_live_if_sites_share_no_metrics(cloud, is_first):
    if is_first:
        cloud.models.delete([*cloud.models.versions(keys.served_pointer("toy"))])
    cloud.join("north")
    cloud.set({"sites": ["north"]})
    cloud.tick()
    cloud.train()
    _, last = (cloud.end("FAILED", "QuorumNotReached", "no site shares metrics") for _ in range(2))
    assert (last.phase, last.outcome) == (("promoting", None) if is_first else ("ended", "needs_person"))
    assert "no site shares metrics" in last.why


def test_what_a_person_releases_meanwhile_stays(cloud):
    cloud.set(DEVICES, rollout=PLAN)
    cloud.tick()
    cloud.train()
    cloud.measure(0.9)
    cloud.serve(cloud.publish().version)
    assert (cloud.measure(0.5).outcome, cloud.promotions.known) == ("skipped", {})
    cloud.set(rollout=PLAN)
    cloud.tick(DAY + timedelta(minutes=1))
    cloud.rollouts.roll_out(cloud.versions[0], 100)
    assert (cloud.finish().outcome, cloud.devices.rollout("toy").ordered.version, cloud.served) == (
        "needs_person",
        1,
        3,
    )


def test_a_roll_out_that_comes_just_before_the_schedules_own_stays(cloud):
    def overtake(*arguments, **options):
        cloud.rollouts.roll_out(cloud.versions[0], 100)
        return cloud.rollouts.roll_out(*arguments, **options)

    cloud.edge = replace(cloud.edge, roll_out=overtake)
    cloud.set(rollout=PLAN)
    cloud.tick(DAY + timedelta(minutes=1))
    cloud.finish()
    ended = cloud.tick()
    assert (ended.outcome, cloud.devices.rollout("toy").ordered.version) == ("needs_person", 1)


def test_a_row_alone_gets_nothing_signed(cloud):
    cloud.set()
    cloud.schedules.replace(*cloud.schedules.schedules(), rollout=PLAN)
    cloud.tick()
    assert (cloud.finish().outcome, cloud.devices.rollout("toy")) == ("failed", None)


def test_a_trainers_version_is_compared_and_left_to_a_person(cloud):
    cloud.set(DEVICES)
    cloud.tick()
    cloud.train(model=keys.TRAINER_FILE)
    cloud.measure(0.9)
    last = cloud.measure(0.5)
    assert (last.outcome, "no worse" in last.why, "promote FILE.py --version 2" in last.why) == (
        "needs_person",
        True,
        True,
    )


def test_devices_say_whether_their_data_are_new_and_are_told_when_to_wake(cloud):
    def check_in(client, changed_at):
        row = CheckIn.model_construct(client=client, seen_at=cloud.now.timestamp() + 60, data_changed_at=changed_at)
        cloud.tickets.check_ins["toy", client] = row

    cloud.set(DEVICES | {"device_metrics": False})
    for client, changed_at, is_new in (
        ("a", 5, True),
        ("a", 5, False),
        ("a", 6, True),
        ("b", None, True),
        ("b", None, True),
    ):
        check_in(client, changed_at)
        assert cloud.tick(DAY).outcome == (None if is_new else "nothing_new")
        if is_new:
            cloud.finish()
        (awake,) = cloud.rows.all(row_keys.DYNAMO_APPOINTMENTS, Appointment)
        assert awake.begins_at == (cloud.now + DAY).timestamp() - 120


@pytest.mark.parametrize("clients", [{}, DEVICES, {"sites": ["north", "south"]}])
def test_a_private_version_is_not_measured_on_clients_examples(cloud, clients):
    put_data(cloud.stores, 4, {"generated": 1})
    cloud.join("north")
    cloud.join("south")
    cloud.set(PRIVATE | clients, total_epsilon=1)
    cloud.tick()
    assert cloud.train().outcome == "needs_person"
    cloud.serve(cloud.publish(epsilon=1).version)
    cloud.set({"rounds": 0, **clients}, purpose="evaluate")
    assert "version 3 is private" in cloud.tick().why
    assert len(cloud.executions.known) == 1


@pytest.mark.parametrize(("accuracy", "phase", "outcome"), [(0.86, "promoting", None), (0.85, "ended", "needs_person")])
def test_sites_with_budgets_measure_once_more_and_their_noise_counts(cloud, accuracy, phase, outcome):
    cloud.data.delete([*cloud.data.versions(keys.dataset_pointer("toy"))])
    cloud.join("north", {"tasks": {"toy": {"metrics_noise": 5}}, "budget": {"epsilon": 8, "delta": 1e-5}})
    cloud.set({"sites": ["north"], "rounds": 2, "example_privacy": {"epsilon": 1}}, total_epsilon=3)
    begun = cloud.tick()
    assert "budget_dollars" not in begun.input, "the site's budget is checked for all rounds"
    cloud.report(begun.id, accuracy, round=2, deviation=0.02, examples=103)
    assert cloud.train().evaluations == (f"{begun.id}-live",)
    last = cloud.measure(0.8, deviation=0.02)
    assert (last.phase, last.outcome) == (phase, outcome)


def test_a_schedule_without_rounds_follows_the_live_version(cloud):
    cloud.set({"rounds": 0, "base_version": "live"}, purpose="evaluate")
    for version in (1, 2):
        assert cloud.tick(DAY).input["base_version"] == version
        assert cloud.measure(0.5).why == "accuracy is 0.5000 on 100 examples"
        cloud.serve(cloud.publish().version)


def test_a_removed_schedule_is_charged_and_promotes_nothing(cloud):
    cloud.set(DEVICES)
    cloud.tick()
    cloud.schedules.replace(*cloud.schedules.schedules(), is_removed=True)
    cloud.train(dollars=2)
    (attempt,) = cloud.schedules.attempts("toy")
    assert (attempt.outcome, round(attempt.dollars), len(cloud.executions.known)) == ("skipped", 2, 1)
    assert cloud.table.rows[row_keys.DYNAMO_SCHEDULES] == cloud.table.rows[row_keys.DYNAMO_APPOINTMENTS] == {}


@pytest.mark.parametrize(("given", "base"), [({}, None), ({"base_version": "live"}, 1), ({"base_version": 7}, 7)])
def test_a_learner_starts_anew_unless_a_version_is_named(cloud, given, base):
    spec = SimpleNamespace(learner=SimpleNamespace(name="trees"))
    assert choose_base(cloud.models, {"task": "toy", **given}, 1, None, spec)[0].get("base_version") == base


@pytest.fixture
def central(cloud):
    usage = JobUsage(instance_type="ml.m5.xlarge", instances=1, seconds=5400, billed_seconds=5400)
    return CentralServices(cloud, SimpleNamespace(usage=lambda _: usage), "ml.m5.xlarge")


def test_a_central_job_gets_the_time_that_is_left_and_the_other_function_rolls_out(cloud, central):
    cloud.set(architecture="central", monthly_dollars=0.46, rollout=PLAN)
    assert cloud.tick() is None
    name = cloud.tick(services=central).id
    given = cloud.running()[1]
    training = TrainingInput(**given)
    assert training.margin == 0
    assert given.pop("release_terms").items() >= {"live_version": 1, "has_stages": True}.items()
    assert given == {"task": "toy", "base_version": 1, "max_seconds": 2 * 3600 - 1800}
    texts = dict.fromkeys(("task", "dataset_id", "job_name", "execution_arn", "created_at", "code_version"), "toy")
    texts["dataset_id"] = read_index(cloud.data, "toy").dataset_id
    scores = {
        "metrics": {"accuracy": 0.9},
        "live_version": 1,
        "live_metrics": {},
        "is_good_enough": True,
        "why": "no worse",
    }
    for file, record in {
        keys.TRAINING_FILE: TrainingRecord(training_id=name, input=training, **texts),
        keys.SCORED_FILE: ScoredModel(training_id=name, **scores),
        keys.OUTCOME_FILE: TrainingOutcome(training_id=name, status="REJECTED", version=2, why="", ended_at=""),
    }.items():
        write_record(cloud.runs, keys.training_file(name, file), record)
    cloud.publish()
    assert cloud.end().phase == "training"
    assert cloud.tick(services=central).phase == "rolling_out"
    done = cloud.tick()
    assert (done.outcome, done.rollout, done.dollars) == ("in_stages", 1, pytest.approx(1.5 * 0.23))
    cloud.pass_stages()
    assert cloud.promote().outcome == "promoted"
    change_task(cloud)
    assert cloud.tick(DAY, central).outcome == "budget_spent"


def test_a_central_schedule_asks_for_new_feedback_at_each_time(cloud, central):
    cloud.set({"min_feedback": 50}, architecture="central")
    for _ in range(2):
        cloud.tick(DAY, central)
        assert cloud.running()[1]["min_feedback"] == 50
        cloud.end()
        cloud.tick(services=central)
    ended = [(one.outcome, one.why) for one in cloud.schedules.attempts("toy")]
    assert ended == [("nothing_new", "the number of new accepted images is below 50")] * 2


def test_a_repeated_problem_keeps_its_start_and_hides_no_newer_one(cloud):
    def fail(after, cause):
        cloud.tick(after)
        cloud.end("FAILED", "QuorumNotReached", cause)
        return cloud.monitoring.list_attention()[0]

    cloud.set()
    first = fail(DAY, "too few trained")
    assert fail(DAY, "too few trained").since == first.since
    cloud.set({"rounds": 0}, purpose="evaluate")
    both = fail(DAY / 2, "none measured")
    assert both.since > first.since
    assert both.summary.index("none measured") < both.summary.index("too few trained")


@pytest.mark.parametrize("given", [{}, DEVICES, {"sites": ["north", "south"]}])
def test_small_losses_add_up_to_a_question_and_a_persons_promotion_answers_it(cloud, given):
    def retrain(accuracy):
        change_task(cloud)
        cloud.tick(DAY)
        return cloud.finish(accuracy)

    cloud.join("north")
    cloud.join("south")
    cloud.set(given)
    *_, held = attempts = [retrain(accuracy) for accuracy in (0.95, 0.85, 0.75, 0.65)]
    assert [one.outcome for one in attempts] == ["promoted"] * 3 + ["needs_person"]
    assert "accuracy of 65.0 % is clearly worse than the 85.0 % that earlier versions had" in held.why
    cloud.serve(held.version)
    assert retrain(0.64).outcome == "promoted"


def test_each_attempt_of_a_task_without_an_import_counts_its_devices(cloud):
    def join(name):
        cloud.devices.add_device(DeviceRow(device=name, name=name, public_key="key", enrolled_at="today"))
        row = CheckIn(client=name, kind="device", availability={"examples": 9}, seen_at=cloud.now.timestamp())
        cloud.rows.put(row_keys.dynamo_check_ins("toy"), name, row)

    cloud.data = MemoryStore()
    cloud.set(counts_devices=True)
    join("north")
    assert cloud.tick().input["cohort"] == {"device": 1}
    cloud.end("FAILED", "QuorumNotReached", "nobody came")
    join("south")
    assert (cloud.tick(DAY).input["cohort"], cloud.row.has_devices) == ({"device": 2}, True)


def test_a_version_without_a_device_waits_and_is_trained_again_with_it(cloud):
    cloud.tickets.check_ins["toy", "a"] = CheckIn.model_construct(client="a", data_changed_at=1)
    cloud.set({"cohort": {"lambda": 0, "device": 3}})
    cloud.tick()
    cloud.finish(clients=3)
    change_task(cloud)
    cloud.tick(DAY)
    held = cloud.finish(clients=2, missing=("west",))
    assert (held.outcome, cloud.served) == ("needs_person", 2)
    assert "2 of 3 devices; device west was missing" in held.why
    assert "Bring west back, and train again with `edgetrain schedule toy --now`. To promote it" in held.why
    cloud.tick(DAY)
    assert (cloud.finish(clients=3).outcome, list_attention(cloud)) == ("promoted", [])


@pytest.mark.parametrize("hidden_by", [None, "masks", "private version"])
def test_the_site_whose_labels_disagree_is_named_unless_its_result_is_secret(cloud, hidden_by):
    sites = {"north": 0.9, "south": 0.2, "west": 0.85}
    for site in sites:
        cloud.join(site)
    cloud.serve(cloud.publish(metrics={"accuracy": 0.9}).version)
    cloud.set({"sites": [*sites]})
    cloud.tick()
    name = cloud.train(accuracy=0.7).id
    cloud.measure(0.7)
    clients = [{"client": site, "examples": 40, "metrics": {"accuracy": value}} for site, value in sites.items()]
    cloud.report(cloud.start(), 0.65, clients=clients)
    if hidden_by == "masks":
        record = read_run_record(cloud.runs, name)
        masked = record.model_copy(update={"input": record.input.model_copy(update={"secure_aggregation": True})})
        cloud.runs.put(keys.run_record(name), masked.model_dump_json().encode())
    elif hidden_by:
        private = cloud.versions[1].model_copy(update={"lineage": Lineage(epsilon=1)})
        cloud.models.put(keys.model_file("toy", 2, keys.MANIFEST_FILE), private.model_dump_json().encode())
    held = cloud.end()
    assert (held.outcome, [site for site in sites if site in held.why]) == (
        "needs_person",
        [] if hidden_by else ["south"],
    )
