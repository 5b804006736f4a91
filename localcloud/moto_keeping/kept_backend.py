"""Track which rows of one of moto's back ends differ from the store.

moto is the library that imitates most AWS services, in memory. A *back end* is its state of one service in one region,
and the objects in it are *records*. The `Store` is the cloud's database on disk, in which a row's key is (kind, owner,
name). `keeper.py` has a `KeptBackend` for each back end, calls `changes` after a request, and applies the result to the
store. Large byte strings, or *bodies*, are stored as files, and a row has only their names.

moto does not report its changes, so they are found by comparison. The back end itself is one row, which is serialised
and compared after each change. Numerous records, such as users and keys, are *parts* with their own rows. Their
dictionaries are replaced by `Followed`, which notes each name that a request looks up. Only those parts are compared
with their saved state, so the cost of a request does not grow with their number.

A part's *owner* is the path of the field with its dictionary, and its *name* is its key in that dictionary.
`WRITTEN_EMPTY` names the fields that are saved as if they were empty, such as those dictionaries.
"""

import json
import threading
from collections.abc import Callable, Mapping, Set
from dataclasses import dataclass, field
from functools import partial
from typing import Any, Final

from localcloud.durable import Row, Store
from localcloud.durable.record_states import State, state_of
from localcloud.durable.records import Writer
from localcloud.moto_keeping.bodies import Bodies
from localcloud.moto_keeping.followed import Followed
from localcloud.moto_keeping.tables import NAMED, WRITTEN_EMPTY, fields_with_parts

#: Row kind of a back end, without its parts.
BACKEND: Final = "backend"
#: Row kind of a record with its own row. The owner is the record's field: `kms/us-east-1/keys`.
PART: Final = "part"
#: The state of a part that has no row yet. Its `now` and `then` differ, so the part always counts as changed.
UNWRITTEN: Final = State([{}], [])
#: A pending change to the store.
Change = Callable[[], None]


@dataclass(slots=True)
class Part:
    """A record with its own row."""

    record: Any
    #: The part's position among those of its field, so that their order survives a restart. New parts get higher ones.
    place: int
    #: The record's live fields (`now`), with copies of them from when its row was last written (`then`).
    state: State = UNWRITTEN

    def written(self, writer: Writer) -> dict[str, Any]:
        """Return the content of the row."""
        return {"place": self.place, **writer.record(self.record)}


@dataclass(slots=True)
class Field:
    """A field whose records are parts: moto's live dictionary (`records`), and the `parts` known so far, by name."""

    records: Followed
    parts: dict[str, Part] = field(default_factory=dict)


