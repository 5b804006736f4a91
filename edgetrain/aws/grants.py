"""Describe what a role may do, as plain data: key patterns for each bucket, and rows of the state table.

Code outside `deployment/`, such as the API's routes, declares its needs with these classes, without importing the CDK.
`edgetrain.deployment.constructs.access` converts them to IAM statements.
"""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from itertools import chain
from typing import Literal

ExecutionAction = Literal["StartExecution", "DescribeExecution", "ListExecutions", "StopExecution"]
TableAction = Literal["GetItem", "BatchGetItem", "PutItem", "BatchWriteItem", "UpdateItem", "DeleteItem", "Query"]


@dataclass(frozen=True, kw_only=True)
class Objects:
    """Key patterns of one bucket. `*` matches any characters, including slashes.

    A role that may read a key also gets `s3:ListBucket` for the same prefixes, because without it S3
    answers 403 instead of 404 for a missing key. `tells_missing=False` leaves that right out.
    """

    reads: tuple[str, ...] = ()
    # Keys of which a particular S3 version may be read.
    reads_versions: tuple[str, ...] = ()
    #: Prefixes that may be listed in addition to those that may be read.
    lists: tuple[str, ...] = ()
    writes: tuple[str, ...] = ()
    #: The part of `writes` that is large enough to be uploaded in parts.
    writes_parts: tuple[str, ...] = ()
    deletes: tuple[str, ...] = ()
    deletes_versions: tuple[str, ...] = ()
    #: Prefixes whose versions may be listed.
    lists_versions: tuple[str, ...] = ()
    tells_missing: bool = True

    def list_prefixes(self) -> tuple[str, ...]:
        """Return the prefixes for `s3:ListBucket`."""
        return (*self.reads, *self.reads_versions, *self.lists) if self.tells_missing else self.lists

    def patterns(self) -> set[str]:
        """Return the patterns of all keys that may be read, written or deleted. Listed prefixes are not included."""
        return {
            *self.reads,
            *self.reads_versions,
            *self.writes,
            *self.writes_parts,
            *self.deletes,
            *self.deletes_versions,
        }


@dataclass(frozen=True, kw_only=True)
class Rows:
    """Actions on the state table's rows whose partition matches one of `partitions`. `*` matches any characters."""

    actions: tuple[TableAction, ...]
    partitions: tuple[str, ...]


@dataclass(frozen=True, kw_only=True)
class Access:
    """All grants of one role."""

    # The grants on DataBucket, RunsBucket and ModelsBucket.
    data: Objects = field(default_factory=Objects)
    runs: Objects = field(default_factory=Objects)
    models: Objects = field(default_factory=Objects)
    state_table: tuple[Rows, ...] = ()
    #: ARNs of the endpoints that the role may invoke.
    endpoints: tuple[str, ...] = ()
    #: ARNs of the state machines whose waiting tasks it may complete.
    answers: tuple[str, ...] = ()
    #: True if it may describe training jobs.
    describes_jobs: bool = False
    #: Actions, each with the ARN of a state machine, or of all its executions.
    executions: tuple[tuple[ExecutionAction, str], ...] = ()


def unite[Item](groups: Iterable[Iterable[Item]]) -> tuple[Item, ...]:
    """Return the items of all groups in their order, without repeats."""
    return tuple(dict.fromkeys(chain.from_iterable(groups)))


def merge_access(parts: Sequence[Access]) -> Access:
    """Return exactly the rights of all parts together, without repeats, because IAM limits the size of a role."""
    return Access(
        data=_merge_objects([part.data for part in parts]),
        runs=_merge_objects([part.runs for part in parts]),
        models=_merge_objects([part.models for part in parts]),
        state_table=_merge_rows(rows for part in parts for rows in part.state_table),
        endpoints=_merge_patterns(part.endpoints for part in parts),
        answers=_merge_patterns(part.answers for part in parts),
        describes_jobs=any(part.describes_jobs for part in parts),
        executions=unite(part.executions for part in parts),
    )


def _merge_objects(parts: Sequence[Objects]) -> Objects:
    return Objects(
        reads=_merge_patterns(part.reads for part in parts),
        reads_versions=_merge_patterns(part.reads_versions for part in parts),
        # Only some parts may list the keys that they read, so `lists` names each prefix.
        lists=_merge_patterns(part.list_prefixes() for part in parts),
        tells_missing=False,
        writes=_merge_patterns(part.writes for part in parts),
        writes_parts=_merge_patterns(part.writes_parts for part in parts),
        deletes=_merge_patterns(part.deletes for part in parts),
        deletes_versions=_merge_patterns(part.deletes_versions for part in parts),
        lists_versions=_merge_patterns(part.lists_versions for part in parts),
    )


def _merge_patterns(groups: Iterable[Iterable[str]]) -> tuple[str, ...]:
    """Return the patterns of all groups, except those that another one includes."""
    patterns = unite(groups)
    return tuple(one for one in patterns if not any(other != one and fnmatchcase(one, other) for other in patterns))


def _merge_rows(grants: Iterable[Rows]) -> tuple[Rows, ...]:
    """Return one grant for each group of partitions that allow the same actions."""
    actions = defaultdict[str, set[TableAction]](set)
    for rows in grants:
        for partition in rows.partitions:
            actions[partition].update(rows.actions)
    partitions = defaultdict[tuple[TableAction, ...], list[str]](list)
    for partition, allowed in actions.items():
        partitions[tuple(sorted(allowed))].append(partition)
    return tuple(Rows(actions=allowed, partitions=tuple(names)) for allowed, names in partitions.items())
