"""`edgetrain schedule` checks a schedule when it is set, and shows what became of it."""

from dataclasses import replace
from datetime import UTC, datetime

import pytest

from edgetrain import keys
from edgetrain.cloud.connection import Connection
from edgetrain.deployment.naming import FORMAT_OUTPUTS
from edgetrain.deployment.restored_copies import STAMP_TIME, warn_if_restored
from edgetrain.migrations.deployment.catalogue import FORMAT
from edgetrain.operating.schedules import acting, setting
from edgetrain.server.operations.run_schedules import run_schedules
from edgetrain.server.state.schedule_changes import pause_schedule
from edgetrain.server.state.schedules import is_rollout_allowed
from tests.helpers.fakes.schedules import PLAN, Scheduled

WEEKLY = "toy --every 7d --monthly-dollars 5"
OUTPUTS = {"RunSchedulesFunction": "a", "RunCentralSchedulesFunction": "b", "SchedulesRollOut": "yes"}
OUTPUTS |= {"TrainingInstanceType": "ml.m5.xlarge", "StateMachineArn": "c", "CentralTrainingArn": "d"}
OUTPUTS |= dict.fromkeys(FORMAT_OUTPUTS.values(), str(FORMAT))


@pytest.fixture
def cloud(federation, monkeypatch):
    cloud = Scheduled()
    cloud.now = datetime.now(UTC)
    names = ("data", "runs", "models", "state_table", "tickets", "executions", "sites", "devices")
    made = replace(federation, **{name: getattr(cloud, name) for name in names})
    monkeypatch.setattr("edgetrain.cloud.federation.connect", lambda _: made)
    monkeypatch.setattr("edgetrain.cloud.connection.Connection.client", lambda *_: cloud.table)
    monkeypatch.setattr(acting, "StepFunctionsExecutions", lambda *_: cloud.executions)
    monkeypatch.setattr(acting, "invoke_tick", lambda _, __, event: run_schedules(cloud.edge, event, cloud.now))
    monkeypatch.setattr(setting, "prepare_job", lambda _, task, __: task)
    for module in (acting, setting):
        monkeypatch.setattr(module, "read_outputs", lambda _: OUTPUTS)
    return cloud


@pytest.fixture
def schedule(edgetrain_, cloud):
    return lambda line="": edgetrain_("schedule", *line.split())


@pytest.mark.parametrize(
    ("line", "words"),
    [
        ("toy --every 7d", "needs --every and --monthly-dollars"),
        ("toy --now --seed 0", "--seed sets a whole schedule"),
        ("toy --now --no-secure-aggregation", "sets a whole schedule"),
        ("toy --now", "has no schedule"),
        ("--now", "the task is missing"),
        (f"{WEEKLY} --remove", "--remove and --every"),
        ("toy --every 5s --monthly-dollars 5", "expected 1min to 366d"),
        (f"{WEEKLY} --at 24:00", "--at is '24:00'"),
        ("toy --every 7d --monthly-dollars nan", "--monthly-dollars is nan"),
        (f"{WEEKLY} --run-id one", "each attempt gets its own"),
        (f"{WEEKLY} --clients-per-round 5", "expected at most 4"),
        (f"{WEEKLY} --rounds 0 --stages 100", "trains no version"),
        (f"{WEEKLY} --rounds 0 --base-version 1 --promote", "only measures the version"),
        (f"{WEEKLY} --total-epsilon 1", "limits private runs"),
        (f"{WEEKLY} --epsilon 2", "expected a --total-epsilon"),
        (f"{WEEKLY} --epsilon 2 --total-epsilon 1", "expected a --total-epsilon"),
        (f"{WEEKLY} --noise-multiplier 2 --total-epsilon 1", "in place of a noise multiplier"),
        (f"{WEEKLY} --min-feedback 5", "add --central"),
        (f"{WEEKLY} --central --budget 3", "--budget is for federated runs"),
        ("toy --every 7d --central --monthly-dollars 0.1", "more than 0.119"),
    ],
)
def test_a_schedule_that_could_not_work_is_refused(schedule, cloud, line, words):
    assert words in schedule(line).sentence
    assert cloud.schedules.schedules() == []


def test_stages_need_a_function_that_may_sign(schedule, monkeypatch):
    monkeypatch.setitem(OUTPUTS, "SchedulesRollOut", "no")
    assert "api_rollouts=no" in schedule(f"{WEEKLY} --stages 100").sentence


def test_an_attempt_now_is_shown_and_moves_no_regular_time(schedule, cloud, monkeypatch):
    monkeypatch.setattr(acting.time, "sleep", lambda _: cloud.finish(dollars=2))
    assert "03:00 UTC" in schedule(f"{WEEKLY} --at 3:00").stdout
    assert schedule(f"{WEEKLY} --stages 10,100 --now").stdout == (
        "toy: in stages (version 2): accuracy is 0.9000, compared with 0.8000 for version 1: no worse. Both were "
        "measured on the imported test set, with 100 examples. It goes live after the last stage of its roll-out.\n"
    )
    schedule(f"{WEEKLY} --stages 10,100")
    cloud.pass_stages()
    cloud.promote()
    shown = schedule().stdout
    assert "03:00 UTC, and rolls out with --stages 10,100 --wait 1d.\nSpent: $2.00 of $5.00 this month." in shown
    assert "promoted (version 2)" in shown


