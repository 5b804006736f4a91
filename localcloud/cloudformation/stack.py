"""The records of CloudFormation: a stack with its resources and events, change sets, and the exports of all stacks.

This is part of the embedded cloud's CloudFormation. `operations.py` and `rollout.py` change these records, `views.py`
turns them into the API's responses, and `keeping.py` saves them. A resource's `logical_id` is its name in the template,
its `kind` is its type, such as `AWS::S3::Bucket`, and its `physical_id` is the value of `Ref`.
"""

import json
import threading
import uuid
from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Any, Final

from localcloud.cloudformation.resources import Resource
from localcloud.cloudformation.template import Template

#: The type in the events about a stack itself.
STACK: Final = "AWS::CloudFormation::Stack"


#: Attributes of a resource, besides its properties, that a change set reports.
ATTRIBUTES: Final = ("CreationPolicy", "DeletionPolicy", "Metadata", "UpdatePolicy", "UpdateReplacePolicy")


@dataclass(frozen=True, kw_only=True)
class Event:
    """A change of the status of a stack or of one of its resources, as DescribeStackEvents lists it."""

    stack_id: str
    stack_name: str
    logical_id: str
    physical_id: str
    kind: str
    status: str
    reason: str | None = None
    event_id: str = field(default_factory=lambda: str(uuid.uuid4()))
    timestamp: datetime = field(default_factory=lambda: datetime.now(UTC))


@dataclass(frozen=True, kw_only=True)
class Output:
    """An output of a stack. `export` is the name under which other stacks may import its value, if they may."""

    key: str
    value: str
    description: str | None = None
    export: str | None = None


@dataclass(frozen=True, kw_only=True)
class Wanted:
    """What a request to create or update a stack asks for: the template, its parameters, and the stack's options."""

    template: Template
    parameters: Mapping[str, str] = field(default_factory=dict)
    tags: Mapping[str, str] = field(default_factory=dict)
    role_arn: str | None = None
    capabilities: tuple[str, ...] = ()
    notification_arns: tuple[str, ...] = ()


@dataclass
class Stack:
    """A stack with its current resources, outputs and events.

    It changes under the lock of CloudFormation's API. Concurrent readers see intermediate states, as on AWS.
    """

    stack_id: str
    name: str
    # The state of its creation or its last successful update. None until its first change set is executed.
    wanted: Wanted | None = None
    status: str = "REVIEW_IN_PROGRESS"
    reason: str | None = None
    resources: dict[str, Resource] = field(default_factory=dict)
    #: The resources that the stack's deletion or rollback has deleted or retained. The API still lists them, with that
    #: status.
    former: dict[str, Resource] = field(default_factory=dict)
    outputs: list[Output] = field(default_factory=list)
    #: Names of the other stacks' exports that this stack imports.
    imports: set[str] = field(default_factory=set)
    #: Values of the template's parameters, including defaults.
    resolved_parameters: dict[str, Any] = field(default_factory=dict)
    events: list[Event] = field(default_factory=list)
    #: Whether termination protection is on.
    is_protected: bool = False
    disables_rollback: bool = False
    created_at: datetime = field(default_factory=lambda: datetime.now(UTC))
    updated_at: datetime | None = None
    deleted_at: datetime | None = None
    #: The change set that was executed last.
    change_set_id: str | None = None

    @property
    def is_deleted(self) -> bool:
        return self.status == "DELETE_COMPLETE"

    @property
    def listed(self) -> dict[str, Resource]:
        """Return the resources that the API lists, by logical id."""
        return self.former | self.resources

    def enter(self, status: str, reason: str | None = None) -> None:
        """Set the status, and add an event for it."""
        self.status = status
        self.reason = reason
        self.add_event(self.name, self.stack_id, STACK, status, reason)

    def add_event(self, logical_id: str, physical_id: str, kind: str, status: str, reason: str | None = None) -> None:
        """Add an event about one of the stack's resources, or about the stack itself."""
        self.events.append(
            Event(
                stack_id=self.stack_id,
                stack_name=self.name,
                logical_id=logical_id,
                physical_id=physical_id,
                kind=kind,
                status=status,
                reason=reason,
            )
        )


