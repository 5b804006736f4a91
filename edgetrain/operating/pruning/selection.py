"""Which items the user wants to delete: by kind, age and number, or by name.

Every item is deleted unless it has a reason to stay (`Item.why`). A *stray file* is a file in a task's archive that the
task's code does not name.
"""

from collections.abc import Collection, Iterable
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from math import inf
from typing import Final, get_args

from edgetrain.common.text.option_words import option
from edgetrain.documents.pruning import Kind
from edgetrain.errors import UsageError
from edgetrain.notes import Note

#: Only on request, because finding these files means downloading all of a task's archives.
STRAY_FILES: Final = "stray-files"
KINDS: Final = tuple(f"{kind}s" for kind in get_args(Kind) if f"{kind}s" != STRAY_FILES)
# A `Note` is a string with a code, by which other modules recognise this reason.
UNCONFIRMED: Final = Note("its deletion was not confirmed", "deletion_unconfirmed")
#: An item's task, kind and id.
Name = tuple[str, Kind, str]


@dataclass
class Item:
    """A run, an evaluation, a training, a version, a data set or a stray file that can be pruned.

    `is_marked` means that its deletion has begun or ended. `why` is the reason for which it stays, or None if it may be
    deleted. `objects` and `bytes` count what is deleted with it.
    """

    task: str
    kind: Kind
    id: str
    created_at: datetime
    is_marked: bool
    why: str | None = None
    objects: int = 0
    bytes: int = 0

    @property
    def name(self) -> Name:
        """Return what identifies it in a deployment."""
        return self.task, self.kind, self.id

    @property
    def goes(self) -> bool:
        """Return whether something of it is still to be deleted."""
        return self.why is None and (not self.is_marked or self.objects > 0)


@dataclass(frozen=True)
class Selection:
    """The arguments of `Deployment.prune`.

    Attributes:
        now: the time from which ages are counted.
        older_than: the least age of a deleted item, in days.
        keep: how many of a task's newest items of each kind stay.
        only: the kinds that may be deleted, in the plural.
        runs: the ids of runs to delete, in place of an age or a number.
        confirmed: None for the preview. Afterwards, the items that the user has agreed to delete; all others stay.

    Raises:
        UsageError: an argument is invalid, or nothing is selected.
    """

    now: datetime
    older_than: float | None = None
    keep: int | None = None
    only: Collection[str] = KINDS
    runs: Collection[str] = ()
    confirmed: Collection[Name] | None = field(default=None, kw_only=True)

    def __post_init__(self) -> None:
        has_limit = self.older_than is not None or self.keep is not None
        if self.runs and (has_limit or self.only != KINDS):
            raise UsageError(
                f"{option('run')} names what to delete: "
                f"expected no {option('older_than')}, {option('keep')} or {option('only')} with it"
            )
        if STRAY_FILES in self.only:
            if has_limit or set(self.only) != {STRAY_FILES}:
                raise UsageError(
                    f"{option('only', STRAY_FILES)} deletes all of them: "
                    f"expected no {option('older_than')}, {option('keep')} or other kind"
                )
            return
        if not self.runs and not has_limit:
            raise UsageError(
                f"expected an age ({option('older_than', 'DAYS')}), a number to keep ({option('keep', 'N')}), "
                f"or both; or else a run ({option('run', 'ID')})"
            )
        if self.older_than is not None and not (type(self.older_than) in (int, float) and 0 <= self.older_than < inf):
            raise UsageError(f"the age is {self.older_than!r}: expected a number of days from 0")
        if self.keep is not None and not (type(self.keep) is int and self.keep >= 0):
            raise UsageError(f"the number to keep is {self.keep!r}: expected a whole number from 0")
        if not self.only or not set(self.only) <= set(KINDS):
            raise UsageError(
                f"the kinds to prune are {[*self.only]}: expected some of {', '.join(KINDS)}, or {STRAY_FILES}"
            )

    def names(self, item: Item) -> bool:
        """Return whether an item is one of the named `runs`. An evaluation counts as a run."""
        return item.kind in ("run", "evaluation") and item.id in self.runs

    def apply(self, items: Iterable[Item]) -> None:
        """Give a reason to stay to those items of one task that have none, and are not selected."""
        counts = dict.fromkeys(get_args(Kind), 0)
        # Newest first, so that the count of a kind is the item's rank for `keep`. An item that stays anyway takes a
        # rank, too; one that is marked as deleted takes none.
        # Of two items with the same time, one that stays anyway comes first.
        for item in sorted(items, key=lambda item: (item.created_at, item.why is not None), reverse=True):
            if not item.is_marked:
                counts[item.kind] += 1
                item.why = item.why or self._explain_staying(item, counts[item.kind])

    def _explain_staying(self, item: Item, rank: int) -> str | None:
        if self.runs and not self.names(item):
            return "not named"
        if f"{item.kind}s" not in self.only:
            return "its kind is not selected"
        if self.keep is not None and rank <= self.keep:
            return f"among the newest {self.keep}"
        if self.older_than and (self.now - item.created_at) / timedelta(days=1) < self.older_than:
            return f"younger than {self.older_than:g} days"
        return None if self.confirmed is None or item.name in self.confirmed else UNCONFIRMED
