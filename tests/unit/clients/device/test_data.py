"""A device's folder, before and after its task is known: what it reads, holds out, and keeps."""

import numpy as np
import pytest
from PIL import Image

from edgetrain import limits
from edgetrain.clients.device.data import DataFolder
from edgetrain.clients.shared.data import read_examples, read_opened_examples
from edgetrain.contracts import SiteData, TensorSpec
from edgetrain.datasets.boxes import images
from edgetrain.datasets.images import class_folders
from edgetrain.errors import DataFileInvalid
from tests.helpers.data_kinds import EXPECTED, KINDS, make_image, pairs
from tests.helpers.fakes import site_data
from tests.helpers.fakes.programs import SPEC

X = np.arange(24, dtype=np.float32).reshape(4, 3, 2)


def task(*shape):
    return SPEC.model_copy(update={"x": TensorSpec(name="x", shape=shape)})


def test_files_in_several_forms_are_one_data_set(tmp_path):
    np.savez(tmp_path / "a.npz", x=X, y=np.array(["yes", "no", "no", "Yes"]))
    np.savez(tmp_path / "b.npz", x=X.reshape(4, 6), y=np.array([1.0, 0.0, 0.0, 1.0]))
    (tmp_path / "b.npz").rename(tmp_path / "b.NPZ")
    read = DataFolder(tmp_path, print).examples(task(3, 2, 1))
    x = read.x
    y = read.y
    np.testing.assert_array_equal(x, np.concatenate([X, X])[..., None])
    np.testing.assert_array_equal(y[SPEC.y[0].name], [1, 0, 0, 1] * 2)


def test_sides_in_another_order_are_refused_once_the_task_is_known(tmp_path):
    np.savez(tmp_path / "a.npz", x=X, y=np.zeros(4))
    folder = DataFolder(tmp_path, print)
    with pytest.raises(
        DataFileInvalid, match=r"a\.npz: x has the shape \[4, 3, 2\]: expected \[4, 2, 3\], the same sides"
    ):
        folder.examples(task(2, 3))


def test_names_of_no_class_are_skipped_once_the_task_is_known(tmp_path):
    np.savez(tmp_path / "a.npz", x=X, y=np.array(["yes", "no", "maybe", "no"]))
    said = []
    read = DataFolder(tmp_path, said.append).examples(task(3, 2))
    assert (read.x.tolist(), read.y[SPEC.y[0].name].tolist()) == (X[[0, 1, 3]].tolist(), [1, 0, 0])
    assert said == ["Skipped examples of classes that the task does not have: 1 (maybe)"]


def test_numbers_that_are_learned_and_several_labels(tmp_path):
    prices = np.array([1.5, -2.0, 3.0, 0.25])
    np.savez(tmp_path / "a.npz", x=X, y=prices)
    regression = task(3, 2).model_copy(update={"kind": "regression", "labels": ("price",)})
    np.testing.assert_array_equal(DataFolder(tmp_path, print).examples(regression).y[SPEC.y[0].name], prices[:, None])
    with pytest.raises(DataFileInvalid, match=r"sample 0 has label 1.5: expected 0 to 1"):
        DataFolder(tmp_path, print).examples(task(3, 2))


def test_a_table_without_rows_is_named(tmp_path):
    (tmp_path / "classes.txt").write_text("ball\n")
    with pytest.raises(DataFileInvalid, match=r"has no examples to train on.*classes\.txt"):
        DataFolder(tmp_path, print)


def test_a_policy_says_how_to_read(tmp_path):
    (tmp_path / "a.csv").write_text("first,b,kind\n10,1,train\n20,1,bus\n")
    settings = SiteData(label_column="kind", rename_columns={"first": "a"})
    read = DataFolder(tmp_path, print, settings).examples(site_data.spec_of(KINDS["tables"].task))
    assert pairs((read.x, read.y["y"])) == [(10, 1), (20, 0)]


def test_classes_of_boxes_are_matched_by_their_names(tmp_path):
    KINDS["yolo"].write(tmp_path)
    (tmp_path / "classes.txt").write_text("Train\nbus")
    spec = site_data.spec_of(KINDS["yolo"].task)
    read = DataFolder(tmp_path, print).examples(spec)
    assert pairs((read.x, read.y["y"])) == [(number, 1 - label) for number, label in EXPECTED]
    (tmp_path / "classes.txt").write_text("cat\ndog")
    with pytest.raises(DataFileInvalid, match=r"cat, dog: expected some of the task's classes bus, train"):
        DataFolder(tmp_path, print).examples(spec)


def test_images_that_do_not_fit_into_the_memory_are_refused_before_they_are_decoded(tmp_path, monkeypatch):
    KINDS["yolo"].write(tmp_path)
    spec = site_data.spec_of(KINDS["yolo"].task)
    needed = 3 * len(EXPECTED) * spec.x.size
    monkeypatch.setattr("edgetrain.clients.device.data.usable_memory", lambda: needed)
    assert len(DataFolder(tmp_path, print).examples(spec).x) == len(EXPECTED)
    monkeypatch.setattr("edgetrain.clients.device.data.usable_memory", lambda: needed - 1)
    monkeypatch.delattr(images, "read_image")
    with pytest.raises(DataFileInvalid, match=f"has {len(EXPECTED)} images: expected at most {len(EXPECTED) - 1}, "):
        DataFolder(tmp_path, print).examples(spec)


# --- the test set


