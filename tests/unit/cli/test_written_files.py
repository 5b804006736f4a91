"""Every command that writes a user's file or folder, from one table, under every condition.

`test_whole_files.py` has the rare ones.
"""

import hashlib
import io
import json
import os
import re
import shlex
import shutil
import sys
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from types import SimpleNamespace
from typing import Any, Literal

import numpy as np
import pytest
from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey

import edgetrain
from edgetrain import keys
from edgetrain.common.application import copies
from edgetrain.common.whole_folders import JOURNAL, UPDATE, list_files, recover_folder
from edgetrain.common.x25519 import public_text
from edgetrain.contracts import Description, TrainedModel
from edgetrain.errors import UsageError
from edgetrain.exporting.saved_files import RECORD_FILE
from edgetrain.operating.sites.description_files import save_description
from edgetrain.owners.site.homes import Server
from edgetrain.sdk.sites.public import Sites
from edgetrain.simulation.kept_files import UNFINISHED_FILE
from tests.helpers.cli.parsing import ROOT_COMMAND
from tests.helpers.disk_steps import (
    copy_each_step,
    fill_disk,
    list_leftovers,
    raise_at,
    read_visible,
    restore,
    set_umask,
)
from tests.helpers.fakes import trainers
from tests.helpers.fakes.detections import FakeApi
from tests.helpers.fakes.federation import play
from tests.helpers.fakes.feedback import FakeFeedback, waiting_feedback
from tests.helpers.fakes.images import jpeg
from tests.helpers.sites.servers import invitation

TREES = "--client-column farm --model trees --rounds 1 --no-baselines --cores 1"
PEER = public_text(X25519PrivateKey.from_private_bytes(bytes([1]) * 32))
OLD = b"an earlier result"
#: Each simulation draws the end of its id.
RUN_ID = re.compile(r"(?<=soil-)[0-9a-f]{8}")


@dataclass
class Stage:
    """The fixtures with which a row prepares its command.
    `shared` is a folder with a table, its task and a saved model.
    """

    patch: pytest.MonkeyPatch
    get_fixture: Callable[[str], Any]
    inputs: Path

    @property
    def shared(self) -> Path:
        return self.get_fixture("shared")


@dataclass(frozen=True)
class Writer:
    """A command, and the file or folder that it writes in the current folder.

    `call` is a command line, in which {inputs} and {shared} are folders; or it is a call of the Python API.
    `earlier` says whether the command replaces what is at `target`, edits what `prepare` has put there, or refuses it.
    A `saved` model replaces only the files that its folder's record lists.
    """

    call: str | Callable[[Stage], object]
    target: str
    earlier: Literal["replaced", "saved", "edited", "refused"] = "replaced"
    prepare: Callable[[Stage], None] = lambda _stage: None
    takes_pipe: bool = True

    @property
    def is_folder(self) -> bool:
        return not Path(self.target).suffix


def write_table(file: Path, labels: tuple[str, ...] = ("dry", "wet")) -> None:
    rng = np.random.default_rng(0)
    rows = (f"{'ab'[at // 60]},{rng.normal(at % len(labels)):.3f},{labels[at % len(labels)]}\n" for at in range(120))
    file.write_text("farm,water,label\n" + "".join(rows))


