"""Read text in the files of LEAF, a federated benchmark: strings of equal length, and the character that follows each.

`task.characters` is the task's alphabet, and a character's *number* is its position there. `where` names the file and
the client at the beginning of a message.
"""

import reprlib
from typing import Any, Final

import numpy as np
import numpy.typing as npt

from edgetrain.common.text.characters import UNKNOWN, Alphabet
from edgetrain.errors import DataFileInvalid
from edgetrain.tasks.base import Task

#: The most examples of one client. They are in memory together, with some 250 bytes each. In LEAF's Shakespeare a
#: client is a role in a play, and the largest has some 60,000.
MAX_EXAMPLES: Final = 200_000


def has_text(task: Task, values: list[Any]) -> bool:
    """Return whether a list has text, and the task has an alphabet."""
    return bool(task.characters) and any(isinstance(value, str) for value in values)


def read_texts(task: Task, where: str, texts: list[Any]) -> npt.NDArray[np.uint8]:
    """Return the numbers of the characters of each example, [texts, length].

    Raises:
        DataFileInvalid: a text has the wrong length, or a character that the task does not have.
    """
    length = task.x.size
    for sample, text in enumerate(texts):
        if not isinstance(text, str) or len(text) != length:
            shown = f"{len(text)} characters" if isinstance(text, str) else reprlib.repr(text)
            raise DataFileInvalid(
                f"{where}, sample {sample} has {shown}: expected {length} characters, "
                "as LEAF's preprocess.sh writes them"
            )
    return _numbers(task, where, texts)


def read_next(task: Task, where: str, characters: list[Any]) -> npt.NDArray[np.int64]:
    """Return the number of the character that follows each example, [texts].

    Raises:
        DataFileInvalid: it is not a single one, or the task does not have it.
    """
    for sample, character in enumerate(characters):
        if not isinstance(character, str) or len(character) != 1:
            raise DataFileInvalid(
                f"{where}, sample {sample} has label {reprlib.repr(character)}: expected the next character"
            )
    return _numbers(task, where, characters)[:, 0].astype(np.int64)


def _numbers(task: Task, where: str, texts: list[str]) -> npt.NDArray[np.uint8]:
    """Return the numbers of texts of equal length, [texts, length], and refuse a character outside the alphabet."""
    numbers = Alphabet(task.characters).numbers_of(texts)
    unknown = np.argwhere(numbers == UNKNOWN)
    if len(unknown):
        sample, place = unknown[0]
        raise DataFileInvalid(
            f"{where}, sample {sample} has the character {texts[sample][place]!r}: expected those of task {task.name}, "
            f"{task.characters!r} (replace others in the text before preprocess.sh reads it)"
        )
    return numbers
