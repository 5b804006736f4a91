"""`edgetrain tasks`, `edgetrain data`, `edgetrain train`."""

import sys
from importlib.metadata import EntryPoint
from itertools import product
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest
from PIL import Image

from edgetrain import keys
from edgetrain.documents import general as documents
from edgetrain.errors import LayerNotSupported
from edgetrain.importing.tasks.programs import current_program
from edgetrain.tasks.builtin.digits import Digits
from edgetrain.tasks.compiler import building
from edgetrain.tasks.files import loading as own
from tests.helpers.cli.programs import _no_tensorflow, model_in_use
from tests.helpers.fakes import leaf

__all__ = ["_no_tensorflow"]  # fixtures


# --- tasks


def test_list(edgetrain_):
    document = documents.TasksDocument.model_validate(edgetrain_("tasks", "list", "--json").document)
    assert [task.name for task in document.tasks] == ["detection", "digits", "femnist", "shakespeare"]
    assert "digits" in edgetrain_("tasks", "list").stdout


def test_show(edgetrain_):
    document = documents.TaskDocument.model_validate(edgetrain_("tasks", "show", "digits", "--json").document)
    assert (document.models, document.example_shape, document.client) == (("cnn", "mlp"), (8, 8, 1), Digits.client)
    assert "8 x 8 x 1" in edgetrain_("tasks", "show", "digits").stdout


@pytest.mark.parametrize(
    "words",
    [
        ("tasks", "show", "x"),
        ("tasks", "build", "x"),
        ("data", "import", "--task", "x"),
        ("train", "--task", "x", "--local"),
    ],
)
def test_an_unknown_task(edgetrain_, words):
    outcome = edgetrain_(*words, "--json")
    assert outcome.code == 2
    assert outcome.document["error"] == {
        "code": "TaskNotFound",
        "message": "there is no task 'x': expected one of detection, digits, femnist, shakespeare",
    }


@pytest.fixture
def flowers(edgetrain_, tmp_path):
    """Create a new task's file."""
    file = str(tmp_path / "flowers.py")
    document = edgetrain_("tasks", "new", "flowers", "--full", "--out", file, "--json").document
    assert documents.NewTaskDocument.model_validate(document).file == file
    return file


def test_new_shows_the_file_and_the_next_command(edgetrain_, tmp_path):
    file = str(tmp_path / "stones.py")
    outcome = edgetrain_("tasks", "new", "stones", "--out", file)
    assert (outcome.code, outcome.stdout) == (0, f"{file}\n")
    assert f"edgetrain data import --task {file}" in outcome.stderr
    again = edgetrain_("tasks", "new", "stones", "--out", file)
    assert (again.code, again.sentence) == (2, f"{file} exists already: choose another name")


@pytest.mark.tensorflow
def test_a_task_of_ones_own_by_its_file(edgetrain_, federation, flowers, tmp_path):
    assert edgetrain_("tasks", "show", flowers, "--json").document["name"] == "flowers"
    outcome = edgetrain_("tasks", "build", flowers, "--model", "dense", "--out", str(tmp_path / "built"))
    assert "of task flowers (12 parameters)" in outcome.stdout
    assert current_program(federation.models, "flowers").program_id == "program-dense"

    document = edgetrain_("data", "import", "--task", flowers, "--clients", "5", "--model", "dense", "--json").document
    assert (document["task"], document["clients"], document["examples"]) == ("flowers", 5, 1000)
    held_out = edgetrain_("data", "hold-out", "--task", flowers, "--json").document
    assert held_out["task"] == "flowers"

    tables = tmp_path / "tables"
    tables.mkdir()
    (tables / "a.csv").write_text("label,a,b,c,d\n" + "high,1,2,3,4\n0,1,2,3,4\n" * 5)
    words = ("data", "import", "--task", flowers, "--csv", str(tables), "--json")
    assert edgetrain_(*words).document["examples_per_client"] == {"a": 8}
    assert f"edgetrain federate --task {flowers}" in edgetrain_(*words[:-1]).stderr