@pytest.fixture(scope="module")
def shared(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("shared")
    write_table(folder / "soil.csv")
    options = {"client_column": "farm", "model": "trees", "rounds": 1, "baselines": False, "progress": False}
    edgetrain.simulate(folder / "soil.py", data=folder / "soil.csv", save=folder / "model", **options)
    return folder


@pytest.fixture(scope="module")
def result(tmp_path_factory: pytest.TempPathFactory) -> edgetrain.Result:
    export = 'def export(weights, folder):\n    (folder / "count.txt").write_text(repr(weights["count"]))\n'
    return trainers.simulated(tmp_path_factory.mktemp("trainer"), trainers.TRAINER + export)


def publish_version(stage: Stage) -> None:
    federation = stage.get_fixture("federation")
    play(federation, federation.executions.start("first", "{}"), {"task": "digits"}, (0.8,))


def answer_report(stage: Stage) -> None:
    stage.patch.setattr(edgetrain.Deployment, "report", lambda *_, **__: "<html>the report</html>")


def answer_detection(stage: Stage) -> None:
    replies = ((200, [{"prediction": [[0, 0.9, 0.25, 0.25, 0.75, 0.75]]}]), (200, {"labels": ["Cat"]}))
    stage.patch.setattr("edgetrain.cloud.api_client.http_send", lambda: FakeApi(*replies))
    (stage.inputs / "cat.jpg").write_bytes(jpeg(40, 30))


def send_feedback(stage: Stage) -> None:
    stage.get_fixture("federation")
    store = FakeFeedback().store
    body = jpeg(40, 30)
    store.add(waiting_feedback("a", sha256=hashlib.sha256(body).hexdigest()), body, media_type="image/jpeg")
    stage.patch.setattr("edgetrain.operating.feedback.connect_feedback", lambda _connection: store)


def answer_comparison(stage: Stage) -> None:
    """Replace the trainings and the slow drawing, but not the saving of the plot."""
    from edgetrain.cli.display.plot import save

    figure = SimpleNamespace(savefig=lambda file, **_: file.write(b"the plot"))
    stage.patch.setattr("edgetrain.cli.commands.compare.run_federation", lambda *_: "run")
    stage.patch.setattr(edgetrain.Deployment, "compare", lambda *_, **__: {"ways": []})
    stage.patch.setattr("edgetrain.cli.display.comparison_table.markdown", lambda _: "the table")
    stage.patch.setattr(
        "edgetrain.cli.display.comparison_image.draw_comparison", lambda _, folder: save(figure, folder / "comparison")
    )


def answer_description(stage: Stage) -> None:
    """Replace the questions to the sites, but not the saving of their description."""

    def describe(*_, save, **__):
        save_description(description := Description(sites=3, rows=90, min_group=10, columns=()), save)
        return description

    stage.patch.setattr(Sites, "describe", describe)


def replace_job(stage: Stage) -> None:
    """Replace the process that trains with TensorFlow, and its many examples."""
    from training_jobs import local

    def run_job(folders: Any, _progress: Any) -> None:
        trained = TrainedModel(
            task="digits", model="mlp", files=(), history=(), metrics={"loss": 1.0}, hyperparameters={}
        )
        for file in (folders.model / keys.WEIGHTS_FILE, folders.model / keys.MANIFEST_FILE, folders.result):
            file.parent.mkdir(exist_ok=True)
            file.write_text(trained.model_dump_json())

    stage.patch.setattr(local, "_run_job_process", run_job)
    # This job leaves no model that could be completed.
    stage.patch.setattr("edgetrain.simulation.local_trainings.LocalVersion.prepare", lambda *_, **__: None)


def copy_earlier_application(stage: Stage) -> None:
    files = {"cdk.json": b"{}", "app.py": b"earlier", "stacks/gone.py": b"earlier"}
    stage.patch.setattr(copies, "read_application", lambda: dict(files))
    copies.write_application(Path("mine"))
    files = {"cdk.json": b"{}", "app.py": b"present", "lambdas/new.py": b"present"}


def find_new_class(stage: Stage) -> None:
    shutil.copyfile(stage.shared / "soil.py", "soil.py")
    write_table(stage.inputs / "more.csv", ("dry", "wet", "damp"))


def invite_site(stage: Stage) -> None:
    (stage.inputs / "north.json").write_text(invitation(account=None).model_dump_json())


def write_policy(stage: Stage) -> None:
    invite_site(stage)
    site = edgetrain.new_site(stage.inputs / "north.json", stage.inputs, epsilon=False, progress=False)
    site.key()
    Server(site.policy, Path()).store.put(keys.own_model("north", "run"), b"the weights")


def write_own_model(stage: Stage) -> None:
    write_policy(stage)
    weights = (stage.shared / "model" / keys.WEIGHTS_FILE).read_bytes()
    Server(edgetrain.open_site(progress=False).policy, Path()).store.put(keys.own_model("north", "run"), weights)


WRITERS = {
    "predict --out": Writer("predict {shared}/model {shared}/soil.csv --out answers.csv", "answers.csv"),
    "report --out": Writer("report run --out run.html", "run.html", prepare=answer_report),
    "detect --out": Writer(
        "detect {inputs}/cat.jpg --out boxes.png --token t --api-url https://api.example",
        "boxes.png",
        prepare=answer_detection,
    ),
    "feedback show --out": Writer("feedback show a --out boxes.jpg", "boxes.jpg", prepare=send_feedback),
    "tasks new --out": Writer("tasks new mine --out mine.py", "mine.py", "refused"),
    "tasks update": Writer(
        "tasks update soil.py --csv {inputs}/more.csv --client-column farm",
        "soil.py",
        "edited",
        find_new_class,
        takes_pipe=False,
    ),
    "tasks build --out": Writer("tasks build {shared}/soil.py --out built", "built"),
    "simulate": Writer(f"simulate --task mud --csv {{shared}}/soil.csv {TREES}", "mud.py", "refused", takes_pipe=False),
    "simulate with a draft": Writer(
        f"simulate --task mud --csv {{shared}}/soil.csv {TREES} --classes dry,wet --bounds water=-5:5",
        "mud.py",
        "refused",
        takes_pipe=False,
    ),
    "simulate --save": Writer(
        f"simulate --task {{shared}}/soil.py --csv {{shared}}/soil.csv {TREES} --save trial", "trial", "saved"
    ),
    "simulate --report-with-examples": Writer(
        f"simulate --task {{shared}}/soil.py --csv {{shared}}/soil.csv {TREES} --report-with-examples own.html",
        "own.html",
        takes_pipe=False,  # its bytes differ between runs, so they cannot be compared
    ),
    "simulate --out": Writer(
        f"simulate --task {{shared}}/soil.py --csv {{shared}}/soil.csv {TREES} --out trial", "trial", "refused"
    ),
    "models download --out": Writer("models download digits --out model", "model", "saved", prepare=publish_version),
    "compare --out": Writer("compare --task digits --out compared", "compared", prepare=answer_comparison),
    "sites describe --save": Writer("sites describe --task soil --save paper", "paper", prepare=answer_description),
    "train --out": Writer("train --local --task digits --model mlp --out job", "job", prepare=replace_job),
    "app folder": Writer("app mine", "mine", "edited", copy_earlier_application),
    "site new --policy": Writer(
        "site new {inputs}/north.json --data {inputs} --epsilon none --policy own.toml",
        "own.toml",
        "refused",
        invite_site,
        takes_pipe=False,
    ),
    "site peer --policy": Writer(f"site peer south {PEER}", "site.toml", "edited", write_policy, takes_pipe=False),
    "site model --out": Writer("site model run --out own.safetensors", "own.safetensors", prepare=write_policy),
    "site model --save": Writer("site model run --save own --shared {shared}/model", "own", "saved", write_own_model),
    "Result.save_history": Writer(lambda stage: stage.get_fixture("result").save_history("rounds.csv"), "rounds.csv"),
    "Result.plot": Writer(lambda stage: stage.get_fixture("result").plot("rounds.png"), "rounds.png"),
    "Result.export": Writer(lambda stage: stage.get_fixture("result").export("exported"), "exported", "saved"),
    "Result.save": Writer(lambda stage: stage.get_fixture("result").save("saved"), "saved", "saved"),
}
DEMOS = ("federation", "see", "edge", "sites", "central")
#: Options with a path that a command writes to, and the reason why they have no row.
WITHOUT_ROW = {
    "demo --out": "it needs a cloud; tests/walkthroughs/ runs it",
    **{f"demo {name} --out": "as `demo`" for name in DEMOS},
    "models import-pretrained folder": "it is only read, unlike the folder of `app`",
    "device run --keep": "the tests of devices inject a failure at each step",
}
#: Options and arguments whose paths are only read, or have Edgetrain's own state.
#: Commands that edit a policy have a row anyway.
NOT_WRITTEN = {
    *(
        "--data",
        "--examples",
        "--leaf",
        "--npz",
        "--csv",
        "--coco",
        "--voc",
        "--yolo",
        "--images",
        "--audio",
        "--test",
        "--public-test",
    ),
    *("--input", "--sample", "--pictures", "--boxes", "--dist", "--model", "--train", "--code", "--policy"),
    *("inputs", "image", "file", "invitation", "--data-dir", "--folder", "--task", "--shared", "--allow-code"),
}


def select(is_wanted: Callable[[Writer], bool] = lambda _writer: True) -> list[str]:
    """Return the names of the wanted rows."""
    return [name for name, writer in WRITERS.items() if is_wanted(writer)]


@dataclass(frozen=True)
class Trial:
    """A prepared row. `run` returns the error's message, or nothing after a success."""

    writer: Writer
    run: Callable[[], str]
    here: Path

    @property
    def target(self) -> Path:
        return self.here / self.writer.target

    def succeed(self) -> None:
        assert self.run() == ""
        assert read_visible(self.target)
        assert list_leftovers(self.here) == []

    def list_outputs(self) -> list[Path]:
        """Return the written files.

        A simulation's buckets are left out, because only their owner may ever read them.
        """
        if not self.writer.is_folder:
            return [self.target]
        buckets = ("data/", "runs/", "models/")
        return [self.target / name for name in list_files(self.target) if not name.startswith(buckets)]

    def leave_earlier_result(self) -> None:
        """Put something at the target that the command will change, if it accepts that."""
        if self.writer.earlier in ("replaced", "saved"):
            self.succeed()
            for file in self.list_outputs():
                file.write_bytes(OLD)
        if self.writer.earlier == "saved":
            names = (name for name in list_files(self.target) if name != RECORD_FILE)
            (self.target / RECORD_FILE).write_text(json.dumps(dict.fromkeys(names, hashlib.sha256(OLD).hexdigest())))


@pytest.fixture
def trial(name, request, edgetrain_, monkeypatch, tmp_path) -> Trial:
    writer = WRITERS[name]
    for folder in ("here", "inputs", "temporary"):
        (tmp_path / folder).mkdir()
    monkeypatch.chdir(tmp_path / "here")
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    stage = Stage(monkeypatch, request.getfixturevalue, tmp_path / "inputs")
    writer.prepare(stage)
    if callable(writer.call):
        stage.get_fixture("result")
        run = partial(call_python, partial(writer.call, stage))
    else:
        line = writer.call.format(inputs=stage.inputs, shared=stage.shared if "{shared}" in writer.call else "")
        run = partial(call_command, partial(edgetrain_, *shlex.split(line)))
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path / "temporary"))
    return Trial(writer, run, tmp_path / "here")


