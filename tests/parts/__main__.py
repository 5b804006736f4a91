"""Run targets and parts: `python -m tests.parts test`. The Makefile calls this."""

import argparse
import resource
import shlex
import sys

from edgetrain.common.cores import usable_cores
from tests.helpers.project import ROOT
from tests.parts.changes import find_change
from tests.parts.running import run_parts
from tests.parts.table import CHANGED, PARTS, TARGETS, choose_parts, is_wide

#: macOS allows only 256 open files unless a process asks for more.
OPEN_FILES = 4096


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.parts", description=__doc__)
    parser.add_argument("names", nargs="+", choices=[*TARGETS, *PARTS], metavar="TARGET_OR_PART")
    parser.add_argument("--jobs", type=int, default=usable_cores() + 1, help="parts at once; tests also wait")
    parser.add_argument("--since", help=f"the commit with which {CHANGED} compares")
    parser.add_argument("--pytest", type=shlex.split, default=[], help="more options for pytest")
    given = parser.parse_args()
    if given.jobs < 1:
        parser.error(f"JOBS is {given.jobs}: expected at least 1")
    if given.since is not None and CHANGED not in given.names:
        parser.error(f"SINCE has an effect only on {CHANGED}")
    change = None
    if CHANGED in given.names:
        try:
            change = find_change(ROOT, given.since)
        except ValueError as error:
            parser.error(str(error))
        found = (
            f"{len(change.files)} files differ from {change.base[:8]}" if change else "git cannot tell what has changed"
        )
        sys.stdout.write(f"edgetrain: {found}. Only untouched parts leave out their slow tests.\n")
        if is_wide(change and change.files):
            sys.stdout.write(
                f"edgetrain: many parts are touched, so {CHANGED} leaves out the tests in tests/parts/repeats.py.\n"
            )
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if soft == 256:
        resource.setrlimit(resource.RLIMIT_NOFILE, (min(OPEN_FILES, hard), hard))
    try:
        return 0 if run_parts(choose_parts(given.names, change and change.files), given.jobs, given.pytest) else 1
    except KeyboardInterrupt:
        return 130


if __name__ == "__main__":
    sys.exit(main())
