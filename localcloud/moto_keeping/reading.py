"""Restore moto's back ends from rows.

A *back end* is moto's object with the state of one service, and a *record* is an object within it, such as a user. Each
back end is saved as one row. Numerous records are saved as *parts*, each in a separate row: its owner names the back
end and the dictionary that holds it, its name is its key there, and its `place` is its order there. *Bodies* are large
contents, such as a function's code, which are stored as files that rows name by their hashes.
"""

import json
from collections.abc import Iterable, Mapping
from functools import partial
from typing import Any

from localcloud.durable import Row
from localcloud.durable.record_types import new_record
from localcloud.durable.records import Reader
from localcloud.errors import StoreUnreadable
from localcloud.moto_keeping.backends import aws_policies, backend_of, count_attachments
from localcloud.moto_keeping.bodies import Bodies
from localcloud.moto_keeping.kept_backend import BACKEND, Part
from localcloud.moto_keeping.tables import MIRRORED, fields_with_parts
from localcloud.place import PARTITION


class Reading:
    """Restores back ends and their parts from rows that may refer to each other."""

    def __init__(self, bodies: Bodies) -> None:
        self._bodies = bodies
        self._policies = {policy.arn: policy for policy in aws_policies(backend_of(f"iam/{PARTITION}"))}
        #: All restored records that can be resources of a stack.
        self.records: list[Any] = []
        #: Content of the back ends' rows by name, and of the parts by owner and name.
        self.texts: dict[str, str] = {}
        self.parts: dict[tuple[str, str], Part] = {}

    def read(self, rows: Iterable[Row]) -> None:
        """Restore the back ends of these rows.

        Raises:
            StoreUnreadable: a row has unknown content, or refers to something missing.
        """
        written = [(row, json.loads(row.text)) for row in rows]
        # All parts are created empty before any is filled, because they refer to each other.
        for row, fields in written:
            if row.kind == BACKEND:
                self.texts[row.owner] = row.text
            else:
                self.parts[row.owner, row.name] = Part(new_record(fields["record"]), fields["place"])
        for row, fields in written:
            self._fill(row, fields)
        self._put_parts()
        # AWS's managed policies are not read from the store, so their numbers of attachments must be recomputed.
        count_attachments(self._policies)

    def _fill(self, row: Row, written: Mapping[str, Any]) -> None:
        # Reading a body adds its hash to this set, which is then recorded as the bodies that the row refers to.
        bodies: set[str] = set()
        reader = Reader(self._find, partial(self._bodies.read, named=bodies))
        if row.kind == BACKEND:
            reader.fill(backend_of(row.owner), written)
        else:
            record = self.parts[row.owner, row.name].record
            reader.fill(record, written["fields"])
            self.records.append(record)
        self.records += reader.made.values()
        self._bodies.name_in(row, bodies)

    def _find(self, name: Any) -> Any:
        """Return the object for a reference: a part by owner and name, a back end, or an AWS managed policy."""
        if isinstance(name, str):
            return self._policies[name] if name.startswith("arn:") else backend_of(name)
        part = self.parts.get(tuple(name))
        if part is None:
            raise StoreUnreadable(f"the store names {name[1]} of {name[0]}, which it does not have")
        return part.record

    def _put_parts(self) -> None:
        """Add the parts to their fields, in order."""
        fields = {
            f"{backend}/{path}": vars(holder)[name]
            for backend in self.texts
            for path, holder, name in fields_with_parts(backend_of(backend))
        }
        for (owner, name), part in sorted(self.parts.items(), key=lambda item: item[1].place):
            fields[owner][name] = part.record
            # A group is saved without its users. Each user is therefore added back to the groups that it names. Other
            # types have no mirrored field, and the empty name gives no iteration.
            field, opposite_field = MIRRORED.get(type(part.record).__name__, ("", ""))
            for other in getattr(part.record, field, ()):
                getattr(other, opposite_field).add(part.record)