def call_command(command: Callable[[], Any]) -> str:
    outcome = command()
    return outcome.sentence if outcome.code else ""


def call_python(call: Callable[[], object]) -> str:
    try:
        call()
    except UsageError as error:
        return str(error)
    except KeyboardInterrupt:
        return "interrupted"
    return ""


def read_mode(path: Path) -> int:
    return path.stat().st_mode & 0o777


@pytest.mark.parametrize("name", select(lambda writer: writer.earlier != "edited"))
def test_new_files_follow_the_umask_also_at_the_end_of_a_link(trial, tmp_path):
    trial.target.symlink_to(tmp_path / "elsewhere")
    with set_umask(0o027):
        trial.succeed()
    assert trial.target.is_symlink()
    assert {read_mode(file) for file in trial.list_outputs()} == {0o640}
    assert read_mode(trial.target) == (0o750 if trial.writer.is_folder else 0o640)


@pytest.mark.parametrize("name", select(lambda writer: writer.earlier != "refused"))
def test_existing_files_keep_their_modes_and_a_link_stays(trial, tmp_path):
    trial.leave_earlier_result()
    before = read_visible(trial.target)
    files = trial.list_outputs()
    for file in files:
        file.chmod(0o604)
    trial.target.symlink_to(trial.target.rename(tmp_path / trial.target.name))
    trial.succeed()
    after = read_visible(trial.target)
    assert trial.target.is_symlink()
    assert after != before
    assert OLD not in after.values()
    assert {read_mode(file) for file in files if file.exists()} == {0o604}


