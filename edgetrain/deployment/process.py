"""Starts, finds and stops the embedded cloud, with the settings for the application."""

from pathlib import Path
from typing import Final

from edgetrain.deployment.failures import translated_errors
from edgetrain.deployment.places import application_dir
from edgetrain.errors import CloudDidNotStart
from localcloud import process
from localcloud.found import running_clouds
from localcloud.process import DEFAULT_PORT, RunningCloud, status
from localcloud.settings import PRELOADED, Settings

__all__ = ["DEFAULT_PORT", "CloudDidNotStart", "RunningCloud", "running_clouds", "settings", "start", "status", "stop"]

#: Folders with cloud assemblies, from the CDK's command line and from Edgetrain.
ASSEMBLIES: Final = ("cdk.out", "build/assembly/*")


def start(data_dir: Path, *, port: int = DEFAULT_PORT, decisions: Path | None = None) -> RunningCloud:
    """Start a cloud in the background, and wait until it responds. Port 0 chooses a free one.

    `decisions` is a file for recording IAM decisions (`localcloud.iam.composed.read_observations`).

    Raises:
        ExtraMissing: the packages of the embedded cloud are not installed.
        CloudAlreadyRunning: a cloud uses this data directory.
        PortInUse: another program uses the port.
        StoreUnreadable: the data directory cannot be read.
        CloudDidNotStart: the cloud ended immediately; its log has the reason.
    """
    with translated_errors():
        return process.start(data_dir, port=port, settings=settings(decisions))


def settings(decisions: Path | None = None) -> Settings:
    """Return the settings of a cloud for the application."""
    application = application_dir()
    return Settings(
        assemblies=tuple(str(application / pattern) for pattern in ASSEMBLIES),
        preloaded=(*PRELOADED, "edgetrain.lambda_entry.preloaded"),
        decisions=None if decisions is None else str(decisions),
    )


def stop(data_dir: Path) -> RunningCloud | None:
    """Stop the cloud of a data directory, and wait until its process has ended. Returns the stopped cloud, or None."""
    return process.stop(data_dir)
