"""The doctor's finding on the release of Edgetrain that wrote a deployment.

`edgetrain doctor` prints one `Finding` for each topic: its level, the topic, what was found, and what to do.
`judge_release` makes the one that compares the deployment's release with the one installed on this machine.

A deployment may record its release. Otherwise the release is inferred from its templates, which may only give a range
from `oldest` to `newest`. The *steps* are what a user has to do for an upgrade. They are listed in `PAGE`,
docs/upgrading.md, in sections with titles "From RELEASE".
"""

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
    """Return a finding that is `ok` if the deployment has the installed release, and otherwise a warning.

    An unfinished upgrade is a warning, too. After a finished one, the finding names its steps without a warning.
    """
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
    """Return the words for a deployment's release, which also say how certain it is."""
    if release.oldest is None:
        return "unknown, because the stack with the rounds is not deployed"
    if release.is_recorded:
        return release.oldest
    if release.oldest == release.newest:
        return f"{release.oldest} (judging by its templates)"
    return f"a release between {release.oldest} and {release.newest} (its templates are edited or unreadable)"


def describe_steps(release: DeployedRelease) -> str:
    """Return the advice that names the first and the last section of `PAGE` with steps for this upgrade."""
    if not release.steps:
        return f"only the general steps of {PAGE} apply"
    sections = f'"From {release.steps[0].release}"'
    if release.steps[-1].release != release.steps[0].release:
        sections += f' to "From {release.steps[-1].release}"'
    return f"see the steps {sections} in {PAGE}, which the doctor prints with --verbose"
