"""Compare the numbers of Edgetrain's releases, and read the steps of an upgrade from docs/upgrading.md.

A *step* is something that an operator has to do or know when a deployment moves to a later release. `evidence.py` adds
the steps to what it finds out about a deployment's release, for the doctor and the commands that upgrade. The wheel
includes the page, so the manual and the commands show the same steps.
"""

import posixpath
import re
from typing import Final

from edgetrain.common.application.files import bundled_file
from edgetrain.errors import UsageError
from edgetrain.sdk.documents import UpgradeStep

PAGE: Final = bundled_file("docs/upgrading.md")
# The page has a section such as `## From 0.6` for each release, in which each step is a line `- *Topic*: text`.
SECTION: Final = re.compile(r"^## From (\d+\.\d+)\n(.*?)(?=^## |\Z)", re.MULTILINE | re.DOTALL)
STEP: Final = re.compile(r"^- \*([^*]+)\*: (.+)", re.MULTILINE)
#: A Markdown link, with its words and its target as groups.
LINK: Final = re.compile(r"\[([^\]]+)\]\(([^)]+)\)")


def parse_release(release: str) -> tuple[int, ...]:
    """Return the numbers by which releases are ordered: (0, 10, 1) for `0.10.1`."""
    return tuple(int(number) for number in re.findall(r"\d+", release)[:3])


def list_steps(release: str) -> tuple[UpgradeStep, ...]:
    """Return the steps that an upgrade from a release needs, as plain text.

    They are those of the release's own section and of all later releases' sections, in the page's order.

    Raises:
        UsageError: the page cannot be read.
    """
    try:
        page = PAGE.read_text(encoding="utf-8")
    except OSError as error:
        raise UsageError(f"{PAGE} cannot be read ({error.strerror}): restore it, or install Edgetrain again") from error
    steps = []
    for heading, section in SECTION.findall(page):
        # A heading has only two numbers, so the release's third one is ignored.
        if parse_release(heading) < parse_release(release)[:2]:
            continue
        for topic, markdown in STEP.findall(section):
            text = LINK.sub(_spell_link, markdown).replace("**", "")
            steps.append(UpgradeStep(release=heading, topic=topic, text=text))
    return tuple(steps)


def _spell_link(link: re.Match[str]) -> str:
    """Return a link's words, followed by its page's path in the repository."""
    words, target = link.groups()
    # A target is relative to the page, which is in `docs/`.
    page = posixpath.normpath(f"docs/{target}")
    return f"{words} ({page})"
