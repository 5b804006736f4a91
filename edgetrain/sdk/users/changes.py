"""Read the record of changes with the rights of the account."""

from edgetrain import limits
from edgetrain.contracts.changes import Change, ChangesDocument
from edgetrain.errors import UsageError
from edgetrain.server.state.changes import ChangeStore


def read_changes(store: ChangeStore, last: int | None) -> ChangesDocument:
    """Return the `last` changes, or all, newest first.

    Raises:
        UsageError: `last` is not a positive whole number.
    """
    if last is not None and (type(last) is not int or last < 1):
        raise UsageError(f"last is {last!r}: expected a whole number of 1 or more, or None for all changes")
    changes = list[Change]()
    after = None
    while True:
        wanted = limits.CHANGES_PAGE if last is None else min(limits.CHANGES_PAGE, last - len(changes))
        page = store.page(wanted, after)
        changes = [*changes, *page.changes]
        after = page.next
        if after is None or len(changes) == last:
            return ChangesDocument(changes=tuple(changes), next=after)
