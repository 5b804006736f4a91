"""Run targets and parts: `python -m tests.parts test`. The Makefile calls this."""

import argparse
import resource
import shlex
import sys
from collections.abc import Collection

from edgetrain.common.cores import usable_cores
from tests.helpers.project import ROOT
from tests.parts.changes import find_change
from tests.parts.running import run_parts
from tests.parts.table import CHANGED, PARTS, TARGETS, choose_jobs, choose_parts, find_over_budget

#: macOS allows only 256 open files unless a process asks for more.
OPEN_FILES = 4096


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.parts", description=__doc__)
    parser.add_argument("names", nargs="+", choices=[*TARGETS, *PARTS], metavar="TARGET_OR_PART")
    parser.add_argument("--jobs", type=int, help="parts at once")
    parser.add_argument("--since", help=f"the commit with which {CHANGED} compares")
    parser.add_argument("--budget", type=int, help=f"the processor seconds that {CHANGED} may spend on slow tests")
    parser.add_argument("--pytest", type=shlex.split, default=[], help="more options for pytest")
    given = parser.parse_args()
    if given.jobs is not None and given.jobs < 1:
        parser.error(f"JOBS is {given.jobs}: expected at least 1")
    if given.budget is not None and given.budget < 0:
        parser.error(f"BUDGET is {given.budget}: expected 0 or more seconds")
    for name, value in (("SINCE", given.since), ("BUDGET", given.budget)):
        if value is not None and CHANGED not in given.names:
            parser.error(f"{name} has an effect only on {CHANGED}")
    changed = None
    if CHANGED in given.names:
        try:
            change = find_change(ROOT, given.since)
        except ValueError as error:
            parser.error(str(error))
        found = "git cannot tell what has changed"
        if change is not None:
            changed = change.files
            found = f"{len(changed)} files differ from {change.base[:8]}"
        sys.stdout.write(f"edgetrain: {found}. Untouched parts leave out their slow tests.\n")
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if soft == 256:
        resource.setrlimit(resource.RLIMIT_NOFILE, (min(OPEN_FILES, hard), hard))
    parts = choose_parts(given.names, changed, given.budget)
    try:
        has_passed = run_parts(parts, given.jobs or choose_jobs(parts, usable_cores()), given.pytest)
    except KeyboardInterrupt:
        return 130
    if given.budget is not None:
        sys.stdout.write(describe_left_out(changed, given.budget))
    return 0 if has_passed else 1


def describe_left_out(changed: Collection[str] | None, budget: int) -> str:
    """Return a line that names the tests for which a budget had no room."""
    left_out = "the tests in tests/parts/repeats.py"
    if parts := find_over_budget(changed, budget):
        left_out += f", and the slow tests of {', '.join(part.name for part in parts)}"
    return f"edgetrain: BUDGET={budget} has left out {left_out}. `make {CHANGED}` runs them.\n"


if __name__ == "__main__":
    sys.exit(main())
