"""Ticks: functions that a rule calls each minute, and that keep all their state in the state table (ADR 86)."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Final

from aws_cdk import Duration
from aws_cdk import aws_events as events
from aws_cdk import aws_events_targets as targets
from aws_cdk import aws_iam as iam
from constructs import Construct

from edgetrain import limits
from edgetrain.aws.grants import Access
from edgetrain.aws.layer_names import Extra
from edgetrain.deployment.constructs.layers import Layers
from edgetrain.deployment.constructs.least_privilege_function import LeastPrivilegeFunction
from edgetrain.deployment.constructs.outputs import add_outputs
from edgetrain.deployment.constructs.storage import Storage
from edgetrain.deployment.targets import Target

#: A call neither runs nor waits for longer than until the next one, and is not retried, so calls cannot pile up.
INTERVAL: Final = Duration.seconds(limits.TICK_SECONDS)


def create_tick(
    scope: Construct,
    name: str,
    *,
    access: Access,
    environment: Mapping[str, str],
    grants: Sequence[iam.PolicyStatement] = (),
    extras: Sequence[Extra] = (),
    storage: Storage,
    target: Target,
    layers: Layers,
    lambdas: Path,
    output: str | None = None,
) -> LeastPrivilegeFunction:
    """Create a function, the rule that calls it each minute with `{}`, and a stack output with the function's name.

    Args:
        scope: The stack.
        name: The function's name, which determines the handler's folder.
        access: What it may do in `storage`.
        environment: Its environment variables.
        grants: IAM statements in addition to those for `access`.
        extras: The optional layers that it needs.
        storage: The buckets and the state table.
        target: The Python runtime and the processor architecture.
        layers: The stack's layers.
        lambdas: The folder that contains the groups of handlers.
        output: Replaces `name` in the output `<name>Function`, if two stacks have a tick of the same name.
    """
    tick = LeastPrivilegeFunction(
        scope,
        f"{name}Function",
        kind="tick",
        name=name,
        target=target,
        layers=layers.select_layers(*extras),
        access=access,
        grants=grants,
        storage=storage,
        environment=environment,
        memory_mb=limits.TICK_MEMORY_MB,
        timeout=INTERVAL,
        lambdas=lambdas,
        # A tick mostly finds nothing to do, and a trace in X-Ray would cost more than such a call.
        is_traced=False,
        waits_for_migration=True,
    )
    # Lambda and EventBridge each have their own queue and retries, so both are limited.
    tick.function.configure_async_invoke(retry_attempts=0, max_event_age=INTERVAL)
    call = targets.LambdaFunction(
        tick.function, event=events.RuleTargetInput.from_object({}), retry_attempts=0, max_event_age=INTERVAL
    )
    events.Rule(scope, f"{name}Tick", schedule=events.Schedule.rate(INTERVAL), targets=[call])
    add_outputs(scope, {f"{output or name}Function": tick.function.function_name})
    return tick
