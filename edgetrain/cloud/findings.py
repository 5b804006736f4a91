"""The results of checks of a machine, an account or a deployment, such as those of `edgetrain doctor`."""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import TYPE_CHECKING, Literal

if TYPE_CHECKING:
    from edgetrain.documents.general import DeployedRelease

Level = Literal["ok", "warn", "fail"]


@dataclass(frozen=True)
class Finding:
    """One line of the result: the topic `what`, what was `found`, and what to `do` (empty if everything is fine).

    `warn`: some features will not work, or not well; `fail`: Edgetrain does not work until this is fixed.
    """

    level: Level
    what: str
    found: str
    do: str = ""
    #: The release of Edgetrain that is deployed. Only the finding about that release has it.
    release: "DeployedRelease | None" = None


def find_release(findings: Iterable[Finding]) -> "DeployedRelease | None":
    """Return the deployment's release, if one of the findings has it."""
    return next((finding.release for finding in findings if finding.release is not None), None)


def ok(what: str, found: str) -> Finding:
    """Return a finding without a problem."""
    return Finding("ok", what, found)


def warn(what: str, found: str, do: str) -> Finding:
    """Return a warning."""
    return Finding("warn", what, found, do)


def fail(what: str, found: str, do: str) -> Finding:
    """Return a failure."""
    return Finding("fail", what, found, do)
