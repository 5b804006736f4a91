"""Rows of the state table: added once, updated without losing concurrent changes, and deleted after their expiry."""

from typing import Any

import pytest
from botocore.stub import Stubber

from edgetrain.contracts import DeviceRow
from edgetrain.errors import TransientError
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.storage.rows import CHANGES, TableRows
from tests.helpers.fakes.devices import MemoryTable

ROW = DeviceRow(device="d", name="porch", public_key="k", enrolled_at="now")


@pytest.fixture
def table() -> MemoryTable:
    return MemoryTable()


@pytest.fixture
def rows(table: MemoryTable) -> TableRows:
    client: Any = table
    return TableRows(client, "table")


def named(row: DeviceRow | None, name: str) -> DeviceRow:
    return (row or ROW).model_copy(update={"name": name})


def test_a_row_is_added_once(rows: TableRows) -> None:
    assert rows.add("P", "s", ROW)
    assert not rows.add("P", "s", named(ROW, "other"))
    assert rows.get("P", "s", DeviceRow) == ROW
    assert rows.get("P", "t", DeviceRow) is None
    rows.put("P", "a", named(ROW, "first"))
    assert [row.name for row in rows.all("P", DeviceRow)] == ["first", "porch"]


def test_a_write_whose_answer_was_lost_is_ones_own(rows: TableRows) -> None:
    """The client repeats the write, but a token is used only once. A repeated write reports the same success."""
    assert [rows.claim("P", "s", ROW) for _ in range(2)] == [True, True]
    assert [rows.add("P", "t", ROW) for _ in range(2)] == [True, False]
    devices = DeviceStore(rows)
    assert [devices.spend("d", "token", 1_800_000_000) for _ in range(2)] == [True, False]


def test_a_change_loses_nothing_that_was_written_meanwhile(rows: TableRows) -> None:
    rows.add("P", "s", ROW)
    seen: list[str] = []

    def change(row: DeviceRow | None) -> DeviceRow:
        assert row is not None
        seen.append(row.name)
        if len(seen) == 1:
            rows.put("P", "s", named(row, "theirs"))
        return named(row, f"{row.name} and ours")

    assert rows.change("P", "s", DeviceRow, change).name == "theirs and ours"
    assert seen == ["porch", "theirs"]


@pytest.mark.parametrize("known", [None, ROW])
def test_a_change_keeps_the_time_of_expiry(rows: TableRows, known: DeviceRow | None) -> None:
    rows.put("P", "s", ROW, expires_at=1_900_000_000)
    rows.change("P", "s", DeviceRow, lambda row: named(row, "other"), known)
    assert float(rows.item("P", "s")["expires_at"]["N"]) == 1_900_000_000


def test_another_process_is_always_faster(rows: TableRows) -> None:
    tries: list[int] = []

    def change(row: DeviceRow | None) -> DeviceRow:
        tries.append(1)
        rows.put("P", "s", named(row, f"theirs{len(tries)}"))
        return named(row, "ours")

    with pytest.raises(TransientError, match="was changed by other processes"):
        rows.change("P", "s", DeviceRow, change)
    assert len(tries) == CHANGES


def test_a_row_keeps_its_end_when_it_is_changed(rows: TableRows, table: MemoryTable) -> None:
    rows.add("P", "s", ROW, expires_at=1_800_000_000.7)
    rows.change("P", "s", DeviceRow, lambda row: named(row, "changed"))
    assert table.rows["P"]["s"]["expires_at"] == {"N": "1800000000"}


def test_what_dynamodb_is_asked(dynamodb: Stubber) -> None:
    key = {"PK": {"S": "P"}, "SK": {"S": "s"}}
    standing, changed = ({"S": row.model_dump_json()} for row in (ROW, named(ROW, "new")))
    dynamodb.add_response(
        "get_item", {"Item": {**key, "body": standing}}, {"TableName": "table", "Key": key, "ConsistentRead": True}
    )
    dynamodb.add_response(
        "put_item",
        {},
        {
            "TableName": "table",
            "Item": {**key, "body": changed},
            "ConditionExpression": "#body = :standing",
            "ExpressionAttributeNames": {"#body": "body"},
            "ExpressionAttributeValues": {":standing": standing},
        },
    )
    TableRows(dynamodb.client, "table").change("P", "s", DeviceRow, lambda row: named(row, "new"))
