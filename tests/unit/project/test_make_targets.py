"""The Makefile's targets select the right tests and wait for their packages, and CI runs every part once."""

import os
import subprocess
import sys

import pytest
import yaml

from tests.helpers.fakes.machine import Machine
from tests.helpers.project import ROOT
from tests.parts.running import MAKE_SETTINGS
from tests.parts.table import PARTS, TARGETS, find_parts


def dry_run(*words):
    """Return the commands that make would run."""
    environment = {name: value for name, value in os.environ.items() if name not in MAKE_SETTINGS}
    command = ["make", "--dry-run", *words]
    return subprocess.run(command, cwd=ROOT, env=environment, capture_output=True, text=True, check=True).stdout


def queued(*targets):
    """Return the names that the targets give to the runner of parts."""
    calls = [line.partition(" -m tests.parts ")[2].split() for line in dry_run(*targets).splitlines()]
    return [word for words in calls for word in words if not word.startswith("-")]


def parts_of_ci(folder, *words):
    """Return the parts that `.ci/run` runs, if all has changed."""
    calls = [call.split()[1:] for call in Machine(folder).run("run", *words).calls if call.startswith("make ")]
    stages = [queued(*targets) for targets in calls if not targets[0].startswith("-")]
    return sorted(part.name for names in stages for part in find_parts(names))


def test_targets_and_parts_share_one_queue():
    assert queued(*TARGETS, "part-faults") == [*TARGETS, "faults"]


def test_settings_reach_the_runner():
    commands = dry_run("test-changed", "SINCE=HEAD~1", "BUDGET=9", "SEED=a1", "PLATFORMS=yes", "LIST=yes")
    assert ".ci/install" not in commands
    assert ".ci/install arm64 browsers" in dry_run("test-changed", "PLATFORMS=yes", "LIST=no")
    options = " ".join(commands.partition(" -m tests.parts ")[2].split())
    assert options == "--since='HEAD~1' --budget='9' --seed='a1' --platforms --list test-changed"
    with pytest.raises(subprocess.CalledProcessError) as refused:
        dry_run("test-changed", "LIST=1")
    assert "LIST is '1': expected yes or no" in refused.value.stderr


def test_ci_runs_every_part_once(tmp_path):
    assert parts_of_ci(tmp_path, "--all") == sorted(PARTS)


def test_by_default_ci_runs_the_checks_then_make_test_and_then_the_others(tmp_path):
    assert Machine(tmp_path).run("run").calls[1:] == [
        "make --jobs=3 --keep-going --output-sync=target lint lint-ci test-newest-cdk docs demo demo-see",
        "make test",
        "make test-changed PLATFORMS=yes",
    ]


def test_on_github_each_part_is_a_job(tmp_path):
    jobs = yaml.safe_load((ROOT / ".github/workflows/ci.yml").read_text())["jobs"]
    assert sorted(jobs["linux"]["strategy"]["matrix"]["job"]) == sorted(["checks", *PARTS])
    assert parts_of_ci(tmp_path, "faults") == ["faults"]


def test_pytest_collects_the_tests_of_platforms_only_by_name():
    others = [f"--ignore={path}" for path in (ROOT / "tests").glob("*/") if path.name != "platforms"]
    command = [sys.executable, "-m", "pytest", "--collect-only", "--quiet", *others, "tests"]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == pytest.ExitCode.NO_TESTS_COLLECTED, done.stdout


def test_the_default_python_is_the_first_of_a_supported_version(tmp_path, monkeypatch):
    for name, code in (("python3", 1), ("python3.14", 0)):
        (tmp_path / name).write_text(f"#!/bin/sh\nexit {code}\n")
        (tmp_path / name).chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    monkeypatch.delenv("PYTHON", raising=False)
    assert "python3.14 -m venv .venv" in dry_run("--always-make", ".venv/.locked")


@pytest.mark.parametrize(
    ("old", "message"),
    [
        (".venv/bin/python", "another Python than 3.14: remove it (rm -rf .venv)"),
        ("bin/node", "Node.js >= 26 is needed"),
    ],
)
def test_an_old_environment_or_node_is_refused_before_anything_is_installed(old, message, tmp_path):
    for name in ("Makefile", "requirements", "edgetrain"):
        (tmp_path / name).symlink_to(ROOT / name)
    (tmp_path / old).parent.mkdir(parents=True)
    (tmp_path / old).write_text("#!/bin/sh\nexit 1\n")
    (tmp_path / old).chmod(0o755)
    (tmp_path / old).parent.with_name("pyvenv.cfg").touch()
    command = ["make", f"PYTHON={sys.executable}", ".venv/.tools"]
    environment = {"PATH": f"{tmp_path / 'bin'}{os.pathsep}{os.environ['PATH']}"}
    done = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout) == (2, "")
    assert message in done.stderr


@pytest.mark.parametrize("demo", ["demo", "demo-see", "demo-edge", "demo-central"])
def test_a_demonstration_waits_for_the_packages_of_another_target(demo):
    lines = dry_run("--always-make", demo, "lint")
    assert lines.count("npm ci") == 2
    assert lines.rindex("npm ci") < lines.index(f"edgetrain {demo.replace('-', ' ')} --out")
