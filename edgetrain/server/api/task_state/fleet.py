"""Read the devices of a task's state. A large fleet is never sampled here: its numbers are WatchFleet's summary."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from edgetrain.common.text.figures import counted
from edgetrain.contracts.devices import DeviceHealth
from edgetrain.contracts.fleet_summary import FleetSummary
from edgetrain.server.api.task_state import words
from edgetrain.server.api.task_state.facts import FleetFacts
from edgetrain.server.api.task_state.messages import FleetHealth, HealthCount, Need, NeedCode, Subject, TaskFleet
from edgetrain.server.state.fleet.task_devices import TaskDevice, TaskDevices

#: The kinds of health that need a person.
TROUBLES: Final[Mapping[FleetHealth, NeedCode]] = {
    "unhealthy": "device_unhealthy",
    "absent": "device_absent",
    "silent": "device_silent",
}
ADVICE: Final = "Check that it runs, and has a network."


def read_fleet(devices: TaskDevices, task: str, now: float) -> FleetFacts:
    """Return a task's devices. Only those of a small fleet are judged one by one."""
    summary, each = devices.examine(task, now)
    health, needs = _judge_each(each) if each else ((), tuple(_describe_groups(task, summary)))
    shown = TaskFleet(
        total=summary.total,
        suspended=summary.suspended,
        is_exact=summary.is_exact,
        versions=summary.versions,
        health=health,
        examples=summary.examples,
        counted_at=summary.made_at if summary.total and not each else None,
    )
    return FleetFacts(training=summary.training, may_train=summary.may_train, shown=shown, needs=needs)


def _judge_each(
    each: Sequence[tuple[TaskDevice, DeviceHealth | None]],
) -> tuple[tuple[HealthCount, ...], tuple[Need, ...]]:
    """Return the numbers of a small fleet's devices by version and health, and a need for each troubled one."""
    counts = Counter[tuple[int | None, FleetHealth]]()
    needs = []
    for device, assessed in sorted(each, key=lambda pair: pair[0].row.name):
        report = device.report
        health = _choose_health(device, assessed)
        counts[None if report is None else report.report.version, health] += 1
        if health in TROUBLES:
            needs.append(_describe_trouble(device, health, assessed))
    newest_first = sorted(counts, key=lambda key: (-(key[0] or 0), key[1]))
    rows = (HealthCount(version=version, health=kind, devices=counts[version, kind]) for version, kind in newest_first)
    return tuple(rows), tuple(needs)


def _choose_health(device: TaskDevice, assessed: DeviceHealth | None) -> FleetHealth:
    """Return a device's health. Its last report does not make it look well if it has missed a round since."""
    reported = None if assessed is None else assessed.health
    if reported == "unhealthy":
        return "unhealthy"
    if device.is_absent:
        return "absent"
    return "only_trains" if reported is None or reported == "revoked" else reported


def _describe_trouble(device: TaskDevice, health: FleetHealth, assessed: DeviceHealth | None) -> Need:
    subject = Subject(kind="device", name=f"Device {device.row.name}", id=device.row.device)
    code = TROUBLES[health]
    if health == "absent" or device.report is None or assessed is None:
        sentence = f"It is absent: it has missed a round, and has not returned since. {ADVICE}"
        return Need(code=code, subject=subject, sentence=sentence)
    task = device.report.report.task
    if health == "silent":
        sentence = f"It is silent: it no longer reports on {task}. {ADVICE}"
        return Need(code=code, subject=subject, sentence=sentence, since=device.report.reported_at)
    version = device.report.report.version
    runs = "none" if version is None else f"version {version}"
    parts = (f"{task}: runs {runs}, assigned {assessed.assigned_version or 'none'}", *assessed.reasons)
    return Need(code=code, subject=subject, sentence=words.end_sentence("; ".join(parts)))


def _describe_groups(task: str, summary: FleetSummary) -> Iterator[Need]:
    """Yield one need for each kind of trouble in a large fleet."""
    for health, code in TROUBLES.items():
        group = getattr(summary, health)
        if group.count:
            number = f"{'' if summary.is_exact else 'About '}{counted(group.count, 'device is', 'devices are')}"
            sentence = f"{number} {health}, such as {', '.join(group.names)}."
            yield Need(code=code, subject=words.name_devices(task), sentence=sentence)
