"""The document that the state machine `Promotion` passes from step to step, while it makes a version live."""

from pydantic import Field

from edgetrain.contracts.base import Contract, Identifier


class VersionPromotion(Contract):
    """A promotion that the API has started.

    `before` is the content of `served.json` at that time.
    """

    id: Identifier
    task: Identifier
    version: int = Field(ge=1)
    endpoint: str
    before: str | None
    is_live: bool = False
    #: Set if the version is poor, or worse than the live one.
    #: The state machine passes every field on, so none may be left out.
    warning: str | None = None
