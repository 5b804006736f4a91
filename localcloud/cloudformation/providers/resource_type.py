"""Describe a resource type as a row of a table, and provide its resources from that row.

A `ResourceType` is plain data: the boto3 operations for the type, and format strings for `Ref` and `Fn::GetAtt`.
`TypeProvider` creates a resource with the properties that the creating operation takes. It then applies all the row's
`changes`, as in an update, which sets the remaining properties.

A `Call` is one operation with the properties that it takes. A `Change` covers a group of properties: its `bring` calls
the service if their old and wanted values differ, and returns the response (`changes.py`). `Declared` is a resource as
a template wants it, `Resource` the record of an existing one, and `Made` a physical id with its attributes.
"""

import logging
from collections.abc import Callable, Iterator, Mapping
from dataclasses import KW_ONLY, dataclass, field, replace
from typing import Any

from localcloud.cloudformation.providers.changes import Call, Change, Items, Properties
from localcloud.cloudformation.providers.shapes import Service
from localcloud.cloudformation.resources import Declared, Made, Resource
from localcloud.loopback import Loopback

logger = logging.getLogger(__name__)


@dataclass(frozen=True)
class ResourceType:
    """The operations that create, change and delete resources of one type, and the attributes that templates can read.

    Changing a property that is not in `changes`, `others` or `fixed` replaces the resource.
    """

    #: The type's name in templates, such as `AWS::S3::Bucket`.
    kind: str
    create: Call
    #: The deletion, unless its name follows from that of the creation (`delete_...`).
    delete: Call | None = None
    _: KW_ONLY
    changes: tuple[Change, ...] = ()
    #: Properties whose change is accepted although no entry of `changes` applies it.
    others: tuple[str, ...] = ()
    #: Properties whose change fails the update, instead of replacing the resource.
    fixed: tuple[str, ...] = ()
    #: The property that may name a resource, and the creation's parameter for the name if it is called differently.
    named_by: str = ""
    name_parameter: str = ""
    #: Parameters that identify a resource (default: `named_by`).
    #: Each is an attribute, a property, or else the physical id.
    names: tuple[str, ...] = ()
    #: The values of `Ref` and `Fn::GetAtt`, from properties, members of the responses, `{name}` and `{ref}`.
    #: An attribute with a missing part is left out.
    ref: str = "{name}"
    attributes: Mapping[str, str] = field(default_factory=dict)
    #: For services that assign random ids: takes the resource and the filled `ref`, and returns the physical id to use,
    #: which stays the same after a restart.
    identify: Callable[[Declared, str], str] | None = None
    #: Property -> supported values (None: the property may be absent).
    only: Mapping[str, tuple[str | None, ...]] = field(default_factory=dict)
    #: Name in templates -> name in the API, at any depth. A different letter case needs no entry.
    renamed: Mapping[str, str] = field(default_factory=dict)

    @property
    def service(self) -> str:
        """Return the service's name in boto3."""
        name = self.kind.split("::")[1].lower()
        return "cognito-idp" if name == "cognito" else name

    @property
    def changeable(self) -> frozenset[str]:
        """Return the properties that can be changed in place."""
        # A new name always needs a new resource, even if an operation of `changes` takes that property.
        return frozenset(self.others).union(*(change.properties for change in self.changes)) - {self.named_by}


