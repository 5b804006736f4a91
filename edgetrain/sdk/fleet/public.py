"""`Deployment.devices`: the fleet, and the devices and browsers that train."""

from collections.abc import Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING

from edgetrain.sdk.wording.boundary import word_for_python

if TYPE_CHECKING:
    from edgetrain.contracts.devices import EnrolmentDocument
    from edgetrain.sdk.fleet.documents import (
        ClientsDocument,
        DevicesDocument,
        RestoredDocument,
        RevokedDocument,
    )
    from edgetrain.sdk.session import Session
    from edgetrain.server.state.fleet.devices import DeviceStore
    from edgetrain.server.state.fleet.tickets import TicketStore


@word_for_python()
class Devices:
    """Enrolled devices (docs/fleets.md). `Deployment.models.rollout` chooses the version that they run."""

    def __init__(self, session: "Session") -> None:
        self._session = session

    def enrol(self, name: str, *, count: int | None = None, task: str | Path | None = None) -> "EnrolmentDocument":
        """Return the `code` with which one device can enrol under this name within an hour, and the `api`.

        It cancels earlier codes.

        With a `count`, that many devices can use it. Each gets the name, followed by the beginning of its id.
        A `task` must exist, and restricts nothing: an enrolled device may run and train every task.
        """
        from edgetrain.sdk.cloud.outputs import read_outputs
        from edgetrain.sdk.fleet.publisher import connect_publisher
        from edgetrain.server.state.fleet.enrolling import enrol

        if task is not None:
            self._session.resolve_task_name(task)
        publisher, fleet = connect_publisher(self._session.connection)
        api = read_outputs(self._session.connection).get("ApiUrl")
        return enrol(fleet, publisher, name, api, datetime.now(UTC), count)

    def list(self) -> "DevicesDocument":
        """Return the `devices` with their last reports: for each task, the `version`, `assigned_version`,
        `health` and `reasons`.
        """
        from edgetrain.sdk.fleet import devices
        from edgetrain.server.state.rejections import add_still_served

        fleet = self._fleet()
        listed = devices.list_devices(fleet)
        rollouts = tuple(add_still_served(self._session.federation.models, fleet, one) for one in listed.rollouts)
        return listed.model_copy(update={"rollouts": rollouts})

    def rename(self, device: str, name: str) -> None:
        """Give a device, by its name or id, another name. It keeps its id, its fleet and its history."""
        from edgetrain.sdk.fleet import devices

        devices.rename(self._fleet(), device, name, datetime.now(UTC))

    def revoke(self, device: str, *, fleet: bool = False) -> "RevokedDocument":
        """Refuse a device, by its name or id, from the next minute on,
        and cancel the codes of its name and of its fleet.

        With `fleet`, the name is a fleet's, and all its devices are revoked.
        """
        from edgetrain.sdk.fleet import devices, whole_fleets

        return (whole_fleets.revoke_fleet if fleet else devices.revoke)(self._fleet(), device, datetime.now(UTC))

    def suspend(self, device: str, *, fleet: bool = False) -> None:
        """Keep a device, by its name or id, from training and from sending images until `restore`.

        It still gets models.

        With `fleet`, the name is a fleet's: all its devices are suspended, and its code is cancelled.
        """
        from edgetrain.sdk.fleet import devices, whole_fleets

        (whole_fleets.suspend_fleet if fleet else devices.suspend)(self._fleet(), device, datetime.now(UTC))

    def clients(self, task: str | None = None) -> "ClientsDocument":
        """Return the devices and browsers that have asked for work, with the counts of their updates."""
        from edgetrain.sdk.fleet import participants

        return participants.list_clients(*self._registry(task))

    def restore(self, client: str, task: str | None = None, *, fleet: bool = False) -> "RestoredDocument":
        """Lift the suspension of a client, or of a `fleet`'s devices:
        that by `suspend`, or after too many refused updates.
        """
        from edgetrain.sdk.fleet import participants, whole_fleets

        return (whole_fleets.restore_fleet if fleet else participants.restore)(*self._registry(task), client)

    def _fleet(self) -> "DeviceStore":
        from edgetrain.sdk.fleet.publisher import connect_publisher

        return connect_publisher(self._session.connection)[1]

    def _registry(self, task: str | None) -> "tuple[TicketStore, DeviceStore, Sequence[str]]":
        from edgetrain.server.state.trained_tasks import trained_tasks

        federation = self._session.open_federation(task)
        return federation.tickets, self._fleet(), [task] if task else trained_tasks(federation.models)
