"""Devices and sites as operators see them. The rows that are read are only those of the devices and sites that are shown."""

from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import Final

from edgetrain import keys
from edgetrain.api.fleet_messages import DeviceEntry, DeviceModelEntry, DeviceTraining, SiteEntry, SiteRefusal
from edgetrain.api.http import shown, utc
from edgetrain.contracts import CheckIn, DeviceRow, ReportRow, SiteJob, SiteRow
from edgetrain.errors import RequestRefused
from edgetrain.stores.devices import DeviceStore
from edgetrain.stores.sites import SiteStore
from edgetrain.stores.trained_tasks import Programs, trained_tasks

#: Devices or sites whose rows are read concurrently.
AT_ONCE: Final = 8
SITE_REFUSALS: Final = 5


@dataclass(frozen=True)
class Fleet:
    """The devices and sites of one deployment. `now` is in seconds since 1970."""

    devices: DeviceStore
    sites: SiteStore
    models: Programs
    now: Callable[[], float]

    def device(self, device: str) -> DeviceRow:
        """Return a device by its id.

        Raises:
            RequestRefused: there is none.
        """
        row = self.devices.device(device) if keys.is_id(device) else None
        if row is None or row.is_site:
            raise RequestRefused(f"there is no device with the id {shown(device)}", code="device_not_found")
        return row

    def site(self, name: str) -> SiteRow:
        """Return a site by its name.

        Raises:
            RequestRefused: there is none.
        """
        row = self.sites.site(name) if keys.is_id(name) else None
        if row is None:
            raise RequestRefused(f"no site named {shown(name)} has joined", code="site_not_found")
        return row

    def device_entries(self, rows: Sequence[DeviceRow]) -> tuple[DeviceEntry, ...]:
        """Return these devices with their reports and their part in rounds."""
        ids = [row.device for row in rows]
        training: dict[str, list[DeviceTraining]] = {device: [] for device in ids}
        for task in trained_tasks(self.models) if ids else ():
            for check_in in self.devices.check_ins(task, ids):
                training[check_in.client].append(_training(task, check_in))
        with ThreadPoolExecutor(AT_ONCE) as pool:
            return tuple(map(_device, rows, pool.map(self.devices.reports, ids), training.values()))

    def site_entries(self, rows: Sequence[SiteRow]) -> tuple[SiteEntry, ...]:
        """Return these sites with what has become of their recent work."""
        with ThreadPoolExecutor(AT_ONCE) as pool:
            jobs = pool.map(self.sites.jobs_of, [row.name for row in rows])
            return tuple(_site(row, own, self.now()) for row, own in zip(rows, jobs, strict=True))


def _training(task: str, row: CheckIn) -> DeviceTraining:
    return DeviceTraining(
        task=task,
        examples=row.availability.examples,
        seen_at=utc(row.seen_at, "seconds"),
        counted=row.counted,
        refused=row.refused,
        reason=row.reason,
        suspended_at=row.set_aside_at,
    )


def _device(row: DeviceRow, reports: list[ReportRow], training: list[DeviceTraining]) -> DeviceEntry:
    latest = max(reports, key=lambda report: report.reported_at, default=None)
    fields = set(DeviceModelEntry.model_fields)
    return DeviceEntry(
        device=row.device,
        name=row.name,
        state="revoked" if row.revoked_at else "suspended" if row.suspended_at else "enrolled",
        enrolled_at=row.enrolled_at,
        suspended_at=row.suspended_at,
        revoked_at=row.revoked_at,
        seen_at=max([*(one.reported_at for one in reports), *(one.seen_at for one in training)], default=None),
        software=None if latest is None else latest.report.software,
        models=tuple(
            DeviceModelEntry(**one.report.model_dump(include=fields), reported_at=one.reported_at) for one in reports
        ),
        training=tuple(training),
    )


def _site(row: SiteRow, jobs: list[SiteJob], now: float) -> SiteEntry:
    # Earlier work is that of a site that had the name before.
    jobs = sorted((job for job in jobs if utc(job.opened_at) >= row.joined_at), key=lambda job: -job.opened_at)
    refusals = [
        SiteRefusal(run_id=job.terms.run_id, round=job.terms.round, at=utc(job.opened_at, "seconds"), reason=failure[1])
        for job in jobs
        if (failure := job.outcome.failure) is not None and (job.outcome.has_ended or now >= job.deadline)
    ]
    return SiteEntry(
        **row.model_dump(include={"name", "account", "tasks", "joined_at", "left_at"}),
        state="left" if row.left_at else "suspended" if row.suspended_at else "joined",
        region=row.wake and row.wake.split(":")[3],
        suspended_at=row.suspended_at,
        seen_at=next((utc(job.opened_at, "seconds") for job in jobs if job.outcome.has_asked), None),
        refusals=tuple(refusals[:SITE_REFUSALS]),
    )
