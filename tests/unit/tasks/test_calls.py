"""Methods that users write in a task are called as intended, or rejected with the line and the expected form."""

from collections.abc import Callable
from pathlib import Path

import numpy as np
import pytest

from edgetrain.errors import DataFileInvalid, TaskInvalid
from edgetrain.tasks.base import Task
from edgetrain.tasks.calls import build_model, load_examples, models_of
from edgetrain.tasks.files import starter
from edgetrain.tasks.registry import get_task

SOURCE = Path(starter.__file__).read_text()
RETURNED = "        return Examples(x[:1000], y[:1000], x[1000:], y[1000:])"
MODELS = '{"dense": self._dense}'

Edited = Callable[[str, str], Task]


@pytest.fixture
def edited(tmp_path: Path) -> Edited:
    """Return the starter's task with one change."""

    def edit(old: str, new: str) -> Task:
        assert old in SOURCE
        file = tmp_path / "mine.py"
        file.write_text(SOURCE.replace(old, new))
        return get_task(str(file))

    return edit


@pytest.mark.parametrize(
    "change",
    [
        "y = y.astype(np.float64)",
        "y = np.array(self.labels)[y]",
        "y = np.eye(3)[y]",
        "y = y[:, None]",
        "x, y = x.tolist(), y.tolist()",
    ],
)
def test_examples_are_taken_in_every_usual_form(edited: Edited, change: str) -> None:
    wanted = starter.OwnTask().load()
    found = load_examples(edited(RETURNED, f"        {change}\n{RETURNED}"))
    for name in ("x", "y", "test_x", "test_y"):
        np.testing.assert_array_equal(getattr(found, name), getattr(wanted, name))
    assert (found.x.dtype, found.y.dtype) == (np.float32, np.int32)


@pytest.mark.parametrize(
    ("change", "sentence"),
    [
        ("y = y + 1", "task starter, sample 0 has label 3: expected 0 to 2"),
        ("y = y + 0.5", "task starter, sample 0 has label 2.5"),
        ("y[1003] = -1", "task starter, test set, sample 3 has label -1"),
        ("x[3, 1] = np.nan", "task starter, sample 3: number 1 is nan: expected a finite number"),
        ("x = x.T", "4 samples in x, 1000 labels in y"),
        ("x = np.repeat(x, 2, 1)", "sample 0 has 8 numbers: expected 4"),
        ("y = y[:1000]", "test set: 200 samples in x, 0 labels in y"),
    ],
)
def test_examples_that_do_not_fit_the_task_are_refused(edited: Edited, change: str, sentence: str) -> None:
    with pytest.raises(DataFileInvalid, match=sentence):
        load_examples(edited(RETURNED, f"        {change}\n{RETURNED}"))


@pytest.mark.parametrize(
    ("old", "new", "sentence"),
    [
        (RETURNED, "        return x, y", "load of class OwnTask returns tuple: expected Examples"),
        (RETURNED, "        return 1 / 0", r"mine.py, line \d+: load of class OwnTask fails: ZeroDivisionError"),
    ],
)
def test_a_load_that_fails_is_named_with_its_line(edited: Edited, old: str, new: str, sentence: str) -> None:
    with pytest.raises(TaskInvalid, match=sentence):
        load_examples(edited(old, new))


@pytest.mark.tensorflow
@pytest.mark.parametrize("new", ["{}", "[self._dense]", "self._dense", "self._dense()", '{"dense": self._dense()}'])
def test_models_are_builders_by_name(edited: Edited, new: str) -> None:
    with pytest.raises(TaskInvalid, match=r"models of class OwnTask returns .*expected names with the methods"):
        models_of(edited(MODELS, new))


@pytest.mark.tensorflow
@pytest.mark.parametrize(
    ("old", "new", "sentence"),
    [
        (
            "layers.Dense(16",
            "layers.Dens(16",
            r"mine.py, line \d+: model 'dense' of class OwnTask fails: AttributeError",
        ),
        ("        return Sequential(", "        Sequential(", "returns NoneType: expected a Keras model"),
        ("Input(self.x.shape)", "Input((5,))", r"expects examples of the shape \[5\]: expected \[4\]"),
    ],
)
def test_a_model_that_cannot_be_built_is_named(edited: Edited, old: str, new: str, sentence: str) -> None:
    with pytest.raises(TaskInvalid, match=sentence):
        build_model(edited(old, new), "dense")


@pytest.mark.tensorflow
def test_a_model_without_an_input_gets_the_tasks(edited: Edited) -> None:
    assert build_model(edited("                layers.Input(self.x.shape),\n", ""), "dense").input_shape == (None, 4)
