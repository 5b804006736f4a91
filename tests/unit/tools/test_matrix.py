"""The matrix covers what it claims."""

from itertools import combinations

import pytest

from tests.helpers.matrix.cells import MODELS, PLACES, PROTECTIONS, list_cells
from tests.helpers.matrix.choosing import assign_checks, choose_covering
from tests.helpers.matrix.data import WRITERS
from tests.helpers.matrix.refusals import REFUSALS, find_refusal


def test_every_kind_of_input_has_data():
    assert WRITERS.keys() == MODELS.keys()


@pytest.mark.parametrize("axes", [*combinations([("kind", "model"), ("target",), ("place",), ("protection",)], 2)])
def test_the_trained_cells_have_every_pair_that_can_work(axes):
    def collect_pairs(cells):
        working = [cell for cell in cells if find_refusal(cell) is None]
        return {tuple(getattr(cell, name) for axis in axes for name in axis) for cell in working}

    assert collect_pairs(choose_covering(2)) >= collect_pairs(list_cells())


def test_every_remedy_leads_to_a_trained_cell():
    followed = set()
    for cell in filter(find_refusal, list_cells()):
        refusal = find_refusal(cell)
        remedies = refusal.apply_remedies(cell)
        followed |= {(refusal.why, words) for words in remedies if remedies[words] in choose_covering(2)}
    assert followed == {(refusal.why, words) for refusal in REFUSALS for words in refusal.remedies}


def test_a_sample_follows_its_seed_and_trains_in_every_place_and_with_every_protection():
    sample = assign_checks(2, is_whole=False)
    assert assign_checks(2, is_whole=False) == sample != assign_checks(3, is_whole=False)
    trained = [cell for cell, expected in sample if expected == "learns"]
    assert ({cell.place for cell in trained}, {cell.protection for cell in trained}) == ({*PLACES}, {*PROTECTIONS})
