"""One file for each client: arrays and tables."""

import numpy as np
import pytest

from edgetrain.datasets.arrays.client_files import HoldOut, NpzSource
from edgetrain.errors import DataFileInvalid, UsageError
from edgetrain.tasks.builtin.digits import Digits
from tests.helpers.fakes.tables import table_source


class Beats(Digits):
    """A task with three numbers and two named classes."""

    name = "beats"
    x = Digits.x.model_copy(update={"shape": (3,)})
    x_range = None
    labels = ("calm", "7")


BEATS = Beats()
DIGITS = Digits()
ALL = HoldOut(share=0)


def arrays(count=20, seed=0):
    rng = np.random.default_rng(seed)
    return rng.random((count, 8, 8, 1), np.float32), rng.integers(0, 10, count)


# --- .npz


def test_a_share_of_each_client_is_held_out(tmp_path):
    x, y = arrays()
    np.savez(tmp_path / "b.npz", x=x, y=y)
    np.savez_compressed(tmp_path / "a.npz", x=x[:1].reshape(1, 64), y=y[:1])
    source = NpzSource(DIGITS, tmp_path, HoldOut(share=0.25, seed=3))
    alone, trained, held_out = source
    assert [(p.client, p.held_out, len(p.y)) for p in (alone, trained, held_out)] == [
        ("a", False, 1),
        ("b", False, 15),
        ("b", True, 5),
    ]
    assert alone.x.shape == (1, 8, 8, 1)
    together = np.concatenate([trained.x, held_out.x])
    assert sorted(row.tobytes() for row in together) == sorted(row.tobytes() for row in x)
    for again, first in zip(source, (alone, trained, held_out), strict=True):
        np.testing.assert_array_equal(again.x, first.x)


def test_a_client_without_examples_is_left_out(tmp_path):
    np.savez(tmp_path / "a.npz", X=X, y=Y)
    np.savez(tmp_path / "b.npz", X=X[:0], y=Y[:0])
    source = NpzSource(DIGITS, tmp_path, ALL)
    assert [(part.client, len(part.y)) for part in source] == [("a", 20)]
    assert source.notes == ["Skipped, because they have no examples: b.npz"]


def test_another_seed_holds_out_others(tmp_path):
    rows = [HoldOut(0.5, seed).rows("a", 40) for seed in (0, 1)]
    assert rows[0].sum() == rows[1].sum() == 20
    assert (rows[0] != rows[1]).any()


@pytest.mark.parametrize(
    ("share", "count", "held_out"), [(0.1, 2, 1), (0.9, 2, 1), (0.1, 1, 0), (0, 50, 0), (0.1, 50, 5)]
)
def test_how_many_are_held_out(share, count, held_out):
    assert HoldOut(share).rows("a", count).sum() == held_out


@pytest.mark.parametrize(
    ("clients", "count", "held_out"), [(3, 30, 6), (3, 400, 40), (20, 96, 10), (20, 40, 5), (3, 4, 1)]
)
def test_few_clients_hold_out_more_of_theirs(clients, count, held_out):
    assert HoldOut(0.1, together=100, clients=clients).rows("a", count).sum() == held_out


def test_own_held_out_arrays_are_kept_apart(tmp_path):
    x, y = arrays()
    np.savez(tmp_path / "a.npz", x=x[:12], y=y[:12], test_x=x[12:], test_y=y[12:])
    trained, held_out = NpzSource(DIGITS, tmp_path, HoldOut())
    np.testing.assert_array_equal(trained.x, x[:12])
    np.testing.assert_array_equal(held_out.x, x[12:])


X, Y = arrays()
NAN = X.copy()
NAN[4, 2, 3, 0] = np.nan


