"""A table with words, gaps and dates is read alike by an import, a device and `predict`."""

import csv
import io
import json
import os
import signal
import subprocess
import sys
from contextlib import chdir, suppress
from pathlib import Path

import numpy as np
import pandas as pd
import psutil
import pytest
from typer.testing import CliRunner

import edgetrain
from benchmarks.accuracy.public_tables import TABLES, own_score, pooled_scores
from edgetrain.cli.app import app
from edgetrain.clients.device.data import DataFolder
from edgetrain.contracts import TaskSpec
from edgetrain.errors import UsageError, WorkerKilled
from edgetrain.federated.weights import decode
from tests.helpers.fakes.reading import MEAN, numbers_in

RNG = np.random.default_rng(0)
SMOKES = RNG.choice(["never", "former", "daily"], 300)
PATIENTS = pd.DataFrame(
    {
        "patient_id": RNG.permutation(300),
        "risk": np.where(SMOKES == "daily", "=high", "low"),
        "age": np.where(RNG.random(300) < 0.1, np.nan, RNG.integers(20, 80, 300)),
        "smokes": SMOKES,
        "seen": pd.Timestamp("2023-01-01") + pd.to_timedelta(RNG.integers(0, 400, 300), "D"),
        "ward": np.repeat(["north", "south"], 150),
    }
)


@pytest.fixture(scope="module")
def place(tmp_path_factory):
    """Return a folder with `all.csv`, the generated `wards.py`, and a simulation in `out`; and its result."""
    with chdir(folder := tmp_path_factory.mktemp("wards")):
        PATIENTS.to_csv("all.csv", index=False)
        data = edgetrain.DataOptions(csv="all.csv", client_column="ward", label_column="risk", test_last=True)
        return folder, edgetrain.simulate(
            "wards", model="network", data=data, folder="out", progress=False, processes=1
        )


def test_one_file_is_enough_and_the_result_names_what_was_left_out(place):
    _, result = place
    assert result.history["accuracy"][-1] == 1
    assert [update.client for update in result.run.rounds[0].updates] == ["north", "south"]
    copies = PATIENTS.duplicated(["age", "smokes", "seen"]).sum()
    assert result.run.notes == (
        "Rows are ordered by seen, and the latest are tested",
        "Skipped the column patient_id, which the task does not use: all.csv",
        f"Copies of other examples, each kept with its original in training or test: {copies}",
    )


def test_a_device_makes_the_examples_of_the_import(place, tmp_path):
    folder, _ = place
    north = PATIENTS[:150].sort_values("seen", kind="stable")
    north[:120].iloc[:, ::-1].to_csv(tmp_path / "mine.csv", sep=";", decimal=",", index=False)
    spec = TaskSpec.model_validate_json(next(folder.glob("out/models/models/*/*/task.json")).read_bytes())
    said = []
    stored = decode(next(folder.glob("out/data/**/clients/north.safetensors")).read_bytes())
    read = DataFolder(tmp_path, said.append).examples(spec)
    x = read.x
    y = read.y
    np.testing.assert_array_equal(x, stored["x"])
    np.testing.assert_array_equal(y["y"], stored["y"])
    assert said == [
        "Skipped the column ward, which the task does not use: mine.csv",
        "Skipped the column patient_id, which the task does not use: mine.csv",
    ]


def test_new_rows_need_no_labels_and_may_have_a_new_category(place, tmp_path):
    folder, result = place
    (new := tmp_path / "new.csv").write_text("seen,smokes,age\n1 Mar 2024,Daily,\n,never,40\n2024-03-02,pipe,50\n")
    words = ["predict", str(folder / "out"), "--csv", str(new)]
    printed = CliRunner().invoke(app, words)
    names, *rows = csv.reader(io.StringIO(printed.stdout))
    assert (names, [row[:2] for row in rows[:2]]) == (
        ["line", "prediction", "'=high", "low"],
        [["2", "'=high"], ["3", "low"]],
    )
    assert "(pipe): new.csv, line 4" in printed.stderr
    document = json.loads(CliRunner().invoke(app, [*words, "--json"]).stdout)
    np.testing.assert_allclose(document["values"], result.predict(pd.read_csv(new)).values)
    assert len(document["notes"]) == 2
    assert result.predict(PATIENTS).classes == tuple(PATIENTS["risk"])
    with pytest.raises(UsageError, match="there is no column smokes"):
        edgetrain.predict(folder / "out", PATIENTS.drop(columns="smokes"))


def test_a_data_frame_gives_the_task_of_its_file(place, tmp_path):
    with chdir(tmp_path):
        edgetrain.simulate(
            "wards",
            model="network",
            data=PATIENTS,
            test=PATIENTS[:20],
            client_column="ward",
            label_column="risk",
            rounds=1,
            progress=False,
        )
    assert (tmp_path / "wards.py").read_text() == (place[0] / "wards.py").read_text()


def test_a_killed_worker_ends_in_a_sentence():
    def kill(_):
        for child in psutil.Process().children():
            with suppress(psutil.NoSuchProcess):  # it has ended, as the worker that an earlier round killed
                if "LokyProcess" in " ".join(child.cmdline()):
                    child.send_signal(signal.SIGKILL)

    with pytest.raises(WorkerKilled, match=r"a process that trains clients was killed.* memory"):
        edgetrain.simulate("digits", model="mlp", rounds=20, on_round=kill, progress=False, processes=1)


def test_the_workers_of_a_killed_simulation_end(tmp_path):
    (tmp_path / "mean.py").write_text(MEAN)
    numbers_in(tmp_path / "clients" / "north", range(5))
    script = (
        "import edgetrain, os; edgetrain.simulate('mean.py', data='clients', processes=1, on_round=lambda _: "
        "os.kill(os.getpid(), 9))"
    )
    options = {"cwd": tmp_path, "env": os.environ | {"TMPDIR": str(tmp_path)}, "timeout": 300}
    # This returns only when the workers have closed their output, too.
    ended = subprocess.run([sys.executable, "-c", script], capture_output=True, check=False, **options)
    assert ended.returncode == -signal.SIGKILL, ended.stderr


@pytest.mark.parametrize("name", TABLES)
def test_a_public_table_is_within_two_points_of_a_linear_model(name):
    table = TABLES[name]
    path = Path(os.environ.get("EDGETRAIN_DATASETS", ""), table.path).absolute()
    if "EDGETRAIN_DATASETS" not in os.environ or not path.exists():
        pytest.skip(f"needs {table.path} in the folder EDGETRAIN_DATASETS (benchmarks/README.md)")
    # A test set of oil-spill has 12 rare rows. The mean of five splits has a standard error of 0.019, about the bound.
    splits = 25 if name == "oil-spill" else 5
    leads = [own_score(table, path, seed) - pooled_scores(table, path, seed)[0] for seed in range(splits)]
    assert np.mean(leads) >= -0.02
