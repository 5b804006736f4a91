"""Every reader gives a result or one of our errors: for a seeded sample of inputs,
and for all on which it once failed.
"""

from multiprocessing import forkserver

import pytest

from tests.fuzz import planted, running
from tests.fuzz.registry import FINDINGS, TARGETS

SEED = 1


@pytest.fixture(scope="module", autouse=True)
def fork_server():
    """Wait for the server's end, or the workers' processor time would not count as that of this part."""
    yield
    forkserver._forkserver._stop()


@pytest.mark.parametrize("name", TARGETS)
def test_a_reader_returns_or_refuses(name, tmp_path):
    result = running.fuzz(name, tmp_path, SEED)
    assert not result.faults, result.describe_faults()
    assert result.outcomes["read"] > 0, "all inputs were refused, so they do not reach far"


@pytest.mark.parametrize("name", FINDINGS)
def test_an_earlier_fault_is_gone(name, tmp_path):
    finding = FINDINGS[name]
    result = running.replay(finding.target, tmp_path, finding.make())
    assert not result.faults, result.describe_faults()
    assert result.outcomes.total() == 1


@pytest.mark.parametrize(
    ("body", "faults"),
    [
        (b"crash", ["SIGSEGV"]),
        (b"hang", ["hang"]),
        (b"warning", ["RuntimeWarning"]),
        (b"error", ["IndexError"]),
        (b"refusal", []),
    ],
)
def test_the_harness_keeps_the_input_of_each_kind_of_fault(body, faults, tmp_path):
    result = running.replay("planted", tmp_path, body, planted.replay)
    assert [fault.stem.partition("-")[0] for fault in result.faults] == faults
    assert all(fault.with_suffix(".input").read_bytes() == body for fault in result.faults)
