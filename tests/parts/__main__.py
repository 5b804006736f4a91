"""Run targets and parts: `python -m tests.parts test`. The Makefile calls this."""

import argparse
import resource
import shlex
import sys
import tempfile
from collections.abc import Sequence
from functools import partial
from pathlib import Path

from edgetrain.common.cores import usable_cores
from edgetrain.common.whole_files import replace_file
from tests.helpers.project import ROOT, tracked_files
from tests.parts.changes import find_change, find_seed
from tests.parts.choice import choose_files, measure_reach
from tests.parts.costs import TABLE, format_costs, read_costs, update_costs
from tests.parts.dependencies import Dependencies
from tests.parts.describing import describe_choice, list_choice
from tests.parts.offers import list_offers, sum_offers
from tests.parts.part import Part, all_files
from tests.parts.running import run_parts, say
from tests.parts.table import (
    CHANGED,
    CLIENTS,
    PARTS,
    QUICK,
    RECORD,
    TARGETS,
    choose_jobs,
    find_parts,
    find_parts_of_files,
)

#: macOS allows only 256 open files unless a process asks for more.
OPEN_FILES = 4096
#: The options that only say what `test-changed` chooses.
OF_THE_CHOICE = ("since", "budget", "seed", "platforms", "list")


def main(arguments: Sequence[str] | None = None) -> int:
    parser = build_parser()
    given = parser.parse_args(arguments)
    try:
        check_options(given)
        read_costs()
        parts = find_parts([name for name in given.names if name not in (CHANGED, RECORD)])
        report = ""
        if given.names == [RECORD]:
            parts = find_parts_of_files(find_files_to_record(given.files))
            report = "" if parts else "edgetrain: every test file has a recorded cost. FILES=... records some again."
        elif CHANGED in given.names:
            chosen, report = choose_parts(given, parts)
            parts += chosen
    except ValueError as error:
        parser.exit(2, f"edgetrain: {error}\n")
    if report:
        say(report)
    if given.list or not parts:
        return 0
    allow_many_files()
    jobs = given.jobs or choose_jobs(parts, usable_cores())
    try:
        run = run_and_record if RECORD in given.names else run_parts
        has_passed = run(sort_longest_first(parts), jobs, given.pytest)
    except KeyboardInterrupt:
        return 130
    if report:
        say(f"\n{report}")
    return 0 if has_passed else 1


def build_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="python -m tests.parts", description=__doc__)
    parser.add_argument("names", nargs="+", choices=[*TARGETS, RECORD, *PARTS], metavar="TARGET_OR_PART")
    parser.add_argument("--jobs", type=partial(parse_number, "JOBS"), help="parts at once")
    parser.add_argument("--since", help=f"the commit with which {CHANGED} compares")
    parser.add_argument(
        "--budget",
        type=partial(parse_number, "BUDGET"),
        help="the recorded seconds for affected tests",
    )
    parser.add_argument("--seed", help="decides whose turn it is; by default the newest commit")
    parser.add_argument("--platforms", action="store_true", default=None, help="also choose among arm64 and browsers")
    parser.add_argument("--list", action="store_true", default=None, help="print the choice, and run nothing")
    parser.add_argument("--files", type=shlex.split, help=f"the test files or folders for {RECORD}")
    parser.add_argument("--pytest", type=shlex.split, default=[], help="more options for pytest")
    return parser


def parse_number(name: str, text: str) -> int:
    try:
        return int(text)
    except ValueError:
        raise argparse.ArgumentTypeError(f"{name} is {text!r}: expected a whole number") from None


def check_options(given: argparse.Namespace) -> None:
    """Raise `ValueError` for an option that is out of range, or that would have no effect."""
    if given.jobs is not None and given.jobs < 1:
        raise ValueError(f"JOBS is {given.jobs}: expected at least 1")
    if given.budget is not None and given.budget < 0:
        raise ValueError(f"BUDGET is {given.budget}: expected 0 or more seconds")
    for name in OF_THE_CHOICE:
        if getattr(given, name) is not None and CHANGED not in given.names:
            raise ValueError(f"{name.upper()} has an effect only on {CHANGED}")
    if given.files is not None and given.names != [RECORD]:
        raise ValueError(f"FILES has an effect only on {RECORD} without other targets")


def find_files_to_record(paths: Sequence[str] | None) -> list[str]:
    """Return the test files at or below these paths; by default those without a recorded cost."""
    if paths is None:
        return [file for file in all_files() if file not in read_costs().tests]
    files = []
    for path in paths:
        below = [file for file in all_files() if (ROOT / file).is_relative_to(Path(path).resolve())]
        if not below:
            raise ValueError(f"FILES has {path!r}: expected a test file, or a folder with some")
        files += below
    return files


def choose_parts(given: argparse.Namespace, named: list[Part]) -> tuple[list[Part], str]:
    """Return the parts of `test-changed` that are not named anyway, with their chosen files,
    and a report of the choice.
    """
    change = find_change(ROOT, given.since)
    seed = given.seed or find_seed(ROOT)
    files = {file.as_posix() for file in tracked_files()} | change.files if change else set()
    reach = measure_reach(change, Dependencies(ROOT, files), all_files())
    parts = [part for part in (*TARGETS[CHANGED], *([CLIENTS] if given.platforms else [])) if part not in named]
    offers = [offer for part in parts for offer in list_offers(part, read_costs())]
    choice = choose_files(offers, reach, seed, given.budget)

    lines = [list_choice(reach, choice)] if given.list else []
    lines.append(describe_choice(change, reach, choice))
    if unrecorded := find_files_to_record(None):
        lines.append(
            f"Files without a recorded cost: {len(unrecorded)}, such as {unrecorded[0]}. `make {RECORD}` records them."
        )
    settings = {
        "SINCE": change and change.base[:12],
        "SEED": seed,
        "BUDGET": given.budget,
        "PLATFORMS": given.platforms and "yes",
    }
    words = [f"{name}={value}" for name, value in settings.items() if value is not None]
    lines.append(f"To repeat this choice: {shlex.join(['make', CHANGED, *words])}")
    if not given.list:
        lines.append("With LIST=yes, that names each file and runs nothing.")
    return choice.list_parts(), "\n".join(lines)


def sort_longest_first(parts: list[Part]) -> list[Part]:
    """Return the parts in the order that leaves no processor idle for long at the end.

    The quick ones are already in it.
    """
    others = [part for part in parts if part not in QUICK]
    others.sort(key=lambda part: sum_offers(list_offers(part, read_costs())), reverse=True)
    return [*others, *(part for part in parts if part in QUICK)]


def run_and_record(parts: list[Part], jobs: int, options: Sequence[str]) -> bool:
    """Run parts, write the costs of their tests into the table, and return whether all have passed."""
    with tempfile.TemporaryDirectory() as folder:
        has_passed = run_parts(parts, jobs, [*options, "-p", "tests.parts.recording", f"--measurements={folder}"])
        read_costs.cache_clear()  # another run may have recorded meanwhile
        costs = update_costs(read_costs(), Path(folder).glob("*.json"), ROOT)
    replace_file(TABLE, format_costs(costs).encode())
    say(f"edgetrain: recorded the costs in {TABLE.relative_to(ROOT)}. They also decide what `make test` runs.")
    return has_passed


def allow_many_files() -> None:
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if soft == 256:
        resource.setrlimit(resource.RLIMIT_NOFILE, (min(OPEN_FILES, hard), hard))


if __name__ == "__main__":
    sys.exit(main())
