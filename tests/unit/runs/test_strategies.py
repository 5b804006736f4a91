"""A user's own strategy gets the server's learning rate of the run, or the run is refused."""

import pytest

from edgetrain.errors import StrategyInvalid
from edgetrain.runs.strategies import upload_strategy
from edgetrain.storage.folder import FolderStore
from tests.helpers.own_strategies import MOMENTUM, WITHOUT_RATE


@pytest.fixture
def bring(tmp_path):
    """Return a function that brings a strategy's code to a run, and returns the strategy of the run's input."""

    def brought(code, **typed):
        file = tmp_path / "mine.py"
        run_input = {"strategy": typed}
        file.write_text(code)
        upload_strategy(FolderStore(tmp_path / "models"), file, run_input)
        return run_input["strategy"]

    return brought


def test_the_rate_is_in_the_runs_input(bring):
    strategy = bring(MOMENTUM, server_learning_rate=0.5)
    assert (strategy["server_learning_rate"], strategy["settings"]) == (0.5, {"fading": 0.9})


@pytest.mark.parametrize("typed", [{"server_learning_rate": 0.5}, {"schedule": {"name": "cosine"}}])
def test_a_rate_that_would_have_no_effect_is_refused(bring, tmp_path, typed):
    with pytest.raises(StrategyInvalid, match=r"mine\.py has no setting server_learning_rate"):
        bring(WITHOUT_RATE, **typed)
    assert not list(tmp_path.glob("models/**/*.py"))


@pytest.mark.parametrize("typed", [{}, {"server_learning_rate": 1.0}])
def test_a_strategy_without_a_rate_runs_with_the_default(bring, typed):
    """A stored input always has a rate."""
    assert bring(WITHOUT_RATE, **typed)["settings"] == {"fading": 0.9}
