"""The event bus: matches events with rules, starts their targets, and creates the events of schedules.

This is the core of the embedded EventBridge. A *rule* has a pattern that selects events, or a *schedule* such as
`rate(1 minute)`, and *targets*, such as functions, that get the event. `api.py` calls `send` for PutEvents, and
`cloud.py` for the status changes of executions. A thread calls `look` each second for the schedules. `ScheduleKeeper`
knows when each schedule was created, from which a rate counts.
"""

import logging
import threading
import uuid
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from typing import Any, Final, Protocol

from localcloud.events.keeping import ScheduleKeeper
from localcloud.events.rules import DEFAULT_BUS, Rule, enabled_rules
from localcloud.place import ACCOUNT, REGION

logger = logging.getLogger(__name__)

#: Number of targets that can be started at once. Starting does not wait for the target's work.
WORKERS: Final = 4
#: The time between two checks of the schedules.
LOOK_SECONDS: Final = 1.0
#: Schedules have a resolution of one minute. A time that was due longer ago, for example while the machine was
#: suspended, is skipped.
PRECISION: Final = timedelta(minutes=1)
#: The source and the detail type of a schedule's event.
SCHEDULED: Final = ("aws.events", "Scheduled Event")


class Targets(Protocol):
    """Passes an event to one of a rule's targets. `Deliveries` implements it."""

    def deliver(self, rule_arn: str, target: Mapping[str, Any], event: Mapping[str, Any]) -> None: ...


class Events:
    """Accepts events from clients and, once started, from schedules. Thread-safe."""

    def __init__(
        self, targets: Targets, schedules: ScheduleKeeper, clock: Callable[[], datetime] = lambda: datetime.now(UTC)
    ) -> None:
        self._targets = targets
        self._schedules = schedules
        self._clock = clock
        # The time of the last check of the schedules.
        self._looked = clock()
        self._threads = ThreadPoolExecutor(WORKERS, thread_name_prefix="events")
        self._closed = threading.Event()
        self._watch = threading.Thread(target=self._run, name="schedules", daemon=True)

    def send(
        self,
        source: str,
        detail_type: str,
        detail: Mapping[str, Any],
        *,
        resources: Sequence[str] = (),
        at: datetime | None = None,
        bus: str = DEFAULT_BUS,
    ) -> str:
        """Accept an event and return its id.

        Targets are started afterwards. `at` is the event's time (default: now).
        """
        event = self._event(source, detail_type, detail, resources, at or self._clock())
        self._later(self._match, bus, event)
        return str(event["id"])

    def start(self) -> None:
        """Enable schedules."""
        self._looked = self._clock()
        self._watch.start()

    def look(self) -> None:
        """Start the targets of schedules that have become due since the last call."""
        now = self._clock()
        since = max(self._looked, self._clock() - PRECISION)
        self._looked = now
        for rule in enabled_rules(DEFAULT_BUS):
            due = None if rule.schedule is None else rule.schedule.latest(now, self._schedules.since(rule.arn))
            # `latest` returns the same time for a whole minute. Only the first look after that time starts the targets.
            if due is not None and due > since:
                self._later(self._start, rule, self._event(*SCHEDULED, {}, [rule.arn], due))

    def close(self) -> None:
        """Accept no more events, and wait for the targets that are being started."""
        self._closed.set()
        if self._watch.is_alive():
            self._watch.join()
        self._threads.shutdown(wait=True, cancel_futures=True)

    def _run(self) -> None:
        """Check the schedules until the bus is closed. This is the body of the thread `_watch`."""
        while not self._closed.wait(LOOK_SECONDS):
            try:
                self.look()
            except Exception:  # one failure must not stop the other schedules
                logger.exception("the schedules cannot be looked at")

    def _event(
        self, source: str, detail_type: str, detail: Mapping[str, Any], resources: Sequence[str], at: datetime
    ) -> dict[str, Any]:
        """Return a new event in EventBridge's format."""
        return {
            "version": "0",
            "id": str(uuid.uuid4()),
            "detail-type": detail_type,
            "source": source,
            "account": ACCOUNT,
            "time": f"{at.astimezone(UTC):%Y-%m-%dT%H:%M:%SZ}",
            "region": REGION,
            "resources": list(resources),
            "detail": detail,
        }

    def _later(self, work: Callable[..., None], *arguments: Any) -> None:
        """Run a task in a background thread. After `close`, it is dropped."""
        if not self._closed.is_set():
            with suppress(RuntimeError):  # closed between these two lines
                self._threads.submit(self._logged, work, *arguments)

    def _logged(self, work: Callable[..., None], *arguments: Any) -> None:
        """Run a task, and log its error, which the thread pool would keep in a future that nothing reads."""
        try:
            work(*arguments)
        except Exception:
            logger.exception("an event is lost")

    def _match(self, bus: str, event: dict[str, Any]) -> None:
        """Start the targets of each of the bus's rules whose pattern matches the event."""
        for rule in enabled_rules(bus):
            if rule.pattern is not None and rule.pattern.matches(event):
                self._start(rule, event)

    def _start(self, rule: Rule, event: dict[str, Any]) -> None:
        for target in rule.targets:
            self._targets.deliver(rule.arn, target, event)
