"""Simulations of a trainer with its own `read`: the clients' folders, their test sets,
and the options that work with them.
"""

from pathlib import Path

import numpy as np
import pytest

import edgetrain
from edgetrain.datasets.holdout.train_test_split import StableHoldOut
from edgetrain.errors import DataFileInvalid, TaskInvalid, UsageError
from edgetrain.importing.client_folders import client_folders
from edgetrain.server.rounds.verification.verify_run import verify_run
from edgetrain.storage.folder import FolderStore
from tests.helpers.fakes.cores import has_cores
from tests.helpers.fakes.reading import MEAN, numbers_in

#: The numbers in each client's files. The trainer divides them by 100, to keep its updates small.
NUMBERS = {"Köln": range(40), "North Pole": range(100, 160), "south": range(300, 330)}
HUNDREDTHS = MEAN.replace(".read_text())", ".read_text()) / 100")
#: The result depends on all that a process could pass on to the next client, and on how it was started.
REVEALING = """import os
calls = []
def train(weights, data, round):
    calls.append(1)
    threads = int(os.environ["OMP_NUM_THREADS"])
    return {"mean": weights["mean"] + len(calls) / threads + data[0] / 10 + hash("word") % 97 / 1000}
"""


@pytest.fixture
def root(tmp_path: Path) -> Path:
    for name, numbers in NUMBERS.items():
        numbers_in(tmp_path / "data" / name, numbers)
    return tmp_path / "data"


def simulate(root: Path, more: str = "", **options) -> edgetrain.Result:
    (file := root.parent / "mean.py").write_text(HUNDREDTHS + more)
    return edgetrain.simulate(file, **{"data": root, "rounds": 1, "processes": 1, "progress": False} | options)


def split(share: float = 0.2) -> tuple[np.ndarray, np.ndarray]:
    """Return all clients' numbers for training and for testing, as sites would divide them."""
    values = np.concatenate([*map(list, NUMBERS.values())]) / 100
    held = np.concatenate([StableHoldOut(share).by_number("any", len(numbers)) for numbers in NUMBERS.values()])
    return values[~held], values[held]


def test_clients_train_and_measure_on_their_own_folders(root: Path) -> None:
    for name in ("empty", "__MACOSX", ".git"):
        (root / name).mkdir()
    (root / "README.txt").write_text("")
    result = simulate(root, folder=(kept := root.parent / "kept"))
    trained, tested = split()
    assert result.weights["mean"] == pytest.approx(trained.mean(), abs=1e-5)
    assert result.history["loss"] == [pytest.approx(np.mean((tested - trained.mean()) ** 2), abs=1e-4)]
    assert result.run.notes == (
        "Left out, because it is not a client's folder: .git, README.txt, __MACOSX",
        "Client ids, which reports and `data erase` use: Köln is Koln, North Pole is North-Pole",
        "Clients for which read returns no examples to train on, left out: 1 (empty)",
    )
    page = (kept / "report.html").read_text()
    assert f"on {len(tested)} examples in the clients&#x27; own test sets" in page
    assert "edgetrain simulate --task mean.py --data DIR --rounds 1 --clients-per-round 3 " in page
    verdict = verify_run(FolderStore(kept / "runs"), FolderStore(kept / "models"), result.run.run_id)
    assert (verdict.findings, [one.recomputed for one in verdict.rounds]) == ((), [True])


def test_a_common_test_set_replaces_the_clients_own(root: Path) -> None:
    test = numbers_in(root / "held out", range(200, 201))
    result = simulate(root, test=test)
    mean = split(0)[0].mean()
    assert result.history["loss"] == [pytest.approx((2 - mean) ** 2, abs=1e-4)]
    assert (result.run.notes[0], result.run.rounds[0].client_means) == (
        "Not a client, because it is the test set: held out",
        (),
    )


def test_a_test_set_that_a_client_trains_on_is_named(root: Path) -> None:
    more = "read = lambda folder, client_number, client_count: [client_number or 0] * (client_count or 1)"
    result = simulate(root, more, data={"b": root / "south", "a": root / "Köln"}, test=root / "south")
    assert result.run.notes == (
        "The metrics may be too good, because the test set overlaps the folders of clients: 1 (b)",
    )
    assert (result.run.rounds[0].examples, result.weights["mean"].tolist()) == (4, [0.5])


def test_the_result_does_not_depend_on_the_number_of_processes(root: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("OMP_NUM_THREADS", raising=False)
    monkeypatch.delenv("PYTHONHASHSEED", raising=False)
    has_cores(monkeypatch, 4)
    one, two = (simulate(root, REVEALING, rounds=2, keep="last", processes=count) for count in (1, 2))
    assert one.weights["mean"].tobytes() == two.weights["mean"].tobytes()
    assert one.history["loss"].tolist() == two.history["loss"].tolist()
    assert 2 < one.weights["mean"] < 3


def test_a_failed_evaluation_names_its_client(root: Path) -> None:
    with pytest.raises(TaskInvalid, match=r"test set of client south: mean.py, line 18: evaluate fails: ZeroDivision"):
        simulate(root, "evaluate = lambda weights, data: {'loss': 1 / (data[0] < 3)}")


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"clients": 5}, "clients= cannot be combined with task mean, whose own `read`"),
        ({"alpha": 0.1}, "alpha= cannot be combined"),
        ({"label_column": "y"}, "label_column= cannot be combined"),
        ({"test": (np.ones(3), np.ones(3))}, "test is a tuple, but the trainer has its own `read`"),
        ({"data": "nowhere"}, "data is 'nowhere', which is not a folder"),
        ({"data": {"a": ".", "b": [1]}}, "client b is a list"),
        ({"test_share": 1}, "the share for the test set is 1"),
    ],
)
def test_what_cannot_be_used_is_refused(root: Path, options: dict, message: str) -> None:
    with pytest.raises(UsageError, match=message):
        simulate(root, **options)


@pytest.mark.parametrize(
    ("names", "error", "message"),
    [
        ([], UsageError, "has no subfolders of clients"),
        (["Train", "test"], UsageError, "Train and test, which are splits and not clients"),
        (["a b", "a-b"], DataFileInvalid, "would both be client a-b"),
    ],
)
def test_a_folder_without_clear_clients_is_refused(tmp_path: Path, names: list[str], error: type, message: str) -> None:
    for name in names:
        (tmp_path / name).mkdir()
    with pytest.raises(error, match=message):
        client_folders(tmp_path, None, None)


def test_no_examples_at_all_are_refused(root: Path) -> None:
    with pytest.raises(DataFileInvalid, match="no examples for any client's folder"):
        simulate(root, "read = lambda folder: []")


def test_a_trainer_can_load_its_items_in_processes_of_its_own(root: Path) -> None:
    more = """import multiprocessing
def first(data):
    return data[0]
def train(weights, data):
    with multiprocessing.Pool(1) as pool:
        return {"mean": np.array(pool.map(first, [data]))}
"""
    result = simulate(root, more, data={"a": root / "south", "b": root / "south"}, test_share=0)
    assert result.weights["mean"].tolist() == [3]
    assert result.run.notes[0].startswith("There are no metrics, because no client holds out any examples")
