"""From a device's report to the alarm's metric, the lists of devices and the version's chart."""

import json
import math
from collections import Counter
from pathlib import Path

import pytest

from edgetrain import keys, limits
from edgetrain.aws import row_keys
from edgetrain.contracts import DeviceRow
from edgetrain.contracts.devices import StagePlan
from edgetrain.contracts.drift import (
    ENDPOINT,
    Attention,
    Drift,
    DriftPoint,
    HistogramDifference,
    ReceivedCounts,
    Reference,
    Steps,
)
from edgetrain.errors import DataInvalid, DataNotFound, DeviceNotFound, TransientError
from edgetrain.federated.fleet.drift_words import describe_drift
from edgetrain.operating.fleet.devices import accept_drift, list_devices
from edgetrain.server.operations import health_sweep, signals
from edgetrain.server.operations.allowance import Allowance
from edgetrain.server.operations.watch_fleet import watch_fleet
from tests.helpers.api.console import Console
from tests.helpers.fakes.counts import build_counts, build_part
from tests.helpers.fakes.migration import migrate

DAY = 86_400
MOVED = "has changed: pressure is between 4.5 and 5.5 in 0 % of {} answers, usually 100 %"
#: A bin far from the training data, and the words for it.
FAR = 20
OUTSIDE = "gets input far outside that of its first days: pressure is not between -8 and 18 in 100 % of {} answers"


class Watched:
    """Three devices that run version 1."""

    def __init__(self):
        self.console = Console()
        self.cloud = self.console.cloud
        self.store = self.console.cloud.devices.monitoring
        self.cloud.now += 60  # not a full hour
        for name in "abc":
            self.cloud.devices.add_device(DeviceRow(device=f"id-{name}", name=name, public_key="", enrolled_at=""))
        self.cloud.roll_out(1)

    def put_reference(self):
        body = Reference(counts=build_counts()).model_dump_json().encode()
        self.cloud.versions.put(keys.model_file("objects", 1, keys.REFERENCE_FILE), body)

    def report(self, name, part, **fields):
        body = dict.fromkeys(("pictures", "errors", "queued", "dropped"), 0) | {"task": "objects", "software": "1"}
        body |= {"version": part.version, "counts": part.model_dump(mode="json"), **fields}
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
        measured = sorted(self.cloud.measures.take(), key=lambda one: one.value)  # the alarms take the maximum
        return {one.name.removeprefix("WatchFleet"): one.value for one in measured}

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
    assert fleet.play_day(0, FAR, 0)["Alarming"] == 1
    return fleet


def test_an_idle_tick_writes_logs_and_measures_nothing(fleet, caplog, monkeypatch):
    fleet.play_day(0, 0, 0)
    caplog.clear()
    fleet.cloud.table.reads.clear()
    monkeypatch.setattr(fleet.cloud.table, "put_item", None)
    assert (fleet.tick(), caplog.text, Counter(fleet.cloud.table.reads)) == (
        {},
        "",
        {
            "ROLLOUTS": 1,
            "REPORTERS#objects": 3,
            "WATCH-FLEET": 2,
            "DEVICE-REPORTS": 3,
            "SOURCES": 3,
        },
    )


def test_one_faulty_device_is_named_by_every_entrance_until_it_is_mended(changed):
    summary = f"Device b {OUTSIDE.format(500)}. It is the only one of 3 devices."
    reason = f"it {OUTSIDE.format(500)}"
    assert changed.list_summaries() == [summary]
    assert summary in changed.get("/models/objects/1/monitoring")["summary"]
    (device,) = changed.get("/devices?health=unhealthy")["devices"]
    assert (device["name"], device["models"][0]["reasons"]) == ("b", [reason])
    listed = list_devices(changed.cloud.devices, changed.cloud.clock())
    assert [(one.tasks[0].health, one.tasks[0].drift) for one in listed.devices[:2]] == [
        ("healthy", "steady"),
        ("unhealthy", "outside"),
    ]
    assert all(row.report.counts is None for row in changed.cloud.devices.reports())
    assert changed.tick() == {"Alarming": 1, "NewFindings": 0}
    changed.play_day(0, FAR, 0)
    assert changed.store.list_attention()[0].since == listed.attention[0].since
    assert (changed.play_day(0, 0, 0), changed.list_summaries()) == ({"Distance": 0}, [])


