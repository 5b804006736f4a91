"""`Site.model(save=...)`: a site's own weights become a whole model."""

from pathlib import Path

import numpy as np
import pytest

import edgetrain
from edgetrain import keys
from edgetrain.common.reporter import SILENT
from edgetrain.errors import UsageError
from edgetrain.federated.weights import encode
from edgetrain.owners.site.own_model import save_site_model
from edgetrain.storage.folder import DurableFolder
from tests.helpers.fakes.workers import without_workers
from tests.helpers.personal import LEVELS, make_prices

__all__ = ["without_workers"]  # a fixture

DATA = {client: make_prices(client) for client in LEVELS}
NEW = make_prices("west", seed=1)


@pytest.fixture
def store(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return DurableFolder(tmp_path / "site")


def train(store, task: str, **options) -> np.ndarray:
    """Leave in the store what site west has after a run, and return its model's answers."""
    result = edgetrain.simulate(task, data=DATA, rounds=5, personal=True, baselines=False, progress=False, **options)
    result.save(task)
    own = result.for_client("west")
    store.put(keys.own_model("west", task), encode(own.weights))
    store.put(keys.own_model_spec("west", task), Path(task, keys.SPEC_FILE).read_bytes())
    assert not np.array_equal(own.predict(NEW).values, result.predict(NEW).values)
    return own.predict(NEW).values


def refuse_fetching():
    raise UsageError("the shared model was asked for")


def answer(store, run: str, shared: str | None = None) -> np.ndarray:
    save_site_model(store, "west", run, Path("own"), Path(shared) if shared else refuse_fetching, SILENT)
    return edgetrain.predict("own", NEW).values


def test_trees_need_nothing_else_unless_an_earlier_release_has_stored_them(store):
    wanted = train(store, "prices", model="trees")
    assert np.array_equal(answer(store, "prices"), wanted)
    assert "site west" in Path("own/USAGE.md").read_text()
    store.put(keys.own_model_description("west", "prices"), b"It cannot test cheap ones.")
    answer(store, "prices")
    assert "after run prices. It cannot test cheap ones." in Path("own/USAGE.md").read_text()
    train(store, "rents", model="trees")
    with pytest.raises(UsageError, match="task rents that does not fit"):
        answer(store, "prices", "rents")

    store.delete(list(store.versions(keys.own_model_spec("west", "prices"))))
    with pytest.raises(UsageError, match="the shared model was asked for"):
        answer(store, "prices")
    assert np.array_equal(answer(store, "prices", "prices"), wanted)
    with pytest.raises(UsageError, match="would replace the shared model"):
        answer(store, "prices", "own")


@pytest.mark.tensorflow
def test_a_network_needs_the_shared_models_folder(store):
    wanted = train(store, "prices", model="network")
    with pytest.raises(UsageError, match="the shared model was asked for"):
        answer(store, "prices")
    assert np.array_equal(answer(store, "prices", "prices"), wanted)
    assert not Path("own/report.html").exists()
