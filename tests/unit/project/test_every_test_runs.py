"""Collect all tests, and compare them with what the parts select."""

import json
import subprocess
import sys

import pytest

from tests.helpers.project import ROOT
from tests.parts.costs import read_costs
from tests.parts.offers import list_offers
from tests.parts.table import CHANGED, CLIENTS, JUDGES, PARTS, TARGETS

pytestmark = pytest.mark.tensorflow

COLLECT = """
import json, sys, pytest

class Listing:
    def pytest_collection_finish(self, session):
        with open(sys.argv[1], "w") as file:
            json.dump([(item.nodeid, [mark.name for mark in item.iter_markers()]) for item in session.items], file)

sys.exit(pytest.main(["--collect-only", "-qqq", *sys.argv[2:]], plugins=[Listing()]))
"""


@pytest.fixture(scope="module")
def collected(tmp_path_factory):
    """Return the file, the name and the marks of every test."""
    file = tmp_path_factory.mktemp("collected") / "tests.json"
    folders = sorted(ROOT.glob("tests/*/"))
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
    also_judged = [JUDGES.name, "cloud"]
    assert {test: names for test, names in homes.items() if len(names) != 1 and names != also_judged} == {}


def test_every_test_is_in_make_test_or_has_its_turn(collected):
    offers = [offer for part in (*TARGETS[CHANGED], CLIENTS) for offer in list_offers(part, read_costs())]
    offered = {file for offer in offers for file in offer.tests[1]}
    assert {file for file, _, marks in collected if "quick" not in marks} - offered == set()


def test_make_test_has_every_essential_test(collected):
    essential = [marks for _, _, marks in collected if "essential" in marks]
    assert essential
    assert all("quick" in marks for marks in essential)
