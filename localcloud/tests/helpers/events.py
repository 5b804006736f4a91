"""EventBridge and CloudFormation without sockets. Targets record their events, and tests set the clock."""

import json
from collections.abc import Mapping
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any

from localcloud.cloudformation import CloudFormationApi, Incarnations, StackKeeper
from localcloud.durable import Store
from localcloud.events import Events, EventsApi, ScheduleKeeper
from localcloud.front import Front
from localcloud.loopback import Loopback
from localcloud.moto_app import MotoApplication
from localcloud.public_hosts import PublicHosts
from localcloud.tests.helpers.fakes.services import NotKept

MACHINE = "arn:aws:states:us-east-1:123456789012:stateMachine:m"
FUNCTION = "arn:aws:lambda:us-east-1:123456789012:function:f"
ROLE = "arn:aws:iam::123456789012:role/r"
TARGET = {"Id": "machine", "Arn": MACHINE, "RoleArn": ROLE}


class Notes:
    """Records started targets: the rule's name, the target's id, the event."""

    def __init__(self) -> None:
        self.started: list[tuple[str, str, dict[str, Any]]] = []

    def deliver(self, rule_arn: str, target: Mapping[str, Any], event: Mapping[str, Any]) -> None:
        self.started.append((rule_arn.rpartition("/")[2], target["Id"], dict(event)))


class Cloud:
    """One process of a cloud on a data directory."""

    def __init__(self, data_dir: Path, now: datetime) -> None:
        moto = MotoApplication()
        front = Front(moto, b"{}")
        clients = Loopback(front)
        self.now = now
        self.notes = Notes()
        store = Store(data_dir)
        schedules = ScheduleKeeper(store, lambda: self.now)
        self.events = Events(self.notes, schedules, lambda: self.now)
        front.serve("events", EventsApi(moto, self.events, schedules))
        incarnations = Incarnations(data_dir / "incarnations.json")
        localise = PublicHosts(endpoint="http://127.0.0.1:4566", web="http://127.0.0.1:4567").localise
        keeper = StackKeeper(store, (), NotKept())
        front.serve("cloudformation", CloudFormationApi(clients, incarnations, lambda *_: b"", localise, keeper=keeper))
        self.client = clients.client("events")
        self.formation = clients.client("cloudformation")

    def later(self, **time: float) -> None:
        """Advance the clock, and check the schedules."""
        self.now += timedelta(**time)
        self.events.look()

    def started(self) -> list[tuple[str, str, dict[str, Any]]]:
        """Return all started targets. No events are accepted after this."""
        self.events._threads.shutdown(wait=True)
        return self.notes.started

    def rule(self, name: str, *targets: dict[str, Any], **settings: Any) -> str:
        """Create a rule, and return its ARN."""
        if "EventPattern" in settings:
            settings["EventPattern"] = json.dumps(settings["EventPattern"])
        arn: str = self.client.put_rule(Name=name, **settings)["RuleArn"]
        bus = {"EventBusName": settings["EventBusName"]} if "EventBusName" in settings else {}
        self.client.put_targets(Rule=name, Targets=list(targets) or [TARGET], **bus)
        return arn
