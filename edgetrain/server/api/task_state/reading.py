"""Read the state of tasks: the one query behind `GET /state`, `edgetrain tasks state` and `Deployment.state`.

What all tasks share is read once, and then each task's own rows and files. A source that the caller may not see is not
read. One that fails becomes a *gap* in the answer, and the others are still shown.
"""

import time
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from functools import lru_cache, partial
from typing import Final

from edgetrain import keys, limits
from edgetrain.common.at_once import map_at_once
from edgetrain.contracts import DataIndex, DatasetPointer, Manifest, ProgramPointer, Rollout, RunRow, SiteRow, TaskSpec
from edgetrain.contracts.devices import RolloutDocument
from edgetrain.contracts.drift import Attention, Monitoring
from edgetrain.contracts.schedules import ScheduleEntry
from edgetrain.errors import ObjectNotFound, RequestRefused
from edgetrain.server.api.models.catalogue import Catalogue
from edgetrain.server.api.models.messages import VersionSummary
from edgetrain.server.api.models.summaries import summarise_version
from edgetrain.server.api.task_state.concluding import conclude
from edgetrain.server.api.task_state.facts import (
    Facts,
    FleetFacts,
    Rights,
    RunFacts,
    VersionFacts,
    find_offered_version,
)
from edgetrain.server.api.task_state.fleet import read_fleet
from edgetrain.server.api.task_state.messages import Gap, NumberedRun, Source, TaskClients, TaskStates, Work
from edgetrain.server.api.task_state.sources import Sources
from edgetrain.server.api.task_state.work import WorkReader
from edgetrain.server.history.monitoring import read_monitoring
from edgetrain.server.state.current_task import file_of
from edgetrain.server.state.run_history import RunState
from edgetrain.storage.base import find_record, read_record

#: Sources or tasks that are read concurrently.
AT_ONCE: Final = 10
#: The number of titles, and of data sets' sizes, that a warm function remembers.
REMEMBERED: Final = 512
#: A task's title is read again after this time, because a new program may change it.
TITLE_SECONDS: Final = 300
#: What each source is called in the sentence of a gap.
SOURCES: Final[Mapping[Source, str]] = {
    "versions": "Versions",
    "rollouts": "Roll-outs",
    "runs": "Runs",
    "trainings": "Central trainings",
    "promotions": "Promotions",
    "clients": "Clients",
    "sites": "Sites",
    "devices": "Devices",
    "attention": "Drift and alarms",
    "schedules": "Schedules",
    "monitoring": "The monitoring of this version",
}


class _Gaps:
    """Collects the sources that fail. `report` gets each failure."""

    def __init__(self, report: Callable[[Gap, Exception], None], earlier: Sequence[Gap] = ()) -> None:
        self._report = report
        self._found = set(earlier)

    def read[Value](self, source: Source, read: Callable[[], Value], missing: Value) -> Value:
        """Return the result of `read`, or `missing` if it fails."""
        try:
            return read()
        except Exception as error:
            # The error's own text may name keys and roles, so only `report` gets it.
            gap = Gap(source=source, sentence=f"{SOURCES[source]} cannot be shown.")
            self._found.add(gap)
            self._report(gap, error)
            return missing

    @property
    def found(self) -> tuple[Gap, ...]:
        """Return the gaps in a fixed order."""
        return tuple(sorted(self._found, key=lambda gap: gap.source))


@dataclass(frozen=True, kw_only=True)
class _Shared:
    """What is read once for all tasks. `work` has the trainings and promotions in progress, each with its task."""

    with_versions: frozenset[str]
    with_programs: frozenset[str]
    rollouts: Sequence[Rollout]
    recent: Sequence[RunRow]
    running: Sequence[RunState]
    work: Sequence[tuple[str, Work]]
    sites: Sequence[SiteRow]
    attention: Sequence[Attention]
    schedules: Sequence[ScheduleEntry]
    gaps: Sequence[Gap]