@pytest.mark.parametrize("name", select(lambda writer: writer.takes_pipe and not writer.is_folder))
def test_a_pipe_gets_what_a_file_would(trial):
    trial.succeed()
    expected = trial.target.read_bytes()
    trial.target.unlink()
    os.mkfifo(trial.target)
    # With this end open, the reader neither ends before the command has written,
    # nor waits for a command that has failed.
    with ThreadPoolExecutor() as pool, io.FileIO(trial.target, "r+") as held, trial.target.open("rb") as pipe:
        received = pool.submit(pipe.read)
        try:
            failure = trial.run()
        finally:
            held.close()
        assert (failure, received.result()) == ("", expected)
    assert trial.target.is_fifo()


@pytest.mark.parametrize("name", select())
def test_a_full_disk_changes_nothing_and_the_command_works_again(trial):
    trial.leave_earlier_result()
    before = read_visible(trial.target)
    with fill_disk(trial.here):
        failure = trial.run()
    assert trial.writer.target in failure
    assert "cannot be written: File too large; raise the limit" in failure
    assert (read_visible(trial.target), list_leftovers(trial.here)) == (before, [])
    trial.succeed()


@pytest.mark.parametrize("name", select())
def test_after_a_kill_or_ctrl_c_the_state_is_whole_and_the_command_works_again(trial, tmp_path):
    trial.leave_earlier_result()
    old = read_visible(trial.target)
    with copy_each_step(trial.here, tmp_path / "killed") as killed:
        trial.succeed()
    new = read_visible(trial.target)
    assert new != old
    unfinished = [copy for copy in killed if read_visible(copy / trial.writer.target) != new]
    for copy in unfinished:
        check_old_state(copy / trial.writer.target, old, new, tmp_path / "recovered")

    restore(unfinished[-1], trial.here)
    trial.succeed()
    assert len(read_visible(trial.target)) == len(new)

    restore(killed[0], trial.here)
    with raise_at(trial.here, len(unfinished) - 1, KeyboardInterrupt()):
        assert trial.run() == "interrupted"
    assert list_leftovers(trial.here) == []
    check_old_state(trial.target, old, new, tmp_path / "recovered")
    trial.succeed()


