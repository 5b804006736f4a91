"""Make the program with which the CDK builds container images write a manifest that SageMaker accepts.

SageMaker's endpoints refuse OCI's media types, which are the default of BuildKit and of Podman.
"""

import os
import shutil
import subprocess
from typing import Final

from edgetrain.errors import BuildFailed

#: BuildKit's option for Docker's media types. Docker and Finch take it, and Podman refuses it.
BUILD_OUTPUT: Final = "type=image,oci-mediatypes=false"
#: Podman's setting for the same.
#: The CDK has no option for it, so it has to be in the environment of the CDK's command line.
PODMAN_FORMAT_VARIABLE = "BUILDAH_FORMAT"
PODMAN_FORMAT = "docker"
ANSWER_SECONDS: Final = 20


def name_builder() -> str:
    """Return the command that the CDK runs."""
    return os.environ.get("CDK_DOCKER") or "docker"


def is_podman(program: str) -> bool:
    """Return whether a program is Podman. Its help tells: under the name `docker`, its version calls itself Docker's.

    Raises:
        OSError, subprocess.TimeoutExpired: the program cannot be started, or does not answer.
    """
    done = subprocess.run([program, "--help"], capture_output=True, timeout=ANSWER_SECONDS, check=False)
    return done.stdout.startswith(b"Manage pods")


def has_podman_format() -> bool:
    """Return whether Podman would write Docker's media types."""
    return os.environ.get(PODMAN_FORMAT_VARIABLE) == PODMAN_FORMAT


def choose_build_outputs() -> list[str] | None:
    """Return the outputs to request from this machine's builder.

    Raise `BuildFailed` if it has to be asked, and does not answer.

    Podman without its setting gets BuildKit's option, and fails.
    Otherwise it would publish a useless image under the tag of the right one, which the CDK would never build again.
    """
    if not has_podman_format() or (program := shutil.which(name_builder())) is None:
        return [BUILD_OUTPUT]
    try:
        # None requests no output: Podman would refuse the option, and its setting has the same effect.
        return None if is_podman(program) else [BUILD_OUTPUT]
    except (OSError, subprocess.TimeoutExpired) as error:
        raise BuildFailed(f"{program} does not respond ({error}): repair it, or name another in CDK_DOCKER") from error
