"""Generate ids and ARNs.

The random generator is seeded once, because the system's generator is too slow for map items.
"""

import random
import uuid
from typing import Final

_SOURCE: Final = random.Random()  # noqa: S311 - names, no secrets


def new_id() -> str:
    """Return a random UUID."""
    return str(uuid.UUID(int=_SOURCE.getrandbits(128), version=4))


def execution_arn(machine_arn: str, name: str) -> str:
    """Return the ARN of an execution, given its state machine and name."""
    return f"{machine_arn.replace(':stateMachine:', ':execution:')}:{name}"
