"""Devices in the state table: their keys, used tokens, roll-outs, reports and failures.

The API, the commands and the periodic functions all use `DeviceStore`. Its attributes lead to the related stores, such
as the enrolment codes and the counts for monitoring.
"""

import secrets
from collections.abc import Callable, Iterable
from functools import partial

from edgetrain import limits
from edgetrain.aws import row_keys
from edgetrain.contracts import CheckIn, Contract, DeviceRow, ReportRow, Rollout, VersionFailure
from edgetrain.contracts.devices import DeviceState
from edgetrain.contracts.seen import SeenDevice
from edgetrain.errors import DeviceNotFound
from edgetrain.server.state.change_effects import change_and_record, compare_rollouts
from edgetrain.server.state.changes import ChangeStore
from edgetrain.server.state.fleet.codes import Codes
from edgetrain.server.state.fleet.device_names import DeviceNames
from edgetrain.server.state.fleet.monitoring import MonitoringStore
from edgetrain.server.state.fleet.pollers import Pollers
from edgetrain.server.state.fleet.task_devices import TaskDevices
from edgetrain.server.state.run_index import read_places
from edgetrain.server.state.run_numbers import RunPlace
from edgetrain.server.state.schedules import ScheduleStore
from edgetrain.server.state.seen import apply_once, check_device
from edgetrain.storage.rows import TableRows


class _Spent(Contract):
    """The row of a used token. `by` identifies the request that used it."""

    by: str


