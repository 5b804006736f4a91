"""A device's personal model: when it is made, what it is judged on, what it survives, and that nothing of it leaves."""

import json
import os
import shutil
import time
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest

from edgetrain import keys
from edgetrain.clients.device import personalising, starting
from edgetrain.clients.device.api import DeviceApi
from edgetrain.clients.device.conditions import Condition
from edgetrain.clients.device.data import DataFolder
from edgetrain.clients.device.enrolling import join
from edgetrain.clients.device.folders import Files
from edgetrain.clients.device.identity import read_identity
from edgetrain.clients.device.machine import Machine
from edgetrain.clients.device.own_model import OwnPredictor
from edgetrain.clients.device.personal_inputs import count_changes
from edgetrain.clients.device.personalising import PersonalOptions
from edgetrain.clients.device.running import Pauses, Runner
from edgetrain.clients.device.sharing import Sharing
from edgetrain.clients.device.terms import terms_of_options
from edgetrain.clients.device.trained_examples import mark_round
from edgetrain.clients.device.training import Trainer
from edgetrain.common.cores import usable_cores
from edgetrain.contracts.devices import StagePlan
from edgetrain.contracts.tickets import Measuring
from edgetrain.errors import ModelDiverged, UsageError
from edgetrain.federated import weights
from edgetrain.federated.learners.registry import create_learner
from edgetrain.models.runtime.programs import load_built
from tests.helpers.devices.personal import ROW, SPEC, draw_rows, make_files, roll_out_trees, write_examples
from tests.helpers.disk_steps import copy_each_step, fill_disk, restore
from tests.helpers.fakes.devices import API
from tests.helpers.fakes.rounds import OpenDeployment

SHARED = ("shared", "worn")
PERSONAL = ("personal", "good")


@dataclass
class Pump:
    """An enrolled device with a folder of examples. `start` is the start of its program."""

    root: Path
    cloud: OpenDeployment = field(default_factory=lambda: OpenDeployment(now=time.time()))
    said: list[str] = field(default_factory=list)

    def __post_init__(self):
        self.home = self.root / "device"
        self.data = self.root / "data"
        self.own = self.home / "tasks/pumps/personal"
        self.training = self.home / "training/pumps"
        join(self.home, API, self.cloud.code(), self.cloud)
        self.data.mkdir()
        (self.root / "row.jsonl").write_text(json.dumps(ROW) + "\n")

    @contextmanager
    def start(self, *, is_personal=True, sharing=None, **options):
        reach = {"api": None, "http": self.cloud, "say": self.said.append}
        with starting.open_device(
            self.home, "pumps", send=None, is_personal=is_personal, sharing=sharing, **reach
        ) as self.device:
            if not self.cloud.away:
                self.device.sync()
            if is_personal:
                options = PersonalOptions(self.data, **options)
                self.look = starting.create_personaliser(self.home, self.device, options, **reach).look
            yield

    def answer_file(self, file):
        lines = []
        source = Files(file, is_watched=False)
        Runner(self.device, source, pauses=Pauses(), tell=lines.append, say=self.said.append)._answer_input(
            is_last=True
        )
        return lines

    def answer(self):
        (line,) = self.answer_file(self.root / "row.jsonl")
        return line["version"], (line.get("model"), line["label"])

    def roll_out(self, version):
        roll_out_trees(self.cloud, version)
        self.device.sync()

    def take_round(self, day, *, measures):
        """Train in a round of this day of the month in whose first days the versions are published."""
        api = DeviceApi(*read_identity(self.home), self.cloud, clock=lambda: self.cloud.now)
        files = make_files(1)
        ticket = self.cloud.open_round(
            day,
            task="pumps",
            round=1,
            spec=self.cloud.file(files[keys.SPEC_FILE]),
            weights=self.cloud.file(weights.encode(create_learner(SPEC).make_initial_model())),
            learner=SPEC.learner,
            deadline=f"2026-01-{day:02d}T12:00:00+00:00",
            measuring=Measuring(work="train", run_id="run", round=1, wants_metrics=True, least_examples=5)
            if measures
            else None,
        )
        trainer = Trainer(api, DataFolder(self.data, len), terms_of_options("pumps"), load_built, folder=self.home)
        done = trainer.take_part(ticket)
        assert done.state == "counted", done.reason
        return done


@pytest.fixture
def pump(tmp_path):
    made = Pump(tmp_path)
    roll_out_trees(made.cloud, 1)
    write_examples(made.data, 120)
    return made


