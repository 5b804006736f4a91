"""Choose the tests of `make test`. A test that is only left out here, and is not `slow`, runs in CI after every change."""

import zlib
from collections import defaultdict
from collections.abc import Sequence

import pytest

from tests.helpers.project import ROOT
from tests.parts.part import is_quick


def mark_quick_tests(items: Sequence[pytest.Item]) -> None:
    """Give the mark `quick` to the tests of `make test`. Of a test with the mark `sampled(n)`, only n cases get it."""
    cases_by_test = defaultdict(list)
    for item in items:
        marks = {mark.name for mark in item.iter_markers()}
        if "quick" in marks and not marks.isdisjoint({"sampled", "not_quick"}):
            raise pytest.UsageError(f"{item.nodeid}: the mark quick contradicts sampled and not_quick")
        if is_quick(item.path.relative_to(ROOT).as_posix(), marks):
            cases_by_test[item.nodeid.partition("[")[0]].append(item)
    for cases in cases_by_test.values():
        sampled = cases[0].get_closest_marker("sampled")
        count = sampled.args[0] if sampled else len(cases)
        for item in sorted(cases, key=_hash_name)[:count]:
            item.add_marker("quick")


def _hash_name(item: pytest.Item) -> int:
    """Return a number by which a test's cases are shuffled alike in every process."""
    return zlib.crc32(item.name.encode())
