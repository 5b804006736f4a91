"""The check of `edgetrain doctor` that compares a deployment's release of Edgetrain with the installed one.

`cli/commands/doctor.py` and `cli/doctor/account.py` call it. A `Finding` is one line of the doctor's report, with a
topic, what was found, and what to do. Without a deployment there is no finding about the release.

A *data directory* is the folder in which an embedded cloud saves its stacks, rows and objects.
"""

from collections.abc import Callable, Iterator
from pathlib import Path
from typing import TYPE_CHECKING

from edgetrain.cloud.findings import Finding, fail, warn
from edgetrain.cloud.outputs import read_outputs
from edgetrain.cloud.releases.finding import TOPIC, judge_release
from edgetrain.cloud.releases.reading import read_release, read_stopped_release
from edgetrain.documents.general import DeployedRelease
from edgetrain.errors import EdgetrainError
from localcloud.durable.stopped import check_saved_data
from localcloud.errors import StoreUnreadable

if TYPE_CHECKING:
    from edgetrain.cloud.connection import Connection


def check_cloud(connection: "Connection") -> Iterator[Finding]:
    """Check the release in an AWS account, or in a running embedded cloud."""
    # The outputs are those of the deployment's CloudFormation stacks.
    return _check(lambda: read_release(connection, read_outputs(connection)))


def check_data_dir(data_dir: Path) -> Iterator[Finding]:
    """Check a stopped embedded cloud: first that no file of its data directory is lost or damaged, then its release."""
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
    """Call `read`, and yield the finding on its release: a warning if it cannot be read, or is not the installed one.

    `read` returns None if nothing is deployed. `judge_release` also warns of an upgrade that has not finished.
    """
    try:
        release = read()
    except EdgetrainError as error:
        yield warn(TOPIC, "unknown", str(error))
        return
    if release is not None:
        yield judge_release(release)
