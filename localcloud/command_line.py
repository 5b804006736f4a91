"""The commands of `python -m localcloud`: `up`, `down`, `status` and `env`.

They run any serverless CDK application in the embedded cloud, and `__main__.py` calls `main`. A cloud is a separate
process (`process.py`), which is identified by its *data directory*, the folder with its state. `process.status` returns
the `RunningCloud` of such a folder, or None. Without `--detach`, `up` only waits for that process, and stops it on
Ctrl-C.

Results go to standard output (`_print`), and everything else to standard error (`_note`). The errors take two texts:
what has happened, and the remedy.
"""

import argparse
import os
import shlex
import signal
import sys
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from types import FrameType
from typing import Final

from localcloud import process
from localcloud.application import KEY, Application, bring_up
from localcloud.deployment import read_outputs
from localcloud.errors import CloudDidNotStart, CloudNotRunning, LocalCloudError, PortInUse, UsageError
from localcloud.found import running_clouds
from localcloud.process import DEFAULT_PORT, RunningCloud
from localcloud.proxies import reached_directly
from localcloud.settings import DEFAULTS
from localcloud.synthesis import read_project

DATA_DIR: Final = Path(".localcloud")
#: Seconds between checks of a cloud in the foreground.
LOOK_SECONDS: Final = 1.0
# The exit code that shells use for Ctrl-C: 128 plus the number of SIGINT.
INTERRUPTED: Final = 130

DESCRIPTION: Final = """\
Run serverless CDK applications in a cloud on this machine, without an AWS account and without Docker. \
IAM policies are enforced.

  cd my-cdk-app
  python -m localcloud up --detach       start a cloud and deploy; run it again after changes
  eval "$(python -m localcloud env)"     make AWS clients in this shell use the cloud
  python -m localcloud down              stop the cloud; its data remain in .localcloud
"""
UP: Final = """\
Deploy the CDK application of this folder.

Synthesises the app with the command in cdk.json, like `cdk synth`. \
Then starts a cloud, which restores the state in its data
directory, and deploys the stacks. If the cloud is already running, only deploys the changes. \
Prints the stack outputs to
standard output, and everything else to standard error.
"""


def main(arguments: Sequence[str] | None = None) -> int:
    """Run a command. Return 0 on success, 2 for an error that the user can fix, and 1 for any other."""
    options = _parser().parse_args(arguments)
    try:
        with _signals_interrupt():
            options.run(options)
    except LocalCloudError as error:
        _note(str(error))
        return 1 if isinstance(error, CloudDidNotStart) else 2
    except KeyboardInterrupt:
        return INTERRUPTED
    return 0


def _parser() -> argparse.ArgumentParser:
    """Build the parser. Each command stores its function in the option `run`."""
    raw = argparse.RawDescriptionHelpFormatter
    parser = argparse.ArgumentParser(prog="python -m localcloud", description=DESCRIPTION, formatter_class=raw)
    commands = parser.add_subparsers(metavar="COMMAND", required=True)
    common = argparse.ArgumentParser(add_help=False)
    common.add_argument(
        "--data-dir",
        type=_folder,
        default=DATA_DIR,
        metavar="DIR",
        help="data directory of the cloud (default: .localcloud)",
    )

    up = commands.add_parser(
        "up", parents=[common], help="deploy the CDK application of this folder", description=UP, formatter_class=raw
    )
    up.add_argument(
        "stacks", nargs="*", metavar="STACK", help="name of a stack, or a pattern such as '*Api' (default: all stacks)"
    )
    up.add_argument("-a", "--app", help="command that synthesises the app, or a folder with a cloud assembly (cdk.out)")
    up.add_argument(
        "-c",
        "--context",
        action="append",
        default=[],
        type=_entry,
        metavar="KEY=VALUE",
        help="add a value to the CDK context",
    )
    up.add_argument("-d", "--detach", action="store_true", help="run the cloud in the background, until `down`")
    up.add_argument(
        "-p", "--port", type=_port, help=f"port on 127.0.0.1; 0 chooses a free one (default: {DEFAULT_PORT})"
    )
    up.add_argument(
        "--lambda-concurrency",
        type=_positive,
        metavar="N",
        help=f"quota of concurrent executions; new AWS accounts have 10 (default: {DEFAULTS.lambda_concurrency})",
    )
    up.set_defaults(run=_up)

    for name, run, text in (
        ("down", _down, "stop the cloud, and keep its data"),
        ("status", _status, "show the endpoint of the cloud, and the outputs of its stacks"),
        ("env", _env, "print shell settings for using the cloud with AWS clients"),
    ):
        command = commands.add_parser(name, parents=[common], help=text, description=f"{text[0].upper()}{text[1:]}.")
        command.set_defaults(run=run)
    return parser


def _entry(text: str) -> tuple[str, str]:
    """Parse the `KEY=VALUE` of `--context`."""
    key, equals, value = text.partition("=")
    if not key or not equals:
        raise argparse.ArgumentTypeError(f"expected KEY=VALUE, not {text!r}")
    return key, value


def _folder(text: str) -> Path:
    """Expand `~`, which a shell leaves unexpanded in `--data-dir=~/x`."""
    return Path(os.path.expanduser(text))  # noqa: PTH111 (Path.expanduser raises where there is no such user)


def _port(text: str) -> int:
    if not text.isdecimal() or int(text) > 65_535:
        raise argparse.ArgumentTypeError(f"expected a port from 0 to 65535, not {text!r}")
    return int(text)


