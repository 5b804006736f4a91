"""docs/settings.md lists every setting of the deployment."""

import re

from stacks.project import PROJECT
from stacks.settings import KEYS


def test_the_page_lists_every_setting_once() -> None:
    page = (PROJECT / "docs" / "settings.md").read_text(encoding="utf-8")
    assert sorted(re.findall(r"^\| `(\w+)` \|", page, re.MULTILINE)) == sorted(KEYS)
