"""Call operations with a template's values, converted according to botocore's service models.

The embedded cloud's CloudFormation creates, changes and deletes a resource by calling its service's API, through the
`Service` that `resource_type.py` makes. A template's properties are nearly that API's parameters, and this module
bridges the differences. A *shape* is botocore's description of a value's type, and a *member* is a field of a structure
or an element of a list.
"""

import json
from collections.abc import Iterable, Mapping
from typing import Any, Final

from botocore.exceptions import ClientError

from localcloud.loopback import Loopback

#: botocore's types of numbers -> Python's.
NUMBERS: Final = {"integer": int, "long": int, "float": float, "double": float}
TRUTHS: Final = {"true": True, "false": False}
#: Error codes for a resource that does not exist.
GONE: Final = frozenset(
    {
        *("DashboardNotFoundError", "KMSInvalidStateException", "NoSuchBucket", "NoSuchEntity", "NotFound"),
        *("NotFoundException", "ParameterNotFound", "ResourceNotFound", "ResourceNotFoundException"),
        "StateMachineDoesNotExist",
    }
)
#: SageMaker returns ValidationException for a missing resource and for many other errors.
#: These messages tell them apart.
GONE_WORDS: Final = ("Could not find", "RecordNotFound")


class Service:
    """The API of one service inside the cloud.

    `clients` gives boto3 clients that the cloud answers within this process, and `name` is the service's name in boto3.
    `renamed` maps a property's name in templates to its name in the API.
    """

    def __init__(self, clients: Loopback, name: str, renamed: Mapping[str, str]) -> None:
        self._clients = clients
        self._name = name
        self._renamed = renamed

    def ask(self, operation: str, parameters: Mapping[str, Any]) -> dict[str, Any]:
        """Call an operation by its name in boto3, and return its response.

        An unknown parameter is passed on, so that botocore's error names it.
        """
        client = self._clients.client(self._name)
        model = client.meta.service_model.operation_model(client.meta.method_to_api_mapping[operation])
        answer: dict[str, Any] = getattr(client, operation)(**converted(model.input_shape, parameters, self._renamed))
        return answer

    def remove(self, operation: str, parameters: Mapping[str, Any]) -> None:
        """Call an operation that deletes a resource, and ignore a missing resource."""
        try:
            self.ask(operation, parameters)
        except ClientError as error:
            details = error.response["Error"]
            if details["Code"] not in GONE and not any(word in details["Message"] for word in GONE_WORDS):
                raise


def converted(shape: Any, value: Any, renamed: Mapping[str, str]) -> Any:
    """Convert a template's value to the type that an operation expects.

    Templates may have strings for numbers and booleans, objects for JSON strings, and names in another letter case.
    A value that cannot be converted is returned unchanged, and botocore's validation reports it.
    """
    match shape.type_name:
        case "structure" if isinstance(value, Mapping):
            members = {_member(shape.members, renamed.get(name, name)): member for name, member in value.items()}
            return {
                name: converted(shape.members[name], member, renamed) if name in shape.members else member
                for name, member in members.items()
            }
        case "map":
            # A template has tags as a list of keys and values, even if the operation takes a mapping.
            pairs = value if isinstance(value, Mapping) else {pair["Key"]: pair["Value"] for pair in value}
            return {name: converted(shape.value, entry, renamed) for name, entry in pairs.items()}
        case "list":
            # A single value becomes a list of one.
            return [
                converted(shape.member, element, renamed) for element in (value if isinstance(value, list) else [value])
            ]
        case "boolean" if isinstance(value, str):
            return TRUTHS.get(value.lower(), value)
        case "string" if not isinstance(value, str):
            return json.dumps(value)
        case "integer" | "long" | "float" | "double" if isinstance(value, int | str):
            try:
                return NUMBERS[shape.type_name](value)
            except ValueError:
                return value
        case _:
            return value


def _member(members: Iterable[str], name: str) -> str:
    """Return the structure's member that a name in a template means, or the name itself if there is none.

    `RoleArn` is `roleArn` in some services, a tag's `Key` is `TagKey` in KMS, and DeleteAlarms takes `AlarmNames`.
    """
    known = {member.lower(): member for member in members}
    low = name.lower()
    return known.get(low) or known.get(f"tag{low}") or known.get(f"{low}s") or name
