"""The main program of function processes, like /var/runtime/bootstrap.py in Lambda.

It imitates Lambda's restrictions, such as read-only code and a limited /tmp, so that code which would fail on AWS fails
here, too. Then it runs AWS's runtime client. It is copied into the functions' own Python environment, so it imports no
other module of this project.

Its arguments are:

1. the inherited descriptor of a pipe whose other end stays open as long as the parent process lives;
2. the folder that corresponds to /opt in Lambda;
3. only for a fork server (`localcloud.functions.forking`), the descriptor of the socket for its orders.

A *fork server* imports common modules once, and then starts each function's process as a fork of itself, which is
faster than a new interpreter. An *order* is a request to it, and a *lifeline* is a pipe like that of argument 1.
"""

import contextlib
import ctypes
import errno
import fcntl
import gc
import importlib
import json
import os
import pwd
import resource
import select
import signal
import site
import socket
import sys
import types
from typing import Any

#: Linux's command for choosing the signal of a descriptor. Python's `fcntl` module does not have it on other systems.
F_SETSIG = 10
#: Environment variable with the modules that a fork server imports in advance, if they are installed.
PRELOADED = "LOCALCLOUD_PRELOADED"
#: Environment variable with the size of the function's temporary storage. This variable and `PRELOADED` are removed
#: when they are read, so that the function does not see them.
STORAGE_MB = "LOCALCLOUD_STORAGE_MB"
# The size of the buffer for one order or answer. An order has all of a function's environment variables.
ORDER_BYTES = 2**17
#: Lambda's limit for file descriptors.
OPEN_FILES = 1024
#: The flags of `open` that may change a file.
WRITING = os.O_WRONLY | os.O_RDWR | os.O_CREAT
#: Returns freed memory to the system. Only glibc has this function.
TRIM = getattr(ctypes.CDLL(None), "malloc_trim", lambda _padding: None)


def die_with_parent(pipe: int) -> None:
    """Have the kernel kill this process group when the pipe's other end closes, for whatever reason.

    Unlike PR_SET_PDEATHSIG, this does not depend on the thread that started the process, and includes the processes
    that the function starts. A negative descriptor means that another process does this (`localcloud.children.GUARD`).
    """
    if pipe < 0:
        return
    # With O_ASYNC, the kernel signals the pipe's owner when the pipe becomes readable, which its closing causes.
    # The signal is set to SIGKILL, and a negative owner is a process group.
    fcntl.fcntl(pipe, F_SETSIG, signal.SIGKILL)
    fcntl.fcntl(pipe, fcntl.F_SETOWN, -os.getpgrp())
    fcntl.fcntl(pipe, fcntl.F_SETFL, fcntl.fcntl(pipe, fcntl.F_GETFL) | os.O_ASYNC)
    closed = select.poll()
    closed.register(pipe)
    if closed.poll(0):  # it closed before the signal was set up
        sys.exit(1)


def find_layers(opt: str) -> None:
    """Set up Lambda's import order: code, layers, PYTHONPATH, the standard library, and the runtime's packages.

    `opt` is the folder that corresponds to /opt in Lambda. As there, a function's own PYTHONPATH replaces the layers.
    """
    python = f"python{sys.version_info.major}.{sys.version_info.minor}"
    folders = (f"{opt}/python/lib/{python}/site-packages", f"{opt}/python")
    layers = [folder for folder in folders if os.path.isdir(folder)]  # noqa: PTH112 (pathlib costs every cold start)
    # The first entry is this script's folder, which is dropped. `addsitedir` then processes the layers' `.pth` files.
    sys.path[0:1] = [] if "PYTHONPATH" in os.environ else layers
    for folder in layers:
        site.addsitedir(folder)


