"""A part of the tests: its files, its marks, and the command that runs it."""

import re
import sys
from collections.abc import Collection
from dataclasses import dataclass, replace
from functools import cache

from tests.helpers.project import ROOT
from tests.parts.quick import is_of_privacy_or_access

ONLY_TENSORFLOW = re.compile(r"^pytestmark = (\[[^\]]*)?pytest\.mark\.tensorflow", re.MULTILINE)


@dataclass(frozen=True)
class Part:
    """The tests below `tests` and not below `without` that have all of `marks` and none of `without_marks`."""

    name: str
    tests: tuple[str, ...] = ()
    without: tuple[str, ...] = ()
    marks: tuple[str, ...] = ()
    without_marks: tuple[str, ...] = ("quick",)
    #: Its later files need what the earlier ones leave, so all of them run or none.
    is_indivisible: bool = False
    #: It has only some of its files, whose tests may all be in other parts.
    is_narrowed: bool = False
    #: (i, n): every n-th file, starting with the i-th.
    shard: tuple[int, int] = (0, 1)
    #: Arguments of Python that replace pytest.
    program: tuple[str, ...] = ()

    @property
    def is_logic(self) -> bool:
        return "tensorflow" in self.without_marks

    def files(self) -> list[str]:
        """Return the files that pytest has to collect.

        Importing the others would take longer than many a part's tests.
        """
        files = [file for file in all_files() if file.startswith(self.tests) and not file.startswith(self.without)]
        if self.is_logic:
            files = [file for file in files if not ONLY_TENSORFLOW.search(read_source(file))]
        elif "quick" in self.marks:
            files = [file for file in files if is_of_privacy_or_access(file) or "essential" in read_source(file)]
        if "tensorflow" in self.marks:
            files = [file for file in files if "mark.tensorflow" in read_source(file)]
        first, step = self.shard
        return files[first::step]

    def selects(self, marks: Collection[str]) -> bool:
        """Return whether a test of the part's files with these marks belongs to it."""
        return set(self.marks) <= set(marks) and set(self.without_marks).isdisjoint(marks)

    def command(self, *options: str) -> list[str]:
        if self.program:
            return [sys.executable, *self.program]
        marks = " and ".join([*self.marks, *(f"not {mark}" for mark in self.without_marks)])
        listing = ("--quiet", "--durations=5", "--durations-min=1")
        return [sys.executable, "-m", "pytest", *listing, "-m", marks, *options, *self.files()]

    def narrow(self, files: Collection[str]) -> "Part":
        """Return the part with only these of its files."""
        return replace(self, tests=tuple(sorted(files)), is_narrowed=True)


@cache
def all_files() -> list[str]:
    found = (file for folder in ("tests", "localcloud/tests") for file in (ROOT / folder).rglob("test_*.py"))
    return sorted(file.relative_to(ROOT).as_posix() for file in found)


@cache
def read_source(file: str) -> str:
    return (ROOT / file).read_text(encoding="utf-8")
