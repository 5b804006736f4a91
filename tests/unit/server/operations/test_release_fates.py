"""A schedule's version has the same fate on the API as on the devices."""

from datetime import timedelta

import pytest

from edgetrain import keys
from edgetrain.contracts.devices import RolloutDocument
from edgetrain.federated.fleet.stage_plans import describe_progress
from edgetrain.server.state.rejections import add_still_served
from tests.helpers.fakes.federation import ARN
from tests.helpers.fakes.schedules import DAY, DEVICES, PLAN, Scheduled

STILL_SERVED = "The API still serves version 2: to replace it, run `edgetrain models promote toy --version 1`."


@pytest.fixture
def cloud():
    """Return a deployment whose version 1 is everywhere, and whose schedule has version 2 in stages."""
    cloud = Scheduled()
    cloud.rollouts.roll_out(cloud.versions[0], 100)
    cloud.set(DEVICES, rollout=PLAN)
    cloud.tick(DAY)
    assert (cloud.finish().outcome, cloud.promotions.known) == ("in_stages", {})
    return cloud


def reject(cloud, how):
    """Halt or roll back, and return what the commands say."""
    if how == "rollback":
        return cloud.rollouts.roll_back("toy").still_served or ""
    cloud.halt()
    halted = RolloutDocument.of(cloud.devices.rollout("toy"))
    return describe_progress(add_still_served(cloud.models, cloud.devices, halted))


@pytest.mark.parametrize("how", ["halt", "rollback"])
@pytest.mark.parametrize("moment", ["in stages", "being promoted", "live"])
def test_a_rejection_leaves_everything_on_the_good_version_and_pauses(cloud, how, moment):
    if moment != "in stages":
        cloud.pass_stages()
    if moment == "live":
        assert (cloud.promote().outcome, cloud.served) == ("promoted", 2)
    assert ("returns the API to version 1" in reject(cloud, how)) == (moment == "live")
    cloud.tick()
    for _ in range({"in stages": 0, "being promoted": 2, "live": 1}[moment]):
        cloud.promote()
    assert (cloud.tick(DAY).outcome, cloud.served, cloud.devices.rollout("toy").settled_version) == ("withdrawn", 1, 1)
    (attention,) = cloud.monitoring.list_attention()
    assert ("`edgetrain schedule toy --now`" in attention.summary, "API" in attention.summary) == (True, False)
    cloud.schedules.set_paused(cloud.row, None)
    again = cloud.tick()
    assert (again.phase, again.live_version, again.input["base_version"]) == ("training", 1, 1)


def test_a_rollback_names_the_pause_also_if_no_schedule_has_promoted_the_version(cloud):
    done = cloud.rollouts.roll_back("toy")
    assert (done.still_served, "pauses: `edgetrain schedule toy --resume`" in done.notice) == (None, True)
    cloud.tick()
    assert cloud.row.is_paused
    cloud.rollouts.roll_out(cloud.publish(), 100)
    assert cloud.rollouts.roll_back("toy").notice is None, "it is paused already"


def test_a_rollback_pauses_the_schedule_before_any_tick(cloud):
    cloud.rollouts.roll_back("toy")
    assert (cloud.row.is_paused, cloud.row.pause_reason.endswith("was rolled back.")) == (True, True)
    assert [one.kind for one in cloud.devices.monitoring.list_attention()] == ["schedule"]


def test_a_halt_pauses_the_schedule_also_if_the_next_roll_out_comes_before_a_tick(cloud):
    cloud.halt()
    cloud.rollouts.roll_out(cloud.versions[-1], 30)
    cloud.tick()
    assert (cloud.row.is_paused, "has halted: its answers differ" in cloud.row.pause_reason) == (True, True)


@pytest.mark.parametrize("how", ["halt", "rollback"])
@pytest.mark.parametrize("was_promoted", [False, True])
def test_what_a_person_has_promoted_stays_and_the_messages_say_so(cloud, how, was_promoted):
    if was_promoted:
        cloud.pass_stages()
        cloud.promote()
    cloud.tick(timedelta(minutes=1))
    cloud.serve(2)
    assert STILL_SERVED in reject(cloud, how)
    cloud.tick()
    assert (STILL_SERVED in cloud.row.explain_pause(), len(cloud.promotions.known)) == (True, was_promoted)


@pytest.mark.parametrize(
    ("interfere", "outcome"),
    [
        (lambda cloud: cloud.rollouts.roll_out(cloud.publish(), 100), "skipped"),
        (lambda cloud: (cloud.serve(cloud.publish().version), cloud.pass_stages()), "skipped"),
        (lambda cloud: cloud.rollouts.roll_out(cloud.versions[1], 30), "needs_person"),
    ],
)
def test_a_persons_release_during_the_stages_is_respected(cloud, interfere, outcome):
    interfere(cloud)
    assert (cloud.tick().outcome, cloud.promotions.known, cloud.row.is_paused) == (outcome, {}, False)


def test_a_successor_of_a_rejected_version_is_charged_and_not_released(cloud):
    cloud.pass_stages()
    cloud.promote()
    assert cloud.tick(DAY).input["base_version"] == 2
    reject(cloud, "rollback")
    successor = cloud.train(dollars=2)
    assert (successor.outcome, round(successor.dollars)) == ("skipped", 2)


def test_a_return_that_fails_raises_the_alarm_and_gives_the_command(cloud):
    cloud.pass_stages()
    cloud.promote()
    reject(cloud, "rollback")
    cloud.promotions.end(f"{ARN}{cloud.tick().id}-return", "FAILED", "PromotionFailed", "no answer")
    cloud.tick()
    (attention,) = cloud.monitoring.list_attention()
    assert (attention.is_alarming, STILL_SERVED in attention.summary) == (True, True)


def test_a_first_version_waits_for_its_stages_too():
    cloud = Scheduled()
    cloud.models.delete([*cloud.models.versions(keys.served_pointer("toy"))])
    cloud.set(rollout=PLAN)
    cloud.tick()
    assert (cloud.finish().outcome, cloud.served) == ("in_stages", None)
    cloud.pass_stages()
    assert (cloud.promote().outcome, cloud.served) == ("promoted", 2)
