"""Every kind of data gives the same examples at every entrance. A new format joins `KINDS`, a new entrance `ENTRANCES`."""

import json
import subprocess
import sys
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

from edgetrain.contracts import SiteData, TensorSpec
from edgetrain.datasets.opening import CONTENTS, open_folder
from edgetrain.device.data import DataFolder
from edgetrain.errors import DataFileInvalid
from edgetrain.owner.data import read_examples
from edgetrain.runtime.detector import Detector
from edgetrain.sdk.arguments import Given, task_and_data
from edgetrain.sdk.data.options import DataOptions
from edgetrain.sdk.models import predictions
from edgetrain.sdk.reporter import SILENT
from edgetrain.tables import Columns, Number
from edgetrain.tasks.base import Task
from edgetrain.tasks.builtin import objects
from edgetrain.tasks.registry import get_task
from tests.unit.fakes import box_sets
from tests.unit.fakes.predictors import MatrixModel, use_matrices
from tests.unit.fakes.site_data import spec_of
from tests.unit.fakes.tasks import edited

LABELS = ("bus", "train")
COLUMNS = Columns(Number("a"), Number("b"))
ROWS = edited(LABELS, x=TensorSpec(name="x", shape=(2,)))
TABLE = ROWS.changed(columns=COLUMNS, preprocessing={"table_columns": COLUMNS.to_json()})
PICTURES = edited(LABELS, x=TensorSpec(name="x", shape=(4, 4, 3)))
DETECTOR = get_task("detection").with_labels(LABELS)
#: Example `n` begins with the number `10 n` and has the class `n % 2`.
EXPECTED = [(10 * n, n % 2) for n in range(12)]
#: The place of a file, and its examples.
FILES = {"north": range(4), "south/2024": range(4, 7), "south/2025/may": range(7, 12)}
STRAYS = {"README.txt": "Collected in spring.", "south/plan.pdf": "%", ".DS_Store": "x", "__MACOSX/north.csv": "x"}


def picture(path, n):
    path.parent.mkdir(parents=True, exist_ok=True)
    Image.new("RGB", (40, 20), (10 * n,) * 3).save(path)


def arrays(folder):
    for name, numbers in FILES.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        np.savez(folder / name, x=[[10 * n, 1] for n in numbers], y=[n % 2 for n in numbers])
    box_sets.write_files(folder, {"index.csv": "file,rows\nnorth,4\n"})


def tables(folder, files=FILES):
    for (name, numbers), order in zip(files.items(), ("b,label,a", "a,b,label", "label,b,a"), strict=False):
        rows = [{"a": 10 * n, "b": 0.5, "label": LABELS[n % 2]} for n in numbers]
        lines = [order, *(",".join(str(row[column]) for column in order.split(",")) for row in rows)]
        box_sets.write_files(folder, {f"{name}.csv": "\n".join(lines)})
    picture(folder / "plots" / "a.png", 0)
    np.savez(folder / "means.npz", mean=[1.0])


def classes(folder):
    for n in range(12):
        picture(folder / LABELS[n % 2] / ("", "monday")[n > 7] / f"{n}.png", n)
    box_sets.write_files(folder, {"index.csv": "file,day\n0.png,1\n"})


def boxes(form):
    def write(folder):
        files, images, things = {}, [], []
        for n in range(12):
            name = f"{('north', 'south', 'south/may')[n // 4]}/{n}"
            picture(folder / f"{name}.png", n)
            corners = "<xmin>10</xmin><ymin>5</ymin><xmax>30</xmax><ymax>15</ymax>"
            if form == "voc":
                files[f"{name}.xml"] = box_sets.voc(box_sets.thing(LABELS[n % 2], corners), size=(40, 20))
            if form == "yolo":
                files |= {f"{name}.txt": f"{n % 2} 0.5 0.5 0.5 0.5", "classes.txt": "\n".join(LABELS)}
            images.append({"id": n, "file_name": f"{name}.png", "width": 40, "height": 20})
            things.append({"id": n, "image_id": n, "category_id": n % 2, "bbox": [10, 5, 20, 10]})
        kinds = [{"id": at, "name": name} for at, name in enumerate(LABELS)]
        coco = {"boxes.json": json.dumps({"images": images, "annotations": things, "categories": kinds})}
        box_sets.write_files(folder, files or coco)

    return write


@dataclass(frozen=True)
class Kind:
    format: str
    task: Task
    write: Callable[[Path], None]
    clients: int | None = None


