"""The clients' own models are saved beside the shared model's folder, and never inside it."""

import csv
import json
import shutil
from contextlib import chdir
from pathlib import Path

import numpy as np
import pytest

import edgetrain
from edgetrain.common.whole_files import write_files
from edgetrain.common.whole_folders import list_files
from edgetrain.errors import QuorumNotReached, UsageError
from edgetrain.exporting.saved_files import RECORD_FILE, record_files
from tests.helpers.personal import LEVELS, make_prices

DATA = {client: make_prices(client) for client in LEVELS}
NEW = make_prices("west", seed=1)
USUAL = {"data": DATA, "model": "trees", "rounds": 8, "processes": 1, "baselines": False, "personal": True}


@pytest.fixture(autouse=True)
def _elsewhere(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture(scope="module")
def notes():
    return []


@pytest.fixture(scope="module")
def result(tmp_path_factory, notes):
    with chdir(tmp_path_factory.mktemp("task")):
        return edgetrain.simulate("prices", say=notes.append, **USUAL)


def read_all(folder):
    return {name: Path(folder, name).read_bytes() for name in list_files(Path(folder))}


def assert_apart(result, shared, clients):
    assert not [name for name in list_files(Path(shared)) if "client" in name or "personal" in name]
    assert np.array_equal(edgetrain.predict(shared, NEW).values, result.predict(NEW).values)
    own = result.for_client("west").predict(NEW).values
    assert not np.array_equal(own, result.predict(NEW).values)
    assert np.array_equal(edgetrain.predict(Path(clients, "west"), NEW).values, own)
    with Path(clients, "personal_models.csv").open() as file:
        assert {row["client"] for row in csv.DictReader(file)} == set(LEVELS)
    assert "This folder is meant only for west" in Path(clients, "west/USAGE.md").read_text()


def save_with_clients_inside(result, folder):
    """Write a folder as release 0.8 did: one record has the clients' files, too."""
    result.save(folder)
    for record in [*Path().rglob(RECORD_FILE)]:
        record.unlink()
    Path(f"{folder}-clients/personal_models.csv").rename(f"{folder}/personal_models.csv")
    Path(f"{folder}-clients").rename(f"{folder}/clients")
    record_files(Path(folder))


@pytest.mark.parametrize(("inside", "typed"), [("", "out"), ("", "out/"), ("out", "."), ("out/deep", "..")])
def test_the_first_save_puts_them_beside_the_folder_and_says_so(result, notes, inside, typed):
    Path(inside).mkdir(parents=True, exist_ok=True)
    notes.clear()
    with chdir(Path(inside)):
        result.save(typed)
    assert_apart(result, "out", "out-clients")
    assert sum("out-clients, one subfolder for each" in note for note in notes) == 1


def test_a_save_replaces_all_earlier_clients_and_spares_the_users_files(result):
    result.save("out")
    shutil.copytree("out-clients/west", "out-clients/gone")
    write_files(Path("out-clients"), {"notes.txt": b"mine", "gone/notes.txt": b"mine"})
    edgetrain.export("out-clients/west", format="onnx")
    result.save("out")
    assert_apart(result, "out", "out-clients")
    assert read_all("out-clients/gone") == {"notes.txt": b"mine"}
    assert {"notes.txt", "west/model.onnx"} <= read_all("out-clients").keys()

    Path("out-clients/west/weights.safetensors").write_bytes(b"changed")
    before = read_all("out-clients")
    with pytest.raises(UsageError, match=r"west has weights\.safetensors, which Edgetrain has not written"):
        result.save("out")
    assert read_all("out-clients") == before


@pytest.mark.parametrize(
    ("make", "message"),
    [
        (lambda: write_files(Path("out-clients"), {"west/rows.csv": b"mine"}), "out-clients has other files"),
        (lambda: Path("out-clients").write_text("mine"), "go beside out, but .*out-clients"),
        (lambda: Path("out-clients").symlink_to("out/own"), "lies inside out"),
    ],
)
def test_a_sibling_that_is_not_ours_is_refused_before_any_work(result, make, message):
    make()
    before = list_files(Path())
    with pytest.raises(UsageError, match=message):
        result.save("out")
    with pytest.raises(UsageError, match=message):
        edgetrain.simulate("prices", save="out", on_round=pytest.fail, progress=False, **USUAL)
    assert list_files(Path()) == before


def test_a_clients_model_is_not_saved_into_a_shared_folder(result):
    result.save("out")
    for save in (result.for_client("west").save, result.save):
        with pytest.raises(UsageError, match="would be handed on with that shared one"):
            save("out/more")
    assert_apart(result, "out", "out-clients")
    assert not Path("out/more").exists()


@pytest.mark.parametrize("again", [lambda result: result.save("old"), lambda _: edgetrain.export("old", format="onnx")])
def test_clients_inside_a_stored_folder_open_and_move_out_with_the_next_save(result, again):
    save_with_clients_inside(result, "old")
    edgetrain.export("old/clients/west", "own", format="onnx")
    wanted = result.for_client("west").predict(NEW).values
    for folder in ("old/clients/west", "own"):
        assert np.array_equal(edgetrain.predict(folder, NEW).values, wanted)
    edgetrain.export("old", "copy")
    assert not [name for name in list_files(Path("copy")) if "client" in name or "personal" in name]
    again(result)
    assert_apart(result, "old", "old-clients")
    assert not [name for name in json.loads(Path("old", RECORD_FILE).read_text()) if "client" in name]


def test_moving_them_out_replaces_no_other_models(result):
    save_with_clients_inside(result, "old")
    result.save("new")
    Path("new-clients").rename("old-clients")
    Path("old-clients/west").rename("old-clients/other")
    before = read_all(".")
    with pytest.raises(UsageError, match="move one of the two away"):
        edgetrain.export("old", format="onnx")
    assert read_all(".") == before


def test_a_folder_with_records_has_them_beside_it_too():
    result = edgetrain.simulate("prices", folder="out", progress=False, **USUAL)
    assert not [*Path("out").rglob("client_model.json")]
    edgetrain.export("out", "model")
    assert_apart(result, "model", "out-clients")
    assert not Path("model/data").exists()


def test_trees_are_not_grown_on_a_small_group():
    x = np.arange(18, dtype=np.float32).reshape(9, 2)
    data = {"data": {"a": (x[:5], x[:5, 0] + 0.5), "b": (x[5:], x[5:, 0] + 0.5)}, "test": (x + 0.25, x[:, 0] + 0.75)}
    with pytest.raises(QuorumNotReached, match="round 1: the updates have 9 examples in all"):
        edgetrain.simulate("few", kind="regression", model="trees", processes=1, progress=False, **data)