@pytest.mark.tensorflow
def test_a_task_shows_the_size_of_an_update(edgetrain_, tmp_path):
    file = tmp_path / "porch.py"
    file.write_text(
        "from keras import Input, Sequential, layers\n"
        "model = Sequential([Input((499,)), layers.Dense(140, trainable=False), layers.Dense(10), layers.Dense(9, "
        "use_bias=False)])\n"
    )
    output = edgetrain_("tasks", "show", str(file)).stdout
    assert "1,500 parameters (6.0 kB)" in output
    assert "70,000 parameters of frozen layers" in output
    document = edgetrain_("tasks", "show", str(file), "--json").document
    assert (document["sent"], document["frozen"]) == (1500, 70000)
    assert edgetrain_("tasks", "show", "digits", "--json").document["sent"] is None


@pytest.mark.tensorflow
@pytest.mark.parametrize(
    ("first", "then", "wanted"),
    [
        ("layers.Dense(5, trainable=False), layers.BatchNormalization()", "", (4 * 5 + 5 * 3 + 3, 4 * 5 + 5)),
        ("layers.Dense(5)", "model.layers[0].enable_lora(2)", (4 * 2 + 2 * 5 + 5 + 5 * 3 + 3, 4 * 5)),
    ],
    ids=["statistics", "lora"],
)
def test_numbers_that_travel_are_counted(edgetrain_, tmp_path, first, then, wanted):
    file = tmp_path / "porch.py"
    file.write_text(
        "def model():\n    from keras import Input, Sequential, layers\n"
        f"    model = Sequential([Input((4,)), {first}, layers.Dense(3)])\n    {then}\n    return model\n"
    )
    document = edgetrain_("tasks", "show", str(file), "--json").document
    assert (document["sent"], document["frozen"]) == wanted


@pytest.fixture
def stones(tmp_path, monkeypatch):
    """Return an empty working folder, with tables in another one."""
    tables = tmp_path / "tables"
    folder = tmp_path / "here"
    tables.mkdir()
    folder.mkdir()
    (tables / "a.csv").write_text("weight,size,sort\n" + "1,2,flint\n3,4,marble\n" * 5)
    monkeypatch.chdir(folder)
    return ("data", "import", "--task", "stones", "--csv", str(tables))


def test_tables_without_a_task_get_one(edgetrain_, federation, stones):
    outcome = edgetrain_(*stones, "--json", "--verbose")
    assert outcome.document["examples_per_label"].keys() == {"flint", "marble"}
    for result in (
        "The label column is sort",
        "It contains 2 classes, because it has words.",
        "The model is boosted trees",
        "learner = Trees(",
    ):
        assert result in outcome.stderr
    before = Path("stones.py").read_text()
    assert edgetrain_(*stones, "--json").document["dataset_id"] == outcome.document["dataset_id"]
    assert Path("stones.py").read_text() == before
    again = edgetrain_(*stones, "--learn", "numbers")
    assert (again.code, "--learn is only for new tasks" in again.sentence) == (2, True)
    assert current_program(federation.models, "stones") is not None


