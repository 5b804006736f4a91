"""The purpose of a device's token.

Reading requests share one token for some minutes; each changing request has its own.

The purpose is a prefix of the token's id.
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

    A client need not set one, and its token is then valid for both.
    """
    return next((purpose for purpose in get_args(Purpose) if token_id.startswith(f"{purpose}-")), None)
