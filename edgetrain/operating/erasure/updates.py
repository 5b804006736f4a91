"""Erase a client's updates and tallies from a run, with everything from which they could be computed.

This is one step of erasing a client from a task (`erase.py`). `runs` is always RunsBucket. `reach.py` decides which
rounds lose their updates or their model. The records of all rounds stay, so the decision is the same in a later call.

The bucket keeps S3 versions, so each `StoredVersion` of an object is deleted. Before that, a `Deletion` is recorded for
the round, by which `edgetrain verify` knows why the objects are missing. Every function can be repeated.
"""

import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from edgetrain import keys
from edgetrain.common.at_once import map_at_once
from edgetrain.contracts import ClosedRound, Deletion, Manifest, RunRecord, SealedRound
from edgetrain.contracts.deletions import RoundPart
from edgetrain.operating.erasure.reach import Reach, RunRounds
from edgetrain.server.state.deletions import delete_content
from edgetrain.storage.base import ObjectStore, Record, StoredVersion, find_record, parse_record, read_recoverable

READS_AT_ONCE: Final = 8


@dataclass
class RunErasure:
    """What an erasure has to delete in one run."""

    run_id: str
    client: str
    #: By round and part. The part None has the client's own objects, and the tallies that were summed with its tally.
    objects: dict[tuple[int, RoundPart | None], list[StoredVersion]] = field(default_factory=dict)
    #: The parts of the client's unfinished uploads.
    uploads: list[StoredVersion] = field(default_factory=list)
    has_taken_part: bool = False
    #: The other clients' states follow from their deleted updates, and are not their personal models.
    takes_all_states: bool = False
    #: The versions from which the client's update can still be computed.
    exposing_versions: set[int] = field(default_factory=set)

    def list_rounds(self, *parts: RoundPart | None) -> list[int]:
        """Return the rounds that lose one of these parts."""
        return sorted({number for number, part in self.objects if part in parts})

    def delete(self, runs: ObjectStore, now: float) -> int:
        """Delete the objects, and return their number. `now` is in seconds since the epoch."""
        runs.delete(self.uploads)
        for (number, part), versions in self.objects.items():
            deletion = Deletion(round=number, client=self.client, part=part, deleted_at=now)
            delete_content(runs, self.run_id, deletion, versions)
        return len({version.key for versions in (self.uploads, *self.objects.values()) for version in versions})


class _StoredRun:
    """A run's objects, including those that were deleted by mistake and could be recovered."""

    def __init__(self, runs: ObjectStore, run_id: str) -> None:
        self._runs = runs
        self.run_id = run_id
        self.versions: dict[str, list[StoredVersion]] = defaultdict(list)
        for version in runs.versions(keys.run_prefix(run_id)):
            self.versions[version.key].append(version)

    def match(self, pattern: re.Pattern[str]) -> list[re.Match[str]]:
        return [found for key in self.versions if (found := pattern.fullmatch(key))]

    def read(self, key: str, kind: type[Record]) -> Record | None:
        body = read_recoverable(self._runs, self.versions.get(key, ())).get(key)
        return None if body is None else parse_record(body, key, kind)

    def read_rounds(self) -> dict[int, ClosedRound | SealedRound]:
        """Return the record of each round that may have a sum: its seal if it is not closed."""

        def read_round(number: int) -> ClosedRound | SealedRound | None:
            closed = self.read(keys.closed_round(self.run_id, number), ClosedRound)
            return closed or self.read(keys.sealed_round(self.run_id, number), SealedRound)

        numbers = sorted({int(found["round"]) for found in self.match(keys.ROUND_OUTCOME)})
        records = map_at_once(read_round, numbers, READS_AT_ONCE if self._runs.ahead else 1)
        return {record.round: record for record in records if record is not None}


