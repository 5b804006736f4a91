"""The parts of the tests: which ones a change needs, how they are run, and that logic cannot import TensorFlow."""

import os
import subprocess
import sys

import pytest

from tests.helpers.project import ROOT, tracked_files
from tests.parts import table
from tests.parts.__main__ import describe_left_out
from tests.parts.changes import find_change
from tests.parts.part import PRIVACY_AND_ACCESS, Part, all_files, is_quick
from tests.parts.repeats import REPEATS
from tests.parts.running import environment_for, run_part, run_parts
from tests.parts.table import PARTS, TARGETS, choose_parts

HOUR = 3600
WITH_PATHS = {name for name, part in PARTS.items() if part.paths}
ONLY_REPEATS = {"walkthrough-flower", "walkthrough-lora"}
OF_LOCALCLOUD = {"localcloud-integration", "localcloud-unit"}


def whole_parts(changed, budget=None):
    """Return the parts with a sample that `make test-changed` runs in full."""
    return {part.name for part in choose_parts(["test-changed"], changed, budget) if part.paths and part.name in PARTS}


@pytest.mark.parametrize(
    ("changed", "names"),
    [
        (["README.md", "tests/unit/server/api/test_runs.py"], set()),
        (["edgetrain/models/runtime/native/source/passes.c"], {"engines", "sanitizers", "tasks", "accuracy", "judges"}),
        (["examples/lora/run.sh"], {f"walkthrough-{name}" for name in table.OF_FRAMEWORKS}),
        (["web/src/main.ts"], {"e2e"}),
        (["tests/integration/sites/test_sites.py"], {"sites"}),
        (["edgetrain/server/rounds/seal_round.py"], {"integration", "accuracy", "faults", "api", "judges"}),
        (["edgetrain/server/state/fleet/tickets.py"], {"integration", "faults", "api", "judges"}),
        (["edgetrain/inputs/tables/dates.py"], {"integration", "accuracy", "sites", "cli", "tasks", "e2e", "judges"}),
        (["edgetrain/datasets/boxes/voc.py"], {"integration", "accuracy", "sites", "cli", "tasks", "e2e"}),
        (["edgetrain/contracts/tickets.py"], WITH_PATHS - OF_LOCALCLOUD - {"sanitizers"}),
        (["pyproject.toml"], WITH_PATHS),
        (["localcloud/iam/evaluator.py"], {"judges", *OF_LOCALCLOUD}),
    ],
)
def test_a_change_gets_the_slow_tests_of_its_parts(changed, names):
    assert whole_parts(changed) == names


def test_every_file_of_the_package_selects_slow_tests():
    # The judges do not count: most of their paths only say what the serving context holds.
    parts = [part for part in table.APPLICATION if part.paths and part.has_sample]
    files = [path.as_posix() for path in tracked_files() if path.parts[0] == "edgetrain" and path.name != "py.typed"]
    assert files
    assert [file for file in files if not any(table.is_touched(part, [file]) for part in parts)] == []


@pytest.mark.parametrize("changed", [None, ["requirements/dev.lock"]])
def test_an_unknown_change_or_a_new_library_gets_all_tests_and_a_large_budget_all_but_the_repeats(changed):
    assert set(choose_parts(["test-changed"], changed)) == set(TARGETS["test-changed"])
    parts = choose_parts(["test-changed"], changed, budget=10 * HOUR)
    assert all(part.selects({"slow"}) and part.files() for part in parts)
    words = {word for part in parts for word in part.command()}
    left = {file for part in TARGETS["test-changed"] for file in part.files()} - words
    assert left | {word.removeprefix("--deselect=") for word in words if "--deselect" in word} == REPEATS.keys()


def test_a_change_without_a_budget_and_a_named_part_keep_the_repeats():
    assert not any(part.deselected for part in choose_parts(["test-changed"], ["web/src/main.ts"]))
    assert PARTS["e2e"] in choose_parts(["test-changed", "e2e"], budget=0)


def test_a_budget_goes_to_the_judges_and_then_to_the_most_changed_parts_that_fit():
    changed = ["localcloud/iam/evaluator.py", "web/src/main.ts", "web/src/api.ts"]
    seconds = table.SLOW_SECONDS
    assert whole_parts(changed, 0) == set()
    assert whole_parts(changed, seconds["judges"] + seconds["e2e"]) == {"judges", "e2e"}
    assert whole_parts(changed, seconds["judges"] + seconds["e2e"] - 1) == {"judges", *OF_LOCALCLOUD}
    assert "the slow tests of e2e. " in describe_left_out(changed, seconds["judges"] + seconds["e2e"] - 1)


def test_every_part_that_a_change_adds_to_a_budget_has_its_seconds():
    assert table.SLOW_SECONDS.keys() == WITH_PATHS - ONLY_REPEATS


def test_ci_always_installs_the_wheel_and_follows_the_main_tutorials():
    names = {part.name.removeprefix("walkthrough-") for part in choose_parts(["test-changed"], [], budget=0)}
    assert {"wheel", "first_federation", "your_own_task", "hospitals", "aws", "own_trainer"} <= names


def test_only_the_quick_parts_get_no_more_jobs_than_cores():
    assert [table.choose_jobs(choose_parts(names), 2) for names in (["test"], ["test", "e2e"])] == [2, 3]


def test_a_sample_leaves_out_only_slow_tests():
    (sample,) = [part for part in choose_parts(["test-changed"], []) if part.name == "faults (sample)"]
    assert (sample.files(), sample.selects({"faults"}), sample.selects({"slow"})) == (
        PARTS["faults"].files(),
        True,
        False,
    )


