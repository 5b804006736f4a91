"""Releases are named by their numbers, and the version stands in one place."""

import json
import re
import subprocess

import pytest

from edgetrain import __version__
from tests.helpers.project import ROOT, tracked_files
from tests.helpers.releases import COMMITS


def test_only_the_table_names_the_commits_of_releases():
    pattern = "|".join(commit[:7] for commit in COMMITS.values())
    command = ["git", "grep", "-IF", *(f"-e{commit[:7]}" for commit in COMMITS.values())]
    lines = subprocess.check_output(command, cwd=ROOT, text=True).splitlines()
    files = [line.partition(":")[0] for line in lines if re.search(f"[^0-9a-f]({pattern})", line)]
    assert files == ["docs/adr/0100-migrations.md"] * 8
    assert [path for path in tracked_files() if re.search(pattern, str(path))] == []


@pytest.mark.parametrize("name", ["package.json", "package-lock.json", "web/package.json", "web/package-lock.json"])
def test_the_npm_packages_have_no_version_of_their_own(name):
    assert "version" not in json.loads((ROOT / name).read_text())


def test_the_changelog_begins_with_this_release():
    releases = re.findall(r"^## (\d\S*)$", (ROOT / "CHANGELOG.md").read_text(), re.MULTILINE)
    assert releases[0] == __version__
