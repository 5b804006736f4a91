"""Run the embedded cloud, with a process for each account: start it, find it, stop it.

This file has both sides. `start` runs this very module as a detached child process, and waits for one line of JSON on a
pipe: the cloud's URLs, or its error. In the child, `main` calls `serve`, which locks the data directory and runs the
cloud until a signal arrives. Other processes find the cloud by its pid file (`running.py`).

`python -m localcloud` and Edgetrain's commands call `start`, `stop` and `status`. Every cloud has a *first* account,
which gets the chosen port. An *additional* account imitates another AWS account, such as a data owner's. It has its own
process on a free port, and the data directory `accounts/<id>` inside the first one's. A `Place` is an account's id and
region, and `HERE` is that of this process. Each process has two servers: one for AWS's APIs, and one for web sites.
"""

import gc
import json
import os
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import replace
from importlib.util import find_spec
from pathlib import Path
from types import FrameType
from typing import TYPE_CHECKING, Any, Final

from localcloud import errors, system
from localcloud.accounts import folders
from localcloud.errors import (
    CloudAlreadyRunning,
    CloudDidNotStart,
    PackageMissing,
    PortInUse,
    StoreUnreadable,
    UsageError,
)
from localcloud.place import ACCOUNT, ACCOUNT_VARIABLE, FIRST, HERE, REGION, REGION_VARIABLE, Place
from localcloud.running import PID_FILE, description_of, from_description, is_running, make_data_dir, write_pid_file
from localcloud.running import RunningCloud as RunningCloud
from localcloud.running import status as status
from localcloud.settings import DEFAULTS, Settings

if TYPE_CHECKING:
    from localcloud.server import CloudServer

DEFAULT_PORT: Final = 4566
#: Locked for as long as an account's process uses its data directory.
LOCK_FILE: Final = "cloud.lock"
#: Held while an additional account is being started, so that a second caller waits for it.
START_LOCK_FILE: Final = "start.lock"
LOG_FILE: Final = "cloud.log"
WEB_PORT_FILE: Final = "web-port"
#: Thresholds of the garbage collector.
#: Full collections are rare, because most objects are modules and service models, which stay.
COLLECTIONS: Final = (2000, 10, 50)
#: Timeouts in seconds: for a start, including the restoration of data, and for a stop before the process is killed.
START_SECONDS: Final = 300.0
STOP_SECONDS: Final = 15.0
# Seconds between checks for a process's end or a free lock, and the length of each sleep while waiting for a signal.
LOOK_SECONDS: Final = 0.02
SIGNAL_SECONDS: Final = 0.2
#: How long a start waits for the lock: a killed cloud holds it until its last thread has ended.
LOCK_SECONDS: Final = 10.0
#: Environment variable with the descriptor to which the child writes one line of JSON:
#: its URLs, or the reason for its failure.
REPORT_FD: Final = "LOCALCLOUD_REPORT"
#: The child's environment. Without this limit, glibc keeps 15 MB of freed memory in separate arenas for the server's
#: many threads.
FEW_ARENAS: Final = {"MALLOC_ARENA_MAX": "2"}
#: Packages that the cloud needs in addition to the core installation.
NEEDED: Final = ("awslambdaric", "cheroot", "moto", "psutil")


def start(data_dir: Path, *, port: int = DEFAULT_PORT, settings: Settings = DEFAULTS) -> RunningCloud:
    """Start a cloud in the background, with the additional accounts that it has, and wait until it answers.

    Port 0 selects any free port.

    Raises:
        PackageMissing: a package that the cloud needs is not installed.
        CloudAlreadyRunning: a cloud already runs on this data directory.
        PortInUse: another program uses the port.
        StoreUnreadable: the data directory cannot be read.
        CloudDidNotStart: the process ended; the reason is in its log.
    """
    check_packages()
    data_dir = data_dir.absolute()
    _refuse_second(data_dir)
    stopped = [folder for folder in folders.additional_folders(data_dir) if status(folder) is None]
    try:
        # The additional accounts start first, because the first account resumes executions that may call them.
        with ThreadPoolExecutor() as threads:
            failures = [
                failure for failure in threads.map(lambda folder: _restart(folder, settings), stopped) if failure
            ]
        running = _start_process(data_dir, port, settings)
    except BaseException:
        _stop_processes(stopped)
        raise
    # `running.failures` has the first account's incomplete stacks. The other accounts' failures are added.
    return replace(running, failures=(*running.failures, *failures))


