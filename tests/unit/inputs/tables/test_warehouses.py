"""A warehouse's folder is read as the table that pyarrow or its own library finds in it."""

import shutil
from datetime import UTC, date, datetime
from pathlib import Path
from typing import Any

import pyarrow as pa
import pyarrow.parquet as pq
import pytest
from deltalake import DeltaTable, write_deltalake
from pyiceberg.catalog.sql import SqlCatalog

from edgetrain.common.text.folders import files_below
from edgetrain.errors import DataFileInvalid, ExtraMissing
from edgetrain.inputs.tables import table_logs, text_rows, warehouses
from edgetrain.inputs.tables.cells import read_cell_text
from edgetrain.inputs.tables.pieces import read_pieces
from edgetrain.inputs.tables.reading import Reading
from edgetrain.inputs.tables.table import Table
from edgetrain.inputs.tables.warehouse_files import gather_tables
from edgetrain.inputs.tables.warehouses import read_stored_table

CUSTOMERS = pa.table({"shop": ["north", "south", "north", "O'Hara"], "fee": [1, 2, 3, 4]})


def write(path: Path, columns: Any) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    if isinstance(columns, str):
        path.write_text(columns)
    else:
        pq.write_table(pa.table(columns), path)


def list_texts(table: Table) -> dict[str, list[str]]:
    return {
        name: [*map(read_cell_text, cells.tolist())] for name, cells in zip(table.names, table.columns, strict=True)
    }


def read(path: Path, *names: str) -> dict[str, list[str]]:
    return list_texts(read_stored_table(path, Reading(names=names)))


