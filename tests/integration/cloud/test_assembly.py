"""The cloud assembly is synthesised if, and only if, its sources have changed."""

import os
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from edgetrain.common.application import artifacts
from edgetrain.deployment import assembly as module
from edgetrain.deployment.assembly import assembly
from edgetrain.errors import DeploymentFailed, UsageError
from tests.helpers.fakes.checkouts import write_checkout

APP = """
import json, os, pathlib, sys
folder = pathlib.Path(os.environ["CDK_OUTDIR"])
assert json.loads(os.environ["CDK_CONTEXT_JSON"]) == {"target": "host"}
print("edgetrain: building a layer", file=sys.stderr)
(folder / "manifest.json").write_text("{}")
"""


@pytest.fixture
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Return a checkout whose application only records that it ran."""
    write_checkout(tmp_path / "checkout", artifacts.ASSEMBLY)
    for name, text in {
        "app.py": APP,
        "cdk.json": "{}",
        "package.json": '{"name": "edgetrain"}',
        "edgetrain/keys.py": "",
    }.items():
        path = tmp_path / "checkout" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
    monkeypatch.setattr(module, "node_environment", lambda: dict(os.environ))
    return tmp_path / "checkout"


def test_it_is_made_once(project, tmp_path):
    messages: list[str] = []
    first = assembly(tmp_path / "cache", messages.append, project)
    assert "building a layer" in messages
    messages.clear()
    assert assembly(tmp_path / "cache", messages.append, project) == first
    assert messages == []


def test_it_is_made_again_when_a_source_changes(project, tmp_path):
    first = assembly(tmp_path / "cache", print, project)
    (project / "edgetrain" / "keys.py").write_text("NEW = 1\n")
    assert assembly(tmp_path / "cache", print, project) != first
    (project / "README.md").write_text("not a source")
    (project / "edgetrain" / "keys.py").write_text("")
    assert assembly(tmp_path / "cache", print, project) == first


@pytest.mark.parametrize("name", ["source/network.c", "source/dense.h", "libraries/engine-linux-x86_64.so"])
def test_it_is_made_again_when_the_engine_changes(project, tmp_path, name):
    first = assembly(tmp_path / "cache", print, project)
    changed = project / "edgetrain/models/runtime/native" / name
    changed.parent.mkdir(parents=True)
    changed.write_text("new")
    assert assembly(tmp_path / "cache", print, project) != first


def test_concurrent_callers_share_one_synthesis(project, tmp_path):
    (project / "app.py").write_text(f"import time; time.sleep(0.3){APP}")
    messages: list[str] = []
    with ThreadPoolExecutor(3) as pool:
        (made,) = set(pool.map(lambda _: assembly(tmp_path / "cache", messages.append, project), range(3)))
    assert (made / "manifest.json").is_file()
    assert messages.count("building a layer") == 1


def test_one_that_fails_leaves_nothing_behind(project, tmp_path):
    (project / "app.py").write_text("import sys; print('edgetrain: no wheels'); sys.exit(1)")
    with pytest.raises(DeploymentFailed, match="no wheels"):
        assembly(tmp_path / "cache", print, project)
    (project / "app.py").write_text("import sys; sys.exit(2)")
    with pytest.raises(UsageError, match="exit code 2"):
        assembly(tmp_path / "cache", print, project)
    assert list((tmp_path / "cache").iterdir()) == []


def test_old_ones_go(project, tmp_path):
    made = []
    for number in range(6):
        (project / "cdk.json").write_text(str(number))
        made.append(assembly(tmp_path / "cache", print, project))
        os.utime(made[-1], (number, number))
    assert made[-1].exists()
    assert sum(path.exists() for path in made) == module.KEPT


def test_without_an_application(tmp_path):
    with pytest.raises(UsageError, match="edgetrain app DIR"):
        assembly(tmp_path / "cache", print, tmp_path)


def test_a_refusal_leaves_out_the_progress_before_it(project, tmp_path):
    (project / "app.py").write_text(f"{APP}print('edgetrain: no handler', file=sys.stderr); sys.exit(2)")
    with pytest.raises(UsageError, match=r"cannot be synthesised: no handler$"):
        assembly(tmp_path / "cache", print, project)
