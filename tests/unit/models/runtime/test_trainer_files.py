"""The files that a trainer names: what they are, their hash, their upload,
and the folder in which the code finds them.
"""

import hashlib
import os
import subprocess
import sys
import tracemalloc
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

import edgetrain
from edgetrain import keys, limits
from edgetrain.clients.device.allowed_code import identify_code
from edgetrain.errors import ProgramInvalid, TaskChanged, TaskInvalid
from edgetrain.importing.tasks.changes import is_outdated
from edgetrain.importing.tasks.programs import upload_program
from edgetrain.models.delivery import Delivery
from edgetrain.models.runtime.trainers.code import Code
from edgetrain.models.runtime.trainers.modules import anew
from edgetrain.models.runtime.trainers.named_files import remarks_on_files
from edgetrain.models.runtime.trainers.own_folder import OwnFolder
from edgetrain.models.runtime.trainers.program import load_program
from edgetrain.server.state.trainer_files import delivery_from, store_files
from edgetrain.storage.folder import FolderStore
from edgetrain.tasks.compiler.building import load_or_build
from edgetrain.tasks.files.loading import task_of_file
from tests.helpers.devices.machines import X, Y
from tests.helpers.fakes.stores import MemoryStore
from tests.helpers.fakes.trainer_files import STEP, built_from, trainer_in

DATA = {name: (np.tile(X, (3, 1)), np.tile(Y, 3)) for name in "ab"}


def simulated(file: Path, **options) -> list[float]:
    result = edgetrain.simulate(file, data=DATA, test=(X, Y), rounds=1, processes=1, **options)
    return result.weights["bias"].tolist()


def test_every_module_finds_the_named_files_and_not_those_of_the_current_folder(tmp_path: Path, monkeypatch) -> None:
    file = trainer_in(tmp_path / "app")
    notes = []
    monkeypatch.chdir(trainer_in(tmp_path / "other", config="7").parent)
    monkeypatch.setenv("TMPDIR", str(temporary := tmp_path / "tmp"))
    monkeypatch.setattr("tempfile.tempdir", str(temporary))
    temporary.mkdir()
    assert simulated(file, say=notes.append) == [STEP] * 2
    assert not [note for note in notes if "do not get" in note]
    assert not list(temporary.glob("*edgetrain-*"))


@pytest.mark.parametrize("on_path", ["app", "current"])
def test_a_module_is_the_delivered_one_also_if_python_finds_another(tmp_path: Path, monkeypatch, on_path: str) -> None:
    code = Code.of_file(trainer_in(tmp_path / "app"))
    code.folder()
    (tmp_path / "app/base/model.safetensors").write_text("changed since")
    (tmp_path / "current/parts").mkdir(parents=True)
    (tmp_path / "current/parts/sizes.py").write_text("size = lambda: 0")
    monkeypatch.chdir(tmp_path / "current")
    monkeypatch.syspath_prepend(tmp_path / on_path)
    with anew(code) as module:
        assert module.SCALE * module.size() == STEP


def test_a_file_that_is_not_named_is_missed_by_name(tmp_path: Path) -> None:
    notes = []
    with pytest.raises(TaskInvalid, match=r"toy.py, line 5: .*'\./config.json' \(.* lists in `files = "):
        simulated(trainer_in(tmp_path, 'files = ["base"]'), say=notes.append)
    assert [note for note in notes if note.endswith('list it: files = ["config.json"].')]


@pytest.mark.parametrize(
    ("source", "named", "remarks"),
    [
        ("open('config.json')", ["config.json"], ["not in the current folder"]),
        ("Path(__file__).with_name('config.json').exists()", [], ['files = ["config.json"]']),
        ("def load(): open('config.json')", [], []),
        ("labels = ['config.json']", [], []),
        (f"'{'long' * 100}'", [], []),
    ],
)
def test_code_that_would_miss_a_file_silently_gets_a_remark(
    tmp_path: Path, source: str, named: list, remarks: list
) -> None:
    (tmp_path / "config.json").touch()
    found = remarks_on_files(tmp_path, {"toy.py": source.encode()}, "toy.py", named)
    assert all(words in remark for words, remark in zip(remarks, found, strict=True))


@pytest.mark.parametrize(
    ("line", "named"),
    [
        ('files = ("./base/", "base/model.safetensors")', ["base/model.safetensors"]),
        ('files: list[str] = ["*.json", "**/*.safetensors"]', ["base/model.safetensors", "config.json"]),
        ('files = ["parts", "base/.lock"]', ["base/.lock"]),
        ("files = []", []),
        ('files = NAMES = ["base"]; first = lambda files=NAMES: files[0]', ["base/model.safetensors"]),
    ],
)
def test_files_folders_and_patterns(tmp_path: Path, line: str, named: list[str]) -> None:
    file = trainer_in(tmp_path / "app", line)
    for name in ("base/.lock", "parts/__pycache__/sizes.pyc"):
        (file.parent / name).parent.mkdir(exist_ok=True)
        (file.parent / name).touch()
    assert list(Code.of_file(file).named) == named


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ('files = ["../blobs"]', "files has '../blobs': expected a file or subfolder in the trainer's folder"),
        ('files = ["/etc"]', "files has '/etc': expected a file or subfolder"),
        ('files = ["."]', r"files has '\.': expected a file or subfolder"),
        ('files = ["vocabulary.txt"]', "files has 'vocabulary.txt', but .* has no such files"),
        ('files = ["empty"]', "files has 'empty', but .* has no such files"),
        ('files = ["broken"]', "files has 'broken', but .*link is neither a file nor a link to one"),
        ('files = ["many"]', "files has 'many', which makes more than 100 files"),
    ],
)
def test_a_wrong_list_is_refused_by_name(tmp_path: Path, line: str, message: str) -> None:
    file = trainer_in(app := tmp_path / "app", line)
    for name in ("empty", "broken", "many"):
        (app / name).mkdir()
    (app / "broken/link").symlink_to("nothing")
    for number in range(limits.MAX_TRAINER_FILES + 1):
        (app / "many" / str(number)).touch()
    with pytest.raises(TaskInvalid, match=message):
        task_of_file(file)


