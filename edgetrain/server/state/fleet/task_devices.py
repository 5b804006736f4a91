"""The record of a task's devices: those that have recently reported on it, or asked for its work (ADR 86).

It consists of the task's *check-ins*, one row for each client that asks for work, and of an index of its reports. No
counter is kept: each answer is computed from these rows and the devices' own, so retries, revocations and suspensions
cannot falsify it. Device ids are hashes, so the first rows are a random sample of a large fleet, from which its size is
estimated.

A *report* is a device's latest status on one task. Reports are stored by device, so the *index* lists their devices by
task. *Work* is taking part in a round. A *roll-out* brings a new version to a task's devices. In the state table,
`page` returns some rows and the last one's sort key, or None in its place if no more follow.
"""

import zlib
from bisect import bisect_left
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from datetime import datetime
from typing import Final

from edgetrain import limits
from edgetrain.common import row_keys
from edgetrain.contracts import CheckIn, Contract, DeviceRow, Identifier, ReportRow
from edgetrain.contracts.base import optional
from edgetrain.contracts.devices import DeviceState
from edgetrain.federated.fleet.rollouts import Candidates
from edgetrain.server.state.changes import new_position
from edgetrain.storage.rows import WRITES_AT_ONCE, TableRows

#: A device belongs to a task for this long after it was last seen with it.
MEMBER_SECONDS: Final = limits.CHECK_IN_DAYS * 86_400
#: A report renews its row of the index only after this time, which saves writes. The row expires that much later.
RENEW_SECONDS: Final = 86_400
#: The ids of all browsers sort between these two, and those of no device.
BROWSERS_FROM = "b-"
BROWSERS_TO = "b."
#: The digits of a device's id, in order.
DIGITS: Final = "0123456789abcdef"


class Reporter(Contract):
    """A row of the index of a task's reports."""

    device: Identifier
    renewed_at: float
    #: A checksum of the device's latest `DeviceState`. Each report reads this row anyway.
    state: int | None = optional()


class _Progress(Contract):
    """The sort key up to which the reports that earlier releases stored are in the index."""

    after: str | None = None
    is_complete: bool = False


@dataclass(frozen=True)
class TaskDevice:
    """One of a task's devices, with its latest report on the task and its latest request for work.
    It has at least one of them.
    """

    row: DeviceRow
    report: ReportRow | None
    check_in: CheckIn | None

    @property
    def seen_at(self) -> float:
        """Return when it last reported or asked for work, in seconds since 1970."""
        return max(_read_time(self.report) if self.report else 0, self.check_in.seen_at if self.check_in else 0)

    @property
    def trains(self) -> bool:
        """Return whether it asks for work. Otherwise it only makes predictions."""
        return self.check_in is not None

    @property
    def is_absent(self) -> bool:
        """Return whether a round has waited for it in vain, although it may train, and it has not returned since."""
        return self.check_in is not None and self.check_in.is_absent and self.may_train and _can_belong(self.row)

    @property
    def may_train(self) -> bool:
        """Return whether it asks for work, and neither an operator nor refused updates have suspended it."""
        # `set_aside_at` is the suspension after refused updates, and `suspended_at` is the operator's.
        return self.check_in is not None and not (self.check_in.set_aside_at or self.row.suspended_at)


@dataclass(frozen=True)
class DeviceCount:
    """The numbers of a task's devices: all, those that ask for work, and those of them that are not suspended."""

    total: int
    training: int
    may_train: int
    #: False if they are estimated from a sample. They are then at least as large as the numbers in the sample.
    is_exact: bool


@dataclass(frozen=True)
class DeviceSample:
    """All of a task's devices by id, or a random sample of a large fleet, and the fleet's numbers."""

    devices: tuple[TaskDevice, ...]
    count: DeviceCount

    @property
    def candidates(self) -> Candidates:
        """Return them as the devices that a roll-out can select."""
        return Candidates([one.row.device for one in self.devices], self.count.total)

    @property
    def reports(self) -> list[ReportRow]:
        """Return the reports of those that have one."""
        return [one.report for one in self.devices if one.report is not None]


