"""A deployment whose devices are only rows, for tests that need many of them."""

import hashlib
from datetime import UTC, datetime

from edgetrain.aws import row_keys
from edgetrain.contracts import Availability, CheckIn, DeviceReport, DeviceRow, ReportRow
from edgetrain.server.operations.watch_fleet import watch_fleet
from edgetrain.storage.rows import TableRows
from tests.helpers.fakes.devices import Deployment


class Fleet(Deployment):
    def __post_init__(self):
        super().__post_init__()
        self.rows = TableRows(self.table, "table")
        self.record = self.devices.task_devices

    def enrol(self, name, **fields):
        device = hashlib.sha256(str(name).encode()).hexdigest()[:20]
        row = DeviceRow(device=device, name=f"n{name}", public_key="", enrolled_at="", **fields)
        self.rows.put(row_keys.DYNAMO_DEVICES, device, row)
        return device

    def report(self, device, task="objects", *, is_earlier=False, version=1, **fields):
        """Store a report. An earlier release wrote only its own row."""
        counts = dict.fromkeys(("pictures", "errors", "queued", "dropped"), 0)
        report = DeviceReport(task=task, version=version, software="1", **{"answered": 1_000, **counts, **fields})
        row = ReportRow(device=device, report=report, reported_at=datetime.fromtimestamp(self.now, UTC).isoformat())
        if is_earlier:
            self.rows.put(row_keys.DYNAMO_REPORTS, row_keys.dynamo_report(device, task), row)
        else:
            self.devices.put_report(row)
        return device

    def ask_for_work(self, client, kind="device", **fields):
        row = CheckIn(client=client, kind=kind, availability=Availability(examples=9), seen_at=self.now, **fields)
        self.rows.put(row_keys.dynamo_check_ins("objects"), client, row)
        return client

    def count(self):
        return self.record.count("objects", self.now)

    def read_pages(self, limit):
        found = []
        after = None
        while True:
            page, after = self.record.page("objects", self.now, limit=limit, after=after)
            assert len(page) <= limit
            found += [one.row.device for one in page]
            if after is None:
                return found

    def count_reads(self, call):
        self.table.reads.clear()
        call()
        return len(self.table.reads)

    def tick(self):
        watch_fleet(self.devices, self.versions, self.measures, self.clock())
