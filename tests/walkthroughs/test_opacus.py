"""A trainer's own DP-SGD with Opacus (docs/privacy.md#privacy-for-single-examples),
and frozen parameters of PyTorch.
"""

from pathlib import Path

import pytest

from tests.helpers.walkthroughs.environments import output_of, python_with_torch


@pytest.fixture(scope="module")
def found(tmp_path_factory: pytest.TempPathFactory) -> dict:
    python = python_with_torch(tmp_path_factory.mktemp("opacus"), "opacus==1.6.0")
    return output_of(python, Path(__file__).with_name("with_opacus.py"))


def test_the_example_learns_within_the_epsilon_that_opacus_computes(found: dict) -> None:
    assert found["epsilon"] == pytest.approx(found["epsilon_of_opacus"], rel=0.005)
    assert found["accuracy"] > 0.5


def test_with_the_privacy_engine_only_the_frozen_layer_is_the_same_in_two_runs(found: dict) -> None:
    assert found["same_in_two_runs"] == ["0.weight", "0.bias"]


def test_no_seed_repeats_the_noise_of_pytorch(found: dict) -> None:
    assert not found["is_repeated"]
    assert found["deviation"] == pytest.approx(1, abs=0.1)
    assert "train seeds torch" in found["refusal"]
