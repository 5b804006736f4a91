"""The state table's rows that say how far the stored data have been brought to today's format."""

from typing import Literal

from pydantic import ConfigDict

from edgetrain.contracts.base import Contract

#: The stacks whose functions use the table. They are deployed one after the other, so each has its own row.
DeploymentPart = Literal["rounds", "api", "central"]


class MigrationRow(Contract):
    """The progress since a part's functions were deployed. Every release has to be able to read it."""

    model_config = ConfigDict(extra="ignore")

    #: The number of the last finished step, and the position within the next one.
    step: int = 0
    position: str | None = None
    is_finished: bool = False
    #: The release that has written the row, and the one that had written it before.
    release: str
    upgraded_from: str | None = None
    #: The id of the request that runs the steps.
    request: str = ""
    #: What the steps had to leave as it is.
    warnings: tuple[str, ...] = ()
