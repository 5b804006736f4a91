"""A device counts its input and tells its owner of a change. Counts leave only on the owner's terms."""

import io
import json
from types import SimpleNamespace

import numpy as np
import pytest

from edgetrain import keys, limits
from edgetrain.clients.device.folders import Files
from edgetrain.clients.device.running import Pauses, Runner
from edgetrain.clients.device.shadow import Shadow
from edgetrain.clients.device.sharing import Sharing
from edgetrain.clients.device.sources import StandardInput
from edgetrain.clients.device.terms import terms_of_options
from edgetrain.clients.device.watching import Watcher
from edgetrain.clients.shared import layout
from edgetrain.common.http import Reply
from edgetrain.contracts import DeviceReport
from edgetrain.contracts.devices import StagePlan
from edgetrain.contracts.drift import Counts, Histogram, Reference
from edgetrain.errors import ApiUnavailable
from edgetrain.inputs import Sound, Windows
from edgetrain.models.inference.made_up_inputs import make_self_test
from edgetrain.owners.site.device_policy import read_device_terms
from edgetrain.sdk.sites.owner import open_site
from edgetrain.server.operations.watch_fleet import watch_fleet
from edgetrain.tables import Category, Columns, Number
from tests.helpers.fakes.counts import build_counts
from tests.helpers.fakes.disks import full_disk
from tests.helpers.fakes.predictors import spec_for, use_matrices

COLUMNS = Columns(Number("pressure", mean=5.0, deviation=1.1), Category("line", ["A"]))
ROWS = spec_for((2,), ("worn", "fine"), table_columns=COLUMNS.to_json())
PSI = 14.5
OUTSIDE = "this device gets input far outside that of its first days: pressure"


class Pump:
    """A device, and all reports that leave it. `reply` changes the API's answers."""

    def __init__(self, machine, monkeypatch):
        self.machine = machine
        self.cloud = machine.cloud
        self.reports = []
        self.reply = lambda answer, _: answer
        self.rng = np.random.default_rng(2)
        request = self.cloud.request

        def record(method, url, headers, body):
            answer = request(method, url, headers, body)
            if body:
                self.reports.append(DeviceReport.model_validate_json(body))
            return self.reply(answer, body or b"")

        use_matrices(monkeypatch)
        monkeypatch.setattr(self.cloud, "request", record)
        self.roll_out(1)

    def roll_out(self, version, spec=ROWS, sign=1, plan=None, **files):
        model = json.dumps([[0, sign / spec.x.size]] * spec.x.size).encode()
        files |= {keys.SPEC_FILE: spec.model_dump_json().encode(), keys.MODEL_FILE: model}
        files[keys.SELF_TEST_FILE] = make_self_test(model, spec)
        self.cloud.rollouts.roll_out(self.cloud.versions.publish("objects", version, files), 100, plan=plan)

    def start(self, *, shares=True, terms=None):
        sharing = Sharing(terms or terms_of_options("objects")) if shares else None
        self.watcher = Watcher(
            self.machine.folder,
            self.machine.messages.append,
            sharing=sharing,
            clock=lambda: self.cloud.now,
        )
        self.device = self.machine.start(send=None, watcher=self.watcher)
        return self

    def answer(self, source):
        Runner(self.device, source, pauses=Pauses(), tell=len, say=self.machine.messages.append).once()

    def measure(self, count, factor=1):
        rows = "".join(f"{value * factor:.4f},Smith\n" for value in self.rng.normal(5, 1, count))
        self.answer(StandardInput(io.BytesIO(f"pressure,line\n{rows}".encode())))

    def end_day(self):
        self.cloud.now += limits.COUNTED_DAY_SECONDS
        self.device.sync()

    def count_messages(self, text):
        return sum(text in message for message in self.machine.messages)

    @property
    def parts(self):
        return [report.counts for report in self.reports if report.counts]

    @property
    def sizes(self):
        return [(part.counts and part.counts.answers, part.ends_day) for part in self.parts]

    @property
    def smallest_group(self):
        return min(min((one.bins | one.categories).values()) for part in self.parts for one in part.counts.histograms)


@pytest.fixture
def pump(machine, monkeypatch):
    return Pump(machine, monkeypatch)


def stage(answer, _):
    return Reply(answer.status, {**answer.headers, "x-staged": "yes"}, answer.body)


def test_psi_for_bar_is_told_to_the_owner_and_changes_nothing_that_leaves(pump):
    sent = []
    for factor in (1, PSI):
        pump.reports = []
        pump.start(shares=False).measure(1000, factor)
        pump.end_day()
        sent.append(pump.reports)
        assert pump.count_messages(OUTSIDE) == (factor == PSI)
    assert sent[0] == sent[1]
    assert not pump.parts


def test_a_column_gets_one_note_in_an_hour(pump):
    pump.start()

    class Slow(io.BytesIO):
        def read1(self, _size=-1):
            pump.cloud.now += 1000
            return self.readline()

    pump.answer(StandardInput(Slow(b"pressure,line\n" + b"70,A\n" * 7)))
    assert pump.count_messages("pressure") == 2


