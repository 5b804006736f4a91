"""Missing packages are installed from the same source as Edgetrain, and untested versions of libraries are refused."""

import json
import sys
from importlib import metadata
from types import SimpleNamespace

import pytest

from edgetrain import __version__
from edgetrain.cli.doctor import machine
from edgetrain.common.installation import OF_TASKS, OF_THE_CLOUD, check_versions, install_command
from edgetrain.deployment import process
from edgetrain.errors import VersionNotSupported
from edgetrain.tasks.compiler.building import build_program
from edgetrain.tasks.files.loading import task_of_model
from edgetrain.tasks.registry import get_task


@pytest.mark.parametrize(
    ("origin", "command"),
    [
        ({"url": "file:///x/edgetrain.whl", "archive_info": {}}, "pip install /x/edgetrain.whl"),
        ({"url": "file:///my%20files/e", "dir_info": {}}, "pip install '/my files/e'"),
        ({"url": "file:///x/e", "dir_info": {"editable": True}}, "pip install --editable /x/e"),
        ({"url": "file:///y/e", "dir_info": {"editable": True}}, "make install"),
        (
            {"url": "file:///x/e", "vcs_info": {"vcs": "git", "commit_id": "abc1234"}},
            "pip install 'edgetrain @ git+file:///x/e@abc1234'",
        ),
        (
            {"url": "https://example.org/e.whl", "archive_info": {}},
            "pip install 'edgetrain @ https://example.org/e.whl'",
        ),
    ],
)
def test_the_command(origin, command, monkeypatch):
    monkeypatch.setattr(sys, "prefix", "/y/e/.venv")
    noted = {"direct_url.json": json.dumps(origin)}
    monkeypatch.setattr(metadata, "distribution", lambda name: SimpleNamespace(read_text=noted.get))
    assert install_command() == command


def test_from_an_index(monkeypatch):
    monkeypatch.setattr(metadata, "distribution", lambda name: SimpleNamespace(read_text=lambda _: None))
    assert install_command().startswith(f"pip install 'edgetrain=={__version__}' (from the index")


REQUIREMENTS = [
    "keras<3.17,>=3.12; sys_platform == 'linux'",
    "keras; extra == 'tasks'",
    "moto[server]==5.2.5; sys_platform == 'linux'",
    "psutil<7.3,>=7.2",
    "tensorflow-cpu<2.22,>=2.21; platform_machine == 'x86_64'",
]


def install(monkeypatch, **versions):
    """Pretend that Edgetrain has `REQUIREMENTS`, and that only these libraries are installed."""

    def version(name):
        if name.replace("-", "_") not in versions:
            raise metadata.PackageNotFoundError(name)
        return versions[name.replace("-", "_")]

    monkeypatch.setattr(metadata, "requires", lambda _: REQUIREMENTS)
    monkeypatch.setattr(metadata, "version", version)


@pytest.mark.parametrize(
    ("library", "inside", "outside", "wanted"),
    [
        ("keras", "3.12", "3.9.2", "keras>=3.12,<3.17"),
        ("keras", "3.16.11", "3.17.0.dev2027010203", "keras>=3.12,<3.17"),
        ("tensorflow-cpu", "2.21.0+local", "2.22.0rc0", "tensorflow-cpu>=2.21,<2.22"),
        ("moto", "5.2.5", "5.2.6", "moto==5.2.5"),
    ],
)
def test_a_version_outside_its_range_gets_a_sentence(library, inside, outside, wanted, monkeypatch):
    install(monkeypatch, **{library.replace("-", "_"): inside})
    check_versions((*OF_TASKS, *OF_THE_CLOUD))
    install(monkeypatch, **{library.replace("-", "_"): outside})
    with pytest.raises(VersionNotSupported) as raised:
        check_versions((*OF_TASKS, *OF_THE_CLOUD))
    assert (
        str(raised.value) == f"{library} {outside} is installed, but Edgetrain needs {wanted}: pip install '{wanted}'"
    )


def test_builds_clouds_and_the_doctor_check_versions(monkeypatch, tmp_path):
    install(monkeypatch, keras="3.17.0", psutil="7.3.0")
    with pytest.raises(VersionNotSupported, match=r"^keras 3\.17\.0 "):
        build_program(get_task("digits"))
    with pytest.raises(VersionNotSupported, match=r"^keras 3\.17\.0 "):
        task_of_model(lambda: None, "mine", (4,))
    with pytest.raises(VersionNotSupported, match=r"^psutil 7\.3\.0 "):
        process.start(tmp_path / "cloud")
    assert [(one.level, one.do) for one in machine._packages()] == [
        ("fail", "pip install 'keras>=3.12,<3.17'"),
        ("fail", "pip install 'psutil>=7.2,<7.3'"),
    ]
