"""The rules that turn the facts about a task into its condition, its needs and its next step."""

from dataclasses import replace

import pytest

from edgetrain.contracts.devices import StagePlan, Stages
from edgetrain.contracts.drift import Attention
from edgetrain.contracts.schedules import Attempt
from edgetrain.contracts.verdicts import Comparison
from edgetrain.contracts.waiting import WaitReason
from edgetrain.server.api.task_state.facts import Abilities, Rights
from edgetrain.server.api.task_state.messages import Gap, Work
from tests.helpers.fakes.task_facts import (
    OPERATOR,
    TIME,
    offer,
    state_of,
    with_clients,
    with_run,
    with_schedule,
    with_versions,
)

STAGES = Stages(plan=StagePlan(percents=(10, 100), wait_seconds=60), index=0, began_at=TIME)
SETTLED = with_versions(2, 2, offer(2))
ATTEMPT = Attempt(id="a", task="pumps", architecture="federated", due_at=TIME, phase="comparing", input={}, version=3)
OPERATORS_PAUSE = with_schedule(is_paused=True, is_paused_by_operator=True)
OWN_PAUSE = with_schedule(is_paused=True, pause_reason="version 2 was rolled back.")
GAP = {"gaps": (Gap(source="devices", sentence="Devices cannot be shown."),)}


def with_work(kind):
    return {"other_work": (Work(kind=kind, id="w", name="It", started_at=TIME, sentence="So.", version=1),)}


def compared(**fields):
    return Comparison(version=2, other_version=1, summary="So.", **fields)


@pytest.mark.parametrize(
    ("facts", "condition", "step", "version"),
    [
        (with_clients(0), "no_clients", "add_devices", None),
        (with_clients(3, suspended=3), "suspended", "restore_devices", None),
        (with_clients(3, suspended=2), "ready_to_train", "train", None),
        ({"clients": None}, "no_model", "show_runs", None),
        (with_run("RUNNING") | with_versions(1), "running", "follow_run", None),
        (with_work("training"), "running", "follow_training", None),
        (with_work("promotion") | with_versions(1), "running", "follow_promotion", 1),
        (with_schedule(current=ATTEMPT) | with_versions(3, 2), "running", "follow_attempt", None),
        (with_run("FAILED"), "needs_attention", "solve_problem", None),
        (with_run("SUCCEEDED") | with_versions(1), "not_promoted", "roll_out", 1),
        (with_versions(1) | with_clients(3, 20), "not_promoted", "promote", 1),
        (with_versions(1) | with_clients(0), "not_promoted", "promote", 1),
        (with_versions(2, None, offer(1)) | with_clients(3, 20), "rolled_out", "roll_out", 2),
        (with_versions(2, None, offer(2, percent=34)), "needs_attention", "extend_rollout", 2),
        (with_versions(2, 1, offer(2, percent=34)), "needs_attention", "extend_rollout", 2),
        (with_versions(2, 2, offer(2, percent=10, chosen=0)), "needs_attention", "extend_rollout", 2),
        (with_versions(2, 1, offer(2)), "live", "promote", 2),
        (with_versions(2, 1, offer(1), comparison=compared(is_worse=True)), "live", "train_again", None),
        (with_versions(2, None, offer(1), rolled_back=2), "rolled_out", "train_again", None),
        (with_versions(2, 2, offer(1), rolled_back=2), "needs_attention", "train_again", None),
        (with_versions(2, None, offer(2)), "rolled_out", "set_schedule", None),
        (with_versions(2, None, offer(2)) | with_schedule(), "rolled_out", "show_devices", None),
        (with_versions(1, warning="It is poor."), "needs_attention", "train_again", None),
        (with_versions(2, 2, offer(1)), "live", "roll_out", 2),
        (with_versions(2, 1, offer(2, percent=10, stages=STAGES)), "live", "follow_rollout", 2),
        (with_versions(2, 2, offer(2, state="HALTED")), "needs_attention", "solve_problem", 2),
        (with_versions(3, 2, offer(2, state="HALTED")), "needs_attention", "promote", 3),
        (SETTLED, "live", "set_schedule", None),
        (SETTLED | OPERATORS_PAUSE, "needs_attention", "resume_schedule", None),
        (SETTLED | OWN_PAUSE, "needs_attention", "solve_problem", None),
        (SETTLED | with_schedule(), "live", "try_model", 2),
        (with_versions(1, 1) | with_clients(0, 20), "live", "try_model", 1),
        (with_versions(1, 1) | with_clients(0) | GAP, "unknown", "unknown", None),
        (with_run("FAILED") | GAP, "needs_attention", "solve_problem", None),
    ],
)
def test_the_condition_and_the_next_step(facts, condition, step, version):
    state = state_of(facts)
    assert (state.condition, state.next_step.code, state.next_step.subject.version) == (condition, step, version)


