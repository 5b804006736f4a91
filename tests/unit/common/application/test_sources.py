"""Patterns and folders become the files of a build."""

import pytest

from edgetrain.common.application.sources import ENGINES, find_sources
from edgetrain.common.whole_files import write_files
from edgetrain.errors import BuildFailed
from tests.helpers.project import ROOT


def test_a_folder_gives_its_code_its_data_and_its_enclosing_packages(tmp_path):
    wanted = ["jobs/__init__.py", "jobs/serve/app.py", "jobs/serve/data/weights.bin"]
    others = ["jobs/train.py", "jobs/serve/.env", "jobs/serve/.idea/a.xml", "jobs/serve/__pycache__/app.pyc"]
    application = tmp_path / ".cache" / "my [app]"
    write_files(application, dict.fromkeys([*others, *wanted], b""))
    assert list(find_sources(application, ["jobs/serve"])) == wanted
    assert "jobs/serve/.env" in find_sources(application, ["jobs/serve/.env"])


@pytest.mark.parametrize("pattern", ["gone.py", "gone", "jobs/*.json", "emptied", "edgetrain/gone"])
def test_a_pattern_without_files_is_refused(tmp_path, pattern):
    write_files(tmp_path, {"jobs/__init__.py": b"", "emptied/__pycache__/old.pyc": b""})
    with pytest.raises(BuildFailed) as raised:
        find_sources(tmp_path, ["jobs", pattern])
    assert f"has no {pattern}, which the build needs" in str(raised.value)


def test_an_application_uses_the_installed_package_unless_it_has_one(tmp_path):
    assert find_sources(tmp_path, ["edgetrain"])["edgetrain/errors.py"] == ROOT / "edgetrain/errors.py"
    write_files(tmp_path, {"edgetrain/own.py": b"", f"{ENGINES}/engine-linux-arm64.so": b""})
    assert find_sources(tmp_path, ["edgetrain"]) == {"edgetrain/own.py": tmp_path / "edgetrain/own.py"}


def test_links_are_followed_and_a_broken_one_is_named(tmp_path):
    write_files(tmp_path, {"jobs/train.py": b"", "elsewhere/app.py": b""})
    (tmp_path / "jobs/serve").symlink_to(tmp_path / "elsewhere")
    assert list(find_sources(tmp_path, ["jobs"])) == ["jobs/serve/app.py", "jobs/train.py"]
    (tmp_path / "jobs/gone.py").symlink_to(tmp_path / "nothing")
    with pytest.raises(BuildFailed, match=r"gone\.py is a broken link"):
        find_sources(tmp_path, ["jobs"])
