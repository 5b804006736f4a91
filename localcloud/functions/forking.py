"""Start function processes as forks of a process that has already imported the common modules.

Starting Python, boto3 and the project's layers takes longer than most functions run.
A fork server does it once for all functions whose layers have the same files for these modules.
Each function process is a fork with its own variables, folder, layers and output.

`opt` is the folder with a function's unpacked layers, which is /opt in Lambda. A process's *lifeline* is a pipe whose
closing ends it. An *order* is a JSON request to a fork server; with `sought`, it asks for the top-level modules that
the server looked for while it preloaded.
"""

import json
import os
import signal
import socket
import subprocess
import threading
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

from localcloud.children import Tied, pipes
from localcloud.functions import bootstrap
from localcloud.functions.pool import PoolClosed
from localcloud.functions.runtime import Runtime
from localcloud.settings import PRELOADED

#: Prefixes of variables that only take effect when Python starts or imports a library.
AT_START: Final = ("PYTHON", "LD_", "LC_", "LANG", "TZ", "MALLOC_", "OMP_", "OPENBLAS_", "MKL_", "NPY_", "PYDANTIC_")
LIBRARIES: Final = "LD_LIBRARY_PATH"


@dataclass
class Forked(Tied):
    """A function process that is a child of a fork server."""

    server: "ForkServer"
    _status: int | None = field(default=None, init=False)

    def wait(self) -> int:
        """Return the exit status, after the process has ended."""
        if self._status is None:
            self._status = self.server.wait(self.pid)
            # This releases the count that `ForkServers._server` took. Only the server can wait for its child.
            self.server.needed(-1)
        return self._status


class ForkServer:
    """A process that forks on request. It runs `localcloud.functions.bootstrap`."""

    def __init__(self, command: Sequence[str | Path], opt: Path, variables: Mapping[str, str]) -> None:
        self._lock = threading.Lock()
        self._counting = threading.Lock()
        self._opt = opt
        # Folder of layers -> the result of `fits`. These folders never change, so the result stays true.
        self._fitting = {opt: True}
        self.needs = 0  # processes not yet waited for, including those about to start
        self._orders, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        with theirs, pipes() as descriptors:
            self._process = subprocess.Popen(
                [*command, str(descriptors.theirs), opt, str(theirs.fileno())],
                cwd=opt,
                env=variables,
                stdin=subprocess.DEVNULL,
                pass_fds=(descriptors.theirs, theirs.fileno()),
                start_new_session=True,
            )
        self._lifeline = descriptors.lifeline
        os.close(descriptors.output)  # it shares the cloud's output

    def needed(self, more: int) -> None:
        """Change the number of processes that need this server."""
        with self._counting:
            self.needs += more

    def fits(self, opt: Path) -> bool:
        """Return whether this server would have imported the same files with the layers in `opt`.

        One that has ended fits no others.
        """
        if opt not in self._fitting:
            try:
                sought = self._ask({"sought": True})
            except OSError:
                return False
            self._fitting[opt] = files_for(sought, opt) == files_for(sought, self._opt)
        return self._fitting[opt]

    def fork(self, opt: Path, variables: Mapping[str, str]) -> Forked:
        """Start a process with these layers and variables.

        Raises:
            OSError: this server has ended.
        """
        with pipes() as descriptors:
            pid = self._ask({"opt": str(opt), "variables": dict(variables)}, descriptors.theirs, descriptors.printing)
        return Forked(pid, descriptors.lifeline, descriptors.output, self)

    def wait(self, pid: int) -> int:
        """Return the exit status of a process. If this server was killed, the process counts as killed, too."""
        try:
            return int(self._ask({"wait": pid}))
        except OSError:
            return -signal.SIGKILL

    def close(self) -> None:
        """End the server, but not its forks."""
        with self._lock:
            self._orders.close()
        os.close(self._lifeline)
        self._process.wait()

    def _ask(self, order: Mapping[str, Any], *descriptors: int) -> Any:
        with self._lock:
            socket.send_fds(self._orders, [json.dumps(order).encode()], descriptors)
            answer = self._orders.recv(bootstrap.ORDER_BYTES)
        if not answer:
            raise BrokenPipeError
        return json.loads(answer)


