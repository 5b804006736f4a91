"""Git reports the changed files, and the newest commit gives the seed."""

import os
import subprocess

import pytest

from tests.parts.changes import find_change, find_seed

HOUR = 3600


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
    assert "4 hours back" in find_change(clone).origin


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


def test_a_new_test_is_told_from_an_edited_one(clone):
    for name in ("test_edited.py", "test_grown.py"):
        (clone / name).write_text("def test_one():\n    pass\n")
    (clone / "test_here.py").write_text("def test_that_moves():\n    assert 1 + 1 == 2\n")
    git(clone, "add", ".")
    git(clone, "commit", "-m", "tests")
    git(clone, "mv", "test_here.py", "test_there.py")
    (clone / "test_edited.py").write_text("def test_one():\n    assert True\n")
    (clone / "test_grown.py").write_text("def test_one():\n    pass\ndef test_two():\n    pass\n")
    (clone / "test_untracked.py").touch()
    change = find_change(clone, "HEAD")
    assert change.files - change.with_new_tests == {"test_edited.py", "test_here.py", "test_there.py"}
    assert change.with_new_tests == {"test_grown.py", "test_untracked.py"}


def test_the_commit_is_the_seed(clone):
    first = find_seed(clone)
    assert first == find_seed(clone.with_name("origin"))
    commit(clone, "next", 11)
    assert find_seed(clone) != first
