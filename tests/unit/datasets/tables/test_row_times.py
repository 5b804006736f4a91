"""The time of a table's rows decides which are the last, and which are copies."""

from datetime import UTC, datetime, timedelta, timezone
from pathlib import Path

import numpy as np
import pytest

from edgetrain.clients.device.data import DataFolder
from edgetrain.clients.shared.data import read_examples
from edgetrain.common.text.remarks import Remarks
from edgetrain.contracts import InputSpec, SiteData, TensorSpec
from edgetrain.datasets.holdout.train_test_split import ImportHoldOut
from edgetrain.datasets.one_client import make_reader_task
from edgetrain.datasets.tables.row_times import RowClocks
from edgetrain.errors import DataFileInvalid
from edgetrain.importing.client_data import import_clients
from edgetrain.inputs.tables.columns import Columns, Date, Number
from edgetrain.inputs.tables.reading import Reading, read_table
from tests.helpers.fakes.federation import memory_federation
from tests.helpers.fakes.programs import SPEC
from tests.helpers.fakes.tables import table_source

LOAD = SPEC.model_copy(
    update={
        "kind": "regression",
        "labels": ("load",),
        "x": TensorSpec(name="x", shape=(1,)),
        "y": (TensorSpec(name="y", shape=(1,)),),
        "input_spec": InputSpec(columns=Columns(Number("heat")).to_json()),
    }
)
TASK = make_reader_task(LOAD)
LAST = ImportHoldOut(0.1, last=True)
ROWS = range(120)
LATEST = [*ROWS[-12:]]
SHUFFLED = np.random.default_rng(1).permutation(120).tolist()


def compute_moment(row):
    return datetime(2023, 11, 29, tzinfo=UTC) + timedelta(hours=7 * row)


CLOCKS = {
    "time": lambda row: f"{compute_moment(row):%Y-%m-%d %H:%M}",
    "read_at": lambda row: compute_moment(row).astimezone(timezone(timedelta(hours=9 * (row % 2)))).isoformat(),
    "Date,Time": lambda row: f"{compute_moment(row):%d/%m/%Y,%H:%M}",
    "datetime,clock": lambda row: f"{compute_moment(row):%Y-%m-%d %H:%M,%H:%M}",
    "birth_date,visit": lambda row: f"{compute_moment(-row):%Y-%m-%d},{compute_moment(row):%Y-%m-%d %H:%M}",
    "year,month,day,hour": lambda row: f"{compute_moment(row):%Y,%m,%d,%H}",
    "date": lambda row: f"{compute_moment(4 * row):%Y%m%d}",
    "timestamp": lambda row: compute_moment(row).timestamp(),
    "elapsed_s": lambda row: row / 2,
}


def write_table(file, rows, header="time", clock=None, period=1000):
    """Write rows whose label is their number in the order of time. Inputs repeat after the `period`."""
    clock = clock or CLOCKS[header]
    file.parent.mkdir(exist_ok=True)
    file.write_text(f"{header},heat,load\n" + "".join(f"{clock(row)},{row % period}.5,{row}\n" for row in rows))


def list_tested(source):
    return [part.y.ravel().tolist() for part in source if part.held_out]


@pytest.mark.parametrize("rows", [ROWS[::-1], SHUFFLED], ids=["newest first", "shuffled"])
@pytest.mark.parametrize("header", CLOCKS)
def test_the_latest_rows_are_tested(tmp_path, header, rows):
    write_table(tmp_path / "a.csv", rows, header)
    source = table_source(TASK, tmp_path, LAST)
    assert list_tested(source) == [LATEST]
    named = header.removeprefix("birth_date,").replace(",", ", ")
    assert f"Rows are ordered by {named}, and the latest are tested" in source.notes