@pytest.fixture
def steps(monkeypatch):
    """The arguments of each local step."""
    calls = []
    make = personalising.make_personal_model

    def record(program, shared, training, held_out, **more):
        calls.append(SimpleNamespace(x=training[0], test_x=held_out[0], cores=usable_cores(), **more))
        return make(program, shared, training, held_out, **more)

    monkeypatch.setattr(personalising, "make_personal_model", record)
    return calls


def as_set(x):
    return {*map(tuple, x.tolist())}


def test_a_device_without_a_worn_pump_keeps_the_shared_model_and_names_the_class(pump):
    for file in pump.data.iterdir():
        file.write_text(file.read_text().replace("worn", "good"))
    with pump.start():
        pump.look()
        assert pump.answer() == (1, SHARED)
        assert pump.said[-1].endswith('could lose a class. It has too few examples to test a model on "worn".')


def test_a_new_device_gets_a_model_for_each_version_and_a_rollback_takes_it_back(pump, steps):
    with pump.start():
        assert pump.answer() == (1, SHARED)
        pump.look()
        assert pump.answer() == (1, PERSONAL)
        assert "version 1, 120 labelled examples: this device answers with a personal model" in pump.said[-1]
        assert (len(steps[0].x), steps[0].has_taken_part) == (120, False)
        fresh = pump.answer_file(write_examples(pump.root / "new", 200, seed=9))
        is_right = [
            (line["label"] == "worn") == (age > 0.5) for line, age in zip(fresh, draw_rows(200, 9)[:, 1], strict=True)
        ]
        assert np.mean(is_right) > 0.85
        first = pump.answer_file(pump.root / "row.jsonl")[0]["probabilities"]

        pump.roll_out(2)
        assert pump.answer() == (2, SHARED)
        pump.look()
        assert pump.answer() == (2, PERSONAL)
        pump.cloud.rollouts.roll_back("pumps")
        pump.device.sync()
        assert pump.answer() == (1, PERSONAL)
        assert pump.answer_file(pump.root / "row.jsonl")[0]["probabilities"] == first
        pump.look()
        assert [path.name[:6] for path in pump.own.iterdir() if path.is_dir()] == ["000001"]
    pump.cloud.away = True
    with pump.start():
        assert pump.answer() == (1, PERSONAL)
        pump.look()
    assert len(steps) == 2
    with pump.start(is_personal=False):
        assert pump.answer() == (1, (None, "worn"))


def test_it_is_made_anew_only_after_clear_changes_also_without_a_network(pump, steps):
    (pump.data / "0.csv").unlink()
    with pump.start():
        pump.look()
        assert pump.said[-1].endswith("keeps the shared model, because it has too few labelled examples")
        pump.cloud.away = True
        for seed, (count, made) in enumerate([(9, 0), (111, 1), (29, 1), (1, 2)]):
            write_examples(pump.data, count, seed)
            pump.look()
            assert len(steps) == made
        assert pump.answer() == (1, PERSONAL)
        (pump.data / "bad.csv").write_text("heat,age,state\nhot,1,worn\n")
        pump.look()
        assert "no personal model is made now" in pump.said[-1]
        assert pump.answer() == (1, PERSONAL)
        (pump.data / "bad.csv").unlink()
        write_examples(pump.data, 111, 1, cause="heat")  # corrected labels
        pump.look()
        assert (len(steps), pump.answer()[1][1]) == (3, "worn")
        for file in pump.data.iterdir():
            file.unlink()
        pump.look()
        assert pump.answer() == (1, SHARED)


def test_overlapping_exports_give_the_same_model_and_figures(pump):
    with pump.start():
        pump.look()
        once = pump.said[-1]
        (file,) = pump.data.iterdir()
        head, *rows = file.read_text().splitlines(keepends=True)
        (pump.data / f"z{file.name}").write_text("".join([head, *rows[40:] * 3]))
        pump.look()
    assert "personal model: the shared model, continued on them. Its" in once
    assert pump.said[-1] == once.replace("120 labelled examples", "360 labelled examples, of which 240 are copies")


def test_changes_count_copies_and_replacements():
    assert count_changes(np.uint64([1, 1, 2]), np.uint64([2, 1, 1])) == 0
    assert count_changes(np.uint64([1, 2]), np.uint64([1, 1, 1, 2])) == 2
    assert count_changes(np.uint64([1, 2, 3]), np.uint64([3, 4])) == 2


