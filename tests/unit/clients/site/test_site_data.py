"""A site reads the same examples as an import does for a client of its name."""

import json
import shutil

import numpy as np
import pandas as pd
import pytest
from deltalake import write_deltalake
from PIL import Image
from pydantic import ValidationError
from safetensors.numpy import load

from edgetrain import limits
from edgetrain.clients.shared.data import read_examples
from edgetrain.contracts import InputSpec, SiteData, TensorSpec
from edgetrain.datasets import class_layout
from edgetrain.datasets.options import DataOptions
from edgetrain.errors import DataFileInvalid
from edgetrain.importing.client_data import import_clients
from edgetrain.importing.tasks.proposals import open_or_generate_task
from edgetrain.tables import Columns, Date
from edgetrain.tasks.registry import get_task
from tests.helpers.fakes import box_sets
from tests.helpers.fakes.federation import memory_federation
from tests.helpers.fakes.site_data import real, spec_of
from tests.helpers.fakes.tasks import LABELS, edited

ROWS = edited()
IMAGES = edited(("cat", "dog"), x=TensorSpec(name="x", shape=(6, 6, 3)))


def imported(task, model=None, **options):
    """Import data, and return the task's description and what is stored for each client:
    its training examples and its test set.
    """
    federation = memory_federation()
    source = DataOptions(**options).data(task, 0)
    task = source.fit(task, model)
    index = import_clients(federation, task, source)
    tests = {entry.client: load(federation.data.get(entry.key)) for entry in index.client_tests}
    return spec_of(task), {
        entry.client: (load(federation.data.get(entry.key)), tests[entry.client]) for entry in index.clients
    }


def assert_same(examples, stored):
    for read, wanted in zip(
        ({"x": examples.x, **examples.y}, {"x": examples.test_x, **examples.test_y}), stored, strict=True
    ):
        assert read.keys() == wanted.keys()
        for name, array in wanted.items():
            np.testing.assert_array_equal(read[name], array, strict=True)


def table(rows, seed=0):
    rng = np.random.default_rng(seed)
    return "".join(f"{','.join(map(str, rng.normal(size=4).round(2)))},{rng.choice(LABELS)}\n" for _ in range(rows))


def named(rows, seed=0):
    return "a,b,c,d,label\n" + table(rows, seed)


def arrays(rows, seed=0):
    rng = np.random.default_rng(seed)
    return {"x": rng.normal(size=(rows, 4)), "y": rng.integers(3, size=rows)}


def make_image(path, seed):
    path.parent.mkdir(parents=True, exist_ok=True)
    Image.fromarray(np.random.default_rng(seed).integers(256, size=(20, 40, 3), dtype=np.uint8)).save(path)


def hospitals(folder):
    """Write tables like those of the four hospitals: no header, and `?` for gaps."""
    rng = np.random.default_rng(0)
    rows = [f"{rng.integers(30, 80)},{rng.choice(['?', '1.5', '2.25', '7'])},{rng.integers(3)}\n" for _ in range(90)]
    return box_sets.write_files(folder, {"north.data": "".join(rows[:50]), "south.data": "".join(rows[50:])})


# --- the same as an import


@pytest.mark.tensorflow
@pytest.mark.parametrize("last", [False, True])
@pytest.mark.parametrize("write", [hospitals, lambda _: real("heart")], ids=["generated", "heart"])
def test_tables_without_a_header_and_with_gaps(tmp_path, monkeypatch, write, last):
    folder = write(tmp_path / "all")
    monkeypatch.chdir(tmp_path)
    with open_or_generate_task("ward", DataOptions(csv=folder)) as task:
        spec, stored = imported(task, csv=folder, test_share=0.2, test_last=last)
    for file, client in zip(sorted(folder.glob("*.data")), stored, strict=True):
        (tmp_path / client).mkdir()
        shutil.copy(file, tmp_path / client / "patients.data")
        assert_same(read_examples(tmp_path / client, spec, client, SiteData(test_last=last)), stored[client])


def test_free_text(tmp_path, monkeypatch):
    rows = "".join(f'"Gate {at}, 很好",{LABELS[at % 2]}\n' for at in range(30))
    folder = box_sets.write_files(tmp_path / "all", {"north.csv": f"note,label\n{rows}"})
    monkeypatch.chdir(tmp_path)
    with open_or_generate_task("notes", DataOptions(csv=folder, text_column="note"), model="trees") as task:
        spec, stored = imported(task, csv=folder, test_share=0.2)
    assert_same(read_examples(folder, spec, "north", SiteData()), stored["north"])


