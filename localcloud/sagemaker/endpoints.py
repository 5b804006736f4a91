"""Run endpoints: start them, update them without downtime, stop them.

Each endpoint in service has a `Fleet` of containers. An update starts a second fleet in a thread, switches to it once
all its containers answer `/ping`, and then drains the old one. Clients follow the progress in moto's record of the
endpoint, as they would on AWS.

To *drain* a fleet is to wait for its current requests, and then stop it. A `Variant` is the only production variant of
an endpoint's configuration, with its image and its model. Its `size` is the number of containers, and `most` a
serverless endpoint's limit of concurrent requests.
"""

import logging
import shutil
import tempfile
import threading
import uuid
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final, Protocol

from localcloud.ecr import Images
from localcloud.functions.logs import Event, LogWriter
from localcloud.sagemaker import records
from localcloud.sagemaker.container import Answer, Container
from localcloud.sagemaker.fleet import Fleet
from localcloud.sagemaker.image_process import Program
from localcloud.sagemaker.plan import CannotServe, ReadObject, Services, Variant, make_program

logger = logging.getLogger(__name__)

#: Seconds that containers have to end when the cloud stops.
CLOSE_SECONDS: Final = 2.0


class LogsToo(Services, Protocol):
    """`Services`, with a destination for containers' output."""

    def put_log_events(self, group: str, stream: str, events: Sequence[tuple[int, str]]) -> None: ...


class StartsProgram(Protocol):
    """Starts a container: `Container` itself."""

    def __call__(self, program: Program, write_log: Callable[[Sequence[Event]], None]) -> Container: ...


@dataclass(frozen=True)
class Standing:
    """The running fleet of an endpoint."""

    variant: Variant
    fleet: Fleet


class EndpointNotFound(Exception):
    """No endpoint of this name is in service."""


