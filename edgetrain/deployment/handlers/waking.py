"""Wake sites from a function of the operator: invoke a site's function SiteWake, so that it asks for its work."""

import threading
from functools import cache
from typing import Any

from edgetrain.deployment.handlers.lambda_runtime import PROMPT, client
from edgetrain.server.state.fleet.sites import Wake, waking


def wake_sites() -> Wake:
    """Return a function that wakes a site in any region. Clients are created on first use, one at a time."""
    creating = threading.Lock()  # boto3's sessions are not thread-safe

    @cache
    def client_in(region: str) -> Any:
        with creating:
            return client("lambda", PROMPT, region)

    return waking(client_in)
