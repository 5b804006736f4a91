"""Run Python with only the packages of a device."""

import sys
from functools import cache
from importlib.metadata import packages_distributions, requires

from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from tests.helpers.project import ROOT

#: The requirements of a device in the checkout, independently of the installed version.
DECLARED = (ROOT / "requirements" / "device.in").read_text().split()
#: Requirements of those that its lock leaves out.
EXCLUDED = {line.split()[0] for line in (ROOT / "requirements" / "excluded.txt").read_text().splitlines()} - {"#"}
#: A Raspberry Pi with a 64-bit system.
DEVICE = {"platform_machine": "aarch64", "sys_platform": "linux", "extra": ""}
#: The beginning of a program that cannot import the packages in its first argument.
PREAMBLE = """
import sys
absent = set(sys.argv.pop(1).split(","))
from importlib.machinery import PathFinder
class CoreFinder(PathFinder):
    @classmethod
    def find_spec(cls, name, path=None, target=None):
        return None if name.split(".")[0] in absent else super().find_spec(name, path, target)
sys.meta_path[sys.meta_path.index(PathFinder)] = CoreFinder
"""
COMMAND_LINE = "from edgetrain.cli import main; sys.exit(main())"


def closure(name: str) -> set[str]:
    """Return the distributions that installing `name` without extras adds to a device."""
    found = set()
    waiting = [name]
    while waiting:
        current = canonicalize_name(waiting.pop())
        if current in found or current in EXCLUDED:
            continue
        found.add(current)
        needed = map(Requirement, (DECLARED if current == "edgetrain" else requires(current)) or [])
        waiting += [
            requirement.name
            for requirement in needed
            if requirement.marker is None or requirement.marker.evaluate(DEVICE)
        ]
    return found


@cache
def absent() -> str:
    """Return the import names that only extras install."""
    core = closure("edgetrain")
    brought = packages_distributions()
    return ",".join(top for top, names in brought.items() if not core & {canonicalize_name(name) for name in names})


def make_core_command(*arguments: str, program: str = COMMAND_LINE) -> list[str]:
    """Return the command that runs a program, by default `edgetrain`, without the packages of the extras."""
    return [sys.executable, "-c", PREAMBLE + program, absent(), *arguments]
