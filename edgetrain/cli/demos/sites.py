"""`edgetrain demo sites`: three hospitals train one model, and their data stay in their own accounts.

One embedded cloud has five accounts: the operator's, that of the *mask keeper* of secure aggregation, and one for each
hospital's site. The demo plays all parties, and at the end shows that the operator cannot reach the data.
"""

import shutil
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Final

import typer

from edgetrain.cli import console
from edgetrain.cli.cloud import deploy_application
from edgetrain.cli.demos.federation import CLOUD, SUMMARY, fresh_cloud
from edgetrain.cli.display.following import watch_to_success
from edgetrain.cli.interrupts import signals_interrupt
from edgetrain.cli.steps import Say, Steps
from edgetrain.common.reporter import SILENT
from edgetrain.common.whole_files import save_file
from edgetrain.common.whole_folders import make_folder
from edgetrain.errors import EdgetrainError, Interrupted

if TYPE_CHECKING:
    from edgetrain.cloud.connection import Connection
    from edgetrain.documents.runs import RunDocument
    from edgetrain.documents.sites import SiteLogDocument, SitesDemoDocument
    from edgetrain.sdk.deployment import Deployment
    from edgetrain.sdk.sites.owner import Site

TASK = "tumours"
ROUNDS = 10
#: Each hospital's privacy budget, for each patient.
EPSILON = 8
STACKS: Final = ("EdgetrainEdge",)
#: The mask keeper's account.
KEEPER: Final = "999900009999"
#: Milan, which the operator has to enable.
OPT_IN: Final = "eu-south-1"
#: Site -> its account and its region.
PLACES: Final = {
    "north": ("111122223333", "eu-north-1"),
    "south": ("444455556666", OPT_IN),
    "west": ("777788889999", "eu-west-1"),
}
TABLE: Final = f"{TASK}/patients.csv"
#: In the output folder: the owners' files, the generated task, and the run's report.
OWNERS = "sites"
TASK_FILE = f"{TASK}.py"
REPORT = "report.html"
#: After the run, each site compares the shared model with one that it trains on only its own data. These are the
#: seconds that the demo waits for that, and those between two looks at the site's log.
COMPARING_SECONDS = 120
PAUSE = 0.2


def demo_sites(
    *,
    out: Annotated[
        Path, typer.Option(help="Folder for the summary, the report, and the sites' policies and logs.")
    ] = Path("build/demo-sites"),
    as_json: bool,
) -> None:
    """Train on three hospitals' patients, whose data stay in the hospitals' accounts, in about two minutes.

    Starts a separate embedded cloud with five accounts. The operator has no data: it writes a task from public bounds,
    and trains it with the secure aggregation and the noise that the hospitals require.
    Then it tries to read the data, and is denied.
    """
    from edgetrain.server.reports.numbers import metric

    make_folder(out)
    (out / SUMMARY).unlink(missing_ok=True)
    try:
        with signals_interrupt():
            summary = demonstrate(out.absolute())
    except KeyboardInterrupt as error:
        raise Interrupted("interrupted: the demo's cloud is stopped") from error
    save_file(out / SUMMARY, console.as_json(summary))
    if as_json:
        console.emit(summary)
        return
    rows = [
        (
            name,
            site.examples,
            site.test_examples,
            metric("accuracy", site.alone),
            metric("accuracy", site.together),
        )
        for name, site in summary.sites.items()
    ]
    columns = ("site", "patients in training", "held out", "accuracy alone", "together")
    console.table(columns, rows, right=columns[1:])
    spent = max(site.epsilon_spent for site in summary.sites.values())
    console.result(
        f"Alone, a hospital needs no noise. Together, each has spent epsilon {spent:.3g} of {EPSILON} for each "
        "patient. Only each owner sees these exact figures."
    )
    console.result(
        f"Summary: {out / SUMMARY}. Report: {out / REPORT}. Each site's policy and audit log: {out / OWNERS}/."
    )
    console.result("To do this step by step: docs/tutorials/hospitals.md")


def demonstrate(out: Path) -> "SitesDemoDocument":
    """Run all steps, and return the summary. All processes end with it, also after an error."""
    from edgetrain.cloud.clouds import connect_to_embedded
    from edgetrain.cloud.keeper_account import keeper_context
    from edgetrain.documents.sites import DemoSite, SitesDemoDocument
    from edgetrain.sdk.deployment import Deployment

    steps = Steps(6)
    folder = out / CLOUD
    with ExitStack() as running:
        with steps.step("Deploy the operator, and a mask keeper in another account") as say:
            cloud = running.enter_context(fresh_cloud(folder))
            pool = running.enter_context(ThreadPoolExecutor(len(PLACES) + 1))
            shutil.rmtree(out / OWNERS, ignore_errors=True)
            # The hospitals' accounts are created while the operator's application is deployed.
            stored = pool.submit(_store_tables, folder)
            deploy_application(cloud.endpoint, say, only=STACKS, context=keeper_context(folder, KEEPER, say))
            connection = connect_to_embedded(folder)
            operator = Deployment(lambda: connection, SILENT)
        with steps.step("Write a task from public bounds") as say:
            _write_task(operator, out / TASK_FILE, say)
        with steps.step(
            f"Invite three hospitals; each deploys a site with a budget of epsilon {EPSILON}, and joins"
        ) as say:
            buckets = stored.result()
            connection.client("account").enable_region(RegionName=OPT_IN)
            sites = dict(zip(PLACES, pool.map(partial(_joined, operator, out, say), PLACES, buckets), strict=True))
        with steps.step(f"Train {ROUNDS} rounds", draws=True):
            run = _train(connection, out)
        with steps.step("Try to reach the data as the operator's administrator") as say:
            denied = _denials(connection, folder, buckets[0], say)
        with steps.step("Read each site's own log") as say:
            logs = {name: _log_with_comparison(site, say) for name, site in sites.items()}
            # The operator knows only the rounded sizes that the policies declare.
            trained = {name: site.check().tasks[0].examples or 0 for name, site in sites.items()}
    shutil.rmtree(folder, ignore_errors=True)
    console.note("The demo's cloud is stopped.\n")
    results = {}
    for name, log in logs.items():
        comparison = log.comparison
        if comparison is not None:
            results[name] = DemoSite(
                account=PLACES[name][0],
                examples=trained[name],
                test_examples=comparison.examples,
                alone=comparison.alone["accuracy"],
                together=comparison.together["accuracy"],
                epsilon_spent=log.example_epsilon or 0,
            )
    return SitesDemoDocument(
        status=run.status,
        rounds=len(run.rounds),
        sites=results,
        metrics=run.rounds[-1].metrics,
        metrics_deviation=run.rounds[-1].metrics_deviation,
        denied=denied,
    )


