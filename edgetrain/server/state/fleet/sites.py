"""Sites in the state table: those that have joined, and their work. And the call that wakes one.

A site's *job* or *work* is what a run last asked it to do, with its ticket, deadline and outcome. There is one such row
for each site and run. A site in an AWS account is *woken* by invoking a Lambda function in that account.
"""

from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Final

from botocore.exceptions import ClientError

from edgetrain import limits
from edgetrain.aws import row_keys
from edgetrain.contracts import SiteJob, SiteRow, WakeMessage
from edgetrain.contracts.sites.answers import Obstacle
from edgetrain.errors import TransientError
from edgetrain.storage.failures import code_of, translated
from edgetrain.storage.rows import TableRows

if TYPE_CHECKING:
    from mypy_boto3_lambda import LambdaClient

#: Sends a message to the function with this ARN, and returns what prevents that, or None.
#: Without a message, it only checks that the function could be invoked. The obstacle is `gone` if the function does not
#: exist for this account, `region` if AWS rejects the account's credentials there, and `outage` if AWS does not answer.
Wake = Callable[[str, WakeMessage | None], Obstacle | None]
#: Lambda's errors -> their obstacles. A function that this account may not invoke is as useless as a deleted one. In an
#: opt-in region that the caller's account has not enabled, AWS does not know its credentials.
OBSTACLE_OF: Final[dict[str, Obstacle]] = {
    "ResourceNotFoundException": "gone",
    "AccessDeniedException": "gone",
    "UnrecognizedClientException": "region",
}


class SiteStore:
    """The rows of sites. Each method raises `TransientError` if a retry may succeed."""

    def __init__(self, rows: TableRows) -> None:
        self._rows = rows

    def site(self, name: str) -> SiteRow | None:
        """Return a site's row, also if it has left; None if it has never joined."""
        return self._rows.get(row_keys.DYNAMO_SITES, name, SiteRow)

    def find_joined(self, name: str) -> SiteRow | None:
        """Return a site's row; None if it has left, or has never joined."""
        row = self.site(name)
        return row if row is not None and row.left_at is None else None

    def named(self, names: Iterable[str]) -> list[SiteRow]:
        """Return the rows of those of these sites that have ever joined."""
        return self._rows.get_many([(row_keys.DYNAMO_SITES, name) for name in names], SiteRow)

    def sites(self) -> list[SiteRow]:
        """Return all sites, by name."""
        return list(self._rows.all(row_keys.DYNAMO_SITES, SiteRow))

    def page(self, *, limit: int, prefix: str = "", after: str | None = None) -> tuple[list[SiteRow], str | None]:
        """Return the sites whose names begin with `prefix`, by name (`TableRows.page`)."""
        return self._rows.page(row_keys.DYNAMO_SITES, SiteRow, limit=limit, prefix=prefix, after=after)

    def change_site(self, name: str, change: Callable[[SiteRow | None], SiteRow]) -> SiteRow:
        """Replace a site's row by the result of `change` (`TableRows.change`)."""
        return self._rows.change(row_keys.DYNAMO_SITES, name, SiteRow, change)

    def job(self, site: str, run_id: str) -> SiteJob | None:
        """Return a site's latest work in a run, or None."""
        return self._rows.get(row_keys.dynamo_site_work(site), run_id, SiteJob)

    def jobs_of(self, site: str) -> list[SiteJob]:
        """Return a site's latest work in each run."""
        return list(self._rows.all(row_keys.dynamo_site_work(site), SiteJob))

    def jobs_in(self, run_id: str, sites: Iterable[str]) -> list[SiteJob]:
        """Return these sites' latest work in a run."""
        return self._rows.get_many([(row_keys.dynamo_site_work(site), run_id) for site in sites], SiteJob)

    def change_job(
        self, site: str, run_id: str, change: Callable[[SiteJob | None], SiteJob], known: SiteJob | None = None
    ) -> SiteJob:
        """Replace a site's work in a run by the result of `change` (`TableRows.change`).

        `known` is the row as the caller has last read it, which saves a read.
        """
        return self._rows.change(row_keys.dynamo_site_work(site), run_id, SiteJob, change, known, _expiry)


def _expiry(job: SiteJob) -> float:
    """Return when DynamoDB may delete a job's row, in seconds since the epoch."""
    return job.deadline + limits.SITE_WORK_DAYS * 86_400


def waking(client_in: "Callable[[str], LambdaClient]") -> Wake:
    """Return a function that wakes sites by asynchronous invocations.

    `client_in` returns Lambda's client for a region.
    """

    def wake(function: str, message: WakeMessage | None) -> Obstacle | None:
        client = client_in(region_of(function))
        try:
            # This turns the errors for which a retry may succeed into `TransientError`.
            with translated("a site's function"):
                if message is None:
                    client.invoke(FunctionName=function, InvocationType="DryRun")
                else:
                    client.invoke(FunctionName=function, InvocationType="Event", Payload=message.model_dump_json())
        except TransientError:  # after boto3's retries: one site's region must not end the round of all others
            return "outage"
        except ClientError as error:
            if code_of(error) not in OBSTACLE_OF:
                raise
            return OBSTACLE_OF[code_of(error)]
        return None

    return wake


def region_of(arn: str) -> str:
    """Return the region in an ARN."""
    return arn.split(":")[3]
