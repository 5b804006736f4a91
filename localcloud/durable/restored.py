"""Counts of what was restored when a cloud started on an existing data directory."""

from dataclasses import dataclass


@dataclass(frozen=True, kw_only=True)
class Restored:
    """Numbers of restored things. Of the executions, `running` are resumed.

    `failures` has a message for each missing or incomplete stack, and for a missing journal.
    """

    stacks: int = 0
    objects: int = 0
    items: int = 0
    users: int = 0
    jobs: int = 0
    executions: int = 0
    running: int = 0
    failures: tuple[str, ...] = ()

    def __str__(self) -> str:
        """Return a summary such as `8 stacks, 1 object, 3 executions (1 continues)`; empty if nothing was restored."""
        counted = [
            (name, getattr(self, name)) for name in ("stacks", "objects", "items", "users", "jobs", "executions")
        ]
        summary = ", ".join(f"{count:,} {name[:-1] if count == 1 else name}" for name, count in counted if count)
        if not self.running:
            return summary
        verb = "continues" if self.running == 1 else "continue"
        return f"{summary} ({self.running} {verb})"
