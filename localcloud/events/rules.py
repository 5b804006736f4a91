"""Read the EventBridge rules that moto, the library that imitates AWS, stores, and validate their targets."""

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any, Final

from localcloud.events.inputs import SETTINGS, input_problem
from localcloud.events.patterns import Pattern, read_pattern
from localcloud.events.schedules import Schedule, read_schedule
from localcloud.place import ACCOUNT, REGION

DEFAULT_BUS: Final = "default"
ENABLED: Final = "ENABLED"
MACHINE: Final = re.compile(r"arn:[^:]+:states:[^:]*:[^:]*:stateMachine:[^:]+")
FUNCTION: Final = re.compile(r"arn:[^:]+:lambda:[^:]*:[^:]*:function:[^:]+(:[^:]+)?")
#: Accepted settings of a target. `SETTINGS` are those that define its input. RetryPolicy has no effect, because a
#: failed delivery would fail again.
KNOWN: Final = frozenset({"Id", "Arn", "RoleArn", "RetryPolicy", *SETTINGS})


@dataclass(frozen=True, kw_only=True)
class Rule:
    """An enabled rule: its pattern, its schedule and its targets."""

    arn: str
    pattern: Pattern | None
    schedule: Schedule | None
    targets: tuple[Mapping[str, Any], ...]


def find_bus(name: str) -> Any:
    """Return moto's record of an event bus by name or ARN, or None."""
    # This import loads moto's EventBridge, which is slow, so it waits until the first use.
    from localcloud.moto_internals import events_backends

    return events_backends[ACCOUNT][REGION].event_buses.get(name.rpartition("/")[2] or DEFAULT_BUS)


def enabled_rules(bus: str) -> Iterator[Rule]:
    """List the enabled rules of an event bus."""
    event_bus = find_bus(bus)
    if event_bus is None:
        return
    # The rules are copied, because another thread may change them during the loop.
    for rule in list(event_bus.rules.values()):
        if rule.state == ENABLED:
            # `dump` returns the pattern as the JSON text that was put, or nothing if the rule has only a schedule.
            pattern = rule.event_pattern.dump()
            schedule = rule.scheduled_expression
            yield Rule(
                arn=rule.arn,
                pattern=read_pattern(pattern) if pattern else None,
                schedule=read_schedule(schedule) if schedule else None,
                targets=tuple(rule.targets),
            )


def target_problem(target: Mapping[str, Any]) -> str | None:
    """Return the reason why a target of PutTargets is rejected, or None."""
    arn = str(target.get("Arn", ""))
    if unknown := sorted(target.keys() - KNOWN):
        return f"{unknown[0]} of target {target.get('Id')} is not supported by the embedded cloud"
    if MACHINE.fullmatch(arn):
        if not target.get("RoleArn"):
            return f"RoleArn is required for target {arn}."
    elif not FUNCTION.fullmatch(arn):
        return (
            f"target {arn} is not supported: "
            "the embedded cloud's rules can only start state machines and Lambda functions"
        )
    elif target.get("RoleArn"):
        return f"RoleArn is not supported for target {arn}."
    problem = input_problem(target)
    return None if problem is None else f"target {arn}: {problem}"
