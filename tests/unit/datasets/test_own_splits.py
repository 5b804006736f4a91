"""A COCO folder's own splits are found and respected. The rules for splits and clients are the same for all formats."""

from itertools import groupby

import pytest

from edgetrain.datasets.boxes.coco import CocoFolder
from edgetrain.datasets.options import DataOptions
from edgetrain.errors import DataFileInvalid, UsageError
from edgetrain.tasks.registry import get_task
from tests.helpers.fakes.box_sets import DOG, coco, splits, write_files
from tests.helpers.fakes.coco import jpeg, things

ALL = {"train": "ab", "validation": "c", "test": "d"}


def layout(file, folder, words=("train", "val", "test"), name="{}.jpg"):
    """Return the files of three splits, from patterns for the COCO file and the images' folder."""
    files = {}
    for word, stems in zip(words, ALL.values(), strict=False):
        files[file.format(word)] = coco(*(name.format(stem, word) for stem in stems))
        files |= {f"{folder.format(word)}/{stem}.jpg": None for stem in stems}
    return files


BESIDE = layout("{}.json", "{}")
LAYOUTS = {
    "files next to folders": BESIDE,
    "COCO's own": layout("annotations/instances_{}2017.json", "{}2017")
    | {"annotations/captions_train2017.json": coco("a.jpg", boxes=False)},
    "below images": layout("annotations/instances_{}.json", "images/{}"),
    "Roboflow": layout("{}/_annotations.coco.json", "{}", ("train", "valid", "test")),
    "FiftyOne": layout("{}/labels.json", "{}/data", ("train", "validation", "test")),
    "one folder of images": layout("{}.json", "images"),
    "paths with the split": layout("{}.json", "{}", name="C:\\me\\{1}\\{0}.jpg"),
    "unpacked on a Mac": layout("set/{}.JSON", "set/{}", ("Training", "Val", "Testing"))
    | {"__MACOSX/set/train.json": "x"},
    "with trainval": BESIDE | {"trainval.json": coco("a.jpg")},
}


@pytest.mark.parametrize("how", LAYOUTS)
def test_the_splits_are_found(tmp_path, how):
    collection = CocoFolder(write_files(tmp_path, LAYOUTS[how]))
    assert splits(collection) == ALL
    assert things(collection) == {f"{stem}.jpg": [DOG] for stem in "abcd"}
    assert (collection.has_validation, collection.most_objects) == (True, 1)
    assert len({image.id for image in collection}) == len({image.boxes[0].id for image in collection}) == 4
    assert "Images in the data's own splits: training 2, validation 1, test 1" in collection.notes


def test_the_images_may_be_elsewhere(tmp_path):
    write_files(tmp_path, layout("labels/{}.json", "photos/{}"))
    assert splits(CocoFolder(tmp_path / "labels", tmp_path / "photos")) == ALL


def test_splits_may_use_the_same_names_and_other_category_ids(tmp_path):
    files = {"train.json": coco("1.jpg"), "test.json": coco("1.jpg", categories=("dog", "cow"))}
    collection = CocoFolder(write_files(tmp_path, files | {"train/1.jpg": None, "test/1.jpg": None}))
    assert collection.labels == ("cat", "dog", "cow")
    assert [(one.name, one.held_out, one.boxes[0].label) for one in collection] == [
        ("train/1.jpg", False, 1),
        ("test/1.jpg", True, 1),
    ]


SAME = jpeg(400, 200)
CHANGED = {
    "no test split": (
        layout("{}.json", "{}", ("train", "val")),
        {"train": "ab", "test": "c"},
        "The data have no test split: their validation split is the test set",
    ),
    "a test split without boxes": (
        BESIDE | {"test.json": coco("d.jpg", boxes=False)},
        {"train": "ab", "test": "c"},
        "Skipped the test split, because it has no boxes",
    ),
    "a copy in two splits": (
        BESIDE | {"train/a.jpg": SAME, "test/d.jpg": SAME},
        ALL | {"train": "b"},
        "Removed images from the training split that are also in the test split: 1 (train/a.jpg)",
    ),
    "a file in two splits": (
        layout("{}.json", "images") | {"val.json": coco("c.jpg", "b.jpg")},
        ALL | {"train": "a", "validation": "bc"},
        "Removed images from the training split that are also in the validation split: 1 (images/b.jpg)",
    ),
    "validation on the training images": (
        {"train.json": coco("a.jpg", "b.jpg"), "val.json": coco("a.jpg", "b.jpg"), "a.jpg": None, "b.jpg": None},
        {"drawn": "ab"},
        "The validation split contains all training images: they are used only for training",
    ),
    "one split": (
        {"val.json": coco("a.jpg", "b.jpg"), "val/a.jpg": None, "val/b.jpg": None, "notes.json": "{}"},
        {"drawn": "ab"},
        "Skipped other JSON files: 1 (notes.json)",
    ),
}


