"""Change the properties of an existing resource to those of a template.

A `ResourceType` lists one `Change` for each group of properties that an API operation can change. There are four kinds:
a `Call` with the properties as parameters, a `Switch` between two operations, a list of `Items`, and `Tags`. Each
compares the resource's properties with the wanted ones, and calls the service only if they differ.
"""

from collections.abc import Callable, Mapping
from dataclasses import KW_ONLY, dataclass, field
from typing import Any, Protocol

from localcloud.cloudformation.providers.base import chosen, flat_tags
from localcloud.cloudformation.providers.shapes import Service
from localcloud.cloudformation.resources import Resource

Properties = Mapping[str, Any]


class Change(Protocol):
    """Changes properties of one resource."""

    @property
    def properties(self) -> tuple[str, ...]:
        """Return the properties that this changes."""
        ...

    def bring(self, service: Service, names: Properties, resource: Resource, wanted: Properties) -> Properties:
        """Update the properties that differ, and return the service's response.

        `names` are the parameters that identify the resource. `resource.properties` has the old properties, and
        `wanted` those of the new template. Only a `Call` passes the response on; the others return an empty one.
        """
        ...


@dataclass(frozen=True)
class Call:
    """An operation that takes properties."""

    operation: str
    properties: tuple[str, ...] = ()
    _: KW_ONLY
    #: The operation to call if a template has none of the properties.
    undo: str = ""
    #: Values for properties that a template leaves out. (In an update: for those that were set before.)
    defaults: Properties = field(default_factory=dict)
    #: Parameters with a constant value.
    constants: Properties = field(default_factory=dict)
    #: Converts properties to parameters, if more than names or letter case differs.
    write: Callable[[dict[str, Any]], Properties] = dict

    def parameters(self, wanted: Properties) -> dict[str, Any]:
        """Return the parameters for a creation or a deletion, in which all `defaults` apply."""
        return self._to_parameters({**self.defaults, **chosen(wanted, *self.properties)})

    def bring(self, service: Service, names: Properties, resource: Resource, wanted: Properties) -> Properties:
        now = chosen(wanted, *self.properties)
        before = resource.properties
        if now == chosen(before, *self.properties):
            return {}
        if self.undo and not now:
            return service.ask(self.undo, names)
        # A property that the template no longer sets has to be reset explicitly.
        resets = {name: value for name, value in self.defaults.items() if name in before}
        values = {**resets, **now}
        return service.ask(self.operation, {**self._to_parameters(values), **names}) if values else {}

    def _to_parameters(self, values: dict[str, Any]) -> dict[str, Any]:
        return {**self.constants, **self.write(values)}


@dataclass(frozen=True, kw_only=True)
class Switch:
    """A boolean property with an operation for each value."""

    name: str
    on: str
    off: str
    default: bool

    @property
    def properties(self) -> tuple[str, ...]:
        return (self.name,)

    def bring(self, service: Service, names: Properties, resource: Resource, wanted: Properties) -> Properties:
        # A template may have a boolean as text, so both values are compared as text.
        new = str(wanted.get(self.name, self.default)).lower()
        old = str(resource.properties.get(self.name, self.default)).lower()
        if new == old:
            return {}
        return service.ask(self.on if new == "true" else self.off, names)


@dataclass(frozen=True, kw_only=True)
class Items:
    """A list whose items are added and removed one at a time. `key` is the parameter that names an item."""

    name: str
    key: str
    put: str
    remove: str

    @property
    def properties(self) -> tuple[str, ...]:
        return (self.name,)

    def bring(self, service: Service, names: Properties, resource: Resource, wanted: Properties) -> Properties:
        new = self._by_key(wanted)
        old = self._by_key(resource.properties)
        for key in sorted(old.keys() - new.keys()):
            # Unlike `ask`, `remove` ignores the error for an item that no longer exists.
            service.remove(self.remove, {**names, self.key: key})
        for key, item in new.items():
            if old.get(key) != item:
                service.ask(self.put, {**names, **item})
        return {}

    def _by_key(self, properties: Properties) -> dict[str, dict[str, Any]]:
        # An item may be a plain string, such as a policy's ARN. It is then the value of `key`.
        items = [item if isinstance(item, dict) else {self.key: item} for item in properties.get(self.name, [])]
        return {item[self.key]: item for item in items}


@dataclass(frozen=True, kw_only=True)
class Tags:
    """Tags. Most services identify the tagged resource by its ARN, under different parameter names."""

    # The parameter that takes the ARN, and the ARN's format, from the resource's attributes and `{ref}`. Without
    # `parameter`, the resource is identified as in all other calls.
    parameter: str = ""
    arn: str = "{Arn}"
    put: str = "tag_resource"
    remove: str = "untag_resource"
    properties: tuple[str, ...] = ("Tags",)

    def bring(self, service: Service, names: Properties, resource: Resource, wanted: Properties) -> Properties:
        if self.parameter:
            names = {self.parameter: self.arn.format(ref=resource.physical_id, **resource.attributes)}
        new = flat_tags(wanted)
        old = flat_tags(resource.properties)
        if gone := sorted(old.keys() - new.keys()):
            service.ask(self.remove, {**names, "TagKeys": gone})
        if new and new != old:
            service.ask(self.put, {**names, "Tags": wanted["Tags"]})
        return {}
