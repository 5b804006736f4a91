"""Read the record of changes of a table in memory."""

from edgetrain.cloud.changes import read_changes
from edgetrain.contracts.changes import Change
from edgetrain.server.state.changes import ChangeStore
from edgetrain.storage.rows import TableRows
from tests.helpers.fakes.devices import MemoryTable


def open_record(table: MemoryTable) -> ChangeStore:
    return ChangeStore(TableRows(table, "table"))


def list_changes(table: MemoryTable) -> list[Change]:
    """Return the changes, oldest first."""
    return list(read_changes(open_record(table), None).changes[::-1])


def list_sentences(table: MemoryTable) -> list[str]:
    """Return the sentences of the changes, oldest first."""
    return [change.sentence for change in list_changes(table)]
