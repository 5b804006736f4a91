"""Deploy the application to an embedded cloud, as `cdk deploy` does to AWS.

`edgetrain up` (`cloud/clouds.py`) calls `assembly`, which synthesises the application into a *cloud assembly*: the
CDK's folder of templates and assets. It passes that folder to `deploy`. The work is done by `localcloud`, which knows
nothing of Edgetrain, so this module turns its errors into Edgetrain's.
"""

from collections.abc import Callable, Collection
from pathlib import Path

from edgetrain.deployment.assembly import assembly
from edgetrain.deployment.failures import translated_errors
from edgetrain.notes import mark_routine
from localcloud import deployment
from localcloud.place import FIRST, Place

__all__ = ["assembly", "deploy"]


def deploy(
    endpoint: str,
    assembly: Path,
    progress: Callable[[str], None],
    only: Collection[str] | None = None,
    place: Place = FIRST,
) -> dict[str, str]:
    """Publish an assembly's files, and create or update its stacks one after the other.

    Args:
        endpoint: The URL of the embedded cloud.
        assembly: The folder that `assembly` has returned.
        progress: Called with each line of progress.
        only: Deploy only these stacks and their dependencies. Default: all.
        place: The account and region that answer at `endpoint`. Default: the first account, which every cloud has.

    Returns:
        The status of each stack, by its name.

    Raises:
        DeploymentFailed: a stack did not deploy, and was rolled back.
        CloudNotRunning: the endpoint does not respond.
    """
    with translated_errors():
        # The steps are marked as routine, so that a command may hide them. Warnings are passed on without that mark.
        return deployment.deploy(
            endpoint, assembly, lambda step: progress(mark_routine(step)), only, place, warn=progress
        )