class TypeProvider:
    """Creates, changes and deletes resources of one type in the table."""

    def __init__(self, row: ResourceType, clients: Loopback) -> None:
        self.row = row
        self.kind = row.kind
        self.named_by = row.named_by
        # `properties` are all that a template may set. A change to one of the `immutable` ones makes the caller replace
        # the resource. The `fixed` ones are not among these, so that `update` gets to refuse them.
        self.properties: frozenset[str] | None = row.changeable.union(row.create.properties)
        self.immutable = self.properties - row.changeable - set(row.fixed)
        self.service = Service(clients, row.service, row.renamed)

    def create(self, declared: Declared) -> Made:
        """Create a resource. Delete it again if one of its properties is rejected."""
        row = self.row
        wanted = declared.properties
        self._check(wanted)
        name_parameter = row.name_parameter or row.named_by
        parameters = {**({name_parameter: declared.name} if name_parameter else {}), **row.create.parameters(wanted)}
        answer = self.service.ask(row.create.operation, parameters)
        # The values for the format strings of `ref` and `attributes`, such as `{Role[Arn]}` from the response.
        values = {**wanted, **answer, "name": parameters.get(name_parameter, declared.name)}
        ref = row.ref.format_map(values)
        values["ref"] = ref if row.identify is None else row.identify(declared, ref)
        resource = Resource(
            logical_id=declared.logical_id,
            kind=declared.kind,
            physical_id=values["ref"],
            attributes=dict(_filled(row.attributes, values)),
            properties={name: value for name, value in wanted.items() if name in row.create.properties},
        )
        # `resource` has only the properties of the creation, so the others now count as changes.
        try:
            return self._change(resource, wanted)
        except Exception:
            self._take_back(replace(resource, properties=wanted))
            raise

    def update(self, resource: Resource, declared: Declared) -> Made:
        """Change a resource in place.

        Raises:
            ValueError: a property cannot be changed, or its value is not supported.
        """
        wanted = declared.properties
        before = resource.properties
        self._check(wanted)
        if fixed := [name for name in self.row.fixed if wanted.get(name) != before.get(name)]:
            raise ValueError(f"{', '.join(fixed)} of {self.kind} cannot be changed")
        return self._change(resource, wanted)

    def delete(self, resource: Resource) -> None:
        """Delete a resource, unless it is gone."""
        names = self.names(resource)
        for change in self.row.changes:
            if isinstance(change, Items):  # services refuse to delete a resource that still has items
                # With no wanted properties, all items are removed.
                change.bring(self.service, names, resource, {})
        # By default, the verb of the creation is replaced: `put_parameter` becomes `delete_parameter`.
        delete = self.row.delete or Call(f"delete_{self.row.create.operation.partition('_')[2]}")
        self.service.remove(delete.operation, {**delete.parameters(resource.properties), **names})

    def names(self, resource: Resource) -> dict[str, Any]:
        """Return the parameters that identify the resource."""
        known = {**resource.properties, **resource.attributes}
        return {name: known.get(name, resource.physical_id) for name in self.row.names or (self.named_by,)}

    def _check(self, wanted: Properties) -> None:
        """Raise `ValueError` if a property has a value that the row's `only` does not list."""
        for name, values in self.row.only.items():
            setting = wanted.get(name)
            for value in setting if isinstance(setting, list) else [setting]:
                if value not in values:
                    *others, last = filter(None, values)
                    known = f"{', '.join(others)} and {last}" if others else last
                    raise ValueError(f"{name} is {value or 'not given'}: the embedded cloud has {known} only")

    def _change(self, resource: Resource, wanted: Properties) -> Made:
        """Change all properties that differ. If one fails, restore the others."""
        names = self.names(resource)
        known = dict(wanted)
        for count, change in enumerate(self.row.changes, 1):
            try:
                known |= change.bring(self.service, names, resource, wanted)
            except Exception:
                # Undoing is the same change with old and new swapped. It includes the failed one, which may be half
                # done.
                self._undo(self.row.changes[:count], replace(resource, properties=wanted), resource.properties)
                raise
        # An attribute is renewed if the new properties and responses can fill it, and otherwise keeps its value.
        return Made(resource.physical_id, {**resource.attributes, **dict(_filled(self.row.attributes, known))})

    def _undo(self, changes: tuple[Change, ...], resource: Resource, wanted: Properties) -> None:
        """Change a resource back to the `wanted` properties. Failures are only logged, so the first error is raised."""
        for change in changes:
            try:
                change.bring(self.service, self.names(resource), resource, wanted)
            except Exception:
                logger.exception("%s %s: %s stay changed", resource.kind, resource.physical_id, change.properties)

    def _take_back(self, resource: Resource) -> None:
        """Delete a resource whose creation has failed halfway. A failure is only logged, as in `_undo`."""
        try:
            self.delete(resource)
        except Exception:
            logger.exception("%s %s is left behind", resource.kind, resource.physical_id)


def _filled(texts: Mapping[str, str], known: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    """Yield each attribute's name and its format string filled from `known`, except those with an unknown part."""
    for name, text in texts.items():
        try:
            yield name, text.format_map(known)
        except KeyError:
            continue
