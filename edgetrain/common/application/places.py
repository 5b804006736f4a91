"""Find the CDK application that a command uses, and the folder for its results.

The application is the top level of the repository: `app.py`, `stacks/`, `lambdas/` and `training_jobs/`. It is either
in a checkout, or in a *copy* that `edgetrain app` has written or that is kept in the user's cache.
"""

import json
import os
import sys
from pathlib import Path

from edgetrain.common.application.copies import SUMS, cached_application, refuse_outdated
from edgetrain.common.application.files import CHECKOUT


def project_dir() -> Path:
    """Return the folder for a command's results and the embedded cloud's data.

    It is the closest folder with an application (a checkout, or a folder of `edgetrain app`),
    starting from the current one; otherwise the checkout that contains this package; otherwise the current folder.
    """
    here = Path.cwd()
    for folder in (here, *here.parents, CHECKOUT):
        if is_application(folder):
            return folder
    return here


def application_dir() -> Path:
    """Return the application to deploy and train with: the project's own, or else the copy in the user's cache.

    Raises:
        UsageError: there is no project, and the cache cannot be written;
            or another release has written the project's copy.
    """
    folder = project_dir()
    if not is_application(folder):
        return cached_application()
    refuse_outdated(folder)
    return folder


def is_application(folder: Path) -> bool:
    """Return whether the folder contains Edgetrain's CDK application, which names itself in its `package.json`.

    A copy that has lost files still counts, so that its build fails and no other application is deployed in its place.
    """
    # Each copy has this list of its files' checksums.
    if os.path.isfile(folder / SUMS):  # noqa: PTH113 (no error for a folder that may not be read)
        return True
    try:
        package = json.loads((folder / "package.json").read_bytes())
    except OSError, ValueError:
        return False
    is_ours = isinstance(package, dict) and package.get("name") == "edgetrain"
    return is_ours and ((folder / "cdk.json").is_file() or (folder / "stacks").is_dir())


def make_importable() -> Path:
    """Make the application's package `training_jobs` importable, and return the application's folder.

    Raises:
        UsageError: the cache cannot be written, or another release has written the project's copy.
    """
    folder = application_dir()
    if str(folder) not in sys.path:
        sys.path.insert(0, str(folder))
    return folder
