"""LiteRT greets only once in a process, so each case needs its own."""

import subprocess
import sys

import pytest


@pytest.mark.parametrize(("first", "greets"), [("pass", True), ("skip_greeting()", False)])
def test_later_models_load_without_a_greeting(first, greets):
    code = f"from edgetrain.clients.device.greeting import *; {first}; FrozenModel(TINY_MODEL)"
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert ("XNNPACK" in done.stderr) == greets
