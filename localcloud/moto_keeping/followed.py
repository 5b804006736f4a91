"""A dictionary that reports which of its records may have changed.

`kept_backend.py` puts it in place of moto's dictionaries of records, such as users or log groups. After a request, only
the reported records then have to be saved again.
"""

from collections import UserDict
from collections.abc import Callable, ItemsView, Iterator, ValuesView
from typing import Any


class Followed(UserDict[str, Any]):
    """Records by name. A caller may change any record that it looks up, so `note` receives every accessed name.

    Other threads may add and remove entries during iteration.
    """

    def __init__(self, records: "dict[str, Any] | Followed", note: Callable[[str], None]) -> None:
        # If `records` is another `Followed`, its dictionary is shared, and only the new `note` is called.
        super().__init__()
        # No copy, because another thread may be adding a record.
        self.data = records.data if isinstance(records, Followed) else records
        self._note = note

    def __getitem__(self, name: str) -> Any:
        self._note(name)
        return self.data[name]

    def __setitem__(self, name: str, record: Any) -> None:
        self.data[name] = record
        self._note(name)

    def __delitem__(self, name: str) -> None:
        del self.data[name]
        self._note(name)

    def __iter__(self) -> Iterator[str]:
        # This iterates over a copy, because of other threads. Names give no access to records, so none is reported.
        return iter(list(self.data))

    def values(self) -> ValuesView[Any]:
        return self._all().values()

    def items(self) -> ItemsView[str, Any]:
        return self._all().items()

    def _all(self) -> dict[str, Any]:
        """Return a copy of the dictionary, and report every name, because the caller gets all records."""
        records = self.data.copy()
        for name in records:
            self._note(name)
        return records