def test_the_hash_covers_contents_and_paths_and_is_unchanged_without_files(tmp_path: Path) -> None:
    file = trainer_in(tmp_path / "app")
    models = MemoryStore()
    first = built_from(file)
    upload_program(models, "toy", first.program_id, first.files)
    assert identify_code(str(trainer_in(tmp_path / "copy"))).sha256 == first.spec.trainer.code
    assert not is_outdated(models, "toy", file)

    (file.parent / "base/tokenizer").write_text("a")
    added = built_from(file)
    assert is_outdated(models, "toy", file)
    (file.parent / "base/tokenizer").write_text("b")
    changed = built_from(file)
    (file.parent / "base/tokenizer").rename(file.parent / "base/other")
    builds = [first, added, changed, built_from(file)]
    assert len({one.program_id for one in builds}) == len({one.spec.trainer.code for one in builds}) == 4

    (alone := tmp_path / "alone.py").write_text("files = []\n")
    assert Code.of_file(alone).sha256 == hashlib.sha256(b"files = []\n").hexdigest()
    assert b'"files"' not in built_from(trainer_in(tmp_path / "plain", "")).files[keys.SPEC_FILE]


def test_a_content_is_uploaded_once_and_only_as_it_was_built(tmp_path: Path) -> None:
    file = trainer_in(tmp_path / "app")
    models = MemoryStore()
    read = []
    for config in ("1", "1", "22"):
        (file.parent / "config.json").write_text(config)
        built = built_from(file)
        store_files(
            models, built.spec, Delivery(lambda sha256, of=built.delivery: read.append(sha256) or of.pieces(sha256))
        )
    assert len(read) == len(set(read)) == len(models) == 3

    (file.parent / "config.json").write_text("3")
    built = built_from(file)
    (file.parent / "config.json").write_text("4")
    with pytest.raises(TaskChanged, match=r"config.json has changed"):
        store_files(models, built.spec, built.delivery)
    assert len(models) == 3


def test_only_what_the_hash_covers_is_written_and_run(tmp_path: Path) -> None:
    built = built_from(trainer_in(tmp_path / "app"))
    body = built.files[keys.TRAINER_FILE]
    trainer = built.spec.trainer
    with pytest.raises(ProgramInvalid, match="has other content than its hash covers"):
        load_program(body, built.spec, Delivery(lambda _: [b"7"]))
    with pytest.raises(ProgramInvalid, match="was not delivered"):
        load_program(body, built.spec)
    with pytest.raises(ProgramInvalid, match="has the hash"):
        Code.of_program(body, trainer.model_copy(update={"files": {}}))
    code = Code.of_program(body, trainer)
    moved = {"../toy.py" if name == code.main else name: source for name, source in code.files.items()}
    with pytest.raises(ProgramInvalid, match=r"the path '\.\./toy.py'"):
        Code.of_program(replace(code, files=moved).archive(), trainer.model_copy(update={"file": "../toy.py"}))


def test_what_the_code_changes_in_its_folder_is_undone(tmp_path: Path) -> None:
    code = Code.of_file(file := trainer_in(tmp_path / "app"))
    folder = code.run().HERE
    (folder / "config.json").write_text("9")
    (folder / "base/model.safetensors").unlink()
    (folder / "checkpoints/1").mkdir(parents=True)
    module = code.run()
    assert (module.HERE, module.SCALE * module.size()) == (folder, STEP)
    assert not (folder / "checkpoints").exists()
    assert (file.parent / "config.json").read_text() == "2"
    del code
    assert not folder.exists()


def test_the_folder_of_a_killed_process_is_removed_and_that_of_a_running_one_stays(tmp_path: Path) -> None:
    lines = (
        "import os, sys; from edgetrain.models.runtime.trainers.own_folder import OwnFolder as F; "
        "f = F(sys.argv[1]); os._exit(0)"
    )
    running = OwnFolder(tmp_path)
    (users := tmp_path / "edgetrain-trainer-notes").mkdir()
    subprocess.run([sys.executable, "-c", lines, tmp_path], check=True)
    assert len(os.listdir(tmp_path)) == 3  # noqa: PTH208
    later = OwnFolder(tmp_path)
    assert set(tmp_path.iterdir()) == {running.path, later.path, users}


def test_a_large_file_is_never_in_memory(tmp_path: Path) -> None:
    file = trainer_in(tmp_path / "app")
    models = FolderStore(tmp_path / "models")
    os.truncate(file.parent / "base/model.safetensors", size := 32 * limits.MIB)
    built_from(trainer_in(tmp_path / "warm"))
    tracemalloc.start()
    try:
        built = load_or_build(task_of_file(file))
        store_files(models, built.spec, built.delivery)
        code = Code.of_program(built.files[keys.TRAINER_FILE], built.spec.trainer, delivery_from(models, "toy"))
        assert code.run().size() == size
        assert tracemalloc.get_traced_memory()[1] < size / 4
    finally:
        tracemalloc.stop()