@pytest.mark.tensorflow
def test_folders_of_images_get_a_task(edgetrain_, federation, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for client, label in product(("north", "south"), ("oak", "birch")):
        place = Path("leaves", client, label)
        place.mkdir(parents=True)
        for number in range(3):
            Image.new("RGB", (9, 9 + number)).save(place / f"{number}.jpg")
    outcome = edgetrain_("data", "import", "--task", "trees", "--images", "leaves", "--json")
    assert outcome.document["examples_per_client"] == {"north": 5, "south": 5}
    assert "The folders are clients (north, south), and their subfolders are classes (birch, oak)" in outcome.stderr
    assert 'labels = ("birch", "oak")' in Path("trees.py").read_text()


def test_a_task_for_images_needs_only_its_classes(edgetrain_, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    new = ("tasks", "new", "bins", "--classes", "glass,metal")
    for words, refusal in (
        ((), "one for images needs --images"),
        (("--model", "small"), "expected --images, too"),
        (("--images", "--bounds", "a=0:1"), "expected only --classes and --model"),
        (("--images", "--model", "vgg"), "expected one of efficientnet, mobilenet, dinov2, small"),
    ):
        assert refusal in edgetrain_(*new, *words).sentence
    assert "devices enrol bins --count N --task bins.py" in edgetrain_(*new, "--images", "--model", "small").stderr
    for line in ('TaskOrigin(kind="public")', 'labels = ("glass", "metal")', 'model_name = "small"'):
        assert line in Path("bins.py").read_text()


@pytest.mark.tensorflow
def test_a_proposal_is_removed_if_its_import_fails(edgetrain_, process, stones):
    assert edgetrain_(*stones).code != 0
    assert list(Path().iterdir()) == []


def test_a_file_that_is_no_task_is_the_users_mistake(edgetrain_, federation, flowers, tmp_path):
    (tmp_path / "flowers.py").write_text("1 / 0\n")
    sentence = f"{flowers}, line 1 cannot be imported: ZeroDivisionError: division by zero"
    for words in (
        ("tasks", "show", flowers),
        ("data", "import", "--task", flowers),
        ("data", "hold-out", "--task", flowers),
        ("train", "--local", "--task", flowers),
        ("federate", "--task", flowers),
    ):
        outcome = edgetrain_(*words, "--json")
        assert outcome.code == 2
        assert outcome.document["error"] == {"code": "TaskInvalid", "message": sentence}


def test_a_broken_package_leaves_the_other_tasks(edgetrain_, monkeypatch):
    points = [
        EntryPoint("theirs", "a_package_of_nobody:Task", own.GROUP),
        EntryPoint("starter", "edgetrain.tasks.files.starter:OwnTask", own.GROUP),
    ]
    monkeypatch.setattr(own, "installed_tasks", lambda: {point.name: point for point in points})
    outcome = edgetrain_("tasks", "list", "--json")
    assert [task["name"] for task in outcome.document["tasks"]] == [
        "detection",
        "digits",
        "femnist",
        "shakespeare",
        "starter",
    ]
    assert "Skipped an invalid task: entry point theirs" in outcome.stderr


def test_build_uploads_to_the_cloud_that_runs(edgetrain_, federation, tmp_path):
    outcome = edgetrain_("tasks", "build", "digits", "--model", "mlp", "--out", str(tmp_path / "built"), "--json")
    document = documents.BuildDocument.model_validate(outcome.document)
    assert (document.model, document.program_id, document.parameters) == ("mlp", "program-mlp", 12)
    assert document.uploaded_to == "models-bucket"
    assert (tmp_path / "built" / keys.PROGRAM_FILE).read_bytes() == b"mlp"
    assert current_program(federation.models, "digits").program_id == "program-mlp"
    assert "converting" in outcome.stderr


def test_build_without_a_cloud(edgetrain_, process, tmp_path):
    outcome = edgetrain_("tasks", "build", "digits", "--out", str(tmp_path))
    assert outcome.code == 0
    assert "12 parameters" in outcome.stdout
    assert "The program was not uploaded" in outcome.stderr
    assert edgetrain_("tasks", "build", "digits", "--out", str(tmp_path), "--json").document["uploaded_to"] is None


def test_a_layer_that_cannot_be_lowered_is_the_users_mistake(edgetrain_, process, monkeypatch, tmp_path):
    def refuse(task, model=None, *, progress=None):
        raise LayerNotSupported("layer lstm (LSTM) has no lowering")

    monkeypatch.setattr(building, "build_program", refuse)
    outcome = edgetrain_("tasks", "build", "digits", "--out", str(tmp_path))
    assert (outcome.code, outcome.sentence) == (2, "layer lstm (LSTM) has no lowering")


# --- data


def test_import_stores_one_object_for_each_client_and_the_program(edgetrain_, federation):
    outcome = edgetrain_("data", "import", "--task", "digits", "--clients", "20", "--alpha", "0.3", "--json")
    assert outcome.code == 0
    document = documents.ImportDocument.model_validate(outcome.document)
    assert (document.clients, document.examples, document.test_examples) == (20, 1437, 360)
    assert sum(document.examples_per_client.values()) == 1437
    assert (model_in_use(federation), document.program_uploaded) == (("cnn", document.program_id), True)
    assert document.index_key in federation.data
    assert keys.client_data("digits", document.dataset_id, "client-019") in federation.data

    again = edgetrain_("data", "import", "--task", "digits", "--clients", "20", "--alpha", "0.3", "--json").document
    assert (again["dataset_id"], again["program_uploaded"]) == (document.dataset_id, False)


def test_another_seed_is_another_split(edgetrain_, federation):
    ids = {edgetrain_("data", "import", "--task", "digits", "--seed", s, "--json").document["dataset_id"] for s in "01"}
    assert len(ids) == 2


def test_import_keeps_the_model_in_use(edgetrain_, federation, tmp_path):
    edgetrain_("tasks", "build", "digits", "--model", "mlp", "--out", str(tmp_path))
    document = edgetrain_("data", "import", "--task", "digits", "--json").document
    assert model_in_use(federation) == ("mlp", document["program_id"])
    document = edgetrain_("data", "import", "--task", "digits", "--model", "cnn", "--json").document
    assert model_in_use(federation) == ("cnn", document["program_id"])


def test_import_in_words(edgetrain_, federation):
    outcome = edgetrain_("data", "import", "--task", "digits")
    assert "1,437 examples of task digits for 20 clients" in outcome.stdout
    assert "edgetrain federate --task digits" in outcome.stderr


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (("--clients", "5000"), "clients is 5000: expected 1 to 718"),
        (("--alpha", "0"), "alpha is 0"),
        (("--alpha", "-1"), "alpha is -1"),
        (("--alpha", "nan"), "alpha is nan"),
        (("--clients", "0"), "--clients"),
        (("--model", "rnn"), "no model 'rnn': expected one of cnn, mlp"),
    ],
)
def test_what_cannot_be_imported(edgetrain_, federation, words, message):
    outcome = edgetrain_("data", "import", "--task", "digits", *words, "--json")
    assert outcome.code == 2
    assert message in outcome.document["error"]["message"]
    assert len(federation.data) == 0


