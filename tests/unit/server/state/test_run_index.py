"""The numbers of runs, in the stored index and in the one that is computed."""

from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from typing import Any

import boto3
import pytest

from edgetrain.contracts import RunRow
from edgetrain.errors import RunNotFound
from edgetrain.server.state.run_index import RunIndex
from edgetrain.server.state.state_table import DynamoStateTable
from tests.helpers.fakes.aws import fake_aws, one_at_a_time
from tests.helpers.fakes.contributions import create_state_table
from tests.helpers.fakes.migration import migrate

LONG = "x" * 48
#: Id, task and rounds, in the order of their start. The ids sort otherwise.
HISTORY = (
    ("zebra", "plates", 3),
    ("other", "plates-2", 3),
    ("zebra-0a1b2c3d-new", "plates", 0),
    ("zebra-0a1b2c3d-live2", "plates", 0),
    ("plates-20270104-01234567", "plates", 3),
    ("plates-20270104-01234567-live", "plates", 0),
    ("zebra-new", "plates", 0),
    ("other-0a1b2c3d-live", "plates", 0),
    (f"{LONG}-first", "plates", 3),
    (f"{LONG}-0a1b2c3d-new", "plates", 0),
)
#: Number and cause.
EXPECTED = {
    "zebra": (1, None),
    "other": (1, None),
    "zebra-0a1b2c3d-new": (1, "zebra"),
    "zebra-0a1b2c3d-live2": (1, "zebra"),
    "plates-20270104-01234567": (2, None),
    "plates-20270104-01234567-live": (2, "plates-20270104-01234567"),
    "zebra-new": (3, None),
    "other-0a1b2c3d-live": (4, None),
    f"{LONG}-first": (5, None),
    f"{LONG}-0a1b2c3d-new": (5, f"{LONG}-first"),
}


def make_row(minute: int, run_id: str, task: str = "plates", rounds: int = 3) -> RunRow:
    created_at = (datetime(2027, 1, 4, tzinfo=UTC) + timedelta(minutes=minute)).isoformat(timespec="milliseconds")
    return RunRow(run_id=run_id, task=task, status="RUNNING", execution_arn="arn", created_at=created_at, rounds=rounds)


ROWS = [make_row(minute, *run) for minute, run in enumerate(HISTORY)]


@pytest.fixture
def client() -> Iterator[Any]:
    with fake_aws():
        made = one_at_a_time(boto3.client("dynamodb", region_name="eu-central-1"))
        create_state_table(made, "table")
        yield made


@pytest.fixture
def table(client: Any) -> DynamoStateTable:
    return DynamoStateTable(client, "table")


def start(table: DynamoStateTable, row: RunRow) -> None:
    table.run_index.add(table.create_run(row))


def read_pages(index: RunIndex, task: str | None) -> list[list[str]]:
    pages = [index.page(task, after=None, limit=2)]
    while pages[-1].has_more:
        pages.append(index.page(task, after=pages[-1].run_ids[-1], limit=2))
    assert {page.total for page in pages} == {sum(len(page.run_ids) for page in pages)}
    return [page.run_ids for page in pages]


@pytest.mark.parametrize("earlier", [0, 3, len(ROWS)])
def test_numbers_are_the_same_whichever_runs_an_earlier_version_stored(
    table: DynamoStateTable, client: Any, earlier: int
) -> None:
    for row in ROWS[:earlier]:
        table.create_run(row)
    migrate(client, part="rounds")
    for row in ROWS[earlier:-2]:
        start(table, row)
    for row in ROWS[-2:]:  # by a function that a rollback has brought back
        table.create_run(row)
    migrate(client)
    places = table.run_index.find_places([*EXPECTED, "missing"])
    assert {run_id: (place.number, place.caused_by) for run_id, place in places.items()} == EXPECTED
    assert places["zebra"].comparisons == ("zebra-0a1b2c3d-new", "zebra-0a1b2c3d-live2")
    newest = [f"{LONG}-first", "other-0a1b2c3d-live"], ["zebra-new", "plates-20270104-01234567"]
    assert read_pages(table.run_index, "plates") == [*newest, ["zebra"]]
    assert read_pages(table.run_index, None) == [*newest, ["other", "zebra"]]
    assert read_pages(table.run_index, "plate") == [[]]
    for after in ("missing", "other", "zebra-0a1b2c3d-new"):
        with pytest.raises(RunNotFound):
            table.run_index.page("plates", after=after, limit=2)


def test_a_run_keeps_its_number_if_it_is_resumed_or_an_older_one_arrives_late(table: DynamoStateTable) -> None:
    for row in (make_row(5, "quick"), make_row(4, "slow"), make_row(5, "quick")):
        start(table, row)
    places = table.run_index.find_places(["quick", "slow"])
    assert [place.number for place in places.values()] == [1, 2]


@pytest.mark.parametrize("writes", [1, 2, 3])
def test_an_interrupted_start_leaves_no_gap(table: DynamoStateTable, client: Any, writes: int) -> None:
    start(table, make_row(0, "first"))
    left = iter(range(writes + 1))  # and the run's own row

    def interrupt(**_: object) -> None:
        if next(left, None) is None:
            raise InterruptedError

    client.meta.events.register("before-call.dynamodb.PutItem", interrupt)
    with pytest.raises(InterruptedError):
        start(table, make_row(1, "second"))
    client.meta.events.unregister("before-call.dynamodb.PutItem", interrupt)
    start(table, make_row(2, "third"))
    start(table, make_row(1, "second"))
    assert [place.number for place in table.run_index.find_places(["second", "third"]).values()] == [2, 3]
    assert (
        read_pages(table.run_index, "plates") == read_pages(table.run_index, None) == [["third", "second"], ["first"]]
    )


def test_a_page_reads_only_its_own_rows(table: DynamoStateTable, client: Any) -> None:
    for minute in range(30):
        table.create_run(make_row(minute, f"run-{minute}"))
    migrate(client)
    counts = list[int]()
    client.meta.events.register("after-call.dynamodb.Query", lambda parsed, **_: counts.append(parsed["Count"]))
    assert table.run_index.page("plates", after="run-20", limit=3) == (["run-19", "run-18", "run-17"], True, 30)
    assert counts == [4, 1]


def test_the_run_of_a_check_is_removed_without_a_trace(table: DynamoStateTable, client: Any) -> None:
    start(table, make_row(0, "first"))
    before = client.scan(TableName="table")["Items"]
    table.run_index.add(make_row(1, "check", "check"))
    table.run_index.remove_only_run("check")
    assert client.scan(TableName="table")["Items"] == before
