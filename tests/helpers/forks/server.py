"""Import what most commands need, and fork for each order of client.py:
`python -m tests.helpers.forks.server DESCRIPTOR`.

The descriptor is a listening socket. The server ends with its standard input. It imports no Keras, because the product
reads a task file in another way if Keras is loaded.
"""

import atexit
import gc
import importlib
import json
import os
import runpy
import select
import signal
import socket
import sys
import tempfile
import threading
from contextlib import suppress
from pathlib import Path
from typing import Any, NoReturn

from localcloud.functions.forking import AT_START
from localcloud.tests.helpers.descriptions import share_service_descriptions
from tests.helpers.project import OURS, ROOT

PRELOADED = (
    *("edgetrain.cli.app", "edgetrain.cli.ending", "edgetrain.cli.display.following", "edgetrain.cli.plain_console"),
    *("edgetrain.sdk.deployment", "edgetrain.operating.setup.finishing", "edgetrain.importing.imports"),
    *("edgetrain.sdk.simulation.simulate", "edgetrain.sdk.runs.federating", "edgetrain.predicting.predictions"),
    *("edgetrain.sdk.device.public", "edgetrain.sdk.sites.owner", "edgetrain.deployment.process"),
)
SERVICES = ("cloudformation", "s3", "dynamodb", "stepfunctions", "logs", "lambda", "sts", "cognito-idp", "sagemaker")
#: Prefixes of variables that take effect when Python starts, or when one of these modules is imported.
READ_ONCE = (*AT_START, "LOCALCLOUD_", "FORCE_COLOR", "GITHUB_ACTIONS", "TERMINAL_WIDTH", "COV_", "COVERAGE_PROCESS")
#: `can_fork` and `take_over` deal with these.
APPLIED_IN_A_FORK = ("PYTHONUNBUFFERED", "PYTHONPATH")
MAX_ORDER_BYTES = 2**18
Order = dict[str, Any]


def preload() -> None:
    import boto3

    from edgetrain.contracts.base import build_contracts

    gc.disable()
    for name in PRELOADED:
        importlib.import_module(name)
    build_contracts()
    share_service_descriptions()
    session = boto3.session.Session("none", "none", region_name="us-east-1")
    for service in SERVICES:
        session.client(service)  # this reads the service's description, and sends nothing
    gc.freeze()
    gc.enable()


def can_fork(order: Order) -> bool:
    """Return whether a new interpreter would import the same modules as this one has, with the same settings."""
    folders = [order["folder"], *order["variables"].get("PYTHONPATH", "").split(os.pathsep)]
    has_other_modules = any(Path(folder) != ROOT and Path(folder, OURS[0]).is_dir() for folder in folders if folder)
    has_other_path = order["variables"].get("PYTHONPATH", str(ROOT)) != str(ROOT)
    return not has_other_modules and not has_other_path and _select_read_once(order["variables"]) == STARTED_WITH


def _select_read_once(variables: dict[str, str]) -> dict[str, str]:
    return {
        name: value for name, value in variables.items() if name.startswith(READ_ONCE) and name not in APPLIED_IN_A_FORK
    }


STARTED_WITH = _select_read_once(dict(os.environ))


def serve(listener: socket.socket) -> tuple[Order, list[int]]:
    """Fork for each client until standard input ends.

    Only a command's process returns, with its order and its streams.
    """
    while sys.stdin not in select.select([listener, sys.stdin], [], [])[0]:
        with suppress(ChildProcessError):
            while os.waitpid(-1, os.WNOHANG)[0]:
                pass
        client, _ = listener.accept()
        with client:
            if os.fork() == 0:
                listener.close()
                return supervise(client)
    os._exit(0)


def supervise(client: socket.socket) -> tuple[Order, list[int]]:
    """Fork for a client's command, and tell the client its process and its exit code.

    Only the command's process returns.
    """
    text, streams, _, _ = socket.recv_fds(client, MAX_ORDER_BYTES, 3)
    order = json.loads(text)
    if not can_fork(order):
        client.send(json.dumps(None).encode())
        os._exit(0)
    if (pid := os.fork()) == 0:
        return order, streams
    for stream in streams:
        os.close(stream)
    threading.Thread(target=_kill_without_client, args=(client, pid), daemon=True).start()
    with suppress(BrokenPipeError):  # the client was killed
        client.send(json.dumps(pid).encode())
        code = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
        client.send(json.dumps(code).encode())
    os._exit(0)


def _kill_without_client(client: socket.socket, pid: int) -> None:
    with suppress(ConnectionResetError):
        client.recv(1)
    with suppress(ProcessLookupError):
        os.kill(pid, signal.SIGKILL)


def take_over(order: Order, streams: list[int]) -> None:
    """Give this process all that the client's was started with."""
    import numpy as np

    from edgetrain.common.usage_reports import disable_usage_reports

    for number, stream in enumerate(streams):
        os.dup2(stream, number)
        os.close(stream)
    os.chdir(order["folder"])
    os.umask(order["umask"])
    os.environ.clear()
    os.environ.update(order["variables"])
    disable_usage_reports()
    tempfile.tempdir = None
    np.random.seed()  # unlike Python's generator, NumPy's would repeat the server's numbers
    sys.path[0] = order["folder"]
    sys.argv = ["edgetrain", *order["words"]]
    # Python has noted whether the server's streams are terminals or can seek.
    is_unbuffered = bool(os.environ.get("PYTHONUNBUFFERED"))
    for number, (name, mode) in enumerate((("stdin", "r"), ("stdout", "w"), ("stderr", "w"))):
        earlier = getattr(sys, name)
        reopened = open(number, mode, encoding=earlier.encoding, errors=earlier.errors, closefd=False)  # noqa: SIM115
        if mode == "w" and (is_unbuffered or name == "stderr"):
            reopened.reconfigure(line_buffering=True)
        setattr(sys, name, reopened)
        setattr(sys, f"__{name}__", reopened)


def run_command() -> NoReturn:
    """Run the command, and end as Python does, but without freeing all objects: that would copy the server's memory."""
    try:
        runpy.run_module("edgetrain.cli", run_name="__main__", alter_sys=True)
        code = 0
    except SystemExit as ending:
        if not isinstance(ending.code, int | None):
            raise
        code = ending.code or 0
    threading._shutdown()
    atexit._run_exitfuncs()
    for stream in (sys.stdout, sys.stderr):
        with suppress(BrokenPipeError):  # the reader has gone, as in `edgetrain ... | head`
            stream.flush()
    os._exit(code)


if __name__ == "__main__":
    preload()
    take_over(*serve(socket.socket(fileno=int(sys.argv[1]))))
    run_command()
