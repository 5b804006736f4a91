"""The scopes of the user pool's resource server `edgetrain`, which define what a token permits."""

from typing import Final

RESOURCE_SERVER: Final = "edgetrain"
#: The user pool's group of people who have the permissions of the scopes `runs`, `release` and `fleet`.
OPERATORS: Final = "operators"
#: The scope of OpenID Connect. The token of everyone who has signed in has it, and that of a machine user never.
PERSON: Final = "openid"
#: Scope -> the permission that it gives.
SCOPES: Final[dict[str, str]] = {
    "detect": "Detect objects in images, read labels and models, and watch runs",
    "predict": "Ask the live version of any task for predictions",
    "contribute": "Send images for training, and train in rounds",
    "review": "Review images that others have sent for training",
    "runs": "Estimate, start and stop runs, and read their reports",
    "release": "Promote versions, and roll them out to devices",
    "fleet": "List, enrol, suspend and revoke devices and sites",
    "admin": "All permissions of the API",
}


def written(scope: str) -> str:
    """Return a scope as it is written in a token: `edgetrain/detect`."""
    return scope if scope == PERSON else f"{RESOURCE_SERVER}/{scope}"
