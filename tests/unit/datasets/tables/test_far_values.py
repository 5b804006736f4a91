"""The note on a few cells that make up nearly all of a column's deviation."""

import numpy as np
import pytest

from edgetrain.datasets.proposals import task_source
from edgetrain.datasets.tables.survey import survey_tables
from tests.helpers.fakes.tables import tables_in

ORDINARY = np.random.default_rng(0).normal(20, 4, 180).round(2).tolist()


def survey(folder, cells, *, labels=None, files=3, has_trees=False):
    """Survey a column whose cells are divided among some files."""
    labels = labels or ["ab"[at % 2] for at in range(len(cells))]
    for number, rows in enumerate(np.array_split(np.arange(len(cells)), files)):
        lines = [f"{cells[at]},{labels[at]}\n" for at in rows]
        (folder / f"client-{number}.csv").write_text("size,label\n" + "".join(lines))
    return survey_tables(tables_in(folder), has_trees=has_trees)


@pytest.mark.parametrize(
    ("files", "place"), [(1, "client-0.csv, line 72"), (3, "client-1.csv, line 12"), (90, "client-35.csv, line 2")]
)
@pytest.mark.parametrize("far", ["1e12", "-9999"])
def test_the_cell_is_named_with_both_deviations_and_stays_out_of_the_task(tmp_path, far, files, place):
    cells = [*ORDINARY[:70], far, *ORDINARY[71:]]
    found = survey(tmp_path, cells, files=files)
    (note,) = found.far_values
    usual = np.std(np.delete(ORDINARY, 70))
    inflated = np.std(np.array(cells, float))
    assert (
        f"{place}: size is '{far}'. This value raises the column's deviation from {usual:.3g} to {inflated:.3g}" in note
    )
    assert "Correct or empty such a cell" in note
    assert far not in task_source(found)


def test_a_few_at_both_ends_are_named_and_no_ordinary_one(tmp_path):
    (note,) = survey(tmp_path, ["1e12", *ORDINARY, "-1e6", "", "1e6"]).far_values
    assert (note.count("size is"), "These values raise" in note) == (3, True)


def test_numbers_with_a_unit_and_labels_are_examined_too(tmp_path):
    cells = [f"{value} kg" for value in (*ORDINARY, 99999999)]
    of_input, of_label = survey(tmp_path, cells, labels=[1e9, *ORDINARY]).far_values
    assert "size is '99999999 kg'" in of_input
    assert "line 2: label is" in of_label


@pytest.mark.parametrize(
    "cells",
    [
        ORDINARY,
        np.random.default_rng(0).lognormal(0, 2, 2000).tolist(),
        [0] * 900 + [0.01, 0.86, 0.87, 0.87],
        [*ORDINARY, *np.add(ORDINARY[:30], 1e6)],
        [1.5, 2.5, 1e6],
    ],
    ids=["ordinary", "skewed", "sparse", "two groups", "too few"],
)
def test_other_columns_get_no_note(tmp_path, cells):
    assert survey(tmp_path, cells).far_values == ()


def test_trees_need_no_scale(tmp_path):
    assert survey(tmp_path, [*ORDINARY, "1e12"], has_trees=True).far_values == ()