def _positive(text: str) -> int:
    if not text.isdecimal() or int(text) < 1:
        raise argparse.ArgumentTypeError(f"expected a whole number from 1, not {text!r}")
    return int(text)


# --- commands


def _up(options: argparse.Namespace) -> None:
    """Synthesise the application in the current folder and deploy it, into a new cloud or the one that already runs."""
    already_running = process.status(options.data_dir)
    # A running cloud cannot change its port. `--port` may be absent, 0 for any port, or the one that it has.
    if already_running is not None and options.port not in {None, 0, int(already_running.endpoint.rpartition(":")[2])}:
        raise PortInUse(
            f"the cloud in {options.data_dir} already runs at {already_running.endpoint}",
            "stop it first: `python -m localcloud down`",
        )
    if already_running is not None and options.lambda_concurrency is not None:
        raise UsageError(
            f"--lambda-concurrency applies when a cloud starts, and the one in {options.data_dir} already runs",
            "leave the option out, or stop the cloud first: `python -m localcloud down`",
        )
    project = read_project(Path.cwd(), options.app, dict(options.context))
    port = DEFAULT_PORT if options.port is None else options.port
    application = bring_up(
        project,
        options.data_dir,
        _note,
        port=port,
        stacks=options.stacks or None,
        lambda_concurrency=options.lambda_concurrency or DEFAULTS.lambda_concurrency,
    )
    _show(application)
    # This command did not start the cloud, so it neither waits for it nor stops it.
    if already_running is not None:
        return
    if options.detach:
        _note("it runs until `python -m localcloud down`")
        return
    _note("press Ctrl-C to stop it")
    _wait(application.cloud)


def _down(options: argparse.Namespace) -> None:
    stopped = process.stop(options.data_dir)
    if stopped is None:
        _note(f"no cloud runs on {options.data_dir}")
    else:
        _note(f"the cloud at {stopped.endpoint} is stopped; its data remain in {options.data_dir}")


def _status(options: argparse.Namespace) -> None:
    running = _running(options.data_dir)
    _show(Application(running, read_outputs(running.endpoint, running.place)))


def _env(options: argparse.Namespace) -> None:
    """Print shell commands, for `eval`, that point AWS clients at the cloud and remove other credentials."""
    for name, value in _environment(_running(options.data_dir)).items():
        _print(f"export {name}={shlex.quote(value)}")
    _print("unset AWS_SESSION_TOKEN AWS_PROFILE")


def _environment(running: RunningCloud) -> Mapping[str, str]:
    """Return the environment variables with which AWS clients reach a cloud."""
    return {
        "AWS_ENDPOINT_URL": running.endpoint,
        # AWS clients need some credentials. These are a fixed placeholder, and not a secret.
        "AWS_ACCESS_KEY_ID": KEY,
        "AWS_SECRET_ACCESS_KEY": KEY,
        "AWS_REGION": running.region,
        "AWS_DEFAULT_REGION": running.region,
        # These variables exempt this machine from a proxy that the shell may have.
        **reached_directly(),
    }


# --- helpers


def _running(data_dir: Path) -> RunningCloud:
    """Return the cloud of a data directory, or raise `CloudNotRunning` with the directories of any others that run."""
    running = process.status(data_dir)
    if running is None:
        others = " and one with ".join(f"--data-dir {shlex.quote(str(other.data_dir))}" for other in running_clouds())
        remedy = f"a cloud runs with {others}" if others else "start one with `python -m localcloud up --detach`"
        raise CloudNotRunning(f"no cloud runs on {data_dir}", remedy)
    return running


def _show(application: Application) -> None:
    """Print the cloud's endpoint, and the outputs of each stack."""
    _print(f"endpoint: {application.cloud.endpoint}")
    for stack, outputs in application.outputs.items():
        _print(f"{stack}:")
        for name, value in outputs.items():
            _print(f"  {name}: {value}")


def _wait(running: RunningCloud) -> None:
    """Wait until the cloud ends. Ctrl-C ends it."""
    try:
        while process.status(running.data_dir) == running:
            time.sleep(LOOK_SECONDS)
    except KeyboardInterrupt:
        _note("stopping the cloud")
        with _uninterrupted():
            process.stop(running.data_dir)


@contextmanager
def _signals_interrupt() -> Iterator[None]:
    """Treat SIGTERM and SIGHUP as Ctrl-C: raise `KeyboardInterrupt`, so that clean-up code runs."""

    def interrupt(_number: int, _frame: FrameType | None) -> None:
        raise KeyboardInterrupt

    before = {number: signal.signal(number, interrupt) for number in (signal.SIGTERM, signal.SIGHUP)}
    try:
        yield
    finally:
        for number, handler in before.items():
            signal.signal(number, handler)


@contextmanager
def _uninterrupted() -> Iterator[None]:
    """Ignore Ctrl-C during the block, so that a second one does not break off the cloud's shutdown."""
    before = signal.signal(signal.SIGINT, signal.SIG_IGN)
    try:
        yield
    finally:
        signal.signal(signal.SIGINT, before)


def _print(line: str) -> None:
    """Print a line of the result. It is no error if a pipe's reader, such as `head`, has already ended."""
    with suppress(BrokenPipeError):
        sys.stdout.write(f"{line}\n")


def _note(line: str) -> None:
    sys.stderr.write(f"localcloud: {line}\n")
    sys.stderr.flush()
