"""Correct what a device remembers: the privacy that it has spent, its limit, or the examples that it has trained on."""

from pathlib import Path

from edgetrain.arguments.calls import word_for_python
from edgetrain.clients.device import ledger
from edgetrain.clients.device.home import choose_folder
from edgetrain.clients.device.omitted_limit import lift_limit
from edgetrain.clients.device.terms import check_task
from edgetrain.clients.device.trained_examples import forget_examples
from edgetrain.errors import UsageError
from edgetrain.migrations.folders.devices import migrate_device


@word_for_python()
def confirm_device(
    *,
    epsilon: float | None = None,
    example_epsilon: float | None = None,
    without_limit: str | None = None,
    folder: str | Path | None = None,
) -> None:
    """Confirm all the privacy that this device has ever spent, so that it trains again after losing its budget file.

    Args:
        epsilon: The total against `max_epsilon`.
        example_epsilon: The total against a policy's `max_example_epsilon`.
        without_limit: A task that may be trained without a privacy limit, although this device has had one.
        folder: The device's folder, as in `Device`.

    Raises:
        DeviceNotEnrolled: The folder has no device.
        UsageError: The device awaits no confirmation, or a figure is missing or below what is recorded.
    """
    device_folder = choose_folder(folder)
    migrate_device(device_folder)
    if without_limit is None or epsilon is not None or example_epsilon is not None:
        ledger.confirm_spending(device_folder, example_epsilon, epsilon)
    if without_limit is not None:
        lift_limit(device_folder, without_limit)


@word_for_python()
def forget_device_training(task: str, *, folder: str | Path | None = None) -> None:
    """Start afresh: let all examples of a task count as new, so that this device has a whole test set again.

    Figures are then too good for every model that has trained here before, or that continues one.

    Args:
        task: The task's name.
        folder: The device's folder, as in `Device`.

    Raises:
        UsageError: The device has not trained this task.
    """
    check_task(task)
    training = choose_folder(folder) / "training" / task
    if not training.is_dir():
        raise UsageError(f"the device in {choose_folder(folder)} has not trained task {task}: expected one that it has")
    migrate_device(choose_folder(folder))
    forget_examples(training)
