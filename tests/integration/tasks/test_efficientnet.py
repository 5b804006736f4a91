"""The real EfficientNet, from the Hugging Face hub, and the task that is generated with it."""

import os
import shutil
import tarfile
from io import BytesIO
from pathlib import Path

import numpy as np
import pytest
from PIL import Image
from safetensors.numpy import load_file

import edgetrain
from benchmarks.accuracy.image_classes import divide_by_class
from edgetrain import backbones, keys
from edgetrain.arguments.given import gather_arguments
from edgetrain.arguments.opening import task_and_data
from edgetrain.cli.demos.photographs import PHOTOGRAPHS, photograph
from edgetrain.cloud.registry import find_model
from edgetrain.common.reporter import Notes
from edgetrain.errors import HubUnavailable, UsageError
from edgetrain.importing.imports import import_task
from edgetrain.inputs.images.resizing import example_of
from edgetrain.server.rounds.run_loop import execute_run
from edgetrain.server.state.memory_state_table import MemoryStateTable
from edgetrain.simulation.clients import PROGRAMS, SharedStores, folder_stores, program_loaded, start_workers
from edgetrain.simulation.federation import wrap_as_federation
from edgetrain.tasks.builtin.objects import golden_image
from edgetrain.tasks.compiler.building import load_or_build
from edgetrain.tasks.files.job_archive import job_archive
from edgetrain.tasks.pretrained.table import EFFICIENTNET
from edgetrain.tasks.registry import get_task
from tests.helpers.cloud.session import say

#: Written by `python -m tools.golden_efficientnet`.
BY_TIMM = Path(__file__).with_name("efficientnet_by_timm.safetensors")


@pytest.fixture(autouse=True)
def weights(tmp_path, monkeypatch):
    try:
        body = EFFICIENTNET.weights.read(print)
    except HubUnavailable as error:
        pytest.skip(str(error))
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    return body


def test_it_computes_what_timm_does():
    import keras

    network = backbones.efficientnet()
    wanted = load_file(BY_TIMM)
    image = example_of(golden_image(), (224, 224, 3))[0][None].astype(np.float32)
    found = keras.Model(network.input, {name: network.get_layer(name).output for name in wanted})(image)
    assert len(wanted) == 6
    for name, values in wanted.items():
        assert np.linalg.norm(found[name][0] - values) < 0.01 * np.linalg.norm(values), name
    features = np.asarray(network(image))
    assert (features.shape, network.trainable_variables) == ((1, 4976), [])
    assert np.linalg.norm(features) == pytest.approx(10, rel=1e-3)


def cut_photographs(folder: Path) -> Path:
    """Write sections of three photographs as three classes."""
    rng = np.random.default_rng(0)
    for name in [*PHOTOGRAPHS][:3]:
        whole = Image.open(BytesIO(photograph(name)))
        for split, count in (("train", 6), ("test", 4)):
            (folder / split / name).mkdir(parents=True)
            for number in range(count):
                left, top = (int(rng.integers(extent - 200)) for extent in whole.size)
                whole.crop((left, top, left + 200, top + 200)).save(folder / split / name / f"{number}.jpg")
    return folder


def test_a_folder_gives_the_same_model_however_its_classes_are_divided(tmp_path, weights):
    folder = cut_photographs(tmp_path / "images")
    even = edgetrain.simulate("things", data=folder, clients=3, rounds=10, folder="out", progress=False)
    assert even.history["accuracy"][-1] > 0.9
    assert even.baselines.pooled.metrics == pytest.approx(even.run.model.metrics, abs=0.01)
    version = next(Path("out").rglob(keys.MANIFEST_FILE)).parent
    assert (version / keys.MODEL_FILE).stat().st_size < 15e6
    notice = (version / keys.LICENSE_FILE).read_text()
    assert all(words in notice for words in ("Ross Wightman", EFFICIENTNET.weights.revision, "END OF TERMS"))

    saved = {file: file.stat().st_ino for file in tmp_path.glob("cache/edgetrain/features/*/*")}
    assert len(saved) == 30
    unequal = divide_by_class(folder, 3, tmp_path / "by-class")
    other = edgetrain.simulate("things", data=unequal, rounds=10, model="efficientnet", progress=False, baselines=False)
    assert saved == {file: file.stat().st_ino for file in tmp_path.glob("cache/edgetrain/features/*/*")}
    for name, values in even.weights.items():
        np.testing.assert_allclose(other.weights[name], values, atol=1e-3 * np.abs(values).max() + 1e-5)
    with pytest.raises(UsageError, match=r"no model 'small': expected one of efficientnet; .* delete its file"):
        edgetrain.simulate("things", data=folder, model="small", progress=False)

    task = get_task("things.py")
    with tarfile.open(fileobj=BytesIO(job_archive(task, load_or_build(task)))) as archive:
        pretrained = {name: archive.extractfile(name).read() for name in archive.getnames() if "pretrained/" in name}
    assert pretrained == {"pretrained/efficientnet_b0.ra_in1k/model.safetensors": weights}


@pytest.fixture
def trash():
    folder = Path(os.environ.get("EDGETRAIN_DATASETS", "/nowhere"), "trash")
    if not folder.is_dir():
        pytest.skip("EDGETRAIN_DATASETS does not name a folder with `trash`")
    return folder


@pytest.mark.timeout(1800)
def test_its_accuracy_on_real_waste(trash):
    assert (
        edgetrain.simulate("waste", data=trash, clients=5, progress=False, baselines=False).history["accuracy"][-1]
        > 0.81
    )


@pytest.mark.timeout(1800)
def test_a_sixth_class_ends_within_two_points_of_six_from_the_start(trash, tmp_path):
    """The class `glass` comes later, so four others change their numbers."""
    stores = folder_stores(tmp_path / "cloud", MemoryStateTable())
    federation = wrap_as_federation(stores)

    def import_and_train(data, **runs):
        Path("waste.py").unlink(missing_ok=True)
        with task_and_data(gather_arguments(task="waste", data=data, clients=5), Notes(print)) as (task, source):
            imported = import_task(federation, task, source, seed=0, progress=print)
        with (
            program_loaded(stores, task, imported.program_id),
            start_workers(tmp_path / "cloud", stores, 1, print) as (train, _),
        ):
            for name, given in runs.items():
                run = {"task": "waste", "clients_per_round": 5, **given}
                done = execute_run(stores, SharedStores(stores), PROGRAMS, name, run, train, lambda _: None)
                accuracy[name] = find_model(federation, "waste", done.version).metrics["accuracy"]

    accuracy = {}
    untrained = {"rounds": 1, "strategy": {"name": "fedavg"}, "client": {"learning_rate": 1e-9}}
    import_and_train(shutil.copytree(trash, tmp_path / "five", ignore=shutil.ignore_patterns("glass")), five={})
    import_and_train(trash, six={}, grown={"base_version": 1}, carried={"base_version": 1, **untrained})
    say(f"accuracy on trash: {accuracy}")
    assert accuracy["carried"] == pytest.approx(accuracy["five"] * 5 / 6)
    assert accuracy["grown"] >= accuracy["six"] - 0.02 > 0.79
