"""Paths in users' input."""

import pwd
from pathlib import Path

import pytest

from edgetrain.common.text.paths import from_home


@pytest.mark.parametrize(
    ("typed", "meant"),
    [
        ("~", "/people/ada"),
        ("~/x", "/people/ada/x"),
        ("~root/x", f"{pwd.getpwnam('root').pw_dir}/x"),
        ("~nobody-is-called-so/x", "~nobody-is-called-so/x"),
        ("./~/x", "~/x"),
        ("x~", "x~"),
        ("/x/~/y", "/x/~/y"),
        ("-", "-"),
    ],
)
def test_a_leading_tilde_is_a_home_folder(typed, meant, monkeypatch):
    monkeypatch.setenv("HOME", "/people/ada")
    assert from_home(typed) == Path(meant)
