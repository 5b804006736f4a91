"""Generated roles are reproducible, and have individual habits."""

from collections import Counter

import numpy as np
import pytest

from edgetrain.datasets.holdout.train_test_split import HoldOut
from edgetrain.datasets.synthetic.roles import GeneratedRoles
from edgetrain.errors import UsageError
from edgetrain.tasks.builtin.plays import lines_of_role
from edgetrain.tasks.registry import get_task

SHAKESPEARE = get_task("shakespeare")


def roles(count, seed=0, share=0.1):
    return GeneratedRoles(SHAKESPEARE, count, seed, HoldOut(share, seed))


def lines_in(part):
    return "".join(SHAKESPEARE.characters[number] for number in part.y).splitlines(keepends=True)


def test_each_role_holds_out_whole_lines():
    parts = list(roles(3))
    assert len(parts) == len(roles(3)) == 6
    for number, (trained, held_out) in enumerate(zip(parts[::2], parts[1::2], strict=True)):
        assert trained.client == held_out.client == f"generated-{number:05d}"
        assert (trained.held_out, held_out.held_out) == (False, True)
        result = lines_of_role(0, number)
        assert Counter(lines_in(trained) + lines_in(held_out)) == Counter(result)
        assert len(lines_in(held_out)) == round(0.1 * len(result))
    assert len(list(roles(3, share=0))) == len(roles(3, share=0)) == 3


def test_a_role_depends_on_the_seed_and_its_number_only():
    few = list(roles(2))
    many = list(roles(4))
    for part, same in zip(few, many[: len(few)], strict=True):
        np.testing.assert_array_equal(part.x, same.x)
        np.testing.assert_array_equal(part.y, same.y)
    assert lines_of_role(0, 0) != lines_of_role(0, 1)
    assert lines_of_role(0, 0) != lines_of_role(1, 0)


def test_roles_have_habits():
    """A role's favourite first word begins far more of its own lines than of all lines."""
    spoken = [lines_of_role(0, number) for number in range(40)]
    everybody = Counter(line.split()[0] for lines in spoken for line in lines)
    gains = []
    for lines in spoken:
        word, count = Counter(line.split()[0] for line in lines).most_common(1)[0]
        gains.append(count / len(lines) / (everybody[word] / everybody.total()))
    assert np.median(gains) > 2


def test_what_cannot_be_generated():
    with pytest.raises(UsageError, match="cannot generate 10001 roles: expected 1 to 10,000"):
        roles(10_001)
    with pytest.raises(UsageError, match="task digits: generated roles are only available for shakespeare"):
        GeneratedRoles(get_task("digits"), 2, 0, HoldOut())