def index_published_models(runs: ObjectStore, manifests: Iterable[Manifest]) -> dict[str, set[int]]:
    """Return the versions that runs have published, by the SHA-256 of their global models.

    Another run with the same seed may have the same model without publishing it.
    """
    published = defaultdict(set)
    for manifest in manifests:
        run_id = manifest.lineage.run_id
        number = manifest.lineage.round
        if run_id and number and (closed := find_record(runs, keys.closed_round(run_id, number), ClosedRound)):
            published[closed.next.sha256].add(manifest.version)
    return dict(published)


def plan_run_erasure(
    runs: ObjectStore, run_id: str, client: str, published: Mapping[str, Collection[int]]
) -> RunErasure:
    """Return what is left to delete of a client in a run. `published` comes from `index_published_models`."""
    stored = _StoredRun(runs, run_id)
    records = stored.read_rounds()
    closed = {number: record for number, record in records.items() if isinstance(record, ClosedRound)}
    versions = {number: published[one.next.sha256] for number, one in closed.items() if one.next.sha256 in published}
    run = stored.read(keys.run_record(run_id), RunRecord)
    has_state = run is not None and run.client.has_state and not run.client.is_personal
    is_learner = run is not None and run.learner is not None
    has_further_tensors = run is not None and bool(run.client.auxiliary_groups)
    reach = RunRounds(
        summed={number: _list_summed(record) for number, record in records.items()},
        erased={client, *(found["client"] for found in stored.match(keys.DELETION) if found["client"])},
        published=versions.keys(),
        has_memory=has_state or is_learner or has_further_tensors or any(one.state for one in closed.values()),
        is_learner=is_learner,
    ).find_reach(client)
    objects = _select_objects(stored, client, reach)
    # The folder of a part is named after its client.
    uploads = [part for part in runs.versions(keys.run_uploads(run_id)) if part.key.split("/")[-2] == client]
    return RunErasure(
        run_id,
        client,
        objects,
        uploads,
        has_taken_part=bool(objects or uploads or reach.updates),
        takes_all_states=has_state and bool(reach.updates),
        exposing_versions={version for number in reach.exposing for version in versions[number]},
    )


def _list_summed(record: ClosedRound | SealedRound) -> set[str]:
    """Return the clients whose updates are in a round's sum. A refused or late one is in none."""
    return {one.client for one in (record.updates if isinstance(record, ClosedRound) else record.accepted)}


def _select_objects(
    stored: _StoredRun, client: str, reach: Reach
) -> dict[tuple[int, RoundPart | None], list[StoredVersion]]:
    """Return `RunErasure.objects`."""
    selected: dict[tuple[int, RoundPart | None], list[StoredVersion]] = defaultdict(list)
    content = stored.match(keys.ROUND_CONTENT)
    # The client's objects of a round may be gone already, which its record shows.
    own_records = (found for found in stored.match(keys.DELETION) if found["part"] is None)
    own_rounds = {int(found["round"]) for found in (*content, *own_records) if found["client"] == client}
    for found in content:
        number = int(found["round"])
        if found["client"] == client:
            selected[number, None] += stored.versions[found.string]
        elif found["work"]:
            # While clients train, they measure the previous round's model.
            total = keys.reported_round(stored.run_id, number - (found["work"] == "train"))
            if number in own_rounds and total in stored.versions:
                selected[number, None] += stored.versions[found.string]
        elif number in reach.updates:
            selected[number, "updates"] += stored.versions[found.string]
    for found in stored.match(keys.ROUND_MODEL):
        if (number := int(found["round"])) in reach.models:
            selected[number, "model"] += stored.versions[found.string]
    return dict(selected)


def list_erased_rounds(runs: ObjectStore, run_id: str, client: str, parts: Sequence[RoundPart | None]) -> list[int]:
    """Return the rounds with a `Deletion` of one of these parts for this client, even if that erasure has not ended."""
    records = filter(None, map(keys.DELETION.fullmatch, runs.keys(keys.deletions_prefix(run_id))))
    return sorted({int(found["round"]) for found in records if found["client"] == client and found["part"] in parts})
