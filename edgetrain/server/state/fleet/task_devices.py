"""The record of a task's devices: those that have recently reported on it, or asked for its work (ADR 86).

It consists of the task's *check-ins*, one row for each client that asks for work, and of an index of its reports. No
counter is kept: each answer is computed from these rows and the devices' own, so retries, revocations and suspensions
cannot falsify it. Device ids are hashes, so the first rows are a random sample of a large fleet, from which its size is
estimated.

A sample costs up to three read units for each device, and a partition delivers 3,000 a second. So requests read only a
*small* fleet afresh. Of a larger one, WatchFleet takes the sample, and stores its summary and its ids in one row.

A *report* is a device's latest status on one task. Reports are stored by device, so the *index* lists their devices by
task. *Work* is taking part in a round. A *roll-out* brings a new version to a task's devices. In the state table,
`page` returns some rows and the last one's sort key, or None in its place if no more follow.
"""

import zlib
from bisect import bisect_left
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Final

from edgetrain import limits
from edgetrain.aws import row_keys
from edgetrain.contracts import CheckIn, Contract, DeviceRow, Identifier, ReportRow, Rollout
from edgetrain.contracts.base import optional
from edgetrain.contracts.devices import DeviceHealth, DeviceState
from edgetrain.contracts.fleet_summary import DeviceGroup, FleetSummary, VersionDevices
from edgetrain.federated.fleet.health import assess_health
from edgetrain.federated.fleet.selection import Candidates
from edgetrain.federated.fleet.stages import can_take_version
from edgetrain.server.state.changes import new_position
from edgetrain.server.state.fleet.monitoring import MonitoringStore
from edgetrain.storage.rows import TableRows

#: A device belongs to a task for this long after it was last seen with it.
MEMBER_SECONDS: Final = limits.CHECK_IN_DAYS * 86_400
#: A report renews its row of the index only after this time, which saves writes. The row expires that much later.
RENEW_SECONDS: Final = 86_400
#: The ids of all browsers sort between these two, and those of no device.
BROWSERS_FROM = "b-"
BROWSERS_TO = "b."
#: The digits of a device's id, in order.
DIGITS: Final = "0123456789abcdef"
#: A stored summary is renewed after this time for each sampled device: 1 minute for 200, and 5 for a full sample.
SUMMARY_SECONDS_PER_DEVICE: Final = 0.3
#: The same unless a roll-out has changed within `ROLLING_SECONDS`. Idle devices report only every few minutes.
IDLE_SECONDS_PER_DEVICE: Final = 1.0
ROLLING_SECONDS: Final = 3_600
#: The devices whose rows show that an operator has changed their whole fleet since its summary.
WITNESSES: Final = 3
#: If the ticks have not renewed it for this long, requests estimate from a small sample instead.
SUMMARY_VALID_SECONDS: Final = 1_800
#: The most names in each group of a summary.
NAMED_DEVICES: Final = 3


class Reporter(Contract):
    """A row of the index of a task's reports."""

    device: Identifier
    renewed_at: float
    #: A checksum of the device's latest `DeviceState`. Each report reads this row anyway.
    state: int | None = optional()


class _StoredSample(Contract):
    """What WatchFleet has found in its last sample of a large fleet."""

    summary: FleetSummary
    ids: tuple[str, ...]
    #: The first few of those that share counts.
    sharing: tuple[str, ...] = ()
    sampled_at: float
    #: Those of the first `WITNESSES` ids that an operator had not suspended.
    active: tuple[str, ...] = ()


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
        return self.trains and not self.is_suspended

    @property
    def is_suspended(self) -> bool:
        """Return whether an operator (`suspended_at`) or refused updates (`set_aside_at`) have suspended it."""
        return bool(self.row.suspended_at or (self.check_in and self.check_in.set_aside_at))


