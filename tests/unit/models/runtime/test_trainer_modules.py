"""A trainer's modules run anew for each call: what no call can pass to the next one, and what is freed."""

import importlib
import sys
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest

from edgetrain.datasets.holdout.train_test_split import StableHoldOut
from edgetrain.datasets.own_reading import read_own
from edgetrain.errors import TrainingFailed
from edgetrain.federated.weights import decode
from edgetrain.models.runtime.own_data import Reader
from tests.helpers.fakes.reading import built_reader, numbers_in, reading_program

COUNTING = """import counter
calls = []
def train(weights, data):
    calls.append(1)
    counter.calls.append(1)
    return {"mean": np.array([10.0 * len(calls) + len(counter.calls)])}
evaluate = lambda weights, data: {"loss": train(weights, data)["mean"]}
"""
TORCH = """state = "unseeded"
def manual_seed(seed):
    global state
    state = seed
set_rng_state, get_rng_state = manual_seed, lambda: state
"""


class Client:
    """A client with four numbers, whose trainer is `MEAN` with these changes."""

    def __init__(self, folder: Path, more: str) -> None:
        self.program = reading_program(folder, more)
        self.folder = numbers_in(folder / "data", range(4))
        self.data = read_own(self.program, self.folder, Reader("north"), StableHoldOut(0)).x
        self.weights = {"mean": np.zeros(1, np.float32)}

    def train(self) -> float:
        settings = self.program.spec.client
        rng = np.random.default_rng(0)
        return self.program.train(self.weights, self.data, {}, settings, rng, deadline=None).weights["mean"].item()

    def evaluate(self) -> float:
        return self.program.evaluate(self.weights, self.data, {})["loss"]


def test_no_call_sees_what_another_has_left(tmp_path: Path) -> None:
    (tmp_path / "counter.py").write_text("calls = []\n")
    client = Client(tmp_path, COUNTING)
    assert [client.train(), client.evaluate(), client.train()] == [11, 11, 11]


def test_a_module_that_the_calling_script_has_imported_stays_its_own(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "on_the_path.py").write_text("calls = []\n")
    monkeypatch.syspath_prepend(tmp_path)
    client = Client(tmp_path, COUNTING.replace("import counter", "import on_the_path as counter"))
    (own := importlib.import_module("on_the_path")).calls.append("script")
    assert [client.train(), client.train()] == [11, 11]
    assert (sys.modules.pop("on_the_path"), own.calls) == (own, ["script"])


def test_read_shares_its_module_with_the_call_that_gets_its_result(tmp_path: Path) -> None:
    more = """def read(folder):
    global step
    step = 3.0
    return Numbers(folder)
def train(weights, data):
    return {"mean": np.array([step * isinstance(data, Numbers)])}
"""
    assert Client(tmp_path, more).train() == 3


def test_data_that_change_after_they_were_counted_are_refused(tmp_path: Path) -> None:
    client = Client(tmp_path, "")
    numbers_in(client.folder, range(5))
    with pytest.raises(TrainingFailed, match=r"read returns 5 examples for .*data, and has returned 4 before"):
        client.train()


def test_the_build_and_all_calls_draw_the_same_numbers_at_import(tmp_path: Path) -> None:
    more = """import random
drawn = np.random.rand(1) + random.random()
initial_weights = lambda: {"mean": drawn}
train = lambda weights, data: {"mean": drawn}
"""
    first = decode(built_reader(tmp_path, more).files["weights.safetensors"])
    client = Client(tmp_path, more)
    assert [client.train(), client.train()] == [first["mean"].item()] * 2


def test_pytorch_is_seeded_even_if_train_imports_it(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (packages := tmp_path / "packages").mkdir()
    (packages / "torch.py").write_text(TORCH)
    monkeypatch.syspath_prepend(packages)
    monkeypatch.delitem(sys.modules, "torch", raising=False)
    more = "def train(weights, data, seed):\n    import torch\n    return {'mean': np.ones(1) * (torch.state == seed)}"
    client = Client(tmp_path, more)
    try:
        assert [client.train(), client.train()] == [1, 1]
    finally:
        sys.modules.pop("torch", None)


def test_a_calls_models_are_freed_at_its_end(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    more = """import typing, weakref, watching
class Model:
    def __init__(self):
        self.cycle = self
        watching.models.append(weakref.ref(self))
base: typing.Optional[Model] = Model()  # typing keeps the class, and with it the module's variables
def train(weights, data):
    own = Model()
    return weights
"""
    monkeypatch.setitem(sys.modules, "watching", SimpleNamespace(models=(models := [])))
    client = Client(tmp_path, more)
    models.clear()
    client.train()
    assert [model() for model in models] == [None, None]


SPAWNING = """import multiprocessing
import helper
DRAWN = np.random.random()
def add_own(queue):
    queue.put(DRAWN)
def train(weights, data):
    context = multiprocessing.get_context("spawn")
    queue, total = context.SimpleQueue(), -DRAWN
    for target in (helper.add_two, add_own):
        (worker := context.Process(target=target, args=(queue,))).start()
        worker.join()
        assert worker.exitcode == 0
        total += queue.get()
    return {"mean": np.array([total])}
"""


def test_a_spawned_process_finds_the_code_with_the_same_seed(tmp_path: Path):
    (tmp_path / "helper.py").write_text("def add_two(queue):\n    queue.put(2)\n")
    client = Client(tmp_path, SPAWNING)
    path = list(sys.path)
    main = sys.modules["__main__"].__spec__
    (tmp_path / "helper.py").unlink()
    assert client.train() == 2
    assert (sys.path, sys.modules["__main__"].__spec__) == (path, main)