class Endpoints:
    """All endpoints. moto's records have their status, and this class has their processes."""

    def __init__(
        self,
        services: LogsToo,
        images: Images,
        read_object: ReadObject,
        *,
        scratch: Path,
        endpoint_url: str,
        start: StartsProgram = Container,
    ) -> None:
        """Begin without any endpoints.

        Args:
            services: The cloud's other services that containers need, including the logs.
            images: The container images in ECR.
            read_object: Reads an object from S3, such as a model's data.
            scratch: The folder in which each fleet gets a temporary folder.
            endpoint_url: The URL at which containers reach the cloud's AWS APIs.
            start: Starts one container.
        """
        self._start_container = start
        self._services = services
        self._images = images
        self._read_object = read_object
        self._scratch = scratch
        self._endpoint_url = endpoint_url
        self._lock = threading.Lock()
        self._standing: dict[str, Standing] = {}
        # `_standing` has the fleet in service of each endpoint, and this set also those that are starting or draining,
        # so that `close` finds them all.
        self._fleets: set[Fleet] = set()
        self._threads: set[threading.Thread] = set()
        self._closed = False
        self._logs = LogWriter(services.put_log_events)

    def bring(self, name: str, config_name: str, config: Mapping[str, Any], variant: Variant) -> None:
        """Start containers for the endpoint, in a thread, from the configuration's variant.

        The caller has set the endpoint's record to Creating or Updating. The record gets `config_name` and `config`
        only when the new containers are in service.

        The previous containers answer until the new ones are in service, and remain if the new ones fail.
        """
        self._in_thread(lambda: self._bring(name, config_name, config, variant))

    def remove(self, name: str) -> None:
        """Stop an endpoint's containers after their current requests.

        This returns at once, and the containers are drained in a thread.
        """
        with self._lock:
            served = self._standing.pop(name, None)
        if served is not None:
            self._in_thread(served.fleet.drain)

    def wait(self) -> None:
        """Wait until all starting endpoints are in service or have failed, and draining fleets have stopped."""
        with self._lock:
            threads = list(self._threads)
        for thread in threads:
            thread.join()

    def variant(self, name: str) -> Variant:
        """Return the variant that is in service.

        Raises:
            EndpointNotFound: the endpoint is not in service.
        """
        with self._lock:
            if name not in self._standing:
                raise EndpointNotFound(name)
            return self._standing[name].variant

    def ask(self, name: str, headers: dict[str, str], body: bytes) -> Answer:
        """Send a request to a container.

        Raises:
            EndpointNotFound, Throttled, TimedOut, Broken: there is no response.
        """
        with ExitStack() as reservation:
            with self._lock:
                if name not in self._standing:
                    raise EndpointNotFound(name)
                fleet = self._standing[name].fleet
                # Reserve under the lock, so that a later replacement of the fleet waits for this request.
                reservation.enter_context(fleet.reserved())
            return fleet.ask(headers, body)

    def pids(self, name: str) -> list[int]:
        """Return the process ids of the containers in service."""
        with self._lock:
            return self._standing[name].fleet.pids if name in self._standing else []

    def close(self) -> None:
        """Stop all endpoints. None of their processes remains."""
        with self._lock:
            self._closed = True
            self._standing.clear()
            fleets = list(self._fleets)
            threads = list(self._threads)
        for fleet in fleets:
            fleet.stop(CLOSE_SECONDS)
        for thread in threads:
            thread.join()
        for fleet in list(self._fleets):  # includes fleets that started in the meantime
            fleet.stop(CLOSE_SECONDS)
        self._logs.close()

    def _bring(self, name: str, config_name: str, config: Mapping[str, Any], variant: Variant) -> None:
        """Start a fleet, switch to it once it is ready, and drain the old one. This runs in the thread of `bring`."""
        record = records.find_endpoint(name)
        # `SageMakerApi` has set it to Creating or Updating, which decides the status after a failure.
        previous_status = record.endpoint_status
        try:
            fleet = self._start(name, variant)
        except CannotServe as error:
            self._fail(record, previous_status, str(error))
            return
        except Exception as error:  # otherwise, callers would wait for the endpoint forever
            logger.exception("endpoint %s cannot be brought up", name)
            self._fail(record, previous_status, f"{type(error).__name__}: {error}")
            return
        reason = fleet.await_in_service()
        if reason is not None:
            message = f"The container for production variant {variant.name} did not pass the ping health check"
            self._fail(record, previous_status, f"{message}: {reason}")
            fleet.stop(CLOSE_SECONDS)
            return
        with self._lock:
            old = self._standing.get(name)
            self._standing[name] = Standing(variant, fleet)
            records.use_config(record, config_name, dict(config))
            records.enter(record, "InService")
        if old is not None:
            old.fleet.drain()

    def _fail(self, record: Any, previous_status: str, reason: str) -> None:
        """Mark a first start as Failed. A failed update leaves the endpoint in service, and records the reason."""
        logger.warning("endpoint %s: %s", record.endpoint_name, reason)
        records.enter(record, "InService" if previous_status == "Updating" else "Failed", reason)

    def _start(self, name: str, variant: Variant) -> Fleet:
        """Start the containers of a variant.

        Raises:
            CannotServe: the variant cannot be started.
        """
        self._scratch.mkdir(parents=True, exist_ok=True)
        # The beginning of the endpoint's name only makes the folder recognisable. The fleet deletes the folder `after`
        # it has stopped.
        scratch = Path(tempfile.mkdtemp(dir=self._scratch, prefix=f"{name[:32]}-"))
        try:
            program = make_program(
                variant,
                scratch,
                images=self._images,
                services=self._services,
                read_object=self._read_object,
                endpoint_url=self._endpoint_url,
            )
        except BaseException:
            shutil.rmtree(scratch, ignore_errors=True)
            raise

        def start() -> Container:
            stream = f"{variant.name}/{uuid.uuid4().hex}"
            return self._start_container(program, lambda events: self._write_log(name, stream, events))

        with self._lock:
            if self._closed:
                shutil.rmtree(scratch, ignore_errors=True)
                raise CannotServe("the cloud is being stopped")
            fleet = Fleet(
                start,
                size=variant.size,
                most=variant.most,
                after=lambda: shutil.rmtree(scratch, ignore_errors=True),
            )
            self._fleets = {fleet for fleet in self._fleets if not fleet.is_stopped} | {fleet}
        return fleet

    def _write_log(self, name: str, stream: str, events: Sequence[Event]) -> None:
        self._logs.write(log_group(name), stream, events)

    def _in_thread(self, do: Callable[[], None]) -> None:
        """Run `do` in a thread that `wait` and `close` join. Its errors are only logged."""

        def run() -> None:
            try:
                do()
            except Exception:
                logger.exception("an endpoint's change failed")

        thread = threading.Thread(target=run, name="endpoint", daemon=True)
        with self._lock:
            self._threads = {thread for thread in self._threads if thread.is_alive()} | {thread}
            thread.start()


def log_group(endpoint: str) -> str:
    """Return the log group for the output of an endpoint's containers, as in SageMaker."""
    return f"/aws/sagemaker/Endpoints/{endpoint}"
