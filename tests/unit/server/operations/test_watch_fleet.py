"""From a device's report to the alarm's metric, the lists of devices and the version's chart."""

import json
import math

import pytest

from edgetrain import keys, limits
from edgetrain.common import row_keys
from edgetrain.contracts import DeviceRow
from edgetrain.contracts.devices import StagePlan
from edgetrain.contracts.drift import ENDPOINT, Drift, HistogramDifference, ReceivedCounts, Reference
from edgetrain.errors import DataInvalid, DataNotFound, DeviceNotFound, TransientError
from edgetrain.federated.fleet.drift_words import describe_drift
from edgetrain.federated.fleet.watches import drop_inputs
from edgetrain.sdk.fleet.devices import accept_drift, list_devices
from edgetrain.server.operations import signals
from edgetrain.server.operations.watch_fleet import watch_fleet
from tests.helpers.api.console import Console
from tests.helpers.fakes.counts import build_counts, build_part

DAY = 86_400
MOVED = "has changed: pressure is between 4.5 and 5.5 in 0 % of {} answers, usually 100 %"


class Watched:
    """Three devices that run version 1."""

    def __init__(self):
        self.console = Console()
        self.cloud, self.store = self.console.cloud, self.console.cloud.devices.monitoring
        self.cloud.now += 60  # not a full hour
        for name in "abc":
            self.cloud.devices.add_device(DeviceRow(device=f"id-{name}", name=name, public_key="", enrolled_at=""))
        self.cloud.roll_out(1)

    def put_reference(self):
        body = Reference(counts=build_counts()).model_dump_json().encode()
        self.cloud.versions.put(keys.model_file("objects", 1, keys.REFERENCE_FILE), body)

    def report(self, name, part):
        body = dict.fromkeys(("pictures", "errors", "queued", "dropped"), 0) | {"task": "objects", "software": "1"}
        body |= {"version": part.version, "counts": part.model_dump(mode="json")}
        caller = {"device": f"id-{name}", "token": build_part(None).id, "until": "0"}
        event = {"routeKey": "POST /device/reports", "requestContext": {"authorizer": {"lambda": caller}}}
        return self.cloud.play(event | {"body": json.dumps(body, separators=(",", ":"))})

    def serve(self, part, task="objects"):
        self.store.receive(
            ReceivedCounts(task=task, source=ENDPOINT, received_at=self.cloud.clock().isoformat(), part=part)
        )

    def tick(self):
        self.cloud.measures.take()
        watch_fleet(self.cloud.devices, self.cloud.versions, self.cloud.measures, self.cloud.clock())
        return {one.name.removeprefix("WatchFleet"): one.value for one in self.cloud.measures.take()}

    def play_day(self, *bins):
        self.cloud.now += DAY
        for name, index in zip("abc", bins, strict=False):
            assert self.report(name, build_part(build_counts(index)))["statusCode"] == 204
        return self.tick()

    def get(self, path):
        return json.loads(self.console.ask("GET", path).body)

    def list_summaries(self):
        return [one["summary"] for one in self.get("/monitoring")["attention"]]


@pytest.fixture
def fleet():
    return Watched()


@pytest.fixture
def changed(fleet):
    fleet.play_day(0, 0, 0)
    assert fleet.play_day(0, 4, 0)["Alarming"] == 1
    return fleet


def test_an_idle_tick_writes_logs_and_measures_nothing(fleet, caplog, monkeypatch):
    fleet.play_day(0, 0, 0)
    caplog.clear()
    fleet.cloud.table.reads.clear()
    monkeypatch.setattr(fleet.cloud.table, "put_item", None)
    assert (fleet.tick(), caplog.text, fleet.cloud.table.reads) == ({}, "", ["ROLLOUTS"])


def test_one_changed_device_is_named_by_every_entrance_until_it_is_mended(changed):
    summary, reason = f"Device b {MOVED.format(500)}. It is the only one of 3 devices.", f"it {MOVED.format(500)}"
    assert changed.list_summaries() == [summary]
    assert summary in changed.get("/models/objects/1/monitoring")["summary"]
    (device,) = changed.get("/devices?health=unhealthy")["devices"]
    assert (device["name"], device["models"][0]["reasons"]) == ("b", [reason])
    listed = list_devices(changed.cloud.devices, changed.cloud.clock())
    assert [(one.tasks[0].health, one.tasks[0].drift) for one in listed.devices[:2]] == [
        ("healthy", "steady"),
        ("unhealthy", "changed"),
    ]
    assert all(row.report.counts is None for row in changed.cloud.devices.reports())
    assert changed.tick() == {"Alarming": 1}
    changed.play_day(0, 4, 0)
    assert changed.store.list_attention()[0].since == listed.attention[0].since
    assert (changed.play_day(0, 0, 0), changed.list_summaries()) == ({"Distance": 0}, [])


