"""Counts of what was restored when a cloud started on an existing data directory.

`cloud.py` fills them in two steps: first the data, and then the stacks and the executions. Their text is the summary
that the user sees after a restart.
"""

from dataclasses import dataclass


@dataclass(frozen=True, kw_only=True)
class Restored:
    """The numbers of restored things.

    Attributes:
        stacks: CloudFormation's stacks.
        objects: S3's objects.
        items: DynamoDB's items.
        users: The users in Cognito's pools.
        jobs: SageMaker's training jobs.
        executions: The executions of Step Functions, including those that have ended.
        running: Those of the executions that had not ended, and are resumed.
        failures: A message for each stack that is missing or incomplete, and one if the file with the executions (their
            *journal*) is missing.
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
        # The fields' names are the nouns, and lose their s for a count of 1.
        summary = ", ".join(f"{count:,} {name[:-1] if count == 1 else name}" for name, count in counted if count)
        if not self.running:
            return summary
        verb = "continues" if self.running == 1 else "continue"
        return f"{summary} ({self.running} {verb})"
