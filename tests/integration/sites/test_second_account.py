"""A site in a second account and region, deployed and joined by its owner's commands:
`make test-aws` with `--site-profile`.
"""

import json
import subprocess
import time
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

import pytest
from botocore.exceptions import ClientError

from edgetrain.cloud.connection import Connection
from edgetrain.cloud.outputs import stack_outputs
from edgetrain.deployment.naming import SITE_OUTPUT_PREFIX, SITE_STACK, prefix_of
from edgetrain.documents.sites import SiteLogDocument
from edgetrain.sdk.sites.owner import open_site
from edgetrain.storage.failures import code_of
from tests.account.second import buckets_of
from tests.account.stacks import cdk_deploy, environment_of
from tests.helpers.cloud.digit_sites import FILE, TASK, digits, invited, store_digits
from tests.helpers.cloud.player import PAUSE_ELSEWHERE, Player
from tests.helpers.cloud.session import Cloud, folder_of, put_code
from tests.helpers.cloud.target import in_an_account, site_account
from tests.helpers.forks.commands import forked_edgetrain

#: Masks need two sites. The other one is a server on this machine, which needs no third account.
IN_ACCOUNT = "north"
ON_SERVER = "south"
ROUNDS = 2
KEY = f"{TASK}/{FILE}"
#: Takes the place of the handler of the function that trains, and tries the ways out.
PROBE = """
import socket
from urllib.parse import urlsplit

import boto3
from botocore.config import Config
from botocore.exceptions import ClientError

def handler(event, context):
    s3, api = boto3.client("s3", config=Config(connect_timeout=5)), urlsplit(event["api"])
    ways = {
        "data": lambda: s3.get_object(Bucket=event["data"], Key=event["key"]),
        "read another bucket": lambda: s3.get_object(Bucket=event["other"], Key=event["key"]),
        "write another bucket": lambda: s3.put_object(Bucket=event["other"], Key="written", Body=b""),
        "internet": lambda: socket.create_connection((api.hostname, api.port or 443), timeout=3).close(),
    }
    found = {}
    for name, way in ways.items():
        try:
            way()
            found[name] = "reached"
        except ClientError as error:
            found[name] = error.response["Error"]["Code"]
        except OSError:
            found[name] = "no connection"
    return found
"""


@dataclass(frozen=True)
class Deployed:
    """The site in the second account."""

    owner: Connection
    file: Path

    def command(self, *words: str) -> str:
        """Run `edgetrain site ...` as the owner, and return its output."""
        command = [*forked_edgetrain(), "site", *words, "--policy", str(self.file)]
        return subprocess.run(
            command, env=environment_of(self.owner), stdout=subprocess.PIPE, text=True, check=True
        ).stdout

    def output(self, name: str) -> str:
        return stack_outputs(self.owner, prefix_of() + SITE_STACK)[SITE_OUTPUT_PREFIX + name]

    def training_function(self) -> dict[str, Any]:
        """Return the configuration of the function that trains."""
        listed = self.owner.client("cloudformation").describe_stack_resources(StackName=prefix_of() + SITE_STACK)
        (name,) = (
            one["PhysicalResourceId"]
            for one in listed["StackResources"]
            if one["ResourceType"] == "AWS::Lambda::Function" and "SiteTrain" in one["LogicalResourceId"]
        )
        return dict(self.owner.client("lambda").get_function_configuration(FunctionName=name))