def test_a_change_of_all_devices_is_the_fleets(fleet):
    fleet.put_reference()
    fleet.play_day(0, 0, 0)
    distances = {"Distance": 100 - 300 * math.sqrt(2 / 1500), "ReferenceDistance": 100 - 300 * math.sqrt(4 / 1500)}
    assert fleet.play_day(4, 4, 4) == pytest.approx(distances | {"Alarming": 1})
    assert fleet.list_summaries() == [f"The fleet of 3 devices {MOVED.format('1,500')}."]


def test_on_a_first_day_only_input_far_outside_is_alarming(fleet):
    fleet.put_reference()
    assert "Alarming" not in fleet.play_day(4)
    assert fleet.list_summaries()[0].startswith("Device a differs from the test data: pressure")
    assert fleet.play_day(4, 20)["Alarming"] == 1
    assert fleet.list_summaries()[0].startswith("Device b gets input far outside the training data: pressure")


@pytest.mark.parametrize("cause", ["revoked", "silent", "replaced", "accepted", "all accepted"])
def test_the_alarm_ends_with_its_cause(changed, cause):
    cloud = changed.cloud
    cloud.roll_out(2, 50)
    cloud.now += 3_540
    changed.tick()
    assert changed.tick()["Alarming"] == 1
    if cause == "revoked":
        cloud.devices.revoke("id-b", "today")
    elif cause == "silent":
        cloud.now += 2 * DAY
    elif cause == "replaced":
        cloud.rollouts.roll_out(changed.console.catalogue.manifest("objects", 2), 100)
    else:
        accept_drift(cloud.devices, "objects", "b" if cause == "accepted" else None)
    assert "Alarming" not in changed.tick()
    assert changed.list_summaries() == []


def test_after_an_accepted_change_the_new_input_is_the_usual_one(changed):
    with pytest.raises(DeviceNotFound):
        accept_drift(changed.cloud.devices, "objects", "d")
    with pytest.raises(DataNotFound, match="'other' has no counts"):
        accept_drift(changed.cloud.devices, "other", None)
    accept_drift(changed.cloud.devices, "objects", "b")
    assert [row.source for row in changed.store.read_watches("objects", 1)] == ["id-a", "id-c"]
    assert ["Alarming" in changed.play_day(0, index, 0) for index in (4, 4, 0)] == [False, False, True]


@pytest.mark.parametrize(
    "step", ["request_judgement", "delete_received", "add_drift", "renew_attention", "finish_judgement"]
)
def test_a_repeated_part_and_an_interrupted_tick_count_once(fleet, monkeypatch, step):
    def fail(*_):
        raise TransientError("away")

    fleet.play_day(0)
    fleet.cloud.now += DAY
    first = build_part(build_counts(4, 200), ends_day=False)
    for part in (first, first, build_part(build_counts(4, 300))):
        fleet.report("a", part)
    with monkeypatch.context() as patch:
        patch.setattr(fleet.store, step, fail)
        with pytest.raises(TransientError):
            fleet.tick()
    fleet.tick()
    assert fleet.list_summaries() == [f"Device a {MOVED.format(500)}."]
    assert [*fleet.store.read_received(), *fleet.store.list_due_judgements()] == []


def test_an_erased_device_leaves_the_chart_and_the_findings(changed):
    changed.store.erase("id-b", "objects", [1])
    changed.cloud.now += 60
    changed.tick()
    assert "Device b" not in str(changed.cloud.table.rows)
    assert [one.sources for one in changed.store.list_drift("objects", 1)] == [3, 2]


def test_one_tasks_error_stops_no_other(fleet):
    fleet.cloud.versions.put(keys.model_file("broken", 1, keys.REFERENCE_FILE), b"{")
    fleet.serve(build_part(build_counts()), "broken")
    with pytest.raises(DataInvalid):
        fleet.play_day(20)
    assert "WatchFleetAlarming" in [one.name for one in fleet.cloud.measures.take()]
    assert [one.task for _, one in fleet.store.read_received()] == ["broken"]


@pytest.mark.parametrize(
    "odd",
    [
        {"answers": 2**53 - 1},
        {"scale": 1e308},
        {"scale": 1e-308},
        {"centre": 1e308},
        {"bins": {}, "categories": {"x": 500}},
    ],
)
def test_one_devices_odd_counts_do_not_hide_anothers_change(changed, odd):
    changed.put_reference()
    for index in (0, 1):
        changed.report("a", build_part(build_counts(index, **odd)))
        changed.report("c", build_part(build_counts()))
        assert changed.tick()["Alarming"] == 1
    assert "b" in changed.store.list_drift("objects", 1)[-1].devices
    assert list(changed.store.read_received()) == []


