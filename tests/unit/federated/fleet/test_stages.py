"""Roll-outs in stages, with the real stores on a table in memory."""

from datetime import timedelta
from functools import reduce

import pytest

from edgetrain import keys, limits
from edgetrain.contracts import DeviceReport, DeviceRow, ReportRow
from edgetrain.contracts.devices import RefusedInput
from edgetrain.contracts.drift import Counts, Drift, Histogram, Reference, Watch, WatchRow
from edgetrain.contracts.verdicts import Comparison, InterfaceChange
from edgetrain.errors import DataInvalid, UsageError
from edgetrain.federated.fleet.histograms import add_counts, hide_small_groups, rename_subject
from edgetrain.federated.fleet.rollouts import stands_still, version_for
from edgetrain.federated.fleet.selection import compute_place
from edgetrain.federated.fleet.stage_plans import format_stage_options, parse_stage_plan
from edgetrain.server.operations.advance_stages import advance_stages
from edgetrain.server.state.fleet.monitoring import MonitoringStore
from edgetrain.storage.rows import TableRows
from tests.helpers.changes import list_sentences
from tests.helpers.fakes.devices import Deployment

DAY = 86_400


def count(**classes):
    return Counts(answers=sum(classes.values()), histograms=(Histogram(subject="answer", categories=classes),))


USUAL = count(ok=350, worn=150)
CONSTANT = count(worn=500)


class Fleet:
    """Devices on version 1, at the first stage of version 2. `names` is in the order in which they are selected."""

    def __init__(self, size=12, stages="20,60,100", *, needs_counts=True, comparison=None):
        self.cloud = cloud = Deployment()
        self.monitoring = MonitoringStore(TableRows(cloud.table, "table"))
        self.plan = parse_stage_plan(stages, needs_counts=needs_counts)
        self.names = [f"d{n}" for n in range(size)]
        cloud.roll_out(1)
        for name in self.names:
            cloud.devices.add_device(DeviceRow(device=name, name=name, public_key="", enrolled_at=""))
            self.report(name)
        self.manifest = cloud.publish(2)
        cloud.rollouts.roll_out(self.manifest, 100, comparison, plan=self.plan)
        self.names.sort(key=lambda name: compute_place(self.row.first_order, name))

    @property
    def row(self):
        return self.cloud.devices.rollout("objects")

    def list_chosen(self):
        return [name for name in self.names if version_for(self.row, name) == 2]

    def report(self, name, **fields):
        fields = {"version": version_for(self.row, name), "pictures": 999, "errors": 0, "queued": 0} | fields
        report = DeviceReport(task="objects", dropped=0, software="1", **fields)
        self.cloud.devices.put_report(ReportRow(device=name, report=report, reported_at=self.cloud.clock().isoformat()))
        return report

    def share(self, name, version, stage=None, **days):
        began = self.row.stages.began_at
        watch = Watch(version=version, **days)
        row = WatchRow(source=name, watch=watch, updated_at=began, stage_began_at=began, stage=stage)
        self.monitoring.change_watch("objects", version, name, lambda _: row)

    def answer(self, new=USUAL, old=USUAL, **fields):
        for name in self.names:
            version = self.report(name, **fields).version
            if counts := new if version == 2 else old:
                self.share(name, version, counts, last_day=counts)

    def put_reference(self, version, counts):
        key = keys.model_file("objects", version, keys.REFERENCE_FILE)
        self.cloud.versions.put_once(key, Reference(counts=counts).model_dump_json().encode())

    def tick(self, seconds=DAY):
        cloud = self.cloud
        cloud.now += seconds
        advance_stages(cloud.devices, cloud.devices.rollouts(), cloud.versions, cloud.measures, cloud.clock())
        return self.row


def test_a_good_version_passes_each_stage_after_its_wait_with_the_same_order():
    fleet = Fleet()
    order = fleet.row.order
    for index, percent in enumerate((20, 60, 100)):
        fleet.answer()
        row = fleet.tick(DAY - 1)
        assert (row.stages.index, row.percent, row.chosen) == (index, percent, len(fleet.list_chosen()))
        assert fleet.cloud.rollouts.find_replaced(fleet.cloud.publish(3 + index)).version == 1
        assert fleet.tick(1) == fleet.tick(0)
    assert (fleet.row.is_settled, fleet.row.order) == (True, order)
    assert fleet.cloud.rollouts.find_replaced(fleet.cloud.publish(9)).version == 2


