"""Who the clients of a warehouse's folder are, and which columns their tables have."""

import numpy as np
import pandas as pd
import pytest
from deltalake import DeltaTable, write_deltalake

from edgetrain.common.text.remarks import Remarks
from edgetrain.datasets.from_options import open_named_data
from edgetrain.datasets.logs.opening import open_new_logs
from edgetrain.datasets.opening import FolderOptions, open_folder
from edgetrain.datasets.options import DataOptions
from edgetrain.datasets.tables.files import TableOptions
from edgetrain.datasets.tables.survey import survey_tables
from edgetrain.errors import DataFileInvalid, UsageError
from edgetrain.inputs.tables.reading import Reading
from edgetrain.tasks.builtin.digits import Digits

ROWS = pd.DataFrame(
    {
        "shop": ["north", "north", "south", "south"],
        "day": ["2024-03-01", "2024-03-02"] * 2,
        "year": [2023, 2024] * 2,
        "fee": [1.5, 2.5, 3.5, 4.5],
        "label": ["no", "yes"] * 2,
    }
)


class Fees(Digits):
    """A task with one number, which does not name its column."""

    name = "fees"
    x = Digits.x.model_copy(update={"shape": (1,)})
    x_range = None
    labels = ("no", "yes")


def read(path, *names, **options):
    tables = open_folder(path, FolderOptions(**options)).tables
    return [(client, sorted(table.names), len(table)) for client, table in tables.read(Reading(names), Remarks())]


@pytest.mark.parametrize("is_delta", [False, True])
def test_the_top_partitions_are_the_clients_unless_an_option_names_others(tmp_path, is_delta):
    if is_delta:
        write_deltalake(tmp_path, ROWS, partition_by=["shop", "day"])
    else:
        ROWS.to_parquet(tmp_path, partition_cols=["shop", "day"])
    names = sorted(ROWS)
    assert read(tmp_path, "shop") == [("shop-north", names, 2), ("shop-south", names, 2)]
    for options in ({"clients": 2}, {"owner": "me"}, {"tables": TableOptions(client_column="day")}):
        assert [table[1:] for table in read(tmp_path, **options)] == [(names, 4)]


def test_the_column_of_the_clients_is_no_input_of_a_new_task(tmp_path):
    ROWS.to_parquet(tmp_path, partition_cols=["shop", "day"])
    assert read(tmp_path)[0] == ("shop-north", ["day", "fee", "label", "year"], 2)


def test_a_deletion_changes_the_clients_and_the_hashes_of_a_delta_table(tmp_path):
    write_deltalake(tmp_path, ROWS, partition_by=["shop"])
    before = open_folder(tmp_path, FolderOptions(clients=2)).tables.hashes()
    DeltaTable(tmp_path).delete("shop = 'north'")
    assert [client for client, *_ in read(tmp_path)] == ["shop-south"]
    assert open_folder(tmp_path, FolderOptions(clients=2)).tables.hashes() != before


@pytest.mark.parametrize("columns", [["day"], ["year", "shop"]])
def test_dates_are_no_clients(tmp_path, columns):
    ROWS.to_parquet(tmp_path, partition_cols=columns)
    with pytest.raises(UsageError, match="is one table, whose parts are no clients: expected --client-column"):
        open_named_data(DataOptions(csv=tmp_path))


def test_labels_are_no_clients(tmp_path):
    ROWS[["fee", "label"]].to_parquet(tmp_path, partition_cols=["label"])
    with pytest.raises(DataFileInvalid, match="is divided by its label, label, so its folders are no clients"):
        open_folder(tmp_path).source(Fees())


def test_files_with_names_of_their_own_get_the_columns_of_their_folders_and_are_no_copies(tmp_path):
    for name in ("north/plan=a/anna.csv", "north/plan=copy/bob.csv"):
        (tmp_path / name).parent.mkdir(parents=True)
        (tmp_path / name).write_text("fee,label\n1,no\n")
    assert read(tmp_path) == [("north", ["fee", "label", "plan"], 1)] * 2


def test_a_partition_that_is_a_test_set_is_not_trained_on(tmp_path):
    ROWS.assign(split=["train"] * 3 + ["test"]).to_parquet(tmp_path, partition_cols=["split"])
    with pytest.raises(DataFileInvalid, match="split=test/ looks like a test set"):
        read(tmp_path, owner="me")


def test_a_task_without_columns_takes_those_in_the_files_and_an_owner_knows_each_row_s_part(tmp_path):
    ROWS[["year", "fee", "label"]].to_parquet(tmp_path, partition_cols=["year"])
    parts = [*open_folder(tmp_path, FolderOptions(owner="me")).source(Fees())]
    fees = np.concatenate([part.x[:] for part in parts])[:, 0].tolist()
    folders = [file.parent.name for part in parts for file in part.files]
    assert dict(zip(fees, folders, strict=True)) == {
        1.5: "year=2023",
        2.5: "year=2024",
        3.5: "year=2023",
        4.5: "year=2024",
    }


def test_lists_that_give_no_columns_are_left_out_for_that_reason(tmp_path):
    visits = [[*range(count)] for count in range(40)]
    rows = pd.DataFrame({"fee": np.linspace(1, 2, 40) ** 2, "visits": visits, "label": ["no", "yes"] * 20})
    rows.to_parquet(tmp_path / "north.parquet")
    assert "lists that differ in length" in survey_tables(open_folder(tmp_path).tables).left_out["visits"]


def test_the_partitions_of_a_log_are_clients_and_not_sensors(tmp_path):
    times = pd.date_range("2024-01-31", periods=48, freq="h")
    log = pd.DataFrame({"time": times, "month": times.strftime("%Y-%m"), "load": np.sin(np.arange(48))})
    rows = pd.concat([log.assign(machine=name) for name in "ab"], ignore_index=True)
    rows.to_parquet(tmp_path, partition_cols=["machine", "month"], index=False)
    options = FolderOptions(tables=TableOptions(label_column="load"), input_options={"ahead": "1h"})
    logs = open_new_logs(open_folder(tmp_path, options)).read(Reading(), Remarks())
    assert [(client, len(table)) for client, table in logs] == [("machine-a", 48), ("machine-b", 48)]