def test_a_device_whose_bins_change_starts_again(fleet):
    fleet.report("a", build_part(build_counts(9, centre=0, scale=None)))
    assert fleet.play_day(0) == {"Distance": 0}
    assert fleet.store.list_sources()[0].drift.state == "learning"


def test_too_large_counts_are_refused_and_those_of_another_version_are_not_kept(fleet):
    many = build_counts(bins={}, categories={f"{number:020}": 1 for number in range(3_000)})
    assert f"expected at most {limits.MAX_COUNTS_BYTES}" in fleet.report("a", build_part(many))["body"]
    assert fleet.report("a", build_part(build_counts(), 7))["statusCode"] == 204
    assert list(fleet.store.read_received()) == []


def test_the_endpoint_is_judged_apart_after_24_hours(fleet):
    for index in (0, 4):
        for seconds in (1, DAY - 1, 1):
            assert fleet.list_summaries() == []
            fleet.cloud.now += seconds
            fleet.serve(build_part(build_counts(index, 100), ends_day=False))
            fleet.tick()
    fleet.play_day(0)
    assert fleet.list_summaries() == [f"The endpoint {MOVED.format(300)}."]
    assert fleet.store.list_drift("objects", 1)[-1].sources == 1


def test_a_stage_gets_only_the_answers_that_arrive_in_it(fleet):
    fleet.report("a", build_part(build_counts(answers=70), ends_day=False))
    for version in (2, 3):
        fleet.cloud.now += 1
        fleet.cloud.rollouts.roll_out(
            fleet.cloud.publish(version), 10, plan=StagePlan(percents=(10, 100), wait_seconds=DAY)
        )
        for _ in range(2):
            fleet.report("a", build_part(build_counts(answers=100), ends_day=False))
        fleet.tick()
        (row,) = fleet.store.read_watches("objects", 1)
        assert [one.categories for one in row.stage.histograms] == [{"fine": 200}]


def test_a_large_fleet_is_judged_once_an_hour(fleet, monkeypatch):
    monkeypatch.setattr(signals, "MAX_PROMPT_SOURCES", 2)
    fleet.play_day(0, 0, 0)
    fleet.report("a", build_part(build_counts(4)))
    assert fleet.tick() == {}
    fleet.cloud.now += 3_601
    assert fleet.tick()["Alarming"] == 1


def test_a_long_chart_keeps_each_days_worst_point_and_the_latest(fleet, monkeypatch):
    def list_states():
        return [one["drift"]["state"] for one in fleet.get("/models/objects/1/monitoring")["drift"]]

    for index in (0, 4, 0, 0):
        fleet.cloud.now += 60
        fleet.report("a", build_part(build_counts(index)))
        fleet.tick()
    assert list_states() == ["learning", "changed", "steady", "steady"]
    monkeypatch.setattr(limits, "MAX_CHART_POINTS", 3)
    assert list_states() == ["changed", "steady"]
    items = fleet.cloud.table.rows[row_keys.dynamo_drift("objects", 1)].values()
    (kept,) = (item for item in items if int(item["expires_at"]["N"]) > fleet.cloud.now + 8 * DAY)
    assert json.loads(kept["body"]["S"])["is_alarming"]


@pytest.mark.parametrize(
    ("found", "words"),
    [
        ({"subject": "answer", "name": "", "category": "worn"}, "the answer is worn"),
        (
            {"subject": "answer", "name": "price", "bounds": (123_456, 2_345_678)},
            "the answer for price is between 100,000 and 2,300,000",
        ),
        ({"subject": "confidence", "name": "", "bounds": (0, math.log(9))}, "the confidence is between 0.5 and 0.9"),
        ({"subject": "column", "name": "lat", "bounds": (47.51234, 47.53456)}, "lat is between 47.512 and 47.535"),
    ],
)
def test_the_words_name_the_class_or_the_range(found, words):
    drift = Drift(
        state="changed",
        answers=500,
        from_baseline=HistogramDifference(distance=0.5, share=0.03, usual_share=0.71, **found),
    )
    assert describe_drift(drift) == f"has changed: {words} in 3 % of 500 answers, usually 71 %"


def test_a_judgement_holds_a_bounded_number_of_histograms(changed, monkeypatch):
    monkeypatch.setattr(limits, "MAX_POOLED_HISTOGRAMS", 4)
    changed.play_day(0, 0, 0)
    assert changed.store.list_drift("objects", 1)[-1].sources == 2
    watch = drop_inputs(next(changed.store.read_watches("objects", 1))).watch
    assert [one.subject for day in (watch.last_day, watch.baseline) for one in day.histograms] == ["answer"] * 2
