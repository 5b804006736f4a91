"""Run npm, and install the CDK application's npm packages when one of them is first needed.

`npm_package` finds the CDK's command line for `edgetrain deploy`, the pretrained detector of the built-in task
`objects`, and the fonts from which handwriting is generated. The web app's build calls `run_npm` in its own folder.

The application's folder is the user's own copy, or else one in the user's cache (`application_dir`).
"""

import shutil
import subprocess
import sys
from pathlib import Path
from typing import Final

from edgetrain.common.application.node import node_environment
from edgetrain.common.application.places import application_dir
from edgetrain.common.locks import locked
from edgetrain.errors import BuildFailed, NodeMissing

#: The application's list of exact versions. Processes also lock this file, so that only one of them installs.
LOCK: Final = "package-lock.json"
#: npm writes this file at the end of an installation.
INSTALLED: Final = Path("node_modules", ".package-lock.json")
# How many lines of a failed npm's output the error quotes.
LAST_LINES: Final = 12


def npm_package(name: str) -> Path:
    """Return the folder of an npm package of the application; install the application's packages if it is missing.

    Raises:
        NodeMissing: they have to be installed, and there is no Node.js (or no npm).
        BuildFailed: npm could not install them.
    """
    project = application_dir()
    package = project / "node_modules" / name
    if not package.is_dir():
        with locked(project / LOCK):
            if not package.is_dir():  # another process may have installed it while this one waited for the lock
                sys.stderr.write("edgetrain: installing the application's npm packages (the first time)\n")
                # This installs exactly the versions in `LOCK`, without the packages for development.
                run_npm(project, "ci", "--omit=dev")
    return package


def run_npm(folder: Path, *words: str) -> None:
    """Run `npm WORD...` in a folder.

    Raises:
        NodeMissing: there is no Node.js, or no npm.
        BuildFailed: npm failed; the message ends with its last lines.
    """
    npm, environment = npm_command()
    done = subprocess.run(
        [*npm, *words],
        cwd=folder,
        env=environment,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        errors="replace",
        check=False,
    )
    if done.returncode:
        lines = [line.strip() for line in done.stdout.splitlines() if line.strip()][-LAST_LINES:]
        last = "; ".join(lines) or f"exit code {done.returncode}"
        raise BuildFailed(f"`npm {' '.join(words)}` failed in {folder}: {last}")


def npm_command() -> tuple[list[str], dict[str, str]]:
    """Return the words that start npm, and the environment for it.

    Raises:
        NodeMissing: there is no Node.js, or no npm.
    """
    environment = node_environment()
    npm = shutil.which("npm")
    if npm is None:
        raise NodeMissing("npm was not found: install it together with Node.js")
    return [npm], environment
