"""CloudFormation's provider for SageMaker endpoints, which waits until an endpoint is in service.

A *provider* creates, updates and deletes the resources of one type for a stack, here by calling the embedded cloud's
own SageMaker API. `ServiceProvider` explains the class attributes. `Declared` is a resource as the template has it,
with a generated `name` in case it has none. `Resource` is one that exists. `Made` has the value of `Ref`, and the
attributes for `Fn::GetAtt`.
"""

import time
from typing import Final

from botocore.exceptions import ClientError

from localcloud.cloudformation.providers.base import ServiceProvider, chosen
from localcloud.cloudformation.resources import Declared, Made, Resource

#: The pause between two requests for an endpoint's status.
LOOK_SECONDS: Final = 0.05


class EndpointProvider(ServiceProvider):
    """`AWS::SageMaker::Endpoint`: complete once it is in service or has failed. Updates cause no downtime."""

    kind = "AWS::SageMaker::Endpoint"
    service = "sagemaker"
    named_by = "EndpointName"
    immutable = frozenset({"EndpointName"})
    properties = frozenset({"EndpointName", "EndpointConfigName", "Tags"})

    def create(self, declared: Declared) -> Made:
        """Create the endpoint, and wait for it. Raises as `_await` does."""
        wanted = declared.properties
        name = wanted.get("EndpointName", declared.name)
        settings = chosen(wanted, "Tags")
        made = self.client.create_endpoint(
            EndpointName=name, EndpointConfigName=wanted["EndpointConfigName"], **settings
        )
        self._await(name, wanted["EndpointConfigName"])
        return Made(made["EndpointArn"], {"EndpointName": name})

    def update(self, resource: Resource, declared: Declared) -> Made:
        """Switch the endpoint to another configuration, and wait for it. Changed tags are not applied."""
        name = resource.attributes["EndpointName"]
        wanted = declared.properties["EndpointConfigName"]
        if wanted != resource.properties["EndpointConfigName"]:
            self.client.update_endpoint(EndpointName=name, EndpointConfigName=wanted)
            self._await(name, wanted)
        return Made(resource.physical_id, resource.attributes)

    def delete(self, resource: Resource) -> None:
        """Delete the endpoint, unless it no longer exists."""
        name = {"EndpointName": resource.attributes["EndpointName"]}
        try:
            self.client.describe_endpoint(**name)
        except ClientError as error:
            # SageMaker has no error code for a missing endpoint, and answers with ValidationException.
            if error.response["Error"]["Code"] != "ValidationException":
                raise
            return
        self.client.delete_endpoint(**name)

    def _await(self, name: str, config: str) -> None:
        """Wait until the endpoint is in service with this configuration.

        Raises:
            ValueError: the endpoint failed; the message is its failure reason.
                An endpoint that failed on creation is deleted.
        """
        while True:
            endpoint = self.client.describe_endpoint(EndpointName=name)
            if endpoint["EndpointStatus"] not in {"Creating", "Updating"}:
                break
            time.sleep(LOOK_SECONDS)
        if endpoint["EndpointStatus"] == "Failed":
            self.client.delete_endpoint(EndpointName=name)
        # After a failed update, the endpoint is in service with its old configuration.
        if endpoint["EndpointStatus"] != "InService" or endpoint["EndpointConfigName"] != config:
            raise ValueError(f"endpoint {name}: {endpoint.get('FailureReason', endpoint['EndpointStatus'])}")
