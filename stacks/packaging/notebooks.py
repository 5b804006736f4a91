"""Collect the project's files for the optional SageMaker notebook instance.

They are part of the deployment, because no package index has this project. `constructs/notebook_instance.py` makes the
folder an asset, which the instance downloads when it starts. The setting `notebook_instance_type` creates the instance.
A *checkout* is a clone of the repository. An installed copy of the CDK application is not one.
"""

from pathlib import Path
from typing import Final

from edgetrain.common.application.artifacts import NOTEBOOK_INSTANCE
from edgetrain.common.application.sources import read_application_patterns
from edgetrain.errors import UsageError
from stacks.packaging.serving import build_image_context
from stacks.project import PROJECT

CACHE: Final = PROJECT / "build" / "notebooks"


def build_notebook_project(cache: Path = CACHE, project: Path = PROJECT) -> Path:
    """Return a cached folder with the project's files that a notebook instance needs, in the project's layout.

    Raises:
        UsageError: `project` is not a checkout, and therefore has no notebooks.
    """
    check_notebooks(project)
    # No image is built: the function only copies the matching files. They are those of the CDK application, and the
    # further ones with which `make` can install the project on the instance.
    return build_image_context(cache, project, [*read_application_patterns(project), *NOTEBOOK_INSTANCE])


def check_notebooks(project: Path = PROJECT) -> None:
    """Raise `UsageError` if `project` is not a checkout, and therefore has no notebooks."""
    if not (project / "notebooks").is_dir():
        raise UsageError("notebook_instance_type: the instance gets a clone of the project: deploy from one")
