"""The examples of docs/own_trainer.md, in a separate environment that adds PyTorch to the packages of the tests."""

import json
import os
import subprocess
from pathlib import Path

import pytest

from tests.walkthroughs.environments import PROJECT, python_with


@pytest.fixture(scope="module")
def python(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return python_with(tmp_path_factory.mktemp("torch"), "torch==2.13.0")


def output_of(*words: str | Path) -> dict:
    return json.loads(subprocess.check_output(words, env={**os.environ, "CUDA_VISIBLE_DEVICES": ""}))


@pytest.mark.parametrize("name", ["torch_digits.py", "sklearn_digits.py"])
def test_an_example_is_short_and_learns(python: Path, name: str) -> None:
    file = PROJECT / "examples/own_trainer" / name
    assert len(file.read_text().splitlines()) < 60
    run = output_of(python, "-m", "edgetrain", "simulate", "--task", file, "--rounds", "15", "--json")
    assert run["rounds"][-1]["metrics"]["accuracy"] > 0.75


def test_three_strategies_end_where_a_plain_loop_does(python: Path) -> None:
    found = output_of(python, Path(__file__).with_name("plain_pytorch.py"), "digits")
    assert len(found) == 3
    assert max(one["difference"] for one in found.values()) < 1e-5
