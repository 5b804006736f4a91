"""Remember the findings that WatchFleet has announced, so that it can tell a new one from one that lasts (ADR 86).

WatchFleet is the function that checks devices and versions in a *tick* each minute. A *finding* is something that needs
an operator's attention, and its *cause* is a text that stays the same for as long as the finding lasts. WatchFleet
publishes the number of new causes as a metric, on which an alarm is set. Its pass over all devices, the *sweep*, may
take several ticks.
"""

import zlib
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from itertools import takewhile

from edgetrain.aws import row_keys
from edgetrain.contracts.drift import HealthSweep, KnownFindings
from edgetrain.storage.rows import TableRows


@dataclass(frozen=True)
class FindingStore:
    """The announced findings, which only WatchFleet uses.

    A row has checksums of the causes, and is not written while those stay the same.
    """

    rows: TableRows

    def record(self, causes: Iterable[str]) -> int:
        """Replace the causes of all alarming entries under *Needs attention*, and return how many are new."""
        known = self.rows.get(*row_keys.DYNAMO_ANNOUNCED, KnownFindings)
        return self._replace(*row_keys.DYNAMO_ANNOUNCED, known, causes)

    def record_devices(self, causes: Mapping[str, Iterable[str]], after: str | None) -> int:
        """Replace the causes of a page of devices, and return how many are new.

        `causes` is by device, for the devices whose ids directly follow `after`. A stored device in that range of ids
        that is not in `causes` loses its row.
        """
        if not causes:
            return 0
        partition = row_keys.DYNAMO_DEVICE_FINDINGS
        last = max(causes)
        # The rows are read lazily, in the order of their ids. One more than the page's devices usually reaches beyond
        # the last of them, so a single request is enough.
        stored = self.rows.by_key(partition, KnownFindings, after=after or "", page_rows=len(causes) + 1)
        known = dict(takewhile(lambda one: one[0] <= last, stored))
        return sum(
            self._replace(partition, device, known.get(device), causes.get(device, ())) for device in {*known, *causes}
        )

    def read_sweep(self) -> HealthSweep:
        """Return the progress of the pass over all devices."""
        return self.rows.get(*row_keys.DYNAMO_HEALTH_SWEEP, HealthSweep) or HealthSweep()

    def write_sweep(self, sweep: HealthSweep) -> None:
        """Store that progress. If two ticks write, some devices are only checked twice."""
        self.rows.put(*row_keys.DYNAMO_HEALTH_SWEEP, sweep)

    def _replace(self, partition: str, key: str, known: KnownFindings | None, causes: Iterable[str]) -> int:
        """Store the checksums of `causes` in place of the `known` row, and return how many are new."""
        before = set(known.causes if known else ())
        now = {f"{zlib.crc32(cause.encode()):08x}" for cause in causes}
        if now and now != before:
            self.rows.put(partition, key, KnownFindings(causes=tuple(sorted(now))))
        elif before and not now:
            self.rows.delete(partition, key)
        return len(now - before)