def check_old_state(target: Path, old: dict[str, bytes], new: dict[str, bytes], recovered: Path) -> None:
    """Check that a target has its old state.

    During an exchange of files it has a part of one state, and a journal to undo that.
    """
    found = read_visible(target)
    if (target / UPDATE / JOURNAL).exists():
        assert not old or found.items() <= old.items() or found.items() <= new.items()
        shutil.rmtree(recovered, ignore_errors=True)
        recover_folder(shutil.copytree(target, recovered))
        found = read_visible(recovered)
    if UNFINISHED_FILE in found:  # a simulation marks its folder until its end: with only records, or with all results
        names, whole = ({RUN_ID.sub("", name) for name in one} for one in (found, new))
        assert "report.html" not in found or names == {*whole, UNFINISHED_FILE}
    else:
        assert found == old


def list_path_parameters(command: Any = ROOT_COMMAND, words: tuple[str, ...] = ()) -> Iterator[tuple[str, str]]:
    """Yield the command and the name of each option or argument that takes a path."""
    for parameter in command.params:
        kind = getattr(parameter, "type_descriptor", None) or parameter.type  # by the version of Typer
        if "Path" in repr(kind) or (parameter.metavar or "") in ("FILE", "DIR"):
            yield " ".join(words), parameter.opts[0]
    for word, inner in getattr(command, "commands", {}).items():
        yield from list_path_parameters(inner, (*words, word))


def test_every_option_that_writes_has_a_row():
    parameters = [*list_path_parameters()]
    written = {f"{command} {option}" for command, option in parameters if option not in NOT_WRITTEN}
    assert written - WRITERS.keys() == WITHOUT_ROW.keys(), "add a row to WRITERS, or a name to NOT_WRITTEN"
    assert {option for _, option in parameters} >= NOT_WRITTEN
