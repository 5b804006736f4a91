"""Describe the *targets*: the platforms for which Lambda's layers and functions are packaged.

A target has an architecture, a Python version, and the platform tags of the wheels that pip may install.

`aws` is Lambda's `python3.14` on Amazon Linux 2023 (glibc 2.34); `host` is this machine, for the embedded cloud.
"""

import sys
from dataclasses import dataclass
from typing import Final, Literal, get_args

from edgetrain.aws.architectures import Architecture, this_architecture
from edgetrain.errors import UsageError

TargetName = Literal["aws", "host"]

#: The variable that `edgetrain env` sets, so that the CDK's own command line synthesises for this machine.
TARGET_VARIABLE: Final = "EDGETRAIN_TARGET"

AWS_PYTHON: Final = "3.14"
#: Amazon Linux 2023's glibc: wheels for newer ones do not load there. Tests check the tags and the lock files by it.
AWS_GLIBC: Final = (2, 34)
#: The glibc version of the newest tag in use: every package that we need has wheels with it or an older one.
MAX_MANYLINUX: Final = (2, 28)
#: The oldest tag that is still common (manylinux2014). pip takes tags literally, so all tags in between are listed.
MIN_MANYLINUX: Final = (2, 17)

#: Lambda's name of an architecture -> its name in platform tags.
MACHINES: Final[dict[Architecture, str]] = {"x86_64": "x86_64", "arm64": "aarch64"}
ARCHITECTURES: Final = tuple(MACHINES)


@dataclass(frozen=True, kw_only=True)
class Target:
    """The platform of a layer. `python` is a version such as "3.14".

    `platforms` has the platform tags for pip, the newest first. It is empty for this machine, whose tags pip
    knows.
    """

    name: TargetName
    architecture: Architecture
    python: str
    platforms: tuple[str, ...]

    @property
    def runtime(self) -> str:
        """Return Lambda's name of the Python runtime."""
        return f"python{self.python}"


def make_target(name: str, architecture: str | None = None) -> Target:
    """Return the target for the values that a user has given, as in the CDK's context.

    Without `architecture`, `aws` has x86_64, and `host` that of this machine.

    Raises:
        UsageError: an unknown name or architecture, or a host with another architecture than the requested one.
    """
    if name not in get_args(TargetName):
        raise UsageError(f"target is {name!r}: expected one of {', '.join(get_args(TargetName))}")
    if architecture is not None and architecture not in get_args(Architecture):
        raise UsageError(f"architecture is {architecture!r}: expected one of {', '.join(get_args(Architecture))}")
    if name == "aws":
        return aws_target("arm64" if architecture == "arm64" else "x86_64")
    host = host_target()
    if architecture not in {None, host.architecture}:
        raise UsageError(
            f"architecture is {architecture!r}: target 'host' is this machine, which is {host.architecture}"
        )
    return host


def aws_target(architecture: Architecture) -> Target:
    """Return the target for Lambda on AWS."""
    machine = MACHINES[architecture]
    oldest = MIN_MANYLINUX[1]
    newest = MAX_MANYLINUX[1]
    platforms = [f"manylinux_2_{minor}_{machine}" for minor in range(newest, oldest - 1, -1)]
    return Target(
        name="aws",
        architecture=architecture,
        python=AWS_PYTHON,
        platforms=(*platforms, f"manylinux2014_{machine}"),
    )


def host_target() -> Target:
    """Return the target for this machine and this Python."""
    return Target(
        name="host",
        architecture=this_architecture(),
        python=f"{sys.version_info.major}.{sys.version_info.minor}",
        platforms=(),
    )