@dataclass(frozen=True)
class DeviceCount:
    """The numbers of a task's devices: all, those that ask for work, and those of them that are not suspended."""

    total: int
    training: int
    may_train: int
    #: False if they are estimated from a sample. They are then at least as large as the numbers in the sample.
    is_exact: bool


@dataclass(frozen=True)
class _Ids:
    """The ids in one page of rows. `last` is the id up to which the page is complete, or None if no page follows."""

    ids: frozenset[str]
    last: str | None


@dataclass(frozen=True)
class DeviceSample:
    """All of a task's devices by id, or a random sample of a large fleet. `pages` are where their ids come from."""

    devices: tuple[TaskDevice, ...]
    pages: Sequence[_Ids]

    def estimate(self, is_counted: Callable[[TaskDevice], bool]) -> int:
        """Return how many devices of the whole fleet are of a kind."""
        return _estimate({one.row.device for one in self.devices if is_counted(one)}, self.pages)

    @property
    def count(self) -> DeviceCount:
        """Return the fleet's numbers."""
        return DeviceCount(
            total=self.estimate(lambda _: True),
            training=self.estimate(lambda member: member.trains),
            may_train=self.estimate(lambda member: member.may_train),
            is_exact=_is_whole(self.pages),
        )

    @property
    def candidates(self) -> Candidates:
        """Return them as the devices that a roll-out can select."""
        ids = [one.row.device for one in self.devices]
        since = max(map(_read_time, self.reports), default=0) - limits.STAGE_IDLE_SECONDS
        able = {row.device for row in self.reports if can_take_version(row) and _read_time(row) >= since}
        return Candidates(ids, self.count.total, idle=frozenset(ids) - able)

    @property
    def reports(self) -> list[ReportRow]:
        """Return the reports of those that have one."""
        return [one.report for one in self.devices if one.report is not None]