def test_a_new_time_replaces_that_of_an_existing_schedule(schedule):
    schedule(f"{WEEKLY} --at 3:00")
    assert "05:30 UTC" in schedule(f"{WEEKLY} --at 5:30").stdout


@pytest.mark.parametrize("option", ["--yes", "--promote"])
def test_measuring_the_live_version_takes_the_harmless_options_of_release_0_7(schedule, cloud, option):
    (entry,) = schedule(f"{WEEKLY} --rounds 0 {option} --json").document["schedules"]
    assert entry["schedule"]["purpose"] == "evaluate"
    assert entry["schedule"]["input"] == {"task": "toy", "rounds": 0, "base_version": "live"}


def test_retraining_keeps_the_consent_to_another_interface(schedule, cloud):
    (entry,) = schedule(f"{WEEKLY} --yes --json").document["schedules"]
    assert entry["schedule"]["input"]["accept_interface_change"] is True


def test_removing_stops_the_run_and_leaves_the_other_schedule(schedule, cloud):
    schedule(f"{WEEKLY} --rounds 0")
    schedule(f"{WEEKLY} --stages 100")
    cloud.set()
    cloud.tick()
    (left,) = schedule("toy --remove --json").document["schedules"]
    assert left["schedule"]["input"] == {"task": "toy", "rounds": 0, "base_version": "live"}
    assert [one.status for one in cloud.executions.known.values()] == ["ABORTED"]
    assert [one.outcome for one in cloud.schedules.attempts("toy")] == ["skipped"]
    assert (cloud.monitoring.list_attention(), cloud.models.get(keys.allowed_rollout("toy"))) == ([], b"null")


def test_a_schedule_cannot_force_its_measurements(schedule, tmp_path):
    (file := tmp_path / "input.json").write_text('{"task": "toy", "force": true}')
    assert "never ends a version's epsilon" in schedule(f"{WEEKLY} --rounds 0 --base-version 1 --input {file}").sentence


@pytest.mark.parametrize("line", ["toy --now", "toy --every 1d --monthly-dollars 5"])
def test_a_restore_pauses_it_until_it_is_run_or_set_again(schedule, cloud, monkeypatch, tmp_path, line):
    def start():
        warn_if_restored(tmp_path, lambda: acting.pause_schedules(Connection.embedded("http://127.0.0.1:1")))

    monkeypatch.setitem(OUTPUTS, "LedgerTable", "table")
    monkeypatch.setattr(acting.time, "sleep", lambda _: cloud.finish())
    cloud.set()
    (tmp_path / STAMP_TIME).write_text("0")
    start()
    assert (cloud.tick(), cloud.executions.known) == (None, {})
    assert "paused after a restore" in schedule().stdout
    assert "paused after a restore" in cloud.monitoring.list_attention()[0].summary
    assert schedule(line).code == 0
    start()
    assert cloud.tick() is not None
    assert "paused" not in schedule().stdout


@pytest.mark.parametrize("line", ["toy --now", WEEKLY])
def test_a_halt_pauses_it_until_it_is_run_or_set_again(schedule, cloud, line):
    cloud.set(rollout=PLAN)
    cloud.tick()
    cloud.finish()
    cloud.halt()
    assert "has just been paused" in schedule("toy --now").sentence
    assert "paused, because the roll-out of version 2 has halted: its answers differ. To resume" in schedule().stdout
    assert schedule(line).code == 0
    cloud.tick()
    assert (cloud.row.is_paused, cloud.monitoring.list_attention()) == (False, [])


def test_removing_it_during_stages_leaves_the_promotion_to_the_user(schedule, cloud):
    cloud.set(rollout=PLAN)
    cloud.tick()
    cloud.finish()
    assert "models promote toy --version 2" in schedule("toy --remove").stderr


def test_a_schedule_is_paused_and_resumed(schedule, cloud):
    schedule(WEEKLY)
    before = cloud.row
    assert "paused by an operator" in schedule("toy --pause").stdout
    assert cloud.row.is_paused
    assert "--pause and --resume" in schedule("toy --pause --resume").sentence
    assert "only measures" in schedule("toy --resume --rounds 0").sentence
    schedule("toy --resume")
    assert cloud.row == before


def test_setting_it_again_keeps_an_operators_pause_and_the_time_of_day(schedule, cloud):
    schedule(f"{WEEKLY} --at 03:00")
    schedule("toy --pause")
    assert "stays paused by an operator" in schedule("toy --every 3d --monthly-dollars 9").stderr
    assert (cloud.row.is_paused, cloud.row.monthly_dollars, cloud.row.next_at[11:19]) == (True, 9, "03:00:00")


def test_setting_it_again_says_that_it_ends_the_pause_after_a_restore(schedule, cloud):
    schedule(WEEKLY)
    cloud.schedules.set_paused(cloud.row, cloud.now)
    assert "has ended that pause" in " ".join(schedule(WEEKLY).stderr.split())


def test_it_does_not_replace_a_schedule_that_has_changed_during_its_checks(schedule, cloud, monkeypatch):
    schedule(f"{WEEKLY} --stages 10,100 --without-counts")
    monkeypatch.setattr(
        setting, "check_reachable", lambda *_, **__: pause_schedule(cloud.schedules, "toy", "retrain", cloud.now)
    )
    assert "it is now paused by an operator" in schedule("toy --every 3d --monthly-dollars 9").sentence
    assert (cloud.row.monthly_dollars, is_rollout_allowed(cloud.models, "toy", cloud.row.rollout)) == (5, True)
