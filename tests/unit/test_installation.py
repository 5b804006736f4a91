"""Extras are installed from the same source as Edgetrain."""

import json
import sys
from importlib import metadata
from types import SimpleNamespace

import pytest

from edgetrain import __version__
from edgetrain.support.installation import extra_command


@pytest.mark.parametrize(
    ("origin", "command"),
    [
        ({"url": "file:///x/edgetrain.whl", "archive_info": {}}, "pip install '/x/edgetrain.whl[see]'"),
        ({"url": "file:///my%20files/e", "dir_info": {}}, "pip install '/my files/e[see]'"),
        ({"url": "file:///x/e", "dir_info": {"editable": True}}, "pip install --editable '/x/e[see]'"),
        ({"url": "file:///y/e", "dir_info": {"editable": True}}, "make install"),
        (
            {"url": "file:///x/e", "vcs_info": {"vcs": "git", "commit_id": "4fdb13f"}},
            "pip install 'edgetrain[see] @ git+file:///x/e@4fdb13f'",
        ),
        (
            {"url": "https://example.org/e.whl", "archive_info": {}},
            "pip install 'edgetrain[see] @ https://example.org/e.whl'",
        ),
    ],
)
def test_the_command(origin, command, monkeypatch):
    monkeypatch.setattr(sys, "prefix", "/y/e/.venv")
    noted = {"direct_url.json": json.dumps(origin)}
    monkeypatch.setattr(metadata, "distribution", lambda name: SimpleNamespace(read_text=noted.get))
    assert extra_command("see") == command


def test_from_an_index(monkeypatch):
    monkeypatch.setattr(metadata, "distribution", lambda name: SimpleNamespace(read_text=lambda _: None))
    assert extra_command("see").startswith(f"pip install 'edgetrain[see]=={__version__}' (from the index")