def test_all_tables_below_the_folder_are_one_clients(tmp_path):
    box_sets.write_files(tmp_path / "all", {"north.csv": named(30) + table(20, 1)})
    spec, stored = imported(ROWS, csv=tmp_path / "all", test_share=0.3)
    files = {
        "2024/rows.csv": named(30),
        "2025/rows.csv": named(20, 1),
        "2025/rows (1).csv": named(20, 1),
        "plan.pdf": "%",
    }
    examples = read_examples(box_sets.write_files(tmp_path / "own", files), spec, "north", SiteData(test_share=0.3))
    assert_same(examples, stored["north"])
    assert "Skipped, because they are copies of other files: 2025/rows (1).csv" in examples.notes
    assert examples.notes[0].endswith(": plan.pdf")
    assert examples.notes[-1].endswith("all sites need them in the same order")


def test_the_owners_settings_are_used(tmp_path):
    text = "a,b,c,d,age,Größe\n" + table(9).replace(",low", ",7,low").replace(",middle", ",8,-9").replace(
        ",high", ",9,high"
    )
    box_sets.write_files(tmp_path, {"north.csv": text.encode("windows-1252")})
    given = {
        "label_column": "Größe",
        "encoding": "windows-1252",
        "missing": "-9",
        "ignore_column": "age",
        "header": True,
    }
    spec, stored = imported(ROWS, csv=tmp_path, test_share=0.2, **given)
    assert_same(read_examples(tmp_path, spec, "north", SiteData(**{**given, "missing": -9})), stored["north"])


@pytest.mark.parametrize(("totals", "count"), [("skip", 6), ("keep", 7)])
def test_the_owner_decides_about_a_last_row_that_may_be_a_total(tmp_path, totals, count):
    rows = [f"{n},{2 * n},{3 * n},{4 * n},{LABELS[n % 3]}\n" for n in (5, 1, 6, 2, 4, 3)]
    box_sets.write_files(tmp_path, {"north.csv": "".join(["a,b,c,d,label\n", *rows, "21,42,63,84,low\n"])})
    assert len(read_examples(tmp_path, spec_of(ROWS), "north", SiteData(totals=totals, test_share=0)).x) == count


@pytest.mark.parametrize(("order", "month"), [("day-first", 2), ("month-first", 7)])
def test_the_owner_decides_the_order_of_dates(tmp_path, order, month):
    days = {"own": "07/02/2023", "iso": f"2023-0{month}-0{9 - month}"}
    box_sets.write_files(tmp_path, {f"{name}/a.csv": f"day,label\n{day},low\n" for name, day in days.items()})
    columns = Columns(Date("day", ["weekday", "year"]))
    spec = spec_of(
        edited(input_spec=InputSpec(columns=columns.to_json()), x=TensorSpec(name="x", shape=(columns.width,)))
    )
    own = read_examples(tmp_path / "own", spec, "north", SiteData(date_order=order, test_share=0))
    np.testing.assert_array_equal(own.x, read_examples(tmp_path / "iso", spec, "north", SiteData(test_share=0)).x)


@pytest.mark.parametrize("test_by", ["content", "position"])
def test_the_owner_can_test_on_the_last_examples(tmp_path, test_by):
    np.savez(tmp_path / "series.npz", **(made := arrays(20)))
    examples = read_examples(tmp_path, spec_of(ROWS), "north", SiteData(test_last=True, test_by=test_by))
    np.testing.assert_array_equal(examples.test_x, np.float32(made["x"][16:]))


def test_the_owners_encoding_is_used_for_annotations(tmp_path):
    xml = box_sets.voc(box_sets.thing("собака")).encode("cp1251")
    box_sets.write_files(tmp_path, {"a.xml": xml, "a.jpg": None})
    spec = spec_of(get_task("detection").with_labels(("кот", "собака")))
    examples = read_examples(tmp_path, spec, "north", SiteData(encoding="windows-1251", test_share=0))
    assert examples.y["y"][0, 0, 0] == 1


def test_arrays_with_weights_in_several_files(tmp_path):
    whole = {**arrays(12_000), "sample_weight": np.arange(12_000) / 7}
    for name, rows in (("all/north", slice(None)), ("own/a", slice(5)), ("own/later/b", slice(5, None))):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        np.savez(tmp_path / name, **{key: array[rows] for key, array in whole.items()})
    spec, stored = imported(ROWS, npz=tmp_path / "all", test_share=0.2)
    assert_same(read_examples(tmp_path / "own", spec, "north", SiteData()), stored["north"])
    with pytest.raises(DataFileInvalid, match=r"have a sample_weight, and task \S+ takes none: remove it"):
        read_examples(tmp_path / "own", spec_of(ROWS), "north", SiteData())


