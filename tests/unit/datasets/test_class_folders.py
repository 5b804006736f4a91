"""Images in folders named after clients and classes."""

import numpy as np
import pytest
from PIL import Image

from edgetrain.contracts import TensorSpec
from edgetrain.datasets.images.class_folders import ClassFolders
from edgetrain.datasets.images.class_layout import layout_of
from edgetrain.datasets.train_test_split import HoldOut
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
    source = ClassFolders(_task(), folder, HoldOut())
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
    assert next(iter(ClassFolders(_task(1), folder, HoldOut()))).x[:].max() == pytest.approx(85, abs=1)


def test_what_cannot_be_read_is_named(folder, tmp_path):
    with pytest.raises(DataFileInvalid, match="has label 'Blue': expected one of green, red"):
        list(ClassFolders(_task(labels=("green", "red")), folder, HoldOut()))
    (folder / "garden" / "red" / "1.png").write_bytes(b"x")
    with pytest.raises(DataFileInvalid, match=r"garden/red/1\.png"):
        list(ClassFolders(_task(), folder, HoldOut()))
    with pytest.raises(DataFileInvalid, match="no images in CLIENT/CLASS"):
        ClassFolders(_task(), folder / "garden" / "red", HoldOut())
    with pytest.raises(UsageError, match="is not an image classifier"):
        ClassFolders(edited(), folder, HoldOut())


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
    source = ClassFolders(_task(), tmp_path, HoldOut(0))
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
    source = ClassFolders(_task(), tmp_path, HoldOut(), clients)
    assert _counts(source) == counts
    assert any("valid/red" in note for note in source.notes) == ("valid" in splits)


def test_folders_of_classes_are_divided_among_clients(folder):
    assert _counts(ClassFolders(_task(), folder / "garden", HoldOut(0), 3)) == {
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
        ("bus train", 1, "client-000:bus client-000:train"),
        ("train/bus train/train test/train", 1, ":train client-000:bus client-000:train"),
        ("a/train/bus a/train/train b/bus", None, "a:bus a:train b:bus"),
        ("bus/train bus/test car/train", 1, ":bus client-000:bus client-000:car"),
    ],
)
def test_a_folder_is_a_split_only_if_its_siblings_are(tmp_path, places, clients, sorted_as):
    _write(tmp_path, *(f"{place}/1.png" for place in places.split()))
    assert sorted(f"{one.client}:{one.label}" for one in layout_of(tmp_path, clients).pictures) == sorted_as.split()


@pytest.mark.parametrize("places", ["train/red test/red extra/red", "red blue test/red", "a/red test/red"])
def test_what_may_be_a_split_among_other_folders_is_refused(tmp_path, places):
    _write(tmp_path, *(f"{place}/1.png" for place in places.split()))
    with pytest.raises(DataFileInvalid, match="expected only splits next to a split"):
        layout_of(tmp_path, None)
