"""Update tests/account/README.md: the result and time of each test in each cloud."""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from tests.helpers.project import ROOT
from tools import pages

PAGE = ROOT / "tests" / "account" / "README.md"
#: Table columns after feature and test.
CLOUDS = ("embedded cloud", "AWS")
NOT_YET = "not yet run"
MARK = "account"
#: The name under which a test records what it has measured (`record_property`).
MEASURED = "measured"


@dataclass
class Outcome:
    """The result of one test with all of its parameters."""

    feature: str
    passed: int = 0
    failed: int = 0
    measured: str = ""

    def text(self, when_and_where: str) -> str:
        """Return the content of the table's cell."""
        total = self.passed + self.failed
        of_all = f" ({total} cases)" if total > 1 else ""
        verdict = f"passed{of_all}" if not self.failed else f"FAILED ({self.failed} of {total})"
        return f"{verdict}, {when_and_where}" + (f": {self.measured}" if self.measured else "")


@dataclass(eq=False)  # pytest stores plugins in sets
class Recorder:
    """A pytest plugin that records the result of each test marked `account("a feature")`."""

    outcomes: dict[str, Outcome] = field(default_factory=dict)
    _features: dict[str, str] = field(default_factory=dict)

    def pytest_collection_modifyitems(self, items: list[pytest.Item]) -> None:
        """Record each test's feature, because reports contain marks without their arguments."""
        self._features = {
            item.nodeid: str(mark.args[0]) for item in items if (mark := item.get_closest_marker(MARK)) is not None
        }

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        """Record a result. A test passes by its call, and can fail in its call, its fixtures or its teardown."""
        feature = self._features.get(report.nodeid)
        if feature is None or not (report.failed or (report.when == "call" and report.passed)):
            return
        outcome = self.outcomes.setdefault(report.nodeid.partition("[")[0], Outcome(feature))
        if report.failed:
            outcome.failed += 1
        else:
            outcome.passed += 1
            outcome.measured = str(dict(report.user_properties).get(MEASURED, outcome.measured))


def write(outcomes: Mapping[str, Outcome], cloud: str, when_and_where: str, page: Path = PAGE) -> None:
    """Write the results into the cloud's column. The other column, and tests that did not run, stay unchanged."""
    rows = {test: cells for test, *cells in _rows(pages.standing(page))}
    column = 1 + CLOUDS.index(cloud)
    for test, outcome in outcomes.items():
        cells = rows.setdefault(test, ["", *(NOT_YET for _ in CLOUDS)])
        cells[0] = outcome.feature
        cells[column] = outcome.text(when_and_where)
    table = "\n".join(_lines(sorted(rows.items(), key=lambda row: (row[1][0], row[0]))))
    pages.put(page, table)


def _rows(table: str) -> Iterator[list[str]]:
    """List test, feature and the cells of each row in the existing table."""
    for line in table.splitlines():
        feature, test, *cells = (
            [cell.strip() for cell in line.strip("|").split("|")] if line.startswith("|") else ["", ""]
        )
        if test.startswith("`"):
            yield [test.strip("`"), feature, *cells]


def _lines(rows: Iterable[tuple[str, list[str]]]) -> Iterator[str]:
    yield f"| feature | test | {' | '.join(CLOUDS)} |"
    yield f"| --- | --- |{' --- |' * len(CLOUDS)}"
    for test, (feature, *cells) in rows:
        yield f"| {feature} | `{test}` | {' | '.join(cells)} |"