def _store_tables(folder: Path) -> list[str]:
    """Create each hospital's account with its patients in a bucket, and return the buckets."""
    from edgetrain.cloud.accounts import start_account
    from edgetrain.datasets.public.hospitals import tables

    buckets = []
    for name, table in tables().items():
        account, region = PLACES[name]
        s3 = start_account(folder, account, region=region).client("s3")
        bucket = f"ward-{name}"
        buckets.append(bucket)
        s3.create_bucket(Bucket=bucket, CreateBucketConfiguration={"LocationConstraint": region})
        s3.put_object(Bucket=bucket, Key=TABLE, Body=table.encode())
    return buckets


def _write_task(operator: "Deployment", file: Path, say: Say) -> None:
    from edgetrain.datasets.public.hospitals import BOUNDS, CLASSES, LABEL

    file.unlink(missing_ok=True)
    operator.sites.write_public_task(file, label_column=LABEL, classes=CLASSES, bounds=BOUNDS)
    say(f"{file} predicts {LABEL} from {len(BOUNDS)} columns; its program is {operator.sites.program(file)[:12]}")


def _joined(operator: "Deployment", out: Path, say: Say, name: str, bucket: str) -> "Site":
    """Invite a hospital, and as its owner write the policy, deploy the site and join. Return the site."""
    from edgetrain.sdk.sites.owner import new_site

    account, region = PLACES[name]
    invitation = operator.sites.invite(name, task=TASK, account=account, epsilon=EPSILON)
    file = out / OWNERS / name / "site.toml"
    site = new_site(invitation, f"s3://{bucket}/{TASK}/", file, data_dir=out / CLOUD, progress=False)
    site.deploy()
    site.join()
    say(f"{name} has joined from account {account} in {region}")
    return site


def _train(connection: "Connection", out: Path) -> "RunDocument":
    from edgetrain.cloud.session import Session
    from edgetrain.runs.reports import write_page
    from edgetrain.sdk.deployment import Deployment

    run = Deployment(lambda: connection, console).federate(out / TASK_FILE, sites=list(PLACES), rounds=ROUNDS)
    watch_to_success(run, console.stderr())
    save_file(out / REPORT, write_page(Session(lambda: connection, console).federation, [run.run_id]))
    return run.read()


def _denials(operator: "Connection", folder: Path, bucket: str, say: Say) -> dict[str, str]:
    """Return what the operator has tried at the first site, with the error that it got.

    Raises:
        EdgetrainError: something was allowed.
    """
    from botocore.exceptions import ClientError

    from edgetrain.cloud.accounts import connect_account
    from edgetrain.cloud.outputs import stack_outputs
    from edgetrain.deployment.naming import SITE_OUTPUT_PREFIX, SITE_STACK, prefix_of
    from edgetrain.storage.failures import code_of

    account, region = next(iter(PLACES.values()))
    names = stack_outputs(connect_account(folder, account), prefix_of() + SITE_STACK)
    s3, functions = (operator.in_region(region).client(service) for service in ("s3", "lambda"))
    attempts = {
        f"read s3://{bucket}/{TABLE}": partial(s3.get_object, Bucket=bucket, Key=TABLE),
        f"list s3://{bucket}": partial(s3.list_objects_v2, Bucket=bucket),
        "list the site's own bucket": partial(s3.list_objects_v2, Bucket=names[f"{SITE_OUTPUT_PREFIX}Bucket"]),
        "invoke the site's courier": partial(functions.invoke, FunctionName=names[f"{SITE_OUTPUT_PREFIX}Courier"]),
    }
    denied = {}
    for what, attempt in attempts.items():
        try:
            attempt()
        except ClientError as error:
            denied[what] = code_of(error)
        if not denied.get(what, "").startswith("AccessDenied"):
            raise EdgetrainError(
                f"the operator was not denied when it tried to {what}: {denied.get(what, 'it has succeeded')}"
            )
        say(f"{what}: {denied[what]}")
    return denied


def _log_with_comparison(site: "Site", say: Say) -> "SiteLogDocument":
    """Wait until the site has compared the models, and save its log beside its policy."""
    from edgetrain.cli.display.site_log import compared

    until = time.monotonic() + COMPARING_SECONDS
    while (comparison := (log := site.log()).comparison) is None:
        if time.monotonic() > until:
            raise EdgetrainError(f"site {log.site} has not compared the models: {' '.join(log.entries[-1].notes)}")
        time.sleep(PAUSE)
    save_file(site.file.with_name("log.json"), console.as_json(log))
    say(f"{log.site}: {len(log.entries)} records. {compared(comparison)}")
    return log
