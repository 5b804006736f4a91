"""The project's files for a notebook instance.

They are part of the deployment, because no package index has this project.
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
    return build_image_context(cache, project, [*read_application_patterns(project), *NOTEBOOK_INSTANCE])


def check_notebooks(project: Path = PROJECT) -> None:
    """Raise `UsageError` if `project` is not a checkout, and therefore has no notebooks."""
    if not (project / "notebooks").is_dir():
        raise UsageError("notebook_instance_type: the instance gets a clone of the project: deploy from one")
