"""A request within the limits is answered, and one beyond them refused, in bounded memory and time."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from tests.helpers.large_requests import requests


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux enforces a limit on the address space")
def test_each_limit_under_a_cap_on_memory_and_time():
    command = [sys.executable, "-m", "tests.helpers.large_requests"]
    done = subprocess.run(command, cwd=Path(__file__).parents[3], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    outcomes = {name: outcome for name, outcome, *_ in map(json.loads, done.stdout.splitlines())}
    assert outcomes == {name: expected for name, *_, expected in requests()}
