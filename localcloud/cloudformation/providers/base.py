"""Helpers that the providers share."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Mapping
from typing import Any, ClassVar

from botocore.exceptions import ClientError

from localcloud.cloudformation.resources import Declared, Made, Resource
from localcloud.loopback import Loopback


class ServiceProvider(ABC):
    """A provider that calls the service's own API inside the cloud.

    A subclass sets the type's name (`kind`), the service's name in boto3 (`service`), the property that may name a
    resource (`named_by`), those whose change replaces it (`immutable`), and all that it accepts (`properties`).
    """

    kind: ClassVar[str]
    service: ClassVar[str]
    named_by: ClassVar[str] = ""
    immutable: ClassVar[frozenset[str]] = frozenset()
    properties: ClassVar[frozenset[str] | None]

    def __init__(self, clients: Loopback) -> None:
        self._clients = clients

    @property
    def client(self) -> Any:
        return self._clients.client(self.service)

    @abstractmethod
    def create(self, declared: Declared) -> Made: ...

    @abstractmethod
    def update(self, resource: Resource, declared: Declared) -> Made: ...

    @abstractmethod
    def delete(self, resource: Resource) -> None: ...


def chosen(properties: Mapping[str, Any], *names: str) -> dict[str, Any]:
    """Return those of the properties `names` that `properties` has, with their values."""
    return {name: properties[name] for name in names if name in properties}


def flat_tags(properties: Mapping[str, Any]) -> dict[str, str]:
    """Return the property `Tags` as a mapping. A template has it as a mapping, or as a list of keys and values."""
    tags = properties.get("Tags", [])
    return dict(tags) if isinstance(tags, Mapping) else {tag["Key"]: str(tag["Value"]) for tag in tags}


def unless_gone(call: Callable[[], Any], codes: Iterable[str]) -> None:
    """Delete a resource, and ignore the given error codes for a missing one."""
    try:
        call()
    except ClientError as error:
        if error.response["Error"]["Code"] not in set(codes):
            raise
