"""Tables with numbers or several labels as targets, instead of a class."""

import numpy as np
import pytest

from edgetrain.datasets.arrays.client_files import HoldOut
from edgetrain.errors import DataFileInvalid, UsageError
from edgetrain.tasks.files.starter import OwnTask
from tests.helpers.fakes.tables import table_source

ALL = HoldOut(share=0)


class Prices(OwnTask):
    """A flat's price, predicted from two numbers."""

    name = "prices"
    x = OwnTask.x.model_copy(update={"shape": (2,)})
    labels = ("price",)
    loss = "mse"


class Mail(Prices):
    """Two independent labels."""

    name = "mail"
    labels = ("urgent", "billing")
    kind = "multilabel"
    loss = "binary_crossentropy"


def read(tmp_path, text, task, column=None):
    (tmp_path / "a.csv").write_text(text)
    source = table_source(task, tmp_path, ALL, column)
    (part,) = source
    return part, source.notes


@pytest.mark.parametrize(
    "text",
    [
        "area,rooms,price\n50,2,1200.5\n80,3,1900\n",
        "price;area;rooms\n1200,5;50;2\n1900;80;3\n",
        "flat,area,rooms,Price\na,50,2,1200.5\nb,80,3,1900\nTotal,130,5,3100.5\n",
        "area,rooms,price\nm²,,EUR\n50,2,1200.5\n80,3,1900\n",
    ],
    ids=["plain", "German", "with names and a total", "with units"],
)
def test_a_number_that_is_learned(tmp_path, text):
    part, _ = read(tmp_path, text, Prices())
    np.testing.assert_array_equal(part.x, [[50, 2], [80, 3]])
    np.testing.assert_array_equal(part.y, [[1200.5], [1900]])
    assert part.y.dtype == np.float32


def test_a_person_called_max_is_no_total(tmp_path):
    rows = (
        "owner,area,rooms,price\nMax,50,2,1200\nAnna,80,3,1900\nMin,20,1,700\nPaul,30,1,800\nMean,45,1.75,1150\n"
        "Max,80,3,1900\n"
    )
    part, notes = read(tmp_path, rows, Prices())
    assert part.y.ravel().tolist() == [1200, 1900, 700, 800]
    assert "Skipped rows with totals: a.csv, lines 6-7" in notes


def test_a_row_without_a_label_is_left_out_and_named(tmp_path):
    part, notes = read(tmp_path, "area,rooms,price\n50,2,\n80,3,1\n60,2,NA\n", Prices())
    assert part.y.tolist() == [[1]]
    assert "Skipped rows without a label: a.csv, lines 2, 4" in notes


def test_a_single_number_may_have_another_column(tmp_path):
    part, notes = read(tmp_path, "area,rooms,rent\n50,2,1200.5\n80,3,1900\n", Prices(), "rent")
    np.testing.assert_array_equal(part.y, [[1200.5], [1900]])
    assert any("area, rooms" in note for note in notes)


def test_several_labels(tmp_path):
    part, _ = read(tmp_path, "billing,a,urgent,b\n1,5,0,6\ntrue,7,TRUE,8\n", Mail())
    np.testing.assert_array_equal(part.x, [[5, 6], [7, 8]])
    np.testing.assert_array_equal(part.y, [[0, 1], [1, 1]])


@pytest.mark.parametrize(
    ("text", "task", "message"),
    [
        (
            "area,rooms,cost\n50,2,1\n",
            Prices,
            "there is no column price: expected one, or another name with --label-column",
        ),
        ("area,rooms,price\n50,2,cheap\n80,3,1\n", Prices, "line 2: price is 'cheap': expected a number"),
        ("area,price\n50,2\n", Prices, "1 input columns with numbers (area): expected 2"),
        ("a,b,urgent\n1,2,0\n", Mail, "there is no column billing: expected one for each label; found a, b, urgent"),
        ("a,b,urgent,billing\n1,2,0,2\n", Mail, "sample 0: billing is 2: expected 0 or 1"),
        ("a,b,urgent,billing\n1,2,0,maybe\n", Mail, "line 2: billing is 'maybe': expected a number"),
    ],
)
def test_what_cannot_be_learned_is_refused(tmp_path, text, task, message):
    with pytest.raises(DataFileInvalid) as caught:
        read(tmp_path, text, task())
    assert message in str(caught.value)


def test_several_columns_have_their_own_names(tmp_path):
    with pytest.raises(
        UsageError, match="task mail predicts 2 columns, urgent, billing: expected --label-column with all of them"
    ):
        read(tmp_path, "a\n", Mail(), "urgent")
