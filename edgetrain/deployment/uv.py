"""Run uv, which installs locked packages: into `.venv` (`make`) and into the functions' layers.

uv reads none of pip's settings. Machines behind a mirror or a proxy often have only those, so they are passed on to uv,
unless the environment has uv's own setting. `python -m edgetrain.deployment.uv ARGUMENT ...` runs uv in this way.
"""

import ast
import functools
import importlib.util
import os
import ssl
import subprocess
import sys
import threading
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from edgetrain.common.user_cache import caches_elsewhere

PACKAGE: Final = "uv"
#: pip's option -> uv's variable, for options that take the same value.
SAME: Final = {
    "index-url": "UV_DEFAULT_INDEX",
    "trusted-host": "UV_INSECURE_HOST",
    "no-index": "UV_OFFLINE",
    "cert": "SSL_CERT_FILE",
    "client-cert": "SSL_CLIENT_CERT",
    "proxy": "ALL_PROXY",
    "timeout": "UV_HTTP_TIMEOUT",
    "default-timeout": "UV_HTTP_TIMEOUT",
}
#: The sections from which pip reads options of `pip install`. The last one with the option wins.
#: `:env:` is how `pip config list` shows environment variables such as `PIP_INDEX_URL`.
SECTIONS: Final = ("global", "install", ":env:")
HINT: Final = (
    "edgetrain: uv failed. Behind a mirror or a proxy: it has pip's settings (`pip config list`), "
    "unless the environment has"
    " uv's own (UV_DEFAULT_INDEX, SSL_CERT_FILE, HTTPS_PROXY)\n"
)
#: Layers are built in threads. Without this lock, each would start pip before the first has cached its answer.
_ASKING_PIP: Final = threading.Lock()


def is_installed() -> bool:
    """Return True if this Python has uv."""
    return importlib.util.find_spec(PACKAGE) is not None


def uv_command(*arguments: str) -> list[str]:
    """Return the command that runs this Python's uv."""
    return [sys.executable, "-m", PACKAGE, *arguments]


def uv_environment() -> dict[str, str]:
    """Return a copy of this process's environment with pip's settings under uv's names."""
    with _ASKING_PIP:
        options = pip_options()
    if "REQUESTS_CA_BUNDLE" in os.environ:  # pip reads it, too
        options = {"cert": os.environ["REQUESTS_CA_BUNDLE"], **options}
    # Later entries win, so a variable that is already set is never replaced. `caches_elsewhere` moves uv's cache if the
    # home folder is not writable.
    return {**translated(options), **caches_elsewhere({PACKAGE: "UV_CACHE_DIR"}), **os.environ}


def translated(options: Mapping[str, str]) -> dict[str, str]:
    """Return pip's options under uv's names: variable -> value."""
    variables = {variable: options[option] for option, variable in SAME.items() if option in options}
    if "index-url" in options and "extra-index-url" in options:
        # Extra indexes are passed on only together with a custom index. The public index has all locked packages, and
        # they could shadow it with other files. The strategy lets uv search every index, as pip does. It is safe here,
        # because the locked packages have hashes.
        variables |= {
            "UV_INDEX": " ".join(options["extra-index-url"].split()),
            "UV_INDEX_STRATEGY": "unsafe-best-match",
        }
    if "find-links" in options:
        variables["UV_FIND_LINKS"] = ",".join(options["find-links"].split())
    if has_system_certificates():
        variables["UV_SYSTEM_CERTS"] = "true"
    return variables


def has_system_certificates() -> bool:
    """Return True if the machine has its own certificates, which a company's proxy may require."""
    paths = ssl.get_default_verify_paths()
    return paths.cafile is not None or (paths.capath is not None and any(Path(paths.capath).iterdir()))


@functools.cache
def pip_options() -> dict[str, str]:
    """Ask pip for its installation options, from its files and variables. A Python without pip has none."""
    done = subprocess.run(
        [sys.executable, "-m", "pip", "config", "list"],
        capture_output=True,
        text=True,
        check=False,
        stdin=subprocess.DEVNULL,
    )
    return parsed(done.stdout)


def parsed(listing: str) -> dict[str, str]:
    """Parse the options in the output of `pip config list`: lines of the form `section.option='value'`."""
    by_section: dict[str, dict[str, str]] = {section: {} for section in SECTIONS}
    for line in listing.splitlines():
        name, separator, value = line.partition("=")
        section, _, option = name.rpartition(".")
        if separator and section in by_section:
            # pip prints each value as a Python literal, with quotes.
            by_section[section][option] = str(ast.literal_eval(value))
    return {option: value for section in SECTIONS for option, value in by_section[section].items()}


def main(arguments: list[str]) -> int:
    """Run uv, and return its exit code."""
    code = subprocess.run(uv_command(*arguments), env=uv_environment(), check=False).returncode
    if code:
        sys.stderr.write(HINT)
    return code


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
