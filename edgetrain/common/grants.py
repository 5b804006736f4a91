"""Describe what a role may do, as plain data: key patterns for each bucket, and rows of the state table.

Code outside `deployment/`, such as the API's routes, declares its needs with these classes, without importing the CDK.
`edgetrain.deployment.constructs.access` converts them to IAM statements.
"""

from dataclasses import dataclass, field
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
