"""Collect all tests, and compare them with what the parts select."""

import json
import subprocess
import sys

import pytest

from tests.helpers.project import ROOT
from tests.parts.part import is_of_privacy_or_access
from tests.parts.repeats import REPEATS
from tests.parts.table import PARTS, SLOW_SECONDS, choose_parts

pytestmark = [pytest.mark.tensorflow, pytest.mark.slow]

COLLECT = """
import json, sys, pytest

class Listing:
    def pytest_collection_finish(self, session):
        with open(sys.argv[1], "w") as file:
            json.dump([(item.nodeid, [mark.name for mark in item.iter_markers()]) for item in session.items], file)

sys.exit(pytest.main(["--collect-only", "-qqq", *sys.argv[2:]], plugins=[Listing()]))
"""
#: Tests of privacy and access that try each grant. CI runs them after a change to the templates, the steps or the API.
OF_EACH_GRANT = {
    "test_what_no_request_needs_is_known",
    "test_a_run_needs_each_of_its_grants",
    "test_each_route_needs_its_grants",
}


@pytest.fixture(scope="module")
def collected(tmp_path_factory):
    """Return the file, the name and the marks of every test."""
    file, folders = tmp_path_factory.mktemp("collected") / "tests.json", sorted(ROOT.glob("tests/*/"))
    command = [sys.executable, "-c", COLLECT, file, *folders, "localcloud/tests"]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout
    return [(*name.split("::", 1), marks) for name, marks in json.loads(file.read_text())]


def test_every_test_is_in_exactly_one_part(collected):
    files = {part: set(part.files()) for part in PARTS.values()}
    assert {file for file, _, _ in collected} == set().union(*files.values())
    homes = {
        f"{file}::{name}": [part.name for part in files if file in files[part] and part.selects(marks)]
        for file, name, marks in collected
    }
    assert {test: names for test, names in homes.items() if len(names) != 1} == {}


def test_ci_runs_the_tests_of_privacy_and_access_after_every_change(collected):
    files = {part: set(part.files()) for part in choose_parts(["test", "test-changed"], changed=[], budget=0)}
    left = {
        name
        for file, name, marks in collected
        if is_of_privacy_or_access(file) and not any(file in files[part] and part.selects(marks) for part in files)
    }
    assert left == OF_EACH_GRANT


def test_make_test_has_some_cases_of_each_sampled_test_but_not_all(collected):
    sampled = [(f"{file}::{name.partition('[')[0]}", marks) for file, name, marks in collected if "sampled" in marks]
    quick = {test for test, marks in sampled if "quick" in marks}
    assert quick
    assert quick == {test for test, marks in sampled if "quick" not in marks}


def test_ci_runs_another_test_in_place_of_each_repeat(collected):
    files = {
        file
        for part in choose_parts(["test", "test-changed"], budget=sum(SLOW_SECONDS.values()))
        for file in part.files()
    }
    tests = {f"{file}::{name}": file for file, name, _ in collected}
    kept = [test for test, file in tests.items() if file in files and not test.startswith(tuple(REPEATS))]
    for repeat, other in REPEATS.items():
        (file,) = {file for test, file in tests.items() if test.startswith(repeat)}
        assert not is_of_privacy_or_access(file), repeat
        assert any(test.startswith(other) for test in kept), other