def start_account(
    data_dir: Path, account: str, *, region: str | None = None, settings: Settings = DEFAULTS
) -> RunningCloud:
    """Start an additional account of the cloud on `data_dir`, on a free port, or return it if it runs. Thread-safe.

    A new account is created in `region`, by default in the first account's. The first account does not have to run.

    Raises:
        UsageError: the id or the region is invalid, the id is the first account's,
            or the account exists in another region.
        PackageMissing: a package that the cloud needs is not installed.
        StoreUnreadable: the account's data directory cannot be read.
        CloudDidNotStart: the process ended; the reason is in its log.
    """
    import fcntl

    check_packages()
    folder = folders.folder_of(data_dir.absolute(), account)
    if account == FIRST.account:
        raise UsageError(f"{account} is the first account of the embedded cloud", "choose another id for a further one")
    if region is not None:
        folders.check_region(region)
    make_data_dir(data_dir)
    make_data_dir(folder)
    with (folder / START_LOCK_FILE).open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        # The account is new if its place is not recorded yet.
        if not folders.is_further(folder):
            folders.record_place(folder, Place(account, region or FIRST.region))
        if region not in {None, (existing := folders.place_in(folder).region)}:
            raise UsageError(
                f"account {account} is in {existing}, not in {region}", "an account has only one region here"
            )
        # The record of IAM's decisions and a changed quota of Lambda apply only to the first account.
        further = replace(settings, decisions=None, replayable=False, lambda_concurrency=DEFAULTS.lambda_concurrency)
        return status(folder) or _start_process(folder, 0, further)


def _restart(folder: Path, settings: Settings) -> str | None:
    """Start an additional account that exists. Return what failed, if anything did."""
    try:
        # `start_account` accepts the data directory of any account of the cloud. This one is named by its id.
        failures = start_account(folder, folder.name, settings=settings).failures
    except (CloudAlreadyRunning, CloudDidNotStart, StoreUnreadable) as error:
        failures = (str(error),)
    return f"account {folder.name}: {'; '.join(failures)}" if failures else None


def check_packages() -> None:
    """Raise `PackageMissing` if a package that the cloud needs is not installed."""
    if missing := [package for package in NEEDED if find_spec(package) is None]:
        raise PackageMissing(f"the embedded cloud needs {', '.join(missing)}", f"pip install {' '.join(missing)}")


def _start_process(data_dir: Path, port: int, settings: Settings) -> RunningCloud:
    """Start the process of the account that has this data directory."""
    place = folders.place_in(data_dir)
    variables = {ACCOUNT_VARIABLE: place.account, REGION_VARIABLE: place.region}
    make_data_dir(data_dir)
    log = data_dir / LOG_FILE
    reading, writing = os.pipe()
    command = [sys.executable, "-m", __name__, str(data_dir), str(port), settings.to_json()]
    with log.open("ab") as output, os.fdopen(reading, "rb") as report:
        try:
            child = subprocess.Popen(
                command,
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                start_new_session=True,
                pass_fds=[writing],
                env=FEW_ARENAS | os.environ | variables | {REPORT_FD: str(writing)},
            )
        finally:
            # With only the child holding the writing end, reading returns at once if the child dies.
            os.close(writing)
        try:
            return _await_report(child, report, log, data_dir)
        except BaseException:
            child.kill()
            child.wait()
            raise


def _await_report(child: "subprocess.Popen[bytes]", report: Any, log: Path, data_dir: Path) -> RunningCloud:
    """Wait for the child's line on the pipe `report`, and return its cloud, or raise the error that it reports."""
    # Killing the child closes the pipe, which ends the blocking read with an empty line.
    timer = threading.Timer(START_SECONDS, child.kill)
    timer.start()
    try:
        line = report.readline()
    finally:
        timer.cancel()
    if not line:
        code = child.wait()
        raise CloudDidNotStart(f"the embedded cloud failed to start (exit code {code}): see {log}")
    status = json.loads(line)
    if "error" in status:
        child.wait()
        # `main` reports the name of a class in `errors`, and the same error is raised here.
        raise getattr(errors, status["error"])(status["fact"], status["remedy"])
    # The process continues independently. Setting its return code prevents a warning of the interpreter.
    child.returncode = 0
    return from_description(status, data_dir)