def test_import_leaf(edgetrain_, federation, tmp_path):
    folder = leaf.write_folder(tmp_path, [{"f1": 3, "f2": 4}])
    outcome = edgetrain_("data", "import", "--task", "femnist", "--leaf", str(folder), "--json")
    assert outcome.code == 0
    document = documents.ImportDocument.model_validate(outcome.document)
    assert (document.source, document.examples_per_client, document.test_examples) == ("LEAF", {"f1": 3, "f2": 4}, 4)
    words = edgetrain_("data", "import", "--task", "femnist", "--leaf", str(folder)).stdout
    assert "7 examples of task femnist for 2 clients (3 to 4 each), 4 in the test set" in words
    assert "source: LEAF" in words


def test_import_generated_writers(edgetrain_, federation):
    words = ("data", "import", "--task", "femnist", "--generate-writers", "2", "--seed")
    document = edgetrain_(*words, "3", "--json").document
    assert document["source"] == "generated"
    assert list(document["examples_per_client"]) == ["generated-00000", "generated-00001"]
    assert edgetrain_(*words, "3", "--json").document == {**document, "program_uploaded": False}
    assert edgetrain_(*words, "4", "--json").document["dataset_id"] != document["dataset_id"]
    assert "source: generated" in edgetrain_(*words, "3").stdout


def test_import_arrays_and_tables(edgetrain_, federation, tmp_path):
    np.savez(tmp_path / "a.npz", x=np.zeros((10, 8, 8), np.float32), y=np.arange(10))
    words = ("data", "import", "--task", "digits", "--test-share", "0.2", "--json")
    document = edgetrain_(*words, "--npz", str(tmp_path)).document
    assert (document["source"], document["examples_per_client"], document["test_examples"]) == ("npz", {"a": 9}, 1)
    header = ",".join(["digit", *(f"p{number}" for number in range(64))])
    rows = [",".join([str(digit), *["0.5"] * 64]) for digit in range(10)]
    (tmp_path / "b.csv").write_text("\n".join([header, *rows]))
    document = edgetrain_(*words, "--csv", str(tmp_path), "--label-column", "digit").document
    assert (document["source"], document["examples_per_client"], document["test_examples"]) == ("csv", {"b": 8}, 2)
    assert [*document["examples_per_label"]] == [str(digit) for digit in range(10)]
    assert sum(document["examples_per_label"].values()) == 8


