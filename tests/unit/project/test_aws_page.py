"""The table in tests/account/README.md."""

from types import SimpleNamespace

import pytest

from tests.account.page import Outcome, Recorder, write
from tests.helpers.project import ROOT
from tools.pages import markers

WHOLE = "tests/integration/federation/test_runs.py::test_whole"


@pytest.fixture
def page(tmp_path):
    file = tmp_path / "aws-tests.md"
    begin, end = markers()
    file.write_text(f"# Before\n\n{begin}\n{end}\n\nAfter.\n")
    return file


def rows(page):
    return [line for line in page.read_text().splitlines() if line.startswith("|")][2:]


def test_a_cloud_has_its_column_and_leaves_the_others(page):
    write({WHOLE: Outcome("A run", passed=1)}, "embedded cloud", "2026-11-25, us-east-1", page)
    assert rows(page) == [f"| A run | `{WHOLE}` | passed, 2026-11-25, us-east-1 | not yet run |"]
    write({WHOLE: Outcome("A run", passed=2, failed=1)}, "AWS", "2026-12-01, eu-west-1", page)
    result = "FAILED (1 of 3), 2026-12-01, eu-west-1"
    assert rows(page) == [f"| A run | `{WHOLE}` | passed, 2026-11-25, us-east-1 | {result} |"]
    assert page.read_text().startswith("# Before")
    assert page.read_text().endswith("After.\n")


def test_what_did_not_run_stays_as_it_was(page):
    write({WHOLE: Outcome("B", passed=3), "t.py::test_a": Outcome("A", passed=1)}, "AWS", "then, there", page)
    write({"t.py::test_a": Outcome("A", failed=1)}, "AWS", "now, here", page)
    assert rows(page) == [
        "| A | `t.py::test_a` | not yet run | FAILED (1 of 1), now, here |",
        f"| B | `{WHOLE}` | not yet run | passed (3 cases), then, there |",
    ]


def item(nodeid, *features):
    """Return a fake test with the attributes that the plugin reads."""
    marks = [SimpleNamespace(args=(feature,)) for feature in features]
    return SimpleNamespace(nodeid=nodeid, get_closest_marker=lambda name: (marks or [None])[0])


def report(nodeid, when, outcome, **properties):
    verdict = {"passed": outcome == "passed", "failed": outcome == "failed"}
    return SimpleNamespace(nodeid=nodeid, when=when, user_properties=list(properties.items()), **verdict)


def test_what_a_test_has_measured_is_in_its_cell(page):
    recorder = Recorder()
    recorder.pytest_collection_modifyitems([item(WHOLE, "Time")])
    recorder.pytest_runtest_logreport(report(WHOLE, "call", "passed", measured="9.5 s"))
    write(recorder.outcomes, "AWS", "now, here", page)
    assert rows(page) == [f"| Time | `{WHOLE}` | not yet run | passed, now, here: 9.5 s |"]


def test_what_comes_of_tests_is_recorded_by_their_marks():
    recorder = Recorder()
    result = {
        "t.py::numbers[1]": [("setup", "passed"), ("call", "passed"), ("teardown", "passed")],
        "t.py::numbers[2]": [("setup", "passed"), ("call", "failed"), ("teardown", "passed")],
        "t.py::fixture": [("setup", "failed"), ("teardown", "passed")],
        "t.py::end": [("setup", "passed"), ("call", "skipped"), ("teardown", "passed")],
    }
    recorder.pytest_collection_modifyitems([item(nodeid, "Feature") for nodeid in result] + [item("t.py::without")])
    result["t.py::without"] = [("call", "failed")]
    for nodeid, phases in result.items():
        for phase in phases:
            recorder.pytest_runtest_logreport(report(nodeid, *phase))
    assert recorder.outcomes == {
        "t.py::numbers": Outcome("Feature", passed=1, failed=1),
        "t.py::fixture": Outcome("Feature", failed=1),
    }


def test_every_row_of_the_page_is_a_test_that_bears_the_mark():
    """This fails if a test is renamed without its row."""
    page = (ROOT / "tests" / "account" / "README.md").read_text()
    named = [line.split("|")[2].strip(" `") for line in page.splitlines() if line.startswith("| ") and "::" in line]
    assert named
    for test_id in named:
        file, _, name = test_id.partition("::")
        source = (ROOT / file).read_text()
        marked = source.partition(f"\ndef {name}(")[0].rpartition("\n\n\n")[2]
        assert "@pytest.mark.account(" in marked, test_id
