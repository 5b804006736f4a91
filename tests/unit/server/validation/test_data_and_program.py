"""Data and programs that do not match are detected, and the message contains the command that fixes it."""

from typing import Any

import pytest

from edgetrain.contracts import DataIndex, Encoding, FileEntry, TensorSpec
from edgetrain.datasets.option_fields import DATA_OPTIONS
from edgetrain.errors import TaskChanged
from edgetrain.importing.tasks.changes import task_of_data
from edgetrain.inputs.registry import list_formats
from edgetrain.server.validation.data_and_program import check_belong, difference, import_command
from edgetrain.tasks.files.starter import OwnTask
from edgetrain.tasks.registry import get_task

LETTERS = tuple("abcdefghijkl")


def index(encoding: Encoding | None, **more: Any) -> DataIndex:
    test = FileEntry(name="test", key="test", sha256="0" * 64, size=1)
    return DataIndex(task="starter", dataset_id="d", clients=(), test=test, test_examples=1, encoding=encoding, **more)


def encoded(labels: tuple[str, ...] = OwnTask.labels, *shape: int) -> Encoding:
    return Encoding(version=1, labels=labels, x=TensorSpec(name="x", shape=shape or (4,)), y=OwnTask.y)


def task(**changes: Any) -> OwnTask:
    return type("Edited", (OwnTask,), changes)()


@pytest.mark.parametrize(
    ("stored", "changes", "expected"),
    [
        (encoded(), {}, None),
        (encoded(), {"title": "Another", "x": TensorSpec(name="numbers", shape=(4,))}, None),
        (encoded(), {"labels": ("high", "low")}, ("the labels low, middle, high", "high, low")),
        (encoded(LETTERS), {"labels": LETTERS[:-1]}, ("12 labels", "11")),
        (encoded(LETTERS), {"labels": (*LETTERS[:-1], "z")}, ("labels of which number 11 is l", "z")),
        (encoded((), 2, 2), {}, ("examples of 2 x 2", "examples of 4")),
        (encoded(), {"y": (TensorSpec(name="y", shape=(3,)),)}, ("labels of one number", "labels of 3")),
    ],
)
def test_the_first_difference_is_named(
    stored: Encoding, changes: dict[str, Any], expected: tuple[str, str] | None
) -> None:
    assert difference(index(stored), task(**changes)) == expected


def test_missing_fields_of_earlier_versions_do_not_count_as_differences() -> None:
    assert difference(index(None), task()) is None
    assert difference(index(None, labels=("cat", "dog")), task(labels=("cat", "dog"))) is None
    assert difference(index(None, labels=("cat", "dog")), task(labels=("dog", "cat"))) is not None


def test_the_message_contains_the_command() -> None:
    with pytest.raises(TaskChanged) as caught:
        check_belong(index(encoded(), source={"kind": "npz"}), task(labels=("low",)), "my task.py", "my task.py")
    assert str(caught.value) == (
        "the data of task 'starter' were imported for the labels low, middle, high, and my task.py has low: "
        "import them again with `edgetrain data import --task 'my task.py' --npz DIR`"
    )


@pytest.mark.parametrize(
    ("source", "options"),
    [
        ({"split": "dirichlet", "clients": 5, "alpha": 0.3, "seed": 0}, " --clients 5 --alpha 0.3 --seed 0"),
        ({"kind": "generated", "writers": 9}, " --generate-writers 9"),
        ({"kind": "generated", "scenes": 99}, " --generate 99"),
        ({"kind": "coco"}, " --coco FILE --images DIR"),
        ({"kind": "coco", "own_splits": True}, " --coco DIR"),
        ({"kind": "yolo", "own_splits": True}, " --yolo DIR"),
        ({"kind": "voc", "dataset": "bccd"}, " --dataset bccd"),
        ({"kind": "somebody's own"}, ""),
        ({}, ""),
    ],
)
def test_data_are_imported_again_as_they_were(source: dict[str, Any], options: str) -> None:
    assert import_command("t", source) == f"edgetrain data import --task t{options}"


def test_every_source_is_named_by_its_option() -> None:
    for name, one in list_formats().items():
        assert import_command("t", {"kind": one.stored_as or name}).split()[5] == f"--{name}"
        assert name in DATA_OPTIONS


def test_a_detector_is_told_to_import_again_if_the_data_are_a_classifiers():
    digits = get_task("digits")
    encoding = Encoding(version=1, labels=digits.labels, x=digits.x, y=digits.y)
    index = DataIndex.without_data("detection").model_copy(update={"encoding": encoding})
    with pytest.raises(TaskChanged, match="import them again"):
        check_belong(index, task_of_data(index, get_task("detection")), "cells.py", "cells.py")
