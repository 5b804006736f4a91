"""Devices of a deployed application. Their updates have the right shape, but involve no training."""

from datetime import UTC, datetime
from pathlib import Path

import numpy as np

from edgetrain.clients.device.api import DeviceApi
from edgetrain.clients.device.enrolling import join
from edgetrain.clients.device.http import UrllibHttp
from edgetrain.clients.device.identity import device_key
from edgetrain.cloud.publisher import connect_publisher
from edgetrain.contracts import Availability, TaskSpec, Ticket
from edgetrain.federated.masking.tallies import encode_tally
from edgetrain.models.runtime.metrics.tally_parts import counted_mean
from edgetrain.server.state.fleet.enrolling import enrol
from localcloud.tests.helpers.waiting import LONG_PAUSE, eventually
from tests.helpers.cloud.session import Cloud
from tests.helpers.fakes.contributions import masked_of, offer_of, update_of


def enrolled_device(cloud: Cloud, name: str, folder: Path) -> DeviceApi:
    """Return an enrolled device that stores its key in `folder`."""
    publisher, fleet = connect_publisher(cloud.connection)
    url = cloud.federation.outputs.require("api_url")
    http = UrllibHttp()
    identity = join(folder, url, enrol(fleet, publisher, name, url, datetime.now(UTC)).code, http)
    return DeviceApi(identity, device_key(folder), http)


def next_ticket(device: DeviceApi, task: str) -> Ticket:
    """Ask for work until a round invites the device, and return its ticket."""
    available = Availability(examples=10)
    return eventually(lambda: device.next_task(task, available).ticket, "a round wants the device", pause=LONG_PAUSE)


def read_files(device: DeviceApi, ticket: Ticket) -> TaskSpec:
    """Download all files that a round provides to its clients."""
    read = [
        b"".join(device.transfers.download(file.url, file.size))
        for file in (ticket.weights, ticket.program, ticket.spec)
    ]
    return TaskSpec.model_validate_json(read[-1])


def bring_update(device: DeviceApi, ticket: Ticket, spec: TaskSpec) -> None:
    """Offer an update, upload it, and check that it is accepted."""
    update = update_of(ticket, spec.weights) if ticket.masks is None else masked_of(ticket, spec)
    offer = offer_of(ticket, update).model_copy(update={"can_measure": ticket.measuring is not None})
    upload = device.offer(ticket, offer).upload
    assert upload is not None
    device.transfers.put(upload.url, upload.headers, update)
    assert device.offer(ticket, offer).counted


def bring_tally(device: DeviceApi, ticket: Ticket) -> None:
    """Answer the last evaluation of a classifier: 9 of 10 answers were right."""
    assert ticket.measuring is not None
    numbers = np.array([10, 10, *counted_mean(0.5, 10), *counted_mean(0.9, 10)])
    device.send_evaluation(ticket, encode_tally(numbers, ticket.measuring, ticket.client))
