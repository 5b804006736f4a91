"""The recorded costs of the tests, and what `make test` gets for its budget."""

import fnmatch
import json
import subprocess
import sys
from types import SimpleNamespace

import pytest

from tests.helpers.project import ROOT
from tests.parts import quick
from tests.parts.costs import Cost, Costs, CostsUnreadable, format_costs, read_costs, update_costs
from tests.parts.part import all_files
from tests.parts.quick import PRIVACY_AND_ACCESS, count_quick_cases, mark_quick_tests
from tests.parts.running import HERE

LOGIC = "tests/unit/test_a.py"
PRIVACY = "tests/unit/test_privacy.py"
CLOUD = "tests/integration/test_b.py"
MEASURED = """
import subprocess, sys, pytest

def burn(seconds):
    subprocess.run([sys.executable, "-c", f"import time\\nwhile time.process_time() < {seconds}: pass"])

@pytest.fixture(scope="module")
def cloud():
    burn(0.3)

@pytest.mark.parametrize("case", [1, 2, pytest.param(3, marks=pytest.mark.essential)])
def test_table(case, cloud):
    burn(0.15)

def test_failing(cloud):
    assert False
"""


def test_the_table_is_read_as_it_was_written(tmp_path):
    (tmp_path / "costs.tsv").write_text(format_costs(read_costs()), encoding="utf-8")
    assert read_costs().fixtures
    assert read_costs(tmp_path / "costs.tsv") == read_costs()


def test_a_missing_or_damaged_table_is_named_with_its_remedy(tmp_path):
    with pytest.raises(CostsUnreadable, match=r"costs.tsv cannot be read .*git checkout"):
        read_costs(tmp_path / "costs.tsv")
    (tmp_path / "costs.tsv").write_text(f"{format_costs(Costs({LOGIC: {}}))}<<<<<<< HEAD\n")
    with pytest.raises(CostsUnreadable, match=r"line 3 of .* is '<<<<<<< HEAD'.*git checkout"):
        read_costs(tmp_path / "costs.tsv")


def test_a_measurement_counts_child_processes_and_the_cases_that_did_not_run(tmp_path):
    (tmp_path / "test_it.py").write_text(MEASURED)
    options = [
        "-p",
        "tests.parts.recording",
        f"--measurements={tmp_path}",
        f"--rootdir={tmp_path}",
        "-m",
        "not essential",
    ]
    command = [sys.executable, HERE / "reaper.py", sys.executable, "-m", "pytest", *options, tmp_path]
    subprocess.run(command, cwd=ROOT, capture_output=True, check=False)
    costs = update_costs(Costs(), tmp_path.glob("*.json"), tmp_path)
    assert costs.tests["test_it.py"].keys() == {"test_table"}
    cost = costs.tests["test_it.py"]["test_table"]
    assert (cost.cases, cost.essential_cases, cost.fixtures) == (3, 1, ("cloud",))
    # These are the processor seconds that the children were told to use, less the clock's resolution.
    assert cost.seconds > 0.35
    assert costs.fixtures["test_it.py", "cloud"] > 0.25


def test_a_record_keeps_what_was_not_measured_and_drops_what_is_gone_or_cheap(tmp_path):
    (tmp_path / "test_it.py").write_text("def test_kept(): ...\ndef test_cheaper(): ...\ndef test_waiting(): ...")
    functions = dict.fromkeys(("test_kept", "test_cheaper", "test_removed"), Cost(2))
    earlier = Costs({"test_it.py": functions, "test_gone.py": functions}, {("test_gone.py", "cloud"): 5})
    cases = [
        {"test": f"test_it.py::{name}", "seconds": 0.01, "elapsed": elapsed, "fixtures": [], "outcome": "passed"}
        for name, elapsed in (("test_cheaper", 0.01), ("test_waiting", 10))
    ]
    session = {"collected": {case["test"]: [] for case in cases}, "fixtures": {}, "cases": cases}
    (tmp_path / "1.json").write_text(json.dumps(session))
    updated = update_costs(earlier, [tmp_path / "1.json"], tmp_path)
    assert updated == Costs({"test_it.py": {"test_kept": Cost(2), "test_waiting": Cost(4)}})


def test_the_budget_takes_short_tests_whole_and_a_sample_of_a_long_table():
    costs = Costs({LOGIC: {"short": Cost(1, cases=2), "table": Cost(50, cases=50), "long": Cost(9)}})
    assert count_quick_cases(costs, 4) == {f"{LOGIC}::short": 2, f"{LOGIC}::table": 3}


def test_privacy_comes_before_cheaper_logic_and_other_tests_do_not_compete():
    logic = {"plain": Cost(1), "keras": Cost(0.1, needs_tensorflow=True)}
    costs = Costs({LOGIC: logic, PRIVACY: {"noise": Cost(3, needs_tensorflow=True)}, CLOUD: {"run": Cost(0.1)}})
    assert count_quick_cases(costs, 3.5) == {f"{PRIVACY}::noise": 1}


def test_an_essential_test_pays_for_its_fixture_and_another_fixture_has_to_fit():
    privacy = {"same": Cost(1, fixtures=("cloud",)), "further": Cost(1, fixtures=("site",))}
    tests = {CLOUD: {"run": Cost(2, essential_cases=1, fixtures=("cloud",))}, PRIVACY: privacy}
    costs = Costs(tests, {(".", "cloud"): 10, ("tests/unit", "site"): 10})
    assert [len(count_quick_cases(costs, budget)) for budget in (12, 13, 23, 24)] == [0, 1, 1, 2]


def test_the_mark_goes_to_essential_tests_to_the_sample_and_to_new_logic(monkeypatch):
    monkeypatch.setattr(quick, "find_rationed_functions", lambda: {f"{LOGIC}::table": 2, f"{LOGIC}::long": 0})
    marked = []

    def make_item(file, name, *marks):
        return SimpleNamespace(
            nodeid=f"{file}::{name}",
            name=name,
            iter_markers=lambda: [SimpleNamespace(name=mark) for mark in marks],
            add_marker=lambda _: marked.append(name.partition("[")[0]),
        )

    items = [make_item(LOGIC, f"table[{case}]") for case in range(5)]
    items += [make_item(LOGIC, "long"), make_item(LOGIC, "new"), make_item(LOGIC, "keras", "tensorflow")]
    mark_quick_tests([*items, make_item(CLOUD, "run", "essential"), make_item(CLOUD, "other")])
    assert sorted(marked) == ["new", "run", "table", "table"]


@pytest.mark.parametrize("pattern", PRIVACY_AND_ACCESS)
def test_a_pattern_of_privacy_and_access_has_files(pattern):
    assert fnmatch.filter(all_files(), pattern)
