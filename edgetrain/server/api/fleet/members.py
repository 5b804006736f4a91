"""Describe devices and sites as operators see them, for the routes below `/devices` and `/sites`.

`Fleet` reads a page of devices with their *reports* and *check-ins*, which `history/devices.py` joins. A site has its
row and its recent jobs.

`list_fleet.py` and `change_fleet.py` have the routes. Nothing is written here.

A device's *health* in a task is judged from its report and the task's roll-out (`federated/fleet/health.py`). It is
*silent* if its report is too old, and *absent* if a round has waited for it in vain and it has not returned. A site's
*job* is the row of its latest work in one run, and a *visit* is the time at which it fetched work.

Times are either seconds since 1970, or ISO 8601 text in UTC, which `utc` makes of them. Such texts are compared and
sorted as strings.
"""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from functools import partial
from itertools import chain, groupby
from typing import Final, Literal

from edgetrain import limits
from edgetrain.common.at_once import map_at_once
from edgetrain.contracts import DeviceRow, ReportRow, SiteJob, SiteRow
from edgetrain.contracts.devices import DeviceHealth
from edgetrain.contracts.listed.devices import DeviceEntry, DeviceHistory, DeviceRun
from edgetrain.contracts.sites.at_operator import SiteVisit
from edgetrain.errors import RequestRefused
from edgetrain.federated.fleet.health import assess_health
from edgetrain.federated.privacy.site_budgets import compute_site_epsilon
from edgetrain.ids import is_id
from edgetrain.server.api.fleet.messages import SiteBudget, SiteEntry, SiteRefusal
from edgetrain.server.api.http import shown, utc
from edgetrain.server.history.devices import describe_devices
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.sites import SiteStore, region_of
from edgetrain.server.state.fleet.task_devices import MEMBER_SECONDS
from edgetrain.server.state.trained_tasks import Programs, trained_tasks

#: Devices or sites whose rows are read concurrently.
AT_ONCE: Final = 8
#: The most refusals that a site's entry lists.
SITE_REFUSALS: Final = 5


@dataclass(frozen=True)
class Fleet:
    """The devices and sites of one deployment.

    `models` is ModelsBucket, which shows the tasks that can be trained. `now` returns the time in seconds since 1970.
    """

    devices: DeviceStore
    sites: SiteStore
    models: Programs
    now: Callable[[], float]

    def device(self, device: str) -> DeviceRow:
        """Return a device by its id.

        Raises:
            RequestRefused: no device has this id.
        """
        row = self.devices.device(device) if is_id(device) else None
        # A site also has a row among the devices, with its key.
        if row is None or row.is_site:
            raise RequestRefused(f"there is no device with the id {shown(device)}", code="device_not_found")
        return row

    def site(self, name: str) -> SiteRow:
        """Return a site by its name.

        Raises:
            RequestRefused: no site has this name.
        """
        row = self.sites.site(name) if is_id(name) else None
        if row is None:
            raise RequestRefused(f"no site named {shown(name)} has joined", code="site_not_found")
        return row

    def describe_with_history(self, row: DeviceRow) -> DeviceEntry:
        """Return a device as `device_entries` does, with its recent runs and its changes of version and health."""
        (entry,) = self.device_entries([row])
        # A check-in's `recent_runs` has the device's part (`share`) in each of its latest runs that are not private.
        runs = [
            DeviceRun(task=training.task, run_id=run_id, **dict(share))
            for training in entry.training
            for check_in in self.devices.check_ins(training.task, [row.device])
            for run_id, share in reversed(check_in.recent_runs.items())
        ]
        places = self.devices.find_runs(run.run_id for run in runs)
        named = {one.run_id: {"number": one.number, "started_at": one.created_at} for one in places.values()}
        runs = [run.model_copy(update=named.get(run.run_id)) for run in runs]
        runs.sort(key=lambda run: run.at, reverse=True)
        history = DeviceHistory(states=tuple(self.devices.task_devices.read_states(row.device)), runs=tuple(runs))
        return entry.model_copy(update={"history": history})

    def device_entries(self, rows: Sequence[DeviceRow]) -> tuple[DeviceEntry, ...]:
        """Return these devices with their reports and their part in rounds."""
        ids = [row.device for row in rows]
        # Check-ins are stored by task, so each task is asked for these ids.
        tasks = trained_tasks(self.models) if ids else []
        by_task = map_at_once(lambda task: self.devices.check_ins(task, ids), tasks, AT_ONCE)
        check_ins = dict(zip(tasks, by_task, strict=True))
        reports = list(chain.from_iterable(map_at_once(self.devices.reports, ids, AT_ONCE)))
        return describe_devices(
            rows,
            reports=reports,
            check_ins=check_ins,
            rollouts=self.devices.rollouts(),
            sources=self.devices.monitoring.find_sources(reports).values(),
            now=self.now(),
        )

    def find_unhealthy(
        self, limit: int, after: str | None, *, with_missing: bool
    ) -> tuple[list[DeviceRow], str | None]:
        """Return a page of unhealthy devices, and the id after which the next page begins (None: there is none).

        Health is computed from reports, so devices have to be searched. One request searches a bounded number, which is
        why a page can be empty and still have a successor.

        Args:
            limit: The most devices to return.
            after: The id after which to search; None begins with the first.
            with_missing: Whether to add devices that have fallen silent, or for which a round has waited in vain.
        """
        # The reports come sorted by device. `unread` is the first device that this request does not search, if any.
        page: dict[str, list[ReportRow]] = {}
        unread = None
        for device, reports in groupby(self.devices.reports_after(after), lambda row: row.device):
            if sum(map(len, page.values())) >= limits.FLEET_SEARCHED_DEVICES:
                unread = device
                break
            page[device] = list(reports)
        assess = self._make_assessor(chain.from_iterable(page.values()))
        # With `with_missing`, this also gets the silent and the absent devices.
        unhealthy = list[str]()
        since = utc(self.now() - MEMBER_SECONDS, "seconds")  # a device that is silent for longer has left its task

        def is_wanted(row: ReportRow) -> bool:
            health = assess(row).health
            return health == "unhealthy" or (with_missing and health == "silent" and row.reported_at > since)

        # Absent devices are known from their check-ins, and may have no report.
        marked = self._list_marked_absent() if with_missing else {}
        ids = sorted({*page, *(device for one in marked.values() for device in one if device > (after or ""))})
        ids = [*(device for device in ids if unread is None or device < unread), *filter(None, [unread])]
        ids = ids[: limits.FLEET_SEARCHED_DEVICES + 1]
        find = partial(self.devices.task_devices.find, now=self.now())
        absent = {one.row.device for task in marked for one in find(task, marked[task] & {*ids}) if one.is_absent}
        for searched, device in enumerate(ids):
            if len(unhealthy) == limit or device == unread or searched == limits.FLEET_SEARCHED_DEVICES:
                break
            after = device
            if device in absent or any(map(is_wanted, page.get(device, ()))):
                unhealthy.append(device)
        else:  # all remaining devices were searched
            after = None
        return [row for row in self.devices.devices_by_id(unhealthy) if row.revoked_at is None], after

    def _list_marked_absent(self) -> dict[str, set[str]]:
        """Return, by task, the ids of the clients for which a round has waited in vain."""
        tasks = trained_tasks(self.models)
        return dict(zip(tasks, map_at_once(self.devices.task_devices.list_marked_absent, tasks, AT_ONCE), strict=True))

    def _make_assessor(self, reports: Iterable[ReportRow]) -> Callable[[ReportRow], DeviceHealth]:
        """Return a function that judges any of these reports.

        The roll-outs and the judgements of drift (`sources`, by device and task) are read once for all of them.
        """
        sources = self.devices.monitoring.find_sources(reports)
        rollouts = {rollout.ordered.task: rollout for rollout in self.devices.rollouts()}
        return lambda row: assess_health(
            row, rollouts.get(row.report.task), self.now(), sources.get((row.device, row.report.task))
        )

    def site_entries(self, rows: Sequence[SiteRow]) -> tuple[SiteEntry, ...]:
        """Return these sites with what has become of their recent work."""
        jobs = map_at_once(self.sites.jobs_of, [row.name for row in rows], AT_ONCE)
        return tuple(_site(row, site_jobs, self.now()) for row, site_jobs in zip(rows, jobs, strict=True))


