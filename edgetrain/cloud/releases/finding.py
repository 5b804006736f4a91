"""The doctor's finding on the release of Edgetrain that wrote a deployment, and on the migration of its data.

`edgetrain doctor` prints one `Finding` for each topic: its level, the topic, what was found, and what to do.
"""

from typing import Final

from edgetrain.cloud.findings import Finding
from edgetrain.cloud.releases.reading import LEFT, is_newer
from edgetrain.documents.general import DeployedRelease

TOPIC: Final = "release"
PAGE: Final = "docs/upgrading.md"


def judge_release(release: DeployedRelease) -> Finding:
    """Return a finding that is `ok` if the deployment has the installed release and is migrated, or else a warning."""
    found = describe_release(release)
    left = [step.text for step in release.steps if step.topic == LEFT]
    if release.oldest is None:
        do = "deploy it, which also migrates the stored data"
    elif is_newer(release):
        found += f", newer than the installed {release.installed}"
        do = f"install {release.oldest} or later"
    elif release.oldest != release.installed:
        found += f", older than the installed {release.installed}"
        do = f"upgrade it with `edgetrain up` or, on AWS, by deploying again ({PAGE})"
    elif release.is_upgrade_unfinished:
        found += ", but the migration of its data has not finished"
        do = "if no deployment is in progress, repeat `edgetrain up` or `edgetrain deploy`, with all deployed stacks"
    elif left:
        found += ", as installed, but the migration has left something to you"
        do = " ".join(left)
    else:
        return Finding("ok", TOPIC, f"{found}, as installed; its data are migrated", release=release)
    return Finding("warn", TOPIC, found, do, release)


def describe_release(release: DeployedRelease) -> str:
    """Return the words for a deployment's release, or for the range in which it lies."""
    if release.oldest is None:
        return "unknown, because the stack with the rounds is not deployed"
    return release.oldest if release.is_recorded else f"a release between {release.oldest} and {release.newest}"
