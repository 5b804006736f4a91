"""Every entrance reads an `s3://` address as it reads the same local folder, and names it by the address."""

import json
import threading
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import edgetrain
from edgetrain.cloud.connection import Connection
from edgetrain.common.reporter import Notes
from edgetrain.contracts import InvitedTask
from edgetrain.errors import UsageError
from tests.helpers.cli.devices import cloud
from tests.helpers.fakes.buckets import lake
from tests.helpers.fakes.coco import write
from tests.helpers.fakes.devices import API
from tests.helpers.fakes.predictors import use_matrices
from tests.helpers.fakes.programs import SPEC
from tests.helpers.sites.servers import invitation

__all__ = ["cloud", "lake"]  # fixtures

CLIENT = Connection.client


@pytest.fixture
def shops(lake, tmp_path, monkeypatch):
    """Upload the folder `shops`, and return its address."""
    monkeypatch.chdir(tmp_path)
    Path("shops").mkdir()
    for seed, name in enumerate(("north", "south")):
        x = np.random.default_rng(seed).normal(size=(60, 2)).round(2)
        rows = pd.DataFrame(x, columns=["u", "v"]).assign(label=np.where(x.sum(1) > 0, "yes", "no"))
        rows.to_csv(f"shops/{name}.csv", index=False)
    return lake.upload(Path("shops"), "sales/shops")


@pytest.fixture
def device(edgetrain_, cloud, lake, monkeypatch, tmp_path):
    """Enrol a device, which reaches the bucket."""
    monkeypatch.chdir(tmp_path)
    edgetrain_("device", "enrol", "--api", API, "--code", cloud.code())
    monkeypatch.setattr(Connection, "client", CLIENT)


def test_an_import_has_the_id_of_the_local_folder_and_records_the_address(edgetrain_, federation, shops):
    words = ("data", "import", "--task", "sales", "--json", "--data")
    outcome = edgetrain_(*words, shops)
    assert f"from the data in {shops}:" in outcome.stderr
    stored = b"".join(federation.data.get(key) for key in federation.data.keys(""))
    assert f'"--csv","{shops}"'.encode() in stored
    assert "edgetrain-s3-" not in f"{stored!r} {outcome.stdout} {outcome.stderr} {Path('sales.py').read_text()}"
    for key in [*federation.data.keys("")]:
        del federation.data.objects[key]
    assert edgetrain_(*words, "shops").document["dataset_id"] == outcome.document["dataset_id"]


def test_a_model_is_trained_applied_and_measured(edgetrain_, lake, shops):
    edgetrain.new_task("sales", sample=f"{shops}/north.csv", progress=False)
    edgetrain.simulate("sales.py", data=shops, rounds=2, baselines=False, progress=False).save("model")
    model = lake.upload(Path("model"), "model")

    local = edgetrain_("predict", "model", "shops").stdout
    assert edgetrain_("predict", model, shops).stdout == local.replace("shops/", f"{shops}/")
    assert edgetrain_("predict", "model", "shops/north.csv", f"{shops}/south.csv").stdout == local.replace(
        "shops/south", f"{shops}/south"
    )
    measured = edgetrain_("evaluate", "model", "--data", "shops", "--json").document
    assert edgetrain_("evaluate", "model", "--csv", shops, "--json").document == measured

    expected = edgetrain.predict("model", "shops/north.csv").values
    assert np.array_equal(edgetrain.predict(model, f"{shops}/north.csv").values, expected)
    assert np.array_equal(edgetrain.predict("model", Path(f"{shops}/north.csv"), missing="x").values, expected)
    assert {*edgetrain.predict("model", shops).files} == {f"{shops}/north.csv", f"{shops}/south.csv"}
    lake.put("bad.csv", "u,v\nwarm,1\n")
    with pytest.raises(UsageError, match=r"^s3://lake/bad\.csv"):
        edgetrain.predict("model", "s3://lake/bad.csv")
    assert edgetrain_("predict", "model", "s3://lake/bad.csv").sentence.startswith("s3://lake/bad.csv")


