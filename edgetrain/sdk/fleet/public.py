"""`Deployment.devices`: the fleet, and the devices and browsers that train.

The docstrings of `Devices` are published in docs/reference/python.md. Each method passes its work to a module of this
package or of `server/state/fleet/`, and imports that only when it is called. These use the state table and the buckets
directly, with the caller's AWS credentials.

"Fleet" has two meanings. In `_fleet` and in local variables, it is the store of all devices. In the parameter `fleet`,
it is a named group of devices that have enrolled with one code (`enrol` with `count`). A *client* is a device or a
browser that has asked for training work.
"""

from collections.abc import Sequence
from contextlib import AbstractContextManager
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING

from edgetrain.arguments.calls import word_for_python

if TYPE_CHECKING:
    from edgetrain.cloud.session import Session
    from edgetrain.contracts.devices import EnrolmentDocument
    from edgetrain.documents.fleet import (
        ClientsDocument,
        DevicesDocument,
        RestoredDocument,
        RevokedDocument,
    )
    from edgetrain.server.state.fleet.devices import DeviceStore
    from edgetrain.server.state.fleet.tickets import TicketStore


@word_for_python()
class Devices:
    """Enrolled devices (docs/fleets.md). `Deployment.models.rollout` chooses the version that they run."""

    def __init__(self, session: "Session") -> None:
        """Create `Deployment.devices`. Programs use that attribute, and do not call this.

        Args:
            session: The connection to the deployment.
        """
        self._session = session

    def enrol(self, name: str, *, count: int | None = None, task: str | Path | None = None) -> "EnrolmentDocument":
        """Return the `code` with which a device can enrol within an hour, and the URL of the `api`.

        It cancels earlier codes of this name.

        Args:
            name: The device's name. With `count`, each device gets this name, followed by the beginning of its id.
            count: The number of devices that can use the code. Default: one.
            task: A task's name or file. It must exist, but restricts nothing: an enrolled device may run and train
                every task.
        """
        from edgetrain.cloud.outputs import read_outputs
        from edgetrain.cloud.publisher import connect_publisher
        from edgetrain.server.state.fleet.enrolling import enrol

        if task is not None:
            # This only checks that the task exists.
            self._session.resolve_task_name(task)
        publisher, fleet = connect_publisher(self._session.connection)
        api = read_outputs(self._session.connection).get("ApiUrl")
        # The publisher has the key that signs versions. `fleet` is the store of all devices, not one named fleet.
        with self._session.record("InviteDevice", name=name, count=count):
            return enrol(fleet, publisher, name, api, datetime.now(UTC), count)

    def list(self) -> "DevicesDocument":
        """Return the `devices` as `GET /devices` does.

        A device's `tasks` have its `version`, `assigned_version`, `health` and `reasons`.
        Its `training` has its part in each task's rounds.
        """
        from edgetrain.operating.fleet import devices
        from edgetrain.server.state.rejections import add_still_served
        from edgetrain.server.state.trained_tasks import trained_tasks

        federation = self._session.federation
        # The federation's own store of devices saves a second connection.
        fleet = federation.devices or self._fleet()
        models = federation.models
        listed = devices.list_devices(fleet, tasks=trained_tasks(models))
        # A halted roll-out gets a warning if its version is still served.
        rollouts = tuple(add_still_served(models, fleet, one) for one in listed.rollouts)
        return listed.model_copy(update={"rollouts": rollouts})

    def rename(self, device: str, name: str) -> None:
        """Give a device another name. It keeps its id, its fleet and its history.

        Args:
            device: Its present name, or its id.
            name: Its new name.
        """
        from edgetrain.operating.fleet import devices

        with self._session.record("RenameDevice", name=name):
            devices.rename(self._fleet(), device, name, datetime.now(UTC))

    def revoke(self, device: str, *, fleet: bool = False) -> "RevokedDocument":
        """Refuse a device from the next minute on, and cancel the codes of its name and of its fleet.

        Args:
            device: Its name or id.
            fleet: If True, `device` is a fleet's name, and all its devices are revoked.
        """
        from edgetrain.operating.fleet import devices, whole_fleets

        with self._record("Revoke", device, is_fleet=fleet):
            return (whole_fleets.revoke_fleet if fleet else devices.revoke)(self._fleet(), device, datetime.now(UTC))

    def suspend(self, device: str, *, fleet: bool = False) -> None:
        """Keep a device from training and from sending images until `restore`. It still gets models.

        Args:
            device: Its name or id.
            fleet: If True, `device` is a fleet's name: all its devices are suspended, and its code is cancelled.
        """
        from edgetrain.operating.fleet import devices, whole_fleets

        with self._record("Suspend", device, is_fleet=fleet):
            (whole_fleets.suspend_fleet if fleet else devices.suspend)(self._fleet(), device, datetime.now(UTC))

    def clients(self, task: str | None = None) -> "ClientsDocument":
        """Return the devices and browsers that have asked for work, with the counts of their updates.

        Args:
            task: List only the clients of the task with this name. Default: all tasks.
        """
        from edgetrain.operating.fleet import participants

        return participants.list_clients(*self._registry(task))

    def restore(self, client: str, task: str | None = None, *, fleet: bool = False) -> "RestoredDocument":
        """Lift a client's suspension, whether `suspend` or too many refused updates have caused it.

        Args:
            client: The client's id, or its device's name.
            task: The name of the task whose refused updates are forgiven. Default: all tasks. A suspension by `suspend`
                is always lifted for all tasks.
            fleet: If True, `client` is a fleet's name, and all its devices are restored.
        """
        from edgetrain.operating.fleet import participants, whole_fleets

        with self._record("Resume", client, is_fleet=fleet):
            return (whole_fleets.restore_fleet if fleet else participants.restore)(*self._registry(task), client)

    def _record(self, verb: str, named: str, *, is_fleet: bool) -> AbstractContextManager[None]:
        """Return the context that records a change of a device or of a fleet, under the name of the API's route."""
        if is_fleet:
            return self._session.record(f"{verb}Fleet", fleet=named)
        return self._session.record(f"{verb}Device", name=named)

    def _fleet(self) -> "DeviceStore":
        """Return the store of all devices."""
        from edgetrain.cloud.publisher import connect_publisher

        return connect_publisher(self._session.connection)[1]

    def _registry(self, task: str | None) -> "tuple[TicketStore, DeviceStore, Sequence[str]]":
        """Return the store of the clients that ask for work, the store of devices, and the tasks to look at."""
        from edgetrain.server.state.trained_tasks import trained_tasks

        federation = self._session.open_federation(task)
        return federation.tickets, self._fleet(), [task] if task else trained_tasks(federation.models)
