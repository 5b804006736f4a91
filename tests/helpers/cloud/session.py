"""One embedded cloud for the session, with the application deployed as by `edgetrain up`,
or the AWS account in `target.py`.
"""

import sys
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path
from typing import Any

import pytest
import requests

from edgetrain.cli.cloud import deploy_application
from edgetrain.cloud.connection import Connection
from edgetrain.cloud.federation import Federation, connect
from edgetrain.cloud.outputs import Outputs, read_stacks
from edgetrain.deployment import process
from edgetrain.operating.setup.pretrained import import_pretrained
from edgetrain.operating.users.sign_in import connect_sign_in
from localcloud.tests.helpers.deployed_functions import zipped
from tests.helpers.cloud.copies import copy_deployment
from tests.helpers.cloud.target import account, in_an_account
from tests.helpers.project import find_handler

DECISIONS = "decisions.jsonl"
#: With these settings, tests find both kinds of endpoints. The walkthroughs have the default, which is the shared one.
OWN_ENDPOINTS = {"endpoints": "yes"}


@dataclass(frozen=True)
class Cloud:
    """A running embedded cloud.
    The command line finds it by `data_dir`, and `decisions` is a file with IAM's decisions.
    """

    connection: Connection
    data_dir: Path
    federation: Federation
    decisions: Path
    #: Logical id -> physical name of the functions. Listing them takes longer than most tests.
    _functions: dict[str, str] = field(default_factory=dict, init=False, compare=False, repr=False)

    def function_name(self, state: str) -> str:
        """Return the physical name of a state's function."""
        prefix = f"{state}Function"
        if not any(logical_id.startswith(prefix) for logical_id in self._functions):
            self._functions.update(self._list_functions())
        (name,) = [name for logical_id, name in self._functions.items() if logical_id.startswith(prefix)]
        return name

    def _list_functions(self) -> dict[str, str]:
        listed = self.connection.client("cloudformation").get_paginator("list_stack_resources")
        pages = (page for stack in read_stacks(self.connection)[0] for page in listed.paginate(StackName=stack))
        return {
            resource["LogicalResourceId"]: resource["PhysicalResourceId"]
            for page in pages
            for resource in page["StackResourceSummaries"]
            if resource["ResourceType"] == "AWS::Lambda::Function"
        }

    def put_code(self, state: str, files: Mapping[str, str]) -> None:
        """Replace files in a state's function (name -> text). The next invocation uses them."""
        put_code(self.connection, self.function_name(state), files)

    def put_back(self, state: str) -> None:
        """Restore the code of the checkout."""
        self.put_code(state, {"handler.py": (folder_of(state) / "handler.py").read_text()})


def put_code(connection: Connection, function: str, files: Mapping[str, str]) -> None:
    """Replace a function's code by these files (name -> text), and wait until it has them."""
    client = connection.client("lambda")
    client.update_function_code(FunctionName=function, ZipFile=zipped(files))
    client.get_waiter("function_updated_v2").wait(FunctionName=function)


def pause_ticks(connection: Connection) -> None:
    """Disable an embedded cloud's rules of each minute, which would take other tests' faults and quota.

    Tests call `invoke_tick`.
    """
    events = connection.client("events")
    for rule in events.list_rules()["Rules"]:
        if rule.get("ScheduleExpression") == "rate(1 minute)":
            events.disable_rule(Name=rule["Name"])


def folder_of(state: str) -> Path:
    """Return the folder for a state such as `StartRun`."""
    folder = "".join(f"_{letter.lower()}" if letter.isupper() else letter for letter in state).lstrip("_")
    return find_handler(folder).parent


@pytest.fixture(scope="session")
def cloud(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cloud]:
    data_dir = tmp_path_factory.mktemp("cloud")
    if in_an_account():  # the application is already deployed there, and IAM's decisions are not recorded
        connection = account()
        yield Cloud(connection, data_dir, connect(connection), data_dir / DECISIONS)
        return
    is_judged = any(item.get_closest_marker("judges") for item in request.session.items)
    with deployed_cloud(data_dir, replayable=is_judged) as embedded:
        yield embedded


