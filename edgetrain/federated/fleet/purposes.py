"""The purpose of a device's token.

Reading requests share one token for some minutes; each changing request has its own.

The purpose is a prefix of the token's id: older deployments accept such a token, but would refuse an unknown claim.
"""

import uuid
from typing import Literal, get_args

Purpose = Literal["read", "change"]


def new_id(purpose: Purpose | None) -> str:
    """Create a unique id."""
    name = uuid.uuid4().hex
    return f"{purpose}-{name}" if purpose else name


def purpose_of(token_id: str) -> Purpose | None:
    """Return the purpose of the token with this id.

    None: earlier versions of devices set no purpose, and their tokens are valid for both.
    """
    return next((purpose for purpose in get_args(Purpose) if token_id.startswith(f"{purpose}-")), None)
