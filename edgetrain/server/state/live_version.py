"""Find the version that `live` stands for.

That is the version that was promoted last. A task that is only used on devices has no promotion, so its live version is
the last one whose roll-out has reached all devices.

To *promote* a version makes the task's endpoint answer with it, and to *roll it out* makes devices install it. Without
`devices`, as in a simulation, only promotions count.
"""

from collections.abc import Mapping
from typing import Any

from edgetrain import keys
from edgetrain.contracts import DataIndex, Manifest, RunInput, ServedPointer, TaskSpec, TrainingInput
from edgetrain.contracts.base import LIVE_VERSION
from edgetrain.contracts.detectors import PRETRAINED_TASK
from edgetrain.errors import ModelNotFound
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.validation.new_tests import explain_known_tests
from edgetrain.storage.base import ObjectStore, find_record, read_record


def read_served_pointer(models: ObjectStore, task: str) -> ServedPointer | None:
    """Return the pointer that the task's last promotion has written."""
    return find_record(models, keys.served_pointer(task), ServedPointer)


def find_released_version(models: ObjectStore, devices: DeviceStore | None, task: str) -> int | None:
    """Return the version that was promoted last, or else the last one whose roll-out has reached all devices."""
    if (pointer := read_served_pointer(models, task)) is not None:
        return pointer.version
    rollout = None if devices is None else devices.rollout(task)
    return None if rollout is None else rollout.settled_version


def find_live_version(models: ObjectStore, devices: DeviceStore | None, task: str) -> int | None:
    """Return the released version, or else the pretrained detector, which is live without a promotion."""
    if (version := find_released_version(models, devices, task)) is not None:
        return version
    # The pretrained detector is always registered as version 1 of its task.
    return 1 if task == PRETRAINED_TASK and models.find(keys.model_file(task, 1, keys.MANIFEST_FILE)) else None


def find_live_manifest(models: ObjectStore, devices: DeviceStore | None, task: str) -> Manifest | None:
    """Return the manifest of the version that was promoted or rolled out last, if there is one."""
    version = find_released_version(models, devices, task)
    if version is None:
        return None
    return find_record(models, keys.model_file(task, version, keys.MANIFEST_FILE), Manifest)


def require_live_version(models: ObjectStore, devices: DeviceStore | None, task: str) -> int:
    """Return the task's live version, or raise `ModelNotFound`."""
    if (version := find_live_version(models, devices, task)) is None:
        raise ModelNotFound(
            f"task {task!r} has no live version: promote one, roll one out to all devices, "
            "or name a version by its number"
        )
    return version


def resolve_base_version[Input: (RunInput, TrainingInput)](
    models: ObjectStore, devices: DeviceStore | None, given: Input
) -> Input:
    """Return the input with a number in place of the `base_version` `live`.

    Raises `ModelNotFound` if no version is live.
    """
    if given.base_version != LIVE_VERSION:
        return given
    return given.model_copy(update={"base_version": require_live_version(models, devices, given.task)})


def read_manifest(models: ObjectStore, task: str, version: int) -> Manifest:
    """Read a version's manifest. Raises `ObjectNotFound` if there is none."""
    return read_record(models, keys.model_file(task, version, keys.MANIFEST_FILE), Manifest)


def choose_base(
    models: ObjectStore,
    given: Mapping[str, Any],
    live: int | None,
    index: DataIndex | None,
    spec: TaskSpec | None = None,
) -> tuple[dict[str, Any], str]:
    """Choose the version from which a scheduled run starts: the `live` one, unless the input says otherwise.

    `given` is the schedule's input. It stays as it is if it names a version by number, or an `initial_seed` for new
    weights. `index` describes the task's imported data, and `spec` its program, which is needed to recognise a learner.

    Returns:
        The run's input; and a remark if it starts from new weights although there is a live version.
    """
    named = given.get("base_version")
    if named not in (None, "live") or given.get("initial_seed") is not None:
        return {**given}, ""
    anew = {name: value for name, value in given.items() if name != "base_version"}
    if live is None:
        return anew, ""
    # A learner, such as trees, continues the live version only if the input asks for that.
    if named is None and spec is not None and spec.learner is not None:
        return anew, f"The learner {spec.learner.name} has started anew"
    manifest = read_manifest(models, given["task"], live)
    if all(file.name != keys.WEIGHTS_FILE for file in manifest.files):
        return anew, f"Version {live} has no weights to start from"
    # No version that continues it could ever be measured.
    if index is not None and (why := explain_known_tests(index, manifest, models.get)) is not None:
        return anew, f"It has started anew, because {why}"
    return {**anew, "base_version": live}, ""
