"""Fill the indexes of devices, which releases before 0.8 kept only in part or not at all.

Only missing rows are written, so that repeating a step costs reads alone.
"""

from collections.abc import Iterator, Mapping
from datetime import datetime
from typing import Any

from edgetrain.aws import row_keys
from edgetrain.contracts import DeviceRow
from edgetrain.migrations.deployment.stored_rows import read_pages, rewrite
from edgetrain.migrations.deployment.stores import Stores
from edgetrain.server.state.fleet.device_names import list_entries
from edgetrain.server.state.fleet.private_rounds import PrivateRounds
from edgetrain.server.state.fleet.task_devices import MEMBER_SECONDS, RENEW_SECONDS, Reporter
from edgetrain.storage.rows import TableRows, expiring, row_item


def index_names(stores: Stores, position: str | None) -> Iterator[str]:
    """Add each device to the indexes by name and by fleet."""
    for page, last in read_pages(stores.rows, row_keys.DYNAMO_DEVICES, position):
        entries = (entry for row in page for entry in list_entries(DeviceRow.model_validate(row)).items())
        _add_missing(stores.rows, {key: row_item(*key, entry) for key, entry in entries})
        yield last


def index_reports(stores: Stores, position: str | None) -> Iterator[str]:
    """Add each device to the index of each task on which it has reported."""
    for page, last in read_pages(stores.rows, row_keys.DYNAMO_REPORTS, position):
        items = {}
        for row in page:
            at = datetime.fromisoformat(row["reported_at"]).timestamp()
            key = row_keys.dynamo_reporters(row["report"]["task"]), row["device"]
            reporter = Reporter(device=row["device"], renewed_at=at)
            items[key] = row_item(*key, reporter) | expiring(at + RENEW_SECONDS + MEMBER_SECONDS)
        _add_missing(stores.rows, items)
        yield last


def _add_missing(rows: TableRows, items: Mapping[tuple[str, str], Any]) -> None:
    present = rows.find_items([*items])
    rows.put_items([item for key, item in items.items() if key not in present])


def index_private_rounds(stores: Stores, position: str | None) -> Iterator[str]:
    """Add what each device was charged to its task's index. The position is `TASK/CLIENT`."""
    rows = stores.rows
    reached, _, client = (position or "").partition("/")
    for task in (item["SK"]["S"] for item in rows.items(row_keys.DYNAMO_PRIVACY)):
        if task < reached:
            continue
        # Release 0.8 listed the runs that the index covered. Without the list, it assumes the most for each run.
        rewrite(rows, row_keys.dynamo_private_rounds(task), lambda row: row.pop("runs", None))
        for page, last in read_pages(rows, row_keys.dynamo_check_ins(task), client if task == reached else None):
            taken = (check_in.get("private_rounds", {}) for check_in in page)
            PrivateRounds(rows).add(task, [{run: one["count"] for run, one in runs.items()} for runs in taken])
            yield f"{task}/{last}"
