"""The resources of a stack, and the interface of a resource type's provider.

This is part of the embedded cloud's CloudFormation. A resource's `logical_id` is its name in the template, `kind` its
type, such as `AWS::S3::Bucket`, and `physical_id` the value of `Ref`. `attributes` are the values of `Fn::GetAtt`.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Any, Protocol


@dataclass(frozen=True, kw_only=True)
class Declared:
    """A resource as a template declares it, with all references in its `properties` resolved.

    `name` is a generated name. A provider uses it if the properties do not name the resource.
    """

    logical_id: str
    kind: str
    name: str
    stack_id: str
    properties: Mapping[str, Any]


@dataclass(frozen=True)
class Made:
    """The result of a creation: the value of `Ref`, and the attributes for `Fn::GetAtt`."""

    physical_id: str
    attributes: Mapping[str, Any] = field(default_factory=dict)


class PartlyMade(ValueError):
    """A creation or change failed but may have had an effect, which a rollback has to undo."""

    def __init__(self, physical_id: str, reason: str) -> None:
        super().__init__(reason)
        # This identifies the resource that may now exist or have changed.
        self.physical_id = physical_id


@dataclass(frozen=True, kw_only=True)
class Resource:
    """A resource that exists."""

    logical_id: str
    kind: str
    physical_id: str
    attributes: Mapping[str, Any]
    properties: Mapping[str, Any]
    stack_id: str = ""
    #: The number of replacements. It is part of the generated name, so a replacement can exist next to the old
    #: resource.
    generation: int = 0
    #: The template's `DeletionPolicy` and `UpdateReplacePolicy`, which say whether the resource is kept when it leaves
    #: the stack, and when it is replaced.
    deletion_policy: str = "Delete"
    replace_policy: str = "Delete"
    status: str = "CREATE_COMPLETE"
    updated_at: datetime = field(default_factory=lambda: datetime.now(UTC))


class Provider(Protocol):
    """Creates, changes and deletes resources of one type, through the service's own API."""

    @property
    def kind(self) -> str:
        """Return the type's name, such as `AWS::S3::Bucket`."""
        ...

    @property
    def named_by(self) -> str:
        """Return the property by which a template may name the resource; empty if it cannot."""
        ...

    @property
    def immutable(self) -> frozenset[str]:
        """Return the properties whose change replaces the resource."""
        ...

    @property
    def properties(self) -> frozenset[str] | None:
        """Return all supported properties; None for any. Other properties in a template are an error."""
        ...

    def create(self, declared: Declared) -> Made:
        """Create the resource, or raise."""
        ...

    def update(self, resource: Resource, declared: Declared) -> Made:
        """Change the resource in place."""
        ...

    def delete(self, resource: Resource) -> None:
        """Delete the resource. A missing resource is ignored."""
        ...
