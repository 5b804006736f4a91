"""Write the starter file for a user's own task.

There are two starters: the text `SHORT`, with only a model and sample data, and the full class in `starter.py`.
"""

import site
import sys
from collections.abc import Callable
from importlib.machinery import PathFinder
from pathlib import Path
from typing import Final

from edgetrain.common.whole_files import explain_write_errors, is_stream, replace_file
from edgetrain.errors import UsageError
from edgetrain.ids import checked_id
from edgetrain.tasks.files import starter
from edgetrain.tasks.registry import check_name_is_free

#: Placeholders in the starters' text: for the task's name, which only the full one has, and for the new file's path.
PLACE_OF_NAME: Final = f'"{starter.OwnTask.name}"'
PLACE_OF_FILE: Final = "THIS_FILE"
SHORT: Final = '''"""Rows of four numbers in three classes. It works as it is: change the model, and the rest follows from it.

Its data: edgetrain data import --task THIS_FILE --csv DIR     a table for each client, with a column `label`
Train it: edgetrain federate --task THIS_FILE
"""

import numpy as np

labels = ("low", "middle", "high")


def model():
    from keras import Sequential, layers

    return Sequential([layers.Input((4,)), layers.Dense(16, activation="relu"), layers.Dense(len(labels))])


def load():
    """Data to try it with: `data import` without a folder takes them."""
    rng = np.random.default_rng(7)
    y = rng.integers(0, len(labels), 1200)
    return rng.normal(2.0 * y[:, None] - 2.0, size=(1200, 4)), y
'''  # noqa: E501


def write_task(name: str, out: Path | None = None, *, full: bool = False, source: str | None = None) -> Path:
    """Write the file of a new task, and return its path.

    Args:
        name: The task's name.
        out: The file, by default `NAME.py` in the current folder.
        full: Whether to write a class with all attributes. Otherwise the file has a function that returns the model.
        source: The text of a generated task, which is written in place of either starter.

    Raises:
        UsageError: `name` is not an id, the file exists already or has another extension, or it cannot be written.
        TaskInvalid: another task has this name.
    """
    file = choose_file(name, out)
    text = Path(starter.__file__).read_text(encoding="utf-8") if full else SHORT
    text = source or text.replace(PLACE_OF_NAME, f'"{name}"').replace(PLACE_OF_FILE, str(file))
    # A short file's task is named after the file, so another name has to be stated in it.
    if not full and name != file.stem and "\nname = " not in text:
        text = text.replace("\nlabels =", f'\nname = "{name}"\nlabels =', 1)
    write_new(file, text)
    return file


def choose_file(name: str, out: Path | None) -> Path:
    """Return the file for a new task, after the checks of `write_task` that need no writing."""
    try:
        checked_id(name, "the task's name")
    except ValueError as error:
        raise UsageError(str(error)) from error
    check_name_is_free(name, "the task's name")
    file = out or Path(f"{name}.py")
    # A pipe or a device, such as standard output, may have any name.
    if file.suffix != ".py" and not is_stream(file):
        raise UsageError(f"{file}: expected a file name that ends in .py")
    return file


def note_hidden_module(file: Path, note: Callable[[str], None]) -> None:
    """Call `note` with a warning if the file's name would hide a module from the scripts in its folder."""
    # Python searches a script's folder before the standard library and the installed packages.
    if file.stem in sys.stdlib_module_names or PathFinder.find_spec(file.stem, site.getsitepackages()):
        note(
            f"{file} hides the module {file.stem} from Python scripts and notebooks in its folder: "
            "move it to a folder without them, or write the task again with another name."
        )


def write_new(file: Path, text: str) -> None:
    """Write a file that must not exist yet.

    Raises:
        UsageError: it exists, or cannot be written.
    """
    with explain_write_errors(file):
        try:
            replace_file(file, text.encode(), is_new=True)
        except FileExistsError as error:
            raise UsageError(f"{file} exists already: choose another name") from error
