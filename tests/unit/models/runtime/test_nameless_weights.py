"""BatchNorm's statistics among weights without names."""

from pathlib import Path

import numpy as np
import pytest

import edgetrain
from edgetrain.errors import InvalidRunInput
from edgetrain.models.runtime.trainers.nameless import likely_statistics, numbered

ARRAYS = {
    "kernel": np.full((3, 3), -0.5),
    "zeros": np.zeros(3),
    "ones": np.ones(3),
    "signed": np.array([-1, 0.5, 2]),
    "positive": np.array([0, 0.5, 2]),
    "count": np.array(0),
    "other": np.zeros(7),
}
TRAINER = """import numpy as np
example_shape, labels = (1,), range(2)
initial_weights = lambda: {"0": np.zeros(2), "1": np.ones(2), "2": np.zeros(2)}
train = lambda weights, x, y: {name: np.full(2, 0.25) for name in weights}
evaluate = lambda weights, x, y: {"loss": 1.0, "accuracy": 0.5}
"""


@pytest.mark.parametrize(
    "model",
    [
        "kernel signed ones zeros ZEROS ONES count kernel signed",  # PyTorch
        "kernel signed positive signed SIGNED POSITIVE count positive signed SIGNED POSITIVE count",  # trained
        "kernel ZEROS ONES count",  # affine=False
        "kernel zeros ones zeros ZEROS ONES ones zeros ZEROS ONES kernel zeros",  # Keras
        "kernel signed positive signed SIGNED POSITIVE positive signed SIGNED POSITIVE",  # trained
        "kernel signed SIGNED POSITIVE",  # trained, scale=False
        "kernel ones zeros kernel other ZEROS ONES ZEROS ONES",  # all statistics at the end
        "ones zeros ZEROS ONES ones zeros",  # BatchNorm, LayerNorm
        "ones zeros ZEROS ONES zeros",
        "ZEROS ONES zeros",
        "kernel zeros kernel zeros",
        "kernel zeros ones zeros kernel other",  # LayerNorm
        "ones zeros ones zeros kernel signed ones zeros ones zeros kernel zeros ones zeros ones zeros",  # transformers
        "kernel signed positive signed positive signed",  # trained
        "kernel positive positive kernel ones ones",  # RMSNorm
        "other ones",
    ],
)
def test_the_statistics_of_a_list_are_recognised_and_nothing_else(model: str) -> None:
    words = model.split()
    found = likely_statistics(numbered([ARRAYS[word.lower()] for word in words]))
    assert found == tuple(str(place) for place, word in enumerate(words) if word.isupper())


def test_weights_with_names_are_not_guessed_at() -> None:
    assert likely_statistics({"bias": np.zeros(3), "scale": np.ones(3)}) == ()


def simulated(folder: Path, line: str = "", **options):
    (file := folder / "listed.py").write_text(TRAINER + line)
    x = np.zeros((20, 1), np.float32)
    y = np.arange(20) % 2
    data = dict.fromkeys("ab", (x, y))
    return edgetrain.simulate(file, data=data, test=(x, y), rounds=2, processes=1, **options)


@pytest.mark.parametrize(("line", "averaged"), [("", "01"), ("statistics = [1]", "1"), ("statistics = []", "")])
def test_a_server_optimiser_does_not_get_them(tmp_path: Path, line: str, averaged: str) -> None:
    said = list[str]()
    weights = simulated(tmp_path, line, strategy="fedavgm", say=said.append).weights
    assert "".join(name for name, values in weights.items() if values[0] == 0.25) == averaged
    assert any("positions 0, 1 are taken for statistics" in sentence for sentence in said) == (not line)


def test_a_private_run_asks_whether_they_are_statistics(tmp_path: Path) -> None:
    with pytest.raises(InvalidRunInput, match=r"GroupNorm .* positions 0, 1 .* `statistics = \[\.\.\.\]`"):
        simulated(tmp_path, epsilon=8, progress=False)
