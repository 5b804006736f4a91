"""The record of changes: who has changed what, and with what result (`edgetrain users changes`).

`server/state/changes.py` stores a `StoredChange` as a row of the state table. Its `details` are text, which
`change_facts.py` there reads as typed facts. Readers get a `Change`, which adds the sentence that is made from them. A
`Document` is a result for users and their scripts, whose JSON has every field, including null ones.
"""

from typing import Final, Literal

from pydantic import Field

from edgetrain.contracts.base import Document

#: The pattern of a change's *position*, which is its id and its sort key. The 17 digits count microseconds down, so
#: that the newest change sorts first, and the 16 hexadecimal digits are random.
POSITION: Final = r"^[0-9]{17}-[0-9a-f]{16}$"
CallerKind = Literal["person", "script", "site", "device", "invited", "command", "automatic"]


class StoredChange(Document):
    """The state table's row of a change, or of an attempt at one."""

    id: str = Field(description="Its position in the record.")
    at: str = Field(description="UTC, ISO 8601.")
    kind: CallerKind = Field(
        description=(
            "Of the caller. `invited` is a device or a site that has used its code. `command` is a command or the "
            "Python API. `automatic` is the deployment itself."
        )
    )
    who: str = Field(
        description=(
            "The name of the caller; for a script its `client_id`, for an enrolled device its id, "
            "and for a command its identity in AWS."
        )
    )
    action: str = Field(description="The kind of change, such as `RollOutModel`. That of a route has the route's name.")
    details: dict[str, str] = Field(description="Its target, its main values and those that they replace, shortened.")
    result: Literal["done", "refused", "unknown"] = Field(
        description="`unknown`: the request is in progress, or has failed, perhaps after it took effect."
    )
    error: str | None = Field(description="The code of a refusal.")


class ChangeSubject(Document):
    """A task, a run or a device that a change concerns."""

    kind: Literal["task", "run", "device"]
    id: str
    name: str = Field(description="As people know it, such as `Run 3`.")


class Change(StoredChange):
    """A change, or an attempt at one."""

    task: str | None = Field(description="Null if it concerns no single task.")
    sentence: str = Field(description="What has happened, for people. The wording may change.")
    subjects: tuple[ChangeSubject, ...] = Field(description="What it concerns, as far as that is known to exist.")


class ChangesDocument(Document):
    """Changes, newest first (`users changes --json`)."""

    changes: tuple[Change, ...]
    next: str | None = Field(description="For the following page; null: there are no earlier changes.")