class TaskDevices:
    """The record in one table. Revoked devices, sites and browsers are not in it.
    Methods raise `TransientError` if a retry may succeed.
    """

    def __init__(self, rows: TableRows) -> None:
        self._rows = rows

    def summary(self, task: str, now: float) -> FleetSummary:
        """Return the summary of a task's devices: a current one of a small fleet, and the stored one of a large fleet.

        Until WatchFleet has stored one, it is estimated from a small sample. The caller needs `READS_FLEET_SUMMARY`.
        """
        return self.examine(task, now)[0]

    def examine(self, task: str, now: float) -> tuple[FleetSummary, list[tuple[TaskDevice, DeviceHealth | None]]]:
        """Return the `summary`, and of a small fleet also each device, with its health if it has reported."""
        pages, stored = self._look_up(task, now)
        if stored is not None:
            return stored.summary, []
        sample = self._read_sample(task, pages, now)
        health, sharing = self._assess(task, sample, now)
        each = [(one, health.get(one.row.device)) for one in sample.devices] if _is_whole(pages) else []
        return _summarize(sample, health, sharing, now), each

    def count(self, task: str, now: float) -> DeviceCount:
        """Return the main numbers of `summary`, with fewer reads and grants."""
        pages, stored = self._look_up(task, now)
        if stored is None:
            return self._read_sample(task, pages, now).count
        summary = stored.summary
        return DeviceCount(summary.total, summary.training, summary.may_train, summary.is_exact)

    def find_candidates(
        self, task: str, now: float, *, size: int = limits.SAMPLED_DEVICES, with_sharing: bool = False
    ) -> Candidates:
        """Return the devices that a roll-out can select. Of a large fleet, no device's own rows are read.

        Until WatchFleet has stored its sample, they are the first `size` ids, of which a few may have left the task.
        Finding those that share counts needs `READS_FLEET_SUMMARY`.
        """
        pages, stored = self._look_up(task, now)
        if stored is not None:
            return Candidates(stored.ids, stored.summary.total, sharing=frozenset(stored.sharing))
        if _is_whole(pages):
            sample = self._read_sample(task, pages, now)
            return sample.candidates._replace(
                sharing=self._assess(task, sample, now)[1] if with_sharing else frozenset()
            )
        if size > limits.SMALL_FLEET_DEVICES:
            pages = self._read_ids(task, size, None)
        ids = {device for page in pages for device in page.ids}
        return Candidates(sorted(ids), _estimate(ids, pages))

    def renew_summary(self, task: str, now: float, rollout: Rollout | None = None) -> int:
        """Sample a large fleet and store the result, if that is due. Return how many devices were read."""
        pages, stored = self._look_up(task, now)
        is_rolling = (
            rollout is not None and now < datetime.fromisoformat(rollout.changed_at).timestamp() + ROLLING_SECONDS
        )
        seconds = SUMMARY_SECONDS_PER_DEVICE if is_rolling else IDLE_SECONDS_PER_DEVICE
        if _is_whole(pages) or (stored and now < stored.sampled_at + len(stored.ids) * seconds):
            return 0
        sample = self.sample(task, now)
        health, sharing = self._assess(task, sample, now)
        row = _StoredSample(
            summary=_summarize(sample, health, sharing, now),
            ids=(*sample.candidates.ids,),
            sharing=(*sorted(sharing - sample.candidates.idle)[: limits.SMALL_FLEET_DEVICES],),
            sampled_at=now,
            active=_list_active(one.row for one in sample.devices[:WITNESSES]),
        )
        self._rows.put(*row_keys.dynamo_fleet_summary(task), row, expires_at=now + SUMMARY_VALID_SECONDS)
        return max(len(page.ids) for page in sample.pages)

    def sample(self, task: str, now: float, *, size: int = limits.SAMPLED_DEVICES) -> DeviceSample:
        """Return the first `size` devices that report and the first `size` that ask for work.

        A request must not call this with more than `limits.SMALL_FLEET_DEVICES`.
        """
        return self._read_sample(task, self._read_ids(task, size, None), now)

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

    def has_revoked_trainers(self, task: str) -> bool:
        """Return whether revoked devices are among the first that have asked for a task's work."""
        ids = self._read_check_ins(task, limits.SMALL_FLEET_DEVICES, None).ids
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

    def list_marked_absent(self, task: str) -> set[str]:
        """Return the ids of the clients that rounds have marked as absent. `find` tells which of them still are.

        This reads one page, because rounds mark none in a larger fleet.
        """
        rows, _ = self._rows.page(row_keys.dynamo_check_ins(task), CheckIn, limit=limits.MAX_AWAITED_CLIENTS)
        return {row.client for row in rows if row.is_absent}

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

        The caller's IAM role must also be allowed to query the partitions of devices and reports.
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

    def _look_up(self, task: str, now: float) -> tuple[Sequence[_Ids], _StoredSample | None]:
        """Read as many ids as a small fleet has. If more follow, also the stored sample, unless that is outdated."""
        pages = self._read_ids(task, limits.SMALL_FLEET_DEVICES, None)
        stored = None if _is_whole(pages) else self._rows.get(*row_keys.dynamo_fleet_summary(task), _StoredSample)
        if stored is None or now >= stored.sampled_at + SUMMARY_VALID_SECONDS:
            return pages, None
        rows = self._rows.get_many([(row_keys.DYNAMO_DEVICES, device) for device in stored.ids[:WITNESSES]], DeviceRow)
        return pages, stored if _list_active(rows) == stored.active else None

    def _read_sample(self, task: str, pages: Sequence[_Ids], now: float) -> DeviceSample:
        return DeviceSample(tuple(self.find(task, {device for page in pages for device in page.ids}, now)), pages)

    def _assess(self, task: str, sample: DeviceSample, now: float) -> tuple[dict[str, DeviceHealth], frozenset[str]]:
        """Return the health of the devices that have reported, by id, and the ids of those that share counts."""
        reports = sample.reports
        rollout = self._rows.get(row_keys.DYNAMO_ROLLOUTS, task, Rollout) if reports else None
        monitoring = MonitoringStore(self._rows)
        sources = monitoring.find_sources(reports)
        health = {row.device: assess_health(row, rollout, now, sources.get((row.device, task))) for row in reports}
        sharing = {device for device, _ in sources}
        if rollout is not None:
            # A device that has just changed its version has shared counts only of the one that it has left.
            left = rollout.rejected_version or rollout.ordered.previous
            changed = (row.device for row in reports if row.device not in sharing and row.report.version != left)
            sharing |= monitoring.find_sharing(task, left, changed) if left else set()
        return health, frozenset(sharing)

    def _read_ids(self, task: str, limit: int, after: str | None) -> Sequence[_Ids]:
        """Read a page of the index and one of the check-ins."""
        reporters, last = self._rows.page(row_keys.dynamo_reporters(task), Reporter, limit=limit, after=after)
        return [_Ids(frozenset(one.device for one in reporters), last), self._read_check_ins(task, limit, after)]

    def _read_check_ins(self, task: str, limit: int, after: str | None) -> _Ids:
        """Read a page of the devices' check-ins, and skip those of browsers."""
        rows, last = self._rows.page(row_keys.dynamo_check_ins(task), CheckIn, limit=limit, after=after)
        ids = frozenset(row.client for row in rows if row.kind == "device")
        if last is None or not last.startswith(BROWSERS_FROM):
            return _Ids(ids, last)
        # The page has ended among the browsers, so the reading jumps over the rest of them.
        rest = self._read_check_ins(task, max(limit - len(ids), 1), BROWSERS_TO)
        return _Ids(ids | rest.ids, rest.last)


