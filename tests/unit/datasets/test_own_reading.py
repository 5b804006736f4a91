"""A trainer's own `read`: its file, what it gets and returns, and the test set that is held out."""

import json
import runpy
import sys
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest
from pydantic import ValidationError

from edgetrain.contracts import TaskSpec
from edgetrain.datasets.holdout.train_test_split import StableHoldOut
from edgetrain.datasets.own_reading import read_own
from edgetrain.errors import DataFileInvalid, TaskInvalid, UsageError
from edgetrain.models.runtime.metrics.tallies import examples_of, metrics_of, tally_of
from edgetrain.models.runtime.own_data import OwnData, Reader
from edgetrain.models.runtime.trainers.reading import read_again
from tests.helpers.fakes.reading import built_reader, numbers_in, reading_program

ZERO = {"mean": np.zeros(1, np.float32)}
STREAM = """class IterableDataset:
    __getitem__, __len__ = None, lambda self: 40
read = lambda folder: IterableDataset()
"""


def read(tmp_path: Path, more: str = "", *, share: float = 0.25, has_share: bool = False):
    (tmp_path / "data").mkdir(exist_ok=True)
    program = reading_program(tmp_path, more)
    return read_own(program, tmp_path / "data", Reader("north", 1, 3), StableHoldOut(share), has_share=has_share)


def given(tmp_path: Path, data: OwnData):
    """Return what the functions of the latest trainer get."""
    return read_again(runpy.run_path(str(tmp_path / "mean.py"))["read"], data)


def test_task_json_has_no_shapes_and_only_such_a_task_may_lack_them(tmp_path: Path) -> None:
    built = built_reader(tmp_path)
    written = json.loads(built.files["task.json"])
    assert (written.keys() & {"x", "y"}, written["labels"], written["metrics"]) == (set(), [], [])
    assert TaskSpec.model_validate(written) == built.spec
    del written["trainer"]["reads"]
    with pytest.raises(ValidationError, match="expected x and y"):
        TaskSpec.model_validate(written)


def test_a_file_that_takes_arrays_may_have_a_helper_called_read(tmp_path: Path) -> None:
    arrays = "example_shape, labels = (3,), range(2)\ntrain = evaluate = lambda weights, x, y: weights\n"
    written = json.loads(built_reader(tmp_path, arrays).files["task.json"])
    assert (written["x"]["shape"], "reads" in written["trainer"]) == ([3], False)


@pytest.mark.parametrize(
    ("more", "message"),
    [
        ("def read(): ...", r"line 18: read takes \(\): expected read\(folder, ...\)"),
        ("def read(folder, size): ...", "the parameter size: expected one with a default, or one of split, client"),
        ("def evaluate(weights, x, y): ...", r"expected evaluate\(weights, data\), because the file has `read`"),
        ("def train(weights, x, y, batches): ...", r"expected train\(weights, data\), because the file has `read`"),
        ("del read", r"or a function read\(folder\)"),
        ("example_shape = (3,)", "example_shape has no effect"),
        ("x_range = (0, 1)", "x_range has no effect"),
        ("def train(weights, data, sample_weight): ...", "train takes sample_weight"),
    ],
)
def test_a_wrong_file_is_refused(tmp_path: Path, more: str, message: str) -> None:
    with pytest.raises(TaskInvalid, match=message):
        built_reader(tmp_path, more)


def test_a_dataset_is_touched_only_by_the_trainer(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "watching", SimpleNamespace(fetched=(fetched := [])))
    watched = (
        "import watching\ndef read(folder):\n    data = Numbers(folder)\n    data.fetched = watching.fetched\n"
        "    return data"
    )
    program = reading_program(tmp_path, watched)
    folder = numbers_in(tmp_path / "data", range(40))
    examples = read_own(program, folder, Reader("north"), StableHoldOut(0.25))
    spec = program.spec
    assert (fetched, len(examples.x), len(examples.test_x)) == ([], 40 - examples.test_people, examples.test_people)
    outcome = program.train(ZERO, examples.x, {}, spec.client, np.random.default_rng(0), deadline=None)
    trained = list(fetched)
    assert outcome.weights["mean"] == pytest.approx(np.mean(trained))
    tally = tally_of(program, ZERO, examples.test_x, {})
    tested = fetched[len(trained) :]
    assert sorted(trained + tested) == list(range(40))
    assert (examples_of(tally), metrics_of(spec, tally)) == (
        len(tested),
        {"loss": pytest.approx(np.mean(np.square(tested)))},
    )


@pytest.mark.parametrize("count", [20, 50, 80, 1000])
def test_the_share_is_held_out_of_few_items_and_of_classes_that_take_turns(count: int) -> None:
    held = StableHoldOut(0.2).by_number("north", count)
    assert np.flatnonzero(held)[:3].tolist() == [4, 9, 12], (
        "other numbers would test on what earlier runs have trained on"
    )
    for classes in (1, 2, 5):
        assert all(abs(held[first::classes].sum() - 0.2 * count / classes) <= 2 for first in range(classes))


def test_more_items_leave_the_held_out_ones_as_they_are(tmp_path: Path) -> None:
    few, many = (
        given(tmp_path, read(tmp_path, f"read = lambda folder: list(range({count}))").test_x) for count in (40, 80)
    )
    assert few == many[: len(few)]
    assert 0 < len(few) < len(many)


