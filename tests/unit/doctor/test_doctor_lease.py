"""One check of a deployment waits for another, on a clock that only its own pauses advance."""

from dataclasses import dataclass

import pytest

from edgetrain.aws.row_keys import DYNAMO_DOCTOR
from edgetrain.doctor import lease
from edgetrain.storage.rows import TableRows
from localcloud.tests.helpers.waiting import eventually
from tests.helpers.fakes.devices import MemoryTable

FIRST = lease.Lease(name=f"doctor-{'a' * 12}", device="first", image_bytes=1)
SECOND = lease.Lease(name=f"doctor-{'b' * 12}", device="second", image_bytes=1)


@dataclass
class Clock:
    """Replaces the module `time`. During each pause before `killed_at`, the first check renews its row."""

    rows: TableRows
    killed_at: int
    now: int = 0

    def monotonic(self):
        return self.now

    def sleep(self, seconds):
        self.now += seconds
        if self.now <= self.killed_at:
            self.rows.put(*DYNAMO_DOCTOR, FIRST.model_copy(update={"beats": self.now}))


@pytest.fixture
def rows():
    """Return a table in which the first check has the lease."""
    made = TableRows(MemoryTable(), "state")
    made.put(*DYNAMO_DOCTOR, FIRST)
    return made


@pytest.mark.parametrize("killed_at", [0, 600])
def test_a_check_waits_until_the_other_is_silent_however_long_that_takes(rows, monkeypatch, killed_at):
    clock = Clock(rows, killed_at)
    monkeypatch.setattr(lease, "time", clock)
    cleaned = []
    lease.acquire(rows, SECOND, cleaned.append, print)
    assert 0 < clock.now - killed_at - lease.SILENT_SECONDS <= lease.BEAT_SECONDS
    assert [one.name for one in cleaned] == [FIRST.name]
    assert rows.get(*DYNAMO_DOCTOR, lease.Lease) == SECOND


def test_a_running_check_keeps_changing_its_row(rows, monkeypatch):
    monkeypatch.setattr(lease, "BEAT_SECONDS", 0.001)
    with lease.keep_renewing(rows, FIRST):
        eventually(lambda: rows.get(*DYNAMO_DOCTOR, lease.Lease).beats >= 3, "the row changes three times")
