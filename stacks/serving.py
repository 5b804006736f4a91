"""Read the settings of the SageMaker endpoints from the CDK's context.

A task either has its *own* endpoint, or is served by the *shared* one. `stacks/application.py` calls
`read_serving_settings`, and `stacks/inference.py` creates the endpoints from the result.

-c serve=pumps,fans               the tasks with their own endpoint, comma separated; by default none
-c instance_type=ml.c5.large      their endpoints run on instances, billed by time;
                                  by default serverless, billed by request
-c shared_instance_type=...       the same for the shared endpoint
-c serverless_memory=3072         the memory of each serverless container, in MB
-c serverless_concurrency=3       concurrent requests to each endpoint
-c endpoints=yes                  `objects` and `detection` have their own, unless `serve` names tasks
-c endpoints=no                   none at all, for an account without their quota
-c image_uri=...                  a ready container image, so that none is built (does not need Docker)

All settings are checked during the synthesis.
"""

import re
from dataclasses import dataclass
from typing import Any, Final

from aws_cdk import App

from edgetrain import limits
from edgetrain.deployment.constructs.container_image import IMAGE_URI
from edgetrain.deployment.constructs.served_endpoint import DEFAULT_MEMORY_MB, Capacity
from edgetrain.deployment.endpoint_settings import choose_shares, list_served_tasks
from edgetrain.errors import UsageError
from edgetrain.ids import ID_PATTERN
from stacks.settings import read_matching_setting

INSTANCE_TYPE: Final = re.compile(r"ml\.[a-z][a-z0-9-]*\.(?:nano|micro|small|medium|large|\d*xlarge)")


@dataclass(frozen=True, kw_only=True)
class Serving:
    """The endpoints' settings.

    Attributes:
        tasks: The tasks that have their own endpoint.
        own: The resources of each of those endpoints.
        shared: The resources of the shared endpoint, which serves all other tasks.
        image_uri: The containers' image, or None if it is to be built.
        is_deployed: False with `-c endpoints=no`. No endpoint is then created, whatever the other fields say.
    """

    tasks: tuple[str, ...]
    own: Capacity
    shared: Capacity
    image_uri: str | None = None
    is_deployed: bool = True


def read_serving_settings(app: App) -> Serving:
    """Read the endpoints' settings from the context.

    Raises:
        UsageError: a value is invalid; the message names it and what is expected.
    """

    def read_setting(name: str, default: Any = None) -> Any:
        """Return a value of the context. An empty one counts as not set."""
        value = app.node.try_get_context(name)
        return default if value in (None, "") else value

    def read_capacity(name: str, share: int) -> Capacity:
        # `name` is the setting with the instance type, and `share` the default concurrency of a serverless endpoint.
        return Capacity(
            memory_mb=_parse_memory(read_setting("serverless_memory", DEFAULT_MEMORY_MB)),
            max_concurrency=_parse_concurrency("serverless_concurrency", read_setting("serverless_concurrency", share)),
            instance_type=read_matching_setting(app.node, name, INSTANCE_TYPE, "one like ml.c5.large"),
        )

    endpoints = read_matching_setting(app.node, "endpoints", re.compile("yes|shared|no"), "yes, shared or no")
    tasks = _parse_tasks(str(read_setting("serve", "")), endpoints)
    if not tasks and read_setting("instance_type"):
        raise UsageError(
            "instance_type has no effect, because no task has its own endpoint: "
            "expected shared_instance_type, or also endpoints=yes"
        )
    # The account's quota of serverless concurrency is divided among the endpoints, which gives the defaults.
    shares = choose_shares(len(tasks))
    return Serving(
        tasks=tasks,
        is_deployed=endpoints != "no",
        own=read_capacity("instance_type", shares.own),
        shared=read_capacity("shared_instance_type", shares.shared),
        image_uri=read_matching_setting(
            app.node, "image_uri", IMAGE_URI, "ACCOUNT.dkr.ecr.REGION.amazonaws.com/REPOSITORY:TAG"
        ),
    )


def _parse_tasks(serve: str, endpoints: str | None) -> tuple[str, ...]:
    """Return the tasks with an endpoint of their own.

    Raise `UsageError` if `serve` is set, and has no name or an invalid one.
    """
    named = list_served_tasks(serve, endpoints)
    if (serve and not named) or not all(re.fullmatch(ID_PATTERN, task) for task in named):
        raise UsageError(f"serve is {serve!r}: expected the names of one or more tasks, comma separated")
    return named


def _parse_memory(value: Any) -> int:
    """Return the setting `serverless_memory` in MB, or raise `UsageError` if SageMaker does not offer that size."""
    if str(value) not in map(str, limits.SERVERLESS_MEMORY_MB):
        raise UsageError(
            f"serverless_memory is {value!r}: expected one of {', '.join(map(str, limits.SERVERLESS_MEMORY_MB))} (MB)"
        )
    return int(value)


def _parse_concurrency(name: str, value: Any) -> int:
    """Return the setting `name` as a serverless endpoint's concurrency, or raise `UsageError` if it is invalid."""
    if not re.fullmatch(r"\d{1,6}", str(value)) or not 1 <= int(value) <= limits.SERVERLESS_CONCURRENCY:
        raise UsageError(f"{name} is {value!r}: expected a whole number from 1 to {limits.SERVERLESS_CONCURRENCY}")
    return int(value)
