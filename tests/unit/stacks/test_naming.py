"""The prefix of the stacks' names."""

import pytest

from edgetrain.cloud.outputs import STACKS, stack_names
from edgetrain.deployment.naming import PREFIX_VARIABLE, checked_prefix, prefix_of
from edgetrain.errors import UsageError


def test_without_it_the_stacks_have_their_default_names(monkeypatch):
    monkeypatch.delenv(PREFIX_VARIABLE, raising=False)
    assert (prefix_of(), stack_names()) == ("", STACKS)


def test_with_it_every_stack_has_it(monkeypatch):
    monkeypatch.setenv(PREFIX_VARIABLE, "Blue-2")
    assert stack_names() == tuple(f"Blue-2{name}" for name in STACKS)


@pytest.mark.parametrize("prefix", ["2blue", "-", "blue_", "a" * 13, "blue\n", "grün"])
def test_one_that_no_stack_may_have_is_refused(prefix):
    with pytest.raises(UsageError, match=r"here is .*: expected a letter"):
        checked_prefix(prefix, "here")