def _visit(job: SiteJob) -> SiteVisit | None:
    """Return the site's latest visit in a run. A row without visits only says whether it has fetched this work."""
    return job.visit or (SiteVisit(at=job.opened_at, software=None) if job.outcome.has_asked else None)


def _site(row: SiteRow, jobs: list[SiteJob], now: float) -> SiteEntry:
    """Build a site's entry from its row and its jobs."""
    # Jobs from before the site joined belong to an earlier site with this name. The others are sorted newest first.
    jobs = sorted((job for job in jobs if utc(job.opened_at) >= row.joined_at), key=lambda job: -job.opened_at)
    # `failure` is the name of an error and a sentence. It is also set while a site has simply not answered yet, so only
    # work that is over counts.
    refusals = [
        SiteRefusal(run_id=job.terms.run_id, round=job.terms.round, at=utc(job.opened_at, "seconds"), reason=failure[1])
        for job in jobs
        if (failure := job.outcome.failure) is not None and (job.outcome.has_ended or now >= job.deadline)
    ]
    visits = (visit for visit in map(_visit, jobs) if visit is not None and utc(visit.at) >= row.joined_at)
    visit = max(visits, key=lambda visit: visit.at, default=None)
    # `declared` has what the site requires of runs, such as masks and a privacy budget, once it has said so.
    budget = None if row.declared is None else row.declared.budget
    state: Literal["joined", "suspended", "left"] = "joined"
    if row.left_at:
        state = "left"
    elif row.suspended_at:
        state = "suspended"
    return SiteEntry(
        **row.model_dump(include={"name", "account", "tasks", "joined_at", "left_at"}),
        state=state,
        # `wake` is the ARN by which the operator wakes the site, or None for a site that asks for work by itself.
        region=row.wake and region_of(row.wake),
        suspended_at=row.suspended_at,
        seen_at=None if visit is None else utc(visit.at, "seconds"),
        software=None if visit is None else visit.software,
        invited=row.invited_tasks,
        refusals=tuple(refusals[:SITE_REFUSALS]),
        budget=None if budget is None else SiteBudget(epsilon=budget.epsilon, spent=compute_site_epsilon(budget)),
        masks=None if row.declared is None else row.declared.masks,
        peers=() if row.declared is None else tuple(sorted(row.declared.peers)),
    )
