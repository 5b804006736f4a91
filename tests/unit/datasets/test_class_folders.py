"""Pictures in folders named after clients and classes."""

import numpy as np
import pytest
from PIL import Image

from edgetrain.contracts import TensorSpec
from edgetrain.datasets.class_folders import ClassFolders
from edgetrain.datasets.train_test_split import HoldOut
from edgetrain.errors import DataFileInvalid, UsageError
from tests.unit.fakes.tasks import edited

COLOURS = {"red": (255, 0, 0), "Blue": (0, 0, 255)}


@pytest.fixture
def folder(tmp_path):
    """Create two clients with three pictures of each colour."""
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
        ClassFolders(_task(), folder / "garden", HoldOut())
    with pytest.raises(UsageError, match="is not an image classifier"):
        ClassFolders(edited(), folder, HoldOut())
