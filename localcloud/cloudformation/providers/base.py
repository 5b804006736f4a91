"""The base class and the helpers that the providers share.

A *provider* creates, updates and deletes the resources of one CloudFormation type, such as `AWS::S3::Bucket`, while the
embedded cloud deploys a stack. `Provider` in `cloudformation/resources.py` is the interface, and the other modules of
this package implement it.

`Declared` is a resource as the template has it, with all references resolved. `Resource` is one that exists. `Made` has
the values that `Ref` and `Fn::GetAtt` return for it.
"""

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

    `named_by` is empty if a template cannot name the resource. `properties` is None if any property is accepted.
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
        """The service's boto3 client, whose requests reach this cloud without a socket."""
        return self._clients.client(self.service)

    @abstractmethod
    def create(self, declared: Declared) -> Made: ...

    # Changes the resource in place. A change of an `immutable` property replaces it, and does not come here.
    @abstractmethod
    def update(self, resource: Resource, declared: Declared) -> Made: ...

    # Must succeed if the resource is gone already (see `unless_gone`).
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
    """Run `call`, which deletes a resource. Ignore the error `codes`, by which the service says that it is missing."""
    try:
        call()
    except ClientError as error:
        if error.response["Error"]["Code"] not in set(codes):
            raise
