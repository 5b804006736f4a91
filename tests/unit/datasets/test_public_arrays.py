"""The public data sets of arrays, from the folder that EDGETRAIN_DATASETS names.

Downloads: tests/integration/datasets.
"""

import gzip
import hashlib
import os
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest

import edgetrain
from edgetrain.arguments.given import gather_arguments
from edgetrain.arguments.opening import task_and_data
from edgetrain.common.reporter import SILENT
from edgetrain.datasets.options import DataOptions
from edgetrain.datasets.public import catalogue as public
from edgetrain.errors import DatasetUnavailable, UsageError
from edgetrain.server.validation.data_and_program import import_command
from edgetrain.tasks.builtin.shakespeare import CHARACTERS
from edgetrain.tasks.registry import get_task
from tests.helpers.fakes.public_files import make_images, small_files

NAMES = ("mnist", "fashion-mnist", "cifar10", "heart", "shakespeare")


@pytest.fixture
def folder(tmp_path, monkeypatch):
    """Return the folder with small versions of all data sets. Generated tasks are written there, too."""
    for name in NAMES:
        monkeypatch.setitem(public.DATASETS, name, small_files(name, tmp_path / name))
    monkeypatch.setenv(public.VARIABLE, str(tmp_path))
    monkeypatch.chdir(tmp_path)
    return tmp_path


def opened(task, test=None, seed=0, **options):
    """Return the task and the source, as `simulate` and `data import` get them."""
    with task_and_data(gather_arguments(task=task, data=DataOptions(**options), test=test, seed=seed), SILENT) as found:
        return found


def text_of(numbers):
    return "".join(CHARACTERS[number] for number in numbers)


@pytest.mark.parametrize(
    ("name", "shape"), [("mnist", (28, 28, 1)), ("Fashion_MNIST", (28, 28, 1)), ("CIFAR-10", (32, 32, 3))]
)
def test_images_are_read_as_they_were_written(folder, name, shape):
    data = edgetrain.datasets.load(name, clients=1)
    for found, count in ((data.clients["client-000"], 60), (data.test, 20)):
        for array, wanted in zip(found, make_images(count, *shape), strict=True):
            np.testing.assert_array_equal(array, wanted)


def test_images_are_divided_as_by_partition(folder):
    data = edgetrain.datasets.load("mnist", clients=4, alpha=0.5, seed=3)
    wanted = edgetrain.partition(*make_images(60, 28, 28, 1), clients=4, alpha=0.5, seed=3)
    np.testing.assert_equal(data.clients, wanted)
    assert (len(edgetrain.datasets.load("mnist").clients), data.client_tests) == (20, {})


def test_each_hospital_is_a_client_that_scales_by_its_training_rows(folder):
    data = edgetrain.datasets.load("heart")
    assert [*data.clients] == [*data.client_tests] == ["cleveland", "hungarian", "switzerland", "va"]
    x, y = data.clients["va"]
    test_x, test_y = data.client_tests["va"]
    assert (x.shape, test_x.shape, y.sum() + test_y.sum(), len(data.test[1])) == ((19, 13), (11, 13), 20, 44)
    assert (x[:, 0].mean(), x[:, 0].std(ddof=1)) == pytest.approx((0, 1), abs=1e-6)
    assert test_x[test_y == 0, 0].max() < test_x[test_y == 1, 0].min()


def test_each_speaker_is_a_client_whose_last_speeches_are_for_testing(folder):
    data = edgetrain.datasets.load("shakespeare")
    assert {name: text_of(y) for name, (_, y) in data.clients.items()} == {
        "FIRST-CITIZEN": "Speak.",
        "ROMEO": "Ay me, sad hours.",
    }
    assert text_of(data.test[1]) == "Away!I shall."
    assert text_of(data.client_tests["ROMEO"][0][-1]) == "I shall".rjust(80)


def test_the_credit_is_shown_unless_it_is_turned_off(folder, capsys):
    credit = edgetrain.datasets.load("heart", progress=False).credit
    assert capsys.readouterr().err == ""
    edgetrain.datasets.load("heart")
    assert capsys.readouterr().err == f"{credit}\n"
    assert "by Janosi" in credit
    assert credit.endswith("Licence: CC BY 4.0.")


def test_a_copy_may_be_unpacked_but_not_changed(folder):
    file = folder / "mnist/t10k-labels-idx1-ubyte.gz"
    content = gzip.decompress(file.read_bytes())
    for body in (gzip.compress(content[:-1] + b"\0"), b"<html>", file.read_bytes()[:-9]):
        file.write_bytes(body)
        with pytest.raises(
            DatasetUnavailable, match=f"{file.name} does not match its checksum: unset EDGETRAIN_DATASETS"
        ):
            edgetrain.datasets.load("mnist")
    file.unlink()
    with pytest.raises(DatasetUnavailable, match=f"{file.name} is missing"):
        edgetrain.datasets.load("mnist")
    file.with_suffix("").write_bytes(content)
    assert len(edgetrain.datasets.load("mnist").test[1]) == 20


@pytest.mark.parametrize(
    ("name", "arguments", "sentence"),
    [
        ("emnist", {}, "emnist is unknown: expected bccd, mnist, fashion-mnist, cifar10, heart, shakespeare"),
        ("bccd", {}, "bccd has photographs with boxes"),
        ("heart", {"clients": 2}, "clients cannot be chosen for data set heart, whose clients are its hospitals"),
        ("shakespeare", {"alpha": 1}, "alpha cannot be chosen for data set shakespeare"),
        ("mnist", {"clients": 31}, "the number of clients is 31: expected 1 to 30"),
        ("mnist", {"clients": 0}, "the number of clients is 0"),
        ("mnist", {"clients": 2.5}, "clients is 2.5: expected a whole number"),
        ("mnist", {"alpha": 0}, "alpha is 0: expected a positive number"),
        ("mnist", {"seed": -1}, "seed is -1"),
    ],
)
def test_arguments_are_refused_by_name(folder, name, arguments, sentence):
    with pytest.raises(UsageError, match=sentence):
        edgetrain.datasets.load(name, **arguments)


