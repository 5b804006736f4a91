"""The worst examples' inputs, as their user wrote them."""

import io

import numpy as np
import pytest
from PIL import Image

from edgetrain.contracts import DataIndex
from edgetrain.contracts.assessment import Assessment, WorstExample
from edgetrain.inputs.tables.reading import Reading, read_table
from edgetrain.server.reports.assessment import worst_examples
from edgetrain.server.reports.image_files import describe_input
from edgetrain.tables import Category, Columns, Date, Number
from tests.helpers.fakes.programs import SPEC


def describe(example, table_columns=None, **preprocessing):
    return describe_input(
        example,
        DataIndex.without_data("toy"),
        SPEC.model_copy(update={"preprocessing": preprocessing}).with_input(columns=table_columns),
    )


@pytest.mark.parametrize(
    ("column", "cell", "shown"),
    [
        (Number("it", 5, unit="kg"), "71.3 kg", None),
        (Number("it", 5, unit="$"), "$1250000", None),
        (Number("it", 5, decimal=","), "0,00003", None),
        (Number("it", 5, gaps=True), "", "(gap)"),
        (Category("it", ["a", "b"], gaps=True), "b", None),
        (Category("it", ["a", "b"]), "c", "(another value)"),
        (Date("it", ["hour", "year"]), "2031-12-31 23:59:59", None),
        (Date("it", ["season", "year"]), "2024-02-29", None),
        (Date("it", ["hour", "weekday"]), "2024-03-05 00:00", "Tuesday 00:00"),
        (Date("it", ["season"]), "2024-03-05", "about 05 March"),
    ],
)
def test_a_cell_comes_back_from_its_encoding(tmp_path, column, cell, shown):
    (tmp_path / "rows.csv").write_text(f"first;it;last\n1;{cell};2\n")
    columns = Columns(Number("first", 0, gaps=True), column, Number("last"))
    (example,) = columns.encode(read_table(tmp_path / "rows.csv", Reading()))
    assert describe(example, table_columns=columns.to_json()) == {"first": "1", "it": shown or cell, "last": "2"}


def test_grey_images_text_and_numbers():
    image = Image.open(io.BytesIO(describe(np.eye(8, dtype="f4")[..., None] / 2)))
    assert np.array_equal(image.convert("L"), 255 * np.eye(8))
    assert describe(np.float32([1, 0, 2]), characters="abd") == {"text": "bad"}
    assert describe(np.arange(15, dtype="f4"))["numbers"].endswith("10, 11, and 3 more")


def test_an_example_has_its_client_and_markup_stays_text():
    found = Assessment(metric="accuracy", examples=2, worst=(WorstExample(row=1, truth="a", answer="b"),))
    page = worst_examples(found, {1: {"<i>": "<b>"}}, ["ada", "bo"])
    assert '&lt;i&gt;</th></tr></thead><tbody><tr><th scope="row">bo</th>' in page
    assert "<td>&lt;b&gt;</td>" in page
