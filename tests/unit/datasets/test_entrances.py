"""Every kind of data gives the same examples at every entrance.

A new format joins `KINDS`, a new entrance `ENTRANCES`.
"""

import os
import subprocess
import sys

import numpy as np
import pytest

from edgetrain.arguments.given import gather_arguments
from edgetrain.arguments.opening import task_and_data
from edgetrain.clients.device.data import DataFolder
from edgetrain.clients.shared.data import read_examples
from edgetrain.common.reporter import SILENT
from edgetrain.contracts import SiteData
from edgetrain.datasets.opening import open_folder
from edgetrain.datasets.options import DataOptions
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.registry import list_owner_formats
from edgetrain.models.runtime.detector import Detector
from edgetrain.predicting import answering
from edgetrain.predicting.labelled_files import read_labelled
from edgetrain.predicting.trained_examples import TrainedExamples
from edgetrain.tasks.builtin import objects
from tests.helpers.data_kinds import (
    DETECTOR,
    EXPECTED,
    FILES,
    IMAGES,
    KINDS,
    LAYOUTS,
    METERS,
    ROWS,
    TABLE,
    arrays,
    classes,
    pairs,
    read_first_number,
    tables,
)
from tests.helpers.fakes import box_sets
from tests.helpers.fakes.predictors import MatrixModel, use_matrices
from tests.helpers.fakes.site_data import spec_of

STRAYS = {"README.txt": "Collected in spring.", "south/plan.pdf": "%", ".DS_Store": "x", "__MACOSX/north.csv": "x"}


def by_import(kind, folder, _):
    source = DataOptions(**{kind.format: folder}, clients=kind.clients).data(kind.task, 0)
    return pairs(*((part.x[:], part.y) for part in source))


def by_simulate(kind, folder, _):
    with task_and_data(gather_arguments(task=kind.task, data=folder), SILENT) as (_, source):
        return pairs(*((part.x[:], part.y) for part in source))


def by_site(kind, folder, _):
    read = read_examples(folder, spec_of(kind.task), "north", SiteData())
    return pairs((read.x, read.y["y"]), (read.test_x, read.test_y["y"]))


def by_device(kind, folder, _):
    data = DataFolder(folder, print)
    read = data.examples(spec_of(kind.task))
    assert len(data) == len(read.x)
    return pairs((read.x, read.y["y"]))


def by_evaluate(kind, folder, _):
    files = read_labelled(spec_of(kind.task), (), folder, TrainedExamples(), is_for_new_clients=False)
    return pairs((files.x, files.labels))


