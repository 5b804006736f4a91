"""`predict` and a device answer the rows of a warehouse's folder, and nested rows, as those of a plain table."""

import numpy as np
import pandas as pd
import pytest
from deltalake import DeltaTable, write_deltalake

import edgetrain
from edgetrain.clients.device.folders import Files
from edgetrain.inputs.tables.columns import Category, Columns, Number
from edgetrain.models.inference.predictor import Predictor
from tests.helpers.entrances import ask_device
from tests.helpers.fakes.predictors import spec_for, use_matrices, write_pumps, write_version

ROWS = pd.DataFrame({"Heat": [1.0, 2.0, 3.0], "Line": ["A", "A", "B"], "Age": [5.0, 6.0, 7.0]})


@pytest.fixture
def model(monkeypatch, tmp_path):
    use_matrices(monkeypatch)
    return write_pumps(tmp_path / "model")


def answer_on_a_device(model, source):
    lines, messages = ask_device(Predictor(model), source)
    assert not messages
    return [[*line["values"].values()] for line in lines]


@pytest.mark.parametrize("name", ["part-00000.csv", "part-00000.parquet", "20240301_101500_00042_abcde_0f2a"])
def test_each_answer_names_its_part(model, tmp_path, name):
    files = [tmp_path / f"in/Line={line}/{name}" for line in "AB"]
    for file, (_, rows) in zip(files, ROWS.groupby("Line"), strict=True):
        file.parent.mkdir(parents=True)
        (pd.DataFrame.to_csv if name.endswith("csv") else pd.DataFrame.to_parquet)(
            rows[["Heat", "Age"]], file, index=False
        )
    (tmp_path / "in/_SUCCESS").touch()
    expected = edgetrain.predict(model, ROWS).values
    answers = edgetrain.predict(model, tmp_path / "in")
    np.testing.assert_array_equal(answers.values, expected)
    assert [*answers.files] == [str(files[at]) for at in (0, 0, 1)]
    assert (answers.lines - name.endswith("csv")).tolist() == [1, 2, 1]
    np.testing.assert_allclose(answer_on_a_device(model, Files(tmp_path / "in", is_watched=False)), expected)


def test_a_part_may_be_empty_or_lack_a_later_column(model, tmp_path):
    (folder := tmp_path / "in").mkdir()
    for number, rows in enumerate([ROWS[:1].drop(columns="Age"), ROWS[:0], ROWS[1:]]):
        rows.to_parquet(folder / f"part-{number}.parquet", index=False)
    expected = edgetrain.predict(model, ROWS.assign(Age=[None, 6.0, 7.0])).values
    np.testing.assert_array_equal(edgetrain.predict(model, folder).values, expected)


def test_deleted_rows_get_no_answer(model, tmp_path):
    write_deltalake(table := tmp_path / "in/pumps", ROWS)
    DeltaTable(table).delete('"Heat" = 2')
    expected = edgetrain.predict(model, ROWS.iloc[[0, 2]]).values
    for folder in (table, table.parent):
        np.testing.assert_array_equal(edgetrain.predict(model, folder).values, expected)
        np.testing.assert_allclose(answer_on_a_device(model, Files(folder, is_watched=False)), expected)


def test_nested_rows_have_the_same_columns_by_every_entrance(monkeypatch, tmp_path):
    use_matrices(monkeypatch)
    columns = Columns(Number("contract.fee", 9.0), Number("usage.0"), Number("usage.1"), Category("tags", ["a;b"]))
    spec = spec_for((4,), ("fee", "first", "second", "tags"), "regression", table_columns=columns.to_json())
    model = write_version(tmp_path / "model", spec, np.eye(4))
    rows = [
        {"contract": {"fee": 1.5}, "usage": [2, 3], "tags": ["a", "b"]},
        {"contract": None, "usage": [4, 5], "tags": ["c"]},
    ]
    pd.DataFrame(rows).to_parquet(file := tmp_path / "rows.parquet")
    expected = [[1.5, 2, 3, 1], [9, 4, 5, 0]]
    for data in (rows, pd.DataFrame(rows), file, pd.read_parquet(file)):
        assert edgetrain.predict(model, data).values.tolist() == expected
    assert edgetrain.predict(model, rows[0]).values.tolist() == expected[:1]
