"""Read, update and write `costs.tsv`, the table of the tests' recorded costs."""

import json
from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path, PurePosixPath
from statistics import fmean, median
from typing import Any

TABLE = Path(__file__).with_name("costs.tsv")
COLUMNS = ("place", "name", "seconds", "cases", "essential_cases", "tensorflow", "fixtures")
#: Cheaper tests and fixtures get no row, and count as free.
MIN_SECONDS = 0.1
#: A test that waits still keeps another one from running. Its elapsed time counts with this factor, if that gives more.
WEIGHT_OF_WAITING = 0.4
#: The name of the row which says that a file was measured.
WHOLE_FILE = "*"
#: The folder or file that defines a fixture, and its name. A plugin's folder is ".".
Fixture = tuple[str, str]


@dataclass(frozen=True)
class Cost:
    """The seconds of a test function with all its cases, and the names of the fixtures that it shares with others."""

    seconds: float
    cases: int = 1
    essential_cases: int = 0
    needs_tensorflow: bool = False
    fixtures: tuple[str, ...] = ()

    @property
    def seconds_per_case(self) -> float:
        return self.seconds / self.cases


@dataclass
class Costs:
    """`tests` has the functions of each measured file, and `fixtures` the seconds of each shared fixture."""

    tests: dict[str, dict[str, Cost]] = field(default_factory=dict)
    fixtures: dict[Fixture, float] = field(default_factory=dict)

    def find_fixtures(self, file: str, cost: Cost) -> set[Fixture]:
        """Return the fixtures of a test in this file. Of several with one name, pytest takes the nearest."""
        places = [file, *map(str, PurePosixPath(file).parents)]
        found = set()
        for name in cost.fixtures:
            defined = [(place, name) for place in places if (place, name) in self.fixtures]
            found.update(defined[:1])
        return found


class CostsUnreadable(ValueError):
    """The table is missing or damaged."""


@cache
def read_costs(table: Path = TABLE) -> Costs:
    """Return the costs in a table. If a merge has left two rows for one test, the later one counts.

    Raises:
        CostsUnreadable: the table is missing, or a line is no row.
    """
    remedy = "restore it with `git checkout origin/HEAD -- tests/parts/costs.tsv`, and run `make record-costs`"
    try:
        lines = table.read_text(encoding="utf-8").splitlines()
    except (OSError, UnicodeError) as error:
        raise CostsUnreadable(f"{table} cannot be read ({error}): {remedy}") from error
    costs = Costs()
    for number, line in enumerate(lines[1:], 2):
        try:
            _add_row(costs, defaultdict(str, zip(COLUMNS, line.split("\t"), strict=False)))
        except ValueError as error:
            raise CostsUnreadable(f"line {number} of {table} is {line[:40]!r}, and no row: {remedy}") from error
    return costs


def _add_row(costs: Costs, row: Mapping[str, str]) -> None:
    if row["name"] == WHOLE_FILE:
        costs.tests.setdefault(row["place"], {})
    elif not row["cases"]:
        costs.fixtures[row["place"], row["name"]] = float(row["seconds"])
    else:
        costs.tests.setdefault(row["place"], {})[row["name"]] = Cost(
            seconds=float(row["seconds"]),
            cases=int(row["cases"]),
            essential_cases=int(row["essential_cases"] or 0),
            needs_tensorflow=row["tensorflow"] == "yes",
            fixtures=tuple(row["fixtures"].split()),
        )


def format_costs(costs: Costs) -> str:
    """Return the text of the table."""
    rows = [(place, name, f"{seconds:.1f}") for (place, name), seconds in costs.fixtures.items()]
    lines = ["\t".join(row) for row in rows]
    for file, functions in costs.tests.items():
        lines.append(f"{file}\t{WHOLE_FILE}")
        for name, cost in functions.items():
            cells = (
                *(file, name, f"{cost.seconds:.1f}", str(cost.cases), str(cost.essential_cases or "")),
                *("yes" if cost.needs_tensorflow else "", " ".join(cost.fixtures)),
            )
            lines.append("\t".join(cells).rstrip())
    return "\n".join(["\t".join(COLUMNS), *sorted(lines), ""])


def update_costs(earlier: Costs, measurements: Iterable[Path], root: Path) -> Costs:
    """Return the costs with those of the files that `recording.py` has written,
    and without tests that no longer exist.
    """
    sessions = [json.loads(file.read_text(encoding="utf-8")) for file in measurements]
    fixtures = {place: seconds for place, seconds in earlier.fixtures.items() if (root / place[0]).exists()}
    fixtures |= _merge_fixtures(sessions)
    fixtures = {fixture: seconds for fixture, seconds in fixtures.items() if seconds >= MIN_SECONDS}
    tests = {file: dict(functions) for file, functions in earlier.tests.items()}

    marks_by_function: dict[str, list[list[str]]] = defaultdict(list)
    for case, marks in {case: marks for session in sessions for case, marks in session["collected"].items()}.items():
        marks_by_function[name_function(case)].append(marks)
    cases_by_function = defaultdict(list)
    for session in sessions:
        for case in session["cases"]:
            if case["outcome"] != "failed":
                cases_by_function[name_function(case["test"])].append(case)
    for function, cases in cases_by_function.items():
        file, _, name = function.partition("::")
        tests.setdefault(file, {})[name] = _estimate_cost(cases, marks_by_function[function], fixtures)

    kept = {file: _keep_costly(functions, root / file) for file, functions in tests.items() if (root / file).exists()}
    return Costs(kept, fixtures)


def name_function(case: str) -> str:
    """Return pytest's id of a case without its parameters."""
    return case.partition("[")[0]


def _parse_fixture(text: str) -> Fixture:
    place, _, name = text.rpartition("::")
    return place.partition("::")[0] or ".", name


def _merge_fixtures(sessions: list[dict[str, Any]]) -> dict[Fixture, float]:
    """Return each fixture's median among the sessions: the first one may also fill a cache."""
    measured = defaultdict(list)
    for session in sessions:
        for text, seconds in session["fixtures"].items():
            measured[_parse_fixture(text)].append(seconds)
    return {fixture: median(seconds) for fixture, seconds in measured.items()}


def _estimate_cost(cases: list[dict[str, Any]], marks: list[list[str]], fixtures: dict[Fixture, float]) -> Cost:
    """Return a function's cost from the cases that have run, and from the marks of each of its cases."""
    per_case = fmean(max(case["seconds"], WEIGHT_OF_WAITING * case["elapsed"]) for case in cases)
    used = {_parse_fixture(text) for case in cases for text in case["fixtures"]}
    counts = Counter(mark for of_case in marks for mark in of_case)
    return Cost(
        seconds=per_case * len(marks),
        cases=len(marks),
        essential_cases=counts["essential"],
        needs_tensorflow=counts["tensorflow"] == len(marks),
        fixtures=tuple(sorted({name for _, name in used & fixtures.keys()})),
    )


def _keep_costly(functions: dict[str, Cost], file: Path) -> dict[str, Cost]:
    source = file.read_text(encoding="utf-8")
    return {
        name: cost
        for name, cost in functions.items()
        if f"def {name.rpartition('::')[2]}(" in source and (cost.seconds >= MIN_SECONDS or cost.fixtures)
    }
