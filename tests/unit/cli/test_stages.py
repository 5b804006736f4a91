"""`edgetrain models rollout --stages`."""

import json
from types import SimpleNamespace

import pytest

from edgetrain.cloud import outputs
from edgetrain.contracts import DeviceRow
from edgetrain.operating.fleet import stages
from tests.helpers.cli.devices import cloud

__all__ = ["cloud"]  # fixtures
ROLL_OUT = ("models", "rollout", "objects", "2")


@pytest.mark.parametrize(
    ("options", "words"),
    [
        ("--stages 10,50 --percent 100", "exclude each other"),
        ("--wait 1d", "--wait is for"),
        ("--without-counts", "--without-counts is for"),
        ("--with-counts", "--with-counts is for"),
        ("--follow", "--follow is for"),
        ("--stages 10,100", "the function that advances stages"),
    ],
)
def test_what_cannot_take_effect_is_refused(edgetrain_, cloud, options, words):
    cloud.publish(2)
    assert words in edgetrain_(*ROLL_OUT, *options.split()).sentence
    assert cloud.devices.rollouts() == []


def test_stages_demand_counts_only_on_request(edgetrain_, cloud, monkeypatch):
    monkeypatch.setattr(outputs, "read_outputs", lambda _: {"WatchFleetFunction": "f"})
    cloud.publish(2)
    assert "--share-counts" in edgetrain_(*ROLL_OUT, "--stages", "10,100", "--with-counts").sentence
    assert cloud.devices.rollouts() == []
    assert "run it without failure" in edgetrain_(*ROLL_OUT, "--stages", "10,100").stderr


def test_a_partial_roll_out_is_listed_as_waiting(edgetrain_, cloud):
    cloud.devices.add_device(DeviceRow(device="new", name="new", public_key="", enrolled_at=""))
    cloud.roll_out(2, percent=10)
    assert "is partial (10 %, 0 devices). It waits for devices" in edgetrain_("devices", "list").stdout


def test_stages_are_shown_and_followed(edgetrain_, cloud, monkeypatch):
    monkeypatch.setattr(outputs, "read_outputs", lambda _: {"WatchFleetFunction": "f"})
    cloud.roll_out(1)
    cloud.publish(2)
    words = (*ROLL_OUT, "--stages", "10,100", "--wait", "2h")
    begun = edgetrain_(*words)
    assert "is at stage 1 of 2 (10 %, 0 devices). It waits for devices" in begun.stdout
    assert "No device has shared counts" in begun.stderr
    assert "version 1" in begun.stderr
    assert "version 1" not in edgetrain_(*words).stderr, "joining a roll-out compares nothing"
    plan = json.loads(edgetrain_(*words, "--without-counts", "--json").stdout)["stages"]["plan"]
    assert plan == {"percents": [10, 100], "wait_seconds": 7200, "needs_counts": False}

    def follow(meanwhile):
        monkeypatch.setattr(stages, "time", SimpleNamespace(sleep=lambda _: meanwhile()))
        return edgetrain_(*words, "--follow")

    halt = {"state": "HALTED", "halt_reason": "it is bad"}
    halted = follow(lambda: cloud.devices.change_rollout("objects", lambda row: row.model_copy(update=halt)))
    assert halted.code == 1
    assert "at stage 1 of 2: it is bad. Its devices return to version 1." in halted.stdout
    assert " ".join(words) in halted.stdout
    assert "a rollback has ended the stages" in follow(lambda: cloud.rollouts.roll_back("objects")).stderr
