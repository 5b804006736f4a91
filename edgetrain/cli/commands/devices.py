"""`edgetrain devices`: the operator's commands for the fleet. They need permissions in the AWS account.

The commands that run on a device itself are `edgetrain device`, in `device.py`.

Each command calls a method of `Deployment.devices` in the Python API, and prints the result. `edgetrain.cli.groups`
fills the parameters `deployment` (from `--cloud`, `--stack` and `--data-dir`) and `as_json` (from `--json`). A
command's docstring is its help text. `console.result` prints to standard output and `console.note` to standard error,
and `console.emit` prints the JSON document.

A device *enrols* with a code from the operator. A *fleet*, as in `--fleet`, is the group of devices that have enrolled
under one name with `--count`. A device's *report* on a task says which version it runs, and the task's roll-out decides
which version is *assigned* to it.
"""

import shlex
from typing import TYPE_CHECKING, Annotated

import typer

from edgetrain.cli import console
from edgetrain.cli.commands.rollout import print_progress
from edgetrain.cli.groups import new_group
from edgetrain.common.text.printable import printable

if TYPE_CHECKING:
    from edgetrain.sdk.deployment import Deployment

group = new_group("Manage devices that run and train models: enrol, list, rename and revoke them.")

DeviceArgument = Annotated[str, typer.Argument(metavar="DEVICE", help="The device's name or id.", show_default=False)]
ClientsTask = Annotated[str | None, typer.Option("--task", help="Only clients of this task.", show_default=False)]
WholeFleet = Annotated[
    bool, typer.Option("--fleet", help="The name is a fleet's, from `devices enrol --count`: change all its devices.")
]


@group.command()
def enrol(
    name: Annotated[
        str, typer.Argument(metavar="NAME", help="Name of the device, or of the fleet.", show_default=False)
    ],
    *,
    count: Annotated[
        int | None,
        typer.Option(
            metavar="N",
            help="Let this many devices use the code. Each is called NAME, followed by the beginning of its id.",
            show_default=False,
        ),
    ] = None,
    task: Annotated[
        str | None,
        typer.Option(
            "--task",
            help="Also print the commands that train this task: its name or file. It restricts nothing: "
            "an enrolled device may run and train every task.",
            show_default=False,
        ),
    ] = None,
    deployment: "Deployment",
    as_json: bool,
) -> None:
    """Print an enrolment code for one device, or for a fleet. It expires after an hour."""
    from edgetrain.tasks.registry import find_task_file, read_task_name

    # `task` is a name or a path. If it leads to a task's file, the API gets that file.
    task_file = find_task_file(task) if task else None
    enrolment = deployment.devices.enrol(name, count=count, task=task_file or task)
    if as_json:
        console.emit(enrolment)
    else:
        console.note(f"Run this on {'each' if count else 'the'} device before {enrolment.expires_at}:")
        console.result(f"edgetrain device enrol --api {enrolment.api or 'URL'} --code {enrolment.code}")
    if task is not None:
        task_name = read_task_name(task)
        console.note(f"The code is not limited to {task_name}: an enrolled device may run and train every task.")
        console.note(
            "Then start it with its examples and its input: "
            f"`edgetrain device run --task {task_name} --train DIR --input DIR`"
        )
        console.note("A run asks the task's devices by default, unless the task has imported data.")
        console.note(f"Next: `edgetrain federate --task {shlex.quote(task)}`")


@group.command("list")
def list_(*, deployment: "Deployment", as_json: bool) -> None:
    """List the devices with their assigned and running versions, their health, and its reasons."""
    listed = deployment.devices.list()
    if as_json:
        console.emit(listed)
        return
    # The output has four parts: what needs attention (drift, worse evaluations and failed schedules), the table, the
    # reasons for the devices' health, and the progress of roll-outs. Texts may quote a device, so `printable` replaces
    # their control characters, and `split` and `join` keep each on one line.
    for entry in listed.attention:
        version = f", version {entry.version}," if entry.version else ""
        console.result(f"Task {entry.task}{version} needs attention: {' '.join(printable(entry.summary).split())}")
    if not listed.devices:
        console.note("No devices are enrolled: `edgetrain devices enrol NAME` prints a code for one.")
        return
    rows: list[tuple[object, ...]] = []
    reasons: list[str] = []
    for device in listed.devices:
        state = "enrolled"
        if device.revoked_at:
            state = f"revoked {device.revoked_at}"
        elif device.suspended_at:
            state = f"suspended {device.suspended_at}"
        # A device gets one row for each task. It is absent if a round has waited for it in vain.
        reported = {report.task for report in device.tasks}
        unreported = [training for training in device.training if training.task not in reported]
        if not reported and not unreported:
            rows.append((device.name, device.device, state))
        for training in unreported:
            absence = "absent" if training.is_absent else None
            rows.append((device.name, device.device, state, training.task, None, None, absence, training.seen_at))
        reasons += [
            f"{device.name}, task {training.task}: it has missed a round, and has not returned since"
            for training in device.training
            if training.is_absent
        ]
        for report in device.tasks:
            health = "absent" if report.is_absent and report.health == "healthy" else report.health
            shown = report.task, report.assigned_version, report.version, health, report.seen_at
            rows.append((device.name, device.device, state, *shown))
            reasons += [f"{device.name}, task {report.task}: {reason}" for reason in report.reasons]
            # The summary is added unless it is missing, or already among the reasons.
            if report.drift_summary not in (None, *report.reasons):
                reasons.append(f"{device.name}, task {report.task}: {report.drift_summary}")
    columns = ("name", "device", "state", "task", "assigned", "running", "health", "last seen")
    padded = [(*row, *[None] * (len(columns) - len(row))) for row in rows]  # a device without reports has a short row
    console.table(columns, padded, right=("assigned", "running"))
    for reason in reasons:
        console.result(" ".join(printable(reason).split()))
    for rollout in listed.rollouts:
        print_progress(rollout)


