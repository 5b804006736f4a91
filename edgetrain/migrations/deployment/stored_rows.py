"""Read and rewrite rows that today's contracts may refuse, and find the tasks that can have rows."""

import json
from collections.abc import Callable, Iterator
from itertools import batched
from typing import Any, Final

from edgetrain import keys
from edgetrain.aws import key_patterns, row_keys
from edgetrain.errors import TransientError
from edgetrain.migrations.deployment.stores import Stores
from edgetrain.storage.rows import BODY, CHANGES, TableRows, unchanged

#: The rows that a step works on between two positions.
PAGE_ROWS: Final = 2000
#: The attribute in which a rewritten row keeps its former JSON, until it is next written.
BACKUP: Final = "body_before"

type Json = dict[str, Any]


def read_pages(rows: TableRows, partition: str, after: str | None) -> Iterator[tuple[list[Json], str]]:
    """Yield the rows that follow a sort key in pages, each with its last sort key."""
    for items in batched(rows.items(partition, after=after or ""), PAGE_ROWS, strict=False):
        yield [json.loads(item[BODY]["S"]) for item in items], items[-1]["SK"]["S"]


def rewrite(rows: TableRows, partition: str, change: Callable[[Json], None]) -> None:
    """Let `change` edit each row of a partition in place, and store those that differ then. They keep their expiry."""
    for item in rows.items(partition):
        _rewrite_item(rows, item, change)


def _rewrite_item(rows: TableRows, item: Any, change: Callable[[Json], None]) -> None:
    key = item["PK"]["S"], item["SK"]["S"]
    for _ in range(CHANGES):
        row = json.loads(item[BODY]["S"])
        change(row)
        if row == json.loads(item[BODY]["S"]):
            return
        changed = {BACKUP: item[BODY], **item, BODY: {"S": json.dumps(row, separators=(",", ":"))}}
        if rows.put_item(changed, **unchanged(item)) or (item := rows.item(*key)) is None:
            return
    raise TransientError(f"state table row {'/'.join(key)} was changed by other processes {CHANGES} times")


def list_tasks(stores: Stores, after: str | None) -> list[str]:
    """Return the tasks that have a program, a version or a schedule, in order, from the one that follows `after`."""
    prefixes = (key_patterns.PROGRAMS.partition("*")[0], keys.models_prefix(None))
    tasks = {key.removeprefix(prefix).partition("/")[0] for prefix in prefixes for key in stores.models.keys(prefix)}
    tasks |= {item["SK"]["S"].partition("#")[0] for item in stores.rows.items(row_keys.DYNAMO_SCHEDULES)}
    return sorted(task for task in tasks if task > (after or ""))
