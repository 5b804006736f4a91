"""No difference between the results of two evaluations is about a few people."""

from itertools import product

import numpy as np
import pytest

from edgetrain.federated.hidden_groups import Blocks, choose_hidden


def blocks(*sizes: int, min_group: int = 10) -> Blocks:
    group = np.arange(len(sizes)).repeat(sizes)
    return Blocks(np.arange(len(group)), group, np.ones(len(group)), min_group)


@pytest.mark.parametrize(
    ("sizes", "hidden"),
    [
        ((10, 0, 40), []),
        ((200, 5), [0, 1]),
        ((50, 3, 20, 90), [1, 2]),
        ((50, 6, 6, 90), [1, 2]),
        ((50, 1, 2, 12, 90), [1, 2, 3]),
        ((4, 5), None),
    ],
)
def test_small_groups_do_not_follow_from_the_total(sizes, hidden):
    assert choose_hidden(blocks(*sizes)) == hidden


def test_many_rows_of_a_few_people_are_a_small_group():
    people = np.repeat([1 / 6, 1 / 3, 1], [54, 30, 40])
    assert choose_hidden(blocks(54, 30, 40)._replace(people=people)) == [0, 1]


def test_a_cut_next_to_an_earlier_one_is_hidden():
    assert choose_hidden(blocks(30, 30, 40), [blocks(30, 30, 40)]) == []
    assert choose_hidden(blocks(31, 29, 40), [blocks(30, 30, 40)]) == [0, 1]
    # The first group is the two earlier ones and one more person.
    assert choose_hidden(blocks(61, 39), [blocks(30, 30, 40)]) == [0, 1]


def test_a_total_that_differs_by_a_few_people_is_refused():
    assert choose_hidden(blocks(30, 31), [blocks(30, 30)]) is None
    assert choose_hidden(blocks(30, 30), [blocks(30, 31)]) is None
    assert choose_hidden(blocks(30, 40), [blocks(30, 30)]) == []


def test_a_raised_minimum_does_not_refuse_everything():
    assert choose_hidden(blocks(42, 50, min_group=20), [blocks(12, 30, 50)]) == []


def list_unions(shown: Blocks) -> list[set[int]]:
    parts = [set(shown.keys[shown.block == block].tolist()) for block in np.unique(shown.block)]
    choices = product((False, True), repeat=len(parts))
    return [set().union(*(part for part, is_in in zip(parts, choice, strict=True) if is_in)) for choice in choices]


def test_no_blocks_of_two_evaluations_differ_by_a_few_people():
    rng = np.random.default_rng(0)
    outcomes = set()
    for _ in range(40):
        ages = rng.integers(20, 90, 120)
        earlier = list[Blocks]()
        for _ in range(4):
            keys = np.arange(rng.choice([100, 103, 120]))
            group = np.searchsorted(np.sort(rng.integers(20, 90, 3)), ages[keys])
            wanted = Blocks(keys, group, np.ones(len(keys)), 5)
            hidden = choose_hidden(wanted, earlier)
            outcomes.add(hidden if hidden is None else len(hidden))
            if hidden is not None:
                earlier.append(wanted.hide(hidden))
        unions = [union for one in earlier for union in list_unions(one)]
        assert not any(0 < len(one ^ other) < 5 for one in unions for other in unions)
    assert outcomes >= {None, 0, 2, 3}
