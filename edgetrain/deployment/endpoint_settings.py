"""The defaults of the endpoints' settings, on which the synthesis, the doctor and `edgetrain deploy` have to agree."""

from typing import Final

from edgetrain import limits
from edgetrain.contracts.detectors import PRETRAINED_TASK

#: The first has a model from the beginning; the other's endpoint waits until a model is trained.
DEFAULT_TASKS: Final = (PRETRAINED_TASK, "detection")


def list_served_tasks(serve: str | None, endpoints: str | None) -> tuple[str, ...]:
    """Return the tasks with an endpoint of their own under the settings `serve` and `endpoints`. Their names are not checked."""
    if serve:
        return tuple(dict.fromkeys(part.strip() for part in serve.split(",") if part.strip()))
    return () if endpoints == "shared" else DEFAULT_TASKS


def divide_concurrency(endpoints: int) -> int:
    """Return each endpoint's part of a new account's quota. A single one leaves half of it free, for its update or a second one."""
    return max(limits.SERVERLESS_NEW_ACCOUNT_CONCURRENCY // max(endpoints, 2), 1)
