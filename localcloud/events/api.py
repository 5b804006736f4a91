"""EventBridge's API. moto stores the rules, and rules that this cloud could not execute are rejected.

PutEvents and TestEventPattern never reach moto. The former passes events to this cloud's own bus, `Events`, which
matches them with the rules and starts their targets.
"""

import json
from collections.abc import Callable, Mapping
from datetime import UTC, datetime
from typing import Any, Final

from localcloud import limits
from localcloud.events.bus import Events
from localcloud.events.keeping import ScheduleKeeper
from localcloud.events.patterns import Pattern, PatternInvalid, read_pattern
from localcloud.events.rules import DEFAULT_BUS, find_bus, target_problem
from localcloud.events.schedules import ScheduleInvalid, read_schedule
from localcloud.iam.needs import arn_of
from localcloud.iam.operations import json_of
from localcloud.json_api import Refused, json_reply
from localcloud.wsgi import Application, Reply, Request, call

TARGET: Final = "AWSEvents."
STATES: Final = ("ENABLED", "DISABLED")
INVALID: Final = "ValidationException"
#: Words in the names of unsupported operations -> the missing feature, as the error message names it.
NOT_HERE: Final = {
    "Archive": "archives of events",
    "Replay": "archives of events",
    "Connection": "API destinations",
    "ApiDestination": "API destinations",
    "Partner": "events of partners",
    "EventSource": "events of partners",
    "Endpoint": "global endpoints",
}


class EventsApi:
    """Answers requests to EventBridge."""

    def __init__(self, moto: Application, events: Events, schedules: ScheduleKeeper) -> None:
        self._moto = moto
        self._events = events
        self._schedules = schedules
        self._own_operations: dict[str, Callable[[Mapping[str, Any]], dict[str, Any]]] = {
            "PutEvents": self._put_events,
            "TestEventPattern": _test_pattern,
        }
        self._checks: dict[str, Callable[[Mapping[str, Any]], None]] = {
            "PutRule": _check_rule,
            "PutTargets": _check_targets,
        }

    def answer(self, request: Request) -> Reply:
        """Refuse a request, answer it here, or check it and pass it to moto."""
        operation = request.header("x-amz-target").removeprefix(TARGET)
        parameters = json_of(request)
        try:
            if feature := next((NOT_HERE[word] for word in NOT_HERE if word in operation), None):
                raise Refused(INVALID, f"{operation} is not supported: the embedded cloud has no {feature}")
            if operation in self._own_operations:
                return json_reply(self._own_operations[operation](parameters))
            if operation in self._checks:
                self._checks[operation](parameters)
        except Refused as refused:
            return refused.reply()
        reply = call(self._moto, request.environ)
        if reply.succeeded:
            self._keep(operation, parameters, reply)
        return reply

    def _keep(self, operation: str, parameters: Mapping[str, Any], reply: Reply) -> None:
        """Save when a schedule was created, because its intervals begin then."""
        if operation == "PutRule":
            # `call` has read the body into a list, so it can still be sent. An empty expression removes a saved
            # schedule.
            arn = json.loads(b"".join(reply.body))["RuleArn"]
            self._schedules.keep(arn, parameters.get("ScheduleExpression") or "")
        elif operation == "DeleteRule":
            bus = find_bus(parameters.get("EventBusName") or DEFAULT_BUS)
            if bus is not None and bus.name == DEFAULT_BUS:  # other buses have no schedules
                self._schedules.drop(arn_of("events", f"rule/{parameters['Name']}"))

    def _put_events(self, parameters: Mapping[str, Any]) -> dict[str, Any]:
        entries = _objects(parameters, "Entries")
        if not 1 <= len(entries) <= limits.EVENTS_AT_ONCE:
            raise Refused(INVALID, f"Entries has {len(entries)} events: expected 1 to {limits.EVENTS_AT_ONCE}")
        if sum(map(_size, entries)) > limits.EVENTS_BYTES:
            raise Refused(INVALID, "Total size of the entries in the request is over the limit.")
        answers = [self._put_event(entry) for entry in entries]
        return {"FailedEntryCount": sum("ErrorCode" in answer for answer in answers), "Entries": answers}

    def _put_event(self, entry: Mapping[str, Any]) -> dict[str, Any]:
        """Accept an event, or return an error for it."""
        for name in ("Source", "DetailType", "Detail"):
            if not entry.get(name):
                return _failed(
                    "InvalidArgument", f"Parameter {name} is not valid. Reason: {name} is a required argument."
                )
        # As on AWS, only services may send events with such a source.
        if entry["Source"].startswith("aws."):
            return _failed("NotAuthorizedForSourceException", "Not authorized for the source.")
        try:
            detail = json.loads(entry["Detail"])
        except ValueError:
            detail = None
        if not isinstance(detail, dict):
            return _failed("MalformedDetail", "Detail is malformed.")
        bus = entry.get("EventBusName") or DEFAULT_BUS
        at = entry.get("Time")
        if find_bus(bus) is None:
            raise Refused("ResourceNotFoundException", f"Event bus {bus} does not exist.")
        event_id = self._events.send(
            entry["Source"],
            entry["DetailType"],
            detail,
            resources=entry.get("Resources") or [],
            at=None if at is None else datetime.fromtimestamp(float(at), UTC),
            bus=bus,
        )
        return {"EventId": event_id}


def _check_rule(parameters: Mapping[str, Any]) -> None:
    """Validate a rule. Raises `Refused`."""
    state = parameters.get("State") or STATES[0]
    if state not in STATES:
        raise Refused(INVALID, f"State is {state}: the embedded cloud only supports {' and '.join(STATES)}")
    if parameters.get("EventPattern"):
        _pattern(parameters["EventPattern"])
    if parameters.get("ScheduleExpression"):
        try:
            read_schedule(parameters["ScheduleExpression"])
        except ScheduleInvalid as error:
            raise Refused(INVALID, f"Parameter ScheduleExpression is not valid. Reason: {error}") from error


def _check_targets(parameters: Mapping[str, Any]) -> None:
    """Validate the targets of a rule. Raises `Refused`."""
    for target in _objects(parameters, "Targets"):
        if problem := target_problem(target):
            raise Refused(INVALID, problem)


def _test_pattern(parameters: Mapping[str, Any]) -> dict[str, Any]:
    pattern = _pattern(parameters.get("EventPattern") or "")
    try:
        event = json.loads(parameters.get("Event") or "")
    except ValueError as error:
        raise Refused(INVALID, "Parameter Event is not valid.") from error
    return {"Result": pattern.matches(event)}


def _objects(parameters: Mapping[str, Any], name: str) -> list[Mapping[str, Any]]:
    """Return a list of objects from a request. Raises `Refused`."""
    listed = parameters.get(name) or []
    if not isinstance(listed, list) or not all(isinstance(entry, Mapping) for entry in listed):
        raise Refused("SerializationException", f"{name} is not a list of objects")
    return listed


def _pattern(text: str) -> Pattern:
    try:
        return read_pattern(text)
    except PatternInvalid as error:
        raise Refused("InvalidEventPatternException", f"Event pattern is not valid. Reason: {error}") from error


def _size(entry: Mapping[str, Any]) -> int:
    """Return the size of an event as EventBridge counts it: 14 bytes for a time, plus the texts."""
    texts = [entry.get(name) or "" for name in ("Source", "DetailType", "Detail")] + list(entry.get("Resources") or [])
    return (14 if entry.get("Time") else 0) + sum(len(text.encode()) for text in texts)


def _failed(code: str, message: str) -> dict[str, Any]:
    return {"ErrorCode": code, "ErrorMessage": message}