def test_values_far_outside_are_not_diluted_by_the_day_so_far(pump):
    pump.start().measure(400)
    pump.measure(60, PSI)
    pump.measure(60, PSI)
    assert (pump.sizes[0], len(pump.parts), pump.count_messages(OUTSIDE)) == ((400, True), 2, 1)
    pump.end_day()
    assert sum(size for size, _ in pump.sizes) == 520


def test_a_part_fits_the_limit_with_its_first_histograms(pump, monkeypatch):
    pump.start().measure(100)
    monkeypatch.setattr(limits, "MAX_COUNTS_BYTES", 150)
    pump.end_day()
    assert [one.subject for one in pump.parts[0].counts.histograms] == ["answer"]


def test_a_change_and_its_end_are_told_across_restarts(pump):
    for factor, told in ((1, (0, 0)), (1, (0, 0)), (1.5, (1, 0)), (1, (1, 1))):
        pump.start(shares=False).measure(200, factor)
        pump.watcher.store()
        pump.start(shares=False).end_day()
        pump.watcher.store()
        assert (pump.count_messages("has changed: pressure"), pump.count_messages("is steady")) == told


def test_a_part_has_a_minimum_no_small_group_and_no_cell(pump):
    pump.start().measure(49)
    pump.end_day()
    assert not pump.parts
    pump.measure(1)
    assert pump.sizes == [(50, True)]
    assert pump.smallest_group >= 10
    assert "Smith" not in pump.parts[0].model_dump_json()


@pytest.mark.parametrize("shares", [False, True])
def test_a_stage_gets_disjoint_parts_only_by_the_owners_choice(pump, shares):
    pump.start(shares=shares).reply = stage
    for count in (60, 30, 40, 5):
        pump.measure(count)
    pump.end_day()
    assert pump.sizes == ([(60, False), (70, False), (None, True)] if shares else [])
    assert pump.reports[-1].answered == 135


def test_a_new_version_ends_the_day_of_the_previous_one(pump):
    pump.start().measure(70)
    pump.roll_out(2)
    pump.measure(500)
    assert [(part.version, part.counts.answers) for part in pump.parts] == [(1, 70), (2, 500)]


def test_nothing_leaves_from_before_the_latest_choice(pump):
    pump.start().measure(70)
    pump.cloud.away = True
    pump.measure(500)
    pump.measure(70)
    pump.watcher.store()
    pump.cloud.away = False
    pump.start(shares=False).measure(30)
    pump.watcher.store()
    pump.start().measure(55)
    pump.end_day()
    assert pump.sizes == [(55, True)]


def test_after_a_lost_reply_and_a_crash_the_same_part_is_repeated(pump):
    def lose(answer, body):
        if b'"counts"' in body:
            raise ApiUnavailable("lost")
        return answer

    pump.start().reply = lose
    pump.measure(500)
    pump.start().reply = stage
    pump.end_day()
    first, second = pump.parts
    assert first == second


def test_a_rejected_part_blocks_no_report(pump):
    pump.start().reply = lambda answer, body: Reply(413, {}, b"") if b'"counts"' in body else answer
    pump.measure(500)
    pump.end_day()
    assert (len(pump.parts), pump.count_messages("rejected counts"), pump.reports[-1].answered) == (1, 1, 500)


def test_a_full_disk_and_a_damaged_file_stop_only_the_sending(pump):
    pump.machine.start(send=None).sync()
    (pump.machine.folder / "counts.json").write_text("{")
    with full_disk():
        pump.start().measure(100, PSI)
    assert [*map(pump.count_messages, ("is damaged", "No space", "far outside the training data: pressure"))] == [
        1,
        1,
        1,
    ]
    assert not pump.parts


def test_a_policy_sets_the_minimum_pauses_and_logs_what_leaves(pump, tmp_path):
    (file := tmp_path / "site.toml").write_text('[tasks.objects]\nshares = ["counts"]\nmin_group = 30\n')
    terms = read_device_terms(file, "objects")
    site = open_site(file, progress=False)
    pump.start(terms=terms).measure(149)
    pump.end_day()
    site.pause()
    pump.measure(51)
    pump.end_day()
    site.resume()
    (damaged := terms.home / layout.record(3)).write_text("{")
    pump.device.sync()
    assert (pump.parts, pump.count_messages("audit log")) == ([], 1)
    damaged.unlink()
    pump.device.sync()
    assert pump.sizes == [(200, True)]
    assert pump.smallest_group >= 30
    assert site.log().entries[-1].record.counts == {"objects": pump.parts[0]}


