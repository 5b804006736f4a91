"""Create, change and delete a custom resource by requests to its function.

`Declared` is a resource as the template wants it, and `Resource` is one that exists. `Made` has the physical id and the
attributes of a result. `PartlyMade` is a failure that may have had an effect, which a rollback has to undo.
"""

import uuid
from collections.abc import Callable, Mapping
from typing import Any

from localcloud.cloudformation.custom.messages import Event, NoValidResponse, Response, as_strings, read_timeout
from localcloud.cloudformation.resources import Declared, Made, PartlyMade, Resource

#: Sends a request, and waits some seconds for its response: `Handlers.ask`.
Ask = Callable[[Event, float], Response]


class CustomProvider:
    """A type of custom resources. An update that returns another physical id has replaced the resource."""

    # No property names or replaces the resource, and any property is accepted: its function decides on all that.
    named_by = ""
    immutable: frozenset[str] = frozenset()
    properties = None

    def __init__(self, kind: str, ask: Ask) -> None:
        self.kind = kind
        self._ask = ask

    def create(self, declared: Declared) -> Made:
        return self._request("Create", declared, declared.name, {})

    def update(self, resource: Resource, declared: Declared) -> Made:
        if declared.properties.get("ServiceToken") != resource.properties["ServiceToken"]:
            raise ValueError("Modifying service token is not allowed.")
        old = {"PhysicalResourceId": resource.physical_id, "OldResourceProperties": as_strings(resource.properties)}
        return self._request("Update", declared, resource.physical_id, old)

    def delete(self, resource: Resource) -> None:
        made = self._request("Delete", resource, resource.physical_id, {"PhysicalResourceId": resource.physical_id})
        if made.physical_id != resource.physical_id:
            raise ValueError("Invalid PhysicalResourceId: it must not change in the response to Delete")

    def _request(self, action: str, about: Declared | Resource, known_id: str, more: Mapping[str, Any]) -> Made:
        """Send a Create, Update or Delete request with the further fields `more`, and return the result.

        Raises:
            PartlyMade: the request was sent, and failed. It has the response's physical id, or else `known_id`.
        """
        token = about.properties.get("ServiceToken")
        if not isinstance(token, str):
            raise ValueError("a custom resource needs the property ServiceToken")  # noqa: TRY004 # as other properties
        event = {
            "RequestType": action,
            "ServiceToken": token,
            "StackId": about.stack_id,
            "RequestId": str(uuid.uuid4()),
            "LogicalResourceId": about.logical_id,
            "ResourceType": self.kind,
            "ResourceProperties": as_strings(about.properties),
            **more,
        }
        try:
            response = self._ask(event, read_timeout(about.properties))
        except NoValidResponse as error:
            raise PartlyMade(known_id, str(error)) from error
        if response.failure is not None:
            raise PartlyMade(response.physical_id, response.failure)
        return Made(response.physical_id, response.attributes)
