"""A folder that an earlier release has saved is read without a write, and gets today's form at the next save."""

import json
import shutil
from pathlib import Path

import numpy as np
import pytest

import edgetrain
from edgetrain import keys
from edgetrain.common.whole_files import write_files
from edgetrain.exporting.saved_files import RECORD_FILE, find_own_files, read_checksums

HEAT = np.random.default_rng(0).normal(size=120)
ROWS = {"heat": HEAT}


@pytest.fixture(scope="module")
def result(tmp_path_factory):
    folder = tmp_path_factory.mktemp("task")
    (folder / "rows.csv").write_text("heat,label\n" + "".join(f"{one:.3f},{int(one > 0)}\n" for one in HEAT))
    usual = {"model": "trees", "clients": 2, "rounds": 2, "processes": 1, "baselines": False, "progress": False}
    return edgetrain.simulate(folder / "wear.py", data=folder / "rows.csv", **usual)


@pytest.fixture
def folder(result, tmp_path) -> Path:
    """A saved model without a record."""
    saved = result.save(tmp_path / "kept")
    (saved / RECORD_FILE).unlink()
    return saved


def answers_of(folder: Path) -> list:
    return edgetrain.predict(folder, ROWS).values.tolist()


def test_predicting_writes_nothing(result, folder):
    def look() -> dict:
        return {path: path.stat().st_mtime_ns for path in (folder.parent, *folder.parent.rglob("*"))}

    before = look()
    assert answers_of(folder) == result.predict(ROWS).values.tolist()
    assert look() == before


def test_a_model_below_the_bucket_is_converted(result, folder, tmp_path):
    version = tmp_path / "simulated" / "models" / Path(keys.model_file("wear", 1, keys.SPEC_FILE)).parent
    shutil.copytree(folder, version)
    edgetrain.export(tmp_path / "simulated", tmp_path / "converted", progress=False)
    assert answers_of(tmp_path / "converted") == answers_of(folder)
    assert keys.WEIGHTS_FILE in read_checksums(tmp_path / "converted")


def test_only_the_listed_files_of_an_export_are_taken_for_edgetrains(folder):
    write_files(folder / "export", {"listed.bin": b"1", "mine.bin": b"2"})
    (folder / "exported.json").write_text(json.dumps(["listed.bin"]))
    assert [name for name in find_own_files(folder) if "export" in name] == ["exported.json", "export/listed.bin"]
