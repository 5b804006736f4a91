"""The audit record of the API: who has asked for which change, and with what result (`edgetrain users changes`).

`server/api/changes/recording.py` writes a `Change` for each call of a route that changes something, and
`server/state/changes.py` stores it as a row of the state table. `GET /changes` and the SDK return the rows in pages. A
`Document` is a result for users and their scripts, whose JSON has every field, including null ones.
"""

from typing import Final, Literal

from pydantic import Field

from edgetrain.contracts.base import Document

#: The pattern of a change's *position*, which is its id and its sort key. The 17 digits count microseconds down, so
#: that the newest change sorts first, and the 16 hexadecimal digits are random.
POSITION: Final = r"^[0-9]{17}-[0-9a-f]{16}$"
CallerKind = Literal["person", "script", "site", "device", "invited"]


class Change(Document):
    """One request for a change."""

    id: str = Field(description="Its position in the record.")
    at: str = Field(description="UTC, ISO 8601.")
    kind: CallerKind = Field(description="Of the caller. `invited` is a device or a site that has used its code.")
    who: str = Field(
        description="The name of the caller; for a script its `client_id`, and for an enrolled device its id."
    )
    action: str = Field(description="The route's name, such as `RollOutModel`.")
    details: dict[str, str] = Field(description="Its target and its main values, as the caller sent them, shortened.")
    result: Literal["done", "refused", "unknown"] = Field(
        description="`unknown`: the request is in progress, or has failed, perhaps after it took effect."
    )
    error: str | None = Field(description="The code of a refusal.")


class ChangesDocument(Document):
    """Changes, newest first (`users changes --json`)."""

    changes: tuple[Change, ...]
    next: str | None = Field(description="For the following page; null: there are no earlier changes.")
