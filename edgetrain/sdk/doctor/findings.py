"""Findings of checks."""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import TYPE_CHECKING, Literal

if TYPE_CHECKING:
    from edgetrain.sdk.documents import DeployedRelease

Level = Literal["ok", "warn", "fail"]


@dataclass(frozen=True)
class Finding:
    """One line of the result: the topic, the finding, and a suggested fix (empty if everything is fine).

    `warn`: some features will not work, or not well; `fail`: Edgetrain does not work until this is fixed.
    """

    level: Level
    what: str
    found: str
    do: str = ""
    #: Only in the finding on the deployment's release.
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
