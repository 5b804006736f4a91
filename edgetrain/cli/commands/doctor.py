"""`edgetrain doctor`: check this machine, an AWS account or a deployment, and suggest fixes.

Each check yields *findings*: a level (`ok`, `warn` or `fail`), what was found, and a remedy. The checks before a
deployment are in `edgetrain.cli.doctor`, and those of `--deployed` in `edgetrain.doctor`. Findings are printed as
they arrive.

`cli/app.py` registers `doctor`. Its last four parameters have no option here: `cli/groups.py` recognises their names,
and makes the shared options `--cloud`, `--stack`, `--data-dir` and `--json` of them. A *release* is a version of
Edgetrain. Most imports are inside the functions, so that the command line starts quickly.
"""

from collections.abc import Iterator
from enum import StrEnum
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any

import typer

from edgetrain.cli import advice, console
from edgetrain.cli.failures import FAILED
from edgetrain.cli.interrupts import signals_interrupt
from edgetrain.cli.options import CloudName
from edgetrain.cloud.clouds import find_connection, locate_data_dir
from edgetrain.errors import UsageError

if TYPE_CHECKING:
    from edgetrain.cloud.findings import Finding
    from edgetrain.documents.general import DoctorDocument, DoctorFinding

#: Level -> terminal style.
STYLES = {"ok": "green", "warn": "yellow", "fail": "bold red"}
#: The parameters of `doctor` that only the checks before a deployment use, so `--deployed` refuses them.
REQUIREMENTS = ("max_concurrency", "serverless_concurrency", "endpoints", "training_instance", "port")


class Target(StrEnum):
    """Deployment target."""

    EMBEDDED = "embedded"
    AWS = "aws"


def doctor(
    context: typer.Context,
    *,
    deployed: Annotated[
        bool,
        typer.Option(
            "--deployed",
            help=(
                "Check the deployment instead: the console's routes, a prediction, a detection, a device, "
                "a round and the ticks."
            ),
        ),
    ] = False,
    target: Annotated[Target, typer.Option(help="Deployment target to check for.")] = Target.EMBEDDED,
    max_concurrency: Annotated[
        int | None,
        typer.Option(
            min=1,
            max=1000,
            help="aws: the `max_concurrency` of your runs, to compare with Lambda's quota.",
            show_default="a run's default",
        ),
    ] = None,
    serverless_concurrency: Annotated[
        int | None,
        typer.Option(
            min=1,
            max=200,
            help="aws: the value of `-c serverless_concurrency`, to compare with SageMaker's quota. "
            "Default: as in a deployment.",
        ),
    ] = None,
    endpoints: Annotated[
        int | None,
        typer.Option(
            min=0,
            max=100,
            help="aws: the number of tasks in `-c serve`; each has its own endpoint, besides the shared one. "
            "Default: as deployed, or none.",
        ),
    ] = None,
    training_instance: Annotated[
        str, typer.Option(help="aws: the value of `-c training_instance_type`, to compare with SageMaker's quota.")
    ] = "ml.m5.xlarge",
    port: Annotated[int, typer.Option(min=1, max=65535, help="embedded: the port for `edgetrain up`.")] = 4566,
    cloud: CloudName,
    stack: str | None,
    data_dir: Path | None,
    as_json: bool,
) -> None:
    """Check whether this machine or an AWS account meets Edgetrain's requirements, and suggest fixes.

    Names the release that wrote a deployment, and whether its data are migrated. `--verbose` prints what is left.
    Exits with code 1 if a check fails; warnings do not count. Changes nothing,
    except that `--deployed` creates a machine user, a device, an image and a run, and deletes them again.
    Its output contains no account number and no secret.
    """
    # The options that are on the command line, as opposed to defaults and values from environment variables.
    typed = {name for name in context.params if advice.is_typed(name, context)}
    without_effect = REQUIREMENTS if deployed else ("stack",)
    for name in without_effect:
        if name in typed:
            raise UsageError(
                f"--{name.replace('_', '-')} has no effect {'with' if deployed else 'without'} --deployed: omit it"
            )
    target_of_cloud = Target.AWS if cloud is CloudName.AWS else Target.EMBEDDED
    # `--target` and `--cloud` both choose between the embedded cloud and AWS. A cloud that comes from the environment
    # counts only with `--deployed`, and only if `--target` was not typed.
    if {"target", "cloud"} <= typed and target is not target_of_cloud:
        raise UsageError(f"--target {target} contradicts --cloud {cloud}: expected only one of them")
    if "cloud" in typed or (deployed and "target" not in typed):
        target = target_of_cloud
    if deployed:
        _check_deployment(CloudName.AWS if target is Target.AWS else CloudName.LOCAL, data_dir, stack, as_json)
        return
    findings = []
    wanted = {
        "max_concurrency": max_concurrency,
        "serverless_concurrency": serverless_concurrency,
        "endpoints": endpoints,
        "training_instance": training_instance,
    }
    for finding in _check_requirements(target, wanted, port, data_dir):
        findings.append(finding)
        if not as_json:
            show_finding(finding)
    _finish(_make_document(target, findings), as_json)


