"""Which columns have categories, and how many they may have."""

import pandas as pd
import pytest

from edgetrain import DataOptions
from edgetrain.datasets.tables.frames import convert_to_table
from edgetrain.errors import DataFileInvalid
from edgetrain.importing.tasks.proposals import open_or_generate_task
from edgetrain.tables import Category, Columns, Number
from edgetrain.tasks.base import columns_of


@pytest.fixture(autouse=True)
def _own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def generate(columns, **options):
    pd.DataFrame(columns).to_csv("rows.csv", index=False)
    with open_or_generate_task("rows", DataOptions(csv="rows.csv", clients=2, **options), model="trees") as task:
        return task


def list_towns(count, rows):
    return [f"town{at % count}" for at in range(rows)]


def test_minus_zero_is_neither_a_code_nor_another_class():
    task = generate({"tilt": [-0.0, 0.1, 0.0, -0.1] * 6, "label": [-0.0, 1.0, -0.0] * 7 + [0.0] * 3})
    assert isinstance(columns_of(task).columns[0], Number)
    assert task.labels == ("0", "1")


@pytest.mark.parametrize(("values", "places"), [(["off", "0"], [1, 1]), (["1", "-0", "0"], [1, 2])])
def test_minus_zero_is_the_category_0_unless_an_earlier_task_has_both(values, places):
    table = convert_to_table("rows", pd.DataFrame({"tilt": ["-0.0", "0.0"]}))
    assert Columns(Category("tilt", values)).encode(table).argmax(1).tolist() == places


@pytest.mark.parametrize(("room", "names"), [(2**29, ("town", "region")), (2 * 3000 * 400, ("region",))])
def test_trees_take_hundreds_of_categories_if_they_fit_into_memory(room, names, monkeypatch):
    monkeypatch.setattr("edgetrain.inputs.tables.survey.MAX_TEXT_INPUTS", room)
    task = generate({"town": list_towns(300, 3000), "region": list_towns(150, 3000), "label": [0, 1] * 1500})
    assert columns_of(task).names == names


def test_a_kept_column_with_too_many_categories_is_refused_with_the_limit():
    with pytest.raises(DataFileInvalid, match="--keep-column town has too many categories: expected at most 1,000"):
        generate({"town": list_towns(1_001, 1_002), "label": [0, 1] * 501}, keep_column="town")


@pytest.mark.parametrize("first_rows", [4_000, 12_000])
def test_spellings_do_not_hide_that_a_column_has_too_many_categories(first_rows):
    """Otherwise the task would know only the first ones, and call the others of its own table new."""
    spellings = [f"{word}{at}" for at in range(600) for word in ("job", "Job")]
    jobs = [spellings[at % len(spellings)] for at in range(first_rows)] + [f"other{at}" for at in range(600)]
    sizes = [at * 7 % 13 + 0.5 for at in range(len(jobs))]
    task = generate({"job": jobs, "size": sizes, "label": [int(size > 6) for size in sizes]})
    assert [*columns_of(task).names] == ["size"]
