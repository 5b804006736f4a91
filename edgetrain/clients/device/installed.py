"""Read which version a device runs. Nothing is changed or locked, so another process may run the device meanwhile.

A device's folder has an `IDENTITY_FILE`, and a *task's folder* (`own`) for each task below `tasks/`. A *release* is the
folder of one downloaded version, `versions/NAME` in the task's folder. The state file names the release that runs, and
a *fallback* that replaces it if it fails.
"""

from collections.abc import Callable
from pathlib import Path

from edgetrain.clients.device.home import IDENTITY_FILE
from edgetrain.clients.device.personal_store import PersonalStore
from edgetrain.clients.device.releases import Releases
from edgetrain.clients.device.state import StateFile
from edgetrain.common.text.folders import folders_in
from edgetrain.contracts import Manifest
from edgetrain.errors import UsageError
from edgetrain.models.inference.predictor import Predictor


def find_task_folder(path: Path) -> Path:
    """Return the folder of a device's task.

    If `path` is a device's folder, that is the folder of its only task that runs a version. Any other `path` is taken
    to be a task's folder already.

    Raises:
        UsageError: the device runs no task, or several.
    """
    if not (path / IDENTITY_FILE).is_file():
        return path
    tasks = [folder for folder in folders_in(path / "tasks") if read_running_release(folder)]
    if not tasks:
        raise make_no_version_error(path)
    if len(tasks) > 1:
        raise UsageError(f"the device in {path} runs several tasks: expected one of {', '.join(map(str, tasks))}")
    return tasks[0]


def read_running_release(own: Path) -> str | None:
    """Return the name of the release that runs in a task's folder."""
    return StateFile(own).state.running


def find_installed(own: Path) -> tuple[Path, Manifest] | None:
    """Return the folder and manifest of the version that runs in the task's folder `own`, or None.

    If that version's files are damaged, return those of its fallback.
    """
    state = StateFile(own).state
    for release in filter(None, (state.running, state.fallback)):
        releases = Releases(own / "versions")
        if (manifest := releases.manifest(release)) is not None:
            return releases.path(release), manifest
    return None


def find_personal_predictor(installed: Path, say: Callable[[str], None]) -> Predictor | None:
    """Return the personal model of the version in a folder from `find_installed`, if the device answers with one.

    A personal model is one that the device has adapted to its own examples. The device answers with one if the task was
    last started with personal models (`is_in_use`). `say` gets a note if the model is damaged; the result is then None.
    """
    # `installed` is `versions/NAME` in the task's folder.
    store = PersonalStore(installed.parent.parent, say)
    return store.find_predictor(installed.name) if store.is_in_use else None


def make_no_version_error(folder: Path) -> UsageError:
    """Return the error for a prediction from the folder of a device or its task, before a version has arrived."""
    return UsageError(
        f"{folder} has no version yet: the operator has to roll one out, "
        "and the device has to run the task with a network"
    )
