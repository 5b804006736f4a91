"""Install the judges from their lock files into temporary folders.

Each takes a list of questions, and returns its answers.
"""

import json
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from tests.helpers.locked_packages import install_node_project, install_wheels, run_python

PROGRAMS = Path(__file__).parent / "programs"
Judge = Callable[[list[Any]], list[Any]]


@pytest.fixture(scope="session")
def ministack(tmp_path_factory: pytest.TempPathFactory) -> Judge:
    folder = install_wheels("requirements/judges.lock", tmp_path_factory.mktemp("ministack"))
    program = shutil.copy(PROGRAMS / "replay_requests.py", folder)
    # -S hides our packages, so the judge cannot share moto with the embedded cloud.
    return lambda lines: json.loads(run_python("-S", program, given=lines))


@pytest.fixture(scope="session")
def iam_simulate(tmp_path_factory: pytest.TempPathFactory) -> Judge:
    folder = install_node_project(PROGRAMS, tmp_path_factory.mktemp("iam-simulate"))
    in_folder = ("-m", "edgetrain.common.application.node", "-C", folder)
    return lambda simulations: json.loads(run_python(*in_folder, "node", "replay_decisions.mjs", given=simulations))