@group.command()
def rename(
    device: DeviceArgument,
    name: Annotated[str, typer.Argument(metavar="NAME", help="Its new name.", show_default=False)],
    *,
    deployment: "Deployment",
) -> None:
    """Give a device another name. It keeps its id, its fleet and its history."""
    deployment.devices.rename(device, name)
    console.result(f"{device} is now called {name}.")


@group.command()
def revoke(
    device: DeviceArgument,
    *,
    fleet: WholeFleet = False,
    deployment: "Deployment",
    as_json: bool,
) -> None:
    """Revoke a device, and cancel its and its fleet's codes. The API rejects it within a minute.
    The device keeps its downloaded models.
    """
    from edgetrain.common.text.figures import counted

    revoked = deployment.devices.revoke(device, fleet=fleet)
    if as_json:
        console.emit(revoked)
        return
    # No device is revoked if the name has only a valid code, as a fleet's name has without `--fleet`.
    if not revoked.devices:
        console.result(f"The code of {device} is cancelled. No device was revoked.")
        if revoked.fleet is not None and not fleet:
            console.note(f"To revoke the devices that have used it: `edgetrain devices revoke {device} --fleet`")
    elif fleet:
        console.result(f"Fleet {device} is revoked, with {counted(len(revoked.devices), 'device')} and its code.")
    else:
        console.result(f"{device} is revoked.")
        if revoked.fleet is not None:
            console.note(
                "The code of its fleet no longer works. "
                f"For further devices: `edgetrain devices enrol {revoked.fleet} --count N`"
            )


@group.command()
def suspend(
    device: DeviceArgument,
    *,
    fleet: WholeFleet = False,
    deployment: "Deployment",
) -> None:
    """Keep a device from training and from sending images, within a minute. It still gets models."""
    deployment.devices.suspend(device, fleet=fleet)
    if fleet:
        console.result_with_advice(
            f"Fleet {device} is suspended until `edgetrain devices restore {device} --fleet`. Its code no longer works."
        )
    else:
        console.result_with_advice(f"{device} is suspended until `edgetrain devices restore {device}`.")


@group.command()
def clients(
    *,
    task: ClientsTask = None,
    deployment: "Deployment",
    as_json: bool,
) -> None:
    """List the devices and browsers that take part in federations,
    with counts of their accepted and rejected updates.
    """
    listed = deployment.devices.clients(task)
    if as_json:
        console.emit(listed)
        return
    if not listed.clients:
        console.note("No device or browser has asked for work yet: run `edgetrain device train` on a device.")
        return
    rows = [
        (
            client.name or client.client,
            client.kind,
            client.task,
            client.examples,
            client.seen_at,
            # Its accepted updates, and the updates that were refused since the last accepted one.
            client.counted,
            client.refused,
            # `suspended_at` is a suspension by an operator, and `set_aside_at` one after too many refused updates.
            f"since {since}" if (since := client.suspended_at or client.set_aside_at) else None,
            client.reason,
        )
        for client in listed.clients
    ]
    columns = ("client", "kind", "task", "examples", "last seen", "counted", "refused", "suspended", "last refusal")
    console.table(columns, rows, right=("examples", "counted", "refused"))


@group.command()
def restore(
    client: Annotated[
        str, typer.Argument(metavar="CLIENT", help="The client's id, or the name of its device.", show_default=False)
    ],
    *,
    task: ClientsTask = None,
    fleet: WholeFleet = False,
    deployment: "Deployment",
    as_json: bool,
) -> None:
    """Lift the suspension of a client: that by `suspend`, or after too many refused updates."""
    restored = deployment.devices.restore(client, task, fleet=fleet)
    if as_json:
        console.emit(restored)
        return
    work = f": it receives work for {', '.join(restored.tasks)} again" if restored.tasks else ""
    console.result(f"{'Fleet ' if fleet else ''}{client} is no longer suspended{work}.")