def test_a_part_of_several_targets_runs_once_and_in_full():
    names = [part.name for part in choose_parts(["test-changed", "test-all", "test", "faults"], [])]
    assert len(names) == len(set(names))
    assert {"faults", "e2e", "cloud"} <= set(names) <= PARTS.keys()


def test_ci_leaves_out_only_other_platforms_and_the_longest_walkthroughs():
    longest = (
        "demo_central",
        "photographs",
        "cdk",
        "notebooks",
        "demos",
        "the_loop",
        "fine_tuning",
        "sensors",
        "pytorch_tools",
        "unattended",
        "trainer_examples",
    )
    left = PARTS.keys() - {part.name for part in (*TARGETS["test"], *TARGETS["test-changed"])}
    assert left == {"platform-clients", *(f"walkthrough-{name}" for name in longest)}


def test_every_path_of_the_table_exists():
    files = [path.as_posix() for path in tracked_files()]
    paths = {path for part in PARTS.values() for path in (*part.tests, *part.without, *part.paths, *table.EVERYTHING)}
    assert [path for path in paths if not any(file.startswith(path) for file in files)] == []
    assert [part.name for part in PARTS.values() if not (part.program or part.files())] == []


@pytest.mark.parametrize("pattern", PRIVACY_AND_ACCESS)
def test_a_pattern_of_privacy_and_access_has_files(pattern, monkeypatch):
    monkeypatch.setattr("tests.parts.part.PRIVACY_AND_ACCESS", (pattern,))
    assert any(is_quick(file, {"tensorflow"}) for file in all_files())


def test_the_folders_of_unit_tests_mirror_the_packages():
    files = [path for path in tracked_files() if path.is_relative_to("tests/unit")]
    folders = {path.parent.relative_to("tests/unit").as_posix() for path in files}
    homes = (ROOT / "edgetrain", ROOT)
    assert {folder for folder in folders if not any((home / folder).is_dir() for home in homes)} == {"project"}
    assert {path.parent.name for path in ROOT.glob("edgetrain/*/__init__.py")} <= {
        folder.partition("/")[0] for folder in folders
    }


# --- running


def program(name, code):
    return Part(name, program=("-c", code))


def test_all_parts_run_after_a_failure_and_each_is_reported(capsys):
    parts = [program("first", "print('why'); exit(3)"), program("killed", "import os; os.abort()"), program("last", "")]
    assert not run_parts(parts, jobs=1)
    output, _, summary = capsys.readouterr().out.partition("=== summary\n")
    assert "=== first\nwhy\n" in output
    assert [line.rpartition("elapsed")[2].strip() for line in summary.splitlines()] == [
        *("FAILED with exit code 3", "FAILED with exit code 134", "passed", "FAILED with exit code 134")
    ]
    assert run_parts(parts[2:], jobs=1)


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux lets a process adopt orphans")
def test_an_orphan_is_adopted_so_that_its_processor_time_counts():
    code = """
import os, time
reaper, (ended, end) = os.getppid(), os.pipe()
if (parent := os.fork()) == 0:
    first = os.getpid()
    if os.fork() == 0:
        while os.getppid() == first:
            time.sleep(0.01)
        print(os.getppid() == reaper, flush=True)
    os._exit(0)
os.close(end)
os.read(ended, 1)
"""
    assert run_part(program("orphan", code)).output == "True\n"


@pytest.mark.slow
@pytest.mark.parametrize("name", ["tensorflow", "keras.layers"])
def test_logic_cannot_import_tensorflow(name):
    code = f"try:\n    import {name}\nexcept Exception:\n    pass"
    environment = environment_for(PARTS["logic-1"])
    done = subprocess.run([sys.executable, "-c", code], env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 1
    assert "give it the mark `tensorflow`" in done.stderr


# --- what has changed


def git(folder, *words, hour=0):
    date = f"{1_800_000_000 + hour * HOUR} +0000"
    variables = {"PATH": os.environ["PATH"], "GIT_COMMITTER_DATE": date, "GIT_AUTHOR_DATE": date}
    command = ["git", "-c", "user.name=Test", "-c", "user.email=test@example.org", *map(str, words)]
    subprocess.run(command, cwd=folder, env=variables, check=True, capture_output=True)


def commit(folder, name, hour):
    (folder / name).write_text(name)
    git(folder, "add", name)
    git(folder, "commit", "-m", name, hour=hour)


@pytest.fixture
def clone(tmp_path):
    """Return a clone of a repository with one old commit and two recent ones."""
    git(tmp_path, "init", "origin")
    for name, hour in (("old", 0), ("recent", 7), ("newest", 10)):
        commit(tmp_path / "origin", name, hour)
    git(tmp_path, "clone", "origin", "clone")
    return tmp_path / "clone"


def test_a_fresh_clone_is_judged_by_its_recent_commits(clone):
    assert find_change(clone).files == {"recent", "newest"}


def test_a_branch_is_judged_by_all_that_it_adds(clone):
    git(clone, "switch", "--create", "work")
    commit(clone, "first", 11)
    commit(clone, "größe", 100)
    git(clone, "mv", "old", "renamed")
    (clone / "untracked").touch()
    assert find_change(clone).files == {"first", "größe", "old", "renamed", "untracked"}


def test_a_commit_can_be_named(clone):
    assert find_change(clone, "HEAD~1").files == {"newest"}
    with pytest.raises(ValueError, match="SINCE is 'mian': expected a commit"):
        find_change(clone, "mian")


def test_without_history_the_change_is_unknown(clone, tmp_path):
    git(tmp_path, "clone", "--depth=1", clone.as_uri(), "shallow")
    assert find_change(tmp_path / "shallow") is None
    assert find_change(tmp_path) is None
