"""Links with which a browser opens a stored report."""

from edgetrain import limits
from edgetrain.server.api.http import utc
from edgetrain.server.api.ports import VersionStore
from edgetrain.server.api.runs.messages import ReportLink


def link_to(reports: VersionStore, key: str, now: float) -> ReportLink:
    """Return a link to a report that is valid for a short time."""
    seconds = limits.DOWNLOAD_SECONDS
    return ReportLink(url=reports.presigned(key, seconds=seconds), expires_at=utc(now + seconds, "seconds"))
