"""Services without saved state, so that stacks create all of their resources again."""

from contextlib import AbstractContextManager, nullcontext


class NotKept:
    """Replaces `MotoKeeper`."""

    restored: frozenset[str] = frozenset()

    def find_record(self, kind: str, physical_id: str) -> None:
        """Return None, because nothing is restored."""

    def begin_deployment(self) -> None:
        """Do nothing, because nothing is saved."""

    def end_deployment(self) -> AbstractContextManager[None]:
        return nullcontext()