@pytest.mark.tensorflow
@pytest.mark.parametrize("name", NAMES)
def test_a_new_task_fits_and_gets_the_examples_of_load(folder, name):
    task, source = opened("fresh", dataset=name, seed=2)
    data = edgetrain.datasets.load(name, seed=2)
    parts = list(source)
    assert (task.labels, task.task_origin.kind, len(source)) == (data.labels, "public", len(parts))
    np.testing.assert_equal({part.client: (part.x, part.y) for part in parts if not part.held_out}, data.clients)
    tests = {part.client: (part.x, part.y) for part in parts if part.held_out}
    np.testing.assert_equal(tests, data.client_tests or {"": data.test})
    is_nobodys = name not in ("heart", "shakespeare")  # private runs may publish metrics of such a test set
    assert source.has_common_test == ("test_sha256" in source.description()) == is_nobodys


def test_existing_tasks_are_used_also_with_flat_rows(folder):
    assert len(list(opened("shakespeare", dataset="shakespeare")[1])) == 4
    flat = get_task("digits").changed(x=edgetrain.TensorSpec(name="x", shape=(784,)), x_range=None)
    assert list(opened(flat, dataset="mnist")[1])[-1].x.shape == (20, 784)
    assert not list(folder.glob("*.py"))


def test_the_description_names_the_division(folder):
    task = get_task("digits").changed(x=edgetrain.TensorSpec(name="x", shape=(28, 28)))
    one, other = (opened(task, dataset="mnist", clients=3, seed=seed)[1].description() for seed in (4, 5))
    assert one["sha256"] != other["sha256"]
    assert import_command("t", {**one, "seed": 4}).endswith("--task t --dataset mnist --clients 3 --alpha 0.3 --seed 4")


@pytest.mark.tensorflow
@pytest.mark.parametrize(
    ("task", "options", "sentence"),
    [
        (
            "digits",
            {"dataset": "mnist"},
            "takes examples of 8 x 8 x 1, but data set mnist has 28 x 28 x 1: with a new name",
        ),
        ("femnist", {"dataset": "mnist"}, "has 62 classes, but data set mnist has 10"),
        ("detection", {"dataset": "cifar10"}, "is for detection, but data set cifar10 is for classification"),
        ("detection", {"dataset": "bccd", "alpha": 1}, "--alpha cannot be combined with --dataset bccd"),
        ("fresh", {"dataset": "heart", "test_share": 0.2}, "--test-share cannot be used"),
        ("shakespeare", {"dataset": "shakespeare", "test": (np.zeros((1, 80)), [0])}, "test= cannot be combined"),
    ],
)
def test_what_does_not_fit_is_refused(folder, task, options, sentence):
    with pytest.raises(UsageError, match=sentence):
        opened(task, **options)
    assert not list(folder.glob("*.py"))


def test_classes_in_another_order_are_refused(folder):
    task = get_task("digits").changed(x=edgetrain.TensorSpec(name="x", shape=(13,)), labels=("disease", "no disease"))
    with pytest.raises(UsageError, match="has the classes in another order"):
        opened(task, dataset="heart")


def test_importing_the_package_loads_no_reader():
    program = "import sys, edgetrain.datasets; sys.exit('numpy' in sys.modules)"
    assert subprocess.run([sys.executable, "-c", program], check=False).returncode == 0


# --- the real files


def real(name, **arguments):
    if not os.environ.get(public.VARIABLE) or not Path(os.environ[public.VARIABLE], name).is_dir():
        pytest.skip(f"{public.VARIABLE} does not name a folder with {name}")
    return edgetrain.datasets.load(name, **arguments)


@pytest.mark.parametrize(
    ("name", "counts", "digests"),
    [
        (
            "mnist",
            [5923, 6742, 5958, 6131, 5842, 5421, 5918, 6265, 5851, 5949],
            ["edc0d1098aa497be", "c3f9adf9c66efb57"],
        ),
        ("fashion-mnist", [6000] * 10, ["16d82e2b505296aa", "9f1ec356a747bfe4"]),
    ],
)
def test_real_images_are_those_of_another_reader(name, counts, digests):
    """The digests are of the pixels and labels that Zalando's `utils/mnist_reader.py` returns."""
    data = real(name, clients=1)
    parts = data.clients["client-000"], data.test
    assert np.bincount(parts[0][1]).tolist() == counts
    assert [hashlib.sha256(x.tobytes() + y.astype(np.uint8).tobytes()).hexdigest()[:16] for x, y in parts] == digests


def test_the_real_cifar10_has_its_published_counts():
    data = real("cifar10", clients=1)
    assert [np.bincount(y).tolist() for _, y in (data.clients["client-000"], data.test)] == [[5000] * 10, [1000] * 10]


def test_the_real_hospitals_have_the_counts_in_flambys_readme():
    data = real("heart")
    counts = [(len(y), len(data.client_tests[name][1])) for name, (_, y) in data.clients.items()]
    assert counts == [(199, 104), (172, 89), (30, 16), (85, 45)]


def test_the_real_speakers_have_the_characters_that_awk_counts():
    data = real("shakespeare")
    assert (len(data.clients), sum(len(y) for _, y in data.clients.values()), len(data.test[1])) == (
        245,
        791_123,
        223_675,
    )
