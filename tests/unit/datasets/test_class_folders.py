"""Images in folders named after clients and classes."""

import numpy as np
import pytest
from PIL import Image

from edgetrain.contracts import TensorSpec
from edgetrain.datasets.class_layout import find_layout
from edgetrain.datasets.holdout.train_test_split import HoldOut
from edgetrain.datasets.images.class_folders import IMAGE_FILES, ImageClassFolders
from edgetrain.datasets.opening import FolderOptions
from edgetrain.errors import DataFileInvalid, UsageError
from tests.helpers.fakes.tasks import edited

COLOURS = {"red": (255, 0, 0), "Blue": (0, 0, 255)}


@pytest.fixture
def folder(tmp_path):
    """Create two clients with three images of each colour."""
    for client in ("Front door", "garden"):
        for name, colour in COLOURS.items():
            place = tmp_path / client / name
            place.mkdir(parents=True)
            for number in range(3):
                Image.new("RGB", (20, 10 + number), colour).save(place / f"{number}.png")
    (tmp_path / "garden" / "notes.txt").write_text("")
    return tmp_path


def _task(colours=3, labels=("blue", "red")):
    return edited(labels, x=TensorSpec(name="x", shape=(8, 6, colours)))


def test_folders_are_clients_and_classes(folder):
    source = ImageClassFolders(_task(), folder, FolderOptions(hold_out=HoldOut()))
    parts = list(source)
    assert [(part.client, part.held_out, len(part.y)) for part in parts] == [
        ("Front-door", False, 5),
        ("Front-door", True, 1),
        ("garden", False, 5),
        ("garden", True, 1),
    ]
    assert len(source) == len(parts)
    for part in parts:
        for x, y in zip(part.x[:], part.y, strict=True):
            assert x.shape == (8, 6, 3)
            assert np.abs(x - COLOURS[("Blue", "red")[y]]).max() <= 1
    assert next(iter(ImageClassFolders(_task(1), folder, FolderOptions(hold_out=HoldOut())))).x[
        :
    ].max() == pytest.approx(85, abs=1)


def test_what_cannot_be_read_is_named(folder, tmp_path):
    with pytest.raises(DataFileInvalid, match="has label 'Blue': expected one of green, red"):
        list(ImageClassFolders(_task(labels=("green", "red")), folder, FolderOptions(hold_out=HoldOut())))
    for path in folder.glob("Front door/*/*.png"):
        path.write_bytes(b"x")
    with pytest.raises(DataFileInvalid, match=r"no images are left.* cannot be read: 6 .*red/1\.png"):
        ImageClassFolders(_task(), folder / "Front door", FolderOptions(hold_out=HoldOut()))
    with pytest.raises(DataFileInvalid, match="no images in CLIENT/CLASS"):
        ImageClassFolders(_task(), folder / "garden" / "red", FolderOptions(hold_out=HoldOut()))
    with pytest.raises(UsageError, match="is not an image classifier"):
        ImageClassFolders(edited(), folder, FolderOptions(hold_out=HoldOut()))


def _write(folder, *places, size=(6, 6)):
    for place in places:
        (folder / place).parent.mkdir(parents=True, exist_ok=True)
        Image.new("RGB", size, "red" if "red" in place else "blue").save(folder / place)


def _counts(source):
    return {(part.client, part.held_out): len(part.y) for part in source}


def test_all_formats_subfolders_and_sizes_are_read_and_other_files_are_named(tmp_path):
    _write(tmp_path, "a/red/1.webp", "a/red/2.BMP", "a/red/monday/early/3.tif", "a/blue/4.gif", "a/cover.png")
    _write(tmp_path, "a/blue/phone.jpg", size=(5712, 200))
    (tmp_path / "a/red/clip.mov").write_bytes(b"x")
    source = ImageClassFolders(_task(), tmp_path, FolderOptions(hold_out=HoldOut(0)))
    (part,) = source
    assert np.abs(part.x[:].mean((1, 2)) - ([COLOURS["Blue"]] * 2 + [COLOURS["red"]] * 3)).max() <= 2
    assert source.notes == [
        "Skipped files that are not images: 1 (a/red/clip.mov)",
        "Skipped images outside the folders of classes: 1 (a/cover.png)",
    ]