def test_a_change_of_all_devices_is_shown_and_is_no_fault(fleet):
    fleet.put_reference()
    fleet.play_day(0, 0, 0)
    distances = {"Distance": 100 - 300 * math.sqrt(2 / 1500), "ReferenceDistance": 100 - 300 * math.sqrt(4 / 1500)}
    assert fleet.play_day(4, 4, 4) == pytest.approx(distances)
    assert f"The fleet of 3 devices {MOVED.format('1,500')}." in fleet.get("/models/objects/1/monitoring")["summary"]
    listed = list_devices(fleet.cloud.devices, fleet.cloud.clock())
    assert ({(one.tasks[0].health, one.tasks[0].drift) for one in listed.devices}, listed.attention) == (
        {("healthy", "changed")},
        (),
    )


def test_on_a_first_day_only_input_far_outside_is_alarming(fleet):
    fleet.put_reference()
    assert "Alarming" not in fleet.play_day(4)
    assert fleet.store.list_drift("objects", 1)[-1].summary.startswith(
        "Device a differs from the version's reference, which is no alarm: pressure"
    )
    assert "% of all clients' examples together" in fleet.store.list_drift("objects", 1)[-1].summary
    assert fleet.play_day(4, 20)["Alarming"] == 1
    assert fleet.list_summaries()[0].startswith("Device b gets input far outside the training data: pressure")


@pytest.mark.parametrize("cause", ["revoked", "replaced", "accepted", "all accepted"])
def test_the_alarm_ends_with_its_cause(changed, cause):
    cloud = changed.cloud
    cloud.roll_out(2, 50)
    cloud.now += 3_540
    changed.tick()
    assert changed.tick()["Alarming"] == 1
    if cause == "revoked":
        cloud.devices.revoke("id-b", "today")
    elif cause == "replaced":
        cloud.rollouts.roll_out(changed.console.catalogue.manifest("objects", 2), 100)
        changed.report("b", build_part(None, 2))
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
    assert [row.source for row in changed.store.read_watches("objects", 1) if row.watch.last_day] == ["id-a", "id-c"]
    days = [(0, 0, 0), (0, 9, 0), (0, FAR, 0), (9, 9, 0)]
    assert ["Alarming" in changed.play_day(*day) for day in days] == [False, False, True, True]
    changed.cloud.roll_out(2)
    for index in (0, 9):
        changed.report("b", build_part(build_counts(index), 2))
    changed.tick()
    assert changed.store.list_drift("objects", 2)[-1].drift.state == "changed"


@pytest.mark.parametrize(
    "step", ["request_judgement", "delete_received", "add_drift", "renew_attention", "finish_judgement"]
)
def test_a_repeated_part_and_an_interrupted_tick_count_once(fleet, monkeypatch, step):
    def fail(*_):
        raise TransientError("away")

    fleet.play_day(0)
    fleet.cloud.now += DAY
    first = build_part(build_counts(FAR, 200), ends_day=False)
    for part in (first, first, build_part(build_counts(FAR, 300))):
        fleet.report("a", part)
    with monkeypatch.context() as patch:
        patch.setattr(fleet.store, step, fail)
        with pytest.raises(TransientError):
            fleet.tick()
    fleet.tick()
    assert fleet.list_summaries() == [f"Device a {OUTSIDE.format(500)}."]
    assert [*fleet.store.read_received(), *fleet.store.list_due_judgements()] == []


