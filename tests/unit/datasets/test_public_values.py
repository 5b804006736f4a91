"""Public bounds, categories, classes and test sets: the options of an import for private runs."""

import secrets

import numpy as np
import pytest
from PIL import Image

from edgetrain.datasets.from_options import open_named_tables
from edgetrain.datasets.options import DataOptions
from edgetrain.datasets.public_values import parse_public_values
from edgetrain.datasets.sources import NO_CLIENT, ClientPart
from edgetrain.datasets.tables.public_columns import Bounds, describe_tables, with_statistics
from edgetrain.errors import DataFileInvalid, UsageError
from edgetrain.federated.privacy.origins import PUBLIC_CLASSES
from edgetrain.importing.tasks.proposals import open_or_generate_task
from edgetrain.tasks.registry import get_task


@pytest.fixture
def people(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "people").mkdir()
    for name in "ab":
        (tmp_path / "people" / f"{name}.csv").write_text("Income,job,note,label\n10,baker,x,no\n30,nurse,y,yes\n")
    return tmp_path / "people"


def described(people, **given):
    options = DataOptions(csv=people, **given)
    public = parse_public_values(options)
    return describe_tables(open_named_tables(options), public), public


@pytest.mark.parametrize(
    ("given", "expected"),
    [
        ("a=-5:7.5", Bounds(-5, 7.5)),
        (" a = -5 .. 7.5 ", Bounds(-5, 7.5)),
        ({"a": (-5, 7.5)}, Bounds(-5, 7.5)),
        (["a=$0:$1000"], Bounds(0, 1000, "$")),
        ("a=0:200 kg", Bounds(0, 200, "kg")),
    ],
)
def test_bounds_as_people_type_them(given, expected):
    assert parse_public_values(DataOptions(bounds=given)).bounds == {"a": expected}


@pytest.mark.parametrize(
    ("given", "sentence"),
    [
        ({"bounds": "0:9"}, "expected a column's name"),
        ({"bounds": "income=9:0"}, "a lower and a higher number"),
        ({"bounds": "income=0:1,000"}, "without separators"),
        ({"bounds": "income=0:inf"}, "a lower and a higher number"),
        ({"bounds": "income=0:9", "categories": "INCOME=a"}, "INCOME is there twice"),
        ({"categories": "job=a,,b"}, "names with commas"),
        ({"categories": "job=a", "statistics_epsilon": 1}, "--bounds for the columns of numbers"),
        ({"bounds": "income=0:9", "statistics_epsilon": -1}, "0 or more"),
        ({"bounds": "wage=0:9"}, "wage.*--bounds"),
        ({"bounds": "income=0:9", "ignore_column": "income", "classes": "no,yes"}, "Income has bounds .* not an input"),
        ({"bounds": "income=0:9"}, "the labels are in label: expected either --classes"),
        ({"bounds": ["income=0:9", "label=0:1"], "classes": "no,yes"}, "expected either --classes"),
        ({"bounds": "label=0:1"}, "no input column"),
    ],
)
def test_values_that_are_refused(people, given, sentence):
    with pytest.raises((UsageError, DataFileInvalid), match=sentence):
        described(people, **given)


def test_a_task_has_only_the_described_columns_and_the_given_words(people):
    survey, _ = described(people, bounds="income=0:120", categories='job=pilot,"cook, senior"', classes="no,yes,maybe")
    assert survey.columns.to_json()["columns"] == [
        {"kind": "number", "name": "Income", "mean": 60.0, "deviation": 34.64, "gaps": True},
        {"kind": "category", "name": "job", "values": ["pilot", "cook, senior"], "gaps": True},
    ]
    assert (survey.classes, [*survey.left_out]) == (("no", "yes", "maybe"), ["note"])


@pytest.mark.parametrize(("clients", "kind", "mean", "deviation"), [(5000, "noise", 30, 10), (50, "public", 60, 34.64)])
def test_statistics_have_noise_if_there_are_enough_clients(people, monkeypatch, clients, kind, mean, deviation):
    monkeypatch.setattr(secrets, "token_bytes", bytes)
    survey, public = described(people, bounds="income=0:120", classes="no,yes")
    x = np.array([[20, 0], [40, 0], [60, 1]], np.float32)  # the last is a gap
    parts = [ClientPart("one", False, x, np.zeros(3))] * clients + [
        ClientPart("rich", False, x * [1e9, 1], np.zeros(3))
    ]
    survey, origin, _ = with_statistics(survey, public, parts)
    (column,) = survey.columns.columns
    assert origin.kind == kind
    assert (column.mean, column.deviation) == (pytest.approx(mean, abs=0.6), pytest.approx(deviation, abs=2))


@pytest.mark.tensorflow
def test_the_same_import_again_finds_its_task_and_other_bounds_are_refused(people):
    options = DataOptions(csv=people, bounds="income=0:120", classes="no,yes", statistics_epsilon=1)
    origins = []
    for _ in range(2):
        with open_or_generate_task("pay", options) as task:
            origins.append(task.task_origin)
    assert origins[0] == origins[1]
    assert origins[0].kind == "noise"
    with (
        pytest.raises(UsageError, match="was not generated from these"),
        open_or_generate_task("pay", DataOptions(csv=people, bounds="income=0:9")),
    ):
        pass
    (people.parent / "test.csv").write_text("label,Income\nyes,7\n")
    parts = list(DataOptions(csv=people, public_test="test.csv").data(task, 0))
    assert [(part.client, part.held_out, len(part.y)) for part in parts] == [
        ("a", False, 2),
        ("b", False, 2),
        (NO_CLIENT, True, 1),
    ]
    for given, sentence in (
        ({"public_test": people / "a.csv"}, "among the clients' data"),
        ({"classes": "up,down"}, "expected the same"),
    ):
        with pytest.raises(UsageError, match=sentence):
            DataOptions(csv=people, **given).data(task, 0)


def test_named_classes_make_a_detector_independent_of_the_annotations(tmp_path):
    """The second data set has another class, and an image with more objects."""
    tasks = []
    for names in (["cat"], ["cat", *["unicorn"] * 3, *["cat"] * 70]):
        folder = tmp_path / str(len(names))
        folder.mkdir()
        for number in range(4):
            Image.new("RGB", (32, 32)).save(folder / f"{number}.png")
            box = "<bndbox><xmin>1</xmin><ymin>1</ymin><xmax>20</xmax><ymax>20</ymax></bndbox>"
            objects = "".join(f"<object><name>{name}</name>{box}</object>" for name in names)
            (folder / f"{number}.xml").write_text(
                f"<annotation><filename>{number}.png</filename>{objects}</annotation>"
            )
        source = DataOptions(voc=folder, clients=2, classes="dog,cat").data(get_task("detection"), 0)
        tasks.append(source.fit(get_task("detection")))
        assert PUBLIC_CLASSES in source.description()
    assert {(task.labels, task.y[0].shape[0]) for task in tasks} == {(("dog", "cat"), 64)}