@pytest.mark.parametrize("passed", [0, 2])
def test_a_constant_version_halts_once_although_it_matches_its_own_test(passed):
    fleet = Fleet()
    fleet.put_reference(2, CONSTANT)
    for counts in [USUAL] * passed + [CONSTANT]:
        fleet.answer(counts)
        row = fleet.tick()
    assert (row.state, row.stages.index, fleet.list_chosen()) == ("HALTED", passed, [])
    assert row.halt_reason.startswith("0 % of its answers are 'ok', against 70 % on the ")
    assert fleet.tick() == row
    assert [one.name for one in fleet.cloud.measures.take()] == ["WatchFleetHalted"]
    again = fleet.cloud.rollouts.roll_out(fleet.manifest, 100, plan=fleet.plan)
    assert (again.state, again.stages.index, again.halt_reason, again.previous_version) == ("ROLLING", 0, None, 1)


@pytest.mark.parametrize("like", ["baseline", "last_day", "reference"])
@pytest.mark.parametrize(("counts", "state"), [(USUAL, "ROLLING"), (count(ok=14, worn=6), "HALTED")])
def test_one_likeness_is_enough_if_it_has_enough_answers(like, counts, state):
    fleet = Fleet()
    fleet.answer(old=CONSTANT)
    if like == "reference":
        fleet.put_reference(1, counts)
    else:
        fleet.share(fleet.names[0], 1, **{like: counts})
    assert (fleet.tick().state, fleet.row.stages.index) == (state, state == "ROLLING")


#: Ten equally frequent classes: in one large part, and in parts of 50 answers, which hide them all.
EVEN = count(**dict.fromkeys("abcdefghij", 50))
HIDDEN = reduce(add_counts, [hide_small_groups(count(**dict.fromkeys("abcdefghij", 5)), 10)] * 10)


@pytest.mark.parametrize(
    ("new", "old", "state"),
    [(count(a=500), HIDDEN, "HALTED"), (HIDDEN, count(a=450, b=50), "HALTED"), (HIDDEN, EVEN, "ROLLING")],
)
def test_hidden_classes_do_not_look_like_a_frequent_one(new, old, state):
    fleet = Fleet()
    fleet.answer(new, old)
    assert (fleet.tick().state, fleet.row.stages.index) == (state, state == "ROLLING")


def test_one_devices_odd_counts_do_not_keep_a_bad_version_running():
    fleet = Fleet()
    fleet.answer(CONSTANT)
    fleet.share(fleet.names[-1], 1, Counts(answers=900, histograms=(Histogram(subject="answer", bins={0: 900}),)))
    assert fleet.tick().state == "HALTED"


def test_numbers_are_compared_by_their_range():
    low, high = (Histogram(subject="answer", name="price", bins={at: 500}) for at in (0, 8))
    fleet = Fleet()
    fleet.answer(Counts(answers=500, histograms=(high,)), Counts(answers=500, histograms=(low,)))
    assert fleet.tick().halt_reason.startswith(
        "0 % of its answers for price are between -0.125 and 0.125, against 100 %"
    )


@pytest.mark.parametrize(("counts", "index"), [(count(ok=150, worn=150, leak=200), 1), (count(leak=500), 0)])
def test_a_new_class_is_neither_a_difference_nor_evidence(counts, index):
    change = InterfaceChange(other_version=1, added_classes=("leak",), refuses_input=False, summary="")
    fleet = Fleet(comparison=Comparison(version=2, other_version=1, summary="", interface_change=change))
    fleet.answer(counts)
    assert (fleet.tick().state, fleet.row.stages.index) == ("ROLLING", index)


@pytest.mark.parametrize(
    ("given", "missing"),
    [
        ({"new": None, "old": None}, "none of its devices has shared counts"),
        ({"new": count(ok=10)}, "of the 200 answers needed"),
        ({"old": None}, "answers to compare with"),
        ({"version": 1}, "reported running it"),
    ],
)
def test_too_little_evidence_waits_and_then_halts(given, missing):
    fleet = Fleet()
    fleet.answer(**given)
    for _ in range(3):
        assert missing in fleet.tick().stages.waits_for
    assert missing in fleet.tick(3600).halt_reason


def test_each_stage_needs_its_own_counts_and_an_outage_does_not_halt_it():
    fleet = Fleet()
    fleet.answer()
    fleet.tick()
    fleet.answer(None, None)
    assert "counted 0 of" in fleet.tick(10 * DAY).stages.waits_for
    assert not stands_still(fleet.row, "d0", fleet.report("d0"), fleet.cloud.clock())
    fleet.answer()
    assert fleet.tick(3600).percent == 100


