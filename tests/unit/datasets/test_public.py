"""`--dataset` with the files in the folder that EDGETRAIN_DATASETS names. Downloads: tests/integration/datasets."""

import os

import pytest

from edgetrain.common.reporter import choose_reporter
from edgetrain.datasets.options import DataOptions
from edgetrain.datasets.public import catalogue as public
from edgetrain.errors import DatasetUnavailable, UsageError
from edgetrain.tasks.registry import get_task
from tests.helpers.fakes.box_sets import coco, voc, write_files
from tests.helpers.fakes.public import small_dataset

OWN_COPY = "Using your own copy"


def source(name="bccd", task="detection"):
    return DataOptions(dataset=name).data(get_task(task), 0, choose_reporter(True))


@pytest.fixture
def checkout(tmp_path, monkeypatch):
    """Return the folder of a checkout with the pinned files."""
    monkeypatch.setitem(public.DATASETS, "bccd", small_dataset(tmp_path / "bccd", "http://127.0.0.1:9"))
    monkeypatch.setenv(public.VARIABLE, str(tmp_path))
    return tmp_path / "bccd"


@pytest.mark.parametrize("name", ["bccd", "BCCD_Dataset", public.BCCD.archive_folder])
def test_a_checkout_is_recognised_also_with_the_line_ends_of_windows(checkout, capsys, name):
    write_files(checkout, {"BCCD/Annotations/a.xml": voc().replace("\n", "\r\n"), "BCCD/.DS_Store": "x"})
    checkout.rename(checkout.with_name(name))
    assert source().description()["dataset"] == "bccd"
    printed = capsys.readouterr().err
    assert "by shenggan" in printed
    assert "Licence: MIT" in printed
    assert OWN_COPY not in printed


@pytest.mark.parametrize("change", [{"BCCD/ImageSets/Main/test.txt": "c\nd\n"}, {"BCCD/val.txt": "c"}])
def test_a_changed_checkout_is_the_users_own_copy(checkout, capsys, change):
    write_files(checkout, change)
    assert "dataset" not in source().description()
    assert OWN_COPY in capsys.readouterr().err


def test_a_converted_copy_is_read_in_its_format(checkout, capsys, monkeypatch):
    files = {"train.json": coco("a.jpg"), "train/a.jpg": None, "test.json": coco("b.jpg"), "test/b.jpg": None}
    monkeypatch.setenv(public.VARIABLE, str(write_files(checkout / "other/bccd", files).parent))
    assert (source().kind, [part.held_out for part in source()]) == ("coco", [False, True])
    assert OWN_COPY in capsys.readouterr().err


def test_refused(checkout):
    checkout.rename(checkout.with_name("other"))
    with pytest.raises(DatasetUnavailable, match="has no folder bccd or BCCD_Dataset: unset the variable"):
        source()
    with pytest.raises(UsageError, match="data set coco is unknown: expected bccd"):
        source("coco")
    with pytest.raises(UsageError, match="task digits is not a detector"):
        source(task="digits")


@pytest.mark.skipif(not os.environ.get(public.VARIABLE), reason=f"{public.VARIABLE} does not name a folder with BCCD")
def test_the_real_files_have_their_published_splits():
    parts = list(source())
    for held_out, images, boxes in ((False, 292, 3941), (True, 72, 945)):
        own = [image for part in parts if part.held_out == held_out for image in part.pictures]
        assert (len(own), sum(len(image.objects) for image in own)) == (images, boxes)
