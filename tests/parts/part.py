"""A part of the tests: its files, its marks, and the command that runs it."""

import re
import sys
from collections.abc import Collection
from dataclasses import dataclass, replace
from fnmatch import fnmatch
from functools import cache

from tests.helpers.project import ROOT
from tests.parts.repeats import REPEATS

#: Every test in these files is part of `make test`, unless it has the mark `slow`, `not_quick` or `sampled`.
PRIVACY_AND_ACCESS = (
    *(
        "tests/unit/clients/site/*",
        "tests/unit/clients/shared/*",
        "tests/unit/federated/masking/*",
        "tests/integration/grants/*",
    ),
    *("*privacy*", "*private_runs*", "*private_steps*", "*dp_sgd*", "*noise*", "*accounting*", "*redaction*"),
    *("*/test_masked_r*", "*/test_protect.py", "*/test_one_extreme_client.py", "*/test_device_policy.py"),
    *(
        "tests/unit/sdk/test_erasure.py",
        "tests/unit/federated/fleet/test_tokens.py",
        "tests/unit/server/state/test_sessions.py",
    ),
    *("tests/integration/api/test_gateway.py", "tests/integration/cloud/test_sign_in.py", "*/test_removal.py"),
    *(
        f"tests/infrastructure/test_{name}.py"
        for name in (
            *("edge", "encryption", "grants", "identity", "inference", "isolation", "mask_keeper"),
            *("notebook_instance", "rules", "site", "steps_and_grants", "storage", "web_site"),
        )
    ),
)
ONLY_TENSORFLOW = re.compile(r"^pytestmark = (\[[^\]]*)?pytest\.mark\.tensorflow", re.MULTILINE)


def is_of_privacy_or_access(file: str) -> bool:
    return any(fnmatch(file, pattern) for pattern in PRIVACY_AND_ACCESS)


def is_quick(file: str, marks: Collection[str]) -> bool:
    """Return whether `make test` runs a test of this file, whose path starts with `tests/`."""
    if "quick" in marks:
        return True
    if "slow" in marks or "not_quick" in marks:
        return False
    is_logic = file.startswith("tests/unit/") and "tensorflow" not in marks
    return is_logic or is_of_privacy_or_access(file)


@dataclass(frozen=True)
class Part:
    """The tests below `tests` and not below `without` that have all of `marks` and none of `without_marks`.

    `paths` are the sources whose change makes CI run the part's slow tests. Without any, it always runs them. A part without
    a sample runs only after such a change.
    """

    name: str
    tests: tuple[str, ...] = ()
    without: tuple[str, ...] = ()
    marks: tuple[str, ...] = ()
    without_marks: tuple[str, ...] = ("quick",)
    paths: tuple[str, ...] = ()
    has_sample: bool = True
    #: If not, a change to the application's shared code does not count for this part.
    uses_application: bool = True
    #: Beginnings of the ids of tests that are left out.
    deselected: tuple[str, ...] = ()
    #: (i, n): every n-th file, starting with the i-th.
    shard: tuple[int, int] = (0, 1)
    #: Arguments of Python that replace pytest.
    program: tuple[str, ...] = ()

    @property
    def is_logic(self) -> bool:
        return "tensorflow" in self.without_marks

    def files(self) -> list[str]:
        """Return the files that pytest has to collect. Importing the others would take longer than many a part's tests."""
        files = [file for file in all_files() if file.startswith(self.tests) and not file.startswith(self.without)]
        if self.is_logic:
            files = [file for file in files if not ONLY_TENSORFLOW.search(_source(file))]
        elif "quick" in self.marks:
            files = [file for file in files if is_of_privacy_or_access(file) or "quick" in _source(file)]
        if "tensorflow" in self.marks:
            files = [file for file in files if "mark.tensorflow" in _source(file)]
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
        deselected = (f"--deselect={test}" for test in self.deselected)
        return [sys.executable, "-m", "pytest", *listing, "-m", marks, *deselected, *options, *self.files()]

    def sample(self) -> "Part":
        """Return the part without its slow tests."""
        return replace(self, name=f"{self.name} (sample)", without_marks=(*self.without_marks, "slow"))

    def drop_repeats(self) -> "Part":
        """Return the part without its tests in `REPEATS`."""
        files = self.files()
        own = tuple(test for test in REPEATS if test.partition("::")[0] in files)
        return replace(self, without=(*self.without, *(test for test in own if test in files)), deselected=own)


@cache
def all_files() -> list[str]:
    found = (file for folder in ("tests", "localcloud/tests") for file in (ROOT / folder).rglob("test_*.py"))
    return sorted(file.relative_to(ROOT).as_posix() for file in found)


@cache
def _source(file: str) -> str:
    return (ROOT / file).read_text(encoding="utf-8")