def test_an_import_prints_the_examples_of_each_class_and_client(edgetrain_, federation, flowers, tmp_path):
    """A class without examples reveals labels that are counted from 1."""
    for client in range(66):
        (tmp_path / f"c{client:02}.csv").write_text("a,b,c,d,label\n" + "1,2,3,4,1\n" * 5 + "1,2,3,4,2\n")
    outcome = edgetrain_("data", "import", "--task", flowers, "--csv", str(tmp_path), "--test-share", "0.1")
    assert "\nexamples per class: low: 0, middle: 302, high: 58\n" in outcome.stdout
    assert "No client has an example of low" in outcome.stderr
    assert "\nexamples per client: c00: 3, c01: 6, " in outcome.stdout
    assert "c63: 5, and 2 more (--json lists them)\n" in outcome.stdout
    assert (
        "No client has an example of low: check that the labels have the meaning that the task gives them."
        in outcome.stderr
    )
    assert f"Next: `edgetrain federate --task {flowers}`" in outcome.stderr
    remark = "Input columns: a, b, c, d"
    assert remark in outcome.stderr
    again = edgetrain_("data", "import", "--task", flowers, "--csv", str(tmp_path), "--test-share", "0.1", "--json")
    assert remark in again.stderr, "nothing is read again, and it is still said"
    assert any(remark in note for note in again.document["notes"])


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (("--leaf", "{}", "--npz", "{}"), "--leaf and --npz cannot be combined: expected only one of them"),
        (("--leaf", "{}", "--clients", "3"), "--clients cannot be combined with --leaf"),
        (("--npz", "{}", "--label-column", "y"), "--label-column cannot be combined with --npz"),
        (("--test-share", "0.5"), "--test-share cannot be combined with the data that comes with the task"),
        (("--generate-writers", "3", "--alpha", "1"), "--alpha cannot be combined with --generate-writers"),
        (("--generate-writers", "20000"), "cannot generate 20000 writers: expected 1 to 10,000"),
        (("--generate-writers", "0"), "--generate-writers"),
        (("--leaf", "{}/nowhere"), "nowhere: expected a folder"),
        (("--leaf", "{}"), "has no train/*.json"),
        (("--csv", "{}"), "has no *.csv"),
        ((), "task femnist has no data of its own: import LEAF's with `--leaf DIR`"),
    ],
)
def test_what_cannot_be_imported_from_a_folder(edgetrain_, federation, tmp_path, words, message):
    outcome = edgetrain_("data", "import", "--task", "femnist", *(word.format(tmp_path) for word in words), "--json")
    assert outcome.code == 2
    assert message in outcome.document["error"]["message"]
    assert len(federation.data) == 0


def test_a_bad_sample_is_the_users_mistake(edgetrain_, federation, tmp_path):
    folder = leaf.write_folder(tmp_path, [{"f1": 2}])
    document = leaf.document({"f1": 2})
    document["user_data"]["f1"]["x"][1].pop()
    path = leaf.write(folder / "test" / "0.json", document)
    outcome = edgetrain_("data", "import", "--task", "femnist", "--leaf", str(folder))
    assert outcome.code == 2
    assert outcome.sentence == f"{path}, writer f1, sample 1 has 783 numbers: expected 784 numbers"
    assert keys.dataset_pointer("femnist") not in federation.data


# --- train


@pytest.fixture
def trainer(monkeypatch, tmp_path):
    calls = []

    def train_locally(task, folder, *, epochs=None, progress, prepare, **settings):
        calls.append(settings)
        progress(f"{task} for {epochs} epochs")
        return SimpleNamespace(metrics={"accuracy": 0.97, "loss": 0.1}, folder=folder, seconds=3.0, quality=None)

    monkeypatch.setitem(sys.modules, "training_jobs.local", SimpleNamespace(train_locally=train_locally))
    return calls


def test_train_locally(edgetrain_, trainer, tmp_path):
    outcome = edgetrain_("train", "--task", "digits", "--local", "--epochs", "2", "--out", str(tmp_path), "--json")
    document = documents.TrainDocument.model_validate(outcome.document)
    assert (document.metrics["accuracy"], document.folder) == (0.97, str(tmp_path))
    assert "digits for 2 epochs" in outcome.stderr
    assert "accuracy 0.9700" in edgetrain_("train", "--task", "digits", "--local", "--out", str(tmp_path)).stdout


def test_train_locally_passes_on_data_and_settings(edgetrain_, trainer, tmp_path):
    settings = (
        "--model",
        "centrenet",
        "--learning-rate",
        "0.01",
        "--no-mirror",
        "--seed",
        "3",
        "--tune-backbone",
        "--views",
        "--optimizer",
        "muon",
    )
    assert edgetrain_("train", "--task", "detection", "--local", "--generate", "20", *settings).code == 0
    (call,) = trainer
    assert call.pop("source").description()["seed"] == 3
    assert call == {
        "model": "centrenet",
        "learning_rate": 0.01,
        "mirror": False,
        "seed": 3,
        "tune_backbone": True,
        "views": True,
        "optimizer": "muon",
    }
    assert "have no effect" in edgetrain_("train", "--task", "digits", "--local", "--clients", "3").stderr
    refused = edgetrain_("train", "--task", "digits", "--local", "--spot")
    assert refused.sentence == "--spot cannot be combined with --local"


