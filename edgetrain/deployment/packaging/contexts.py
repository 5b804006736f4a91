"""Assemble the Docker build contexts of the container images, while the CDK application is synthesised.

A *build context* is the folder from which an image is built. It gets only the files that the image needs, which
`common/application/artifacts.py` lists, at the same paths as in the project. The folder is named by a hash of its
files, so an unchanged context is reused.

`application` is the folder of the CDK application: a checkout, or a user's copy of it. Such a copy may be older than
the installed `edgetrain`, and still imports from this module.
"""

from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Final

from edgetrain.common.application import artifacts
from edgetrain.common.application.sources import read_files
from edgetrain.common.whole_files import create_folder, write_files
from edgetrain.deployment.packaging.archive import digest
from edgetrain.deployment.packaging.engine import read_engine
from edgetrain.deployment.targets import Target, aws_target

#: Earlier copies of the application import these two from here.
DOCKERFILE: Final = artifacts.DOCKERFILE
SERVING_CONTEXT: Final = artifacts.SERVING_IMAGE
#: The file in a site's context from which the Dockerfile installs the owner's further packages. It may be empty.
OWNERS_REQUIREMENTS: Final = "requirements/owner.txt"
#: The caches of the contexts, relative to the application's folder.
SITE_CACHE: Final = Path("build", "site-image")
SERVING_CACHE: Final = Path("build", "serving", "image")


def site_context(target: Target, application: Path, requirements: Iterable[str] = ()) -> Path:
    """Return the build context of the image in which a site's SageMaker jobs run.

    It has the same code and the same engine (the C library that trains) as the Lambda functions, so both give the same
    updates.

    Args:
        target: The platform of the functions. On AWS, the image is for x86_64, whatever their architecture is.
        application: The folder of the CDK application.
        requirements: The further packages of the site's owner, as lines for pip.
    """
    engine = read_engine(aws_target("x86_64") if target.name == "aws" else target, application)
    owners_requirements = {OWNERS_REQUIREMENTS: "".join(f"{line}\n" for line in requirements).encode()}
    return cached_folder(
        application / SITE_CACHE, read_files(application, artifacts.SITE_IMAGE) | engine | owners_requirements
    )


def serving_context(application: Path) -> Path:
    """Return the build context of the endpoints' image."""
    return cached_folder(application / SERVING_CACHE, read_files(application, artifacts.SERVING_IMAGE))


def cached_folder(cache: Path, entries: Mapping[str, bytes]) -> Path:
    """Return a folder in `cache` with the `entries`, path -> content, and create it unless it exists.

    Every user may read it. It appears only when it is complete, so a folder that exists needs no check.
    """
    folder = cache / digest(entries)[:16]
    if not folder.exists():
        with create_folder(folder) as unfinished:
            write_files(unfinished, entries)
            unfinished.chmod(0o755)
            for name in entries:
                (unfinished / name).chmod(0o644)
    return folder
