"""Run the central trainer in this process, in SageMaker's folders."""

import json
import os
import re
import shutil
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from edgetrain import keys
from edgetrain.contracts import JOB_METRICS, TaskSpec
from edgetrain.federated import weights
from edgetrain.models.runtime.training_program import TrainingProgram
from edgetrain.tasks.base import Examples
from edgetrain.tasks.files.loading import task_of_model
from edgetrain.tasks.registry import get_task
from training_jobs import fitting
from training_jobs.channels import read_channel
from training_jobs.checkpoints import Checkpoints
from training_jobs.fitting import CORRECTED_SHARE, oversample_corrected, split_off_validation
from training_jobs.folders import BASE_VARIABLE, DEFAULT_BASE, JobFolders
from training_jobs.hyperparameters import Hyperparameters
from training_jobs.learner import LOSSES_AT_ONCE
from training_jobs.outputs import FROZEN_GRAPH, KERAS_FILE, SAVED_MODEL

pytestmark = pytest.mark.tensorflow


def test_a_job_leaves_a_model_with_its_metrics(done_job):
    import keras

    assert done_job.failure is None
    model = keras.saving.load_model(done_job.folders.model / KERAS_FILE)
    stored = weights.decode((done_job.folders.model / keys.WEIGHTS_FILE).read_bytes())
    spec = TaskSpec.model_validate_json((done_job.folders.model / keys.SPEC_FILE).read_text())
    assert (spec.task, spec.model, [w.name for w in spec.weights]) == ("digits", "mlp", list(stored))
    for array, variable in zip(stored.values(), model.trainable_variables, strict=True):
        np.testing.assert_array_equal(array, variable.numpy())
    data = get_task("digits").load()
    logits = model.predict(data.test_x[:50], verbose=0)
    accuracy = float(np.mean(logits.argmax(1) == data.test_y[:50]))
    assert done_job.metrics["accuracy"] == pytest.approx(accuracy)
    assert done_job.metrics["epochs"] == 3


def test_the_measured_loss_is_the_mean_of_all_examples(tmp_path):
    task = get_task("digits")
    data = task.load()
    wanted = Hyperparameters(task="digits", epochs=1, batch_size=50)
    assert len(data.test_y) % wanted.batch_size, "the last batch is filled up"
    assert len(data.test_y) > 2 * LOSSES_AT_ONCE
    fitted = fitting.fit(task, "mlp", data, wanted, tmp_path, print)
    logits = np.asarray(fitted.model(data.test_x), np.float64)
    losses = np.log(np.exp(logits).sum(1)) - logits[np.arange(len(logits)), data.test_y.astype(int)]
    assert fitted.metrics["loss"] == pytest.approx(losses.mean(), rel=1e-5)


def test_a_bounded_regression_is_measured_as_it_answers(tmp_path):
    from keras import Input, Sequential, initializers, layers

    x = np.linspace(-1, 1, 40, dtype=np.float32)[:, None]
    y = np.maximum(x, 0)
    model = Sequential([Input((1,)), layers.Dense(1, kernel_initializer=initializers.Ones())])
    task = task_of_model(model, name="amounts", loss="mse", labels=("amount",)).changed(non_negative=True)
    wanted = Hyperparameters(task="amounts", epochs=1, learning_rate=1e-9)
    fitted = fitting.fit(task, next(iter(task.models())), Examples(x, y, x, y), wanted, tmp_path, print)
    assert fitted.metrics["mean_absolute_error"] == pytest.approx(0, abs=1e-5)


