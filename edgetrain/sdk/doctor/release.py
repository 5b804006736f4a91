"""The doctor's finding on the release that wrote a deployment."""

from typing import Final

from edgetrain.sdk.doctor.findings import Finding
from edgetrain.sdk.documents import DeployedRelease
from edgetrain.sdk.releases.evidence import is_newer
from edgetrain.sdk.releases.steps import PAGE

TOPIC: Final = "release"
HOW_TO_UPGRADE: Final = (
    "upgrade it: on AWS by deploying again, and otherwise with `edgetrain up` after copying the data directory"
)


def judge_release(release: DeployedRelease) -> Finding:
    """Warn unless the deployment has the installed release. After an upgrade, name its steps without a warning."""
    # `oldest` is the deployment's release. If only a range is known, it is the lower end, and `newest` the upper one.
    found = describe_release(release)
    if release.oldest == release.installed and release.is_upgrade_unfinished:
        found += f", but the upgrade from {release.upgraded_from} has not finished"
        do = f"if it was interrupted, repeat `edgetrain up` or `edgetrain deploy`; {describe_steps(release)}"
        return Finding("warn", TOPIC, found, do, release)
    if release.oldest == release.installed:
        found += ", as installed"
        if release.upgraded_from is not None:
            found += f", upgraded from {release.upgraded_from}; {describe_steps(release)}"
        return Finding("ok", TOPIC, found, release=release)
    if release.oldest is None:
        do = f"if an earlier release stored its data, read {PAGE} before you deploy"
    elif is_newer(release):
        found += f", newer than the installed {release.installed}"
        do = f"install {release.oldest} or later: earlier commands refuse fields that they do not know"
    else:
        found += f", older than the installed {release.installed}"
        do = f"{HOW_TO_UPGRADE}; {describe_steps(release)}"
    return Finding("warn", TOPIC, found, do, release)


def describe_release(release: DeployedRelease) -> str:
    """Return a deployment's release, and how sure that is."""
    if release.oldest is None:
        return "unknown, because the stack with the rounds is not deployed"
    if release.is_recorded:
        return release.oldest
    if release.oldest == release.newest:
        return f"{release.oldest} (judging by its templates)"
    return f"a release between {release.oldest} and {release.newest} (its templates are edited or unreadable)"


def describe_steps(release: DeployedRelease) -> str:
    """Return the advice that names the sections of the manual with a deployment's steps."""
    if not release.steps:
        return f"only the general steps of {PAGE} apply"
    sections = f'"From {release.steps[0].release}"'
    if release.steps[-1].release != release.steps[0].release:
        sections += f' to "From {release.steps[-1].release}"'
    return f"see the steps {sections} in {PAGE}, which the doctor prints with --verbose"