class DeviceStore:
    """The devices' rows in DynamoDB.

    Each method raises `TransientError` if a retry may succeed, and `ChangedMeanwhile` if a device is not as `seen`.
    """

    def __init__(self, rows: TableRows) -> None:
        self._rows = rows
        #: The index of the devices by name.
        self.names = DeviceNames(rows)
        #: The record of each task's devices.
        self.task_devices = TaskDevices(rows)
        #: The enrolment codes of devices and sites.
        self.codes = Codes(rows)
        #: The counts of devices and the endpoint, and what has followed from them.
        self.monitoring = MonitoringStore(rows)
        #: The schedules, which follow the roll-outs.
        self.schedules = ScheduleStore(rows)
        #: The sample of the clients that poll the API.
        self.pollers = Pollers(rows)

    def add_device(self, row: DeviceRow) -> bool:
        """Add a device; return False if it exists already."""
        # The index comes first: readers skip a name without a device, but would never find a device without one.
        self.names.add(row)
        return self._rows.add(row_keys.DYNAMO_DEVICES, row.device, row)

    def device(self, device: str) -> DeviceRow | None:
        """Return a device by its id, or None."""
        return self._rows.get(row_keys.DYNAMO_DEVICES, device, DeviceRow)

    def devices(self) -> list[DeviceRow]:
        """Return all devices, by id."""
        return list(self.enrolled())

    def enrolled(self) -> Iterable[DeviceRow]:
        """Read the same rows page by page."""
        return self._rows.all(row_keys.DYNAMO_DEVICES, DeviceRow)

    def revoke(self, device: str, at: str, seen: SeenDevice | None = None) -> DeviceRow:
        """Revoke a device. A device that was revoked before keeps the earlier time.

        Raises:
            DeviceNotFound: there is none.
        """
        return self._change(device, lambda row: {"revoked_at": row.revoked_at or at}, seen)

    def suspend(self, device: str, at: str | None, seen: SeenDevice | None = None) -> DeviceRow:
        """Suspend a device, or with None lift its suspension. One that is suspended already keeps the earlier time.

        Raises:
            DeviceNotFound: there is none.
        """
        # `at` None lifts the suspension. Otherwise an earlier time stays.
        return self._change(device, lambda row: {"suspended_at": at and (row.suspended_at or at)}, seen)

    def rename(self, device: str, name: str, seen: SeenDevice | None = None) -> DeviceRow:
        """Change the name in a device's row. `rename_device` also keeps names unique, and their index right.

        Raises:
            DeviceNotFound: there is none.
        """
        # `enrolled_as` keeps the device's first name through all renamings.
        return self._change(device, lambda row: {"name": name, "enrolled_as": row.enrolled_as or row.name}, seen)

    def _change(
        self, device: str, fields: Callable[[DeviceRow], dict[str, str | None]], seen: SeenDevice | None
    ) -> DeviceRow:
        def changed(row: DeviceRow | None) -> DeviceRow:
            if row is None:
                raise DeviceNotFound(f"there is no device {device}: `edgetrain devices list` lists all devices")
            check_device(seen, row)
            return row.model_copy(update=fields(row))

        return self._rows.change(row_keys.DYNAMO_DEVICES, device, DeviceRow, apply_once(changed))

    def spend(self, device: str, token: str, until: float) -> bool:
        """Mark a token as used; return False if it was used before. The mark is kept at least until `until`."""
        # With a random body, `claim` recognises this request's own row if boto3 repeats the write.
        mine = _Spent(by=secrets.token_hex(16))
        return self._rows.claim(row_keys.dynamo_spent(device), token, mine, expires_at=until)

    def rollout(self, task: str) -> Rollout | None:
        """Return a task's roll-out, or None."""
        return self._rows.get(row_keys.DYNAMO_ROLLOUTS, task, Rollout)

    def rollouts(self) -> list[Rollout]:
        """Return the roll-outs of all tasks."""
        return list(self._rows.all(row_keys.DYNAMO_ROLLOUTS, Rollout))

    def change_rollout(self, task: str, change: Callable[[Rollout | None], Rollout]) -> Rollout:
        """Replace a task's roll-out by the result of `change` (`TableRows.change`)."""
        write = partial(self._rows.change, row_keys.DYNAMO_ROLLOUTS, task, Rollout)
        return change_and_record(ChangeStore(self._rows), write, change, compare_rollouts)

    def put_report(self, row: ReportRow, state: DeviceState | None = None) -> None:
        """Store a device's latest report on a task, which also makes it one of that task's devices.

        If its `state` has changed, that is added to its history.
        """
        self._rows.put(row_keys.DYNAMO_REPORTS, row_keys.dynamo_report(row.device, row.report.task), row)
        self.task_devices.add(row, state)

    def reports(self, device: str | None = None) -> list[ReportRow]:
        """Return the latest report for each task, of one device or of all."""
        prefix = "" if device is None else row_keys.dynamo_report(device, "")
        return list(self._rows.all(row_keys.DYNAMO_REPORTS, ReportRow, prefix))

    def reports_after(self, device: str | None) -> Iterable[ReportRow]:
        """Read page by page the reports of the devices whose ids follow this one, or of all."""
        after = "" if device is None else row_keys.dynamo_report(device, "~")  # it follows every task's name
        return self._rows.all(row_keys.DYNAMO_REPORTS, ReportRow, after=after)

    def devices_by_id(self, devices: Iterable[str]) -> list[DeviceRow]:
        """Return the rows of these devices."""
        return self._rows.get_many([(row_keys.DYNAMO_DEVICES, device) for device in devices], DeviceRow)

    def check_ins(self, task: str, devices: Iterable[str]) -> list[CheckIn]:
        """Return the rows of those of these devices that have asked for work on a task."""
        return self._rows.get_many([(row_keys.dynamo_check_ins(task), device) for device in devices], CheckIn)

    def find_runs(self, run_ids: Iterable[str]) -> dict[str, RunPlace]:
        """Return the numbers of the runs that check-ins name, by id."""
        return read_places(self._rows, run_ids)

    def fail(self, task: str, device: str, failure: VersionFailure) -> tuple[bool, int]:
        """Record that a version has failed on a device.

        Returns:
            Whether this was new, and on how many devices it has failed in that roll-out. The count stops at the number
            that halts any roll-out.
        """
        # Each roll-out has a partition with one row for each device, so a device's repeated report counts once.
        partition = row_keys.dynamo_failures(task, failure.sequence)
        is_news = self._rows.add(partition, device, failure)
        failures, _ = self._rows.page(partition, VersionFailure, limit=limits.ROLLOUT_FAILED_DEVICES)
        return is_news, len(failures)