class KeptBackend:
    """One of moto's back ends, and its state in the store."""

    def __init__(self, name: str, backend: Any, store: Store, known: dict[int, Any], bodies: Bodies) -> None:
        """Start to track a back end. Until `take_in` is called, nothing of it counts as saved.

        Args:
            name: The back end's name, such as `kms/us-east-1`.
            backend: moto's object.
            store: The database to which the changes write.
            known: The key of each record with its own row, by the record's `id`. Other rows refer to such a record by
                that key, and do not contain it. Parts are added to this dictionary.
            bodies: Stores the large byte strings.
        """
        self._name = name
        self._backend = backend
        self._store = store
        self._known = known
        self._bodies = bodies
        # The text of the back end's own row, as it was last saved or read.
        self._text = ""
        #: The fields with parts, by owner.
        self._fields: dict[str, Field] = {}
        self._next_place = 0
        #: For each thread: parts used since its last call of `changes`, in order, by owner and name.
        self._used = threading.local()
        #: True if parts may have changed that no request of this thread has looked up.
        self._must_compare_all = False
        #: Rows in the store whose parts were deleted.
        self._gone: list[Row] = []

    def take_in(self, text: str, parts: Mapping[tuple[str, str], Part]) -> None:
        """Record that the store matches the back end, which has just been restored from it.

        `text` is the back end's own row, and `parts` are by owner and name.
        """
        self._text = text
        self._follow()
        for (owner, name), part in parts.items():
            self._add(owner, name, part)
        # A second loop, because all parts must be in `_known` first: the state of a part does not include the other
        # parts that it refers to.
        for part in parts.values():
            part.state = state_of(part.record, self._known, WRITTEN_EMPTY)

    def look_at_all(self) -> None:
        """Make the next call of `changes` compare all parts, even those that were not looked up."""
        self._must_compare_all = True

    def changes(self) -> list[Change]:
        """Return the changes that save the work of this thread. Apply them in one transaction.

        Raises:
            NotKept: a value has a type that cannot be serialised. The store remains unchanged.
        """
        self._follow()
        changed = self._changed_parts()
        # Copy the state before serialising: a change in between then differs from the copy next time.
        states = [state_of(part.record, self._known, WRITTEN_EMPTY) for _, _, part in changed]
        rows = [self._written(PART, owner, name, part.written) for owner, name, part in changed]
        whole, bodies = self._written(BACKEND, self._name, "", lambda writer: writer.fields(self._backend))
        if whole.text != self._text:
            rows.append((whole, bodies))
        # The rows are taken as saved only after all of them were serialised, so that a failure loses no change.
        for (_, _, part), state in zip(changed, states, strict=True):
            part.state = state
        self._text = whole.text
        self._must_compare_all = False
        gone = self._gone
        self._gone = []
        # `bodies` learns which files each row refers to now. A deleted row refers to none.
        for row in gone:
            self._bodies.name_in(row, frozenset())
        for row, named in rows:
            self._bodies.name_in(row, named)
        # Deletions come first, because a part that was replaced has the same key in both lists. `row[:3]` is that key.
        return [
            *(partial(self._store.delete, *row[:3]) for row in gone),
            *(partial(self._store.put, row) for row, _ in rows),
        ]

    def _written(self, kind: str, owner: str, name: str, write: Callable[[Writer], Any]) -> tuple[Row, Set[str]]:
        """Return a row with the JSON of what `write` returns, and the names of the bodies that it refers to."""
        bodies: set[str] = set()
        writer = Writer(self._known, partial(self._bodies.keep, named=bodies), WRITTEN_EMPTY)
        return Row(kind, owner, name, json.dumps(write(writer))), bodies

    def _follow(self) -> None:
        """Put a `Followed` in place of each dictionary of parts that lacks one, and forget the fields that are gone.

        Such fields come and go with the records that have them (`holder`), as a user pool has its users.
        """
        current_owners = set()
        for path, holder, name in fields_with_parts(self._backend):
            owner = f"{self._name}/{path}"
            records = vars(holder)[name]
            current_owners.add(owner)
            # The field is already followed, unless it is new or moto has assigned another dictionary to it.
            if owner in self._fields and self._fields[owner].records is records:
                continue
            followed = vars(holder)[name] = Followed(records, partial(self._use, owner))
            self._fields.setdefault(owner, Field(followed)).records = followed
            self._must_compare_all = True
        for owner in self._fields.keys() - current_owners:
            for name in list(self._fields[owner].parts):
                self._remove_part(owner, name)
            del self._fields[owner]

    def _use(self, owner: str, name: str) -> None:
        """Record that this thread has looked up a part, and so may change it. `Followed` calls this."""
        # The dictionary serves as an ordered set. A thread has no `names` before its first use.
        try:
            self._used.names[owner, name] = None
        except AttributeError:
            self._used.names = {(owner, name): None}

    def _changed_parts(self) -> list[tuple[str, str, Part]]:
        """Return owner, name and part of each row that must be written."""
        used = getattr(self._used, "names", {})
        self._used.names = {}
        for owner, name in used:
            self._reconcile_part(owner, name)
        if self._must_compare_all:
            # This takes both the known parts and moto's present records, to find removed ones as well as new ones.
            # Reading `records.data` does not count as a use.
            used = {(owner, name): None for owner, of in self._fields.items() for name in [*of.parts, *of.records.data]}
            for owner, name in used:
                self._reconcile_part(owner, name)
        # The thread's list of used parts is gone now. So if `changes` fails, the next call has to compare all parts.
        # It resets this flag after a success.
        self._must_compare_all = True
        used_parts = [
            (owner, name, self._fields[owner].parts.get(name)) for owner, name in used if owner in self._fields
        ]
        # `now` has the record's live fields, and `then` the copies of them from when its row was last written.
        return [
            (owner, name, part)
            for owner, name, part in used_parts
            if part is not None and part.state.now != part.state.then
        ]

    def _reconcile_part(self, owner: str, name: str) -> None:
        """Make a known part agree with moto's dictionary, if its record was added, removed or replaced there."""
        if owner not in self._fields:
            return
        part = self._fields[owner].parts.get(name)
        record = self._fields[owner].records.data.get(name)
        if part is not None and part.record is not record:
            self._remove_part(owner, name)
            part = None
        if part is None and record is not None:
            self._add(owner, name, Part(record, self._next_place))

    def _add(self, owner: str, name: str, part: Part) -> None:
        """Track a part, and let other rows refer to its record by owner and name."""
        self._fields[owner].parts[name] = part
        self._known[id(part.record)] = [owner, name]
        self._next_place = max(self._next_place, part.place + 1)

    def _remove_part(self, owner: str, name: str) -> None:
        """Stop tracking a part, and queue the deletion of its row."""
        part = self._fields[owner].parts.pop(name)
        self._known.pop(id(part.record), None)
        self._gone.append(Row(PART, owner, name, ""))
        # Other parts refer to such a record (users to their group), and change with it without being looked up.
        if type(part.record).__name__ in NAMED:
            self._must_compare_all = True
