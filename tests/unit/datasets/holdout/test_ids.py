"""A search for the column of ids reuses its judgements only while they hold."""

import numpy as np

from edgetrain.datasets.holdout.ids import IdFinder
from edgetrain.inputs.tables.table import Table

REPEATED = np.random.default_rng(1).integers(100, size=900)


def make_table(name: str, ids: np.ndarray, *, is_related: bool = True) -> Table:
    """Return rows with these ids. If it `is_related`, the column `steady` is constant for each id. `noisy` never is."""
    noise = np.random.default_rng(0).normal(size=(2, len(ids)))
    columns = ids.astype(float), noise[0, ids] if is_related else noise[0], noise[1]
    return Table("rows", "rows", (name, "steady", "noisy"), columns, np.arange(len(ids)))


def test_a_further_table_and_another_label_are_judged_anew():
    finder = IdFinder()
    finder.add(make_table("x", np.arange(100)), "a")
    assert finder.find("steady", ["x"]) is None, "no id has two rows"
    finder.add(make_table("x", REPEATED), "a")
    assert finder.find("steady", ["x"]) == "x"
    assert finder.find("noisy", ["x"]) is None


def test_a_column_is_judged_anew_if_it_becomes_an_input():
    finder = IdFinder()
    finder.add(make_table("batch", REPEATED, is_related=False), "a")
    assert finder.find("noisy", ["batch"]) == "batch"
    assert finder.find("noisy", [], ["batch"]) is None


def test_the_size_of_a_family_is_no_id_but_its_number_is():
    sizes = np.random.default_rng(2).geometric(0.35, 900)
    numbers = REPEATED % sizes.max()
    for name, ids, expected in (
        ("family", sizes, None),
        ("family", numbers, "family"),
        ("family_id", sizes, "family_id"),
    ):
        finder = IdFinder()
        finder.add(make_table(name, ids), "a")
        assert finder.find("steady", [], [name]) == expected, name
