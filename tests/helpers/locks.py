"""Read lock files."""

import re
from pathlib import Path

from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

ENTRY = re.compile(r"^(?P<requirement>[^\s#-][^\\]*?)\s*\\?$")
HASH = re.compile(r"--hash=sha256:([0-9a-f]{64})")


def locked(lock: Path) -> dict[str, tuple[list[str], set[str]]]:
    """Return the versions of each package (one for each Python that needs another) and all hashes."""
    packages: dict[str, tuple[list[str], set[str]]] = {}
    current: tuple[list[str], set[str]] | None = None
    for line in lock.read_text().splitlines():
        if entry := ENTRY.match(line):
            requirement = Requirement(entry["requirement"])
            (exact,) = requirement.specifier
            assert exact.operator == "==", line
            current = packages.setdefault(canonicalize_name(requirement.name), ([], set()))
            current[0].append(exact.version)
        else:
            found = HASH.search(line)
            assert found, f"{lock.name}: neither a package nor a hash: {line}"
            assert current is not None
            current[1].add(found.group(1))
    return packages
