"""The refusal of a large update names the limit and its option, and a learning rate only if the task has one."""

from pathlib import Path

import numpy as np
import pytest

import edgetrain
from edgetrain.errors import EdgetrainError, UpdateOutOfBounds
from edgetrain.federated.bounds import check_values
from tests.helpers.devices.machines import X, Y

TRAINER = """import numpy as np
example_shape, labels = (3,), range(2)
initial_weights = lambda: {"near": np.zeros(1), "far": np.zeros(1)}
evaluate = lambda weights, x, y: {"loss": 1.0, "accuracy": 0.5}
def train(weights, x, y%s):
    return {"near": weights["near"] + 9, "far": weights["far"] - 300}
"""


def simulated(folder: Path, parameters: str = "", **options):
    (file := folder / "toy.py").write_text(TRAINER % parameters)
    given = {"data": {"a": (X, Y)}, "test": (X, Y), "rounds": 1, "processes": 1, "progress": False}
    return edgetrain.simulate(file, **given, **options)


def test_the_proposed_limit_suffices_for_all_weights(tmp_path: Path) -> None:
    with pytest.raises(EdgetrainError, match=r"far has .* max_abs_delta; --max-abs-delta 512 would allow") as refused:
        simulated(tmp_path)
    assert "learning rate" not in str(refused.value)
    assert simulated(tmp_path, max_abs_delta=512).weights["far"].tolist() == [-300]


def test_a_long_update_of_a_trainer_with_a_learning_rate(tmp_path: Path) -> None:
    with pytest.raises(EdgetrainError, match=r"at most 2, the run's max_update_norm .*, or .*smaller learning rate"):
        simulated(tmp_path, ", learning_rate=0.1", max_abs_delta=512, max_update_norm=2)


@pytest.mark.parametrize(
    ("is_statistic", "remedy"), [(False, "goes only to 1048576, so scale"), (True, "the room for a statistic; scale")]
)
def test_no_limit_is_proposed_that_would_not_help(is_statistic: bool, remedy: str) -> None:
    with pytest.raises(UpdateOutOfBounds, match=remedy):
        check_values("w", np.float32([3e6]), 8.0, is_statistic=is_statistic)