def test_an_erased_device_leaves_the_chart_and_the_findings(changed):
    changed.store.erase("id-b", "objects", [1])
    changed.cloud.now += 60
    changed.tick()
    assert "Device b" not in str(changed.cloud.table.rows)
    assert [one.sources for one in changed.store.list_drift("objects", 1)] == [3, 2]


@pytest.mark.parametrize("is_earlier", [False, True])
def test_erasing_the_only_device_deletes_the_judgement_that_names_it(fleet, monkeypatch, is_earlier):
    if is_earlier:  # release 0.7 has its name only in this sentence
        fields = {"summary": "Device a is steady, over 500 answers.", "only_device": None}
        monkeypatch.setattr(signals, "DriftPoint", lambda **point: DriftPoint(**point | fields))
    else:
        monkeypatch.setattr(signals, "describe_fleet", lambda *_: "All is well at a.")
    fleet.play_day(0)
    migrate(fleet.cloud.table, fleet.cloud.versions)
    fleet.store.erase("id-b", "objects", [1])
    assert [point.devices for point in fleet.store.list_drift("objects", 1)] == [()]
    fleet.store.erase("id-a", "objects", [1])
    assert fleet.store.list_drift("objects", 1) == []


def test_one_tasks_error_stops_no_other(fleet):
    fleet.cloud.versions.put(keys.model_file("broken", 1, keys.REFERENCE_FILE), b"{")
    fleet.serve(build_part(build_counts()), "broken")
    with pytest.raises(DataInvalid):
        fleet.play_day(20)
    assert "WatchFleetAlarming" in [one.name for one in fleet.cloud.measures.take()]
    assert (len([*fleet.store.read_watches("broken", 1)]), [*fleet.store.read_received()]) == (1, [])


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
    for index in (0, FAR):
        for seconds in (1, DAY - 1, 1):
            assert fleet.list_summaries() == []
            fleet.cloud.now += seconds
            fleet.serve(build_part(build_counts(index, 100), ends_day=False))
            fleet.tick()
    fleet.play_day(0)
    assert fleet.list_summaries() == [f"The endpoint {OUTSIDE.format(300)}."]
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
    fleet.report("a", build_part(build_counts(FAR)))
    assert "Distance" not in fleet.tick()
    fleet.cloud.now += 3_601
    assert fleet.tick()["Distance"] == pytest.approx(100 - 300 * math.sqrt(2 / 500))


def test_a_long_chart_keeps_each_days_worst_point_and_the_latest(fleet, monkeypatch):
    def list_states():
        return [one["drift"]["state"] for one in fleet.get("/models/objects/1/monitoring")["drift"]]

    for index in (0, FAR, 0, 0):
        fleet.cloud.now += 60
        fleet.report("a", build_part(build_counts(index)))
        fleet.tick()
    assert list_states() == ["learning", "outside", "steady", "steady"]
    monkeypatch.setattr(limits, "MAX_CHART_POINTS", 3)
    assert list_states() == ["outside", "steady"]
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
    assert changed.play_day(0, 0, FAR)["Alarming"] == 1
    assert changed.list_summaries() == [f"Device c: it {OUTSIDE.format(500)}."]


def test_a_standing_finding_hides_no_new_one(changed):
    def count_news():
        return [changed.tick()["NewFindings"] for _ in range(2)]

    assert changed.play_day(0, FAR, 0)["NewFindings"] == 0
    assert changed.play_day(0, FAR, FAR)["NewFindings"] == 1
    assert changed.list_summaries()[0].endswith("Faults show on 2 of 3 devices: b, c.")
    one = build_counts(FAR)
    two = one.model_copy(
        update={"histograms": (*one.histograms, one.histograms[1].model_copy(update={"name": "heat"}))}
    )
    changed.report("b", build_part(two))
    assert count_news() == [1, 0]
    assert "also faulty: heat (outside)" in changed.list_summaries()[0]
    for counts in (one, two):
        changed.serve(build_part(counts))
        assert count_news() == [1, 0]
    changed.store.set_attention(
        Attention(task="other", kind="schedule", version=None, since="today", is_alarming=True, summary="")
    )
    assert count_news() == [1, 0]


