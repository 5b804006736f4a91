"""docs/reference/settings.md lists every setting of the deployment."""

import re

from stacks.project import PROJECT
from stacks.settings import KEYS


def test_the_page_lists_every_setting_once() -> None:
    page = (PROJECT / "docs" / "reference" / "settings.md").read_text(encoding="utf-8")
    section = page.partition("## Props of the construct")[0]
    assert sorted(re.findall(r"^\| `(\w+)` \|", section, re.MULTILINE)) == sorted(KEYS)
