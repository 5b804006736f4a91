"""The cache of features, with frozen layers that double their input."""

import os
import shutil
from types import SimpleNamespace

import numpy as np
import pytest

from edgetrain import limits
from edgetrain.contracts import TensorSpec
from edgetrain.errors import ProgramInvalid, UsageError
from edgetrain.models.runtime.features import SIZE_VARIABLE, Features, SharedCache
from edgetrain.models.runtime.interpreters import Interpreters
from tests.helpers.fakes.disks import full
from tests.helpers.fakes.programs import SPEC

SHAPE = (2, 3, 1)
ROW_BYTES = 24
IMAGES = SPEC.model_copy(update={"x": TensorSpec(name="x", shape=SHAPE)})
FROZEN = IMAGES.model_copy(update={"features": TensorSpec(name="features", shape=SHAPE)})
ROUNDED = IMAGES.model_copy(update={"features": TensorSpec(name="rounded_features", shape=SHAPE)})


class Doubling:
    """An interpreter that counts its calls."""

    calls = 0

    def get_signature_runner(self, name):
        self.calls += 1
        return lambda x: {"features": 2 * x}


def only(interpreter):
    return Interpreters(lambda: interpreter)


def make_images(count, seed=0):
    return np.random.default_rng(seed).integers(0, 256, (count, *SHAPE), np.uint8)


@pytest.mark.parametrize(("spec", "factor"), [(IMAGES, 1.0), (FROZEN, 2.0)])
def test_later_rows_are_the_mirrored_images(spec, factor):
    x = make_images(5)
    found = Features(only(Doubling()), spec).of(x, mirrored=True)(np.array([6, 1, 9]))
    np.testing.assert_array_equal(found, factor * np.stack([x[1, :, ::-1], x[1], x[4, :, ::-1]]))
    np.testing.assert_array_equal(x, make_images(5))


def test_features_beyond_the_memory_are_computed_once_too(monkeypatch):
    monkeypatch.setattr(limits, "KEPT_FEATURES_BYTES", 5 * ROW_BYTES)
    layers = Doubling()
    features = Features(only(layers), FROZEN)
    clients = [make_images(4, seed) for seed in range(10)]
    for x in clients * 3:
        np.testing.assert_array_equal(features.of(x)(np.arange(4)), 2.0 * x)
    assert layers.calls == len(clients)


