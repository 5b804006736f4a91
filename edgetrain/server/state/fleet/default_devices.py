"""Let a task without imported data train on its devices, unless a run's input says who trains.

The run then gets a `cohort` of devices without the user asking for one. If no device can train, the error says why, as
exactly as the record of the task's devices allows.

`check_run` calls `add_task_devices` through its context, and schedules call it for each run that they plan. `given` is
a run's input as JSON, and `wanted` the same after parsing. The input's `cohort` has the number of each kind of client
in a round, such as `{"device": 20}`.
"""

from collections.abc import Mapping
from typing import Any, Final, Protocol

from edgetrain import keys, limits
from edgetrain.contracts import RunInput, TaskSpec
from edgetrain.contracts.sample_inputs import SAMPLE_TASK
from edgetrain.errors import DataNotFound
from edgetrain.server.state.current_task import find_current_spec
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.validation.inputs import parse_input
from edgetrain.storage.base import ObjectStore

#: The most devices in a round by default. It is the number of devices on which a schedule can compare two versions.
USUAL_DEVICES: Final = limits.MAX_COMPARING_DEVICES


class TaskStores(Protocol):
    """Where a task's data, program and devices are recorded. A simulation has no `devices`."""

    @property
    def data(self) -> ObjectStore: ...
    @property
    def models(self) -> ObjectStore: ...
    @property
    def devices(self) -> DeviceStore | None: ...


def falls_to_devices(stores: TaskStores, wanted: RunInput) -> bool:
    """Return whether a run is left to its task's devices: the input names no clients, and no data are imported."""
    return not wanted.names_clients and stores.data.find(keys.dataset_pointer(wanted.task)) is None


def choose_round_size(devices: int, spec: TaskSpec | None) -> int:
    """Return how many of a task's `devices` train in a round by default.

    A learner, such as boosted trees, learns from sums that get better with every device, so it takes as many as a round
    can have. Without a `spec`, the usual number applies.
    """
    return min(devices, USUAL_DEVICES if spec is None or spec.learner is None else limits.MAX_COHORT)


def add_task_devices(stores: TaskStores, given: Mapping[str, Any], now: float) -> dict[str, Any]:
    """Return a run's input, with a `cohort` of the task's devices added if only they could train in it.

    `now` is the time in seconds since 1970, at which the task's devices are counted.

    Raises:
        InvalidRunInput: the input is invalid.
        DataNotFound: none of the devices may train.
    """
    wanted = parse_input(given)
    if not falls_to_devices(stores, wanted):
        return {**given}
    task = wanted.task
    spec = find_current_spec(stores.models, wanted.task)
    # `count.total` has all devices of the task, `count.training` those that ask for work, and `count.may_train` those
    # of them that are not suspended.
    count = None if stores.devices is None else stores.devices.task_devices.count(task, now)
    if count is not None and count.may_train:
        # An evaluation trains nothing, so it gets the usual number even for a learner.
        size = choose_round_size(count.may_train, None if wanted.is_evaluation else spec)
        # A round gets enough devices for the input's goal and quorums, as far as the task has them.
        size = max(size, min(wanted.fewest_seats, count.may_train))
        # A `clients_per_round` that the user has set becomes the number of devices.
        is_given = "clients_per_round" in wanted.model_fields_set
        return {**given, "cohort": {"device": wanted.clients_per_round if is_given else size}}
    # No device may train. The cases below name the most specific cause that is known.
    if count is not None and count.training:
        raise DataNotFound(
            f"the devices that train task {task!r} are all suspended: `edgetrain devices clients` lists them, and "
            "`edgetrain devices restore NAME` lifts a suspension (of a fleet, with --fleet)"
        )
    start = (
        f"start them with `edgetrain device run --task {task} --train DIR`, or let the run wait for some with --devices"
    )
    # `SAMPLE_TASK` is the task whose data `edgetrain setup` imports. It gets no advice to enrol or to import here.
    if task != SAMPLE_TASK and stores.devices is not None and stores.devices.task_devices.has_revoked_trainers(task):
        raise DataNotFound(
            f"the devices that asked for the work of task {task!r} are revoked: "
            "enrol devices with `edgetrain devices enrol NAME`. "
            f"Then {start}"
        )
    if count is not None and count.total:
        raise DataNotFound(f"no device of task {task!r} has offered labelled examples: {start}")
    if spec is not None and spec.trainer is None and task != SAMPLE_TASK:
        raise DataNotFound(
            f"DataBucket has no data for task {task!r}, and no device has asked for its work. "
            f"If its data are on devices, {start}. "
            f"If they may be uploaded, import some first with `edgetrain data import --task {task}`"
        )
    # The input stays as it is, and the later checks report what the task lacks.
    return {**given}
