"""`edgetrain up`: start the embedded cloud, deploy the application into it and set it up.

The cloud is a separate process, which keeps its state in the data directory. The command stops it again on any error or
Ctrl-C, unless `--detach` has succeeded.

`cli/app.py` registers `up`, whose docstring is its help text. `cli/groups.py` turns the parameters `data_dir` and
`as_json` into `--data-dir` and `--json`. *Additional accounts* are further emulated AWS accounts, such as those of
sites or of the mask keeper.
"""

import time
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from edgetrain.cli import console
from edgetrain.cli.background_coco import start_coco
from edgetrain.cli.cloud import deploy_application, start_cloud, stop_cloud
from edgetrain.cli.commands.status import additional_accounts
from edgetrain.cli.interrupts import signals_interrupt
from edgetrain.cli.options import CocoOption
from edgetrain.cloud.clouds import locate_data_dir
from edgetrain.common.text.brevity import Detail
from edgetrain.errors import UsageError
from edgetrain.notes import has_code

if TYPE_CHECKING:
    from edgetrain.deployment.process import RunningCloud

#: Seconds between two checks of a cloud in the foreground.
LOOK_SECONDS = 1.0


def up(
    *,
    detach: Annotated[bool, typer.Option("--detach", "-d", help="Run the cloud in the background.")] = False,
    port: Annotated[
        int | None,
        typer.Option(
            min=0,
            max=65535,
            help="Port on 127.0.0.1; 0 chooses a free one, if possible that of the last start.",
            show_default="4566",
        ),
    ] = None,
    data_dir: Path | None,
    deploy: Annotated[
        bool, typer.Option("--deploy/--no-deploy", help="Synthesise the CDK application and deploy it.")
    ] = True,
    web: Annotated[
        bool,
        typer.Option("--web/--no-web", help="Also do what `edgetrain setup` does: detectors, sample data and web app."),
    ] = True,
    coco: CocoOption = True,
    accounts: Annotated[
        list[str] | None,
        typer.Option(
            "--account",
            metavar="ID[:REGION]",
            help="Create a further, empty account, by default in us-east-1. May be repeated.",
            show_default=False,
        ),
    ] = None,
    keeper_account: Annotated[
        str | None,
        typer.Option(
            metavar="ID",
            help="Deploy the mask keeper to this additional account, now and at later starts.",
            show_default=False,
        ),
    ] = None,
    lambda_concurrency: Annotated[
        int | None,
        typer.Option(
            min=1,
            envvar="EDGETRAIN_LAMBDA_CONCURRENCY",
            help=(
                "Lambda's quota of concurrent executions, beyond which functions are throttled. "
                "A new AWS account has 10."
            ),
            show_default="1000",
        ),
    ] = None,
    as_json: bool,
) -> None:
    """Start the embedded cloud, deploy the application, and set it up as `edgetrain setup` does.

    Additional accounts that exist start and stop with the cloud. The detector `coco` is added in the background.
    Ctrl-C stops the cloud. With `--detach`, it runs until `edgetrain down`.
    """
    from edgetrain.cloud.connection import Connection
    from edgetrain.cloud.keeper_account import keeper_context
    from edgetrain.deployment.restored_copies import warn_if_restored
    from edgetrain.operating.schedules.acting import pause_schedules
    from edgetrain.operating.setup.finishing import set_up

    folder = locate_data_dir(data_dir)
    if keeper_account is not None and not deploy:
        raise UsageError("--keeper-account deploys the mask keeper: leave out --no-deploy")
    try:
        # `kill` and a closed terminal raise `KeyboardInterrupt` too, so that `stopping` stops the cloud for them as
        # well.
        with signals_interrupt(), ExitStack() as stopping:
            running = start_cloud(folder, port, lambda_concurrency)
            stopping.callback(stop_cloud, folder)
            console.note(f"The embedded cloud listens at {running.endpoint} (process {running.pid}).")
            say_restored(running)
            # If the data directory is a copy, as from a backup, its schedules are paused at the first start.
            warning = warn_if_restored(folder, lambda: pause_schedules(Connection.embedded(running.endpoint)))
            if warning is not None:
                console.note(warning)
            _start_accounts(folder, accounts or ())
            # If the mask keeper has its own account, it is deployed there first. `context` has the CDK settings by
            # which the application finds it.
            context = keeper_context(folder, keeper_account, console.note) if deploy else {}
            stacks = _deploy(running, context) if deploy else {}
            setup_result = None
            if deploy and web:
                console.note("Setting up the detector, the sample data and the web app.")
                # The setup leaves out the large download of the detector `coco`. If it reports that detector as
                # "skipped", `start_coco` below adds it in the background.
                setup_result = set_up(Connection.embedded(running.endpoint), _note_briefly, coco=False)
            _show_cloud(running, stacks, None if setup_result is None else setup_result.web_url, as_json=as_json)
            if coco and setup_result is not None and setup_result.coco == "skipped":
                start_coco(folder, report_end=not detach)
            if detach:
                stopping.pop_all()  # so that the cloud outlives the command
                console.note("It runs until `edgetrain down`.")
                return
            console.note("Press Ctrl-C to stop it.")
            _wait(folder)
    except KeyboardInterrupt:
        console.note("The embedded cloud is stopped.")
        # In the foreground, Ctrl-C is the normal way to end. With `--detach`, it has interrupted the start.
        if detach:
            raise


