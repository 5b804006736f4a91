"""The ids of tasks, runs and clients, and the names of a run's executions.

A *key* is that of an object in S3 or of a row in the state table. An *execution* is one of Step Functions. A run has
several executions if it is resumed, because Step Functions accepts each name only once.
"""

import hashlib
import re
from typing import Final

# Ids are part of keys: no slash, no leading dot, no character that a shell or a URL treats specially.
ID_PATTERN: Final = r"^[A-Za-z0-9][A-Za-z0-9_-]{0,63}$"
_ID = re.compile(ID_PATTERN)


def checked_id(value: str, what: str) -> str:
    """Return `value` if it may be part of a key. `what` is what the error calls the value.

    Raises:
        ValueError: it is empty or too long, begins with - or _, or has other characters than these, letters and digits.
    """
    if not is_id(value):
        raise ValueError(f"{what} {value!r}: expected 1 to 64 of A-Z a-z 0-9 - _, not starting with - or _")
    return value


def is_id(value: str) -> bool:
    """Return whether `value` may be part of a key."""
    return _ID.fullmatch(value) is not None


def run_id_from(execution_name: str) -> str:
    """Return an id for an execution: its name if that is a valid id, and otherwise `run-` and a hash of the name.

    A run or a central training gets this id if its input names none.
    """
    if is_id(execution_name):
        return execution_name
    return "run-" + hashlib.sha256(execution_name.encode()).hexdigest()[:32]


def name_execution(run_id: str, number: int) -> str:
    """Return the name of a run's execution: its id for the first, then `<run_id>.2`, `.3`, ... Ids have no dots."""
    return run_id if number == 1 else f"{run_id}.{number}"


def parse_execution_number(run_id: str, arn: str) -> int:
    """Return the number that `name_execution` put into the name at the end of `arn`; 0 if the name has another form."""
    name, dot, number = arn.rsplit(":", 1)[-1].partition(".")
    if name != run_id:
        return 0
    if not dot:
        return 1
    return int(number) if number.isdecimal() else 0