def test_new_files_new_names_and_corrected_labels_move_no_example(tmp_path):
    x = np.random.default_rng(0).normal(size=(600, 3)).astype(np.float32)
    np.savez(tmp_path / "m.npz", x=x[:300], y=np.zeros(300))
    folder = DataFolder(tmp_path, print)
    first = folder.examples(SPEC, 20)
    (tmp_path / "m.npz").unlink()
    np.savez(tmp_path / "a.npz", x=x[::-1], y=np.ones(600))
    folder.refresh()
    later = folder.examples(SPEC, 20)
    assert {*first.test_x[:, 0]} < {*later.test_x[:, 0]}
    assert {*first.x[:, 0]} < {*later.x[:, 0]}
    assert (len(later.x) + len(later.test_x), len(later.test_x)) == (600, pytest.approx(120, abs=25))
    np.testing.assert_array_equal(folder.examples(SPEC).x, x[::-1])


def test_a_test_set_that_would_be_too_small_is_trained_on(tmp_path):
    np.savez(tmp_path / "a.npz", x=np.random.default_rng(0).normal(size=(60, 3)), y=np.zeros(60))
    read = DataFolder(tmp_path, (said := []).append).examples(SPEC, 20)
    assert (len(read.x), len(read.test_x)) == (60, 0)
    assert said[0].startswith("No metrics are sent, and all examples are trained on")


def test_a_folders_own_test_set_is_used_as_it_is(tmp_path):
    np.savez(tmp_path / "a.npz", x=X[:3], y=np.zeros(3), test_x=X[3:], test_y=np.zeros(1))
    np.testing.assert_array_equal(DataFolder(tmp_path, print).examples(task(3, 2), 20).test_x, X[3:])
    with pytest.raises(DataFileInvalid, match="test_share cannot be used with data whose own splits"):
        DataFolder(tmp_path, print, SiteData(test_share=0.5)).examples(task(3, 2), 20)


def test_validation_images_are_the_test_set_of_a_folder_without_one(tmp_path):
    (tmp_path / "data.yaml").write_text("train: images/train\nval: images/val\nnames: [bus, train]\n")
    for n, split in enumerate(["train"] * 3 + ["val"] * 2):
        make_image(tmp_path / "images" / split / f"{n}.png", n)
        (tmp_path / "labels" / split).mkdir(parents=True, exist_ok=True)
        (tmp_path / "labels" / split / f"{n}.txt").write_text(f"{n % 2} 0.5 0.5 0.5 0.5")
    read = DataFolder(tmp_path, print).examples(site_data.spec_of(KINDS["yolo"].task), 1)
    assert (pairs((read.x, read.y["y"])), pairs((read.test_x, read.test_y["y"]))) == (EXPECTED[:3], EXPECTED[3:5])


@pytest.mark.parametrize(
    ("kind", "reader", "decoder", "old", "new"),
    [
        ("yolo", images, "read_image", "north/0.png", "north/12.png"),
        ("classes", class_folders, "example_of", "bus/0.png", "bus/12.png"),
    ],
)
def test_only_new_and_changed_images_are_decoded(tmp_path, monkeypatch, kind, reader, decoder, old, new):
    calls = []
    decode = getattr(reader, decoder)
    monkeypatch.setattr(reader, decoder, lambda *given: calls.append(1) or decode(*given))
    KINDS[kind].write(tmp_path)
    folder = DataFolder(tmp_path, print)
    spec = site_data.spec_of(KINDS[kind].task)
    folder.examples(spec)
    assert len(calls) == 12
    make_image(tmp_path / new, 12)
    make_image(tmp_path / old, 14)
    if kind == "yolo":
        (tmp_path / "north" / "12.txt").write_text("0 0.5 0.5 0.5 0.5")
    folder.refresh()
    read = folder.examples(spec)
    assert (pairs((read.x, read.y["y"])), len(calls)) == ([*EXPECTED[1:], (120, 0), (140, 0)], 14)


def test_images_in_classes_are_held_out_as_at_a_site_and_have_to_fit(tmp_path, monkeypatch):
    x = np.random.default_rng(0).integers(0, 256, (40, 2, 2, 3), np.uint8)
    (tmp_path / "yes").mkdir()
    for number, pixels in enumerate(x):
        Image.fromarray(pixels).save(tmp_path / "yes" / f"{number:02}.png")
    read = DataFolder(tmp_path, print).examples(task(2, 2, 3), 1)
    assert read.test_x.dtype == np.uint8
    np.testing.assert_array_equal(read.test_x, read_examples(tmp_path, task(2, 2, 3), "north", SiteData()).test_x)
    assert 0 < len(read.test_x) < 20
    monkeypatch.setattr("edgetrain.clients.device.data.usable_memory", lambda: 3 * x.size - 1)
    with pytest.raises(DataFileInvalid, match="has 40 images: expected at most 39"):
        DataFolder(tmp_path, print).examples(task(2, 2, 3))


def test_only_the_latest_notes_are_remembered(tmp_path, monkeypatch):
    monkeypatch.setattr(limits, "MAX_REMEMBERED_NOTES", 2)
    np.savez(tmp_path / "a.npz", x=X, y=np.zeros(4))
    said = []
    DataFolder(tmp_path, said.append)._tell(["lasting", "a", "lasting", "b", "lasting", "a"])
    assert said == ["lasting", "a", "b", "a"]


def test_readings_that_fail_do_not_pile_up_images(tmp_path, monkeypatch):
    def read_and_fail(*given):
        read_opened_examples(*given)
        raise DataFileInvalid("the last file is invalid")

    KINDS["classes"].write(tmp_path)
    (folder := DataFolder(tmp_path, print)).examples(site_data.spec_of(KINDS["classes"].task))
    monkeypatch.setattr("edgetrain.clients.device.data.read_opened_examples", read_and_fail)
    image = tmp_path / "bus" / "0.png"
    for day in range(3):
        image = image.rename(image.with_stem(f"day-{day}"))
        folder.refresh()
    assert len({path for path, *_ in folder._decoded._current}) == 12
