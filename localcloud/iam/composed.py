"""Assemble the parts of IAM for a cloud, and record its decisions in a file.

From the recorded decisions, tests learn which statements of a policy were really needed.

`cloud.py` creates the one `Iam` of an embedded cloud. `process.py` passes it an `ObservationFile` if the setting
`decisions` names a file. A *decision* (`Observed`) says whether a principal was allowed an action on a resource, and by
which statements. Its `inputs` are the `Question`, with the request's condition keys (its *context*) and the resource's
policy, and the principal's `Permissions`.
"""

import hashlib
import json
import threading
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any, Final

from localcloud.iam.authoriser import Authoriser, Observed
from localcloud.iam.evaluator import Permissions, Question
from localcloud.iam.identities import Identities
from localcloud.iam.policies import Policy
from localcloud.iam.requests import Requests
from localcloud.iam.sessions import Sessions
from localcloud.place import ACCOUNT, REGION

#: Decisions that differ only in these condition keys are recorded once.
CLOCK_KEYS: Final = frozenset({"aws:currenttime", "aws:epochtime", "s3:signatureage"})


class Iam:
    """A cloud's `identities` (roles and users), `sessions` (temporary credentials), and `authoriser` of requests.

    `machine_of_token` returns the ARN of the state machine that issued a Step Functions task token. `observe` is called
    with the decisions.
    """

    def __init__(
        self, machine_of_token: Callable[[str], str | None], observe: Callable[[Observed], None] | None = None
    ) -> None:
        self.identities = Identities()
        self.sessions = Sessions()
        # `Requests` derives the actions, resources and condition keys that a request needs. The two functions look up
        # what a request does not say itself.
        requests = Requests(hash_key, machine_of_token)
        self.authoriser = Authoriser(self.identities, self.sessions, requests, observe)


def hash_key(table: str, index: str | None) -> str | None:
    """Return the partition key's attribute of a DynamoDB table or of one of its indexes, or None if it is unknown."""
    from localcloud.moto_internals import dynamodb_backends

    # `table` is a name, or an ARN that ends with `table/NAME`.
    record: Any = dynamodb_backends[ACCOUNT][REGION].tables.get(table.rpartition("/")[2])
    if record is None:
        return None
    if index is None:
        return str(record.hash_key_attr)
    for secondary_index in (*record.indexes, *record.global_indexes):
        if secondary_index.name == index:
            return next((str(key["AttributeName"]) for key in secondary_index.schema if key["KeyType"] == "HASH"), None)
    return None


class ObservationFile:
    """Writes each distinct decision to a file, one JSON object per line. Thread-safe.

    If `replayable`, a line also has the decision's context and policies, so that another program can decide again.
    """

    def __init__(self, path: Path, *, replayable: bool = False) -> None:
        self._path = path
        self._replayable = replayable
        # The decisions that were written, each with the hash of its inputs, which is empty unless `replayable`.
        self._seen: set[tuple[Observed, bytes]] = set()
        self._lock = threading.RLock()
        path.write_text("")

    def __call__(self, observed: Observed) -> None:
        """Write a decision, unless the file has it already."""
        line = dict(vars(observed))
        digest = b""
        inputs = line.pop("inputs")
        # A copy without the inputs, so that `_seen` does not keep all policies in memory.
        identity = Observed(**line)
        if self._replayable and inputs is not None:
            line |= _describe_inputs(*inputs)
            timeless = {key: value for key, value in line["context"].items() if key not in CLOCK_KEYS}
            digest = hashlib.sha256(json.dumps(line | {"context": timeless}).encode()).digest()
        with self._lock:
            if (identity, digest) not in self._seen:
                self._seen.add((identity, digest))
                self.append(line)

    def append(self, line: Mapping[str, Any]) -> None:
        """Write a line, even if the file has an equal one. The cloud records requests to DynamoDB with this."""
        with self._lock, self._path.open("a") as file:
            file.write(json.dumps(line) + "\n")


def _describe_inputs(question: Question, permissions: Permissions) -> dict[str, Any]:
    """Return a decision's context and policies as JSON values. Each policy is the list of its statements, or None."""

    def statements_of(policy: Policy | None) -> list[Mapping[str, Any]] | None:
        return None if policy is None else [statement.written for statement in policy.statements]

    return {
        "context": question.context,
        "identity_policy": statements_of(permissions.identity),
        "boundary": statements_of(permissions.boundary),
        "session_policies": [statements_of(session) for session in permissions.sessions],
        "resource_policy": statements_of(question.resource_policy),
    }


def read_lines(path: Path, having: str) -> list[dict[str, Any]]:
    """Read the complete lines of an `ObservationFile` that have the field `having`.

    That is "action" for decisions, and "operation" for requests to DynamoDB.
    """
    with path.open() as file:
        lines = (json.loads(text) for text in file if text.endswith("\n"))
        return [line for line in lines if having in line]


def read_observations(path: Path) -> list[Observed]:
    """Read the decisions that an `ObservationFile` has written."""
    return [
        Observed(
            line["principal"],
            line["role_arn"],
            line["action"],
            line["resource"],
            line["allowed"],
            tuple(line["statements"]),
        )
        for line in read_lines(path, "action")
    ]
