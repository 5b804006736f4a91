"""`edgetrain deploy`: from an account's credentials to a checked deployment.

Settings come from three places, of which each later one wins: those of the last deployment,
those `written` in the project's cdk.json, and those `typed` with `-c`. `edgetrain.cli.deploying.plan` merges
them. This module checks the input and asks for confirmation, and then runs the steps of
`edgetrain.cli.deploying.steps`.
"""

import os
import sys
from collections.abc import Mapping
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from edgetrain.cli import advice, console
from edgetrain.cli.interrupts import signals_interrupt
from edgetrain.cli.options import CloudName, CocoOption, OperatorOption
from edgetrain.cloud.clouds import CLOUD_VARIABLE, endpoint_of_environment, find_connection
from edgetrain.common.application.places import application_dir
from edgetrain.common.locks import locked
from edgetrain.deployment.naming import COCO_VARIABLE, STACK_VARIABLE, prefix_of
from edgetrain.errors import Interrupted, UsageError

if TYPE_CHECKING:
    from edgetrain.cli.deploying.plan import Plan
    from edgetrain.cloud.connection import Connection


def deploy(
    context: typer.Context,
    stacks: Annotated[
        list[str] | None,
        typer.Argument(
            metavar="[STACK]...",
            help=(
                "Add `EdgetrainCentral` (central training) or `EdgetrainObservability` (more alarms). "
                "Deployed stacks are always updated."
            ),
            show_default=False,
        ),
    ] = None,
    *,
    operator: OperatorOption = None,
    coco: CocoOption = True,
    settings: Annotated[
        list[str] | None,
        typer.Option(
            "--context",
            "-c",
            metavar="NAME=VALUE",
            help="Change a setting, as with `cdk deploy`. `NAME=` restores its default. May be repeated.",
            show_default=False,
        ),
    ] = None,
    reset_settings: Annotated[
        bool,
        typer.Option("--reset-settings", help="Drop the last deployment's settings, except for the protective ones."),
    ] = False,
    yes: Annotated[bool, typer.Option("--yes", help="Deploy without asking for confirmation.")] = False,
    destination: Annotated[
        CloudName | None,
        typer.Option(
            "--cloud",
            envvar=CLOUD_VARIABLE,
            help="`local` rehearses the deployment in a running embedded cloud.",
            show_default="aws, unless --data-dir or AWS_ENDPOINT_URL is given",
        ),
    ] = None,
    data_dir: Path | None,
) -> None:
    """Deploy the application to AWS, set it up, and check that it works.

    Names the account, the region and the idle price, and asks. Then it runs the doctor, `cdk bootstrap` if needed,
    `cdk deploy`, `edgetrain setup` and `edgetrain doctor --deployed`. It keeps the last settings:
    repeat it to continue, to change one, or to upgrade.
    """
    # These are imported here, so that other commands do not have to load them.
    from edgetrain.cli.deploying.old_versions import keep_old_versions
    from edgetrain.cli.deploying.plan import make_plan, parse_settings
    from edgetrain.cli.deploying.steps import Steps
    from edgetrain.cli.deploying.typed_command import TypedCommand
    from edgetrain.cloud.deployed_settings import read_settings
    from edgetrain.cloud.outputs import read_stacks
    from edgetrain.cloud.releases.upgrades import plan_upgrade
    from edgetrain.migrations.deployment.settings import explain_retired
    from edgetrain.operating.users.accounts import check_name
    from edgetrain.server.setup.invitation import check_address

    # First check all that needs no cloud. Then connect, plan and ask under a lock, and only then run the steps.
    folder = _find_application()
    written = _read_project_settings(folder)
    typed = parse_settings(settings or ())
    _check_context_file(folder)
    # An invalid operator is refused now, and not by `edgetrain setup` after the stacks are deployed.
    if operator is not None and "@" in operator:
        check_address(operator)
    elif operator is not None:
        check_name(operator)
    typed_coco = coco if advice.is_typed("coco", context) else None
    has_data_dir = advice.is_typed("data_dir", context)
    if destination is None:
        destination = CloudName.LOCAL if has_data_dir or endpoint_of_environment() else CloudName.AWS
    cloud_options = ["--cloud", destination.value]
    if has_data_dir:
        if destination is CloudName.AWS:
            raise UsageError("--data-dir names an embedded cloud, and --cloud is aws: expected only one of them")
        cloud_options += ["--data-dir", str(data_dir)]
    connection = _connect(destination, data_dir)
    with locked(folder / "app.py", partial(console.note, "waiting for another deployment from this machine")):
        last = read_settings(connection, prefix_of())
        plan = make_plan(
            *read_stacks(connection),
            last,
            added=stacks or (),
            given=written | typed,
            reset=reset_settings,
            operator=operator,
        )
        plan = keep_old_versions(connection, plan)
        setup_options = _list_setup_options(plan, operator, typed_coco)
        # Remedies repeat the user's command with other settings.
        words = (*(stacks or ()), *setup_options, *cloud_options)
        if reset_settings:
            words += ("--reset-settings",)
        plan = replace(plan, command=TypedCommand(words, typed))
        upgrade = plan_upgrade(connection)
        _warn_of_lost_settings(written, typed)
        if (retired := explain_retired(last)) is not None:
            console.note(retired)
        _confirm(connection, plan, upgrade, yes=yes)
        steps = Steps(connection, cloud_options, folder, plan)
        try:
            with signals_interrupt():
                needs_bootstrap = steps.check_requirements()
                # The synthesis reads the choice of `--coco` from the environment.
                variables = {}
                if typed_coco is not None:
                    variables[COCO_VARIABLE] = "yes" if typed_coco else "no"
                steps.synthesise(variables)
                if needs_bootstrap:
                    steps.bootstrap()
                steps.deploy()
                steps.set_up(setup_options)
                steps.check_result()
                steps.conclude(wants_coco=coco and "--no-coco" not in setup_options)
        except KeyboardInterrupt as error:
            raise Interrupted(
                "interrupted: CloudFormation finishes a stack that it has begun; repeat the command to continue"
            ) from error