@pytest.mark.parametrize("what", CHANGED)
def test_a_change_of_the_splits_is_reported(tmp_path, what):
    files, expected, note = CHANGED[what]
    collection = CocoFolder(write_files(tmp_path, files))
    assert (splits(collection), collection.has_validation) == (expected, "validation" in expected)
    assert note in collection.notes


@pytest.mark.parametrize(
    ("files", "sentence"),
    [
        (BESIDE | {"train_2.json": coco("a.jpg")}, r"several COCO files for the same split \(train.json, train_2.json"),
        (BESIDE | {"test.json": ""}, r"test.json is not JSON: .*premature EOF"),
        (BESIDE | {"test.json": coco("a.jpg")}, "contains none of the 1 images, such as 'a.jpg'"),
        (BESIDE | {"train.json": coco("a.jpg", boxes=False)}, "the training images in .* have no boxes"),
        (layout("{}.json", "{}", ("val", "test")), "expected a training split too"),
        ({"a.jpg": None}, "has no COCO file"),
    ],
)
def test_refused(tmp_path, files, sentence):
    with pytest.raises(DataFileInvalid, match=sentence):
        CocoFolder(write_files(tmp_path, files))


def two_splits(folder, train, test):
    files = {f"{split}/{name}": None for split, names in (("train", train), ("test", test)) for name in names}
    return write_files(folder, files | {"train.json": coco(*train), "test.json": coco(*test)})


def by_client(collection):
    return [
        (client, "".join(image.name[-5] for image in group))
        for client, group in groupby(collection, lambda image: image.client)
    ]


def test_every_split_is_spread_over_the_clients(tmp_path):
    folder = two_splits(tmp_path, [f"{number}.jpg" for number in range(6)], ["a.jpg", "b.jpg", "c.jpg"])
    parts = DataOptions(coco=folder, clients=3).data(get_task("detection"), 0)
    assert [(part.client, len(part.y)) for part in parts if part.held_out] == [(f"client-00{n}", 1) for n in range(3)]
    assert [len(stems) for _, stems in by_client(CocoFolder(folder))] == [3, 3, 3]
    with pytest.raises(DataFileInvalid, match="7 clients are too many for 6 training images"):
        CocoFolder(folder, clients=7)


def test_a_camera_keeps_its_test_images(tmp_path):
    folder = two_splits(tmp_path, ["door/a.jpg", "gate/b.jpg"], ["gate/c.jpg", "gate/d.jpg"])
    assert by_client(CocoFolder(folder)) == [("door", "a"), ("gate", "bcd")]


def test_no_client_has_only_test_images(tmp_path):
    folder = two_splits(tmp_path, ["door/a.jpg", "gate/b.jpg"], ["door/c.jpg", "roof/d.jpg"])
    collection = CocoFolder(folder)
    assert collection.clients() == ["door", "gate"]
    assert collection.notes[-1].endswith("of cameras without training images: 1 (roof)")
    (folder / "train/door/a.jpg").write_bytes(b"damaged")
    assert [(client, sorted(stems)) for client, stems in by_client(CocoFolder(folder))] == [("gate", ["b", "c", "d"])]


def test_a_share_for_the_test_set_contradicts_a_test_split(tmp_path):
    with pytest.raises(UsageError, match="--test-share cannot be used with data whose own splits define the test set"):
        DataOptions(coco=write_files(tmp_path, BESIDE), test_share=0.2).data(get_task("detection"), 0)


def test_the_description_changes_with_the_splits_and_not_with_the_place(tmp_path):
    files = layout("{}.json", "images")
    swapped = files | {"val.json": files["test.json"], "test.json": files["val.json"]}
    first, moved, other = (
        CocoFolder(write_files(tmp_path / str(number), own)).description()
        for number, own in enumerate((files, files, swapped))
    )
    assert first == moved != other