def test_a_new_detector_counts_the_images_without_a_box(edgetrain_, lake, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write(Path("frames"), lambda found: found.update(annotations=found["annotations"][:1]))
    outcome = edgetrain_("tasks", "new", "pets", "--sample", lake.upload(Path("frames"), "frames"))
    assert "Warning: 3 of 4 images have no box" in outcome.stderr


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("simulate --save s3://lake/out", "--save is an address: expected a local path"),
        ("simulate --csv gs://lake/shops", "gs:// addresses are not read"),
        ("simulate --csv s3://lake/sales//shops", "s3://lake/sales//shops is not valid"),
        ("device train --data https://example.org/shops", "https:// addresses are not read"),
        ("evaluate s3://lake/model --data shops", "an address (s3://) is given where only a local"),
    ],
)
def test_other_addresses_are_refused_by_name(edgetrain_, shops, line, expected):
    assert edgetrain_(*line.split()).sentence.startswith(expected)
    assert [*Path().glob("*:")] == []


def test_a_site_on_a_server_sees_the_objects_as_they_are_now(lake, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name, first in (("a", 0), ("b", 1000)):
        np.savez(name, x=np.arange(first, first + 300, dtype=np.float32).reshape(-1, 3), y=np.arange(100) % 2)
        lake.put(f"ward/{name}.npz", Path(f"{name}.npz").read_bytes())
    invited = invitation(account=None, tasks={"toy": InvitedTask(program="a" * 64, spec=SPEC)})
    site = edgetrain.new_site(invited, "s3://lake/ward/", epsilon=False, progress=False)
    (checked,) = site.check().tasks
    assert (checked.data, checked.examples + checked.test_examples) == ("s3://lake/ward/", 200)
    with site._home.data() as open_data:
        _, before = open_data("toy", site.policy.tasks["toy"])
        lake.delete("ward/b.npz")
        folder, after = open_data("toy", site.policy.tasks["toy"])
        assert ([file.name for file in folder.glob("*.npz")], before != after) == (["a.npz"], True)


def test_a_device_resumes_in_a_prefix(edgetrain_, cloud, device, lake, monkeypatch):
    use_matrices(monkeypatch)
    cloud.rollouts.roll_out(cloud.publish(1, "rows", "pumps"), 100)
    for name in ("b.csv", "a.csv"):
        lake.put(f"in/{name}", "Heat,Line,Age\n1,A,2\n")
        ran = edgetrain_("device", "run", "--task", "pumps", "--input", "s3://lake/in", "--once", "--resume")
        (answer,) = [json.loads(line) for line in ran.stdout.splitlines() if '"values"' in line]
        assert name in answer.values()
    assert "resuming in s3://lake/in " in ran.stderr


def test_a_device_trains_on_a_prefix(edgetrain_, cloud, device, lake):
    np.savez("a.npz", x=np.eye(3), y=[0, 1, 0])
    lake.put("examples/a.npz", Path("a.npz").read_bytes())
    cloud.open_round()
    outcome = edgetrain_("device", "train", "--task", "toy", "--data", "s3://lake/examples", "--once")
    assert ("3 examples" in outcome.stdout, len(cloud.counted)) == (True, 1)
    outcome = edgetrain_("device", "run", "--task", "toy", "--personal", "--once")
    assert outcome.sentence.startswith("this device last trained on s3://lake/examples")


def test_a_program_trains_on_objects_that_arrive_later_and_adds_none(cloud, device, lake):
    trained = threading.Event()
    progress = Notes(lambda text: "run: 3 examples" in text and trained.set())
    cloud.open_round()
    with edgetrain.Device("toy", train="s3://lake/examples", every=1, progress=progress) as running:
        with pytest.raises(UsageError, match="examples are in s3://lake/examples, which it only reads"):
            running.add(np.eye(3), [0, 1, 0])
        np.savez("a.npz", x=np.eye(3), y=[0, 1, 0])
        lake.put("examples/a.npz", Path("a.npz").read_bytes())
        assert trained.wait(60)
