"""Make the program with which the CDK builds container images write a manifest that SageMaker accepts.

An image's manifest has either Docker's media types or OCI's. SageMaker's endpoints refuse OCI's, which are the default
of BuildKit and of Podman. The *builder* is Docker, or a replacement such as Finch or Podman that `CDK_DOCKER` names.

`constructs/container_image.py` passes the result of `choose_build_outputs` to the CDK. `edgetrain doctor` uses the
other functions to check the machine.
"""

import os
import shutil
import subprocess
from typing import Final

from edgetrain.errors import BuildFailed

#: BuildKit's option for Docker's media types. Docker and Finch take it, and Podman refuses it.
BUILD_OUTPUT: Final = "type=image,oci-mediatypes=false"
#: The environment variable and its value that make Podman write Docker's media types. The CDK has no option for this,
#: so the variable has to be in the environment of the CDK's command line.
PODMAN_FORMAT_VARIABLE = "BUILDAH_FORMAT"
PODMAN_FORMAT = "docker"
#: The time within which a builder has to print its help.
ANSWER_SECONDS: Final = 20


def name_builder() -> str:
    """Return the builder's command, which the CDK runs to build images."""
    return os.environ.get("CDK_DOCKER") or "docker"


def is_podman(program: str) -> bool:
    """Return whether a program is Podman.

    This reads the program's help, because Podman that is installed as `docker` calls itself Docker in its version.

    Raises:
        OSError, subprocess.TimeoutExpired: the program cannot be started, or does not answer.
    """
    done = subprocess.run([program, "--help"], capture_output=True, timeout=ANSWER_SECONDS, check=False)
    return done.stdout.startswith(b"Manage pods")


def has_podman_format() -> bool:
    """Return whether the environment has the variable that makes Podman write Docker's media types."""
    return os.environ.get(PODMAN_FORMAT_VARIABLE) == PODMAN_FORMAT


def choose_build_outputs() -> list[str] | None:
    """Return the values of the builder's output option, or None for Podman with its variable set.

    Podman without its variable gets BuildKit's option on purpose, so that the build fails. Otherwise it would publish a
    useless image under the tag of the right one, and the CDK would never build that tag again.

    Raises:
        BuildFailed: Podman's variable is set, and the builder does not answer when it is asked for its help.
    """
    if not has_podman_format() or (program := shutil.which(name_builder())) is None:
        return [BUILD_OUTPUT]
    try:
        # None requests no output: Podman would refuse the option, and its variable has the same effect.
        return None if is_podman(program) else [BUILD_OUTPUT]
    except (OSError, subprocess.TimeoutExpired) as error:
        raise BuildFailed(f"{program} does not respond ({error}): repair it, or name another in CDK_DOCKER") from error