@dataclass(frozen=True, kw_only=True)
class Change:
    """The effect of a change set on one resource.

    `action` is `Add`, `Modify` or `Remove`. A modification also has the `properties` that differ, and the names of the
    `ATTRIBUTES` that differ.
    """

    action: str
    logical_id: str
    kind: str
    physical_id: str | None = None
    properties: tuple["PropertyChange", ...] = ()
    attributes: tuple[str, ...] = ()

    @property
    def replacement(self) -> str | None:
        """Return whether the resource will be replaced, in CloudFormation's words: `True`, `False` or `Conditional`."""
        if self.action != "Modify":
            return None
        replacing = [prop for prop in self.properties if prop.recreates]
        if not replacing:
            return "False"
        return "Conditional" if all(prop.is_dynamic for prop in replacing) else "True"


@dataclass(frozen=True, kw_only=True)
class PropertyChange:
    """A property whose declaration has changed.

    `recreates` means that a new value replaces the resource. `is_dynamic` means that the declaration has a `Ref` or a
    `Fn::GetAtt`, so that its value may turn out to be the same.
    """

    name: str
    recreates: bool
    is_dynamic: bool


@dataclass
class ChangeSet:
    """Planned changes of a stack, for review before they are executed.

    `kind` is `CREATE` or `UPDATE`. `status` says whether the change set could be created, and `execution_status`
    whether it can be or was executed.
    """

    change_set_id: str
    name: str
    stack: Stack
    kind: str
    wanted: Wanted
    changes: list[Change]
    status: str
    execution_status: str
    reason: str | None = None
    description: str | None = None
    created_at: datetime = field(default_factory=lambda: datetime.now(UTC))


def changes_of(stack: Stack, wanted: Wanted, immutable: Callable[[str], Collection[str]]) -> Iterable[Change]:
    """Yield the resources that a change set adds, modifies or removes.

    The declarations in the two templates are compared as they are written, without resolving references. `immutable`
    returns the properties of a type whose change replaces the resource. A modification lists its properties, because
    the CDK's command line ignores those with references unless the change set names them.
    """
    before = {} if stack.wanted is None else stack.wanted.template.resources
    for logical_id, declared in wanted.template.resources.items():
        resource = stack.resources.get(logical_id)
        if resource is None:
            yield Change(action="Add", logical_id=logical_id, kind=declared["Type"])
        elif before.get(logical_id) != declared:
            yield Change(
                action="Modify",
                logical_id=logical_id,
                kind=declared["Type"],
                physical_id=resource.physical_id,
                properties=tuple(_properties(before.get(logical_id, {}), declared, immutable(declared["Type"]))),
                attributes=tuple(
                    attribute
                    for attribute in ATTRIBUTES
                    if before.get(logical_id, {}).get(attribute) != declared.get(attribute)
                ),
            )
    for logical_id, resource in stack.resources.items():
        if logical_id not in wanted.template.resources:
            yield Change(action="Remove", logical_id=logical_id, kind=resource.kind, physical_id=resource.physical_id)


def _properties(
    before: Mapping[str, Any], declared: Mapping[str, Any], immutable: Collection[str]
) -> Iterable[PropertyChange]:
    """Yield the properties that differ between two declarations of a resource."""
    old = before.get("Properties", {})
    new = declared.get("Properties", {})
    for name in sorted({*old, *new}):
        if old.get(name) != new.get(name):
            spelled = json.dumps(new.get(name))
            is_dynamic = '"Ref"' in spelled or '"Fn::GetAtt"' in spelled
            yield PropertyChange(name=name, recreates=name in immutable, is_dynamic=is_dynamic)


class Exports:
    """The exports of all stacks by name."""

    def __init__(self) -> None:
        # An export's name -> the stack that exports it, and its value.
        self._exported: dict[str, tuple[Stack, str]] = {}
        self._lock = threading.Lock()

    def value(self, name: str) -> str | None:
        export = self._exported.get(name)
        return None if export is None else export[1]

    def owner(self, name: str) -> Stack | None:
        export = self._exported.get(name)
        return None if export is None else export[0]

    def replace(self, stack: Stack, outputs: list[Output]) -> None:
        """Replace the exports of a stack."""
        with self._lock:
            # The dictionary is replaced instead of changed, so readers need no lock.
            kept = {name: entry for name, entry in self._exported.items() if entry[0] is not stack}
            kept |= {output.export: (stack, output.value) for output in outputs if output.export is not None}
            self._exported = kept

    def all(self) -> list[tuple[str, Stack, str]]:
        """List name, stack and value of every export, sorted by name."""
        return [(name, stack, value) for name, (stack, value) in sorted(self._exported.items())]