@pytest.mark.parametrize(
    ("returned", "kind"),
    [("tuple(range(40))", "list"), ("np.arange(40)", "ndarray"), ("np.arange(40).view(np.memmap)", "Subset")],
)
def test_a_part_has_the_most_natural_type(tmp_path: Path, returned: str, kind: str) -> None:
    examples = read(tmp_path, f"read = lambda folder: {returned}")
    train = given(tmp_path, examples.x)
    test = given(tmp_path, examples.test_x)
    assert (type(train).__name__, sorted([*train, *test])) == (kind, list(range(40)))
    assert list(train[1:3]) == [train[1], train[2]]


@pytest.mark.parametrize("items", ["[np.ones(9), np.ones(9)]", "[np.ones((9, 3)), np.ones(4)]", "[(1, 2), (3, 4)]"])
def test_a_short_list_has_examples(tmp_path: Path, items: str) -> None:
    assert len(read(tmp_path, f"read = lambda folder: {items}", share=0).x) == 2


def test_a_part_of_a_data_frame_is_one_and_keeps_its_index(tmp_path: Path) -> None:
    examples = read(
        tmp_path, "import pandas\nread = lambda folder: pandas.DataFrame({'a': range(40)}, range(140, 100, -1))"
    )
    held = np.flatnonzero(StableHoldOut(0.25).by_number("north", 40))
    assert given(tmp_path, examples.test_x)["a"].to_dict() == {140 - number: number for number in held}
    assert given(tmp_path, examples.x)["a"].tolist() == sorted({*range(40)} - {*held})


def test_a_metric_that_the_file_does_not_list_is_refused_with_the_remedy(tmp_path: Path) -> None:
    more = "read = lambda folder: list(range(40))\nevaluate = lambda weights, data: {'loss': 1, 'accuracy': 1}"
    tested = read(tmp_path, more).test_x
    with pytest.raises(TaskInvalid, match=r"the file's `metrics`\. To have accuracy measured, add it"):
        tally_of(reading_program(tmp_path, more), ZERO, tested, {})


def test_a_lazy_part_explains_how_to_get_the_whole(tmp_path: Path) -> None:
    numbers_in(tmp_path / "data", range(40))
    with pytest.raises(AttributeError, match=r"without the attribute 'files'\..* the parameter `split`"):
        _ = given(tmp_path, read(tmp_path).x).files


def test_read_gets_the_split_and_the_client(tmp_path: Path) -> None:
    more = (
        "read = lambda folder, split, client, client_number, client_count, own=7: [split, client, client_number, "
        "client_count, own]"
    )
    examples = read(tmp_path, more)
    assert (given(tmp_path, examples.x), given(tmp_path, examples.test_x)[0]) == (["train", "north", 1, 3, 7], "test")
    with pytest.raises(UsageError, match="own splits define the test set"):
        read(tmp_path, more, has_share=True)


@pytest.mark.parametrize(
    ("others", "tested", "note"),
    [(["test"], 1, None), (["Val"], 1, "validation split is the test set"), (["dev", "test"], 2, "dev is neither")],
)
def test_subfolders_are_splits(tmp_path: Path, others: list[str], tested: int, note: str | None) -> None:
    numbers_in(tmp_path / "data" / "train", range(5))
    for count, name in enumerate(others, 1):
        numbers_in(tmp_path / "data" / name, range(count))
    examples = read(tmp_path)
    assert (len(given(tmp_path, examples.x).files), len(given(tmp_path, examples.test_x).files)) == (5, tested)
    assert [note in one for one in examples.notes] == ([] if note is None else [True])


def test_splits_next_to_other_files_are_not_taken_silently(tmp_path: Path) -> None:
    for name in ("train", "test", "."):
        numbers_in(tmp_path / "data" / name, range(1))
    assert "not taken as splits, because it also has 0000.txt" in read(tmp_path).notes[0]


@pytest.mark.parametrize(
    "more", [STREAM, "read = lambda folder: 40 * 'a'", "read = lambda folder: dict.fromkeys(range(40))"]
)
def test_what_is_not_indexed_by_number_is_trained_on_whole(tmp_path: Path, more: str) -> None:
    examples = read(tmp_path, more)
    assert (len(given(tmp_path, examples.x)), len(examples.test_x), examples.notes[0][:19]) == (
        40,
        0,
        "Nothing is measured",
    )
    with pytest.raises(UsageError, match="not indexed by number"):
        read(tmp_path, more, has_share=True)


@pytest.mark.parametrize(
    ("more", "message"),
    [
        ("read = lambda folder: int('Ada')", "mean.py, line 18: read of .*data fails: ValueError"),
        ("read = lambda folder: iter([1])", "a list_iterator, which has no len"),
        ("read = lambda folder: (np.ones(9), np.ones(9))", r"a tuple of 2 collections.*list\(zip\(x, y\)\)"),
        ("read = lambda folder: [np.ones((9, 3)), np.ones(9)]", "a list of 2 collections"),
        ("read = lambda folder: [['a text'] * 9, [1] * 9]", "a list of 2 collections"),
        ("read = lambda folder: [[[1, 2]] * 9, np.ones(9)]", "a list of 2 collections"),
        ("read = lambda folder: {'x': [1], 'y': [2]}", "a dict of 2 collections"),
        ("read = lambda folder: {f'column {n}': np.ones(30) for n in range(12)}", "a dict of 12 collections"),
        ("read = lambda folder: None", "returns no examples"),
        ("import os\nread = lambda folder, split: os.sys.path", "the same object to train and to test on"),
    ],
)
def test_a_wrong_result_is_refused(tmp_path: Path, more: str, message: str) -> None:
    with pytest.raises(DataFileInvalid, match=message):
        read(tmp_path, more)