@pytest.mark.parametrize(
    ("facts", "offered", "rejected"),
    [
        (with_versions(7, None, offer(1), rolled_back=7), (1, 100), (7, "rolled_back")),
        (with_versions(7, None, offer(1)), (1, 100), None),
        (with_versions(7, None, offer(7, percent=30)), (7, 30), None),
        (with_versions(7, None, offer(7, percent=30, chosen=0)), (6, 100), None),
        (with_versions(7, None, offer(7, percent=30, state="HALTED")), (6, 100), (7, "halted")),
        (with_versions(1, None, offer(1, state="HALTED")), None, (1, "halted")),
        (with_versions(7), None, None),
    ],
)
def test_the_offered_version_is_what_devices_are_told_to_run(facts, offered, rejected):
    state = state_of(facts)
    assert (state.offered and (state.offered.version, state.offered.percent)) == offered
    assert (state.rejected and (state.rejected.version, state.rejected.how)) == rejected


def test_a_fleet_compares_a_version_with_the_one_on_its_devices_before_it_rolls_it_out():
    def steps(abilities=Abilities(can_roll_out=True, has_endpoints=True), **found):  # noqa: B008
        state = state_of(with_versions(2, None, offer(1), comparison=compared(**found)), abilities=abilities)
        return [step.code for step in (state.next_step, state.step_without_comparison) if step]

    assert steps() == ["compare", "roll_out"]
    assert steps(is_worse=True) == ["compare", "train_again"]
    assert steps(is_same_data=True) == ["roll_out"]
    assert steps(is_same_data=True, is_worse=True) == ["train_again"]
    assert steps(Abilities(can_roll_out=False, has_endpoints=True)) == ["promote"]


def test_no_step_is_offered_that_the_service_would_refuse():
    admin = Rights(runs=True, release=False, fleet=False)
    assert state_of(with_versions(2, 1), admin).next_step.code == "try_model"
    assert state_of(with_run("FAILED") | {"clients": None}, replace(admin, runs=False)).next_step.code == "show_runs"
    unsigned = Abilities(can_roll_out=False, has_endpoints=True)
    assert state_of(with_versions(1, 1), OPERATOR, unsigned).next_step.code == "set_schedule"
    only_training = Abilities(can_roll_out=False, has_endpoints=False)
    assert state_of(with_versions(1) | with_clients(0, 20), OPERATOR, only_training).next_step.code == "show_version"


def test_urgent_needs_come_first_each_with_its_subject():
    usual = {"task": "pumps", "since": TIME, "summary": "Why."}
    attention = (
        Attention(**usual, kind="evaluation", version=1, is_alarming=False),
        Attention(**usual, kind="endpoint", version=3, is_alarming=True),
        Attention(**usual, kind="devices", version=None, is_alarming=True),
    )
    needs = state_of({"attention": attention} | with_versions(2, 2, offer(1), rolled_back=2)).needs
    assert [(need.code, need.subject.kind, need.subject.version, need.is_urgent) for need in needs] == [
        ("drift", "version", 3, True),
        ("unhealthy_devices", "devices", None, True),
        ("evaluation", "version", 1, False),
        ("still_served", "version", 2, False),
    ]
    assert needs[-1].sentence.endswith("Promote version 1.")


@pytest.mark.parametrize(
    ("needs_person", "needs", "step"),
    [(True, ["schedule_waits", "rollout_waits"], "solve_problem"), (False, [], "follow_rollout")],
)
def test_a_wait_is_shown_with_its_reason_and_is_a_need_if_only_a_person_can_end_it(needs_person, needs, step):
    waiting = WaitReason(code="sharing", sentence="It waits for counts.", needs_person=needs_person)
    (entry,) = with_schedule()["schedules"]
    facts = with_versions(2, 1, offer(2, percent=10, stages=STAGES, waiting=waiting))
    state = state_of(facts | {"schedules": (entry.model_copy(update={"waiting": waiting}),)})
    assert ([need.code for need in state.needs], state.next_step.code) == (needs, step)
    assert state.next_step.sentence.endswith(waiting.sentence)


def test_a_paused_schedule_is_named_once_and_without_a_command():
    mail = "The schedule is paused. To resume it, run `edgetrain schedule pumps --now`."
    stored = Attention(task="pumps", kind="schedule", version=None, since=TIME, is_alarming=True, summary=mail)
    state = state_of(SETTLED | OWN_PAUSE | {"attention": (stored,)})
    (need,) = state.needs
    assert need.code == "schedule_paused"
    assert need.sentence == state.next_step.sentence
    assert (
        need.sentence == "The schedule is paused, because version 2 was rolled back. Resume it when the cause is gone."
    )
