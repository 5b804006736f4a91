"""Read the record of changes with the rights of the account, and record what commands and Python change."""

import getpass
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from time import time
from typing import Final

from edgetrain import errors, limits
from edgetrain.cloud.connection import Connection
from edgetrain.common.reporter import Reporter
from edgetrain.contracts.changes import Change, ChangesDocument
from edgetrain.errors import UsageError
from edgetrain.server.state.change_entries import format_facts, new_change, record_change
from edgetrain.server.state.changes import ChangeStore

#: The codes of the errors with which a command is refused. The first class that fits counts.
REFUSALS: Final[dict[type[Exception], str]] = {
    errors.DeviceNotFound: "device_not_found",
    errors.NameTaken: "name_taken",
    errors.RolloutChanged: "rollout_changed",
    errors.ChangedMeanwhile: "changed_meanwhile",
    errors.CountsNotShared: "counts_not_shared",
    errors.RunNotFound: "run_not_found",
    errors.RunInputDiffers: "run_input_differs",
    errors.InvalidRunInput: "run_input_invalid",
    errors.PromotionFailed: "promotion_failed",
    errors.ModelNotFound: "not_a_detector",
    errors.DataInvalid: "version_damaged",
    errors.UsageError: "not_possible",
}
#: What `UsageError` itself means, for the actions that have only one such reason.
USAGE_REFUSALS: Final = {
    "RollBackModel": "nothing_to_roll_back",
    "PauseSchedule": "schedule_not_found",
    "ResumeSchedule": "schedule_not_found",
    "RunSchedule": "schedule_not_found",
}


def read_changes(store: ChangeStore, last: int | None) -> ChangesDocument:
    """Return the `last` changes, or all, newest first.

    Raises:
        UsageError: `last` is not a positive whole number.
    """
    from edgetrain.server.api.changes.describing import describe_changes  # commands that only record do not need it

    if last is not None and (type(last) is not int or last < 1):
        raise UsageError(f"last is {last!r}: expected a whole number of 1 or more, or None for all changes")
    changes = list[Change]()
    after = None
    while True:
        wanted = limits.CHANGES_PAGE if last is None else min(limits.CHANGES_PAGE, last - len(changes))
        page = describe_changes(store, store.page(wanted, after))
        changes += page.changes
        after = page.next
        if after is None or len(changes) == last:
            return ChangesDocument(changes=tuple(changes), next=after)


def name_caller(connection: Connection) -> str:
    """Return the name of the caller's IAM user, or its role and session, such as `Admin/ada@example.org`.

    An embedded cloud has one identity for everybody, so the name on this machine says more.
    """
    if connection.is_local:
        with suppress(OSError):  # a container's user may have no name
            return getpass.getuser()
    # This request needs no permission.
    arn: str = connection.client("sts").get_caller_identity()["Arn"]
    # An ARN ends with `user/NAME`, `assumed-role/ROLE/SESSION` or `root`.
    return arn.rpartition(":")[2].split("/", 1)[-1]


@contextmanager
def record_command(
    store: ChangeStore, who: str, reporter: Reporter, action: str, facts: Mapping[str, object]
) -> Iterator[None]:
    """Record the change that the block makes. If the entry cannot be written, the block does not run."""

    def find_refusal(error: Exception) -> str | None:
        if type(error) is UsageError and action in USAGE_REFUSALS:
            return USAGE_REFUSALS[action]
        return next((code for kind, code in REFUSALS.items() if isinstance(error, kind)), None)

    def report_failure() -> None:
        reporter.note("The result could not be stored in the record of changes, which shows it as not known.")

    change = new_change("command", who, action, format_facts(facts), time())
    with record_change(store, change, find_refusal=find_refusal, failed=report_failure):
        yield