@contextmanager
def deployed_cloud(
    data_dir: Path, *, lambda_concurrency: int | None = None, replayable: bool = False
) -> Iterator[Cloud]:
    """Start an embedded cloud, deploy the application, and stop the cloud after the block."""
    decisions = data_dir / DECISIONS
    # A quota changes what is deployed, and judges replay the deployment's requests.
    if lambda_concurrency is None and not replayable:
        copy_deployment(data_dir, **OWN_ENDPOINTS)
    running = process.start(
        data_dir, port=0, decisions=decisions, lambda_concurrency=lambda_concurrency, replayable=replayable
    )
    try:
        deploy_application(running.endpoint, say, context=OWN_ENDPOINTS)
        connection = Connection.embedded(running.endpoint)
        pause_ticks(connection)
        yield Cloud(connection, data_dir, connect(connection), decisions)
    finally:
        process.stop(data_dir)


@dataclass(frozen=True)
class DeployedApi:
    """The API of the session's cloud, with the first detector published."""

    cloud: Cloud

    @property
    def outputs(self) -> Outputs:
        return self.cloud.federation.outputs

    @property
    def url(self) -> str:
        return self.outputs.require("api_url")

    @cached_property
    def token(self) -> str:
        """The token of a machine user who may use detections."""
        return self.token_of(self.new_client("edgetrain/detect"))

    @property
    def authorization(self) -> dict[str, str]:
        return {"Authorization": f"Bearer {self.token}"}

    def request(self, method: str, path: str, **how: Any) -> requests.Response:
        """Send a request, with the default token unless other headers are given. `path` begins with a slash."""
        how.setdefault("headers", self.authorization)
        return requests.request(method, self.url + path, timeout=60, **how)

    def new_client(self, *scopes: str, in_audience: bool = True, **more: Any) -> dict[str, Any]:
        """Create an app client with client credentials whose tokens the API accepts,
        and return Cognito's description.
        """
        given = {"UserPoolId": self.outputs.require("user_pool_id"), "ClientName": f"test {' '.join(scopes)}", **more}
        client: dict[str, Any] = self.cloud.connection.client("cognito-idp").create_user_pool_client(
            GenerateSecret=True,
            AllowedOAuthFlowsUserPoolClient=True,
            AllowedOAuthFlows=["client_credentials"],
            AllowedOAuthScopes=list(scopes),
            **given,
        )["UserPoolClient"]
        if in_audience:
            connect_sign_in(self.cloud.connection).admit(client["ClientId"])
        return client

    def token_of(self, client: dict[str, Any]) -> str:
        """Return a token with all scopes of a client with client credentials."""
        reply = requests.post(
            f"{self.outputs.require('sign_in_url')}/oauth2/token",
            auth=(client["ClientId"], client["ClientSecret"]),
            data={"grant_type": "client_credentials"},
            timeout=60,
        )
        assert reply.status_code == 200, reply.text
        token: str = reply.json()["access_token"]
        return token


@contextmanager
def throttled_route(api: DeployedApi, route: str) -> Iterator[None]:
    """Block a route such as `POST /detections` during the block."""
    gateway = api.cloud.connection.client("apigatewayv2")
    stage = {"ApiId": api.outputs.require("api_id"), "StageName": "api"}
    standing = gateway.get_stage(**stage)["RouteSettings"]
    closed = {**standing.get(route, {}), "ThrottlingBurstLimit": 0, "ThrottlingRateLimit": 0.0}
    gateway.update_stage(**stage, RouteSettings={**standing, route: closed})
    try:
        yield
    finally:
        gateway.update_stage(**stage, RouteSettings=standing)


@contextmanager
def throttled_function(api: DeployedApi, name: str) -> Iterator[None]:
    """Block invocations of a function such as `Predictions` during the block."""
    functions = api.cloud.connection.client("lambda")
    name = api.cloud.function_name(name)
    functions.put_function_concurrency(FunctionName=name, ReservedConcurrentExecutions=0)
    try:
        yield
    finally:
        functions.delete_function_concurrency(FunctionName=name)


@pytest.fixture(scope="session")
def api(cloud: Cloud) -> DeployedApi:
    import_pretrained(cloud.federation)
    return DeployedApi(cloud)


def say(text: str) -> None:
    """Print progress, which pytest shows for failed tests."""
    sys.stderr.write(text + "\n")
