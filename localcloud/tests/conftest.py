"""Configuration of the tests.

The folder determines the kind of a test: `unit` opens no socket, `integration` starts clouds and functions.
"""

import os
from pathlib import Path

import pytest
from hypothesis import settings
from pytest_socket import disable_socket, enable_socket

from localcloud.moto_app import SETTINGS
from localcloud.tests.helpers.descriptions import share_service_descriptions
from localcloud.tests.helpers.signals import let_children_get_signals

# moto reads these variables once, when the first test of this process imports it.
os.environ.update(SETTINGS)

let_children_get_signals()
share_service_descriptions()

UNIT = Path(__file__).with_name("unit")

# No deadline: examples may take long on a busy machine.
settings.register_profile("localcloud", deadline=None)
settings.load_profile("localcloud")


def pytest_runtest_setup(item: pytest.Item) -> None:
    """Block sockets in unit tests, except for the AF_UNIX pairs of event loops and fork servers."""
    if item.path.is_relative_to(UNIT):
        disable_socket(allow_unix_socket=True)
    else:
        enable_socket()


def pytest_runtest_teardown() -> None:
    enable_socket()
