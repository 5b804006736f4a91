"""A serving container, run as a process.

`Container` adds SageMaker's HTTP interface, `/ping` and `/invocations`, to an `ImageProcess`, which runs a `Program`
(arguments, folder and variables) and logs its output. `last_words` are the last lines of that output.
"""

import socket
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Final

import urllib3

from localcloud.functions.logs import Event
from localcloud.place import LOOPBACK
from localcloud.sagemaker.image_process import ImageProcess, Program

#: The pause between two checks of a starting container.
LOOK_SECONDS: Final = 0.03
#: The timeout of `/ping`, and that for connecting before an invocation.
PING_SECONDS: Final = 2.0
#: The most connections to one container that are kept for reuse. Further requests open a temporary one.
CONNECTIONS: Final = 64
#: Seconds between SIGTERM and SIGKILL, as in SageMaker.
GRACE_SECONDS: Final = 30.0


@dataclass(frozen=True)
class Answer:
    """A container's response."""

    status: int
    headers: Mapping[str, str]
    body: bytes


class NotReached(Exception):
    """The container did not receive the request, so it can be repeated."""


class Broken(Exception):
    """The container received the request, but ended or closed the connection without a response."""


class TimedOut(Exception):
    """The container received the request and did not respond in time."""


class Container(ImageProcess):
    """The process of a serving program."""

    def __init__(self, program: Program, write_log: Callable[[Sequence[Event]], None]) -> None:
        """Start the process. It accepts requests once `is_ready` returns true."""
        port = free_port()
        # urllib3 must not retry: only the caller of `ask` decides whether a request is repeated.
        self._pool = urllib3.HTTPConnectionPool(LOOPBACK, port, maxsize=CONNECTIONS, retries=False)
        # A process has no network of its own, so these variables tell the program where to listen. Edgetrain's server
        # reads them in training_jobs/serve/settings.py.
        where = {"SAGEMAKER_BIND_TO_PORT": str(port), "SERVE_HOST": LOOPBACK}
        super().__init__(replace(program, variables={**program.variables, **where}), write_log)

    def is_ready(self) -> bool:
        """Return whether `/ping` answers with 200."""
        try:
            return bool(self._pool.request("GET", "/ping", timeout=PING_SECONDS).status == 200)
        except urllib3.exceptions.HTTPError:
            return False

    def ask(self, headers: Mapping[str, str], body: bytes, seconds: float) -> Answer:
        """POST a request to `/invocations`.

        Raises:
            NotReached, Broken, TimedOut: there is no response.
        """
        try:
            reply = self._pool.request(
                "POST",
                "/invocations",
                headers=dict(headers),
                body=body,
                timeout=urllib3.Timeout(connect=PING_SECONDS, read=seconds),
            )
        except (urllib3.exceptions.NewConnectionError, urllib3.exceptions.ConnectTimeoutError) as error:
            raise NotReached from error
        except urllib3.exceptions.ReadTimeoutError as error:
            raise TimedOut from error
        except urllib3.exceptions.HTTPError as error:
            raise Broken from error
        return Answer(reply.status, dict(reply.headers), reply.data)

    def close(self, seconds: float = GRACE_SECONDS) -> None:
        """Terminate the process, and kill it if it does not end in time. Further calls have no effect."""
        super().close(seconds)
        self._pool.close()


def await_ready(container: Container, seconds: float, is_wanted: Callable[[], bool]) -> str | None:
    """Wait until the container is ready, and return None.

    Return the reason instead if its process ends, if `seconds` pass, or if `is_wanted` returns false.
    """
    deadline = time.monotonic() + seconds
    while is_wanted():
        if container.has_ended():
            status = container.wait()
            return f"it ended with exit status {status}: {container.last_words or 'it printed nothing'}"
        if container.is_ready():
            return None
        if time.monotonic() > deadline:
            return (
                f"it does not respond to /ping after {seconds:g} seconds: "
                f"{container.last_words or 'it printed nothing'}"
            )
        time.sleep(LOOK_SECONDS)
    return "the endpoint was stopped"


def free_port() -> int:
    """Return a loopback port that is currently free. Another process may take it before the container listens."""
    with socket.socket() as probe:
        probe.bind((LOOPBACK, 0))
        return int(probe.getsockname()[1])