def keep_packages_read_only(opt: str) -> None:
    """Make Python refuse to write in the function's folder and its layers, which are read-only in Lambda.

    An audit hook does this, because file permissions would not stop root. As on AWS, a module that was deployed without
    bytecode is therefore compiled in every new interpreter. The runtime's packages keep their bytecode.
    """

    def refuse(event: str, arguments: tuple[Any, ...]) -> None:
        # The arguments of `open` are the path, the mode and the flags. A number as the path is an open descriptor.
        if event == "os.mkdir" or (event == "open" and arguments[2] & WRITING and not isinstance(arguments[0], int)):
            path = os.path.abspath(os.fsdecode(arguments[0]))  # noqa: PTH100 (pathlib costs every cold start)
            if path.startswith((opt, os.environ.get("LAMBDA_TASK_ROOT", opt))):
                raise OSError(errno.EROFS, os.strerror(errno.EROFS), arguments[0])

    sys.addaudithook(refuse)


def limit_process() -> None:
    """Apply Lambda's limits: 1,024 open files, no home folder, and no semaphores, because it has no /dev/shm."""
    most = min(OPEN_FILES, resource.getrlimit(resource.RLIMIT_NOFILE)[1])
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    find_user = pwd.getpwuid
    # The last two fields are the home folder and the shell.
    pwd.getpwuid = lambda uid: pwd.struct_passwd((*find_user(uid)[:5], os.devnull, ""))
    native: Any = importlib.import_module("_multiprocessing")

    def refuse(*_: object) -> None:
        raise OSError(errno.ENOSYS, os.strerror(errno.ENOSYS))

    native.SemLock = type("SemLock", (native.SemLock,), {"__new__": refuse})


def report_own_storage(folder: str, megabytes: int) -> None:
    """Make `os.statvfs` and `shutil.disk_usage` report the function's /tmp for `folder`, not this machine's disk."""
    of_machine = os.statvfs

    def statvfs(path: str | int) -> os.statvfs_result:
        # Importing pathlib at the top would slow every cold start.
        from pathlib import Path

        disk = of_machine(path)
        if isinstance(path, int) or not Path(os.fsdecode(path)).resolve().is_relative_to(Path(folder).resolve()):
            return disk
        blocks = (megabytes << 20) // disk.f_frsize
        used = sum(file.lstat().st_blocks * 512 for file in Path(folder).rglob("*")) // disk.f_frsize
        free = max(0, min(blocks - used, disk.f_bavail))
        # The fields 2 to 4 are the total, free and available blocks. `st_blocks` above always counts 512 bytes.
        return os.statvfs_result((*disk[:2], blocks, free, free, *disk[5:]))

    os.statvfs = statvfs  # type: ignore[assignment]


def serve_function() -> None:
    """Run the runtime client for the function in the environment variables.

    The client comes from the runtime, even if a layer has another version.
    It reads the environment when it is imported.
    """
    sys.path.insert(0, os.environ["LAMBDA_RUNTIME_DIR"])
    from awslambdaric.bootstrap import run
    from awslambdaric.lambda_config import LambdaConfigProvider
    from awslambdaric.lambda_runtime_client import LambdaRuntimeClient

    class Client(LambdaRuntimeClient):  # type: ignore[misc] # it is untyped
        """Returns freed memory to the system before it waits, because the cloud keeps many idle processes."""

        def wait_next_invocation(self) -> object:
            TRIM(0)
            return super().wait_next_invocation()

    # The function's code takes the place of the runtime's folder, which was first only for the imports above.
    sys.path[0] = os.environ["LAMBDA_TASK_ROOT"]
    # This value is set only now, because `find_layers` takes any PYTHONPATH for the function's own. The runtime client
    # reads the handler's name from the arguments.
    os.environ.setdefault("PYTHONPATH", os.environ["LAMBDA_RUNTIME_DIR"])
    sys.argv[1:] = [os.environ["_HANDLER"]]
    config = LambdaConfigProvider(sys.argv)
    run(config.handler, Client(config.api_address, config.use_thread_polling))


