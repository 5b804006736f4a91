"""The result of a task with its own trainer: its `state_dict`, and what its `export` writes."""

from pathlib import Path

import numpy as np
import pytest
from safetensors.numpy import load_file

from edgetrain.errors import TaskInvalid
from edgetrain.models.runtime.trainers.definitions import model_change
from edgetrain.sdk.models.public import Models
from tests.helpers.fakes.trainers import TRAINER, session_of, simulated
from tests.helpers.fakes.workers import without_workers

__all__ = ["without_workers"]  # a fixture

EXPORT = """def export(weights, folder):
    (folder / "deep").mkdir()
    (folder / "deep" / "count.txt").write_text(repr(weights["count"]))
"""


def files_in(folder: Path) -> list[str]:
    return sorted(path.relative_to(folder).as_posix() for path in folder.rglob("*"))


def test_a_state_dict_has_the_trainers_names_and_types(tmp_path: Path) -> None:
    result = simulated(tmp_path, TRAINER + EXPORT)
    Models(session_of(tmp_path, [])).download(tmp_path / "toy.py", tmp_path / "download")
    result.export(tmp_path / "saved")
    expected = {"kernel": np.eye(3, 2) + np.array([0, 0.5]), "count": np.array(6), "mask": np.array([True, False])}
    expected["half"] = np.ones(1, np.float16)
    for folder in ("run", "download", "saved"):
        assert (tmp_path / folder / "export/deep/count.txt").read_text() == "array(6)"
        for found in (result.state_dict(), load_file(tmp_path / folder / "state_dict.safetensors")):
            assert found.keys() == expected.keys()
            for name, array in expected.items():
                np.testing.assert_array_equal(found[name], array, strict=True)
    assert load_file(tmp_path / "download/weights.safetensors")["count"].dtype == np.float32


def test_a_name_runs_only_a_file_of_this_folder_with_the_versions_hash(tmp_path: Path, monkeypatch) -> None:
    ran = tmp_path / "ran"
    simulated(tmp_path, source := f"{TRAINER}{EXPORT}open({str(ran)!r}, 'w').close()\n")
    (here := tmp_path / "elsewhere").mkdir()
    monkeypatch.chdir(here)
    for text, is_run in ((None, False), (source, True), (source + "# changed\n", False)):
        ran.unlink(missing_ok=True)
        if text is not None:
            (here / "toy.py").write_text(text)
        Models(session_of(tmp_path, notes := [])).download("toy", "out")
        assert (ran.exists(), (here / "out/export").exists()) == (is_run, is_run)
        assert ["give the trainer's file toy.py" in note for note in notes] == [True] * (not is_run)
        assert (here / "out/state_dict.safetensors").is_file()


def test_export_may_be_added_after_the_run_but_the_model_may_not_change(tmp_path: Path) -> None:
    simulated(tmp_path, TRAINER)
    models = Models(session_of(tmp_path, notes := []))
    file = tmp_path / "toy.py"
    out = tmp_path / "out"
    models.download(file, out)
    file.write_text(TRAINER + EXPORT)
    models.download(file, out)
    assert (files_in(out / "export"), notes) == (["deep", "deep/count.txt"], [])

    (out / "export/mine.txt").touch()
    file.write_text(TRAINER.replace('"no", "yes"', '"yes", "no"') + EXPORT)
    models.download(file, out)
    assert files_in(out / "export") == ["mine.txt"]
    assert "has changed since this version was trained (toy.py, line 2)" in notes[0]


@pytest.mark.parametrize(
    ("now", "place"),
    [
        ('"""Text."""\nimport a, c, b\nimport a.x\nN = 2  # two\nM = 3\ndef net(): return N\ndef train(): 1', None),
        ("import a, b\nN = 3\ndef net(): return N", "t.py, line 2"),
        ("import a, b\nN = 2\ndef net(): return N\nN = 3", "t.py, line 4"),
        ("import a, b\nN = 2\ndef net(): return N\na.size = 3", "t.py, line 4"),
        ("import a, b\nN = 2\ndef net(): return N\na.set_size(3)", "t.py, line 4"),
        ("import a, b\nN = 2", "t.py, which had `def net():`"),
    ],
)
def test_what_counts_as_a_change_of_the_model(now: str, place: str | None) -> None:
    trained = b"import a, b\nN = 2\ndef net(): return N\ndef train(): 0"
    assert model_change({"t.py": trained}, {"t.py": now.encode()}) == place


@pytest.mark.parametrize(
    ("body", "message"),
    [("1 / 0", "line 10: export fails: ZeroDivisionError"), ("pass", "line 9: export has written no")],
)
def test_a_fault_of_export_has_its_line_and_loses_nothing(tmp_path: Path, body: str, message: str) -> None:
    with pytest.raises(TaskInvalid, match=f"toy.py, {message}.*the weights are in"):
        simulated(tmp_path, f"{TRAINER}def export(weights, folder):\n    {body}\n")
    assert {"report.html", "state_dict.safetensors"} <= {*files_in(tmp_path / "run")}
    assert not [*(tmp_path / "run").glob("*export*")]