@pytest.fixture(params=["rows", "blocks"])
def size(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    """Read small tables as they are, and as large ones are read, in blocks of few rows."""
    if request.param == "blocks":
        monkeypatch.setattr(text_rows, "MIN_BLOCK_LINES", 1)
        monkeypatch.setattr(text_rows, "PIECE_CHARACTERS", 64)


@pytest.mark.usefixtures("size")
@pytest.mark.parametrize("ending", ["parquet", "csv"])
def test_partitions_are_columns_in_their_own_spelling(tmp_path: Path, ending: str) -> None:
    for folder in ("code=007/town=K%C3%B6ln%2FOst", "code=7/town=__HIVE_DEFAULT_PARTITION__"):
        write(tmp_path / folder / f"part-00000.{ending}", "fee\n1\n2\n" if ending == "csv" else {"fee": [1, 2]})
    for marker in ("_SUCCESS", "_metadata", "code=7_$folder$", "code=7/.part-00000.crc", "code=7/part-00001"):
        write(tmp_path / marker, "")
    write(tmp_path / "_temporary/0/code=9/part-00000.parquet", {"fee": [9]})
    assert gather_tables(tmp_path, files_below(tmp_path)) == [tmp_path]
    expected = {"code": ["007", "007", "7", "7"], "town": ["Köln/Ost", "Köln/Ost", "", ""], "fee": ["1", "2", "1", "2"]}
    assert read(tmp_path) == expected
    pieces = [*read_pieces(tmp_path, Reading())]
    assert [code for piece in pieces for code in list_texts(piece)["code"]] == expected["code"]
    assert [line for piece in pieces for line in piece.lines.tolist()] == [1, 2, 3, 4]


@pytest.mark.usefixtures("size")
def test_parts_may_differ_in_their_columns(tmp_path: Path) -> None:
    write(tmp_path / "n=1/part-0.parquet", {"n": [1], "fee": [1], "plan": pa.array(["a"]).dictionary_encode()})
    write(tmp_path / "n=2/part-0.parquet", {"plan": ["b"], "age": [30], "fee": [2.5], "n": [2]})
    write(tmp_path / "n=3/part-0.parquet", {"fee": pa.array([], pa.string())})
    assert read(tmp_path) == {"n": ["1", "2"], "fee": ["1", "2.5"], "plan": ["a", "b"], "age": ["", "30"]}
    write(tmp_path / "n=4/part-0.parquet", {"fee": ["much"]})
    with pytest.raises(DataFileInvalid, match=r"n=4/part-0\.parquet does not fit the parts before it.*fee"):
        read(tmp_path)


def test_parquet_without_rows_gives_one_empty_piece(tmp_path: Path) -> None:
    write(file := tmp_path / "part-0.parquet", {"fee": pa.array([], pa.int64())})
    for path in (file, tmp_path):
        assert [*map(list_texts, read_pieces(path, Reading()))] == [{"fee": []}]


def test_a_partition_above_a_table_is_a_column_only_if_it_is_asked_for(tmp_path: Path) -> None:
    write(file := tmp_path / "seed=1/plan=basic/table.csv", "fee,age\n1,2\n")
    assert read(file) == {"fee": ["1"], "age": ["2"]}
    assert read(file, "Plan") == {"plan": ["basic"], "fee": ["1"], "age": ["2"]}
    renames = Reading(rename_columns={"plan": "tariff"}, rename_values={"tariff": {"basic": "small"}})
    assert list_texts(read_stored_table(file, renames))["tariff"] == ["small"]


@pytest.mark.parametrize(
    ("names", "tables"),
    [
        (["20240301_101500_00042_abcde_0f2a", "20240301_101500_00042_abcde_1f2a"], ["."]),
        (["a.parquet", "b.parquet", "_SUCCESS"], ["."]),
        (["north/plan=a/data_0.parquet", "north/plan=b/data_1.parquet", "south.parquet"], ["south.parquet", "north"]),
        (["data_1.parquet", "data_2.parquet"], ["data_1.parquet", "data_2.parquet"]),
        (["day=1/anna.parquet", "day=1/bob.parquet"], ["day=1/anna.parquet", "day=1/bob.parquet"]),
    ],
)
def test_only_files_that_a_program_has_named_are_parts(tmp_path: Path, names: list[str], tables: list[str]) -> None:
    for name in names:
        write(tmp_path / name, {"fee": [1]})
    assert gather_tables(tmp_path, files_below(tmp_path)) == [tmp_path / name for name in tables]


def test_parquet_parts_name_the_package_that_is_missing(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    write(tmp_path / "plan=a/part-0.parquet", {"fee": [1]})
    monkeypatch.setattr(warehouses, "find_spec", lambda _: None)
    with pytest.raises(ExtraMissing, match="pip install pyarrow"):
        read(tmp_path)


@pytest.mark.usefixtures("size")
def test_cells_are_the_same_in_blocks_and_in_rows(tmp_path: Path) -> None:
    moment = datetime(2024, 3, 1, 14, 30, tzinfo=UTC)
    columns = {
        "text": ["Köln", None, "", "a\0", "b" * 99],
        "short": ["a", "bb", None, "é", "c"],
        "category": pa.array([None, "b", "a", None, "b"]).dictionary_encode(),
        "flag": [True, None, False, True, True],
        "day": [date(2024, 3, 1), None, date(1, 1, 1), None, None],
        "utc": [moment, None, moment, moment.replace(microsecond=5), moment],
        "naive": [moment.replace(tzinfo=None), None, None, None, None],
    }
    write(tmp_path / "table.parquet", columns)
    expected = pa.table(columns).to_pydict()
    assert read(tmp_path / "table.parquet") == {name: [*map(read_cell_text, one)] for name, one in expected.items()}


@pytest.mark.usefixtures("size")
def test_records_and_lists_give_columns(tmp_path: Path) -> None:
    columns = {
        "contract": [{"fee": 1.5, "term": {"months": 12}}, None, {"fee": None, "term": {"months": 6}}],
        "usage": [[1, 2], None, [3, None]],
        "tags": [["rust", "leak"], [], ["leak", None]],
        "visits": [[1], [2, 3], None],
    }
    write(file := tmp_path / "table.parquet", columns)
    assert read(file) == {
        "contract.fee": ["1.5", "", ""],
        "contract.term.months": ["12", "", "6"],
        "usage.0": ["1", "", "3"],
        "usage.1": ["2", "", ""],
        "tags": ["rust;leak", "", "leak"],
        "visits": ["[1]", "[2, 3]", ""],
    }
    # A task may have them as text, or as categories.
    whole = list_texts(read_stored_table(file, Reading(names=["contract", "usage"], words=["['rust', 'leak']"])))
    assert [cells[0] for cells in whole.values()] == [str(cells[0]) for cells in columns.values()]


@pytest.fixture
def delta(tmp_path: Path) -> Path:
    write_deltalake(root := tmp_path / "customers", CUSTOMERS, partition_by=["shop"])
    DeltaTable(root).delete("fee < 3")
    DeltaTable(root).create_checkpoint()
    return root


def test_deleted_rows_of_a_delta_table_stay_deleted(delta: Path) -> None:
    assert sorted(zip(*read(delta).values(), strict=True)) == [("O'Hara", "4"), ("north", "3")]
    assert read(delta / "shop=north") == {"shop": ["north"], "fee": ["3"]}
    assert read(delta / "shop=south") == {"shop": [], "fee": []}
    assert gather_tables(delta.parent, files_below(delta.parent)) == [delta]
    for file in delta.glob("shop=*/*.parquet"):
        with pytest.raises(DataFileInvalid, match="is a part of a Delta table, and may have deleted rows"):
            read(file)


def test_a_damaged_log_is_refused_by_name(delta: Path) -> None:
    (delta / "_delta_log" / f"{2:020}.json").write_text("{")
    with pytest.raises(DataFileInvalid, match="is a Delta table that deltalake cannot read"):
        read(delta)


def test_a_copy_of_an_iceberg_table_is_read_from_its_own_files(tmp_path: Path) -> None:
    with SqlCatalog("test", uri="sqlite:///:memory:", warehouse=(tmp_path / "first").as_uri()) as catalog:
        catalog.create_namespace("sales")
        table = catalog.create_table("sales.customers", CUSTOMERS.schema)
        table.append(CUSTOMERS)
        table.delete("fee < 3")
    root = Path(shutil.move(tmp_path / "first/sales/customers", tmp_path))
    assert read(root) == read(root / "data") == {"shop": ["north", "O'Hara"], "fee": ["3", "4"]}
    newest = max(root.glob("metadata/*.metadata.json"))
    shutil.copy(newest, newest.with_name(f"{newest.name[:5]}-other.metadata.json"))
    with pytest.raises(DataFileInvalid, match="only its catalog knows"):
        read(root)


@pytest.mark.parametrize(
    ("log", "message"),
    [
        ("_delta_log/0.json", "a Delta table.*pip install deltalake"),
        ("metadata/v1.metadata.json", "an Iceberg table.*pip install pyiceberg"),
        (".hoodie/hoodie.properties", "a Hudi table.*pip install hudi"),
    ],
)
def test_a_log_needs_its_library(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, log: str, message: str) -> None:
    write(tmp_path / "shop=north" / log, "{}")
    write(tmp_path / "shop=north/part-00000.parquet", CUSTOMERS)
    monkeypatch.setattr(table_logs, "find_spec", lambda name: name == "pyarrow" or None)
    (table,) = gather_tables(tmp_path, files_below(tmp_path))
    with pytest.raises(ExtraMissing, match=message):
        read(table)


def test_parts_may_store_their_texts_differently(tmp_path: Path) -> None:
    for number, kind in enumerate([pa.string(), pa.large_string(), pa.string_view()]):
        write(tmp_path / f"part-0000{number}.parquet", {"shop": pa.array([f"s{number}"], kind), "fee": [number]})
    assert read(tmp_path) == {"shop": ["s0", "s1", "s2"], "fee": ["0", "1", "2"]}


def test_notes_call_a_part_by_its_partitions(tmp_path: Path) -> None:
    write(part := tmp_path / "year=2026/shop=north/part-0.parquet", {"fee": [1], "tax": [2]})
    assert read_stored_table(part, Reading()).name == "year=2026/shop=north/part-0.parquet"
