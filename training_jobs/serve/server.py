"""The HTTP server of an endpoint's container, which `__main__.py` runs until SIGTERM.

It serves the WSGI application of `app.py` with a pool of threads. SageMaker stops a container with SIGTERM, after which
the requests in progress are finished.
"""

import logging
import signal
import threading
from collections.abc import Callable
from typing import Any, Final

from cheroot import wsgi

from edgetrain import limits
from edgetrain.errors import PortInUse

#: Threads for SageMaker's pings, in addition to those for requests.
SPARE_THREADS: Final = 4
#: Time for requests in progress when the container is stopped. (SageMaker kills it after 30 seconds.)
STOP_SECONDS: Final = 25
#: The most connections that may wait to be accepted.
BACKLOG: Final = 128
#: Seconds between the main thread's wake-ups. Python runs signal handlers only in the main thread, and a signal that
#: another thread receives does not wake it.
SIGNAL_SECONDS: Final = 0.2


def serve_until_stopped(
    application: Any, *, host: str, port: int, on_ready: Callable[[], None], stop: threading.Event | None = None
) -> None:
    """Serve requests; on SIGTERM or SIGINT finish those in progress and return.

    Args:
        application: The WSGI application.
        host: The address on which to listen.
        port: The port on which to listen.
        on_ready: Called once the port is open.
        stop: If given, setting it ends the server, and no signal handlers are installed. Without it, this function has
            to be called in the main thread.

    Raises:
        PortInUse: another program uses the port.
    """
    stopping = stop or threading.Event()
    server: Any = wsgi.Server(
        (host, port),
        application,
        numthreads=limits.SERVING_REQUESTS + SPARE_THREADS,
        server_name="edgetrain",
        request_queue_size=BACKLOG,
        timeout=limits.SAGEMAKER_MODEL_SECONDS,
        shutdown_timeout=STOP_SECONDS,
    )
    server.error_log = _log_server_error
    server.max_request_body_size = limits.SAGEMAKER_REALTIME_PAYLOAD_BYTES
    if stop is None:
        for number in (signal.SIGTERM, signal.SIGINT):
            signal.signal(number, lambda *_: stopping.set())
    try:
        # This binds the port and starts the pool of threads.
        server.prepare()
    except OSError as error:
        raise PortInUse(f"port {port} of {host} cannot be taken: {error}") from error
    thread = threading.Thread(target=server.serve, name="server", daemon=True)
    thread.start()
    on_ready()
    while not stopping.wait(SIGNAL_SECONDS):
        pass
    server.stop()
    thread.join()


def _log_server_error(msg: str = "", level: int = logging.INFO, traceback: bool = False) -> None:
    """Pass cheroot's messages to `logging`. The parameters' names are those of cheroot's `error_log`."""
    logging.getLogger("server").log(level, msg, exc_info=traceback)
