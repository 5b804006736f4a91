"""Find the CDK application that a command uses, and the folder for its results."""

import sys
from pathlib import Path

from edgetrain.deployment.copies import cached_application
from edgetrain.deployment.files import CHECKOUT


def project_dir() -> Path:
    """Return the folder for a command's results and the embedded cloud's data.

    It is the closest folder with an application (a checkout, or a folder of `edgetrain app`), starting from the current one; otherwise the
    checkout that contains this package; otherwise the current folder.
    """
    here = Path.cwd()
    for folder in (here, *here.parents, CHECKOUT):
        if is_application(folder):
            return folder
    return here


def application_dir() -> Path:
    """Return the application to deploy and train with: the project's own, or else the copy in the user's cache.

    Raises:
        UsageError: there is no project, and the cache cannot be written.
    """
    folder = project_dir()
    return folder if is_application(folder) else cached_application()


def is_application(folder: Path) -> bool:
    """Return whether the folder contains Edgetrain's CDK application."""
    return (folder / "cdk.json").is_file() and (folder / "stacks").is_dir()


def make_importable() -> Path:
    """Make the application's top-level packages (`stacks`, `training_jobs`) importable, and return its folder.

    Raises:
        UsageError: see `application_dir`.
    """
    folder = application_dir()
    if str(folder) not in sys.path:
        sys.path.insert(0, str(folder))
    return folder
