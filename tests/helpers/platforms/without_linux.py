"""Take away from Python on Linux what it lacks on macOS. `install` makes a virtual environment do this at every start.

The virtual environments that such a Python creates do the same, so it applies to Lambda functions, too.
Only this project's code is denied /proc and /sys: libraries have other ways on macOS.
"""

import errno
import os
import resource
import select
import socket
import sys
import time

MISSING = {
    os: (
        *("pidfd_open", "memfd_create", "eventfd", "pipe2", "posix_fadvise", "posix_fallocate", "fdatasync"),
        *("copy_file_range", "splice", "sched_getaffinity", "sched_setaffinity", "waitid", "getresuid"),
        *("O_TMPFILE", "O_PATH", "O_DIRECT"),
    ),
    select: ("epoll",),
    resource: ("prlimit",),
    time: ("CLOCK_BOOTTIME",),
}
F_SETSIG = 10
OPEN_FILES = 256
#: Prefixes of the modules of this project, including those that run as programs.
OURS = ("edgetrain", "localcloud", "stacks", "training_jobs", "handler", "bootstrap", "__main__")


def install(environment, starts):
    """Apply this module to a virtual environment.

    Each of its processes appends its command line to the file `starts`.
    """
    packages = os.path.join(environment, "lib", "python{}.{}".format(*sys.version_info), "site-packages")  # noqa: PTH118
    os.symlink(__file__, f"{packages}/without_linux.py")  # noqa: PTH211
    with open(f"{packages}/without_linux.pth", "w") as file:  # noqa: PTH123
        file.write(f"import without_linux; without_linux.take_away({str(starts)!r})\n")


def take_away(starts):
    if not hasattr(socket.socketpair, "is_restricted"):  # Python may read a .pth file twice
        with open(starts, "a") as file:  # noqa: PTH123
            file.write(f"{os.getpid()} {' '.join(sys.orig_argv[1:])!r}\n")
        for module, names in MISSING.items():
            for name in names:
                vars(module).pop(name, None)
        os.process_cpu_count = os.cpu_count  # as where `sched_getaffinity` is missing
        resource.setrlimit(resource.RLIMIT_NOFILE, (OPEN_FILES, resource.getrlimit(resource.RLIMIT_NOFILE)[1]))
        _restrict_socket_pairs()
        _pass_on(starts)
        sys.addaudithook(_audit)


def _restrict_socket_pairs():
    unrestricted = socket.socketpair

    def socketpair(family=None, kind=socket.SOCK_STREAM, proto=0):
        if kind == socket.SOCK_SEQPACKET:
            raise _error(errno.EPROTONOSUPPORT)
        return unrestricted(family, kind, proto)

    socketpair.is_restricted = True
    socket.socketpair = socketpair


def _pass_on(starts):
    import venv

    venv.EnvBuilder.post_setup = lambda _builder, context: install(context.env_dir, starts)


def _audit(event, arguments):
    if event in {"open", "os.scandir", "os.listdir"}:
        if f"{arguments[0]}/".startswith(("/proc/", "/sys/")) and _caller_is_ours():
            raise _error(errno.ENOENT)
    elif event == "fcntl.fcntl" and arguments[1] == F_SETSIG:
        raise _error(errno.EINVAL)
    elif event == "ctypes.dlsym" and arguments[1] == "syscall" and _caller_is_ours():  # macOS has other numbers
        raise _error(errno.ENOSYS)
    elif event == "os.fork" and _caller_is_ours():  # it exists, but system libraries may abort in the fork
        raise _error(errno.ENOTSUP)
    elif event == "import" and arguments[0] == "runtime_client" and str(arguments[1]).endswith(".so"):
        raise ImportError("awslambdaric compiles its client only on Linux")


def _caller_is_ours():
    frame = sys._getframe(2)
    while frame and frame.f_globals.get("__name__", "").partition(".")[0] in sys.stdlib_module_names:
        frame = frame.f_back
    return frame is not None and frame.f_globals.get("__name__", "").startswith(OURS)


def _error(number):
    return OSError(number, os.strerror(number))