def test_train_in_a_cloud_gets_the_model_and_refuses_data_options(edgetrain_, monkeypatch):
    inputs = []
    monkeypatch.setattr("edgetrain.cli.commands.train.start_and_follow", lambda given, *_, **__: inputs.append(given))
    edgetrain_("train", "--task", "digits", "--model", "mlp")
    refused = edgetrain_("train", "--task", "detection", "--voc", "cells", "--test-share", "0.2")
    assert [given["model"] for given in inputs] == ["mlp"]
    assert refused.sentence.startswith("--test-share and --voc can only be used with --local: add --local")
    assert "`edgetrain data import --task detection`" in refused.sentence


@pytest.mark.parametrize("command", [("data", "import"), ("simulate",), ("train", "--local")])
def test_three_commands_take_the_same_data_options(edgetrain_, trainer, command, tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    outcome = edgetrain_(*command, "--task", "detection", "--yolo", "~/gone", "--encoding", "cp850", "--clients", "2")
    assert outcome.sentence.startswith(f"--yolo {tmp_path}/gone does not exist")
    outcome = edgetrain_(*command, "--task", "detection", "--dataset", "bccd", "--label-column", "kind")
    assert outcome.sentence == "--label-column cannot be combined with --dataset"


def test_train_needs_a_cloud_or_the_option_local(edgetrain_):
    outcome = edgetrain_("train", "--task", "digits")
    assert outcome.code == 2
    assert "edgetrain up" in outcome.sentence


# --- hold-out


def test_clients_keep_examples_to_be_tested_on(edgetrain_, federation):
    imported = edgetrain_("data", "import", "--task", "digits", "--clients", "5", "--json").document
    outcome = edgetrain_("data", "hold-out", "--task", "digits", "--share", "0.25", "--json")
    document = documents.HoldOutDocument.model_validate(outcome.document)
    assert (document.clients, document.tested_clients) == (5, 5)
    assert document.examples + document.tested_examples == imported["examples"]
    assert document.dataset_id != imported["dataset_id"]
    again = edgetrain_("data", "hold-out", "--task", "digits")
    assert again.code == 2
    assert "already have a test set" in again.stderr


def test_the_size_of_the_test_sets_is_printed(edgetrain_, federation):
    edgetrain_("data", "import", "--task", "digits", "--clients", "5")
    outcome = edgetrain_("data", "hold-out", "--task", "digits")
    assert "5 of 5 clients have their own test set" in outcome.stdout
    assert "--evaluation-clients 5" in outcome.stderr


# --- erase


def test_a_client_is_erased_only_after_a_confirmation(edgetrain_, federation, monkeypatch, tmp_path):
    imported = edgetrain_("data", "import", "--task", "digits", "--clients", "3", "--json").document
    client = next(iter(imported["examples_per_client"]))
    erase = ("data", "erase", "--task", "digits", "--client", client)
    stored = len(federation.data)
    backups = tmp_path / "backups"
    (backups / "one").mkdir(parents=True)
    monkeypatch.setattr("edgetrain.deployment.backups.find_data_dir", lambda _: tmp_path)
    unasked = edgetrain_(*erase)
    assert f"also deletes {backups}" in unasked.stderr
    assert (unasked.code, "expected --yes" in unasked.stderr) == (2, True)
    monkeypatch.setattr("edgetrain.cli.commands.erase.sys", SimpleNamespace(stdin=SimpleNamespace(isatty=lambda: True)))
    assert "nothing was deleted" in edgetrain_(*erase, stdin="yes\n").stderr
    assert (len(federation.data), backups.exists()) == (stored, True)
    done = edgetrain_(*erase, stdin=f"{client}\n")
    assert not backups.exists()
    assert f"erased client {client} of task digits: 1 object deleted" in done.stdout
    assert "Published models are unchanged" in done.stderr
    again = documents.ErasedDocument.model_validate(edgetrain_(*erase, "--yes", "--json").document)
    assert (again.deleted_objects, again.clients, again.retired_datasets) == (0, 2, (imported["dataset_id"],))
