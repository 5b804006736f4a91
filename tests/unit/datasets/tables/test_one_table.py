"""One table for all clients, rows that are left out, and test sets of series."""

import numpy as np
import pytest

from edgetrain.contracts import TensorSpec
from edgetrain.datasets.arrays.client_files import NpzSource
from edgetrain.datasets.holdout.train_test_split import HoldOut
from edgetrain.errors import DataFileInvalid, UsageError
from tests.helpers.fakes.tables import table_source
from tests.helpers.fakes.tasks import edited

ONE = TensorSpec(name="x", shape=(1,))
CLASSES = edited(("no", "yes"), x=ONE)
PRICES = edited(("price",), x=TensorSpec(name="x", shape=(2,)), loss="mse")
ALL = HoldOut(0)


def source_of(tmp_path, text, task=CLASSES, hold_out=ALL, label=None, **options):
    (tmp_path / "all.csv").write_text(text)
    return table_source(task, tmp_path / "all.csv", hold_out, label, **options)


def numbers(parts):
    return {(part.client, part.held_out): part.x[:, 0].tolist() for part in parts}


def test_a_column_names_the_clients(tmp_path):
    text = "ward,a,b,label\n007,1.5,0,no\nSt. Anna,2.5,0,yes\n,3.5,0,no\n007 ,4.5,0,yes\n"
    source = source_of(tmp_path, text, client_column="Ward", ignored=("b",))
    assert numbers(source) == {("007", False): [1.5, 4.5], ("St-Anna", False): [2.5]}
    assert source.notes == [
        "Skipped rows without a client: all.csv, line 4",
        "Skipped the column b, which the task does not use: all.csv",
        "Input columns: a",
        "Client ids, which reports and `data erase` use: St. Anna is St-Anna",
    ]


def test_rows_are_divided_evenly_and_a_series_in_stretches(tmp_path):
    text = "a,label\n" + "".join(f"{at}.5,{at % 2}\n" for at in range(30))
    parts = numbers(source_of(tmp_path, text, clients=3))
    assert [len(rows) for rows in parts.values()] == [10] * 3
    assert sorted(value for rows in parts.values() for value in rows) == [at + 0.5 for at in range(30)]
    series = numbers(source_of(tmp_path, text, hold_out=HoldOut(0.2, last=True), clients=3))
    assert [series[f"client-00{number}", True] for number in range(3)] == [[8.5, 9.5], [18.5, 19.5], [28.5, 29.5]]


@pytest.mark.parametrize("option", ["client_column", "ignored", "kept"])
def test_a_column_that_the_user_names_has_to_exist(tmp_path, option):
    with pytest.raises(DataFileInvalid, match=r"there is no column b: expected one for --\w+-column; found a, label"):
        [*source_of(tmp_path, "a,label\n1,no\n", **{option: "b" if option == "client_column" else ("b",)})]


def test_the_labels_cannot_be_ignored(tmp_path):
    with pytest.raises(UsageError, match="uses the column Label"):
        source_of(tmp_path, "a,label\n1,no\n", ignored=("Label",))


@pytest.mark.parametrize(
    ("text", "options"),
    [("1.5,no\n2.5,yes\n", {}), ("1.5,0\n2.5,1\n", {}), ("Title\n1.5,0\n2.5,1\n", {"header": False})],
)
def test_a_file_without_a_header_loses_no_row(tmp_path, text, options):
    (part,) = source_of(tmp_path, text, label="2", **options)
    assert (part.x.tolist(), part.y.tolist()) == ([[1.5], [2.5]], [0, 1])


def test_a_column_has_the_weights(tmp_path):
    source = source_of(tmp_path, "a,sample_weight,label\n1.5,2,no\n2.5,0,yes\n")
    assert source.fit(CLASSES).weighted
    assert [part.sample_weight.tolist() for part in source] == [[2, 0]]
    with pytest.raises(DataFileInvalid, match="line 2: sample_weight is '-1': expected a number from 0"):
        source_of(tmp_path, "a,sample_weight,label\n1.5,-1,no\n")


HOUSES = "state,a,b,price\naverage,1.5,2,30\npoor,2.5,4,10\naverage,5,9,20\n"


@pytest.mark.parametrize(
    ("more", "rows", "lines"),
    [
        ("average,1,1,1\nMedia,2,7,3\nSTD,3,3,9\ngood,4,1,1\n", 7, None),
        ("average,3,5,20\n", 4, None),
        ("Total,9,15,60\nMean,3,5,20\n", 3, "lines 5-6"),
        ("Sum,9,15,60\ngood,1,2,3\ngood,2,2,2\nSum,3,4,5\n", 5, "lines 5, 8"),
    ],
)
def test_only_their_numbers_make_rows_totals(tmp_path, more, rows, lines):
    source = source_of(tmp_path, HOUSES + more, PRICES)
    assert [len(part.y) for part in source] == [rows]
    assert [note for note in source.notes if "totals" in note] == (
        [f"Skipped rows with totals: all.csv, {lines}"] if lines else []
    )


def test_a_last_row_that_may_be_a_total_is_asked_about(tmp_path):
    with pytest.raises(
        DataFileInvalid, match="line 5 may be a total, by its word: expected --totals skip, or --totals keep"
    ):
        source_of(tmp_path, HOUSES + "Total,1,2,3\n", PRICES)
    for choice, rows in (("skip", 3), ("keep", 4)):
        assert [len(part.y) for part in source_of(tmp_path, HOUSES + "Total,1,2,3\n", PRICES, totals=choice)] == [rows]


def test_every_line_that_is_left_out_is_named(tmp_path):
    source = source_of(tmp_path, "Export\na,label\nmm,\n1.5,no\n# pause\na,label\n" + "2.5,\n3.5,yes\n" * 30)
    assert [len(part.y) for part in source] == [31]
    assert source.notes == [
        "Skipped lines above the table: all.csv, line 1",
        "Skipped lines that describe the columns: all.csv, line 3",
        "Skipped lines with only a remark: all.csv, line 5",
        "Skipped lines that repeat the names: all.csv, line 6",
        f"Skipped rows without a label: all.csv, lines {', '.join(map(str, range(7, 67, 2)))}",
        "Input columns: a",
        "Classes with only one example, which may be typos: 'no'",
    ]


@pytest.mark.parametrize(("stride", "is_last"), [(1, False), (5, False), (20, False), (1, True)])
def test_overlapping_windows_are_tested_on_the_last_ones(tmp_path, stride, is_last):
    x = np.lib.stride_tricks.sliding_window_view(np.random.default_rng(0).random(600), 20)[::stride]
    np.savez(tmp_path / "a.npz", x=x, y=np.arange(len(x)) % 2, ids=np.arange(len(x)))
    source = NpzSource(edited(("no", "yes"), x=TensorSpec(name="x", shape=(20,))), tmp_path, HoldOut(last=is_last))
    _, test = source
    assert source.notes[0] == "Skipped the array ids: a.npz"
    assert np.allclose(test.x, x[-len(test.y) :]) == (test.sources is not None) == (stride < 20)
    assert not source.caveats


def test_whole_numbers_that_float32_would_round_are_refused(tmp_path):
    np.savez(tmp_path / "a.npz", x=[[2**25], [2**24 + 1]], y=[0, 1])
    with pytest.raises(DataFileInvalid, match="sample 1 has 16777217, which float32 would round"):
        [*NpzSource(CLASSES, tmp_path, ALL)]