def test_weights_count_in_training_and_validation_and_padding_nowhere(tmp_path):
    from keras import Input, Sequential, layers

    rng = np.random.default_rng(0)
    x = np.float32(rng.integers(1, 9, (40, 5)) * (np.arange(5) < rng.integers(1, 6, (40, 1))))
    y = rng.integers(0, 3, x.shape)
    given = np.float32(rng.uniform(0, 3, (40, 1)) * np.ones(5))
    model = Sequential([Input((5,)), layers.Embedding(9, 4, "glorot_normal", mask_zero=True), layers.Dense(3)])
    task = task_of_model(model, "tags", class_weight={2: 5})
    wanted = Hyperparameters(task="tags", epochs=1, learning_rate=1e-9, validation_share=0.25)
    wanted = wanted.model_copy(update={"batch_size": len(split_off_validation(x, y, wanted)[0])})
    fitted = fitting.fit(task, next(iter(task.models())), Examples(x, y, x, y, given), wanted, tmp_path, print)
    logits = np.asarray(fitted.model(x), np.float64)
    losses = np.log(np.exp(logits).sum(-1)) - np.take_along_axis(logits, y[..., None], -1)[..., 0]
    weighted = losses * given * np.where(y == 2, 5, 1)
    for name, rows in zip(("train_loss", "validation_loss"), split_off_validation(x, y, wanted), strict=True):
        assert fitted.metrics[name] == pytest.approx(weighted[rows][x[rows] > 0].mean(), rel=1e-4)
    assert fitted.metrics["loss"] == pytest.approx(losses[x > 0].mean(), rel=1e-4)


def test_only_the_result_that_stays_on_the_machine_has_single_examples(done_job):
    assert done_job.trained.quality.worst == ()
    assert b'"truth"' in done_job.folders.result.read_bytes()


def test_every_form_of_the_model_gives_the_same_answers(done_job):
    import tensorflow as tf
    from ai_edge_litert.interpreter import Interpreter

    folder = done_job.folders.model
    assert {entry.name for entry in done_job.trained.files} == {
        path.relative_to(folder).as_posix() for path in folder.rglob("*") if path.is_file()
    } - {keys.MANIFEST_FILE}
    x = get_task("digits").load().test_x[:1]
    program = TrainingProgram(
        (folder / keys.PROGRAM_FILE).read_bytes(), TaskSpec.model_validate_json((folder / keys.SPEC_FILE).read_text())
    )
    wanted = program.infer(weights.decode((folder / keys.WEIGHTS_FILE).read_bytes()), x)
    (served,) = tf.saved_model.load(str(folder / SAVED_MODEL)).signatures["serving_default"](tf.constant(x)).values()
    np.testing.assert_allclose(served, wanted, rtol=1e-4, atol=1e-5)
    frozen = Interpreter(model_content=(folder / keys.MODEL_FILE).read_bytes())
    frozen.allocate_tensors()
    frozen.set_tensor(frozen.get_input_details()[0]["index"], x)
    frozen.invoke()
    np.testing.assert_allclose(frozen.get_tensor(frozen.get_output_details()[0]["index"]), wanted, rtol=1e-4, atol=1e-5)
    graph = tf.compat.v1.GraphDef.FromString((folder / FROZEN_GRAPH).read_bytes())
    (found,) = tf.compat.v1.Session(graph=imported(graph)).run(["logits:0"], {"input:0": x})
    np.testing.assert_allclose(found, wanted, rtol=1e-4, atol=1e-5)


def imported(graph):
    import tensorflow as tf

    with tf.Graph().as_default() as whole:
        tf.import_graph_def(graph, name="")
    return whole


def test_sagemaker_finds_the_metrics_in_the_output(done_job):
    lines = done_job.printed.splitlines()
    assert lines[0] == "120 examples to train on, 50 to test, model digits/mlp"
    assert [line.split()[0] for line in lines[1:-1]] == ["epoch=1", "epoch=2", "epoch=3"]
    found = {
        name: [float(hit) for hit in re.findall(pattern, "\n".join(lines))] for name, pattern in JOB_METRICS.items()
    }
    assert {name: len(values) for name, values in found.items() if values} == {
        "train_loss": 3,
        "validation_loss": 3,
        "validation_accuracy": 3,
        "test_loss": 1,
        "test_accuracy": 1,
    }
    assert found["test_accuracy"][-1] == pytest.approx(done_job.metrics["accuracy"], rel=1e-5)
    assert found["train_loss"][0] > found["train_loss"][-1]