@dataclass(frozen=True)
class _Ids:
    """The ids in one page of rows. `last` is the id up to which the page is complete, or None if no page follows."""

    ids: frozenset[str]
    last: str | None


class TaskDevices:
    """The record in one table. Revoked devices, sites and browsers are not in it.
    Methods raise `TransientError` if a retry may succeed.
    """

    def __init__(self, rows: TableRows) -> None:
        self._rows = rows

    def count(self, task: str, now: float) -> DeviceCount:
        """Return the numbers of a task's devices. They are exact up to `limits.SAMPLED_DEVICES`."""
        return self.sample(task, now).count

    def sample(self, task: str, now: float, *, size: int = limits.SAMPLED_DEVICES) -> DeviceSample:
        """Return the first `size` devices that report and the first `size` that ask for work.

        The result also has the numbers of all devices, which are estimates if there are more.
        """
        pages = self._read_ids(task, size, None)
        devices = self.find(task, {device for page in pages for device in page.ids}, now)

        def count(is_counted: Callable[[TaskDevice], bool]) -> int:
            ids = {member.row.device for member in devices if is_counted(member)}
            # Each page gives an estimate from its own range of ids. The largest counts, but no less than was found.
            return max(len(ids), *(estimate_count(len(ids & page.ids), page.last) for page in pages))

        numbers = DeviceCount(
            total=count(lambda _: True),
            training=count(lambda member: member.trains),
            may_train=count(lambda member: member.may_train),
            is_exact=all(page.last is None for page in pages),
        )
        return DeviceSample(tuple(devices), numbers)

    def page(
        self, task: str, now: float, *, limit: int, after: str | None = None
    ) -> tuple[list[TaskDevice], str | None]:
        """Return at most `limit` devices by id, and the `after` of the next page, if any.

        Also a page before the last may be short.
        """
        pages = self._read_ids(task, limit, after)
        # The sources of ids end at different places. Only up to the earliest end is the page complete.
        last = min((page.last for page in pages if page.last is not None), default=None)
        ids = sorted({device for page in pages for device in page.ids if last is None or device <= last})
        return self.find(task, ids[:limit], now), ids[limit - 1] if len(ids) > limit else last

    def has(self, task: str, device: str, now: float) -> bool:
        """Return whether a device belongs to a task."""
        return bool(self.find(task, [device], now))

    def has_revoked_trainers(self, task: str) -> bool:
        """Return whether revoked devices are among the first that have asked for a task's work."""
        ids = self._read_check_ins(task, limits.SAMPLED_DEVICES, None).ids
        rows = self._rows.get_many([(row_keys.DYNAMO_DEVICES, device) for device in sorted(ids)], DeviceRow)
        return any(row.revoked_at for row in rows)

    def find(self, task: str, devices: Iterable[str], now: float) -> list[TaskDevice]:
        """Return those of these devices that belong to a task, by id."""
        rows = self._rows.get_many([(row_keys.DYNAMO_DEVICES, device) for device in sorted({*devices})], DeviceRow)
        rows = [row for row in rows if _can_belong(row)]
        since = now - MEMBER_SECONDS
        wanted = [(row_keys.DYNAMO_REPORTS, row_keys.dynamo_report(row.device, task)) for row in rows]
        reports = {one.device: one for one in self._rows.get_many(wanted, ReportRow) if _read_time(one) > since}
        wanted = [(row_keys.dynamo_check_ins(task), row.device) for row in rows]
        check_ins = {one.client: one for one in self._rows.get_many(wanted, CheckIn) if one.seen_at > since}
        found = (TaskDevice(row, reports.get(row.device), check_ins.get(row.device)) for row in rows)
        return [one for one in found if one.report or one.check_in]

    def find_absent(self, task: str, now: float) -> list[TaskDevice]:
        """Return a task's absent devices. This reads one page, because rounds mark them only in small fleets."""
        rows, _ = self._rows.page(row_keys.dynamo_check_ins(task), CheckIn, limit=limits.MAX_AWAITED_CLIENTS)
        return [one for one in self.find(task, (row.client for row in rows if row.is_absent), now) if one.is_absent]

    def read_all_check_ins(self, task: str) -> Iterator[CheckIn]:
        """Read page by page the check-ins of a task's devices, also of revoked ones, and skip those of browsers."""
        partition = row_keys.dynamo_check_ins(task)
        for row in self._rows.all(partition, CheckIn):
            if row.client.startswith(BROWSERS_FROM):
                yield from self._rows.all(partition, CheckIn, after=BROWSERS_TO)
                return
            yield row

    def read_reporters(self, task: str) -> Iterator[str]:
        """Read page by page the ids in a task's index. `find` tells which of them still belong to it."""
        rows = self._rows.by_key(row_keys.dynamo_reporters(task), Reporter, page_rows=limits.SAMPLED_DEVICES)
        return (device for device, _ in rows)

    def find_newcomers(self) -> Candidates:
        """Return the enrolled devices that have not reported on any task.

        The caller's IAM role must also be allowed to query the devices' partition, and not only to get its rows.
        """
        rows, last = self._rows.page(row_keys.DYNAMO_DEVICES, DeviceRow, limit=limits.SAMPLED_DEVICES)
        reports, has_more = self._rows.page(row_keys.DYNAMO_REPORTS, ReportRow, limit=limits.SAMPLED_DEVICES)
        # The reports end early. Beyond their last device, it is unknown who has reported, so later ids are left out.
        if has_more:
            last = min(last or reports[-1].device, reports[-1].device)
        enrolled = {row.device for row in rows if _can_belong(row) and (last is None or row.device <= last)}
        ids = sorted(enrolled - {row.device for row in reports})
        return Candidates(ids, estimate_count(len(ids), last))

    def add(self, report: ReportRow, state: DeviceState | None = None) -> None:
        """Let a device join the task on which it reports, and add its `state` to its history if that has changed.

        Most calls only read.
        """
        partition = row_keys.dynamo_reporters(report.report.task)
        at = _read_time(report)
        known = self._rows.get(partition, report.device, Reporter)
        before = None if known is None else known.state
        # The checksum leaves out the state's time, so that only a real change counts.
        latest = before if state is None else zlib.crc32(state.model_dump_json(exclude={"at"}).encode())
        if state is not None and latest != before:
            at_exactly = datetime.fromisoformat(state.at).timestamp()
            history = row_keys.dynamo_device_states(report.device)
            # These sort keys count down, so the history is read newest first.
            self._rows.put(history, new_position(at_exactly), state, expires_at=at + limits.DEVICE_STATE_DAYS * 86_400)
        if known is None or known.renewed_at < at - RENEW_SECONDS or latest != before:
            row = Reporter(device=report.device, renewed_at=at, state=latest)
            self._rows.put(partition, report.device, row, expires_at=at + RENEW_SECONDS + MEMBER_SECONDS)

    def read_states(self, device: str) -> list[DeviceState]:
        """Return the latest changes of a device's version and health in all tasks, newest first."""
        return self._rows.page(row_keys.dynamo_device_states(device), DeviceState, limit=limits.SHOWN_DEVICE_STATES)[0]

    def remove(self, device: str) -> None:
        """Delete a revoked device's rows of the index, so that it takes no place in samples. Otherwise they expire."""
        for row in self._rows.all(row_keys.DYNAMO_REPORTS, ReportRow, row_keys.dynamo_report(device, "")):
            self._rows.delete(row_keys.dynamo_reporters(row.report.task), device)

    def catch_up(self) -> bool:
        """Add a page of the reports that earlier releases stored to the index. Return whether it has them all.

        Those releases kept no index. The function WatchFleet calls this each minute.
        """
        progress = self._read_progress()
        if progress.is_complete:
            return True
        reports, last = self._rows.page(
            row_keys.DYNAMO_REPORTS, ReportRow, limit=limits.REPORTS_AT_ONCE, after=progress.after
        )
        with ThreadPoolExecutor(WRITES_AT_ONCE) as pool:
            # Reading the results raises any error of a thread, before the progress is stored.
            list(pool.map(self.add, reports))
        self._rows.put(*row_keys.DYNAMO_REPORTERS_PROGRESS, _Progress(after=last, is_complete=last is None))
        return last is None

    def _read_progress(self) -> _Progress:
        return self._rows.get(*row_keys.DYNAMO_REPORTERS_PROGRESS, _Progress) or _Progress()

    def _read_ids(self, task: str, limit: int, after: str | None) -> Sequence[_Ids]:
        """Read a page of the index and one of the check-ins.

        Until the index is complete, also one of all tasks' reports.
        """
        reporters, last = self._rows.page(row_keys.dynamo_reporters(task), Reporter, limit=limit, after=after)
        pages = [_Ids(frozenset(one.device for one in reporters), last), self._read_check_ins(task, limit, after)]
        if not self._read_progress().is_complete:
            pages.append(self._read_reports(task, after))
        return pages

    def _read_check_ins(self, task: str, limit: int, after: str | None) -> _Ids:
        """Read a page of the devices' check-ins, and skip those of browsers."""
        rows, last = self._rows.page(row_keys.dynamo_check_ins(task), CheckIn, limit=limit, after=after)
        ids = frozenset(row.client for row in rows if row.kind == "device")
        if last is None or not last.startswith(BROWSERS_FROM):
            return _Ids(ids, last)
        # The page has ended among the browsers, so the reading jumps over the rest of them.
        rest = self._read_check_ins(task, max(limit - len(ids), 1), BROWSERS_TO)
        return _Ids(ids | rest.ids, rest.last)

    def _read_reports(self, task: str, after: str | None) -> _Ids:
        """Read a page of all tasks' reports, and return the devices after `after` that have one on this task."""
        # A report's sort key is its device and then its task, and "~" sorts after every task's name.
        start = None if after is None else row_keys.dynamo_report(after, "~")
        rows, last = self._rows.page(row_keys.DYNAMO_REPORTS, ReportRow, limit=limits.SAMPLED_DEVICES, after=start)
        ids = {row.device for row in rows if row.report.task == task}
        if last is None:
            return _Ids(frozenset(ids), None)
        # The page may end among the last device's reports, so its report on this task is read separately.
        cut = self._rows.get_many([(row_keys.DYNAMO_REPORTS, row_keys.dynamo_report(rows[-1].device, task))], ReportRow)
        return _Ids(frozenset(ids | {row.device for row in cut}), rows[-1].device)


def estimate_count(found: int, last: str | None) -> int:
    """Estimate how many devices of a kind there are, if `found` of them have ids up to `last`.

    Ids are uniformly distributed hex numbers, so `last` shows which fraction of them was seen. None means all.
    """
    if last is None:
        return found
    share = 1.0  # of all possible ids, up to `last`
    # This reads `last` as the hexadecimal fraction 0.last. Starting from 1 includes `last` itself.
    for digit in reversed(last):
        share = (bisect_left(DIGITS, digit) + share) / len(DIGITS)
    return round(found / min(share, 1))


def _can_belong(row: DeviceRow) -> bool:
    """Return whether a row is that of a device that is not revoked. Sites have rows of the same kind."""
    return row.revoked_at is None and not row.is_site


def _read_time(report: ReportRow) -> float:
    return datetime.fromisoformat(report.reported_at).timestamp()
