"""A plan from outside is refused, or it runs.

`test_sanitizers.py` tries more of them, and also finds errors that do not crash.
"""

from edgetrain.models.runtime.native.layout import LOSSES
from edgetrain.models.runtime.native.library import library_file
from edgetrain.models.runtime.native.shapes import KINDS
from tests.helpers.engines.child import counts_of, in_child


def test_random_plans_are_refused_or_run(library):
    counts = counts_of(in_child(library_file(), range(600)))
    assert min(counts["refused"], counts["run"]) > 150
    assert counts.keys() >= {*KINDS, *LOSSES}
