"""Find Node.js on the PATH."""

import os
from pathlib import Path

import pytest

from edgetrain.common.application import node
from edgetrain.errors import NodeMissing


def program(folder: Path, name: str, says: str) -> Path:
    """Create a program that prints one line."""
    folder.mkdir(parents=True, exist_ok=True)
    file = folder / name
    file.write_text(f"#!/bin/sh\necho '{says}'\n")
    file.chmod(0o755)
    return file


@pytest.mark.parametrize(
    ("says", "enough"),
    [
        ("v26.0.0", True),
        ("v25.9.0", False),
        ("v100.1.0", True),
        ("v8.1.0", False),
        ("node 26", False),
        ("", False),
    ],
)
def test_only_the_required_version_and_later_ones_are_enough(tmp_path: Path, says: str, enough: bool) -> None:
    assert node.is_new_enough(str(program(tmp_path, "node", says))) is enough


def test_what_is_not_there_or_does_not_run_is_not_enough(tmp_path: Path) -> None:
    assert not node.is_new_enough(None)
    broken = tmp_path / "node"
    broken.write_bytes(b"\x7fELF")
    broken.chmod(0o755)
    assert not node.is_new_enough(str(broken))


@pytest.mark.parametrize(
    ("says", "problem"), [(None, "and was not found"), ("v24.1.0", "but {}/node is older or does not run")]
)
def test_no_recent_node_is_one_sentence(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str], says: str | None, problem: str
) -> None:
    if says:
        program(tmp_path, "node", says)
    monkeypatch.setenv("PATH", str(tmp_path))
    sentence = f"Node.js >= 26 is needed, {problem.format(tmp_path)}: install it, and put it first on the PATH"
    with pytest.raises(NodeMissing):
        node.use_node()
    assert node.main(["npm", "ci"]) == 2
    assert capfd.readouterr().err == f"edgetrain: {sentence}\n"


def test_a_program_runs_in_the_folder_that_is_named(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    program(tmp_path / "bin", "node", "v26.1.0")
    monkeypatch.setenv("PATH", f"{tmp_path / 'bin'}{os.pathsep}{os.defpath}")
    assert node.main(["-C", str(tmp_path), "sh", "-c", "test -x bin/node"]) == 0


def test_a_program_runs_with_node_on_its_path(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    program(tmp_path, "node", "v26.1.0")
    tool = tmp_path / "tool"
    tool.write_text("#!/bin/sh\nnode --version\nexit 3\n")
    tool.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    assert node.main(["tool"]) == 3
    assert capfd.readouterr().out == "v26.1.0\n"
    assert node.main(["no-such-program"]) == 2
    assert capfd.readouterr().err == "edgetrain: no-such-program was not found\n"
    assert node.main([]) == 2
    assert capfd.readouterr().err.startswith("usage: ")


def test_packages_are_kept_elsewhere_if_the_home_cannot_be_written(tmp_path, monkeypatch) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    monkeypatch.setenv("HOME", str(tmp_path))
    assert node.caches_elsewhere(node.CACHES) == {}
    monkeypatch.setenv("HOME", str(tmp_path / "not-there"))
    folder = tmp_path / "edgetrain"
    assert node.caches_elsewhere(node.CACHES) == {
        "npm_config_cache": f"{folder}/npm",
        "JSII_RUNTIME_PACKAGE_CACHE_ROOT": f"{folder}/jsii",
    }