def test_it_is_judged_on_examples_that_the_version_has_not_trained_on(pump, steps):
    done = pump.take_round(1, measures=True)
    with pump.start():
        pump.look()
        assert not steps[-1].has_taken_part, "version 1 was published before that round"
        pump.roll_out(2)
        pump.look()
        assert (steps[-1].has_taken_part, len(steps[-1].x), len(steps[-1].test_x)) == (
            True,
            done.num_examples,
            done.tested,
        )
    with pump.start(is_personal=False):
        assert pump.take_round(2, measures=False).num_examples == 120
    with pump.start():
        pump.roll_out(3)
        pump.look()
        assert (len(steps[-1].x), len(steps[-1].test_x)) == (120, 0)
        assert "the shared model has trained on all others" in pump.said[-1]
        write_examples(pump.data, 150, seed=1)
        pump.device.personal.mark_use(is_in_use=False)
        assert pump.take_round(3, measures=False).num_examples == 270, "but after the version's publication"
        pump.look()
        assert len(steps[-1].x) + len(steps[-1].test_x) == 270
        assert set() < as_set(steps[-1].test_x) < as_set(draw_rows(150, 1))


def test_it_keeps_its_test_set_out_of_rounds_without_metrics(pump, steps):
    with pump.start():
        done = pump.take_round(1, measures=False)
        pump.roll_out(2)
        pump.look()
        assert (len(steps[0].x), pump.answer()) == (done.num_examples, (2, PERSONAL))
    assert 80 < done.num_examples < 110
    assert (pump.cloud.offers[0].tally, pump.cloud.offers[0].can_measure) == (None, False)


def test_after_rounds_of_an_earlier_release_it_is_judged_on_the_usual_test_set(pump, steps):
    done = pump.take_round(5, measures=True)
    shutil.rmtree(pump.training / "client-state")
    assert not (pump.home / "format.json").exists()
    for _ in range(2):
        with pump.start():
            pump.look()
        assert (steps[-1].has_taken_part, len(steps[-1].test_x)) == (True, done.tested)
        shutil.rmtree(pump.own)
        pump.take_round(6, measures=True)
    assert len(steps) == 2


def test_a_kill_at_any_step_leaves_a_whole_model_and_the_next_start_finishes(pump, tmp_path):
    with pump.start(), copy_each_step(pump.home, tmp_path / "first") as first:
        pump.look()
    write_examples(pump.data, 60, seed=1)
    with pump.start(), copy_each_step(pump.home, tmp_path / "second") as second:
        pump.look()
    assert min(len(first), len(second)) > 5
    for copy in (*first, *second):
        restore(copy, pump.home)
        with pump.start():
            assert pump.answer() in ([(1, PERSONAL)] if copy in second else [(1, SHARED), (1, PERSONAL)])
            pump.look()
            assert pump.answer() == (1, PERSONAL)
            assert "180 labelled examples" in pump.said[-1]
        assert len([*pump.own.glob("*/*")]) == 4, "the record, the keys, and the shared and the personal weights"


def test_damaged_files_are_made_again(pump):
    with pump.start():
        pump.look()
    for file in [*pump.own.glob("*/*")]:
        file.write_bytes(file.read_bytes()[:-8])
        with pump.start():
            assert pump.answer() in [(1, SHARED), (1, PERSONAL)]
            pump.look()
            assert pump.answer() == (1, PERSONAL)


def test_work_that_keeps_ending_the_program_rests_for_a_day(pump, monkeypatch, tmp_path):
    def crash(*_, **__):
        shutil.copytree(pump.home, tmp_path / "crashed", dirs_exist_ok=True)
        raise SystemExit

    with monkeypatch.context() as patched:
        patched.setattr(personalising, "make_personal_model", crash)
        for _ in range(2):
            with pytest.raises(SystemExit), pump.start():
                pump.look()
            restore(tmp_path / "crashed", pump.home)
    with pump.start():
        pump.look()
        assert "has ended 2 times" in pump.said[-1]
        assert (pump.answer(), pump.device.models.state.failure) == ((1, SHARED), None)
        os.utime(next(pump.own.glob("*/attempts")), (0, time.time() - 90_000))
        pump.look()
        assert pump.answer() == (1, PERSONAL)