@pytest.mark.parametrize(
    ("content", "message"),
    [
        ({"x": X}, "has the arrays x: expected x and y"),
        ({"x": X, "y": Y, "test_x": X}, "test_x and test_y or neither"),
        ({"x": X, "y": Y[:-1]}, "20 samples in x, 19 labels in y: expected the same number"),
        ({"x": X[:, :7], "y": Y}, "sample 0 has 56 numbers: expected 64 (8 x 8 x 1)"),
        ({"x": X * 16, "y": Y}, "expected 0 to 1"),
        ({"x": NAN, "y": Y}, "sample 4: number 19 is nan: expected 0 to 1"),
        ({"x": X, "y": np.where(np.arange(20) == 6, 10, Y)}, "sample 6 has label 10: expected 0 to 9"),
        (
            {"x": np.moveaxis(X, 3, 1)[:, :, :4].repeat(2, 1), "y": Y},
            "x has the shape [20, 2, 4, 8]: expected [20, 8, 8, 1]",
        ),
        ({"x": X, "y": Y[:, None, None]}, "y is int64 [20, 1, 1]: expected one class for each sample"),
        ({"x": X, "y": np.where(np.arange(20) == 6, 1.5, Y)}, "sample 6 has label 1.5: expected a whole number"),
        ({"x": X, "y": np.eye(9)[Y % 9]}, "y has the shape [20, 9]: expected one class for each sample, or 10 columns"),
        ({"x": X, "y": np.eye(10)[Y] * 0.5}, "expected a single 1 among zeros"),
        ({"x": X.astype(str), "y": Y}, "expected numbers"),
        ({"x": X, "y": Y, "test_x": X[:0], "test_y": Y[:0]}, "test set has no samples: expected at least one"),
        ({"x": np.float32(1), "y": Y}, "no samples in x"),
        (
            {"x": np.array([{}], object), "y": Y[:1]},
            "cannot be read (it has Python objects; convert names to text with y.astype(str))",
        ),
        ({"x": X, "y": Y, "test_x": X, "test_y": Y + 10}, "test set, sample 0 has label"),
    ],
)
def test_bad_arrays(tmp_path, content, message):
    np.savez(tmp_path / "a.npz", **content)
    with pytest.raises(DataFileInvalid) as caught:
        list(NpzSource(DIGITS, tmp_path, HoldOut()))
    assert str(caught.value).startswith(str(tmp_path / "a.npz"))
    assert message in str(caught.value)


@pytest.mark.parametrize("body", [b"no archive", b"PK\x03\x04 torn", b"\x93NUMPY"])
def test_bytes_that_are_no_arrays(tmp_path, body):
    (tmp_path / "a.npz").write_bytes(body)
    with pytest.raises(DataFileInvalid, match=r"expected an \.npz with arrays x and y"):
        list(NpzSource(DIGITS, tmp_path, HoldOut()))


def test_one_array_under_the_wrong_ending(tmp_path):
    np.save(tmp_path / "a.npy", X)
    (tmp_path / "a.npy").rename(tmp_path / "a.npz")
    with pytest.raises(DataFileInvalid, match=r"expected an \.npz with arrays x and y"):
        list(NpzSource(DIGITS, tmp_path, HoldOut()))


def test_an_archive_that_was_cut(tmp_path):
    np.savez(tmp_path / "a.npz", x=X, y=Y)
    body = (tmp_path / "a.npz").read_bytes()
    (tmp_path / "a.npz").write_bytes(body[:700] + b"\0" * 64 + body[764:])
    with pytest.raises(DataFileInvalid, match=r"expected an \.npz with arrays x and y"):
        list(NpzSource(DIGITS, tmp_path, HoldOut()))


# --- .csv


def table(tmp_path, text, name="a.csv"):
    (tmp_path / name).write_text(text)
    return tmp_path


def test_a_table(tmp_path):
    table(tmp_path, "\ufeffp, label ,q,r\n1,calm,2.5,-3e2\n4,1,5,6\n\n7,7,8,9\n")
    (part,) = table_source(BEATS, tmp_path, ALL)
    assert (part.client, part.held_out) == ("a", False)
    np.testing.assert_array_equal(part.x, [[1, 2.5, -300], [4, 5, 6], [7, 8, 9]])
    np.testing.assert_array_equal(part.y, [0, 1, 1])  # "7" is the name of class 1, not a class number


