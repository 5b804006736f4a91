"""Select the application for a command, and the folder for its results."""

import sys
import tempfile
from pathlib import Path

import pytest

from edgetrain.common.application import places
from edgetrain.common.application.copies import RELEASE_LINE, SUMS, write_application
from edgetrain.common.application.node import use_node
from edgetrain.deployment.assembly import source_hash
from edgetrain.errors import BuildFailed, UsageError
from tests.helpers.project import ROOT


@pytest.fixture
def installed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Return an empty folder, as for a user without a checkout."""
    work = tmp_path / "work"
    work.mkdir()
    monkeypatch.chdir(work)
    monkeypatch.setattr(places, "CHECKOUT", tmp_path / "site-packages")
    monkeypatch.setattr(sys, "path", list(sys.path))
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    return work


def test_a_project_is_found_from_a_folder_below_it(installed: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    write_application(installed)
    below = installed / "a" / "b"
    below.mkdir(parents=True)
    monkeypatch.chdir(below)
    assert places.project_dir() == places.application_dir() == places.make_importable() == installed
    assert sys.path[0] == str(installed)


@pytest.mark.parametrize("package", [None, '{"name": "shop"}', "[]", "{"])
def test_another_cdk_project_is_not_taken_for_ours(installed: Path, package: str | None) -> None:
    (installed / "stacks").mkdir()
    (installed / "cdk.json").write_text('{"app": "python app.py"}')
    if package is not None:
        (installed / "package.json").write_text(package)
    assert places.application_dir().is_relative_to(installed.parent / "cache")


@pytest.mark.parametrize("first_line", ["", "# Edgetrain 99.0.0\n"])
def test_a_copy_of_another_release_keeps_its_data_and_is_refused_until_it_is_updated(
    installed: Path, monkeypatch: pytest.MonkeyPatch, first_line: str
) -> None:
    write_application(installed)
    (installed / SUMS).write_text((installed / SUMS).read_text().replace(RELEASE_LINE, first_line))
    assert places.project_dir() == installed
    monkeypatch.setattr("sys.argv", ["app.py"])
    for command in (places.application_dir, use_node):
        with pytest.raises(UsageError, match=f"another release than .*: update it with `edgetrain app {installed}`"):
            command()
    write_application(installed)
    assert places.application_dir() == installed


def test_an_editable_installation_has_its_checkout(installed: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    checkout = ROOT
    monkeypatch.setattr(places, "CHECKOUT", checkout)
    assert places.project_dir() == places.application_dir() == checkout


def test_without_a_project_results_stay_here_and_the_application_is_in_the_cache(installed: Path) -> None:
    assert places.project_dir() == installed
    application = places.application_dir()
    assert application.parent == installed.parent / "cache" / "edgetrain" / "application"
    assert {"app.py", "cdk.json", "stacks", "lambdas", "training_jobs", SUMS} <= {
        path.name for path in application.iterdir()
    }
    assert places.application_dir() == application
    assert list(installed.iterdir()) == []


def test_a_cache_that_cannot_be_written(installed: Path, monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    (installed / "file").touch()
    monkeypatch.setenv("XDG_CACHE_HOME", str(installed / "file"))
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    application = places.application_dir()
    assert application.parents[2] == tmp_path
    assert (application / "app.py").is_file()
    monkeypatch.setattr(tempfile, "tempdir", str(installed / "file"))
    with pytest.raises(
        UsageError, match=r"cannot be unpacked to .*Not a directory.*: set XDG_CACHE_HOME to a writable folder"
    ):
        places.application_dir()


@pytest.mark.parametrize("lost", ["cdk.json", "package.json", "stacks"])
def test_a_copy_that_has_lost_a_file_is_not_replaced_by_another(tmp_path: Path, monkeypatch, lost: str) -> None:
    write_application(mine := tmp_path / "mine")
    (mine / lost).rename(tmp_path / lost)
    monkeypatch.chdir(mine)
    with pytest.raises(BuildFailed, match=f"mine has no {lost}"):
        source_hash(places.application_dir())
