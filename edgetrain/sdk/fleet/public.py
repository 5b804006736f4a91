"""`Deployment.devices`: the fleet, and the devices and browsers that train."""

from collections.abc import Sequence
from datetime import UTC, datetime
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
    """Enrolled devices (docs/devices.md). `Deployment.models.rollout` chooses the version that they run."""

    def __init__(self, session: "Session") -> None:
        self._session = session

    def enrol(self, name: str, *, count: int | None = None) -> "EnrolmentDocument":
        """Return the `code` with which one device can enrol under this name within an hour, and the `api`. It cancels earlier codes.

        With a `count`, that many devices can use it. Each gets the name, followed by the beginning of its id.
        """
        from edgetrain.sdk.cloud.outputs import read_outputs
        from edgetrain.sdk.fleet.publisher import connect_publisher
        from edgetrain.server.state.fleet.enrolling import enrol

        publisher, fleet = connect_publisher(self._session.connection)
        api = read_outputs(self._session.connection).get("ApiUrl")
        return enrol(fleet, publisher, name, api, datetime.now(UTC), count)

    def list(self) -> "DevicesDocument":
        """Return the `devices` with their last reports: for each task, the `version`, `assigned_version`, `health` and `reasons`."""
        from edgetrain.sdk.fleet import devices
        from edgetrain.server.state.rejections import add_still_served

        fleet = self._fleet()
        listed = devices.list_devices(fleet)
        rollouts = tuple(add_still_served(self._session.federation.models, fleet, one) for one in listed.rollouts)
        return listed.model_copy(update={"rollouts": rollouts})

    def revoke(self, device: str) -> "RevokedDocument":
        """Refuse a device, by its name or id, from the next minute on, and cancel the unused codes of its name."""
        from edgetrain.sdk.fleet import devices

        return devices.revoke(self._fleet(), device, datetime.now(UTC))

    def suspend(self, device: str) -> None:
        """Keep a device, by its name or id, from training and from sending images until `restore`. It still gets models."""
        from edgetrain.sdk.fleet import devices

        devices.suspend(self._fleet(), device, datetime.now(UTC))

    def clients(self, task: str | None = None) -> "ClientsDocument":
        """Return the devices and browsers that have asked for work, with the counts of their updates."""
        from edgetrain.sdk.fleet import participants

        return participants.list_clients(*self._registry(task))

    def restore(self, client: str, task: str | None = None) -> "RestoredDocument":
        """Lift the suspension of a client: that by `suspend`, or after too many refused updates."""
        from edgetrain.sdk.fleet import participants

        return participants.restore(*self._registry(task), client)

    def _fleet(self) -> "DeviceStore":
        from edgetrain.sdk.fleet.publisher import connect_publisher

        return connect_publisher(self._session.connection)[1]

    def _registry(self, task: str | None) -> "tuple[TicketStore, DeviceStore, Sequence[str]]":
        from edgetrain.server.state.trained_tasks import trained_tasks

        federation = self._session.open_federation(task)
        return federation.tickets, self._fleet(), [task] if task else trained_tasks(federation.models)