def _refuse_second(data_dir: Path) -> None:
    """Raise `CloudAlreadyRunning` if a cloud runs on this data directory."""
    running = status(data_dir)
    if running is not None:
        raise CloudAlreadyRunning(
            f"an embedded cloud already runs on {data_dir} (process {running.pid}, {running.endpoint})",
            "stop it with `python -m localcloud down`, or choose another --data-dir",
        )


def stop(data_dir: Path) -> RunningCloud | None:
    """Stop the cloud of a data directory with its additional accounts, and wait until they have ended.

    Returns the cloud that was stopped, or None if none was running. Given the data directory of an additional account,
    this stops only that account.
    """
    # The first account ends first, so that its executions are interrupted and do not fail for lack of the others.
    running = _stop_process(data_dir)
    _stop_processes(folders.additional_folders(data_dir))
    return running


def _stop_processes(data_dirs: Sequence[Path]) -> None:
    with ThreadPoolExecutor(max(1, len(data_dirs))) as threads:
        list(threads.map(_stop_process, data_dirs))


def _stop_process(data_dir: Path) -> RunningCloud | None:
    """End one account's process with SIGTERM, or after `STOP_SECONDS` with SIGKILL. Return None if none runs."""
    running = status(data_dir)
    if running is None:
        return None
    for signal_number in (signal.SIGTERM, signal.SIGKILL):
        with suppress(ProcessLookupError):
            os.kill(running.pid, signal_number)
        if _is_gone_within(STOP_SECONDS, running):
            break
    (running.data_dir / PID_FILE).unlink(missing_ok=True)
    return running


def _is_gone_within(seconds: float, running: RunningCloud) -> bool:
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        if not is_running(running):
            with suppress(ChildProcessError):  # a child process remains a zombie until its exit status is read
                os.waitpid(running.pid, os.WNOHANG)
            return True
        time.sleep(LOOK_SECONDS)
    return False


def serve(
    data_dir: Path,
    *,
    port: int,
    on_ready: Callable[[RunningCloud], None],
    settings: Settings = DEFAULTS,
) -> None:
    """Run a cloud in this process until SIGINT or SIGTERM. Call this in the main thread.

    `on_ready` is called once the cloud answers. A signal interrupts it, and an exception from it ends the cloud.

    Raises:
        CloudAlreadyRunning: a cloud already runs on this data directory.
        PortInUse: another program uses the port.
        StoreUnreadable: the data directory cannot be read.
    """
    data_dir = data_dir.absolute()
    make_data_dir(data_dir)
    if system.PORTABLE:  # each function process needs several descriptors
        system.allow_many_files()
    # A signal raises `_Interrupted` in this thread, which is the normal way for the cloud to end.
    with lock_data_dir(data_dir), _signals() as signals, suppress(_Interrupted):
        from localcloud.server import CloudServer, stop_servers, web_server

        server = CloudServer(port)
        servers = [server]
        try:
            servers.append(web_server(server.port, data_dir / WEB_PORT_FILE, free=port == 0))
            _serve(server, servers[-1], data_dir, on_ready, signals, settings)
        finally:
            stop_servers(servers)