class ForkServers:
    """The fork servers: one for each combination of preloaded files and of variables that Python reads at its start."""

    def __init__(self, preloaded: Sequence[str] = PRELOADED) -> None:
        """`preloaded` are modules that each server imports for its forks."""
        self._preloaded = " ".join(preloaded)
        self._lock = threading.Lock()
        self._servers: dict[tuple[Hashable, Path], ForkServer] = {}
        self._closed = False

    def start(self, runtime: Runtime, opt: Path, variables: Mapping[str, str]) -> Forked:
        """Start a function process. `opt` corresponds to /opt in Lambda.

        Raises:
            PoolClosed: the servers are closed.
        """
        startup_variables = at_start(variables, opt)
        kind = (runtime, frozenset(startup_variables.items()))
        command = (runtime.python, runtime.bootstrap)
        with self._lock:
            known = [(folder, server) for (other, folder), server in self._servers.items() if other == kind]
        # A running server is reused if its layers have the same files for the preloaded modules.
        server_opt = next((folder for folder, server in known if server.fits(opt)), opt)
        key = kind, server_opt

        def make() -> ForkServer:
            return ForkServer(command, server_opt, {**startup_variables, bootstrap.PRELOADED: self._preloaded})

        server = self._server(key, make)
        try:
            return server.fork(opt, variables)
        except OSError:  # it was killed, or closed because it was idle
            self._close_servers(lambda worker: worker is server)
            return self._server(key, make).fork(opt, variables)

    def close(self) -> None:
        """End all servers."""
        with self._lock:
            self._closed = True
        self._close_servers(lambda _: True)

    def _server(self, key: tuple[Hashable, Path], make: Callable[[], ForkServer]) -> ForkServer:
        """Return the server for this key, and mark it as needed."""
        if key not in self._servers:
            self._close_servers(
                lambda server: not server.needs
            )  # usually one with the layers that a deployment has replaced
        with self._lock:
            if self._closed:
                raise PoolClosed
            if key not in self._servers:
                self._servers[key] = make()
            self._servers[key].needed(1)
            return self._servers[key]

    def _close_servers(self, leaves: Callable[[ForkServer], bool]) -> None:
        with self._lock:
            leaving = {key: server for key, server in self._servers.items() if leaves(server)}
            for key in leaving:
                del self._servers[key]
        for server in leaving.values():
            server.close()


def at_start(variables: Mapping[str, str], opt: Path) -> dict[str, str]:
    """Return the variables with which a fork server has to start, because they have no effect later.

    The library path loses the function's own folder, and the folders that its layers lack, so that different functions
    can share a server.
    """
    chosen = {name: value for name, value in variables.items() if name.startswith(AT_START)}
    task = variables["LAMBDA_TASK_ROOT"]
    folders = [folder for folder in chosen.get(LIBRARIES, "").split(os.pathsep) if not folder.startswith(task)]
    existing = [folder for folder in folders if not Path(folder).is_relative_to(opt) or Path(folder).exists()]
    return chosen | {LIBRARIES: os.pathsep.join(existing)}


def files_for(modules: Collection[str], opt: Path) -> dict[str, int | str]:
    """Return path -> identity of the files that the layers in `opt` have for these top-level modules.

    The identity is the inode, because all functions with the same layer have hard links to the same files. Symbolic
    links and `.pth` files can refer to other layers, so they are identified by their full paths.
    """
    folders = [*opt.glob("python"), *opt.glob("python/lib/python*/site-packages")]
    entries = [entry for folder in folders if folder.is_dir() for entry in os.scandir(folder)]
    used = [entry for entry in entries if entry.name.partition(".")[0] in modules or entry.name.endswith(".pth")]
    return {path.removeprefix(str(opt)): identity for path, identity in _identify_files(used)}


def _identify_files(entries: Iterable[os.DirEntry[str]]) -> Iterator[tuple[str, int | str]]:
    """Yield path and identity of the files among and below a folder's entries.

    They are thousands, for which pathlib is too slow.
    """
    for entry in entries:
        if entry.is_symlink() or entry.name.endswith(".pth"):
            yield entry.path, entry.path
        elif entry.is_dir():
            yield from _identify_files(list(os.scandir(entry)))
        else:
            yield entry.path, entry.stat().st_ino