def _check_deployment(cloud: CloudName, data_dir: Path | None, stack: str | None, as_json: bool) -> None:
    """Run the checks of `--deployed`, and print their results."""
    from edgetrain.sdk.deployment import Deployment

    # `kill` then acts as Ctrl-C does, so that the checks still delete the resources that they have created.
    with signals_interrupt():
        document = Deployment(lambda: find_connection(cloud, data_dir, stack), console).doctor(
            None if as_json else show_finding
        )
    _finish(document, as_json)


def _check_requirements(
    target: Target, wanted: dict[str, Any], port: int, data_dir: Path | None
) -> "Iterator[Finding]":
    """Yield the findings for this machine, and for the embedded cloud or the AWS account of the `target`.

    `wanted` has what the user plans to deploy, which is compared with the account's quotas on AWS. `port` and
    `data_dir` matter only for the embedded cloud.
    """
    from edgetrain.cli.doctor import machine

    yield from machine.of_every_target()
    if target is Target.EMBEDDED:
        yield from machine.of_the_embedded_cloud(locate_data_dir(data_dir), port)
        yield from _check_embedded_deployment(locate_data_dir(data_dir))
        return
    from edgetrain.cli.doctor.account import Wanted, of_the_account
    from edgetrain.cloud.connection import Connection, region_of_environment

    # A deployment to AWS needs Docker to build images, and the functions' version of Python to compile their layers.
    yield machine.docker()
    yield machine.bytecode()
    account = Connection(region=region_of_environment())
    yield from of_the_account(account, Wanted(**wanted))


def _check_embedded_deployment(data_dir: Path) -> "Iterator[Finding]":
    """Yield the findings about what is already deployed in the embedded cloud with this data directory.

    If that cloud is stopped, its stored data and their release are checked. If it runs, it is asked for its release and
    for operators without a second factor. `run_check` turns a failed request into a warning.
    """
    from edgetrain.cli.doctor import operators, releases
    from edgetrain.cli.doctor.account import run_check
    from edgetrain.cloud.connection import Connection
    from edgetrain.deployment import process

    running = process.status(data_dir)
    if running is None:
        yield from releases.check_data_dir(data_dir)
        return
    connection = Connection.embedded(running.endpoint, running.region)
    yield from run_check("release", connection, releases.check_cloud)
    yield from run_check(operators.TOPIC, connection, operators.second_factors)


def show_finding(finding: "Finding | DoctorFinding") -> None:
    """Print a finding, and its remedy below it. The steps of `edgetrain deploy` also use this."""
    line = console.stdout()
    line.print(f"{finding.level:4}", style=STYLES[finding.level], end="  ")
    line.print(f"{finding.what}: {finding.found}", soft_wrap=True)
    if finding.do:
        # A command in the remedy gets the options that the user has typed to select the deployment.
        line.print(f"      -> {advice.completed(finding.do)}", soft_wrap=True)


def _make_document(target: Target, findings: "list[Finding]") -> "DoctorDocument":
    """Return the findings as the document of `--json`, which is also what `Deployment.doctor` returns."""
    from edgetrain.cloud.findings import find_release
    from edgetrain.documents.general import DoctorDocument, DoctorFinding

    rows = tuple(
        DoctorFinding(level=finding.level, what=finding.what, found=finding.found, do=finding.do)
        for finding in findings
    )
    healthy = all(finding.level != "fail" for finding in findings)
    return DoctorDocument(target=target.value, healthy=healthy, findings=rows, release=find_release(findings))


def _finish(document: "DoctorDocument", as_json: bool) -> None:
    """End the command, with exit code 1 if a check has failed.

    With `--json`, this prints the document. Otherwise the findings were printed already, and `--verbose` adds the steps
    that are left of the migration.
    """
    if as_json:
        console.emit(document)
    elif document.release is not None and console.IS_VERBOSE.get():
        for step in document.release.steps:
            console.result(f"- {step.topic}: {step.text}")
    if not document.healthy:
        raise typer.Exit(FAILED)