def by_predict(kind, folder, monkeypatch):
    """Predictions take no labels, so each example's class follows from its number."""
    seen = []

    def see(example, **_):
        seen.append(example)
        return ()

    use_matrices(monkeypatch)
    monkeypatch.setattr(MatrixModel, "run", lambda _, example, __: np.zeros(len(kind.task.labels) + len(see(example))))
    monkeypatch.setattr(Detector, "detect", lambda _, example, **__: see(example))
    files = {
        "task.json": spec_of(kind.task).model_dump_json().encode(),
        "model.tflite": str([[0]] * kind.task.x.size).encode(),
    }
    answering.predict_from_files(objects.pretrained_files() if kind.task is DETECTOR else files, folder)
    return pairs((seen, [read_first_number(one) // 10 % 2 for one in seen]))


ENTRANCES = {"import": by_import, "simulate": by_simulate, "site": by_site, "device": by_device, "predict": by_predict}


@pytest.mark.parametrize("entrance", ENTRANCES)
@pytest.mark.parametrize("name", KINDS)
def test_every_entrance_reads_the_same_examples(tmp_path, monkeypatch, name, entrance):
    KINDS[name].write(box_sets.write_files(tmp_path, STRAYS))
    assert ENTRANCES[entrance](KINDS[name], tmp_path, monkeypatch) == EXPECTED


@pytest.mark.parametrize("read", [*ENTRANCES.values(), by_evaluate])
@pytest.mark.parametrize("name", LAYOUTS)
def test_every_entrance_finds_the_labels_and_the_sensors(tmp_path, monkeypatch, name, read):
    LAYOUTS[name].write(box_sets.write_files(tmp_path, {"README.txt": "Collected in spring."}))
    assert read(LAYOUTS[name], tmp_path, monkeypatch) == EXPECTED


@pytest.mark.parametrize("read", [*ENTRANCES.values(), by_evaluate])
def test_every_entrance_cuts_the_same_forecasts(tmp_path, monkeypatch, read):
    METERS.write(box_sets.write_files(tmp_path, STRAYS))
    found = read(METERS, tmp_path, monkeypatch)
    if read is by_predict:  # a log's last window has no label yet
        assert [first for first, _ in found] == [10 * n for n in (*range(13), *range(28, 41))]
    else:
        assert found == [(10 * n, 10 * (n + 8)) for n in (*range(12), *range(28, 40))]


@pytest.mark.parametrize("entrance", ["import", "simulate", "site", "device"])
def test_every_entrance_reads_untidy_folders_of_clients_and_classes(tmp_path, entrance):
    classes(tmp_path / "1")
    (tmp_path / "0" / "BUS ").mkdir(parents=True)
    (tmp_path / "1" / "bus" / "0.png").rename(tmp_path / "0" / "BUS " / "0.png")
    (tmp_path / "1" / "bus" / "empty.png").touch()
    assert ENTRANCES[entrance](KINDS["classes"], tmp_path, None) == EXPECTED


def test_a_device_names_a_damaged_image_once_and_trains_on_the_others(tmp_path):
    classes(tmp_path)
    data = DataFolder(tmp_path, (said := []).append)
    spec = spec_of(IMAGES)
    body = (tmp_path / "bus" / "0.png").read_bytes()
    for name, content, count in (("cut.png", body[:45], 12), ("new.png", body, 13)):
        (tmp_path / "bus" / name).write_bytes(content)
        data.refresh()
        assert len(data.examples(spec).x) == count
    assert sum("cannot be read: 1 (bus/cut.png" in note for note in said) == 1


def test_the_table_has_every_format_that_an_owner_can_have():
    assert {kind.format for kind in KINDS.values()} == {*list_owner_formats()}


@pytest.mark.parametrize("name", ["arrays", "tables"])
def test_a_folder_is_one_client_of_an_import(tmp_path, name):
    kind = KINDS[name]
    kind.write(tmp_path)
    source = DataOptions(**{kind.format: tmp_path}, test_share=0).data(kind.task, 0)
    assert [(part.client, len(part.y)) for part in source] == [("north", 4), ("south", 8)]
    assert "Folders that are clients, with all files below them: south/" in source.notes


def test_without_a_task_tables_next_to_images_are_an_index_or_refused(tmp_path):
    classes(tmp_path)
    assert open_folder(tmp_path).format() == "images"
    (tmp_path / "index.csv").write_text("a,label\n1,bus\n")
    with pytest.raises(DataFileInvalid, match="has both tables and images in folders"):
        open_folder(tmp_path).format()
    assert [open_folder(tmp_path).format(task) for task in (IMAGES, TABLE)] == ["images", "csv"]


def test_options_are_named_in_the_words_of_the_entrance_and_the_data_are_quoted_as_they_are(tmp_path):
    (tmp_path / "a --header.csv").write_text("a,b,kind\n1,2,bus\n3,5,bus\n")
    for read, words in (
        (by_import, "--label-column;"),
        (by_site, "label_column;"),
        (by_device, r"label_column \(in a --policy"),
    ):
        with pytest.raises(DataFileInvalid, match=f"a --header.csv.* another name with {words}"):
            read(KINDS["tables"], tmp_path, None)


def test_a_device_takes_no_columns_by_their_position(tmp_path):
    tables(tmp_path)
    with pytest.raises(DataFileInvalid, match="does not name the columns of the tables"):
        DataFolder(tmp_path, print).examples(spec_of(ROWS))


def test_a_test_set_is_one_only_among_splits(tmp_path):
    tables(tmp_path, {"train": range(8), "test": range(8, 12)})
    assert by_device(KINDS["tables"], tmp_path, None) == EXPECTED[:8]
    (tmp_path / "train.csv").rename(tmp_path / "ward.csv")
    assert by_site(KINDS["tables"], tmp_path, None) == EXPECTED
    notes = read_examples(tmp_path, spec_of(TABLE), "north", SiteData()).notes
    assert "Used for training, although they are named like a test set: test.csv" in notes
    (tmp_path / "test.csv").rename(tmp_path / "Test_set.csv")
    assert by_device(KINDS["tables"], tmp_path, None) == EXPECTED[:8]
    assert by_evaluate(KINDS["tables"], tmp_path, None) == EXPECTED[8:]
    for read in (by_import, by_site):
        with pytest.raises(DataFileInvalid, match=r"Test_set\.csv looks like a test set"):
            read(KINDS["tables"], tmp_path, None)
    tables(tmp_path, {"valid/a": range(3)})
    with pytest.raises(DataFileInvalid, match="valid/ may be a test set or a client"):
        by_import(KINDS["tables"], tmp_path, None)


def test_a_device_keeps_its_examples_if_a_file_breaks_before_or_after_its_first_round(tmp_path):
    arrays(tmp_path)
    data = DataFolder(tmp_path, (said := []).append)
    spec = spec_of(ROWS)
    for broken in (b"torn", b"torn again"):
        (tmp_path / "north.npz").write_bytes(broken)
        data.refresh()
        assert len(data.examples(spec).x) == 12
    assert sum(note.endswith("continues with the previous data") for note in said) == 2


DEVICE = """
import pathlib, sys
from edgetrain.contracts import TaskSpec
from edgetrain.clients.device.data import DataFolder
for folder, spec in zip(sys.argv[1::2], sys.argv[2::2]):
    assert len(DataFolder(pathlib.Path(folder), len).examples(TaskSpec.model_validate_json(spec)).x) == 12
print(*{name.partition(".")[0] for name in sys.modules})
"""


def test_a_device_reads_with_the_libraries_of_its_installation(tmp_path):
    arguments = []
    for name in ("arrays", "tables", "classes", "coco", "voc", "yolo"):
        KINDS[name].write(tmp_path / name)
        arguments += [str(tmp_path / name), spec_of(KINDS[name].task).model_dump_json()]
    done = subprocess.run([sys.executable, "-c", DEVICE, *arguments], capture_output=True, text=True, check=True)
    lacking = {
        "sklearn",
        "skimage",
        "pandas",
        "pyarrow",
        "pycocotools",
        "scipy",
        "keras",
        "tensorflow",
    }
    assert "PIL" in done.stdout.split()
    assert lacking.isdisjoint(done.stdout.split())


@pytest.mark.parametrize("name", [name for name in KINDS if name != "one table"])
def test_recent_test_examples_are_those_of_the_newest_files(name, tmp_path):
    KINDS[name].write(tmp_path)
    read = DataFolder(tmp_path, print, SiteData(test_share=0.6)).examples(spec_of(KINDS[name].task), 1)
    files = [*dict.fromkeys(read.test_files)]
    found = []
    assert len(files) > 1
    for age, file in enumerate(files):
        os.utime(file, (0, 4e9 + age))
        found += map(read_first_number, read.keep_recent_tests(sum(read.test_files == file), 1).test_x)
        assert found[-1] // 10 in (FILES.get(file.relative_to(tmp_path).with_suffix("").as_posix()) or [int(file.stem)])
    assert found == [*map(read_first_number, read.test_x)]
    if read.test_persons is not None:
        assert read.keep_recent_tests(1, 2).test_people == 2
