"""Configuration of the tests. The folder determines the kind of a test (`KINDS`)."""

import atexit
import gc
import math
import os
from pathlib import Path

import pytest
from hypothesis import settings
from pytest_socket import disable_socket, enable_socket

from edgetrain.common import phases
from localcloud.moto_app import SETTINGS
from localcloud.tests.helpers.descriptions import share_service_descriptions
from localcloud.tests.helpers.signals import let_children_get_signals
from tests.helpers.cloud.session import api, cloud
from tests.helpers.cloud.target import in_an_account
from tests.parts.costs import CostsUnreadable
from tests.parts.quick import mark_quick_tests

__all__ = ["api", "cloud"]  # fixtures: the folders with deployments share one cloud

# moto reads these variables once, when the first test of this process imports it.
os.environ.update(SETTINGS)
# Commands download and serve DETR only in the tests that give them `--coco`.
os.environ["EDGETRAIN_COCO"] = "0"
#: The tests of what the templates bring ask for it.
os.environ["EDGETRAIN_SETUP"] = "no"

KINDS = (
    "unit",
    "infrastructure",
    "integration",
    "e2e",
    "faults",
    "fuzz",
    "walkthroughs",
    "platforms",
    "judges",
    "accuracy",
)
HERE = Path(__file__).parent
#: A tutorial may take as long as other tests' limit of ten minutes, even on an idle machine.
MAX_WALKTHROUGH_SECONDS = 1800

# They need further programs, so they run only if a command names them (make test-platforms, make test-judges).
collect_ignore = ["platforms", "judges"]

# TensorFlow keeps millions of objects, and Python would look through them for garbage a tenth of the time.
gc.set_threshold(50_000, 20, 50)
atexit.register(gc.freeze)

let_children_get_signals()
share_service_descriptions()

# The notes of a build must not depend on its duration.
phases.QUIET_SECONDS = math.inf

# No deadline: examples may take long on a busy machine.
settings.register_profile("edgetrain", deadline=None)
settings.load_profile("edgetrain")


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--all-faults", action="store_true", help="try every fault, and not a sample (make test-faults)")
    parser.addoption("--fault-seed", type=int, default=5, help="which sample of the faults is tried")
    parser.addoption(
        "--all-grants", action="store_true", help="take away every grant, and not a sample (make test-grants)"
    )
    parser.addoption("--grant-seed", type=int, default=7, help="which sample of the grants is taken away")
    parser.addoption(
        "--lowest-versions", action="store_true", help="install the wheel with its lower bounds (make test-lowest)"
    )
    parser.addoption("--life-seeds", type=int, default=0, help="further sequences of an operator's actions to try")
    parser.addoption("--whole-matrix", action="store_true", help="try all pairs, and not a sample (make test-matrix)")
    parser.addoption("--matrix-seed", type=int, default=10, help="which cells of the matrix are trained")
    parser.addoption("--write-table", action="store_true", help="write the tables of tests/faults/README.md")


def kind_of(path: Path) -> str:
    return path.relative_to(HERE).parts[0]


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    own = [item for item in items if item.path.is_relative_to(HERE)]
    for item in own:
        kind = kind_of(item.path)
        if kind not in KINDS:
            raise pytest.UsageError(f"{item.path}: a test lives in one of tests/{{{','.join(KINDS)}}}/")
        item.add_marker(kind)
        if kind == "walkthroughs" and item.get_closest_marker("timeout") is None:
            item.add_marker(pytest.mark.timeout(MAX_WALKTHROUGH_SECONDS))
    try:
        mark_quick_tests(own)
    except CostsUnreadable as error:
        raise pytest.UsageError(str(error)) from error
    if in_an_account():
        config.hook.pytest_deselected(items=[item for item in items if item.get_closest_marker("account") is None])
        items[:] = [item for item in items if item.get_closest_marker("account") is not None]


def pytest_runtest_setup(item: pytest.Item) -> None:
    """Block sockets in unit tests, except for the AF_UNIX pairs of event loops and fork servers."""
    if kind_of(item.path) == "unit":
        disable_socket(allow_unix_socket=True)
    else:
        enable_socket()


def pytest_runtest_teardown() -> None:
    enable_socket()