def test_an_upgraded_device_runs_without_the_reference_and_then_gets_it(pump):
    reference = Reference(
        counts=Counts(answers=900, histograms=[Histogram(subject="answer", categories={"worn": 900})])
    )
    pump.roll_out(2, **{keys.REFERENCE_FILE: reference.model_dump_json().encode()})
    pump.start().device.sync()
    next(pump.machine.folder.rglob(keys.REFERENCE_FILE)).unlink()
    assert pump.start().device.predictor().reference is None
    pump.measure(500)
    assert pump.count_messages("differs from the version's reference, which is no alarm: the answer is") == 1


def write_input(kind, folder, values):
    """Write one example for each of the values [examples, ...], which are between 0 and 1."""
    import soundfile
    from PIL import Image

    if kind == "arrays":
        np.save(folder / "a.npy", values)
    elif kind == "logs":
        (folder / "a.csv").write_text("time,ax\n" + "".join(f"{at / 10},{one}\n" for at, one in enumerate(values.flat)))
    elif kind == "sound":
        soundfile.write(folder / "a.wav", values.ravel() - values.mean(), 16_000)
    else:
        for at, image in enumerate(values):
            Image.fromarray((255 * image).astype(np.uint8)).save(folder / f"{at}.png")


@pytest.mark.parametrize("kind", ["arrays", "images", "logs", "sound"])
def test_every_kind_of_input_is_counted_and_its_change_told(pump, tmp_path, kind):
    settings = {
        "logs": Windows(channels=("ax",), rate=10, length=10, hop=10),
        "sound": Sound(window=8000, hop=8000),
    }.get(kind)
    shape = {"arrays": (3,), "images": (8, 8, 3)}.get(kind) or settings.shape
    pump.roll_out(2, spec_for(shape, ("low", "high"), **({"input_kind": settings.to_json()} if settings else {})))
    pump.start()
    for day, gain in enumerate((1, 1, 0.05)):
        (folder := tmp_path / str(day)).mkdir()
        write_input(kind, folder, gain * pump.rng.uniform(0.3, 1, (60, *shape)))
        pump.answer(Files(folder))
        pump.end_day()
        assert pump.count_messages("has changed") == (gain != 1)
    assert pump.sizes == [(60, True)] * 3
    assert {one.subject for one in pump.parts[0].counts.histograms} == {"answer", "confidence", "input"}


@pytest.mark.parametrize(("sign", "reason"), [(1, None), (-1, "against 0 % with version 1 on the same input")])
def test_a_stage_gets_both_versions_answers_for_the_same_input(pump, sign, reason):
    cloud = pump.cloud
    pump.start().measure(100)
    pump.roll_out(2, sign=sign, plan=StagePlan(percents=(100,), wait_seconds=3_600))
    for _ in range(6):
        pump.measure(80, -1)
        cloud.now += 600
    assert [part.counts.answers for part in pump.parts if part.version == 2] == [80, 80, 160]
    watch_fleet(cloud.devices, cloud.versions, cloud.measures, cloud.clock())
    rollout = cloud.devices.rollout("objects")
    assert (rollout.is_settled, rollout.halt_reason) == (
        not reason,
        reason and f"100 % of its answers are 'fine', {reason}",
    )


def test_the_previous_version_gets_a_fifth_of_the_time():
    clock = SimpleNamespace(now=0)
    counts = build_counts()

    def answer(_):
        clock.now += 1
        return 1, SimpleNamespace(counts=counts), ()

    shadow = Shadow(lambda: clock.now)
    compared = 0
    while clock.now < 1000:
        clock.now += 1
        compared += shadow.add_answers(counts, SimpleNamespace(answer=answer), []) != counts
    assert compared == pytest.approx(200 + 10, abs=1)


def test_steps_are_the_same_row_by_row_and_a_stuck_sensor_is_told_across_versions(pump):
    class Slow(io.BytesIO):
        def read1(self, _size=-1):
            return self.readline()

    pump.start()
    for version, (stream, values) in enumerate(
        [(io.BytesIO, (3, 4, 7, 7)), (Slow, (3, 4, 7, 7)), *[(Slow, (5,) * 4)] * 3], 2
    ):
        assert not pump.count_messages("stuck")
        pump.roll_out(version)
        pump.answer(StandardInput(stream(("pressure,line\n" + "".join(f"{one},A\n" for one in values) * 15).encode())))
        pump.end_day()
    assert [part.counts.histograms[2].steps.size for part in pump.parts] == [
        2.3,
        2.3,
        0,
        0,
        0,
    ]  # the cube root of 1 * 3 * 4
    assert pump.count_messages("may have a stuck sensor: pressure") == 1


def test_a_stray_file_without_a_line_end_is_refused_only_once(pump, tmp_path):
    (folder := tmp_path / "input").mkdir()
    (folder / "stray.csv").write_text("hello")
    pump.start().device.sync()
    runner = Runner(
        pump.device,
        Files(folder, clock=lambda: pump.cloud.now),
        pauses=Pauses(),
        tell=len,
        say=pump.machine.messages.append,
    )
    for _ in range(4):
        runner._answer_input(is_last=False)
        pump.cloud.now += 10
    assert (pump.count_messages("has no line end"), pump.count_messages("is not a header")) == (1, 1)
