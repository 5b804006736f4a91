"""Propose tasks for tables without a description."""

import csv

import numpy as np
import pytest

from edgetrain.datasets.client_files import CsvSource, HoldOut
from edgetrain.datasets.proposals import task_source
from edgetrain.datasets.tables.survey import Spread, survey_tables
from edgetrain.errors import DataFileInvalid
from edgetrain.tasks import model_file
from edgetrain.tasks.model_shapes import ModelShapes
from edgetrain.tasks.registry import get_task

SIZES = [[1.5, 20.0], [2.5, 40.0], [3.5, 30.0], [4.5, 70.0]]


@pytest.fixture
def folder(tmp_path):
    """Return a function that writes clients' tables, given their column names and rows."""

    def write(names, *clients, separator=","):
        place = tmp_path / "tables"
        place.mkdir(exist_ok=True)
        for number, rows in enumerate(clients):
            with (place / f"client-{number}.csv").open("w", newline="") as opened:
                csv.writer(opened, delimiter=separator).writerows([names, *rows])
        return place

    return write


def _rows(labels, numbers=SIZES):
    return [[*numbers[at % len(numbers)], label] for at, label in enumerate(labels)]


def test_mean_and_variance_cover_all_clients():
    rng, spread = np.random.default_rng(1), Spread()
    clients = [rng.normal(1e6, 3.0, (size, 2)) for size in (1, 50, 7)]
    for numbers in clients:
        spread.add(numbers)
    together = np.concatenate(clients)
    assert np.allclose(spread.mean, together.mean(axis=0), rtol=1e-12)
    assert np.allclose(spread.variance, together.var(axis=0), rtol=1e-6)


def test_a_column_of_equal_numbers_is_not_blown_up():
    spread = Spread()
    spread.add(np.full((1000, 2), 0.1) * [1, 123456.789])
    spread.add(np.full((7, 2), 0.1) * [1, 123456.789])
    assert spread.variance == (1.0, 1.0)


def test_means_have_the_digits_that_count(folder):
    rows = [[1013250.25 + at % 2, at / 1e6, "ab"[at % 2]] for at in (0, 1, 2, 5)]
    assert "means = [1013250.75, 2e-06]" in task_source(survey_tables(folder(["pressure", "rest", "kind"], rows)))


@pytest.mark.parametrize(
    ("labels", "options", "found"),
    [
        (["b", "a", "B", "a"], {}, (("a", "b"), "it has words")),
        (["none", "a", "a", "none"], {}, (("a", "none"), "it has words")),
        ([10, 9, 9, 10], {}, (("9", "10"), "it has 2 different whole numbers, at most 20")),
        (["1.0", "0.0", "1.0", "0.0"], {}, (("0", "1"), "it has 2 different whole numbers, at most 20")),
        (range(21), {}, ((), "it has 21 different whole numbers, more than 20")),
        (range(21), {"learned": "classes"}, (tuple(map(str, range(21))), "--learn classes")),
        ([10, 9, 9, 10], {"learned": "numbers"}, ((), "--learn numbers")),
        ([0.5, 1, 2, 1], {}, ((), "it has fractions")),
    ],
)
def test_labels_are_classes_or_numbers_by_one_rule(folder, labels, options, found):
    survey = survey_tables(folder(["length", "width", "kind"], _rows(labels)), "kind", **options)
    assert (survey.classes, survey.why) == found
    assert survey.columns == ("length", "width")


@pytest.mark.parametrize(
    ("names", "rows", "found"),
    [
        (["a", "Target", "c"], [[1, 2, 3], [2, 1, 4]], "Target"),
        (["a", "kind", "c"], [[1, "x", 3], [2, "x", 4], [5, "y", 4], [5, "y", 4]], "kind"),
        (["who", "kind", "c"], [["Ann", "x", 3], ["Bob", "x", 4], ["Cy", "y", 4], ["Di", "y", 4]], "kind"),
        (["a", "b", "price"], [[1, 2, 3], [2, 1, 4]], "price"),
    ],
)
def test_the_column_that_is_learned(folder, names, rows, found):
    assert survey_tables(folder(names, rows, separator=";")).label == found


def test_what_is_not_measured_is_left_out(folder):
    rows = [[at, "2024-01-01", 20240101, at % 3 + 0.5, "note", "ab"[at % 2]] for at in range(6)]
    found = survey_tables(folder(["", "day", "date", "size", "note", "kind"], rows, rows[:3]), "kind")
    assert found.columns == ("size",)
    assert found.inputs.count == 9


@pytest.mark.parametrize(
    ("names", "rows", "sentence"),
    [
        (["a", "kind"], [[1, "x"], [2, "x"]], "kind has 1 class: expected 2 to 1,000, or another"),
        (["a", "kind"], [["x", "x"], ["y", "y"]], "there is no column of numbers except kind"),
        (["a", "kind"], [[1, "x"], [2, ""]], "line 3, sample 1 has label '': expected a class or a number"),
        (["a", "b"], [[1, "x"], [2, "y"]], "there is no column kind"),
    ],
)
def test_tables_from_which_nothing_can_be_learned(folder, names, rows, sentence):
    with pytest.raises(DataFileInvalid, match=sentence):
        survey_tables(folder(names, rows), "kind")


@pytest.mark.parametrize(
    ("labels", "answer", "kind"), [(["b", 'a "1"'] * 4, 2, "classification"), ([1.5, 2.5] * 4, 1, "regression")]
)
def test_the_proposed_file_is_a_task_that_reads_these_tables(folder, tmp_path, monkeypatch, labels, answer, kind):
    place = folder(["length", "width", "sort of"], _rows(labels), _rows(labels[:4]))
    file = tmp_path / "mine.py"
    file.write_text(task_source(survey_tables(place, "sort of")))
    monkeypatch.setattr(model_file, "shapes_of", lambda build, source: ModelShapes((2,), (answer,), "linear"))
    task = get_task(str(file))
    assert (task.name, task.kind) == ("mine", kind)
    parts = [*CsvSource(task, place, HoldOut())]
    assert sum(len(part.y) for part in parts) == 12