KINDS = {
    "arrays": Kind("npz", ROWS, arrays),
    "tables": Kind("csv", TABLE, tables),
    "one table": Kind("csv", TABLE, lambda folder: tables(folder, {"2025/all": range(12)})),
    "classes": Kind("images", PICTURES, classes, clients=2),
    **{form: Kind(form, DETECTOR, boxes(form)) for form in ("coco", "voc", "yolo")},
}


def pairs(*parts):
    """Return the first number and the class of each example; an image's class is that of its first box."""
    return sorted(
        (round(float(one.flat[0])), int(np.ravel(label)[0])) for x, y in parts for one, label in zip(x, y, strict=True)
    )


def by_import(kind, folder, _):
    source = DataOptions(**{kind.format: folder}, clients=kind.clients).data(kind.task, 0)
    return pairs(*((part.x[:], part.y) for part in source))


def by_simulate(kind, folder, _):
    with task_and_data(Given(task=kind.task, data=folder), SILENT) as (_, source):
        return pairs(*((part.x[:], part.y) for part in source))


def by_site(kind, folder, _):
    read = read_examples(folder, spec_of(kind.task), "north", SiteData())
    return pairs((read.x, read.y["y"]), (read.test_x, read.test_y["y"]))


def by_device(kind, folder, _):
    data = DataFolder(folder, print)
    read = data.examples(spec_of(kind.task))
    assert len(data) == len(read.x)
    return pairs((read.x, read.y["y"]))


def by_predict(kind, folder, monkeypatch):
    """Predictions take no labels, so each example's class follows from its number."""
    seen = []

    def see(example, **_):
        seen.append(example)
        return ()

    use_matrices(monkeypatch)
    monkeypatch.setattr(MatrixModel, "run", lambda _, example, __: np.zeros(2 + len(see(example))))
    monkeypatch.setattr(Detector, "detect", lambda _, example, **__: see(example))
    files = {
        "task.json": spec_of(kind.task).model_dump_json().encode(),
        "model.tflite": str([[0]] * kind.task.x.size).encode(),
    }
    predictions.predict_with(objects.pretrained_files() if kind.task is DETECTOR else files, folder)
    return pairs((seen, [one.flat[0] // 10 % 2 for one in seen]))


ENTRANCES = {"import": by_import, "simulate": by_simulate, "site": by_site, "device": by_device, "predict": by_predict}


@pytest.mark.parametrize("entrance", ENTRANCES)
@pytest.mark.parametrize("name", KINDS)
def test_every_entrance_reads_the_same_examples(tmp_path, monkeypatch, name, entrance):
    KINDS[name].write(box_sets.write_files(tmp_path, STRAYS))
    assert ENTRANCES[entrance](KINDS[name], tmp_path, monkeypatch) == EXPECTED


def test_the_table_has_every_format_that_an_owner_can_have():
    assert {kind.format for kind in KINDS.values()} == {*CONTENTS} - {"leaf"}


@pytest.mark.parametrize("name", ["arrays", "tables"])
def test_a_folder_is_one_client_of_an_import(tmp_path, name):
    kind = KINDS[name]
    kind.write(tmp_path)
    source = DataOptions(**{kind.format: tmp_path}, test_share=0).data(kind.task, 0)
    assert [(part.client, len(part.y)) for part in source] == [("north", 4), ("south", 8)]
    assert "Folders that are clients, with all files below them: south/" in source.notes


def test_without_a_task_tables_next_to_pictures_are_an_index_or_refused(tmp_path):
    classes(tmp_path)
    assert open_folder(tmp_path).format() == "images"
    (tmp_path / "index.csv").write_text("a,label\n1,bus\n")
    with pytest.raises(DataFileInvalid, match="has both tables and images in folders"):
        open_folder(tmp_path).format()
    assert [open_folder(tmp_path).format(task) for task in (PICTURES, TABLE)] == ["images", "csv"]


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
    tables(tmp_path, {"valid/a": range(3)})
    with pytest.raises(DataFileInvalid, match="valid/ may be a test set or a client"):
        by_import(KINDS["tables"], tmp_path, None)


def test_a_device_keeps_its_examples_if_a_file_breaks_before_or_after_its_first_round(tmp_path):
    arrays(tmp_path)
    data, spec = DataFolder(tmp_path, (said := []).append), spec_of(ROWS)
    for broken in (b"torn", b"torn again"):
        (tmp_path / "north.npz").write_bytes(broken)
        data.refresh()
        assert len(data.examples(spec).x) == 12
    assert sum(note.endswith("continues with the previous data") for note in said) == 2


DEVICE = """
import pathlib, sys
from edgetrain.contracts import TaskSpec
from edgetrain.device.data import DataFolder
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
