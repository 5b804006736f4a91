"""Find Node.js for the programs that need it: the CDK's kernel (jsii) and command line, and the web app's build.

`app.py` calls `use_node`, and code that starts a child process passes it the `node_environment`. jsii is the bridge
through which Python calls the CDK, and its *kernel* is a Node.js process.

As a program, which the Makefile uses, this module checks Node.js and then runs `node`, `npm` or `npx`:

    python -m edgetrain.common.application.node [-C FOLDER] PROGRAM [ARGUMENT ...]

`-C` changes the folder. npm's own `--prefix` would also change the location of its global settings, and so lose a
mirror or a certificate in them.
"""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Final

from edgetrain.common.application.copies import refuse_outdated
from edgetrain.common.user_cache import caches_elsewhere
from edgetrain.errors import EdgetrainError, NodeMissing

#: The major version of Node.js.
MIN_VERSION: Final = 26
#: A program that caches packages -> the environment variable that sets the folder of its cache.
CACHES: Final = {"npm": "npm_config_cache", "jsii": "JSII_RUNTIME_PACKAGE_CACHE_ROOT"}


def node_environment() -> dict[str, str]:
    """Return the environment in which to start Node.js: this process's, with folders for its caches if it needs them.

    Raises:
        NodeMissing: the PATH has no Node.js, or one that is too old.
    """
    node = shutil.which("node")
    if not is_new_enough(node):
        problem = "and was not found" if node is None else f"but {node} is older or does not run"
        raise NodeMissing(f"Node.js >= {MIN_VERSION} is needed, {problem}: install it, and put it first on the PATH")
    # The folders are only set if the home folder is not writable. The user's own variables override them.
    return {**caches_elsewhere(CACHES), **os.environ}


def use_node() -> None:
    """Prepare this process for starting Node.js, or raise `NodeMissing`.

    Call it before `aws_cdk` is imported, which starts the kernel. Every copy's `app.py` does that before it imports its
    stacks, so this is also where `cdk deploy` gets the `UsageError` for a copy of another release.
    """
    refuse_outdated(Path(sys.argv[0]).absolute().parent)
    os.environ.update(node_environment())


def is_new_enough(node: str | None) -> bool:
    """Return True if the program `node` exists, runs, and has at least version MIN_VERSION."""
    if node is None:
        return False
    try:
        answer = subprocess.run([node, "--version"], capture_output=True, text=True, timeout=30, check=False)
    except OSError, subprocess.TimeoutExpired:
        return False
    version = re.match(r"v(\d+)\.", answer.stdout)
    return version is not None and int(version[1]) >= MIN_VERSION


def main(arguments: list[str]) -> int:
    """Run a program that needs Node.js, and return its exit code."""
    folder = None
    if arguments[:1] == ["-C"]:
        folder = arguments[1]
        arguments = arguments[2:]
    if not arguments:
        sys.stderr.write("usage: python -m edgetrain.common.application.node [-C FOLDER] PROGRAM [ARGUMENT ...]\n")
        return 2
    try:
        environment = node_environment()
    except EdgetrainError as error:
        sys.stderr.write(f"edgetrain: {error}\n")
        return 2
    program = shutil.which(arguments[0])
    if program is None:
        sys.stderr.write(f"edgetrain: {arguments[0]} was not found\n")
        return 2
    return subprocess.run([program, *arguments[1:]], cwd=folder, env=environment, check=False).returncode


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
