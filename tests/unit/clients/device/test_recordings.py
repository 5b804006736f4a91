"""A device that follows a log or a sound: pipes, files and folders, new versions, its health, and what it keeps."""

import json
import struct

import numpy as np
import pytest
import soundfile

from edgetrain import keys
from edgetrain.clients.device.answered import Answered
from edgetrain.clients.device.data import DataFolder
from edgetrain.clients.device.folders import Files
from edgetrain.clients.device.keeping import Keeper, KeepOptions
from edgetrain.clients.device.running import Pauses, Runner
from edgetrain.clients.device.sources import StandardInput
from edgetrain.clients.shared.data import read_examples
from edgetrain.contracts import SiteData
from edgetrain.errors import InputInvalid, UsageError
from edgetrain.inputs import Sound, Windows
from edgetrain.models.inference.made_up_inputs import make_self_test
from edgetrain.operating.fleet.devices import list_devices
from tests.helpers.devices.features import leave_out
from tests.helpers.fakes.pipes import Pipe
from tests.helpers.fakes.predictors import spec_for, use_matrices
from tests.helpers.object_sizes import measure_contents

LOG = Windows(channels=("ax",), rate=10, length=20, hop=10)
SOUND = Sound(window=8000, hop=4000)
HEADER = "time,ax,ay\n"
#: Ten seconds of the log, and three of the sound.
AX = np.sin(np.arange(100) / 9).round(2)
SAMPLES = (8000 * np.sin(np.arange(48_000) / 3000)).astype("<i2")


@pytest.fixture(autouse=True)
def matrices(monkeypatch):
    use_matrices(monkeypatch)


def describe_task(settings):
    return spec_for(settings.shape, ("low", "high"), input_kind=settings.to_json(), label_column="state")


def roll_out(cloud, version, settings):
    """Roll out a model whose logit for `high` is the mean of a window."""
    spec = describe_task(settings)
    model = json.dumps([[0, 1 / spec.x.size]] * spec.x.size).encode()
    files = {keys.SPEC_FILE: spec.model_dump_json().encode(), keys.MODEL_FILE: model}
    files[keys.SELF_TEST_FILE] = make_self_test(model, spec)
    cloud.rollouts.roll_out(cloud.versions.publish("objects", version, files), 100)


def write_rows(begin=0, end=100, shift=0):
    return [f"{row / 10 + shift},{AX[row % 100]},5\n" for row in range(begin, end)]


def write_wav(samples, length=0x80000000):
    """Return WAV with the length that arecord states on a pipe."""
    fields = b"RIFF", length + 36, b"WAVEfmt ", 16, 1, 1, 16_000, 32_000, 2, 16, b"data", length
    return struct.pack("<4sI8sIHHIIHH4sI", *fields) + samples.tobytes()


