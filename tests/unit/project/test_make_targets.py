"""The Makefile's targets select the right tests and wait for their packages, and CI runs every test once."""

import os
import shlex
import subprocess
import sys

import pytest

from tests.helpers.fakes.machine import Machine
from tests.helpers.project import ROOT


def dry_run(*words):
    """Return the commands that make would run."""
    environment = {name: value for name, value in os.environ.items() if name not in ("MAKEFLAGS", "COVERED")}
    command = ["make", "--dry-run", *words]
    return subprocess.run(command, cwd=ROOT, env=environment, capture_output=True, text=True, check=True).stdout


def pytest_calls(*targets):
    """Return the marks and the test files of each call of pytest that the targets would make."""
    lines = dry_run(*targets)
    calls = [shlex.split(line.partition(" -m pytest ")[2]) for line in lines.splitlines() if " -m pytest " in line]
    return [(words[words.index("-m") + 1] if "-m" in words else "", files_of(words)) for words in calls]


def files_of(words):
    chosen = [ROOT / word for word in words if word.startswith(("tests/", "localcloud/"))]
    ignored = [ROOT / word.removeprefix("--ignore=") for word in words if word.startswith("--ignore=")]
    found = [file for path in chosen for file in (path.rglob("test_*.py") if path.is_dir() else [path])]
    return [file for file in found if not any(map(file.is_relative_to, ignored))]


@pytest.mark.parametrize(("target", "marks"), [("test", "not slow"), ("test-slow", "slow"), ("coverage", "")])
def test_a_target_selects_by_marks(target, marks):
    assert {found for found, _ in pytest_calls(target)} == {marks}


def not_run_once(folder, *options):
    """Return the names of the test files that `.ci/run` does not run exactly once, with the marks by which it selects them."""
    targets = [word for word in Machine(folder).run("run", *options).calls[-1].split()[1:] if not word.startswith("-")]
    selected = {file: [] for file in files_of(["tests/", "localcloud/tests"])}
    for marks, files in pytest_calls(*targets):
        for file in files:
            selected[file].append(marks)
    return {
        f"{file.parent.name}/{file.stem}": marks
        for file, marks in selected.items()
        if marks not in ([""], ["not slow", "slow"])
    }


def test_ci_runs_every_test_once(tmp_path):
    assert not_run_once(tmp_path, "--all") == {}


def test_by_default_ci_leaves_out_only_the_longest_checks(tmp_path):
    longest = ("demo_central", "photographs", "cdk", "notebooks", "demos", "the_loop", "fine_tuning")
    expected = ["platforms/test_arm64", "platforms/test_browsers", *(f"walkthroughs/test_{name}" for name in longest)]
    assert not_run_once(tmp_path) == {name: [] for name in expected}


def test_pytest_collects_the_tests_of_platforms_only_by_name():
    others = [f"--ignore={path}" for path in (ROOT / "tests").glob("*/") if path.name != "platforms"]
    command = [sys.executable, "-m", "pytest", "--collect-only", "--quiet", *others, "tests"]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == pytest.ExitCode.NO_TESTS_COLLECTED, done.stdout


def test_apples_make_gets_no_option_that_it_lacks():
    assert "--output-sync" not in dry_run("test", ".FEATURES=target-specific order-only jobserver")


def test_the_default_python_is_the_first_of_a_supported_version(tmp_path, monkeypatch):
    for name, code in (("python3", 1), ("python3.13", 1), ("python3.12", 0), ("python3.11", 0)):
        (tmp_path / name).write_text(f"#!/bin/sh\nexit {code}\n")
        (tmp_path / name).chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    monkeypatch.delenv("PYTHON", raising=False)
    assert "python3.12 -m venv .venv" in dry_run("--always-make", ".venv/.locked")


@pytest.mark.parametrize("demo", ["demo", "demo-see", "demo-edge", "demo-central"])
def test_a_demonstration_waits_for_the_packages_of_another_target(demo):
    lines = dry_run("--always-make", demo, "lint")
    assert lines.count("npm ci") == 2
    assert lines.rindex("npm ci") < lines.index(f"edgetrain {demo.replace('-', ' ')} --out")
