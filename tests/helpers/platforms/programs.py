"""Find the programs that `.ci/install` installs."""

import os
import shutil

import pytest


def needed(*names: str) -> str:
    """Return the path of the first of these programs that is installed.

    Without any, the test fails: it is never skipped.
    """
    folders = os.pathsep.join([*os.get_exec_path(), "/usr/sbin"])
    for name in names:
        if found := shutil.which(name, path=folders):
            return found
    pytest.fail(
        f"{' or '.join(names)} is not installed: `make test-platforms` installs it on Debian, or says how",
        pytrace=False,
    )