def _note_briefly(text: str) -> None:
    """Print a note of the deployment or the setup, and a routine step only with `--verbose`."""
    console.note(Detail(text) if has_code(text, "routine_step") else text)


def _deploy(running: "RunningCloud", context: Mapping[str, str]) -> dict[str, str]:
    """Deploy the application, and return each stack's status.

    `context` has settings, as `cdk deploy -c` takes them. A deployment records its settings in its stacks' outputs.
    If the restored cloud had settings that the new deployment lacks, a note names them.
    """
    from edgetrain.cloud.connection import Connection
    from edgetrain.cloud.outputs import parse_recorded_settings, read_outputs

    connection = Connection.embedded(running.endpoint)
    before = parse_recorded_settings(read_outputs(connection)) if running.restored else {}
    console.note("Deploying the application. The first time takes a minute or two; --verbose shows each step.")
    stacks = deploy_application(running.endpoint, _note_briefly, context=context)
    if before and (lost := before.keys() - parse_recorded_settings(read_outputs(connection)).keys()):
        listed = ", ".join(f"{name}={before[name]}" for name in sorted(lost))
        console.note(
            f"These settings no longer apply: {listed}. "
            "`up` keeps only the protective ones and those of cdk.json; `up --no-deploy` keeps all."
        )
    return stacks


def _start_accounts(folder: Path, accounts: Sequence[str]) -> None:
    """Start the additional accounts that `--account` names, each as `ID` or `ID:REGION`."""
    from edgetrain.cloud.accounts import start_account

    for named in accounts:
        account, _, region = named.partition(":")
        start_account(folder, account, region=region or None)


def say_restored(running: "RunningCloud") -> None:
    """Print what the cloud has restored from the data directory, and each stack or account that it could not."""
    if running.restored:
        console.note(
            f"Restored: {running.restored}. (To start with an empty cloud: "
            "`edgetrain down`, and delete the data directory.)"
        )
    for failure in running.failures:
        console.note(f"Not restored: {failure}")


def _show_cloud(running: "RunningCloud", stacks: dict[str, str], page: str | None, *, as_json: bool) -> None:
    """Print the running cloud with its stacks and accounts. `page` is the web app's URL, if it was published."""
    from edgetrain.documents.general import StatusDocument

    if as_json:
        console.emit(
            StatusDocument(
                running=True,
                cloud="embedded",
                pid=running.pid,
                endpoint=running.endpoint,
                web=page,
                data_dir=str(running.data_dir),
                stacks=stacks,
                accounts=additional_accounts(running.data_dir),
            )
        )
        return
    for name, status in stacks.items():
        console.note(Detail(f"{name}: {status}"))
    if stacks:
        console.note(f"{len(stacks)} stacks are deployed.")
    for account in additional_accounts(running.data_dir):
        console.note(f"Account {account.account}: {account.endpoint or 'not running'}")
    console.note('To use it with other AWS tools: eval "$(edgetrain env)"')
    if page is not None:
        console.note(f"Web app: {page}/")
        console.note("To sign in as an operator, get a password with `edgetrain users invite NAME --operator`.")


def _wait(folder: Path) -> None:
    """Wait until the cloud's process ends, as after `edgetrain down`."""
    from edgetrain.deployment import process

    while process.status(folder) is not None:
        time.sleep(LOOK_SECONDS)
    console.note("The embedded cloud has ended.")
