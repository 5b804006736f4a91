"""The documents that the commands for sites print with `--json`.

A *site* is a data owner that trains in its own AWS account or on its own server. The *operator* runs the deployment and
the commands `sites ...`, and the site's owner runs `site ...`. The owner's *policy* says which programs may run on the
data, and what may *leave* the site, which means to be sent to the operator. The site's *audit log* records all of that.
A *trainer* is a task's own Python training code, which a site runs in place of a compiled program.
"""

from typing import Literal

from pydantic import Field

from edgetrain.contracts import AuditRecord, Contract, Description, Invitation, SiteColumns, SiteComparison, SiteRow
from edgetrain.contracts.base import Document, optional


class SitesDocument(Document):
    """`sites list --json`: all sites that have joined, also those that have left."""

    sites: tuple[SiteRow, ...]


class CheckedTask(Document):
    """A site's data for one task, and what would leave."""

    task: str
    program: str | None = Field(default=None, description="The hash of the program that the data were read for.")
    # Where the policy says that the task's files are: an S3 URL or a folder. It is empty if the policy names no place.
    data: str
    examples: int | None = Field(description="Number of training examples; null if they were not read.")
    # The number of test examples, or None if they were not read.
    test_examples: int | None
    people: int | None = optional("With `person_column`: the people whose examples are for training.")
    # The same for the test set. `optional` leaves a field out of the JSON if it is None.
    test_people: int | None = optional()
    columns: SiteColumns | None = Field(description="What it would say about its tables; null if it would refuse.")
    leaves: tuple[str, ...] = Field(description="Sentences about what the policy lets leave.")
    exposure: tuple[str, ...] = Field(
        default=(), description="Sentences about what the operator can learn from it, by its noise and its masks."
    )
    notes: tuple[str, ...] = Field(
        description="Sentences about rows and files that are left out, and about the policy."
    )


class SiteCheckDocument(Document):
    """`site check --json`."""

    site: str
    tasks: tuple[CheckedTask, ...]
    cores: int | None = Field(
        default=None, description="The most cores that its work uses; null for all of a job's instance."
    )


class Approval(Document):
    """A program that may run."""

    task: str
    # The program's hash.
    program: str
    by: Literal["policy", "approve"] = Field(description="What allows it: the policy's `programs`, or `site approve`.")


class SiteApprovalsDocument(Document):
    """`site approvals --json`."""

    site: str
    approvals: tuple[Approval, ...]


class LogEntry(Document):
    """A record of the audit log, with the notes that only the owner can read."""

    record: AuditRecord
    notes: tuple[str, ...]
    # Set if the site has compared the run's model with one that it trained on its own data only.
    comparison: SiteComparison | None


class SiteLogDocument(Document):
    """`site log --json`."""

    site: str
    # Whether the owner has paused the site, which then refuses all work.
    is_paused: bool
    example_epsilon: float | None = Field(
        description=(
            "What all updates by DP-SGD and all metrics with noise reveal about one example; null if there was none."
        )
    )
    has_noisy_metrics: bool = Field(default=False, description="Whether the policy shares metrics with noise.")
    has_trainers: bool = Field(
        default=False, description="Whether the policy allows trainers, whose DP-SGD is as their code declares it."
    )
    epsilon: float | None = Field(
        description="What the updates within `max_epsilon` reveal about the site; null if there was none."
    )
    # The policy's delta of differential privacy, for which both epsilons are computed.
    delta: float
    entries: tuple[LogEntry, ...] = Field(description="Oldest first.")

    @property
    def comparison(self) -> SiteComparison | None:
        """The newest comparison of a run's model with one that was trained on the site's data alone."""
        return next((entry.comparison for entry in reversed(self.entries) if entry.comparison is not None), None)


class DemoSite(Document):
    """A site of the demonstration, with its accuracy on its own test set."""

    # The site's made-up AWS account. In the demonstration, each example is a patient.
    account: str
    examples: int
    test_examples: int
    alone: float = Field(description="Of a model that was trained on its data alone.")
    together: float = Field(description="Of the run's model.")
    epsilon_spent: float = Field(description="Of its privacy budget for each patient.")


class SitesDemoDocument(Document):
    """`edgetrain demo sites --json`."""

    # The status of the demonstration's run.
    status: str
    rounds: int
    sites: dict[str, DemoSite]
    metrics: dict[str, float] = Field(description="Of the last model, on all sites' test sets together.")
    metrics_deviation: float | None = Field(description="The standard deviation of their noise.")
    denied: dict[str, str] = Field(description="What the operator has tried, and the error that it got.")


#: The name of a JSON schema's file -> its document. `edgetrain.documents.schemas` includes these among all schemas.
SITE_DOCUMENTS: dict[str, type[Contract]] = {
    "invitation": Invitation,
    "sites": SitesDocument,
    "sites_description": Description,
    "site_check": SiteCheckDocument,
    "site_approvals": SiteApprovalsDocument,
    "site_log": SiteLogDocument,
    "sites_demo": SitesDemoDocument,
}
