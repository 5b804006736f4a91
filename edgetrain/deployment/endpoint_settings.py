"""The defaults of the endpoints' settings, on which the synthesis, the doctor and `edgetrain deploy` have to agree.

A task either has its own SageMaker endpoint, or is served by the shared one. All serverless endpoints of an account
divide one quota of concurrent requests, which is small in a new account. An endpoint's part of it is its *share*.
"""

from typing import Final, NamedTuple

from edgetrain import limits
from edgetrain.contracts.detectors import PRETRAINED_TASK

#: The tasks that have their own endpoint with `endpoints=yes`. The pretrained task has a model from the beginning, and
#: the endpoint of "detection" waits until one is trained.
OWN_ENDPOINT_TASKS: Final = (PRETRAINED_TASK, "detection")
#: The default concurrency of the shared endpoint and of a task's own. It does not follow the number of tasks,
#: because an update would then raise some endpoints while those that it removes still exist (docs/adr/0011).
SHARED_CONCURRENCY: Final = 4
OWN_CONCURRENCY: Final = 2
#: How many tasks' endpoints fit into a new account's quota with these defaults.
MAX_TASKS_AT_DEFAULTS: Final = (limits.SERVERLESS_NEW_ACCOUNT_CONCURRENCY - SHARED_CONCURRENCY) // OWN_CONCURRENCY


class Shares(NamedTuple):
    """The concurrency of the shared endpoint, and of each task's own."""

    shared: int
    own: int


def list_served_tasks(serve: str | None, endpoints: str | None) -> tuple[str, ...]:
    """Return the tasks with an endpoint of their own under the settings `serve` and `endpoints`.

    Their names are not checked.
    """
    if serve:
        # `serve` is a list of tasks with commas, and has precedence. `dict.fromkeys` drops repeats and keeps the order.
        return tuple(dict.fromkeys(part.strip() for part in serve.split(",") if part.strip()))
    return OWN_ENDPOINT_TASKS if endpoints == "yes" else ()


def choose_shares(tasks: int) -> Shares:
    """Return the default concurrency for this number of tasks with their own endpoint.

    Endpoints on instances count, too: while one replaces a serverless endpoint, both exist.
    """
    if tasks <= MAX_TASKS_AT_DEFAULTS:
        return Shares(SHARED_CONCURRENCY, OWN_CONCURRENCY)
    # The additional endpoint is the shared one.
    each = max(limits.SERVERLESS_NEW_ACCOUNT_CONCURRENCY // (tasks + 1), 1)
    return Shares(each, each)


def is_shared_updated_first(tasks: int) -> bool:
    """Return whether the endpoints of this number of tasks wait for the shared one, which has to make room for them.

    Otherwise it waits for them, because they may hold the whole quota until their shares are lowered.
    """
    return tasks > MAX_TASKS_AT_DEFAULTS