class StateReader:
    """Answers the query for one deployment. `report` gets the error of each source that cannot be read."""

    def __init__(
        self, sources: Sources, report: Callable[[Gap, Exception], None], clock: Callable[[], float] = time.time
    ) -> None:
        self._sources = sources
        self._report = report
        self._clock = clock
        self._work = WorkReader(sources, clock)
        self._catalogue = Catalogue(sources.models, clock)
        self._title = lru_cache(REMEMBERED)(self._read_title)
        self._imported = lru_cache(REMEMBERED)(lambda key: len(read_record(sources.data, key, DataIndex).clients))

    def read(
        self, rights: Rights, task: str | None = None, *, with_origins: bool = False, version: int | None = None
    ) -> TaskStates:
        """Return the state of one task, or of all.

        Args:
            rights: The caller's. They decide what is read, and which step is proposed.
            task: The task's name; None for all tasks.
            with_origins: Whether to add the runs that have published the task's newest page of versions.
            version: A version of the task whose run to add, and its monitoring if the caller may see that.

        Raises:
            TransientError: the tasks cannot be listed.
        """
        shared = self._read_shared(rights, task)
        names = [name for name in sorted(shared.with_versions | shared.with_programs) if task in (None, name)]
        found = map_at_once(partial(self._read_task, shared, rights), names, AT_ONCE)
        abilities = self._sources.abilities
        states = tuple(conclude(facts, rights, abilities) for facts in found if _is_known(facts))
        gaps = _Gaps(self._report, [*shared.gaps, *(gap for state in states for gap in state.gaps)])
        numbered = None
        monitoring = None
        if task is not None and (with_origins or version is not None):
            numbered = gaps.read("runs", partial(self._number_origins, task, version, with_newest=with_origins), None)
        if task is not None and version is not None and rights.fleet:
            monitoring = gaps.read("monitoring", partial(self._read_monitoring, task, version), None)
        return TaskStates(
            tasks=states,
            can_roll_out=abilities.can_roll_out,
            has_endpoints=abilities.has_endpoints,
            gaps=gaps.found,
            runs=numbered,
            monitoring=monitoring,
        )

    def _read_shared(self, rights: Rights, task: str | None) -> _Shared:
        sources = self._sources
        devices = sources.devices
        gaps = _Gaps(self._report)
        now = datetime.fromtimestamp(self._clock(), UTC)
        with ThreadPoolExecutor(AT_ONCE) as pool:

            def begin[Item](source: Source, read: Callable[[], list[Item]], may_see: bool) -> Callable[[], list[Item]]:
                """Begin to read a source, and return the function that waits for it."""
                nothing = list[Item]()
                return pool.submit(lambda: gaps.read(source, read, nothing)).result if may_see else lambda: nothing

            with_versions = pool.submit(self._catalogue.list_tasks)
            with_programs = pool.submit(lambda: [*sources.models.list_folders(keys.PROGRAMS_PREFIX)])
            rollouts = begin("rollouts", devices.rollouts, True)
            recent = begin("runs", partial(self._work.list_recent_runs, task), True)
            running = begin("runs", self._work.list_running_runs, True)
            trainings = begin("trainings", self._work.list_trainings, rights.runs)
            promotions = begin("promotions", self._work.list_promotions, rights.release)
            sites = begin("sites", sources.sites.sites, rights.runs)
            attention = begin("attention", devices.monitoring.list_attention, rights.fleet)
            schedules = begin("schedules", partial(devices.schedules.entries, now, task), rights.fleet)
        return _Shared(
            with_versions=frozenset(with_versions.result()),
            with_programs=frozenset(with_programs.result()),
            rollouts=rollouts(),
            recent=recent(),
            running=running(),
            work=[*trainings(), *promotions()],
            sites=[row for row in sites() if row.left_at is None and row.suspended_at is None],
            attention=attention(),
            schedules=schedules(),
            gaps=gaps.found,
        )

    def _read_task(self, shared: _Shared, rights: Rights, task: str) -> Facts:
        gaps = _Gaps(self._report, shared.gaps)
        rollout = next((one for one in shared.rollouts if one.ordered.task == task), None)
        versions = VersionFacts()
        if task in shared.with_versions:
            versions = gaps.read("versions", partial(self._read_versions, task, rollout), versions)
        read_runs = partial(self._work.read_runs, task, shared.recent, shared.running, admin=rights.runs)
        runs = gaps.read("runs", read_runs, RunFacts())
        fleet = None
        if rights.runs or rights.fleet:
            fleet = gaps.read(
                "devices", partial(read_fleet, self._sources.devices.task_devices, task, self._clock()), None
            )
        title = None
        clients = None
        if rights.runs and task in shared.with_programs:
            title = gaps.read("clients", partial(self._find_title, task), None)
        if title is not None and fleet is not None:
            clients = gaps.read("clients", partial(self._read_clients, task, shared.sites, fleet), None)
        return Facts(
            task=task,
            title=title,
            versions=versions,
            rollout=None if rollout is None else RolloutDocument.of(rollout),
            rolled_back=None if rollout is None else rollout.rolled_back,
            runs=runs,
            other_work=tuple(work for name, work in shared.work if name == task),
            clients=clients,
            # An administrator sees only the number of devices that may train, which `clients` has.
            fleet=fleet if rights.fleet else None,
            attention=tuple(one for one in shared.attention if one.task == task),
            schedules=tuple(entry for entry in shared.schedules if entry.schedule.task == task),
            gaps=gaps.found,
        )

    def _read_versions(self, task: str, rollout: Rollout | None) -> VersionFacts:
        catalogue = self._catalogue
        numbers = catalogue.list_up_to_newest(task)
        if not numbers:
            return VersionFacts()
        newest = catalogue.manifest(task, numbers[0])
        live = catalogue.live(task, self._sources.first_versions)
        offered = None if rollout is None else find_offered_version(RolloutDocument.of(rollout))
        facts = VersionFacts(
            newest=summarise_version(newest), live=self._summarise(task, live), offered=self._summarise(task, offered)
        )
        # The newest version would replace the live one, or without that the one that all devices have had.
        replaced = live if live is not None or rollout is None else rollout.settled_version
        other = None if replaced in (None, newest.version) else self._find_manifest(task, replaced)
        return facts if other is None else replace(facts, comparison=catalogue.compare(newest, other))

    def _summarise(self, task: str, version: int | None) -> VersionSummary | None:
        manifest = self._find_manifest(task, version)
        return None if manifest is None else summarise_version(manifest)

    def _find_manifest(self, task: str, version: int | None) -> Manifest | None:
        if version is not None:
            with suppress(RequestRefused):  # a deployment may name a first version that is not installed yet
                return self._catalogue.manifest(task, version)
        return None

    def _number_origins(self, task: str, version: int | None, *, with_newest: bool) -> tuple[NumberedRun, ...]:
        """Return the runs that have published a version, and `with_newest` those of the newest page of versions."""
        newest = self._catalogue.list_up_to_newest(task)[: limits.DEFAULT_VERSIONS_PAGE] if with_newest else []
        manifests = map_at_once(partial(self._find_manifest, task), [version, *newest], AT_ONCE)
        return self._work.number_runs([one.lineage.run_id for one in manifests if one and one.lineage.run_id])

    def _read_monitoring(self, task: str, version: int) -> Monitoring | None:
        manifest = self._find_manifest(task, version)
        return None if manifest is None else read_monitoring(self._sources.devices.monitoring, manifest)

    def _find_title(self, task: str) -> str | None:
        """Return the title in a task's current program, or None if it has no program. None is not remembered."""
        try:
            return self._title(task, int(self._clock() // TITLE_SECONDS))
        except ObjectNotFound:
            return None

    def _read_title(self, task: str, _moment: int) -> str:
        """Read a task's title. `_moment` is only there to be part of the cache key."""
        models = self._sources.models
        program = read_record(models, keys.program_pointer(task), ProgramPointer)
        return read_record(models, file_of(program, keys.SPEC_FILE).key, TaskSpec).title

    def _read_clients(self, task: str, sites: Sequence[SiteRow], fleet: FleetFacts) -> TaskClients:
        pointer = find_record(self._sources.data, keys.dataset_pointer(task), DatasetPointer)
        return TaskClients(
            imported=0 if pointer is None else self._imported(pointer.index_key),
            devices=fleet.may_train,
            sites=tuple(row.name for row in sites if row.is_member_of(task)),
            are_devices_suspended=fleet.training > 0 and fleet.may_train == 0,
        )


def _is_known(facts: Facts) -> bool:
    """Return whether the caller may know of a task: it has a version, a run, or a program that the caller sees.

    If one of these could not be read, the task is listed rather than said not to exist.
    """
    is_unsure = any(gap.source in ("versions", "clients") for gap in facts.gaps)
    has_history = bool(facts.versions.newest or facts.runs.newest or facts.runs.running)
    return has_history or is_unsure or facts.title is not None