def test_it_leaves_room_on_the_disk_and_survives_a_full_one(pump, monkeypatch):
    with pump.start():
        with monkeypatch.context() as patched:
            patched.setattr(
                shutil, "disk_usage", lambda _: SimpleNamespace(free=len(make_files(1)[keys.WEIGHTS_FILE]) + 1)
            )
            pump.look()
        assert "room for the next version" in pump.said[-1]
        assert not [*pump.own.glob("*/*")]
        pump.look()
        write_examples(pump.data, 60, seed=1)
        with fill_disk(pump.home):
            pump.look()
        assert "no personal model is made now" in pump.said[-1]
        assert pump.answer() == (1, PERSONAL)
        pump.look()
        assert "180 labelled examples: this device answers with a personal model" in pump.said[-1]


def test_it_waits_for_the_owners_conditions_and_for_rounds_and_keeps_to_the_cores(pump, steps, monkeypatch):
    load = [1e3]
    monkeypatch.setattr(starting, "Machine", lambda: Machine(load=lambda: (load[0],)))
    monkeypatch.setattr("edgetrain.common.cores.visible_cores", lambda: 4)
    monkeypatch.setattr("edgetrain.common.cores.quota_cores", lambda: None)
    pump.training.mkdir(parents=True)
    with pump.start(only_when=[Condition.IDLE], cores=3):
        with mark_round(pump.training):
            pump.look()
        pump.look()
        assert [text.partition("waits: ")[2] for text in pump.said[-2:]] == [
            "a round needs the cores",
            "this machine is not idle",
        ]
        assert not steps
        pump.look(lambda _: load.insert(0, 0.0))
        assert (steps[0].cores, pump.answer()) == (3, (1, PERSONAL))


def test_work_for_a_version_that_was_replaced_is_given_up(pump, monkeypatch):
    times = []
    make = personalising.make_personal_model

    def replace_version(*given, clock, **more):
        pump.roll_out(2)
        times.append(clock())
        return make(*given, clock=clock, **more)

    monkeypatch.setattr(personalising, "CHECK_SECONDS", 0)
    monkeypatch.setattr(personalising, "make_personal_model", replace_version)
    with pump.start():
        pump.look()
        assert (times, pump.answer(), [*pump.own.glob("*/choice.json")]) == ([np.inf], (2, SHARED), [])


def play_stage(pump, monkeypatch, *, is_personal):
    """Return all that a device sends during a roll-out's stage and a round, and the lines that its owner gets."""
    sent = []
    request = pump.cloud.request

    def record(method, url, headers, body):
        if body:
            sent.append((url, body))
        return request(method, url, headers, body)

    monkeypatch.setattr("edgetrain.clients.device.watching.secrets.token_hex", lambda size: "00" * size)
    write_examples(pump.data, 120)
    roll_out_trees(pump.cloud, 1)
    monkeypatch.setattr(pump.cloud, "request", record)
    with pump.start(is_personal=is_personal, sharing=Sharing(terms_of_options("pumps"))):
        second = pump.cloud.versions.publish("pumps", 2, make_files(2))
        pump.cloud.rollouts.roll_out(second, 100, plan=StagePlan(percents=(100,), wait_seconds=600))
        pump.device.sync()
        if is_personal:
            pump.look()
        lines = pump.answer_file(write_examples(pump.root / "new", 300, seed=9))
        pump.device.end_input()
        pump.device.sync()
        pump.take_round(3, measures=True)
    return [(url, {**json.loads(body), "seconds": 0} if url.startswith(API) else body) for url, body in sent], lines


@pytest.mark.parametrize("fails", [False, True])
def test_a_device_sends_the_same_with_a_personal_model_as_without(tmp_path, monkeypatch, fails):
    def fail(*_):
        raise ModelDiverged("not finite")

    if fails:
        monkeypatch.setattr(OwnPredictor, "_compute_outputs", fail)
    usual, shared = play_stage(Pump(tmp_path / "usual"), monkeypatch, is_personal=False)
    sent, lines = play_stage(pump := Pump(tmp_path / "own"), monkeypatch, is_personal=True)
    assert sent == usual
    assert all(part in str(sent) for part in ("'previous'", "'histograms'", "'tally': {"))
    assert pump.cloud.counted[0] in [body for _, body in sent]
    assert {line["model"] for line in lines} == {"shared" if fails else "personal"}
    other = sum(one["label"] != two["label"] for one, two in zip(shared, lines, strict=True))
    assert other == 0 if fails else other > 100
    assert sum("on which the personal one fails" in text for text in pump.said) == fails


def test_a_folder_of_kept_input_is_no_source_of_labels(pump):
    (pump.data / ".edgetrain-keep").write_text(str(pump.data.resolve()))
    with pytest.raises(UsageError, match="nobody has corrected"), pump.start():
        pass
