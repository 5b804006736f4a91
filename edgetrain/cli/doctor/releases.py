"""Check which release wrote the deployment in a cloud or a data directory. Without a deployment there is no finding."""

from collections.abc import Callable, Iterator
from pathlib import Path
from typing import TYPE_CHECKING

from edgetrain.errors import EdgetrainError
from edgetrain.sdk.cloud.outputs import read_outputs
from edgetrain.sdk.doctor.findings import Finding, fail, warn
from edgetrain.sdk.doctor.release import TOPIC, judge_release
from edgetrain.sdk.documents import DeployedRelease
from edgetrain.sdk.releases.reading import read_release, read_stopped_release
from localcloud.durable.stopped import check_saved_data
from localcloud.errors import StoreUnreadable

if TYPE_CHECKING:
    from edgetrain.sdk.cloud.connection import Connection


def check_cloud(connection: "Connection") -> Iterator[Finding]:
    """Check the release in an AWS account, or in a running embedded cloud."""
    return _check(lambda: read_release(connection, read_outputs(connection)))


def check_data_dir(data_dir: Path) -> Iterator[Finding]:
    """Check that the data directory of a stopped cloud is complete, and then its release."""
    try:
        check_saved_data(data_dir)
    except StoreUnreadable as error:
        yield fail("stored data", error.fact, error.remedy)
        return
    except OSError as error:
        yield fail("stored data", f"{error.filename} cannot be read ({error.strerror})", "check its permissions")
        return
    yield from _check(lambda: read_stopped_release(data_dir))


def _check(read: Callable[[], DeployedRelease | None]) -> Iterator[Finding]:
    try:
        release = read()
    except EdgetrainError as error:
        yield warn(TOPIC, "unknown", str(error))
        return
    if release is not None:
        yield judge_release(release)
