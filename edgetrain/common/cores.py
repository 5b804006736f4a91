"""Find out how many cores this process may use, and keep its work within a user's limit.

Such a limit is `cores` in a site's policy or in a simulation. It only lowers what `usable_cores` returns, so code that
starts threads or processes has to ask that function. In all arguments here, None means no limit.
"""

import math
import os
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from contextvars import ContextVar
from functools import cache
from numbers import Integral
from pathlib import Path
from typing import Final

from edgetrain import limits
from edgetrain.common.control_groups import GROUPS, MEMBERSHIP, groups_of, numbers_in
from edgetrain.errors import UsageError

#: Lambda sets it to the function's megabytes, and so does the embedded cloud.
FUNCTION_MEMORY: Final = "AWS_LAMBDA_FUNCTION_MEMORY_SIZE"
#: The type of `limited_to`, and of `libraries_limited_to`, which also limits the threads of numerical libraries.
Limited = Callable[[int | None], AbstractContextManager[None]]
_LIMIT: Final = ContextVar[int | None]("cores", default=None)


def usable_cores(*most: int | None) -> int:
    """Return the cores that this thread's work may use, but no more than any of `most`.

    They are limited by the process's affinity, its container's quota, a Lambda function's memory, and `limited_to`.
    """
    megabytes = os.environ.get(FUNCTION_MEMORY, "")
    share = cores_of_function(int(megabytes)) if megabytes.isdecimal() else None
    return min(cores for cores in (visible_cores(), quota_cores(), share, _LIMIT.get(), *most) if cores is not None)


def visible_cores() -> int:
    """Return the cores on which this process may run. Numerical libraries start a thread for each."""
    return os.process_cpu_count() or 1


@cache
def quota_cores(membership: Path = MEMBERSHIP, groups: Path = GROUPS) -> int | None:
    """Return the lowest quota of processor time among this process's control groups, or None if they have none.

    Control groups are how Linux limits a container. `membership` is the file that lists those of this process, and
    `groups` is the folder with their settings.
    """
    # Each item is [quota, period], or empty without a limit. cgroup version 2 has both in one file, and version 1 in
    # two. Their ratio is a number of cores.
    quotas = (
        numbers_in(group / "cpu.max") or numbers_in(group / "cpu.cfs_quota_us", group / "cpu.cfs_period_us")
        for group in groups_of("cpu", membership, groups)
    )
    return min((_round_cores(quota / period) for quota, period in filter(None, quotas)), default=None)


def cores_of_function(memory_mb: int) -> int:
    """Return the cores of a Lambda function, whose processor time grows with its memory."""
    return _round_cores(memory_mb / limits.LAMBDA_VCPU_MB)


@contextmanager
def limited_to(cores: int | None) -> Iterator[None]:
    """Lower `usable_cores` for the block, in this thread. None is no limit."""
    token = _LIMIT.set(usable_cores(cores))
    try:
        yield
    finally:
        _LIMIT.reset(token)


def check_cores(cores: object) -> None:
    """Raise `UsageError` unless this is a limit on cores, or None."""
    if cores is not None and (isinstance(cores, bool) or not isinstance(cores, Integral) or int(cores) < 1):
        raise UsageError(f"cores is {cores!r}: expected a whole number from 1, such as cores=2")


def cores_in_words(*most: int | None) -> str:
    """Return `usable_cores` as `2 cores`, or as `1 of 4 cores` if one of `most` lowers them."""
    used = usable_cores(*most)
    available = usable_cores()
    if used < available:
        return f"{used} of {available} cores"
    return f"{used} cores" if used > 1 else f"{used} core"


def _round_cores(share: float) -> int:
    """Round a share of cores. A thread for less than half a core would mostly make the others wait."""
    return max(1, math.floor(share + 0.5))
