"""The scopes of the user pool's resource server `edgetrain`, which define what a token permits."""

from typing import Final

RESOURCE_SERVER: Final = "edgetrain"
#: The user pool's group of people who have the permissions of the scopes `runs`, `release` and `fleet`.
OPERATORS: Final = "operators"
#: Scope -> the permission that it gives.
SCOPES: Final[dict[str, str]] = {
    "detect": "Detect objects in pictures, read labels and models, and watch runs",
    "contribute": "Send pictures for training, and train in rounds",
    "review": "Review pictures that others have sent for training",
    "runs": "Estimate, start and stop runs, and read their reports",
    "release": "Promote versions, and roll them out to devices",
    "fleet": "List, enrol, suspend and revoke devices and sites",
    "admin": "All permissions of the API",
}


def written(scope: str) -> str:
    """Return a scope as it is written in a token: `edgetrain/detect`."""
    return f"{RESOURCE_SERVER}/{scope}"