def test_arrays_with_their_own_test_set(tmp_path):
    np.savez(tmp_path / "north", **arrays(9), **{f"test_{name}": array for name, array in arrays(4, 1).items()})
    spec, stored = imported(ROWS, npz=tmp_path, test_share=0.2)
    assert_same(read_examples(tmp_path, spec, "north", SiteData()), stored["north"])


@pytest.mark.parametrize("splits", [("", ""), ("train", "test")])
def test_folders_of_classes(tmp_path, monkeypatch, splits):
    for at in range(24):
        make_image(
            tmp_path
            / ("north", "south")[at % 2]
            / splits[at % 5 == 0]
            / ("cat", "dog", "dog/young")[at % 3]
            / f"{at}.png",
            at,
        )
    spec, stored = imported(IMAGES, images=tmp_path, test_share=None if splits[0] else 0.2)
    monkeypatch.setattr(class_layout, "MAX_EXAMPLES", 3)
    for client in ("north", "south"):
        assert_same(read_examples(tmp_path / client, spec, client, SiteData()), stored[client])


def boxes(folder, form, clients):
    """Write twenty images with a box for each client, in a folder of its name."""
    files = {}
    images = []
    things = []
    for at, name in enumerate(f"{client}/{number}" for client in clients for number in range(20)):
        make_image(folder / f"{name}.png", at)
        left = at % 20
        label = at % 2
        corners = f"<xmin>{left}</xmin><ymin>2</ymin><xmax>{left + 10}</xmax><ymax>12</ymax>"
        if form == "voc":
            files[f"{name}.xml"] = box_sets.voc(box_sets.thing(("cat", "dog")[label], corners), size=(40, 20))
        if form == "yolo":
            files |= {f"{name}.txt": f"{label} {(left + 5) / 40} 0.35 0.25 0.5", "classes.txt": "cat\ndog"}
        images.append({"id": 100 - at, "file_name": f"{name}.png", "width": 40, "height": 20})
        things.append({"id": at, "image_id": 100 - at, "category_id": label, "bbox": [left, 2, 10, 10]})
    kinds = [{"id": 0, "name": "cat"}, {"id": 1, "name": "dog"}]
    return box_sets.write_files(
        folder, files or {"boxes.json": json.dumps({"images": images, "annotations": things, "categories": kinds})}
    )


@pytest.mark.parametrize(("form", "model"), [("coco", "mobilenet"), ("voc", None), ("yolo", None)])
def test_images_with_boxes(tmp_path, monkeypatch, form, model):
    task = get_task("detection")
    model = model or task.model_for(is_generated=True)
    spec, stored = imported(task, model, **{form: boxes(tmp_path / "all", form, ("north", "south"))}, test_share=0.2)
    monkeypatch.setattr(limits, "CLIENT_IMAGES_BYTES", 1)
    examples = read_examples(boxes(tmp_path / "own", form, ("north",)), spec, "north", SiteData())
    assert_same(examples, stored["north"])
    assert ("Validation images, which are neither trained nor tested on: 2" in examples.notes) == (model == "mobilenet")


def test_blood_cells_with_their_own_splits():
    task = get_task("detection")
    spec, stored = imported(task, task.model_for(is_generated=True), voc=real("BCCD_Dataset"), clients=1)
    assert_same(read_examples(real("BCCD_Dataset"), spec, "north", SiteData()), stored["client-000"])


@pytest.mark.parametrize("form", ["coco", "voc", "yolo"])
def test_boxes_have_no_limit_of_images(tmp_path, monkeypatch, form):
    limited = []
    monkeypatch.setattr("edgetrain.datasets.boxes.annotated_folder.check_clients", lambda _, most: limited.append(most))
    task = get_task("detection").with_labels(("cat", "dog"))
    assert len(read_examples(boxes(tmp_path, form, ("a", "b")), spec_of(task), "north", SiteData()).x) >= 28
    assert limited[0] > 10**9


@pytest.mark.parametrize(("rows", "share"), [(1, 0.2), (9, 0.0)])
def test_a_test_set_may_have_no_rows(tmp_path, rows, share):
    np.savez(tmp_path / "a", **arrays(rows))
    examples = read_examples(tmp_path, spec_of(ROWS), "north", SiteData(test_share=share))
    assert (len(examples.x), examples.test_x.shape, examples.test_y["y"].shape) == (rows, (0, 4), (0,))


# --- refusals