@pytest.mark.parametrize("needs_counts", [None, False])
def test_unless_counts_are_demanded_it_is_enough_to_run_the_version(needs_counts):
    fleet = Fleet(needs_counts=needs_counts)
    assert fleet.tick().waiting.sentence == "It waits: 0 of its 2 devices reported running it in this stage."
    fleet.answer(None, None, answered=0)
    assert fleet.tick().percent == 60


@pytest.mark.parametrize(("needs_counts", "state"), [(None, "HALTED"), (False, "ROLLING")])
def test_shared_counts_are_compared_by_default(needs_counts, state):
    fleet = Fleet(needs_counts=needs_counts)
    fleet.answer(CONSTANT)
    assert fleet.tick().state == state


def test_by_default_a_stage_waits_for_more_counts_and_then_does_without():
    fleet = Fleet(needs_counts=None)
    fleet.answer(count(ok=10))
    for _ in range(3):
        assert (fleet.tick().waiting.code, fleet.row.waiting.needs_person) == ("counts", False)
    assert (fleet.tick(3600).state, fleet.row.percent) == ("ROLLING", 60)


def test_a_stored_demand_for_counts_needs_a_person_who_can_drop_it_and_keep_the_progress():
    fleet = Fleet()
    fleet.answer(None, None)
    assert (fleet.tick().waiting.code, fleet.row.waiting.needs_person) == ("sharing", True)
    fleet.cloud.rollouts.roll_out(fleet.manifest, 100, plan=parse_stage_plan("20,60,100"))
    assert fleet.tick(3600).percent == 60


@pytest.mark.parametrize(
    ("cause", "versions", "state"),
    [("invalid_values", [2], "HALTED"), ("invalid_values", [1, 2], "ROLLING"), ("camera", [2], "ROLLING")],
)
def test_refusals_halt_if_they_come_from_the_version(cause, versions, state):
    fleet = Fleet()
    fleet.answer()
    for name in fleet.names:
        if (version := version_for(fleet.row, name)) in versions:
            fleet.report(name, refused=RefusedInput(version=version, count=5, total=10, cause=cause, columns=()))
    assert fleet.tick().state == state


def test_a_stage_without_evidence_gets_one_device_that_has_some_but_never_the_last():
    fleet = Fleet(8, "1,100")
    fleet.share(fleet.names[-1], 1)
    row = fleet.tick()
    assert fleet.list_chosen() == [fleet.names[0], fleet.names[-1]]
    assert (row.percent, row.chosen, row.stages.began_at) == (1, 2, fleet.cloud.clock().isoformat())
    pair = Fleet(2, "1,100")
    pair.share(pair.names[-1], 1)
    assert pair.tick().chosen == 1


def test_the_same_plan_keeps_its_progress_and_a_percentage_ends_it():
    fleet = Fleet()
    fleet.answer()
    row = fleet.tick()
    again = fleet.cloud.rollouts.roll_out(fleet.manifest, 100, plan=fleet.plan)
    assert (again.stages, again.percent) == (row.stages, 60)
    fleet.cloud.rollouts.roll_out(fleet.manifest, 70)
    assert (fleet.tick().stages, fleet.row.percent) == (None, 70)


def test_a_rollback_during_the_judgement_wins(monkeypatch):
    fleet = Fleet()
    fleet.answer()
    monkeypatch.setattr(
        "edgetrain.server.operations.advance_stages.read_reference",
        lambda *_: fleet.cloud.rollouts.roll_back("objects") and None,
    )
    assert (fleet.tick().ordered.version, fleet.row.stages) == (1, None)


def test_one_damaged_task_does_not_stop_the_others():
    fleet = Fleet()
    fleet.cloud.rollouts.roll_out(fleet.cloud.publish(1, task="cats"), 100, plan=fleet.plan)
    fleet.cloud.versions.put_once(keys.model_file("cats", 1, keys.REFERENCE_FILE), b"{")
    fleet.answer()
    with pytest.raises(DataInvalid):
        fleet.tick()
    assert fleet.row.percent == 60


@pytest.mark.parametrize(
    ("stages", "wait"), [("10,100", "90m"), ("10 %, 100%", "1.5 Hours"), ([10, 100], timedelta(minutes=90))]
)
def test_a_plan_is_read_as_people_type_it(stages, wait):
    assert format_stage_options(parse_stage_plan(stages, wait)) == "--stages 10,100 --wait 90min"


@pytest.mark.parametrize("stages", ["", "50,10", "10,10", "0,100", "101", "0.1,1", "half", range(1, 12), [True]])
def test_invalid_stages_are_refused(stages):
    with pytest.raises(UsageError, match="--stages is"):
        parse_stage_plan(stages)