@pytest.mark.parametrize(
    ("pattern", "splits", "clients", "counts"),
    [
        (
            "{split}/{name}",
            ("train", "valid", "test"),
            2,
            {("", True): 4, ("client-000", False): 2, ("client-001", False): 2},
        ),
        ("{split}/{name}", ("Train", "val"), 1, {("", True): 4, ("client-000", False): 4}),
        *(
            (pattern, splits, 1, {("", True): 4, ("client-000", False): 4})
            for pattern in ("{split}/{name}", "{split}/{split}/{name}", "north/{split}/{name}")
            for splits in [
                ("training_set", "test_set"),
                ("trainset", "testdataset"),
                ("TrainImages", " Test "),
                ("seg_train", "seg_test"),
                ("train2017", "val2017"),
                ("train_day", "test_night"),
                ("train data", "dev-set"),
            ]
        ),
        ("{split}/north/{name}", ("train", "test"), None, {("north", False): 4, ("north", True): 4}),
        ("north/{split}/{name}", ("train", "test"), None, {("north", False): 4, ("north", True): 4}),
    ],
)
def test_splits_are_never_clients(tmp_path, pattern, splits, clients, counts):
    _write(
        tmp_path,
        *(
            pattern.format(split=split, name=f"{label}/{at}.png")
            for split in splits
            for label in COLOURS
            for at in range(2)
        ),
    )
    source = ImageClassFolders(_task(), tmp_path, FolderOptions(hold_out=HoldOut(), clients=clients))
    assert _counts(source) == counts
    assert any("valid/red" in note for note in source.notes) == ("valid" in splits)


def test_folders_of_classes_are_divided_among_clients(folder):
    assert _counts(ImageClassFolders(_task(), folder / "garden", FolderOptions(hold_out=HoldOut(0), clients=3))) == {
        (f"client-00{at}", False): 2 for at in range(3)
    }


@pytest.mark.parametrize(
    ("places", "clients", "sorted_as"),
    [
        ("a/bus a/train b/bus b/train", None, "a:bus a:train b:bus b:train"),
        ("a/bus a/train b/train/monday", None, "a:bus a:train b:train"),
        ("a/bus b/train", None, "a:bus b:train"),
        ("a/invalid a/valid", None, "a:invalid a:valid"),
        ("bus/red train/red", None, "bus:red train:red"),
        ("test1/red test2/red", None, "test1:red test2:red"),
        ("a/bullet_train a/test_tube", None, "a:bullet_train a:test_tube"),
        ("a/bus a/train a/train_set b/Train/monday", None, "a:bus a:train a:train_set b:Train"),
        ("bus train", 1, "client-000:bus client-000:train"),
        ("train/bus train/train test/train", 1, ":train client-000:bus client-000:train"),
        ("a/train/bus a/train/train b/bus", None, "a:bus a:train b:bus"),
        ("bus/train bus/test car/train", 1, ":bus client-000:bus client-000:car"),
    ],
)
def test_a_folder_is_a_split_only_if_its_siblings_are(tmp_path, places, clients, sorted_as):
    _write(tmp_path, *(f"{place}/1.png" for place in places.split()))
    assert (
        sorted(f"{one.client}:{one.label}" for one in find_layout(tmp_path, IMAGE_FILES, clients).files)
        == sorted_as.split()
    )


@pytest.mark.parametrize(
    "places",
    [
        "train/red test/red extra/red",
        "red blue test/red",
        "a/red test/red",
        "a/red test_set/red",
        "a_train/red a_test/red a_pred/red",
    ],
)
def test_what_may_be_a_split_among_other_folders_is_refused(tmp_path, places):
    _write(tmp_path, *(f"{place}/1.png" for place in places.split()))
    with pytest.raises(DataFileInvalid, match="expected only splits next to a split"):
        find_layout(tmp_path, IMAGE_FILES, None)


