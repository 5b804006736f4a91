"""Tags in one cell: telling them from classes, and reading them."""

import pandas as pd
import pytest

from edgetrain.datasets.tables.frames import convert_to_table
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.tables.labels import with_tags
from edgetrain.inputs.tables.tags import are_tags, count_tags, skip_new_tags

LABELS = ("rust", "leak", "bent, left")


def table_of(cells):
    return convert_to_table("parts", pd.DataFrame({"defects": cells}))


@pytest.mark.parametrize(
    "cells",
    [
        ["rust", "leak", "rust;leak"],
        ["rust;leak", "leak; rust"],
        ["a|b", "a|c", "b|c", "c"],
        ["a, b", "b", "A"],
        ["['a','b']", "['c']"],
        ['["a", "b"]', '["c", "d"]'],
        ["['a' 'b']", "[]"],
        ["[1, 5]", "[5]", "[]"],
        ["1;5", "5", "1"],
    ],
)
def test_values_that_combine_are_tags(cells):
    assert are_tags(dict.fromkeys(cells, 20))


@pytest.mark.parametrize(
    "cells",
    [
        ["Smith, John", "Smith, Anna", "Lee, John", "unknown"],
        ["Married", "Married, spouse absent", "Married, spouse present", "Divorced"],
        ["N/A", "yes/no", "yes", "no"],
        ["1,5", "5", "1", "2,5", "other"],
        ["[0, 10]", "[10, 20]", "[20, 30]"],
        ["animal|dog", "animal|cat", "animal", "plant|tree"],
        ["Seattle, Washington", "Washington, DC", "Austin, Texas", "Dallas, Texas", "abroad"],
        ["New York, New York", "abroad"],
        ["Fracture, left, closed", "Fracture, closed", "Sprain"],
    ],
)
def test_classes_may_contain_a_separator(cells):
    assert not are_tags(dict.fromkeys(cells, 20))


def test_one_slip_among_classes_makes_no_tags():
    assert not are_tags({"cat": 500, "dog": 500, "cat, dog": 2})
    assert are_tags({"cat": 500, "dog": 500, "cat, dog": 1, "dog, cat": 1})


def test_a_tag_may_contain_a_later_separator_and_is_counted_once_in_a_row():
    assert count_tags({"bent, left": 1, "rust;bent, left": 2, "Rust;rust": 4, "leak, rust": 8}) == {
        "rust": 14,
        "bent, left": 3,
        "leak": 8,
    }


def test_an_empty_cell_has_no_tag_and_a_gap_has_no_label():
    cells = ["LEAK; rust;", "", None, "NA", "bent, left", "['leak', 'bent, left']", "[]", "leak|rust", ["leak"], []]
    table, y = with_tags(table_of(cells), 0, LABELS)
    assert table.lines.tolist() == [0, 1, 2, 4, 5, 6, 7, 8, 9]
    expected = ["110", "000", "000", "001", "011", "000", "110", "010", "000"]
    assert y.tolist() == [[*map(int, row)] for row in expected]
    assert table.notes == [("Skipped rows without a label", "parts, row 3")]


def test_another_tag_is_refused_or_its_row_is_skipped():
    table = table_of(["rust", "rust;dent", "dent;hole", ""])
    with pytest.raises(DataFileInvalid, match="row 1: defects is 'rust;dent': expected tags among rust, leak"):
        with_tags(table, 0, LABELS)
    kept, skipped = skip_new_tags(table, 0, LABELS)
    assert (kept.lines.tolist(), skipped) == ([0, 3], {"dent": 2})