def _serve(
    server: "CloudServer",
    web: "CloudServer",
    data_dir: Path,
    on_ready: Callable[[RunningCloud], None],
    signals: "_Signals",
    settings: Settings,
) -> None:
    """Restore the cloud's state, answer requests until a signal arrives, and then close the cloud."""
    from localcloud.cloud import EmbeddedCloud
    from localcloud.iam.composed import ObservationFile

    # Objects, items and moto's records are restored before the servers answer, and the stacks after that. The pid file
    # comes last, so that `status` finds only a cloud that is ready.
    path = settings.decisions
    # `observe` gets IAM's decisions, and `record` the requests to DynamoDB. Both write to the same file.
    observe = None if path is None else ObservationFile(Path(path), replayable=settings.replayable)
    record = observe.append if observe is not None and settings.replayable else None
    cloud = EmbeddedCloud(data_dir, server.endpoint, web.endpoint, settings, observe, record)
    try:
        data = cloud.restore_data()
        server.start(cloud.application)
        web.start(cloud.web)
        # `warm_up` loads the descriptions of AWS's services in advance, for a first deployment. Restored stacks load
        # those that they need themselves, and an additional account uses few of them.
        if not data.objects and HERE == FIRST:
            cloud.warm_up()
        restored = cloud.restore_stacks(data)
        running = RunningCloud(
            os.getpid(),
            server.endpoint,
            data_dir,
            system.started_at(os.getpid()) or 0.0,
            web.endpoint,
            str(restored),
            restored.failures,
            ACCOUNT,
            REGION,
        )
        write_pid_file(running)
        on_ready(running)
        signals.wait()
    finally:
        # A further signal must not interrupt the clean-up.
        signals.ignore()
        (data_dir / PID_FILE).unlink(missing_ok=True)
        cloud.close()


class _Interrupted(BaseException):
    """SIGINT or SIGTERM has arrived. The signal's handler raises this in the main thread, wherever that is.

    It is not an `Exception`, so that `except Exception` does not swallow it.
    """


class _Signals:
    """Converts SIGINT and SIGTERM to a single exception in the main thread."""

    def __init__(self) -> None:
        self._ignored = False

    def handle(self, _number: int, _frame: FrameType | None) -> None:
        if not self._ignored:
            self._ignored = True
            raise _Interrupted

    def ignore(self) -> None:
        self._ignored = True

    @staticmethod
    def wait() -> None:
        """Wait for a signal. `signal.pause` would miss one that another thread receives."""
        while True:
            time.sleep(SIGNAL_SECONDS)


@contextmanager
def _signals() -> Iterator[_Signals]:
    """Handle SIGINT and SIGTERM with a `_Signals` within the block, and restore the earlier handlers afterwards."""
    signals = _Signals()
    before = {number: signal.signal(number, signals.handle) for number in (signal.SIGINT, signal.SIGTERM)}
    try:
        yield signals
    finally:
        for number, handler in before.items():
            signal.signal(number, handler)


@contextmanager
def lock_data_dir(data_dir: Path) -> Iterator[None]:
    """Lock the data directory, or raise `CloudAlreadyRunning`.

    The lock is released when the process ends, for whatever reason.
    """
    import fcntl

    end = time.monotonic() + LOCK_SECONDS
    with (data_dir / LOCK_FILE).open("w") as lock:
        while True:
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
                break
            except OSError as error:
                # This raises at once if the lock's holder is a running cloud. Otherwise, the lock may soon be free.
                _refuse_second(data_dir)
                if time.monotonic() >= end:
                    raise CloudAlreadyRunning(f"an embedded cloud is starting or stopping on {data_dir}") from error
            time.sleep(LOOK_SECONDS)
        yield


def main(arguments: list[str]) -> int:
    """Run a cloud that reports to the process that started it, and return the exit code.

    `arguments` are those of `_start_process`: the data directory, the port, and the settings as JSON.
    """
    import logging

    gc.set_threshold(*COLLECTIONS)
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(levelname)s %(name)s: %(message)s")
    logging.getLogger("botocore").setLevel(logging.WARNING)
    data_dir = Path(arguments[0])
    port = int(arguments[1])
    settings = Settings.from_json(arguments[2])
    # The variable is removed, so that this process's children do not inherit it.
    report = int(os.environ.pop(REPORT_FD))

    def send_report(message: dict[str, Any]) -> None:
        with suppress(BrokenPipeError), os.fdopen(report, "w") as pipe:
            pipe.write(json.dumps(message) + "\n")

    def ready(running: RunningCloud) -> None:
        send_report(description_of(running))

    try:
        serve(data_dir, port=port, on_ready=ready, settings=settings)
    except (CloudAlreadyRunning, PortInUse, StoreUnreadable) as error:
        send_report({"error": type(error).__name__, "fact": error.fact, "remedy": error.remedy})
        return 2
    gc.freeze()  # the cloud has closed its files; Python would spend another second freeing its objects
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