@pytest.mark.parametrize(("most", "free", "on_disk"), [(20, 1000, 20), (1000, 40, 30), (1000, 0, 0)])
def test_the_cache_keeps_to_its_limits_in_memory_and_on_disk(monkeypatch, most, free, on_disk):
    monkeypatch.setattr(limits, "KEPT_FEATURES_BYTES", 5 * ROW_BYTES)
    monkeypatch.setattr("shutil.disk_usage", lambda _: SimpleNamespace(free=free * ROW_BYTES))
    features = Features(only(Doubling()), FROZEN, most * ROW_BYTES)
    for count in (2, 50, 60):
        features.of(make_images(count, count), mirrored=True)(np.arange(2 * count))
    is_in_memory = features._file.name is None
    assert (features._file.seek(0, 2) // ROW_BYTES, is_in_memory) == (on_disk or 5, not on_disk)


def test_a_full_cache_never_returns_another_clients_features():
    rng = np.random.default_rng(1)
    features = Features(only(Doubling()), FROZEN, most_bytes=20 * ROW_BYTES)
    clients = [make_images(count, count) for count in (1, 2, 3, 5, 7, 9, 19, 20, 33)]
    for number in rng.integers(len(clients), size=500):
        x = clients[number]
        rows = rng.permutation(len(x))
        np.testing.assert_array_equal(features.of(x)(rows), 2.0 * x[rows])


def test_only_the_needed_batches_are_computed_and_none_is_wasted():
    layers = Doubling()
    x = make_images(12)
    seen = Features(only(layers), FROZEN).of(x)
    seen(np.array([7]))
    assert layers.calls == 1
    for row in [*range(12)] * 2:
        np.testing.assert_array_equal(seen(np.array([row])), 2.0 * x[[row]])
    assert layers.calls == 12 // FROZEN.program_batch


def test_only_new_examples_are_computed_whatever_their_places():
    layers = Doubling()
    x = make_images(16)
    features = Features(only(layers), FROZEN)
    features.of(x[:12], mirrored=True)(np.arange(24))
    assert layers.calls == 24 // FROZEN.program_batch
    more = x[::-1]
    found = features.of(more, mirrored=True)(np.arange(32))
    np.testing.assert_array_equal(found, 2.0 * np.concatenate([more, more[:, :, ::-1]]))
    features.of(x[3:7])(np.arange(4))
    assert layers.calls == 32 // FROZEN.program_batch


def test_a_disk_that_becomes_full_costs_only_time(monkeypatch):
    monkeypatch.setattr(limits, "KEPT_FEATURES_BYTES", 5 * ROW_BYTES)
    features = Features(only(Doubling()), FROZEN)
    x = make_images(12)
    seen = features.of(x)
    np.testing.assert_array_equal(seen(np.arange(8)), 2.0 * x[:8])
    with monkeypatch.context() as meanwhile:
        meanwhile.setattr("tempfile.SpooledTemporaryFile.flush", lambda _: full())
        np.testing.assert_array_equal(seen(np.arange(12)), 2.0 * x)
    for rows in (x, x[::-1], x):
        np.testing.assert_array_equal(features.of(rows)(np.arange(12)), 2.0 * rows)


def saving(cache, layers, program=b"program", spec=FROZEN):
    return Features(only(layers), spec, shared=SharedCache(cache, program))


def test_saved_features_are_computed_once_for_each_program_unless_they_are_damaged(tmp_path):
    x = make_images(3)
    rows = np.arange(6)
    layers = Doubling()
    wanted = 2.0 * np.concatenate([x, x[:, :, ::-1]])

    def count_calls(program):
        layers.calls = 0
        np.testing.assert_array_equal(saving(tmp_path / "cache", layers, program).of(x, mirrored=True)(rows), wanted)
        return layers.calls

    assert (count_calls(b"one") > 0, count_calls(b"one")) == (True, 0)
    assert (tmp_path / "cache").stat().st_mode & 0o077 == 0
    for damage in (lambda body: body[:-1], lambda body: body[:-1] + b"?"):
        file = next(tmp_path.glob("cache/*/*"))
        file.write_bytes(damage(file.read_bytes()))
        assert (count_calls(b"one"), count_calls(b"one")) == (1, 0)
    assert count_calls(b"other") > 0


def test_the_saved_features_keep_to_their_limit_and_the_oldest_go_first(tmp_path, monkeypatch):
    monkeypatch.setattr(limits, "SAVED_FEATURES_BYTES", 10 * (ROW_BYTES + 4))

    def use(program, count):
        saving(tmp_path, Doubling(), program).of(make_images(count))(np.arange(count))
        for age, file in enumerate(sorted(tmp_path.glob("*/*"), key=lambda one: one.stat().st_mtime_ns)):
            os.utime(file, (age, age))  # a disk's clock may not tick between two calls
        return sorted(len([*folder.iterdir()]) for folder in tmp_path.iterdir())

    assert [use(b"a", 4), use(b"b", 3), use(b"a", 4), use(b"c", 5)] == [[4], [3, 4], [3, 4], [1, 4, 5]]
    assert use(b"d", 30) == [0, 0, 0, 10]


def test_large_features_are_not_saved_and_a_cache_that_fails_costs_only_time(tmp_path, monkeypatch):
    x = make_images(2)
    rows = np.arange(2)
    (tmp_path / "file").touch()
    np.testing.assert_array_equal(saving(tmp_path / "file" / "cache", Doubling()).of(x)(rows), 2.0 * x)
    seen = saving(tmp_path / "cache", Doubling()).of(x)
    shutil.rmtree(tmp_path / "cache")
    np.testing.assert_array_equal(seen(rows), 2.0 * x)
    monkeypatch.setattr(limits, "SAVED_EXAMPLE_BYTES", ROW_BYTES - 1)
    saving(tmp_path / "cache", Doubling()).of(x)(rows)
    assert not (tmp_path / "cache").exists()


class Rounding:
    """An interpreter whose features are bytes. It counts its examples."""

    def __init__(self, shift=0):
        self.shift = shift
        self.examples = 0

    def compute(self, x):
        return ((x.astype(np.float32) + self.shift) % 256 - 128) / 16

    def get_signature_runner(self, name):
        def run(x):
            self.examples += len(x)
            return {"features": self.compute(x)}

        return run


def test_rounded_features_are_stored_once_in_bytes_for_all_programs_with_the_same_frozen_layers(tmp_path, monkeypatch):
    monkeypatch.setattr(limits, "SAVED_EXAMPLE_BYTES", 1)
    x = np.arange(43 * 6).astype(np.uint8).reshape(-1, *SHAPE)

    def count_computed(program, count, shift=0):
        layers = Rounding(shift)
        features = saving(tmp_path, layers, program, ROUNDED)
        for _ in range(2):
            np.testing.assert_array_equal(features.of(x, mirrored=True)(np.arange(count)), layers.compute(x[:count]))
        assert (features._file.seek(0, 2), features.take_notes()) == (0, ())
        return layers.examples - 1  # the probe

    assert [count_computed(b"a", 41), count_computed(b"b", 43), count_computed(b"a", 3, shift=1)] == [41, 2, 3]
    assert {file.stat().st_size for file in tmp_path.glob("*/*")} == {6 + 4}


@pytest.mark.parametrize("layers", [Doubling(), Rounding(0.5), Rounding(np.nan)])
def test_features_that_bytes_would_change_are_refused(layers):
    with pytest.raises(ProgramInvalid, match=r"expected a multiple of 0\.0625"):
        Features(only(layers), ROUNDED).of(make_images(1))(np.arange(1))


@pytest.mark.parametrize(("clients", "count"), [(1, 6), (2, 3)])
@pytest.mark.parametrize(("variable", "notes"), [("", 1), ("0.5", 0)])
def test_a_cache_that_is_too_small_says_so_once_and_its_remedy_works(monkeypatch, clients, count, variable, notes):
    monkeypatch.setenv(SIZE_VARIABLE, variable)
    features = Features(only(Rounding()), ROUNDED, most_bytes=5 * 6)
    said = []
    for _ in range(3):
        for seed in range(clients):
            features.of(make_images(count, seed))(np.arange(count))
        said.append(sum(SIZE_VARIABLE in note for note in features.take_notes()))
    assert said == [0, notes, 0]


@pytest.mark.parametrize("text", ["8 GB", "-1", "nan", "1e305"])
def test_a_size_that_is_no_number_is_refused(monkeypatch, text):
    monkeypatch.setenv(SIZE_VARIABLE, text)
    with pytest.raises(UsageError, match="expected a number of GiB"):
        Features(only(Doubling()), FROZEN)


@pytest.mark.parametrize("is_disk_full", [False, True])
def test_two_writers_share_the_limit_and_keep_the_rest_themselves(tmp_path, monkeypatch, is_disk_full):
    monkeypatch.setattr(limits, "SAVED_FEATURES_BYTES", 7 * (6 + 4))
    if is_disk_full:
        monkeypatch.setattr("pathlib.Path.write_bytes", lambda file, _: (file.touch(), full()))
    layers = Rounding()
    clients = [make_images(6, seed) for seed in range(2)]
    writers = [saving(tmp_path, layers, spec=ROUNDED).of(x) for x in clients]
    for row in [*range(6)] * 2:
        for seen, x in zip(writers, clients, strict=True):
            np.testing.assert_array_equal(seen(np.array([row])), layers.compute(x[[row]]))
    assert (len([*tmp_path.glob("*/*")]), layers.examples) == (0 if is_disk_full else 7, 2 + 12)


def test_a_guard_interrupts_one_large_batch_and_what_is_computed_stays():
    def allow_two():
        if layers.calls == 2:
            raise TimeoutError

    layers = Doubling()
    x = make_images(3 * FROZEN.program_batch)
    features = Features(only(layers), FROZEN)
    features.guard = allow_two
    with pytest.raises(TimeoutError):
        features.of(x)(np.arange(len(x)))
    features.guard = None
    np.testing.assert_array_equal(features.of(x)(np.arange(len(x))), 2.0 * x)
    assert layers.calls == 3
