"""The *source* of an example: what it has in common with others, so that a model could recognise them (ADR 61).

A source is a person or another id that repeats, a stretch of time, a recording, a whole client, or a photograph with
its frames and augmented copies. All its examples have one side, and intervals count sources in place of examples.

Each reader finds the sources of its kind of data, and gives each example its source's key. `sides.py` then divides
sources, not examples. Data without such structure have no keys.
"""

from collections.abc import Iterable
from typing import Final

import numpy as np
import numpy.typing as npt

from edgetrain.common.array_types import Array
from edgetrain.contracts.tasks import NO_SOURCES as NO_SOURCES
from edgetrain.notes import Note, has_code
from edgetrain.tasks.example_identity import draw_by_content, hash_contents

#: A key for each example, which the examples of one source share. It does not depend on the order of files or rows.
Sources = npt.NDArray[np.int64]
#: What a verdict calls the sources of ordered examples.
STRETCHES: Final = "stretches of time"


def name_sources(names: Iterable[str]) -> Sources:
    """Return the keys of sources with these names."""
    return hash_contents(name.encode() for name in names).view(np.int64)


def draw_sources(sources: Sources, seed: int) -> Array:
    """Return for each example its source's number from 0 to 1."""
    distinct, places = np.unique(sources, return_inverse=True)
    return draw_by_content((key.tobytes() for key in distinct), seed)[places]


def note_sources(what_was_done: str, kind: str, turn_off: str) -> Note:
    """Return the one line that says which sources were found.

    Args:
        what_was_done: the line's beginning.
        kind: what the sources are, in the plural. A verdict repeats it.
        turn_off: the option or setting that prevents it.
    """
    return Note(f"{what_was_done} ({turn_off} turns this off)", "sources", subject=kind)


def replace_source_kind(notes: Iterable[str], kind: str) -> list[str]:
    """Return a reader's notes for a test set whose sources are of another kind than those that train; "" if unknown."""
    return [Note(note, "sources", subject=kind) if has_code(note, "sources") else note for note in notes]
