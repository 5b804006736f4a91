"""The fallback for resource types that have no provider here: moto's own CloudFormation models.

They are only a fallback because they ignore unknown properties silently. A model that cannot update or delete leaves
that method abstract, which `__isabstractmethod__` shows.

A *provider* creates, changes and deletes the resources of one type (`resources.Provider`). `Declared` is a resource as
the template wants it, `Resource` one that exists, and `Made` has the values for `Ref` and `Fn::GetAtt`. A moto *model*
is a class whose instances are the resources.
"""

from collections.abc import Iterator, Mapping
from typing import Any

from localcloud.cloudformation.resources import Declared, Made, Resource
from localcloud.place import ACCOUNT, REGION


class MotoProvider:
    """A provider that wraps one of moto's models. The model decides which properties it uses."""

    # No change of a property replaces the resource, and None means that any property is accepted.
    immutable: frozenset[str] = frozenset()
    properties: frozenset[str] | None = None

    def __init__(self, kind: str, model: Any) -> None:
        self.kind = kind
        # The property by which a template may name the resource, or "" if there is none.
        self.named_by = str(model.cloudformation_name_type() or "")
        self._model = model

    def create(self, declared: Declared) -> Made:
        # `declared.name` is for a resource that the template does not name.
        name = declared.properties.get(self.named_by, declared.name) if self.named_by else declared.name
        instance = self._model.create_from_cloudformation_json(
            name,
            {"Type": declared.kind, "Properties": dict(declared.properties)},
            ACCOUNT,
            REGION,
            LogicalId=declared.logical_id,
            StackId=declared.stack_id,
            ResourceType=declared.kind,
        )
        return Made(instance.physical_resource_id, Attributes(instance))

    def update(self, resource: Resource, declared: Declared) -> Made:
        update = self._model.update_from_cloudformation_json
        if hasattr(update, "__isabstractmethod__"):
            raise ValueError(f"the embedded cloud cannot change a {self.kind}: delete it first")
        instance = update(
            original_resource=_instance(resource),
            new_resource_name=declared.name,
            cloudformation_json={"Type": declared.kind, "Properties": dict(declared.properties)},
            account_id=ACCOUNT,
            region_name=REGION,
        )
        return Made(instance.physical_resource_id, Attributes(instance))

    def delete(self, resource: Resource) -> None:
        """Delete the resource in whichever of moto's two ways its model has. With neither, it silently stays."""
        instance = _instance(resource)
        if hasattr(instance, "delete"):
            instance.delete(ACCOUNT, REGION)
            return
        delete = self._model.delete_from_cloudformation_json
        if not hasattr(delete, "__isabstractmethod__"):
            described = {"Type": resource.kind, "Properties": dict(resource.properties)}
            delete(resource.physical_id, described, ACCOUNT, REGION)


class Attributes(Mapping[str, Any]):
    """The attributes that moto returns for Fn::GetAtt. Their names are not known in advance.

    So iterating yields nothing, although lookups work. The object also carries moto's `instance` from the creation to
    later updates and the deletion.
    """

    def __init__(self, instance: Any) -> None:
        self.instance = instance

    def __getitem__(self, name: str) -> Any:
        if name not in self:
            raise KeyError(name)
        return self.instance.get_cfn_attribute(name)

    def __contains__(self, name: object) -> bool:
        return bool(self.instance.has_cfn_attr(name))

    def __iter__(self) -> Iterator[str]:
        return iter(())

    def __len__(self) -> int:
        return 0


def _instance(resource: Resource) -> Any:
    """Return moto's object for a resource, or None if its attributes do not carry one."""
    attributes = resource.attributes
    return attributes.instance if isinstance(attributes, Attributes) else None


def moto_provider(kind: str) -> MotoProvider | None:
    """Return a provider for moto's model of a type, or None if moto has no model.

    Importing all of moto's models takes a second, so it happens on first use.
    """
    from localcloud.moto_internals import get_model_map

    model = get_model_map().get(kind)
    return None if model is None else MotoProvider(kind, model)