def preload() -> list[str]:
    """Import the modules that forks share.

    Return the top-level names of all modules that were looked for, found or not. A function can use this server only if
    its layers have the same files for these names.
    """
    sought = set(sys.modules)
    # An import hook that records each name and finds nothing, so that the usual import follows.
    recorder = types.SimpleNamespace(find_spec=lambda name, *_: sought.add(name))
    sys.meta_path.insert(0, recorder)
    gc.disable()  # a collection would leave gaps in shared pages, and each fork would copy the pages to fill them
    for name in os.environ.pop(PRELOADED, "").split():
        with contextlib.suppress(Exception):  # the function that imports it will report the error
            importlib.import_module(name)
    sys.meta_path.remove(recorder)
    # Later collections skip all objects so far, and so do not write to the pages that forks share.
    gc.freeze()
    gc.enable()
    TRIM(0)
    return sorted({name.partition(".")[0] for name in sought})


def serve_forks(orders: socket.socket) -> str:
    """Run as a fork server. This function returns only in a fork, with the folder of that function's layers.

    An order is a JSON object. With `sought` it asks for the names that `preload` has looked for, and with `wait` for
    the exit status of a fork. Any other order starts a fork, and comes with the descriptors of its two pipes.
    """
    sought = preload()
    while True:
        message, descriptors, _, _ = socket.recv_fds(orders, ORDER_BYTES, 2)
        # The cloud has closed the socket.
        if not message:
            os._exit(0)
        order = json.loads(message)
        if "sought" in order:
            orders.send(json.dumps(sought).encode())
            continue
        if "wait" in order:
            _, status = os.waitpid(order["wait"], 0)
            orders.send(json.dumps(os.waitstatus_to_exitcode(status)).encode())
            continue
        pid = os.fork()
        if pid == 0:
            orders.close()
            # This is the server's own lifeline. The fork has received another one.
            os.close(int(sys.argv[1]))
            become(order["variables"], order["opt"], *descriptors)
            return str(order["opt"])
        # Both processes set the group, so it exists before the answer, whichever of them runs first.
        with contextlib.suppress(OSError):  # the fork has already done it
            os.setpgid(pid, pid)
        for descriptor in descriptors:
            os.close(descriptor)
        orders.send(json.dumps(pid).encode())


def become(variables: dict[str, str], opt: str, pipe: int, output: int) -> None:
    """Turn a new fork into a function's process, with its own process group, output, folder and variables."""
    os.setpgid(0, 0)
    die_with_parent(pipe)
    os.dup2(output, 1)
    os.dup2(output, 2)
    os.close(output)
    os.chdir(variables["LAMBDA_TASK_ROOT"])
    os.environ.clear()
    os.environ.update(variables)
    if brings_its_own(os.listdir()):  # noqa: PTH208 (pathlib costs every cold start)
        # The preloaded modules would be the wrong ones for this function, so it gets a new interpreter.
        os.set_inheritable(pipe, True)
        # This keeps the interpreter, its options and this script, and drops the script's arguments.
        program = sys.orig_argv[: -len(sys.argv) + 1]
        os.execv(program[0], [*program, str(pipe), opt])  # noqa: S606 (no shell is wanted)


def brings_its_own(names: list[str]) -> bool:
    """Return whether a package's top-level `names` shadow an imported module, or include shared libraries.

    The function's folder and its `lib` are on LD_LIBRARY_PATH, which takes effect only when a program starts.
    """
    imported = {name.partition(".")[0] for name in sys.modules}
    return any(name == "lib" or ".so" in name or name.partition(".")[0] in imported for name in names)


def main() -> None:
    """Run as a function's process or as a fork server."""
    pipe, opt, *orders = sys.argv[1:]
    die_with_parent(int(pipe))
    # The runtime client needs simplejson. It is imported before the layers are on the path, so that the runtime's
    # version is used, and forks share it.
    importlib.import_module("simplejson")
    without_layers = list(sys.path)
    keep_packages_read_only(opt)
    find_layers(opt)
    if orders:
        function_opt = serve_forks(socket.socket(fileno=int(orders[0])))
        # Only forks get here. A function's layers may differ from those with which the server has started.
        if function_opt != opt:
            sys.path[:] = without_layers
            keep_packages_read_only(function_opt)
            find_layers(function_opt)
    report_own_storage(os.environ["TMPDIR"], int(os.environ.pop(STORAGE_MB)))
    limit_process()
    serve_function()


if __name__ == "__main__":
    main()