def test_another_column_of_labels(tmp_path):
    table(tmp_path, "p,q,r,state\n1,2,3,calm\n4,5,6,7\n")
    trained, held_out = table_source(BEATS, tmp_path, HoldOut(0.5), "state")
    assert {int(trained.y[0]), int(held_out.y[0])} == {0, 1}


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("", "is empty: expected a client's examples"),
        (
            "p,q,r\n1,2,3\n",
            "there is no column label: expected one, or another name with --label-column; found p, q, r",
        ),
        ("p,q,label,label\n1,2,0,0\n", "a.csv: 2 columns are named label: expected only one"),
        (
            "p,q,label\n1,2,0\n",
            "2 input columns with numbers (p, q): expected 3, as examples of task beats have this many numbers",
        ),
        ("p,q,r,label\n1,2,3,0\n1,2,0\n", "line 3 has 3 cells: expected 4"),
        ("p,q,r,label\n1,2,x,0\n", "line 2: r is 'x': expected a number"),
        ("p,q,r,label\n1,,3,0\n", "line 2: q is '': expected a number"),
        ("p,q,r,label\n1,2,3,0\n1,nan,3,0\n", "line 3: q is 'nan': expected a number"),
        ("p,q,r,label\n1,2,3,excited\n", "line 2 has label 'excited': expected one of calm, 7, or 0 to 1"),
        ("p,q,r,label\n1,2,3,2\n", "line 2 has label '2': expected one of calm, 7, or 0 to 1"),
        ("p,q,r,label\n1,2,3,-1\n", "has label '-1'"),
    ],
)
def test_bad_tables(tmp_path, text, message):
    with pytest.raises(DataFileInvalid) as caught:
        list(table_source(BEATS, table(tmp_path, text), ALL))
    assert str(caught.value).startswith(str(tmp_path / "a.csv"))
    assert message in str(caught.value)


def test_a_number_out_of_range_is_named_by_line_and_column(tmp_path):
    table(tmp_path, "p,q,r,label\n1,2,3,calm\n\n1,2,1e39,calm\n")
    with pytest.raises(DataFileInvalid, match=r"a\.csv, line 4: r is '1e39': expected a number that float32 has"):
        list(table_source(BEATS, tmp_path, ALL))


def test_later_tables_are_put_into_the_order_of_the_first(tmp_path):
    table(tmp_path, "p,q,r,label\n1,2,3,calm\n")
    table(tmp_path, "label;Q;R;P\n7;2,5;3;1\n", "b.TSV")
    np.testing.assert_array_equal([part.x[0] for part in table_source(BEATS, tmp_path, ALL)], [[1, 2, 3], [1, 2.5, 3]])
    table(tmp_path, "p,q,s,label\n1,2,3,calm\n", "c.txt")
    with pytest.raises(
        DataFileInvalid, match=r"c\.txt: there is no column r: expected the columns of the first table; found p, q, s"
    ):
        list(table_source(BEATS, tmp_path, ALL))


def test_omissions_are_reported(tmp_path):
    table(tmp_path, "p,q,r,label\n", "a.csv")
    table(tmp_path, "p,q,r,label\n1,2,3,calm\n4,5,6,7\n5,7,9,Total\n", "b.csv")
    table(tmp_path, "Each\nlabel was given on the porch.\n", "README.txt")
    table(tmp_path, "{}", "notes.json")
    source = table_source(BEATS, tmp_path, ALL)
    assert [(part.client, len(part.y)) for part in source] == [("b", 2)]
    assert source.notes == [
        "Skipped, because the files of clients end in .csv or .tsv or .txt or .data or .xlsx or .xls or .xlsm or .ods "
        "or .parquet or .jsonl or .ndjson: notes.json",
        "Skipped, because they are not tables: README.txt",
        "Skipped, because they have no examples: a.csv",
        "Skipped rows with totals: b.csv, line 4",
        "Input columns: p, q, r",
    ]