def _find_application() -> Path:
    """Return the folder of the application to deploy.

    Raises:
        UsageError: the user has their own application, or a copy of another release.
    """
    if stack := os.environ.get(STACK_VARIABLE):
        raise UsageError(
            f"{STACK_VARIABLE} names your own stack {stack!r}: deploy that with `cdk deploy`, or unset the variable"
        )
    return application_dir()


def _read_project_settings(folder: Path) -> dict[str, str]:
    """Return the settings that the application's folder implies. Raise `UsageError` if they cannot be read."""
    from edgetrain.clients.site.policy_file import POLICY_FILE
    from edgetrain.cloud.deployed_settings import read_project_settings

    # With a site's policy in the folder, the CDK would deploy that site. As a setting, the plan sees it and refuses.
    site = {"site": POLICY_FILE} if (folder / POLICY_FILE).exists() else {}
    return site | read_project_settings(folder)


def _check_context_file(folder: Path) -> None:
    """Raise `UsageError` for a damaged cdk.context.json, on which the CDK would fail without naming a remedy."""
    from localcloud.errors import SynthesisFailed
    from localcloud.synthesis import read_project

    try:
        read_project(folder, app="app.py")
    except SynthesisFailed as error:
        raise UsageError(f"{error.fact}: repair it, or delete it") from error


def _warn_of_lost_settings(written: Mapping[str, str], typed: Mapping[str, str]) -> None:
    """Say which settings a later deployment will not keep.

    A `typed` one is lost if cdk.json has another value `written`.
    """
    for name, value in typed.items():
        # `site` chooses which application is deployed, and is never among the kept settings.
        if name != "site" and written.get(name, value) != value:
            console.note(
                f"cdk.json has {name}={written[name]}, so -c {name}={value} lasts only until the next deployment: "
                "change it there."
            )


def _list_setup_options(plan: "Plan", operator: str | None, typed_coco: bool | None) -> list[str]:
    """Return the options of `edgetrain setup`. `typed_coco` is None if neither `--coco` nor `--no-coco` was typed.

    Raises:
        UsageError: the templates would bring the pretrained COCO detector, DETR, in spite of `--no-coco`.
    """
    if typed_coco is False and plan.settings.get("coco") == "yes":
        raise UsageError("--no-coco contradicts the setting coco=yes: add -c coco=no")
    options = [] if operator is None else ["--operator", operator]
    if typed_coco is not None:
        options.append("--coco" if typed_coco else "--no-coco")
    elif plan.settings.get("coco") == "no":
        options.append("--no-coco")
    return options


def _connect(cloud: CloudName, data_dir: Path | None) -> "Connection":
    """Connect to the cloud. Raise `UsageError` if the region or the credentials are missing or wrong."""
    from edgetrain.cli.doctor.account import check_access

    connection = find_connection(cloud, data_dir, None)
    for finding in check_access(connection):
        if finding.level == "fail":
            raise UsageError(f"{finding.found}: {finding.do}")
    return connection


def _confirm(connection: "Connection", plan: "Plan", upgrade: str | None, *, yes: bool) -> None:
    """Show the plan, and ask. Raise `UsageError` if the answer is no, or if there is no terminal to ask in."""
    place = connection.account_and_region()
    price = plan.describe_idle_price()
    if connection.is_local:
        place += " of the embedded cloud"
        price = f"none here; on AWS {price}"
    lines = {
        "Deploy to" if plan.is_new else "Update in": place,
        "Stacks": ", ".join(prefix_of() + stack for stack in plan.stacks) + ", with dependencies and IAM roles",
        "Settings": plan.describe_settings(),
        "Alarms": plan.describe_alarms(),
        "Idle price": price,
    }
    if upgrade is not None:
        lines["Upgrade"] = upgrade
    for title, text in lines.items():
        console.result(f"{title + ':':<15}{text}")
    if yes:
        return
    if not sys.stdin.isatty():
        raise UsageError("deploying needs a confirmation, and standard input is not a terminal: expected --yes")
    if not typer.confirm("Continue?", err=True):
        raise UsageError("nothing was created or changed")
