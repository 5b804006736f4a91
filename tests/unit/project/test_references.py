"""A stored reference is used only for the same case, sources and libraries."""

import numpy as np
import pytest

from tests.helpers import references


@pytest.fixture
def look_up(tmp_path):
    """Return a function that gives the number of the computation whose result it got."""
    numbers = iter(range(1, 10))
    return lambda *case: references.cached("a", case, lambda: {"loss": np.float32(next(numbers))}, tmp_path)["loss"]


def test_a_reference_is_computed_once_for_each_case(look_up):
    assert [look_up(b"x", b"y"), look_up(b"x", b"y"), look_up(b"xy"), look_up(b"xy")] == [1, 1, 2, 2]
    assert look_up(b"xy").shape == ()


def test_other_libraries_or_sources_compute_it_again(look_up, monkeypatch):
    assert look_up() == 1
    monkeypatch.setattr(np, "__version__", "0.1")
    assert look_up() == 2
    monkeypatch.setattr(references, "hash_sources", lambda: "other")
    assert look_up() == 3


def test_a_damaged_file_is_replaced(look_up, tmp_path):
    look_up()
    (file,) = tmp_path.iterdir()
    file.write_bytes(file.read_bytes()[:-1])
    assert [look_up(), look_up()] == [2, 2]