def compute_answers(values, length, rate, first=0):
    """Return what the model says about windows that overlap by half."""
    starts = range(first, len(values) - length + 1, length // 2)
    rows = [(at / rate, (at + length) / rate, 1 / (1 + np.exp(-values[at : at + length].mean()))) for at in starts]
    return [pytest.approx(row, abs=1e-4) for row in rows]


CASES = {
    "csv": (LOG, "".join([HEADER, *write_rows()]).encode(), compute_answers(AX, 20, 10)),
    "wav": (SOUND, write_wav(SAMPLES), compute_answers(SAMPLES / 2**15, 8000, 16_000)),
    "jsonl": (
        LOG,
        "".join(f'{{"time": {row / 10}, "ax": {AX[row]}}}\n' for row in range(40)).encode(),
        compute_answers(AX[:40], 20, 10),
    ),
}


class Listener:
    """A started device, and its lines."""

    def __init__(self, machine, keep=None):
        keeper = keep and Keeper(KeepOptions(*keep), machine.folder, machine.messages.append)
        self.machine = machine
        self.device = machine.start(send=None, keeper=keeper)
        self.lines = []
        self.device.sync()

    def answer(self, source, *, is_last=True):
        say = self.machine.messages.append
        self.runner = Runner(self.device, source, pauses=Pauses(), tell=self.lines.append, say=say)
        self.runner._answer_input(is_last=is_last)
        self.device.sync()
        return [(line["start"], line["end"], line["probabilities"]["high"]) for line in self.lines]

    def listen(self, *pieces, **options):
        return self.answer(StandardInput(Pipe(*pieces), options=options))

    def update(self, version, settings):
        return lambda: (roll_out(self.machine.cloud, version, settings), self.device.sync())

    @property
    def report(self):
        return list_devices(self.machine.cloud.devices).devices[0].tasks[0]


@pytest.mark.parametrize("ending", CASES)
def test_a_pipe_and_a_file_get_the_answers_of_their_windows(machine, cloud, tmp_path, ending):
    settings, body, expected = CASES[ending]
    roll_out(cloud, 1, settings)
    (file := tmp_path / f"a.{ending}").write_bytes(body)
    assert Listener(machine).answer(Files(file, is_watched=False)) == expected
    listener = Listener(machine)
    before_end = []
    size = len(body) // 14 | 1
    pieces = [body[at : at + size] for at in range(3, len(body), size)]
    assert listener.listen(body[:3], *pieces, lambda: before_end.extend(listener.lines)) == expected
    assert len(before_end) >= len(expected) - 2
    assert (listener.runner.unanswered, listener.report.refused) == (0, None)


@pytest.mark.parametrize("ending", ["csv", "wav"])
@pytest.mark.parametrize("restarts", [False, True])
def test_each_window_of_a_growing_file_is_answered_once(machine, cloud, tmp_path, ending, restarts):
    settings, body, expected = CASES[ending]
    roll_out(cloud, 1, settings)
    (folder := tmp_path / "in").mkdir()
    half = write_wav(SAMPLES[:24_000], 0) if ending == "wav" else body[: body.index(b"\n5.0") + 1]
    listener = Listener(machine)
    now = [0]
    source = None
    for written in (b"", half, body):  # the recorder also changes the length in its header
        (folder / f"a.{ending}").write_bytes(written)
        if restarts or source is None:
            source = Files(folder, answered=Answered(tmp_path, folder, print), clock=lambda: now[0])
        listener.answer(source, is_last=False)
        now[0] += 60
        answers = listener.answer(source, is_last=False)
    assert answers == expected


@pytest.mark.parametrize("name", ["a.flac", "newest-first.csv", "a.json"])
def test_a_file_that_cannot_be_followed_is_read_whole(machine, cloud, tmp_path, name):
    settings, body, expected = CASES[{"a.flac": "wav", "a.json": "jsonl"}.get(name, "csv")]
    roll_out(cloud, 1, settings)
    (folder := tmp_path / "in").mkdir()
    if name == "a.flac":
        soundfile.write(folder / name, SAMPLES, 16_000)
    elif name == "a.json":
        (folder / name).write_bytes(b"[%s]" % b",".join(body.splitlines()))
    else:
        (folder / name).write_text("".join([HEADER, *write_rows()[::-1]]))
    assert Listener(machine).answer(Files(folder)) == expected


def test_bad_lines_and_repeated_headers_cost_no_window_and_fail_no_version(machine, cloud):
    roll_out(cloud, 1, LOG.model_copy(update={"hop": 3}))
    listener = Listener(machine)
    listener.update(2, LOG)()
    swapped = [f"{row / 10},5,{AX[row]}\n" for row in range(60, 100)]
    rows = [HEADER, *write_rows(0, 30), "3,hot,5\n", "1,2,3,4\n", HEADER, *write_rows(30, 60), "time,ay,ax\n", *swapped]
    assert listener.listen("".join(rows)) == CASES["csv"][2]
    assert any("line 32: ax is 'hot'" in message for message in machine.messages)
    report = listener.report
    assert (report.version, report.health, report.refused.count, report.refused.total) == (2, "healthy", 2, 92)


def test_sensors_may_take_turns_in_json_lines(machine, cloud):
    roll_out(cloud, 1, LOG.model_copy(update={"channels": ("ax", "ay")}))
    lines = [json.dumps({"time": at / 20, ("ax", "ay")[at % 2]: (1, -1)[at % 2]}) + "\n" for at in range(60)]
    listener = Listener(machine)
    bad = '{"time": 2.9\n{"time": 2.9, "ax": [1]}\n'
    answers = listener.listen("".join(lines[:30]), lines[30], bad + "".join(lines[31:]))
    assert (answers, listener.runner.unanswered) == ([(0, 2, pytest.approx(0.5)), (1, 3, pytest.approx(0.5))], 2)
    assert any("line 33" in message for message in machine.messages)


@pytest.mark.parametrize("shift", [3600, -3600])
def test_no_window_spans_a_jump_of_the_clock_and_the_health_counts_it(machine, cloud, shift):
    roll_out(cloud, 1, LOG)
    listener = Listener(machine)
    answers = listener.listen("".join([HEADER, *write_rows(0, 30), *write_rows(30, 60, shift)]))
    assert [start for start, *_ in answers] == [0, 1, 3 + shift, 4 + shift]
    assert (listener.report.health, listener.report.refused.cause, listener.runner.unanswered) == ("healthy", "gaps", 0)


@pytest.mark.parametrize("row", ["{},1,5\n", "{}e-1,,5\n", ",{},5\n"])
def test_a_log_that_gives_no_window_is_unhealthy(machine, cloud, row):
    roll_out(cloud, 1, LOG)
    listener = Listener(machine)
    assert listener.listen(HEADER + "".join(map(row.format, range(50)))) == []
    assert listener.report.health == "unhealthy"
    with pytest.raises(InputInvalid, match="none of the input"):
        listener.runner.check_answered(once=True)


@pytest.mark.parametrize("length", [20, 30])
def test_a_new_version_continues_a_log_without_times(machine, cloud, length):
    roll_out(cloud, 1, LOG)
    listener = Listener(machine)
    rows = [f"{value},5\n" for value in AX]
    update = listener.update(2, LOG.model_copy(update={"length": length, "hop": length // 2}))
    answers = listener.listen("ax,ay\n", "".join(rows[:55]), update, "".join(rows[55:]), rate="10")
    assert [line["version"] for line in listener.lines[:3]] == [1, 1, 2]
    assert answers[2:] == compute_answers(AX, length, 10, first=20 if length == 20 else 55)


def test_a_version_with_another_window_continues_a_sound(machine, cloud):
    roll_out(cloud, 1, SOUND)
    listener = Listener(machine)
    update = listener.update(2, Sound(window=16_000, hop=8000))
    answers = listener.listen(write_wav(SAMPLES[:20_000]), update, SAMPLES[20_000:].tobytes())
    assert answers == CASES["wav"][2][:4] + compute_answers(SAMPLES / 2**15, 16_000, 16_000, first=16_000)


@pytest.mark.parametrize("settings", [LOG.model_copy(update={"channels": ("ax", "az")}), SOUND])
def test_a_version_that_refuses_the_stream_fails_and_no_window_is_lost(machine, cloud, settings):
    roll_out(cloud, 1, LOG)
    listener = Listener(machine)
    rows = write_rows()
    answers = listener.listen(HEADER, "".join(rows[:5]), listener.update(2, settings), rows[5], "".join(rows[6:]))
    assert answers == CASES["csv"][2]
    assert (listener.report.version, listener.report.failure.version) == (1, 2)


def test_sound_without_a_header_ends_the_stream_and_unused_options_are_refused(machine, cloud):
    roll_out(cloud, 1, SOUND)
    listener = Listener(machine)
    assert listener.listen(SAMPLES.tobytes(), pytest.fail) == []
    assert "arecord" in machine.messages[-1]
    assert listener.report.health == "unhealthy"
    with pytest.raises(UsageError, match="--rate"):
        listener.listen(write_wav(SAMPLES), rate="8000")


@pytest.mark.parametrize("ending", ["csv", "wav"])
def test_the_state_of_a_stream_does_not_grow(machine, cloud, ending):
    settings, body, _ = CASES[ending]
    roll_out(cloud, 1, settings)
    sizes = []
    for count in (2, 8):
        more = ["".join(write_rows(shift=10 * at)) if ending == "csv" else SAMPLES.tobytes() for at in range(1, count)]
        Listener(machine).answer(source := StandardInput(Pipe(body, *more)))
        sizes.append(measure_contents(source._reader.cutting))
    assert sizes[1] < 1.05 * sizes[0]


def test_doubtful_windows_are_kept_apart_and_once_and_train_as_corrected(machine, cloud, tmp_path):
    roll_out(cloud, 1, LOG)
    values = np.concatenate([np.full(100, 50.0), np.arange(1, 201) / 256])
    log = HEADER + "".join(f"{row / 10},{value},5\n" for row, value in enumerate(values))
    kept = tmp_path / "kept"
    corrected = tmp_path / "corrected"
    Listener(machine, [kept]).listen(log)
    kept.rename(corrected)
    (file,) = corrected.glob("*-at-20.0.csv")
    file.write_bytes(file.read_bytes().replace(b"high", b"low"))
    read = DataFolder(corrected, print).examples(describe_task(LOG))
    assert {int(y): x.ravel().tolist() for x, y in zip(read.x, read.y["y"], strict=True)} == {
        1: [*values[100:120]],
        0: [*values[200:220]],
    }
    assert len(read.x) == 2
    Listener(machine, [kept]).listen(log)
    assert not kept.exists()


def test_a_kept_window_trains_although_it_ends_with_a_sum_and_the_task_has_decimal_commas(machine, cloud, tmp_path):
    settings = Windows(channels=("ax", "ay"), rate=10, length=20, hop=20, decimal=",")
    roll_out(cloud, 1, settings)
    values = [1.125, *[0] * 18, 1.125]
    lines = [json.dumps({"time": row / 10, "ax": value, "ay": -3 * value}) + "\n" for row, value in enumerate(values)]
    Listener(machine, [tmp_path / "kept"]).listen("".join(lines))
    corrected = (tmp_path / "kept").rename(tmp_path / "corrected")
    read = DataFolder(corrected, print).examples(describe_task(settings))
    assert read.x.tolist() == [[[value, -3 * value] for value in values]]


def test_clips_are_kept_within_the_limit_and_silence_is_not(machine, cloud, tmp_path):
    roll_out(cloud, 1, SOUND)
    samples = np.concatenate([np.zeros(32_000), np.random.default_rng(0).integers(0, 9000, 200_000)]).astype("<i2")
    Listener(machine, [tmp_path / "kept", 0.02]).listen(write_wav(samples))
    (clip,) = tmp_path.glob("kept/*/*.wav")
    assert clip.parent.name == "high"
    assert np.array_equal(soundfile.read(clip, dtype="int16")[0], samples[28_000:36_000])
    assert "reached its limit" in machine.messages[-1]


def test_owners_count_and_hold_out_clips_and_not_their_copies(tmp_path):
    spec = describe_task(SOUND.model_copy(update={"copies": 2}))
    rng = np.random.default_rng(0)
    for number in range(20):
        (folder := tmp_path / spec.labels[number % 2]).mkdir(exist_ok=True)
        soundfile.write(folder / f"{number}.wav", rng.normal(0, 0.1, 4000), 16_000)
    data = DataFolder(tmp_path, print)
    assert len(data) == 20
    for read in (data.examples(spec, 1), read_examples(tmp_path, spec, "north", SiteData())):
        assert 0 < len(read.test_x) == read.test_people == 20 - read.people
        assert len(read.x) == 3 * read.people
    for read in (data.examples(spec), data.examples(spec, 15)):
        assert (len(read.x), read.people, len(read.test_x)) == (60, 20, 0)


def test_no_reading_is_in_both_a_devices_training_and_its_test_set(tmp_path):
    rows = [f"{row / 10},{row},{('low', 'high')[row // 100 % 2]}\n" for row in range(2000)]
    (tmp_path / "a.csv").write_text("time,ax,state\n" + "".join(rows))
    read = DataFolder(tmp_path, print).examples(describe_task(LOG), 1)
    assert len(read.test_x)
    assert not len(np.intersect1d(read.x, read.test_x))


@pytest.mark.parametrize(
    ("lack", "settings"),
    [("input_logs", LOG), ("several_sensors", LOG.model_copy(update={"slow_channels": {"ax": 3.0}}))],
)
def test_a_device_that_cannot_read_the_input_keeps_its_version(machine, cloud, monkeypatch, lack, settings):
    cloud.roll_out(1, model="rows")
    with monkeypatch.context() as earlier:
        leave_out(earlier, lack)
        listener = Listener(machine)
        listener.update(2, settings)()
    assert (listener.report.version, listener.report.failure, listener.report.lacks) == (1, None, lack)
    listener.device.sync()
    assert listener.report.version == 2