def test_tables_in_a_code_page_together_with_utf8(tmp_path):
    names = "p,größe,r,label\n"
    (tmp_path / "a.csv").write_bytes(f"{names}1,2,3,calm\n".encode())
    (tmp_path / "b.csv").write_bytes(f"{names}1,2,3,calm\n".encode("cp1252"))
    one, other = table_source(BEATS, tmp_path, ALL)
    np.testing.assert_array_equal(one.x, other.x)
    with pytest.raises(DataFileInvalid, match=r"read as cp1252 because of --encoding, but it is also valid UTF-8"):
        list(table_source(BEATS, tmp_path, ALL, "größe", encoding="cp1252"))


# --- folders


def test_a_folder_without_files(tmp_path):
    with pytest.raises(DataFileInvalid, match=r"has no \*\.npz: expected one file per client"):
        NpzSource(DIGITS, tmp_path, HoldOut())


def test_any_file_name_gives_a_client(tmp_path):
    for name in ("Station 7", "Köln 2", "東京"):
        np.savez(tmp_path / f"{name}.npz", x=X, y=Y)
    source = NpzSource(DIGITS, tmp_path, ALL)
    assert [part.client for part in source] == ["Koln-2", "Station-7", "client-130016b259"]
    assert source.notes[0].endswith("use: Köln 2 is Koln-2, Station 7 is Station-7, 東京 is client-130016b259")
    np.savez(tmp_path / "Station-7.npz", x=X, y=Y)
    with pytest.raises(DataFileInvalid, match="'Station-7' and 'Station 7' would both be client Station-7: rename one"):
        NpzSource(DIGITS, tmp_path, ALL)


def test_parts_of_a_data_set_are_no_clients(tmp_path):
    for name in ("train", "Test"):
        np.savez(tmp_path / f"{name}.npz", x=X, y=Y)
    with pytest.raises(
        DataFileInvalid, match=r"Test\.npz, train\.npz are parts of one data set: expected one file per client"
    ):
        NpzSource(DIGITS, tmp_path, ALL)
    np.savez(tmp_path / "station-7.npz", x=X, y=Y)
    assert len(NpzSource(DIGITS, tmp_path, ALL)) == 6


def test_copies_of_a_file_are_left_out(tmp_path):
    rows = "p,q,r,label\n1,2,3,calm\n4,5,6,7\n7,8,9,calm\n"
    for name in ("a", "a (1)", "a - Kopie", "b_copy"):
        table(tmp_path, rows, f"{name}.csv")
    table(tmp_path, rows + "1,1,1,calm\n", "a (2).csv")
    source = table_source(BEATS, tmp_path, ALL)
    assert [(part.client, len(part.y)) for part in source] == [("a-2", 4), ("a", 3)]
    assert source.notes[0] == "Skipped, because they are copies of other files: a (1).csv, a - Kopie.csv, b_copy.csv"
    assert "Starts with the same examples as a (2).csv; if it is a copy, they are used twice: a.csv" in source.notes


def test_all_clients_in_one_more_file_are_noticed(tmp_path):
    names, *parts = "p,q,r,label\n", "1,2,3,calm\n4,5,6,7\n7,8,9,calm\n", "3,2,1,7\n"
    for name, body in zip(("a", "b", "total"), (*parts, "".join(parts)), strict=True):
        table(tmp_path, names + body, f"{name}.csv")
    source = table_source(BEATS, tmp_path, ALL)
    assert len(list(source)) == 3
    assert "Starts with the same examples as a.csv; if it is a copy, they are used twice: total.csv" in source.notes


@pytest.mark.parametrize("share", [-0.1, 1, float("nan")])
def test_a_share_that_cannot_be(tmp_path, share):
    np.savez(tmp_path / "a.npz", x=X, y=Y)
    with pytest.raises(UsageError, match="the share for the test set is"):
        NpzSource(DIGITS, tmp_path, HoldOut(share))