@pytest.mark.parametrize("wait", ["", "10", "0s", "-1d", "31d", "1month", "5ms", 60])
def test_an_invalid_wait_is_refused(wait):
    with pytest.raises(UsageError, match="--wait is"):
        parse_stage_plan("100", wait)


@pytest.mark.parametrize(
    ("added", "removed", "new", "old", "expected"),
    [
        ("z", "", count(a=500), HIDDEN, ("HALTED", 0)),
        ("z", "", count(a=300, z=200), HIDDEN, ("HALTED", 0)),
        ("", "z", HIDDEN, count(a=450, z=50), ("HALTED", 0)),
        ("abcdefghij", "", HIDDEN, USUAL, ("ROLLING", 0)),
        ("", "z", count(a=500), count(z=500), ("ROLLING", 0)),
        ("z", "", HIDDEN, EVEN, ("ROLLING", 1)),
    ],
)
def test_changed_classes_do_not_let_hidden_ones_stand_for_any_answer(added, removed, new, old, expected):
    classes = {"added_classes": tuple(added), "removed_classes": tuple(removed)}
    change = InterfaceChange(other_version=1, refuses_input=False, summary="", **classes)
    fleet = Fleet(comparison=Comparison(version=2, other_version=1, summary="", interface_change=change))
    fleet.answer(new, old)
    assert (fleet.tick().state, fleet.row.stages.index) == expected


def office(answers, light, previous=None):
    """Return answers with a column that is all in the bin `light`,
    and with the previous version's answers for that input.
    """
    column = Histogram(subject="column", name="light", bins={light: answers.answers})
    shadow = rename_subject(previous, "answer", "previous") if previous else ()
    return Counts(answers=answers.answers, histograms=(*answers.histograms, column, *shadow))


EMPTY = count(empty=500)
BUSY = count(empty=200, used=300)
FULL = count(used=500)
FRIDAY = office(BUSY, 5)
SUNDAY = office(EMPTY, 0)
#: The device's counts in the stage, what it has counted with the previous version, and the outcome.
OFFICES = {
    "unchanged on its first Saturday": (office(EMPTY, 0, EMPTY), {"last_day": FRIDAY, "baseline": FRIDAY}, "pass"),
    "swapped on a Saturday": (office(FULL, 0, EMPTY), {"last_day": FRIDAY}, "halt"),
    "constant on a Monday": (office(EMPTY, 5, BUSY), {"last_day": SUNDAY, "baseline": FRIDAY}, "halt"),
    "mends a drift": (office(BUSY, 9, FULL), {"baseline": FRIDAY}, "pass"),
    "the previous version has a fault": (
        office(EMPTY, 9, FULL),
        {"drift": Drift(state="outside", answers=500)},
        "wait",
    ),
    "the previous version had time for a part": (office(BUSY, 5, count(empty=250)), {}, "wait"),
    "an earlier device on a Saturday": (SUNDAY, {"last_day": FRIDAY}, "wait"),
    "an earlier device with a constant model": (office(EMPTY, 5), {"last_day": FRIDAY}, "halt"),
}


@pytest.mark.parametrize("case", OFFICES)
def test_a_stage_compares_like_with_like(case):
    counts, before, outcome = OFFICES[case]
    fleet = Fleet(1, "100")
    fleet.answer(counts)
    fleet.share("d0", 1, **before)
    row = fleet.tick()
    assert (row.is_settled, row.state == "HALTED") == (outcome == "pass", outcome == "halt")


def test_a_stage_reads_the_counts_of_a_sample(monkeypatch):
    monkeypatch.setattr(limits, "MAX_POOLED_SOURCES", 20)
    fleet = Fleet(300, "50,100")
    fleet.answer(CONSTANT)
    fleet.cloud.table.reads.clear()
    assert fleet.tick().state == "HALTED"
    assert fleet.cloud.table.reads.count("WATCHES#objects#2") == 40


@pytest.mark.parametrize(
    ("last", "verb", "ending"),
    [
        (USUAL, "Completed", ": it has passed its last stage, on all devices."),
        (CONSTANT, "Halted", ", because it did not pass stage 2. The devices return to version 1."),
    ],
)
def test_each_stage_that_passes_or_halts_is_in_the_record_of_changes_once(last, verb, ending):
    fleet = Fleet(stages="20,100")
    for counts in (USUAL, last):
        fleet.answer(counts)
        fleet.tick()
        fleet.tick(0)
    assert list_sentences(fleet.cloud.table)[2:] == [
        "Advanced the roll-out of version 2 of objects to stage 2 of 2: all devices (12 devices) instead of 20 %.",
        f"{verb} the roll-out of version 2 of objects{ending}",
    ]