def test_an_import_a_site_and_a_device_order_all_files_of_a_client(tmp_path):
    folder = tmp_path / "north"
    write_table(folder / "a.csv", ROWS[::-2])
    write_table(folder / "b.csv", ROWS[::2])
    assert list_tested(table_source(TASK, tmp_path, LAST)) == [LATEST]
    settings = SiteData(test_last=True, test_share=0.1)
    at_site = read_examples(folder, LOAD, "north", settings)
    on_device = DataFolder(folder, print, settings).examples(LOAD, least_tests=10)
    for examples in (at_site, on_device):
        assert examples.test_y["y"].ravel().tolist() == LATEST
        assert [file.name for file in examples.test_files] == ["b.csv", "a.csv"] * 6


def test_the_clients_of_one_table_are_ordered(tmp_path):
    file = tmp_path / "all.csv"
    write_table(file, SHUFFLED, "home,time", lambda row: f"h{row % 2},{CLOCKS['time'](row)}")
    assert list_tested(table_source(TASK, file, LAST, client_column="home")) == [LATEST[::2], LATEST[1::2]]
    assert list_tested(table_source(TASK, file, LAST, clients=2)) == [[*ROWS[54:60]], [*ROWS[114:]]]


@pytest.mark.parametrize(
    ("clock", "note"),
    [
        (lambda row: SHUFFLED[row] ** 2, "Skipped the column time"),  # a duration
        (lambda row: row % 70, "the clock restarts"),
        (lambda row: "soon" if row == 5 else CLOCKS["time"](-row), "Times that cannot be read"),
        (lambda row: "" if row == 5 else CLOCKS["time"](row), "count as the oldest"),
    ],
)
def test_unusable_times_move_no_row_into_the_test_set(tmp_path, clock, note):
    write_table(tmp_path / "a.csv", ROWS, clock=clock)
    source = table_source(TASK, tmp_path, LAST)
    assert list_tested(source) == [LATEST]
    assert note in " ".join(source.notes)


@pytest.mark.parametrize("hold_out", [LAST, ImportHoldOut(0.2)])
def test_equal_inputs_at_other_times_are_no_copies(tmp_path, hold_out):
    write_table(tmp_path / "a.csv", ROWS, period=24)
    index = import_clients(memory_federation(), TASK, table_source(TASK, tmp_path, hold_out))
    assert "copies" not in " ".join([*index.notes, *index.caveats]).lower()
    assert index.has_recurring_inputs
    assert any("--ahead 1h" in note for note in index.notes)


def test_a_reading_that_occurs_twice_is_a_copy(tmp_path):
    write_table(tmp_path / "a.csv", ROWS)
    write_table(tmp_path / "b.csv", ROWS[:40])
    index = import_clients(memory_federation(), TASK, table_source(TASK, tmp_path, LAST))
    assert "Copies of other examples, each kept with its original in training or test: 40" in index.notes
    assert "Test examples that do not count, because copies of them train: 4 of 16" in index.notes
    assert not index.has_recurring_inputs


@pytest.mark.parametrize("step", [timedelta(hours=1), timedelta(days=1)])
def test_a_clock_whose_dates_show_the_other_order_does_not_order_the_rows(step):
    starts = (datetime(2016, month, 5) for month in (10, 11))
    moments = [start + step * at for start in starts for at in range(timedelta(days=6) // step)]
    body = "\n".join(["time,load", *(f"{moment:%m.%d.%Y %H:%M},1" for moment in moments)])
    table = read_table(Path("north.csv"), Reading(), body.encode())
    remarks = Remarks()
    assert np.isnan(RowClocks(None, ["load"]).read_times(table, [0], remarks)).all()
    assert "expected --date-order month-first" in remarks.sentences()[0]
    with pytest.raises(DataFileInvalid, match="regular only with the month first"):
        RowClocks(Columns(Date("time", ["weekday"], day_first=True)), ["load"]).check_input(table, [0], remarks)
    times = RowClocks(Columns(Date("time", ["weekday"], day_first=False)), ["load"]).read_times(table, [0], remarks)
    assert (np.diff(times) > 0).all()
