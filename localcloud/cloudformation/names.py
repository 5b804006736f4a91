"""Physical names that stay the same after a restart, and change when a stack is deleted and created again.

AWS appends a random suffix to the names that it generates. Here the suffix is a hash of the logical id and two
counters. The *incarnation* counts the deletions of stacks of this name, and the *generation* counts the replacements of
the resource. So a new resource never collides with an earlier one that was retained.

A *logical id* is a resource's key in its template, and its *physical name* is what its service calls it. A resource is
*retained* if its deletion policy keeps it after its stack has dropped it. In the embedded cloud's CloudFormation,
`operations.py` gives each stack its `stack_id`, and `rollout.py` calls `physical_name` for each resource.
"""

import hashlib
import json
import threading
import uuid
from pathlib import Path
from typing import Final

from localcloud.place import ACCOUNT, PARTITION, REGION

#: The hexadecimal digits of a name's suffix.
SUFFIX: Final = 12
#: Resource type -> the maximum length of a name in its service. All other types get 128.
MAX_LENGTHS: Final = {
    "AWS::S3::Bucket": 63,
    "AWS::IAM::Role": 64,
    "AWS::Lambda::Function": 64,
    "AWS::StepFunctions::StateMachine": 80,
    "AWS::Lambda::LayerVersion": 100,
    "AWS::Lambda::Permission": 100,
    "AWS::Events::Rule": 64,
    "AWS::SQS::Queue": 80,
    "AWS::SageMaker::Endpoint": 63,
    "AWS::SageMaker::EndpointConfig": 63,
    "AWS::SageMaker::Model": 63,
}
#: The types whose names may have no capital letters.
LOWER_CASE: Final = frozenset({"AWS::S3::Bucket", "AWS::ECR::Repository"})


class Incarnations:
    """Counts in a file how often the stack of a name was deleted, so that retained resources cause no name conflict."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._lock = threading.Lock()

    def current(self, stack: str) -> int:
        """Return how often a stack of this name has been deleted."""
        return self._read().get(stack, 0)

    def end(self, stack: str) -> None:
        """Record that the stack was deleted. Resources of the next stack of this name get other names."""
        with self._lock:
            ended = self._read()
            ended[stack] = ended.get(stack, 0) + 1
            # The file is replaced in one step, so `current` needs no lock, and never reads half of it.
            written = self._path.with_suffix(".new")
            written.write_text(json.dumps(ended, indent=1, sort_keys=True) + "\n")
            written.replace(self._path)

    def _read(self) -> dict[str, int]:
        try:
            ended: dict[str, int] = json.loads(self._path.read_text())
        except FileNotFoundError:
            return {}
        return ended


def stack_id(name: str, incarnation: int) -> str:
    """Return the ARN of a stack. `incarnation` is the number of earlier stacks of this name that were deleted."""
    identity = uuid.UUID(_digest(name, str(incarnation))[:32])
    return f"arn:{PARTITION}:cloudformation:{REGION}:{ACCOUNT}:stack/{name}/{identity}"


def physical_name(kind: str, of_stack: str, logical_id: str, generation: int) -> str:
    """Return a name such as `stack-logicalid-0123456789ab`, cut to the service's maximum length."""
    # `of_stack` is the stack's ARN, which ends with `stack/NAME/UUID`. The UUID depends on the incarnation.
    name = of_stack.split("/")[1]
    suffix = _digest(of_stack, logical_id, str(generation))[:SUFFIX]
    longest = MAX_LENGTHS.get(kind, 128)
    room = longest - SUFFIX - 1  # one character is the hyphen before the suffix
    prefix = f"{name}-{logical_id}"
    if len(prefix) > room:
        # The stack's name gets at most half of the room, so that the logical id stays recognisable.
        prefix = f"{name[: room // 2]}-{logical_id}"[:room]
    full = f"{prefix.rstrip('-')}-{suffix}"
    return full.lower() if kind in LOWER_CASE else full


def _digest(*parts: str) -> str:
    """Return the SHA-256 of the parts in hexadecimal. The separator keeps ("ab", "c") apart from ("a", "bc")."""
    return hashlib.sha256("\0".join(parts).encode()).hexdigest()
