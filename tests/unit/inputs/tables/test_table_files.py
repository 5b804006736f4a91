"""Which files of a folder are tables, and what they are called."""

import gzip
import zipfile
from pathlib import Path

import pytest

from edgetrain.common.text.remarks import Remarks
from edgetrain.datasets.arrays.client_files import ClientFolder, list_client_files
from edgetrain.datasets.labels.base import FileLabel, Found, LabelOptions
from edgetrain.datasets.labels.paths import label_by_pattern
from edgetrain.datasets.labels.tables import FileFinder, read_file_tables
from edgetrain.datasets.opening import open_folder
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.tables.endings import ENDINGS, strip_table_ending
from edgetrain.inputs.tables.table_files import select_tables

CSV = b"a,b\n1,2\n"
LINES = b'{"a": 1}\n{"a": 2}\n'
LIST = b'[{"column": "a"}]'
LEAF = b'{"users": [], "num_samples": [], "user_data": {}}\n'


def write(folder, files):
    for name, body in files.items():
        (path := folder / name).parent.mkdir(exist_ok=True)
        if name.endswith(".zip"):
            with zipfile.ZipFile(path, "w") as archive:
                for member, content in body.items():
                    archive.writestr(member, content)
        else:
            path.write_bytes(gzip.compress(body) if name.lower().endswith(".gz") else body)
    return [folder / name for name in files]


@pytest.mark.parametrize(
    ("tables", "others"),
    [
        ({"a.CSV.GZ": CSV, "b.jsonl": LINES, "c.zip": {"c.csv": CSV}}, {"d.json": LIST, "e.gz": CSV}),
        ({"a.csv": CSV}, {"a.jsonl": LINES, "b.zip": {"b.csv": CSV, "c.csv": CSV}, "c.zip": {"c.png": b""}}),
        ({"a.json": LINES, "b.json.gz": LIST, "part-00001.json": b'{"a": 1}'}, {"info.json": b'{"a": 1}\n'}),
        ({"0_a.gz": CSV, "1_a.gz": LINES}, {"2_a.gz": b"", "ubyte.gz": bytes(range(99)), "a.tar.gz": CSV}),
    ],
)
def test_tables_are_told_from_other_files(tmp_path, tables, others):
    wanted = write(tmp_path, tables)
    assert select_tables([*wanted, *write(tmp_path, others)]) == wanted


@pytest.mark.parametrize("name", ["a.gz", "a.json.gz", "a.zip"])
def test_a_table_that_is_cut_off_is_not_skipped(tmp_path, name):
    (path,) = write(tmp_path, {name: {"a.csv": CSV} if name == "a.zip" else LINES})
    path.write_bytes(path.read_bytes()[:-9])
    assert select_tables([path]) == [path]


def test_names_lose_both_endings():
    names = ["x/north.csv.gz", "north.v2.gz", "north.v2.csv", "north.JSON.zst", "north"]
    assert [*map(strip_table_ending, names)] == ["x/north", "north.v2", "north.v2", "north", "north"]


def test_compressed_files_are_clients_and_splits(tmp_path):
    write(tmp_path, {"clients/north.csv.gz": CSV, "clients/south.jsonl": LINES})
    assert [*ClientFolder(tmp_path / "clients", ENDINGS).clients.values()] == ["north", "south"]
    write(tmp_path, {"splits/train.csv.gz": CSV, "splits/test.csv.gz": CSV + b"3,4\n"})
    assert ClientFolder(tmp_path / "splits", ENDINGS, "north").tests == ["test.csv.gz"]
    with pytest.raises(DataFileInvalid, match="are parts of one data set"):
        ClientFolder(tmp_path / "splits", ENDINGS)


def test_a_compressed_copy_does_not_count_twice(tmp_path):
    other = CSV + b"3,4\n"
    copies = {"a.csv.gz": CSV.replace(b"\n", b"\r\n"), "b (1).csv.gz": other, "download.zip": {"a.csv": CSV}}
    write(tmp_path, {"a.csv": CSV, "b.csv.gz": other, "c.csv.gz": other, **copies})
    remarks = Remarks()
    assert [*list_client_files(tmp_path, ENDINGS, "north", remarks)] == ["a.csv", "b.csv.gz", "c.csv.gz"]
    assert remarks.sentences() == [f"Skipped, because they are copies of other files: {', '.join(copies)}"]


@pytest.mark.parametrize(
    ("files", "formats"),
    [
        ({"train/a.json": LEAF, "test/a.json": LEAF}, ["leaf"]),
        ({"train.json": LINES}, ["csv"]),
        ({"cat/1.png": b"", "dog/2.png": b"", "runs.jsonl": LINES}, ["images"]),
        ({"cat/1.png": b"", "dog/2.png": b"", "classes.json": LIST}, ["images"]),
    ],
)
def test_other_json_keeps_its_meaning(tmp_path, files, formats):
    write(tmp_path, files)
    assert open_folder(tmp_path).formats() == formats


@pytest.mark.parametrize("pattern", ["{class}_{client}", "{class}_{client}.csv", "{class}_{client}.csv.gz"])
def test_a_pattern_matches_a_compressed_log(pattern):
    path = Path("walk_anna.csv.gz")
    assert label_by_pattern([Found(path, None, ())], pattern).labels == {path: FileLabel("walk", "anna")}


def test_a_compressed_table_has_the_labels_of_compressed_logs(tmp_path):
    *logs, table = write(tmp_path, {"a.csv.gz": CSV, "b.csv.gz": CSV, "labels.csv.gz": b"file,label\nb.csv,x\na,y\n"})
    (found,) = read_file_tables([table], FileFinder(tmp_path, logs), LabelOptions())
    assert found.files == logs[::-1]
