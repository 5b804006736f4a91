"""No later import of logs or sound tests on what a model has trained on. Each reading shows its row, or its file."""

import numpy as np
import pandas as pd
import pytest
import soundfile

from edgetrain.contracts import InputSpec, TaskOrigin, TensorSpec
from edgetrain.datasets.options import DataOptions
from edgetrain.federated import weights
from edgetrain.importing.client_data import import_clients
from edgetrain.importing.side_history import SideHistory
from edgetrain.importing.stored_sides import find_sides
from edgetrain.inputs import Sound, Windows
from tests.helpers.fakes.federation import memory_federation
from tests.helpers.fakes.tasks import edited

LOGS = Windows(channels=("a",), rate=10, length=16, hop=8)


class Imports:
    """Imports one folder again and again, as if a model trained on each data set."""

    def __init__(self, folder, origin):
        self.folder = folder
        self.origin = origin
        self.federation = memory_federation()
        self.history = SideHistory()
        self.trained = set()

    def add(self, kind, seed=0, **options):
        """Return what earlier models know of a further import's test set, and the rows or files that it has."""
        task = edited(("p", "q"), x=TensorSpec(name="x", shape=kind.shape))
        task = task.changed(input_spec=InputSpec(kind=kind.to_json()), task_origin=self.origin)
        options["audio" if kind.kind == "audio" else "csv"] = self.folder
        index = import_clients(self.federation, task, DataOptions(**options).data(task, seed), seed=seed)
        sides = find_sides(self.federation.data, index, self.history.known, is_trained=True)
        self.history = SideHistory(self.history.known.merge(sides), (*self.history.datasets, index.dataset_id))
        self.trained |= self.identify(index.clients)
        return tuple(index.trained_tests.values()), self.identify(index.client_tests)

    def identify(self, parts):
        x = np.concatenate([weights.decode_as_views(self.federation.data.get(one.key))["x"] for one in parts])
        return {*np.rint(x[..., 0] if x.ndim == 3 else 100 * x.max(1)).ravel().tolist()}


@pytest.fixture(params=[None, TaskOrigin(kind="public")], ids=["together", "apart"])
def imports(request, tmp_path, monkeypatch):
    imports = Imports(tmp_path, request.param)
    monkeypatch.setattr("edgetrain.importing.client_data.update_history", lambda *_: imports.history)
    return imports


def write_log(path, first, channels="ab"):
    """Write a log whose clock restarts in the middle."""
    path.parent.mkdir(exist_ok=True)
    rows = np.arange(1000)
    columns = {"time": rows % 500 / 10, **dict.fromkeys(channels, first + rows), "label": np.repeat([*"pq"], 500)}
    pd.DataFrame(columns).to_csv(path, index=False)


@pytest.mark.parametrize("change", [{}, {"hop": 3}, {"length": 30}, {"rate": 5}, {"channels": ("b", "a")}], ids=str)
def test_rows_keep_their_sides_when_logs_are_added_and_settings_change(imports, change):
    write_log(imports.folder / "Zoë" / "may.csv", 0)
    _, first = imports.add(LOGS)
    write_log(imports.folder / "Zoë" / "june.csv", 2000)  # is read first
    for kind in (LOGS.model_copy(update=change), LOGS):
        known, tested = imports.add(kind)
        assert (known, tested & imports.trained) == ((), set())
        assert len(first & tested) > len(first) / 3
        assert max(tested) > 2000


def test_a_lost_channel_makes_versions_not_comparable_unless_whole_clients_test(imports):
    for channel in "ab":
        write_log(imports.folder / "ann.csv", 0, channel)
        known, _ = imports.add(kind := LOGS.model_copy(update={"channels": (channel,), "hop": ord(channel) - 90}))
    assert known == (None,)
    write_log(imports.folder / "ben.csv", 2000)
    assert imports.add(kind, test_clients="ben")[0] == ()


def test_sounds_keep_their_sides_when_they_grow_and_settings_change(imports):
    earlier = set()
    for seed, (window, samples) in enumerate([(8000, 20_000), (8000, 28_000), (9000, 28_000)]):
        for number in range(1, 30 + 5 * seed):
            (folder := imports.folder / "ann" / "pq"[number % 2]).mkdir(parents=True, exist_ok=True)
            sound = np.random.default_rng(number).uniform(-1, 1, samples) * number / 100
            soundfile.write(folder / f"{number}.wav", sound, 16_000)
        known, tested = imports.add(Sound(window=window, hop=8000), seed)
        assert (known, tested & imports.trained) == ((), set())
        assert earlier <= tested
        earlier = tested