@pytest.mark.parametrize(
    ("files", "options", "message"),
    [
        ({}, {}, "has no files: expected the data there"),
        ({"a.pdf": "%"}, {}, "has no data for task .*: expected tables, .npz files"),
        ({"a.csv": ""}, {}, "a.csv is empty"),
        ({"a.csv": "a,b,c,d,label\n"}, {}, "has no examples to train on.*a.csv"),
        (
            {"a.csv": named(5).replace("label", "kind")},
            {},
            "no column label: expected one, or another name with label_column;",
        ),
        ({"a.csv": named(5)}, {"ignore_column": ["label"]}, "uses the column label"),
        ({"a.csv": named(5)}, {"ignore_column": ["town"]}, "no column town: expected one for ignore_column"),
        ({"a.csv": named(5) + "1,2,3,4,-1\n"}, {}, "a.csv, line 7 has label '-1'"),
        ({"a.csv": named(5)}, {"format": "npz"}, r"has no \*.npz: expected at least one"),
        (
            {"a.csv": named(5)},
            {"format": "npz", "header": False},
            "header is set, but data in the format npz have no such setting",
        ),
        ({"train.csv": named(5), "test.csv": named(5, 1)}, {}, "test.csv looks like a test set.*move it elsewhere"),
        (
            {"a.parquet": b"PAR1...."},
            {},
            "a.parquet is not a valid Parquet file",
        ),
    ],
)
def test_bad_data_are_refused_with_the_remedy(tmp_path, files, options, message):
    with pytest.raises(DataFileInvalid, match=message):
        read_examples(box_sets.write_files(tmp_path, files), spec_of(ROWS), "north", SiteData(**options))


def test_parquet_gives_the_examples_of_csv_where_pyarrow_is_installed(tmp_path, monkeypatch):
    text, packed = (box_sets.write_files(tmp_path / name, {"a.csv": named(30)}) for name in ("text", "packed"))
    pd.read_csv(packed / "a.csv").to_parquet(packed / "a.parquet")
    (packed / "a.csv").unlink()
    wanted, read = (read_examples(folder, spec_of(ROWS), "north", SiteData()) for folder in (text, packed))
    assert_same(read, ({"x": wanted.x, **wanted.y}, {"x": wanted.test_x, **wanted.test_y}))
    monkeypatch.setattr("edgetrain.clients.shared.data.find_spec", lambda _: None)
    with pytest.raises(DataFileInvalid, match=r"a\.parquet is a Parquet file, which needs pyarrow: .* requirements"):
        read_examples(packed, spec_of(ROWS), "north", SiteData())


def test_a_warehouse_gives_the_examples_of_one_file_or_names_its_package(tmp_path, monkeypatch):
    text = box_sets.write_files(tmp_path / "text", {"a.csv": named(30)})
    rows = pd.read_csv(text / "a.csv")
    rows.to_parquet(tmp_path / "parts", partition_cols=[rows.columns[-1]])
    write_deltalake(tmp_path / "delta", rows)
    wanted = read_examples(text, spec_of(ROWS), "north", SiteData(test_share=0))
    for name in ("parts", "delta"):
        read = read_examples(tmp_path / name, spec_of(ROWS), "north", SiteData(test_share=0))
        pairs = [sorted(zip(one.x.tolist(), *map(list, one.y.values()), strict=True)) for one in (read, wanted)]
        assert pairs[0] == pairs[1]
    monkeypatch.setattr("edgetrain.inputs.tables.table_logs.find_spec", lambda name: name == "pyarrow" or None)
    with pytest.raises(DataFileInvalid, match=r"is a Delta table.*pip install deltalake"):
        read_examples(tmp_path / "delta", spec_of(ROWS), "north", SiteData())


def test_images_need_classes_and_a_detector_needs_boxes(tmp_path):
    make_image(tmp_path / "a.png", 0)
    with pytest.raises(DataFileInvalid, match="expected one folder per class"):
        read_examples(tmp_path, spec_of(IMAGES), "north", SiteData())
    with pytest.raises(
        DataFileInvalid, match=r"has no annotations; .* expected boxes in the format coco or voc or yolo"
    ):
        read_examples(tmp_path, spec_of(get_task("detection")), "north", SiteData())


def test_a_share_is_refused_for_images_with_their_own_test_split(tmp_path):
    for at, name in enumerate(("train/cat", "train/dog", "test/cat")):
        make_image(tmp_path / name / "a.png", at)
    with pytest.raises(DataFileInvalid, match=r"^test_share cannot be used with data whose own splits"):
        read_examples(tmp_path, spec_of(IMAGES), "north", SiteData(test_share=0.3))


@pytest.mark.parametrize("given", [{"test_share": 1}, {"totals": "drop"}, {"clients": 3}, {"missing": True}])
def test_invalid_settings_are_refused(given):
    with pytest.raises(ValidationError, match=next(iter(given))):
        SiteData(**given)