def _summarize(
    sample: DeviceSample, health: Mapping[str, DeviceHealth], sharing: frozenset[str], now: float
) -> FleetSummary:
    def group(is_member: Callable[[TaskDevice], bool]) -> DeviceGroup:
        names = sorted(one.row.name for one in sample.devices if is_member(one))
        return DeviceGroup(count=sample.estimate(is_member), names=tuple(names[:NAMED_DEVICES]))

    def count_running(version: int | None) -> VersionDevices:
        running = sample.estimate(lambda one: one.report is not None and one.report.report.version == version)
        return VersionDevices(version=version, devices=running)

    count = sample.count
    examples = [one.check_in.availability.examples for one in sample.devices if one.check_in and one.may_train]
    versions = sorted({row.report.version for row in sample.reports}, key=lambda version: -(version or 0))
    return FleetSummary(
        total=count.total,
        training=count.training,
        may_train=count.may_train,
        suspended=sample.estimate(lambda one: one.is_suspended),
        versions=tuple(map(count_running, versions)),
        unhealthy=group(lambda one: one.report is not None and health[one.row.device].health == "unhealthy"),
        silent=group(lambda one: one.report is not None and health[one.row.device].health == "silent"),
        absent=group(lambda one: one.is_absent),
        examples=sum(examples) * count.may_train // max(len(examples), 1),
        sharing_counts=sample.estimate(lambda one: one.row.device in sharing),
        is_exact=count.is_exact,
        made_at=datetime.fromtimestamp(now, UTC).isoformat(timespec="seconds"),
    )


def _list_active(rows: Iterable[DeviceRow]) -> tuple[str, ...]:
    return tuple(row.device for row in rows if not (row.suspended_at or row.revoked_at))


def _is_whole(pages: Sequence[_Ids]) -> bool:
    """Return whether these pages have the ids of all devices."""
    return all(page.last is None for page in pages)


def _estimate(ids: set[str], pages: Sequence[_Ids]) -> int:
    """Estimate how many devices of a kind there are, if these pages have the `ids` of that kind."""
    # Each page gives an estimate from its own range of ids. The largest counts, but no less than was found.
    return max(len(ids), *(estimate_count(len(ids & page.ids), page.last) for page in pages))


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
