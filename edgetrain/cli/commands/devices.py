"""`edgetrain devices`: manage the fleet, with permissions in the AWS account."""

from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from edgetrain.cli import console
from edgetrain.cli.cloud import connection, federation
from edgetrain.cli.groups import new_group
from edgetrain.cli.options import Cloud, CloudName, DataDir, Json

if TYPE_CHECKING:
    from edgetrain.stores.devices import DeviceStore
    from edgetrain.stores.tickets import TicketStore

group = new_group("Manage devices that run and train models: enrol, list and revoke them.")

ClientsTask = Annotated[str | None, typer.Option("--task", help="Only clients of this task.", show_default=False)]


@group.command()
def enrol(
    name: Annotated[str, typer.Argument(metavar="NAME", help="Name of the device.", show_default=False)],
    *,
    cloud: Cloud = CloudName.LOCAL,
    data_dir: DataDir = None,
    as_json: Json = False,
) -> None:
    """Print an enrolment code for one device. It can be used once and expires after an hour."""
    from edgetrain.sdk import devices
    from edgetrain.sdk.outputs import read_outputs
    from edgetrain.sdk.publisher import connect_publisher

    connected = connection(cloud, data_dir)
    publisher, fleet = connect_publisher(connected)
    api = read_outputs(connected).get("ApiUrl")
    made = devices.enrol(fleet, publisher, name, api, datetime.now(UTC))
    if as_json:
        console.emit(made)
        return
    console.note(f"Run this on the device before {made.expires_at}:")
    console.result(f"edgetrain device enrol --api {api or 'URL'} --code {made.code}")


@group.command("list")
def list_(*, cloud: Cloud = CloudName.LOCAL, data_dir: DataDir = None, as_json: Json = False) -> None:
    """List the devices with their model versions and last reported health."""
    from edgetrain.sdk import devices
    from edgetrain.sdk.publisher import connect_publisher

    listed = devices.list_devices(connect_publisher(connection(cloud, data_dir))[1])
    if as_json:
        console.emit(listed)
        return
    if not listed.devices:
        console.note("No devices are enrolled: `edgetrain devices enrol NAME` prints a code for one.")
        return
    rows: list[tuple[object, ...]] = []
    for device in listed.devices:
        state = f"revoked {device.revoked_at}" if device.revoked_at else "enrolled"
        if not device.tasks:
            rows.append((device.name, device.device, state))
        for report in device.tasks:
            health = (
                "healthy"
                if report.failure is None
                else f"version {report.failure.version} failed: {report.failure.reason}"
            )
            rows.append((device.name, device.device, state, report.task, report.version, health, report.reported_at))
    filled = [(*row, *[None] * (7 - len(row))) for row in rows]
    console.table(("name", "device", "state", "task", "version", "health", "last seen"), filled, right=("version",))


@group.command()
def revoke(
    device: Annotated[str, typer.Argument(metavar="DEVICE", help="The device's name or id.", show_default=False)],
    *,
    cloud: Cloud = CloudName.LOCAL,
    data_dir: DataDir = None,
    as_json: Json = False,
) -> None:
    """Revoke a device: the API rejects it within a minute. The device keeps its downloaded models."""
    from edgetrain.sdk import devices
    from edgetrain.sdk.publisher import connect_publisher

    done = devices.revoke(connect_publisher(connection(cloud, data_dir))[1], device, datetime.now(UTC))
    if as_json:
        console.emit(done)
        return
    console.result(f"{device} is revoked.")


@group.command()
def clients(
    *,
    task: ClientsTask = None,
    cloud: Cloud = CloudName.LOCAL,
    data_dir: DataDir = None,
    as_json: Json = False,
) -> None:
    """List the devices and browsers that take part in federations, with counts of their accepted and rejected updates."""
    from edgetrain.sdk import participants

    listed = participants.list_clients(*_registry(cloud, data_dir, task))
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
            client.counted,
            client.refused,
            f"since {client.set_aside_at}" if client.set_aside_at else None,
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
    cloud: Cloud = CloudName.LOCAL,
    data_dir: DataDir = None,
    as_json: Json = False,
) -> None:
    """Lift the suspension of a client whose updates were refused too often."""
    from edgetrain.sdk import participants

    done = participants.restore(*_registry(cloud, data_dir, task), client)
    if as_json:
        console.emit(done)
        return
    console.result(f"{client} is no longer suspended: it receives work for {', '.join(done.tasks)} again.")


def _registry(
    cloud: CloudName, data_dir: Path | None, task: str | None
) -> tuple["TicketStore", "DeviceStore", list[str]]:
    """Return the stores of participants and devices, and the selected tasks."""
    from edgetrain.sdk.publisher import connect_publisher
    from edgetrain.stores.trained_tasks import trained_tasks

    deployed = federation(cloud, data_dir, task)
    devices = connect_publisher(connection(cloud, data_dir))[1]
    return deployed.tickets, devices, [task] if task else trained_tasks(deployed.models)
