"""Runs that are open to a device, which uses its normal client with its retries."""

import threading
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import numpy as np
from sklearn.datasets import load_digits

from edgetrain.clients.device.enrolling import join
from edgetrain.clients.device.http import UrllibHttp
from edgetrain.clients.device.starting import open_training
from edgetrain.clients.device.terms import terms_of_options
from edgetrain.cloud.connection import Connection
from edgetrain.cloud.outputs import read_outputs
from edgetrain.cloud.publisher import connect_publisher
from edgetrain.errors import ApiRefused, ApiUnavailable, DeviceRefused
from edgetrain.server.state.fleet.enrolling import enrol
from tests.helpers.cloud.session import say
from tests.helpers.faults.injector import Injector
from tests.helpers.faults.runs import CLIENTS, TASK, Runs

STAGE = "api"
#: A device replaces one of the functions' clients. The round waits for it much longer than necessary.
OPEN: Mapping[str, Any] = {"cohort": {"lambda": CLIENTS - 1, "device": 1}, "device_wait_seconds": 120}
#: Seconds between polls, shorter than requested, to save time.
PAUSE_SECONDS = 0.3
EXAMPLES = 30


class OpenRuns(Runs):
    """Runs one case at a time, because a device's requests do not name the run."""

    def __init__(self, connection: Connection, injector: Injector) -> None:
        super().__init__(connection)
        self._connection = connection
        self._injector = injector

    def start(self, play_id: str, name: str, changes: Mapping[str, Any]) -> str:
        self._injector.open_run = play_id
        # Avoid cached authorizations of the device.
        api_id = read_outputs(self._connection)["ApiId"]
        self._connection.client("apigatewayv2").reset_authorizers_cache(ApiId=api_id, StageName=STAGE)
        return super().start(play_id, name, {**OPEN, **changes})

    @contextmanager
    def device(self, folder: Path) -> Iterator[None]:
        """Run a device with its own examples, which takes part in every open round."""
        publisher, store = connect_publisher(self._connection)
        url = self.federation.outputs.require("api_url")
        http = UrllibHttp()
        join(folder, url, enrol(store, publisher, "attic", url, datetime.now(UTC)).code, http)
        digits = load_digits()
        data = folder / "examples"
        data.mkdir()
        np.savez(data / "some.npz", x=digits.images[:EXAMPLES, :, :, None] / 16, y=digits.target[:EXAMPLES])
        over = threading.Event()
        with open_training(
            folder,
            data,
            terms_of_options(TASK),
            once=True,
            also_answers=False,
            http=http,
            tell=lambda _: None,
            say=lambda _: None,
        ) as take_part:

            def live() -> None:
                while not over.wait(PAUSE_SECONDS):
                    try:
                        take_part()
                    except (ApiUnavailable, ApiRefused, DeviceRefused) as error:
                        say(f"the device receives: {error}")

            thread = threading.Thread(target=live, name="device")
            thread.start()
            try:
                yield
            finally:
                over.set()
                thread.join()
