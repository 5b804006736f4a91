"""Keep a device that has trained within a privacy limit from training without one by mistake.

One update without noise would undo all that the limit has protected. So the owner has to lift the limit for a task,
and that holds until the task is next trained with a limit.
"""

from pathlib import Path
from typing import Final

from edgetrain.clients.device.ledger import has_spent
from edgetrain.common.text.option_words import option
from edgetrain.errors import UsageError
from edgetrain.ids import is_id

#: An empty file in a task's training folder.
LIFTED: Final = "without-limit"


def check_limit(folder: Path, task: str, *, has_limit: bool) -> None:
    """Raise `UsageError` if the device in `folder` would train a task without the limit that it has had."""
    mark = _locate_mark(folder, task)
    if has_limit:
        mark.unlink(missing_ok=True)
    elif has_spent(folder) and not mark.exists():
        raise UsageError(
            "this device has trained within a privacy limit, which training without one would undo: give --max-epsilon "
            f"or a policy with a budget, or lift the limit with `edgetrain device confirm --without-limit {task}`"
        )


def lift_limit(folder: Path, task: str) -> None:
    """Let the device in `folder` train a task without a limit. What it has spent stays recorded.

    Raises:
        UsageError: the task's name is invalid, or the device has never trained within a limit.
    """
    if not is_id(task):
        raise UsageError(f"{option('without_limit')} is {task!r}: expected the name of a task")
    if not has_spent(folder):
        raise UsageError(f"{folder} has no device that has trained within a privacy limit, so there is none to lift")
    mark = _locate_mark(folder, task)
    mark.parent.mkdir(parents=True, exist_ok=True)
    mark.touch()


def _locate_mark(folder: Path, task: str) -> Path:
    return folder / "training" / task / LIFTED