@pytest.fixture(scope="module")
def site(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Deployed:
    """The session deletes what this makes (`tests.account.second`)."""
    owner = site_account() if in_an_account() else None
    if owner is None:
        pytest.skip("it needs a second account: make test-aws ARGS='--site-profile PROFILE --site-region REGION'")
    operator = Player.with_program(request.getfixturevalue("cloud")).cloud.connection
    data = store_digits(owner, buckets_of(prefix_of())[0])
    deployed = Deployed(owner, invited(operator, IN_ACCOUNT, owner.account, data, tmp_path_factory.mktemp("owner")))
    cdk_deploy(owner, prefix_of(), SITE_STACK, {"site": str(deployed.file)})
    deployed.command("join")
    return deployed


@pytest.mark.account("Sites: a masked run across accounts and regions")
def test_a_site_in_another_account_trains_with_masks(site: Deployed, cloud: Cloud, tmp_path: Path) -> None:
    (tmp_path / TASK).mkdir()
    (tmp_path / KEY).write_bytes(digits(1))
    server = open_site(invited(cloud.connection, ON_SERVER, None, str(tmp_path / TASK), tmp_path), progress=False)
    server.join()
    player = Player(cloud)
    names = [IN_ACCOUNT, ON_SERVER]
    arn = player.start("with-sites", rounds=ROUNDS, sites=names, secure_aggregation=True)
    while not player.ended(arn):  # each wait of the run has a limit
        server.serve(once=True)
        time.sleep(PAUSE_ELSEWHERE)
    run = player.document("with-sites")
    assert run.status == "SUCCEEDED", (run.cause, site.command("log"))
    assert [sorted(update.client for update in one.updates) for one in run.rounds] == [names] * ROUNDS
    last = run.rounds[-1].reported
    assert last is not None
    assert (sorted(last.sites), "accuracy" in last.metrics) == (names, True)
    records = [entry.record for entry in SiteLogDocument.model_validate_json(site.command("log", "--json")).entries]
    sent = [one.output for one in records if one.event == "sent" and one.output is not None]
    received = [update.sha256 for one in run.rounds for update in one.updates if update.client == IN_ACCOUNT]
    assert [output.update.sha256 for output in sent if output.update is not None] == received
    assert all(output.result.tally.seed for output in sent if output.result.tally is not None)


@pytest.mark.account("Sites: the operator can only wake a site")
def test_the_operator_is_denied_all_but_the_wake_up(site: Deployed, cloud: Cloud) -> None:
    operator = cloud.connection.in_region(site.owner.region or "")
    s3 = operator.client("s3")
    functions = operator.client("lambda")
    data = buckets_of(prefix_of())[0]
    for attempt in (
        partial(s3.get_object, Bucket=data, Key=KEY),
        partial(s3.list_objects_v2, Bucket=data),
        partial(s3.list_objects_v2, Bucket=site.output("Bucket")),
        partial(s3.put_object, Bucket=site.output("Bucket"), Key="control/paused", Body=b""),
        partial(functions.invoke, FunctionName=site.output("Courier")),
        partial(functions.invoke, FunctionName=site.training_function()["FunctionArn"]),
    ):
        with pytest.raises(ClientError) as refused:
            attempt()
        assert code_of(refused.value).startswith("AccessDenied"), attempt
    assert json.loads(functions.invoke(FunctionName=site.output("Wake"), Payload="{}")["Payload"].read()) == {}


@pytest.mark.account("Sites: the audit log is kept")
def test_not_even_the_owner_changes_the_audit_log_or_reads_the_key(site: Deployed) -> None:
    s3 = site.owner.client("s3")
    bucket = site.output("Bucket")
    record = s3.list_objects_v2(Bucket=bucket, Prefix="audit/")["Contents"][0]["Key"]
    for attempt in (
        partial(s3.put_object, Key=record, Body=b"{}"),
        partial(s3.delete_object, Key=record),
        partial(s3.get_object, Key="identity/key.pem"),
    ):
        with pytest.raises(ClientError, match="AccessDenied"):
            attempt(Bucket=bucket)


@pytest.mark.account("Sites: the function that trains reaches only its buckets")
def test_the_function_that_trains_reaches_neither_the_internet_nor_another_bucket(site: Deployed, cloud: Cloud) -> None:
    """The other bucket admits the function's role, so only the VPC's endpoint can refuse.

    The internet is the session's own API.
    """
    function = site.training_function()
    data, other = buckets_of(prefix_of())
    store_digits(site.owner, other)
    admitted = {
        "Effect": "Allow",
        "Principal": {"AWS": function["Role"]},
        "Action": ["s3:GetObject", "s3:PutObject"],
        "Resource": f"arn:aws:s3:::{other}/*",
    }
    policy = json.dumps({"Version": "2012-10-17", "Statement": [admitted]})
    site.owner.client("s3").put_bucket_policy(Bucket=other, Policy=policy)
    event = {"api": cloud.federation.outputs.require("api_url"), "data": data, "other": other, "key": KEY}
    name = function["FunctionName"]
    put_code(site.owner, name, {"handler.py": PROBE})
    try:
        found = json.loads(
            site.owner.client("lambda").invoke(FunctionName=name, Payload=json.dumps(event))["Payload"].read()
        )
    finally:
        put_code(site.owner, name, {"handler.py": (folder_of("SiteTrain") / "handler.py").read_text()})
    if site.owner.is_local:
        assert set(found.values()) == {"reached"}, "without a wall, the probe finds each way"
        pytest.skip("only AWS can confirm it: the embedded cloud has no network to close")
    assert found == {
        "data": "reached",
        "read another bucket": "AccessDenied",
        "write another bucket": "AccessDenied",
        "internet": "no connection",
    }