@pytest.mark.parametrize("damaged", [False, True])
def test_an_interrupted_job_ends_with_the_same_model(job, capsys, monkeypatch, damaged):
    assert job.run() == 0
    wanted = (job.folders.model / keys.WEIGHTS_FILE).read_bytes()
    shutil.rmtree(job.folders.checkpoints)
    write = Checkpoints.write

    def interrupted(checkpoints, state, tensors):
        write(checkpoints, state, tensors)
        if state.epoch == 2:
            raise KeyboardInterrupt

    monkeypatch.setattr(Checkpoints, "write", interrupted)
    with pytest.raises(KeyboardInterrupt):
        job.run()
    monkeypatch.setattr(Checkpoints, "write", write)
    if damaged:  # SageMaker had not stored it completely
        last = job.folders.checkpoints / "epoch-00002.safetensors"
        last.write_bytes(last.read_bytes()[:-9])
    capsys.readouterr()
    assert job.run() == 0
    assert f"continuing after epoch {1 if damaged else 2}" in capsys.readouterr().out
    assert (job.folders.model / keys.WEIGHTS_FILE).read_bytes() == wanted


def test_another_jobs_checkpoints_are_not_taken(job, capsys):
    assert job.run() == 0
    job.configure(task="digits", model="mlp", epochs="3", seed="9")
    capsys.readouterr()
    assert job.run() == 0
    assert "continuing after epoch" not in capsys.readouterr().out


SEVERAL_DEVICES = """
import sys
import tensorflow as tf

from training_jobs import learner, train

(processor,) = tf.config.list_physical_devices("CPU")
tf.config.set_logical_device_configuration(processor, [tf.config.LogicalDeviceConfiguration()] * 2)
learner.gpus = lambda: ["CPU:0", "CPU:1"]
sys.exit(train.main())
"""


