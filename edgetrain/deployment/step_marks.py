"""Report a routine step from the process of `app.py` to the one that started it, which can read only its lines."""

import os
import sys
from typing import Final

from edgetrain.notes import mark_routine

#: Set by a parent that understands the mark. The CDK's own command does not, and would print it.
MARKS_VARIABLE: Final = "_EDGETRAIN_MARK_STEPS"
MARK: Final = "[routine] "


def write_step(step: str) -> None:
    """Write a routine step to standard error, with a mark if the parent process has asked for one."""
    mark = MARK if os.environ.get(MARKS_VARIABLE) else ""
    sys.stderr.write(f"edgetrain: {mark}{step}\n")


def read_step(text: str) -> str:
    """Return a marked message as the note of a routine step, and any other unchanged."""
    return mark_routine(text.removeprefix(MARK)) if text.startswith(MARK) else text
