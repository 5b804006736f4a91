"""A detector in a user's file, whose first layer is frozen, as a training job gets it:
in an archive, with images in channels.
"""

import sys

import numpy as np
import pytest

from edgetrain import keys
from edgetrain.contracts import TaskSpec
from edgetrain.datasets.options import DataOptions
from edgetrain.federated import weights
from edgetrain.models.detection.views import Views
from edgetrain.models.runtime.features import Features
from edgetrain.tasks.builtin.digits import Digits
from edgetrain.tasks.compiler.built_programs import BuiltProgram
from edgetrain.tasks.compiler.specs import task_spec
from edgetrain.tasks.files.job_archive import job_archive
from edgetrain.tasks.registry import get_task
from tests.helpers.models.viewed import Tiny, spied
from tools.coins import write_set
from training_jobs.hyperparameters import Hyperparameters
from training_jobs.learner import Learner
from training_jobs.local_channels import write_channels

pytestmark = pytest.mark.tensorflow

SOURCE = """
import json
from pathlib import Path

from sizes_of_coins import SIDE

from edgetrain.contracts import TensorSpec, TrainingDefaults
from edgetrain.tasks.builtin.detection import answer_layer
from edgetrain.tasks.builtin.photographs import PhotographDetection


class Coins(PhotographDetection):
    name, x = "coins", TensorSpec(name="x", shape=(SIDE, SIDE, 3))
    training_defaults = TrainingDefaults(epochs=9, examples_seen=72, batch_size=4, learning_rate=0.01, patience=0, mirror=True)

    def models(self):
        from keras import Sequential, layers

        width = json.loads(Path("width.json").read_text())
        stem = layers.Conv2D(width, 4, strides=4, trainable=False, name="stem")
        members = [layers.Input(self.x.shape), layers.Rescaling(1 / 255), stem, answer_layer(len(self.labels))]
        return {"tiny": lambda: Sequential(members)}
"""  # noqa: E501


@pytest.fixture
def own(job, tmp_path, monkeypatch):
    """Return the job. The user's files exist only in its archive."""
    folder = tmp_path / "mine"
    folder.mkdir()
    files = {"my coins.py": SOURCE, "sizes_of_coins.py": "SIDE = 32\n", "width.json": "5"}
    for name, text in files.items():
        (folder / name).write_text(text)
    monkeypatch.chdir(folder)
    task = get_task("my coins.py")
    source = DataOptions(yolo=write_set(tmp_path / "set", 20, 4), clients=2).data(task, 0)
    job.channels({name: {} for name in write_channels(job.folders, source.fit(task), source)})
    job.folders.channel("task").mkdir()
    built = BuiltProgram("coins", "tiny", "id", task_spec(task, "tiny", ()), {})
    (job.folders.channel("task") / "task.tar.gz").write_bytes(job_archive(task, built))
    for name in files:
        (folder / name).unlink()
    monkeypatch.delitem(sys.modules, "sizes_of_coins")
    return job


def trained(job):
    assert job.run() == 0, job.failure
    spec = TaskSpec.model_validate_json((job.folders.model / keys.SPEC_FILE).read_bytes())
    return spec, weights.decode((job.folders.model / keys.WEIGHTS_FILE).read_bytes())


def test_it_trains_with_its_own_defaults_and_computes_each_feature_once(own, monkeypatch, capsys):
    computed = []
    compute = Features._computed

    def counted(features, x, rows):
        computed.extend({(len(x), row) for row in rows})
        return compute(features, x, rows)

    monkeypatch.setattr(Features, "_computed", counted)
    own.configure(task="coins")
    spec, learned = trained(own)
    assert (spec.labels, spec.features.shape, list(learned)) == (("coin",), (8, 8, 5), ["answer/kernel", "answer/bias"])
    assert len(computed) == len(set(computed)) > 17 + 3 + 4
    printed = capsys.readouterr().out
    assert "17 examples to train on, 3 to validate, 4 to test" in printed
    assert "kept epoch=4 " in printed
    assert "Epochs: 4. By default a training sees about 72 examples, in 4 to 9 epochs: 4 for these 17." in printed
    assert own.trained.history[-1]["validation_loss"] < own.trained.history[0]["validation_loss"]
    assert own.trained.hyperparameters["batch_size"] == 4
    assert "constant_ap50" in own.metrics


def test_a_tuned_backbone_learns_slowly_and_fits_float16(own):
    from edgetrain.tasks.compiler.exporting import seeded

    own.configure(task="coins", epochs="2", tune_backbone="True")
    _, learned = trained(own)
    from keras import layers

    stem = seeded(lambda: layers.Conv2D(5, 4), 7)
    stem.build((None, 32, 32, 3))
    assert 2e-4 < np.abs(learned["stem/kernel"] - stem.kernel.numpy()).max() < 0.005
    np.testing.assert_array_equal(learned["stem/kernel"], learned["stem/kernel"].astype(np.float16))


def test_views_are_new_in_each_epoch_and_mosaics_end_early_and_show_only_training_rows(monkeypatch):
    calls = spied(monkeypatch, Views, "of")
    rows = np.array([0, 2, 3])
    computed = spied(monkeypatch, Features, "_computed")
    x = np.random.default_rng(0).integers(0, 256, (5, 32, 32, 3), np.uint8)
    y = np.full((5, 16, 6), -1, np.float32)
    learner = Learner(Tiny(), "tiny", x, y, rows, Hyperparameters(task="tiny", epochs=20, batch_size=3, views=True))
    for epoch in (17, 18, 17):
        learner.epoch(epoch)
    assert [list(views.partners) for views, _, _ in calls] == [[0, 2, 3]] * 3 + [[]] * 3 + [[0, 2, 3]] * 3
    seen = [image.tobytes() for _, images, some in computed for image in images[some]]
    assert (len(set(seen)), seen[6:]) == (6, seen[:3])


def test_only_a_detector_has_views(job):
    job.configure(task="digits", model="mlp", views="True")
    assert job.run() == 1
    assert "views is true: expected false for task 'digits', which is not a detector" in job.failure


def test_a_model_without_frozen_layers_has_nothing_to_tune(job):
    job.configure(task="digits", model="mlp", tune_backbone="True")
    assert job.run() == 1
    assert "expected false for model mlp, which has no frozen layers" in job.failure


def test_a_job_measures_what_the_model_answers_with_any_slope():
    """With oneDNN, `predict` computes a LeakyReLU after a residual sum with the slope 0.2."""
    from keras import Model, layers

    def leaky():
        x = layers.Input((8, 8, 1))
        added = layers.LeakyReLU(0.05)(layers.Add()([x, layers.Conv2D(1, 3, padding="same")(x)]))
        return Model(x, layers.Dense(10)(layers.Flatten()(added)))

    task = type("Leaky", (Digits,), {"models": lambda self: {"leaky": leaky}})()
    x = np.random.default_rng(0).standard_normal((4, 8, 8, 1)).astype(np.float32)
    learner = Learner(task, "leaky", x, np.zeros(4), np.arange(4), Hyperparameters(task="digits", batch_size=4))
    np.testing.assert_allclose(learner.predict(x), learner.model(x), atol=1e-5)