def test_several_gpus_train_on_a_batch_each(job, tmp_path):
    """Two halves of the processor replace the GPUs. TensorFlow must be configured before its first use."""
    job.configure(task="digits", model="mlp", epochs="3", batch_size="16")
    environment = {**os.environ, BASE_VARIABLE: str(tmp_path)}
    done = subprocess.run([sys.executable, "-c", SEVERAL_DEVICES], env=environment, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    together = weights.decode((job.folders.model / keys.WEIGHTS_FILE).read_bytes())
    # One device with twice the batch size and twice the learning rate gives the same result,
    # apart from the order of summation.
    shutil.rmtree(job.folders.checkpoints)
    job.configure(task="digits", model="mlp", epochs="3", batch_size="32", learning_rate="0.004")
    assert job.run() == 0
    alone = weights.decode((job.folders.model / keys.WEIGHTS_FILE).read_bytes())
    for name, array in together.items():
        np.testing.assert_allclose(array, alone[name], rtol=1e-3, atol=1e-4)


def test_the_same_seed_gives_the_same_model_and_another_one_another(job):
    def trained(seed):
        job.configure(task="digits", model="mlp", epochs="1", seed=seed)
        assert job.run() == 0
        return (job.folders.model / keys.WEIGHTS_FILE).read_bytes()

    assert trained("1") == trained("1") != trained("2")


def test_training_stops_early_and_the_best_epoch_is_kept(job, capsys):
    job.configure(task="digits", model="mlp", epochs="200", patience="2", learning_rate="0.05")
    assert job.run() == 0
    *lines, kept = capsys.readouterr().out.splitlines()[1:]
    losses = [float(re.search(r"validation_loss=(\S+)", line)[1]) for line in lines]
    assert len(losses) == job.metrics["epochs"] < 200
    assert int(np.argmin(losses)) == len(losses) - 3
    assert job.metrics["validation_loss"] == pytest.approx(min(losses), rel=1e-4)
    assert kept.startswith(f"kept epoch={1 + int(np.argmin(losses))} ")


# --- small parts ---------------------------------------------------------------------------------------------


def test_what_sagemaker_adds_to_the_hyperparameters_is_left_out(job):
    job.configure(
        task='"digits"', model='"mlp"', epochs="1", sagemaker_region="eu-west-1", _tuning_objective_metric="test_loss"
    )
    assert job.run() == 0


@pytest.mark.parametrize(("examples", "share", "held_out"), [(100, 0.1, 13), (2, 0.1, 1), (3, 0.99, 2), (1, 0.5, 1)])
def test_training_and_validation_share_no_example(examples, share, held_out):
    x = np.random.default_rng(0).normal(size=(examples, 3))
    train_rows, validation = split_off_validation(
        x, np.zeros(examples), Hyperparameters(task="digits", validation_share=share)
    )
    assert len(validation) == held_out
    assert len(train_rows) >= 1
    if examples > 1:
        assert sorted([*train_rows, *validation]) == list(range(examples))


def test_the_base_folder_is_sagemakers(monkeypatch):
    monkeypatch.delenv("SAGEMAKER_BASE_DIR", raising=False)
    folders = JobFolders.from_environment()
    assert folders.base == Path(DEFAULT_BASE)
    assert str(folders.hyperparameters) == "/opt/ml/input/config/hyperparameters.json"
    assert str(folders.channel("train")) == "/opt/ml/input/data/train"
    assert str(folders.failure) == "/opt/ml/output/failure"


def test_a_job_begins_with_the_base_version(job, capsys):
    assert job.run() == 0
    from_the_start = job.trained.history[0]["train_loss"]
    first = (job.folders.model / keys.WEIGHTS_FILE).read_bytes()
    (job.folders.channel("base")).mkdir()
    (job.folders.channel("base") / "weights.safetensors").write_bytes(first)
    spec = json.loads((job.folders.model / keys.SPEC_FILE).read_text())
    job.folders.channel("base_spec").mkdir()
    (job.folders.channel("base_spec") / keys.SPEC_FILE).write_text(
        json.dumps(spec | {"labels": [*"012345678", "other"]})
    )
    capsys.readouterr()
    assert job.run() == 0
    lines = capsys.readouterr().out.splitlines()
    assert float(re.search(r"train_loss=(\S+)", lines[4])[1]) < from_the_start
    assert job.trained.carried[1:] == ("Starting fresh: class 9.", "Dropped: class other.")
    job.configure(task="digits", model="cnn", epochs="1")
    assert job.run() == 1
    assert "belong to another model" in job.failure


def test_a_job_repeats_the_corrected_examples_of_its_channel(job, monkeypatch):
    epochs = []

    def oversample(rows, corrected):
        epochs.append(oversample_corrected(rows, corrected))
        return epochs[-1]

    def read_with_feedback(*arguments, **options):
        return replace(read_channel(*arguments, **options), corrected=(0, 1, 2))

    monkeypatch.setattr("training_jobs.train.read_channel", read_with_feedback)
    monkeypatch.setattr(fitting, "oversample_corrected", oversample)
    assert job.run() == 0
    assert np.isin(epochs[0], (0, 1, 2)).mean() >= CORRECTED_SHARE


@pytest.mark.parametrize(("corrected", "times"), [((), 1), ((3,), 10), ((3, 4, 5), 3), (tuple(range(20)), 1)])
def test_what_people_corrected_is_seen_more_often(corrected, times):
    """Corrections are at least a quarter of an epoch. The validation data has none of them."""
    rows = np.arange(30)
    seen = oversample_corrected(rows, (*corrected, 77))
    assert sorted(set(seen)) == list(rows)
    assert {int(np.sum(seen == row)) for row in corrected} <= {times}
    share = np.isin(seen, corrected).mean()
    assert share >= CORRECTED_SHARE or not corrected