def test_a_device_that_does_not_do_its_job_raises_the_alarm_once_for_each_cause(fleet):
    def report(count, *problems):
        refused = {"version": 1, "count": count, "total": 100, "cause": "missing_columns", "columns": ["heat"]}
        fleet.report("a", build_part(None), refused=refused, problems=problems)
        return fleet.tick().get("NewFindings")

    assert [report(1, "own_model"), report(50), report(60), report(60, "disk_full")] == [None, 1, 0, 1]
    assert fleet.list_summaries() == ["Device a: its disk is full; it refuses input: missing columns (heat)."]
    assert (report(1), fleet.list_summaries(), fleet.cloud.table.rows[row_keys.DYNAMO_DEVICE_FINDINGS]) == (
        None,
        [],
        {},
    )


def test_a_device_may_be_off_for_a_week(fleet):
    fleet.play_day(0, 0)
    assert ["Alarming" in fleet.play_day(0) for _ in range(9)] == [False] * 8 + [True]
    assert fleet.list_summaries() == ["Device b: it has not reported for 8 days: revoke it if it is gone."]
    fleet.cloud.devices.revoke("id-b", "today")
    assert fleet.tick() == {}


def test_a_stuck_sensor_is_found_although_each_day_has_a_new_version(fleet):
    for version, steps in enumerate([Steps(moves=500, size=1)] * 2 + [Steps(repeats=500)] * 3, 2):
        assert fleet.list_summaries() == []
        fleet.cloud.now += DAY
        fleet.cloud.roll_out(version)
        fleet.report("a", build_part(build_counts(steps=steps), version))
        fleet.tick()
    assert fleet.list_summaries() == [
        "Device a may have a stuck sensor: pressure used to move, and now keeps one value."
    ]


def test_what_a_tick_has_no_time_for_is_done_by_the_next(fleet, monkeypatch):
    monkeypatch.setattr("edgetrain.server.operations.watch_fleet.PARTS_ALLOWANCE", Allowance(0, 60))
    monkeypatch.setattr(health_sweep, "ALLOWANCE", Allowance(60, 0))
    monkeypatch.setattr(health_sweep, "PAGE_DEVICES", 1)
    for name in "abc":
        fleet.report(name, build_part(build_counts()), problems=[] if name == "a" else ["disk_full"])
    ticks = [(fleet.tick().get("NewFindings"), len([*fleet.store.read_received()])) for _ in range(4)]
    assert ticks == [(None, 2), (1, 1), (1, 0), (0, 0)]
    assert fleet.list_summaries() == ["Device c: its disk is full. It is one of 2 devices that do not do their job."]
    fleet.cloud.table.reads.clear()
    fleet.tick()
    assert row_keys.DYNAMO_REPORTS not in fleet.cloud.table.reads


def test_the_backlog_is_the_age_of_the_oldest_part_that_a_tick_leaves(fleet, monkeypatch):
    monkeypatch.setattr("edgetrain.server.operations.watch_fleet.PARTS_ALLOWANCE", Allowance(0, 60))
    for name in "abc":
        fleet.report(name, build_part(build_counts()))
        fleet.cloud.now += 100
    assert [fleet.tick().get("Backlog") for _ in range(3)] == [200, 100, None]


def test_rows_of_release_0_6_open_and_their_alarm_for_a_change_ends(fleet):
    fleet.cloud.table.rows |= json.loads((Path(__file__).parent / "changed_0_6.json").read_text())
    assert fleet.list_summaries() == [f"Device b {MOVED.format(500)}. It is the only one of 3 devices."]
    fleet.cloud.now += 2 * DAY + 3_540
    fleet.tick()
    assert "Alarming" not in fleet.tick()
    assert fleet.play_day(0, 9, 0)["Alarming"] == 1
