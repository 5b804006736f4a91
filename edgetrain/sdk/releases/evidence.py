"""Decide which release of Edgetrain wrote a deployment.

Later releases record their number in a stack's output. Earlier ones did not, and are recognised by texts that first
appeared in their CloudFormation templates.

`reading.py` fetches the output or the templates, and calls the functions here, which do no I/O except for reading the
upgrade's steps from the manual. The doctor and the commands that upgrade use the result. Its `oldest` and `newest`
bound the releases that the deployment can have. `installed` is the release of this package, and `steps` are what an
operator has to do or know for the upgrade (docs/upgrading.md).
"""

from typing import Final

from edgetrain import __version__
from edgetrain.contracts.upgrades import Upgrade
from edgetrain.sdk.documents import DeployedRelease
from edgetrain.sdk.releases.steps import list_steps, parse_release

#: The releases that recorded no number, oldest first -> their *marks*: texts that first appeared in their templates for
#: storage and rounds, and that are there with any settings.
MARKS: Final = {
    "0.1": ("SealRound",),
    "0.2": ("NoiseRoleArn",),
    "0.3": ("ClientMemorySize",),
    "0.4": ("PromoteResult",),
    "0.5": ("AbandonedParts", "/uploads/*"),
    "0.6": ("EVALUATIONS#",),
}


def identify_by_record(release: str, upgrade: Upgrade | None) -> DeployedRelease:
    """Describe a deployment that has recorded its `release`.

    `upgrade` is its record of the last upgrade. One that leads to another release has failed or is out of date, and is
    ignored.
    """
    upgraded_from = None
    is_unfinished = False
    if upgrade is not None and upgrade.after == release:
        upgraded_from = upgrade.before
        is_unfinished = not upgrade.is_finished
    # With the installed release, the steps are those of the past upgrade. Otherwise they are those that are still
    # ahead.
    first = upgraded_from if release == __version__ else release
    return DeployedRelease(
        installed=__version__,
        oldest=release,
        newest=release,
        is_recorded=True,
        upgraded_from=upgraded_from,
        is_upgrade_unfinished=is_unfinished,
        steps=() if first is None else list_steps(first),
    )


def identify_by_templates(templates: str) -> DeployedRelease:
    """Describe a deployment that has not recorded its release, from the text of its templates.

    Templates that were edited, or are empty, give a range of releases.
    """
    releases = list(MARKS)
    marked = [release for release in releases if all(mark in templates for mark in MARKS[release])]
    # A release has the marks of all earlier ones. `oldest` is the last one up to which none is missing, and `newest`
    # the last one whose own marks are present. They differ only if the templates were edited or are unreadable.
    oldest = releases[0]
    for release in releases:
        if release not in marked:
            break
        oldest = release
    newest = (marked or releases)[-1]
    return DeployedRelease(installed=__version__, oldest=oldest, newest=newest, steps=list_steps(oldest))


def is_newer(release: DeployedRelease) -> bool:
    """Return whether a later release than the installed one wrote the deployment."""
    return release.oldest is not None and parse_release(release.oldest) > parse_release(release.installed)