def test_a_client_that_is_named_like_a_test_set_is_noted(tmp_path):
    _write(tmp_path, "north/red/1.png", "test-lab/red/1.png")
    assert find_layout(tmp_path, IMAGE_FILES, None).remarks.sentences() == [
        "Used for training, although they are named like a test set: test-lab"
    ]


@pytest.mark.parametrize("ending", ["jpg", "png", "webp", "bmp"])
def test_damaged_images_are_skipped_and_listed_until_they_are_mended(folder, ending):
    before = ImageClassFolders(_task(), folder, FolderOptions(hold_out=HoldOut(0)))
    names = [f"garden/red/cut.{ending}", f"roof/red/empty.{ending}"]
    _write(folder, *names, size=(200, 200))
    assert not find_layout(folder, IMAGE_FILES, None).damaged
    for name, end in zip(names, (-40, 0), strict=True):
        (folder / name).write_bytes((folder / name).read_bytes()[:end])
    source = ImageClassFolders(_task(), folder, FolderOptions(hold_out=HoldOut(0)))
    assert _counts(source) == _counts(before)
    assert any(all(part in note for part in ("cannot be read: 2", *names)) for note in source.notes)
    assert source.description() != before.description(), "or else an import shows the earlier notes"
    _write(folder, *names)
    assert not find_layout(folder, IMAGE_FILES, None).damaged


@pytest.mark.parametrize(
    ("labels", "numbers", "note"),
    [
        (("metal", "glass"), [1, 1], "1 ('Glass' is read as 'glass')"),
        (("Glass", "glass"), [0, 1], "the task's labels have each of them: 'Glass', 'glass'"),
    ],
)
def test_spellings_are_one_class_unless_the_task_has_both(tmp_path, labels, numbers, note):
    _write(tmp_path, "a/Glass/1.png", "b/glass/1.png")
    source = ImageClassFolders(_task(labels=labels), tmp_path, FolderOptions(hold_out=HoldOut(0)))
    assert [part.y[0] for part in source] == numbers
    assert source.notes[0].endswith(note)


@pytest.mark.parametrize(
    ("labels", "places", "expected"),
    [
        ("blue red", "0/red 1/Blue", [1, 0]),
        ("blue red", "0 0/red 1/blue", [1, 0]),
        ("blue red", "north/1 south/0/monday", [1, 0]),
        ("blue red", "blue/1 red/0", [0, 1]),
        ("blue red", "blue/blue red/red", [0, 1]),
        ("blue red", "blue blue/red red", [0, 0, 1]),
        ("blue red", "0/monday 1/monday", [0, 1]),
        ("0 1", "0/1 1/0 2/0", [1, 0, 0]),
        ("0 1", "0/0 0/1 1/0", "0/1 may be CLIENT/CLASS, or a class with a subfolder"),
        ("blue red", "0/red 0/green", "has label 'green'"),
        ("blue red", "red/0 green/0", "has label 'green'"),
        ("blue red", "red north/blue", "has label 'north'"),
        ("blue red", "north/red test_set/red", "test_set may be a split"),
    ],
)
def test_the_classes_show_whether_one_owner_has_folders_of_clients(tmp_path, labels, places, expected):
    _write(tmp_path, *(f"{place}/1.png" for place in places.split()))

    def read():
        (part,) = ImageClassFolders(
            _task(labels=(*labels.split(),)), tmp_path, FolderOptions(hold_out=HoldOut(0), owner="local")
        )
        return part.client, part.y.tolist()

    if isinstance(expected, str):
        with pytest.raises(DataFileInvalid, match=expected):
            read()
    else:
        assert read() == ("local", expected)


def test_whatever_a_decoder_raises_for_a_header_is_damage(folder, monkeypatch):
    def fail(*_, **__):
        raise RuntimeError("Missing or empty image item")  # as for AVIF

    monkeypatch.setattr(Image, "open", fail)
    with pytest.raises(DataFileInvalid, match="cannot be read: 12"):
        find_layout(folder, IMAGE_FILES, None)
