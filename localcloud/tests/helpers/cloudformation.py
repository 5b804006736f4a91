"""CloudFormation with the services that it deploys to, called through boto3 without a socket."""

import json
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from botocore.exceptions import ClientError

from localcloud.cloudformation import CloudFormationApi, Incarnations, StackKeeper
from localcloud.cloudformation.providers.cloudfront import cloudfront_providers
from localcloud.cloudfront import Distributions
from localcloud.durable import Store
from localcloud.dynamodb import DynamoDbApi
from localcloud.front import Front
from localcloud.http_api import HttpApiControl
from localcloud.lambda_api import LambdaApi
from localcloud.loopback import Loopback
from localcloud.moto_app import MotoApplication
from localcloud.public_hosts import PublicHosts
from localcloud.s3 import S3Api
from localcloud.states_api import StatesApi
from localcloud.tests.helpers.fakes.services import NotKept


class NoExecutor:
    """An executor for tests that invoke no function."""

    def invoke(self, *_: Any, **__: Any) -> Any:
        raise AssertionError


class NoExecutions:
    """An engine for tests that start no execution."""

    OPERATIONS: frozenset[str] = frozenset()

    def call(self, *_: Any) -> Any:
        raise AssertionError


@dataclass(frozen=True)
class Cloud:
    """Clients, and methods for tests of stacks."""

    clients: Loopback
    restart: Callable[[], "Cloud"]

    def client(self, service: str) -> Any:
        return self.clients.client(service)

    @property
    def cloudformation(self) -> Any:
        return self.client("cloudformation")

    def create(self, name: str, resources: dict[str, Any], **sections: Any) -> dict[str, Any]:
        body = json.dumps({"Resources": resources, **sections})
        self.cloudformation.create_stack(StackName=name, TemplateBody=body)
        return self.stack(name)

    def update(self, name: str, resources: dict[str, Any], **sections: Any) -> dict[str, Any]:
        body = json.dumps({"Resources": resources, **sections})
        self.cloudformation.update_stack(StackName=name, TemplateBody=body)
        return self.stack(name)

    def stack(self, name: str) -> dict[str, Any]:
        return self.cloudformation.describe_stacks(StackName=name)["Stacks"][0]

    def outputs(self, name: str) -> dict[str, str]:
        return {output["OutputKey"]: output["OutputValue"] for output in self.stack(name).get("Outputs", [])}

    def physical(self, name: str) -> dict[str, str]:
        listed = self.cloudformation.list_stack_resources(StackName=name)["StackResourceSummaries"]
        return {
            resource["LogicalResourceId"]: resource["PhysicalResourceId"]
            for resource in listed
            if resource["ResourceStatus"] != "DELETE_COMPLETE"
        }

    def failures(self, name: str) -> list[tuple[str, str]]:
        """Return logical id and reason of the failed resources, in order of failure."""
        events = self.cloudformation.describe_stack_events(StackName=name)["StackEvents"]
        return [
            (event["LogicalResourceId"], event.get("ResourceStatusReason", ""))
            for event in reversed(events)
            if event["ResourceStatus"].endswith("_FAILED")
        ]

    def exists(self, service: str, operation: str, **names: str) -> bool:
        try:
            getattr(self.client(service), operation)(**names)
        except ClientError:
            return False
        return True


def make_cloud(data_dir: Path) -> Cloud:
    moto = MotoApplication()
    front = Front(moto, b"{}")
    clients = Loopback(front)
    folder = data_dir / f"store-{time.monotonic_ns()}"
    store = Store(folder)
    s3 = S3Api(moto, folder / "objects", store)
    front.serve("s3", s3)
    front.serve("apigateway", HttpApiControl(moto, store))
    front.serve("dynamodb", DynamoDbApi(moto, store))
    front.serve("lambda", LambdaApi(moto, NoExecutor()))
    front.serve("states", StatesApi(moto, NoExecutions()))
    incarnations = Incarnations(data_dir / "incarnations.json")
    localise = PublicHosts(endpoint="http://127.0.0.1:4566", web="http://127.0.0.1:4567").localise
    others = cloudfront_providers(Distributions())
    keeper = StackKeeper(store, (), NotKept())
    formation = CloudFormationApi(clients, incarnations, s3.read, localise, others, keeper=keeper)
    front.serve("cloudformation", formation)
    return Cloud(clients, lambda: make_cloud(data_dir))
