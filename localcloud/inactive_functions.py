"""Imitate inactive Lambda functions, so that tests can show how an application copes with them.

Lambda reclaims the resources of a function after weeks without an invocation, and refuses calls while it restores them.
Here the tag `TAG` has that effect. A function with it is *inactive* until its next invocation, then *pending* for the
tag's number of seconds, and then loses the tag and is active again.
"""

import threading
import time
from collections.abc import Callable
from typing import Any, Final

from localcloud.functions import InvocationError

#: Makes a function inactive. Its value is the number of seconds that the function is pending after the next invocation.
TAG: Final = "localcloud:inactive"


class InactiveFunctions:
    """Refuses the invocations of functions with `TAG`, until they are active again. Functions are moto's records."""

    def __init__(self, clock: Callable[[], float] = time.monotonic) -> None:
        self._clock = clock
        self._lock = threading.Lock()
        # Name of a pending function -> the time at which it is active again.
        self._active_at: dict[str, float] = {}

    def state(self, function: Any) -> dict[str, str]:
        """Return the fields of a function's configuration that show that it is not active, or none if it is."""
        with self._lock:
            if not self._has_tag(function):
                return {}
            if function.function_name in self._active_at:
                return {"State": "Pending", "StateReasonCode": "Restoring"}
            return {"State": "Inactive", "StateReasonCode": "Idle"}

    def require_active(self, function: Any) -> None:
        """Refuse an invocation unless the function is active. The first refusal begins its restoration.

        Raises:
            InvocationError: it is inactive or pending, or the tag's value is not a number.
        """
        with self._lock:
            if not self._has_tag(function):
                return
            seconds = function.tags[TAG]
            if not seconds.isdecimal():
                message = f"The tag {TAG} is {seconds!r}: expected a whole number of seconds"
                raise InvocationError("InvalidParameterValueException", 400, message)
            self._active_at.setdefault(function.function_name, self._clock() + int(seconds))
        message = f"Resources for function {function.function_name} are being restored. Try again later."
        # Lambda has one error for a function in a VPC, whose network interfaces it restores, and another for one that
        # waits for its code.
        if (function.vpc_config or {}).get("SubnetIds"):
            raise InvocationError("ResourceNotReadyException", 502, message)
        raise InvocationError("CodeArtifactUserPendingException", 409, message)

    def _has_tag(self, function: Any) -> bool:
        """Return whether a function still has the tag. The caller holds the lock.

        This also ends a restoration whose time is over, by removing the tag, and forgets one whose tag a user has
        removed.
        """
        name = function.function_name
        if name in self._active_at and (TAG not in function.tags or self._clock() >= self._active_at[name]):
            del self._active_at[name]
            function.tags.pop(TAG, None)
        return TAG in function.tags
