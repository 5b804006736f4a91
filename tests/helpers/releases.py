"""The commits of earlier releases."""

import re
import subprocess

import pytest

from tests.helpers.project import ROOT

#: Release -> commit, from the table of formats.
COMMITS = dict(re.findall(r"(?m)^\| \d \| (\d\.\d) \| `(\w+)` \|$", (ROOT / "docs/adr/0100-migrations.md").read_text()))


def read_released_file(release: str, path: str) -> str:
    """Return a file as a release had it. Skip the test in a clone without that history."""
    commit = COMMITS[release]
    if subprocess.run(["git", "cat-file", "-e", commit], cwd=ROOT, capture_output=True, check=False).returncode:
        pytest.skip(f"this clone lacks release {release}: git fetch --unshallow")
    return subprocess.check_output(["git", "show", f"{commit}:{path}"], cwd=ROOT, text=True)
