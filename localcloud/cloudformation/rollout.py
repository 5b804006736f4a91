"""Bring a stack's resources to the state that a template describes, in the order of their dependencies.

The same pass serves a creation, an update, a rollback and a restart. `run` leaves each resource as it is, creates it,
changes it in place, or creates a replacement. `clean_up` then deletes the replaced resources and those that the
template no longer has. As on AWS, nothing is deleted until the whole of `run` has succeeded.

A resource's *generation* counts its replacements, and is part of its generated name.

`kind` is a resource's type, such as `AWS::S3::Bucket`. A *provider* creates, changes and deletes the resources of one
type. `has_handler` is true for the types of custom resources, for which a function of the application does that.
`Declared` is a resource as the template wants it, `Made` a provider's result, and `Resource` the stack's record.
"""

import logging
from collections.abc import Callable, Iterable, Mapping
from typing import Any, Final, NoReturn

from botocore.exceptions import BotoCoreError, ClientError

from localcloud.cloudformation.custom.kinds import has_handler
from localcloud.cloudformation.errors import ResourceFailed, StackError, invalid
from localcloud.cloudformation.names import physical_name
from localcloud.cloudformation.parameters import resolve_parameters
from localcloud.cloudformation.providers import Providers
from localcloud.cloudformation.resolving import Resolver
from localcloud.cloudformation.resources import Declared, Made, PartlyMade, Provider, Resource
from localcloud.cloudformation.stack import Exports, Output, Stack, Wanted
from localcloud.cloudformation.template import Template

logger = logging.getLogger(__name__)

#: The CDK's usage statistics in templates. CloudFormation creates no resource for them.
METADATA: Final = "AWS::CDK::Metadata"
# The deletion policies under which a resource is left in its service.
KEPT: Final = frozenset({"Retain", "RetainExceptOnCreate"})


class Rollout:
    """One pass over a stack. After `ResourceFailed`, completed changes remain; rolling back is another pass."""

    def __init__(
        self,
        stack: Stack,
        wanted: Wanted,
        providers: Providers,
        exports: Exports,
        find_parameter: Callable[[str], str],
        output_of: Callable[[str, str], str],
        localise: Callable[[Any], Any],
        making: Callable[[Declared, str], None],
        generations: Mapping[str, int] | None,
    ) -> None:
        """Read the template for the stack.

        Args:
            stack: The stack, which the pass changes in place.
            wanted: The template and the parameters to apply.
            providers: Finds the provider of each type.
            exports: The exports of all stacks.
            find_parameter: Reads a parameter from Systems Manager.
            output_of: Returns an output of another stack, by the stack's name and the output's key.
            localise: Replaces AWS's public hosts in a value by those of this cloud.
            making: Is called before a resource is created, with the resource and the property that may name it.
            generations: Those of the resources that are created again after a restart, and None in any other pass.
                After a restart, custom resources stay as they were saved, and their functions are not called.

        Raises:
            StackError: a parameter is missing, a type is not supported, or the template is inconsistent.
        """
        self._stack = stack
        self._template = wanted.template
        self._providers = providers
        self._exports = exports
        self._making = making
        self._generations = generations or {}
        self._is_restoring = generations is not None
        self._imports: set[str] = set()
        # The resources that this pass has replaced. `clean_up` deletes them.
        self._superseded: dict[str, Resource] = {}
        # A rollback uses the values that the stack was deployed with: Systems Manager may no longer have them.
        # They are not saved with the stack, so a restart resolves them again.
        kept = stack.resolved_parameters if wanted is stack.wanted else {}
        self.parameters = kept or resolve_parameters(wanted.template, wanted.parameters, find_parameter)
        # The resources that this pass has reached. The resolver shares the dictionary, and so sees each new one.
        self._made: dict[str, Resource] = {}
        self._resolver = Resolver(
            stack_id=stack.stack_id,
            stack_name=stack.name,
            parameters=self.parameters,
            resources=self._made,
            mappings=wanted.template.section("Mappings"),
            conditions=wanted.template.section("Conditions"),
            imported=self._import,
            output_of=output_of,
            localise=localise,
        )
        self._resolver.check_rules(wanted.template.section("Rules"))
        self._order = [
            logical_id
            for logical_id in _enabled_order(self._template, self._resolver)
            if self._kind(logical_id) != METADATA
        ]
        self._check_types()

    def _check_types(self) -> None:
        """Refuse a template that changes a type to or from a custom resource's. Other new types mean a replacement."""
        changed = [
            logical_id
            for logical_id, resource in self._stack.resources.items()
            if logical_id in self._order
            and resource.kind != self._kind(logical_id)
            and (has_handler(resource.kind) or has_handler(self._kind(logical_id)))
        ]
        if changed:
            raise invalid(
                "Update of resource type is not permitted. The new template modifies resource type of the following "
                f"resources: [{', '.join(changed)}]"
            )

    def _kind(self, logical_id: str) -> str:
        return str(self._template.resources[logical_id].get("Type", ""))

    def run(self) -> None:
        """Create and change resources, and set the outputs. `clean_up` completes the pass."""
        for logical_id, provider in self._find_providers().items():
            self._made[logical_id] = self._reconcile(logical_id, provider)
            self._stack.resources[logical_id] = self._made[logical_id]
        outputs = self._outputs()
        self._check_exports(outputs)
        self._stack.outputs = outputs
        self._stack.imports = self._imports
        self._stack.resolved_parameters = self.parameters
        self._exports.replace(self._stack, outputs)

    def _find_providers(self) -> dict[str, Provider]:
        """Return the provider of each resource before any is created. One error lists all unsupported types."""
        providers = {logical_id: self._providers.of(self._kind(logical_id)) for logical_id in self._order}
        if unknown := [logical_id for logical_id, provider in providers.items() if provider is None]:
            kinds = ", ".join(sorted({self._kind(logical_id) for logical_id in unknown}))
            resource = self._stack.resources.get(unknown[0])
            reason = f"the embedded cloud does not support resource type {kinds}"
            self._fail(unknown[0], self._kind(unknown[0]), resource, reason)
        return {logical_id: provider for logical_id, provider in providers.items() if provider is not None}

    # --- one resource

    def _reconcile(self, logical_id: str, provider: Provider) -> Resource:
        """Bring one resource to the state of the template, and return its new record."""
        resource = self._stack.resources.get(logical_id)
        kind = self._kind(logical_id)
        if self._is_restoring and has_handler(kind):
            if resource is None:
                self._fail(logical_id, kind, None, "only a deployment creates a custom resource")
            return resource
        try:
            properties = self._resolver.value(self._template.resources[logical_id].get("Properties", {}))
            _check_properties(provider, properties)
        except Exception as error:
            self._fail(logical_id, kind, resource, reason_of(error))
        # An unchanged resource needs no call, unless its last operation failed. Its record is still built anew, because
        # the template may have other deletion policies.
        is_whole = resource is not None and not resource.status.endswith("_FAILED")
        if resource is not None and is_whole and (resource.kind, resource.properties) == (kind, properties):
            return self._build_record(logical_id, kind, properties, resource, resource.generation, resource.status)
        return self._change(provider, logical_id, properties, resource)

    def _change(
        self, provider: Provider, logical_id: str, properties: dict[str, Any], existing: Resource | None
    ) -> Resource:
        """Create, replace or update a resource, add the stack's events for that, and return its new record."""
        # The replacement is created while the old resource still exists, so the two cannot have the same name.
        replaced = existing is not None and _must_replace(provider, existing, properties)
        if replaced and existing is not None and (taken := _taken_name(provider, existing, properties)):
            reason = "CloudFormation cannot update a stack when a custom-named resource requires replacing. "
            self._fail(logical_id, provider.kind, existing, f"{reason}Rename {taken} and update the stack again.")
        old_generation = self._generations.get(logical_id, 0) if existing is None else existing.generation
        generation = old_generation + int(replaced)
        declared = Declared(
            logical_id=logical_id,
            kind=provider.kind,
            name=physical_name(provider.kind, self._stack.stack_id, logical_id, generation),
            stack_id=self._stack.stack_id,
            properties=properties,
        )
        action = "CREATE" if existing is None or replaced else "UPDATE"
        self._stack.add_event(
            logical_id, "" if existing is None else existing.physical_id, provider.kind, f"{action}_IN_PROGRESS"
        )
        if action == "CREATE":
            # This saves the intention first, so that the next start can remove the resource if the process is killed.
            self._making(declared, provider.named_by)
        try:
            made = provider.create(declared) if existing is None or replaced else provider.update(existing, declared)
        except PartlyMade as error:
            # The resource is recorded although it failed, so that the rollback deletes it or changes it back.
            made = Made(error.physical_id, {} if existing is None else existing.attributes)
            remnant = self._build_record(logical_id, provider.kind, properties, made, generation, f"{action}_FAILED")
            self._stack.resources[logical_id] = remnant
            self._fail(logical_id, provider.kind, remnant, str(error), remnant.status)
        except Exception as error:
            self._fail(logical_id, provider.kind, existing, reason_of(error), f"{action}_FAILED")
        # A custom resource's function decides on a replacement itself, by returning another physical id.
        if existing is not None and has_handler(provider.kind):
            replaced = made.physical_id != existing.physical_id
        if existing is not None and replaced:
            self._superseded[logical_id] = existing
        self._stack.add_event(logical_id, made.physical_id, provider.kind, f"{action}_COMPLETE")
        return self._build_record(logical_id, provider.kind, properties, made, generation, f"{action}_COMPLETE")

    def _build_record(
        self, logical_id: str, kind: str, properties: Any, made: Made | Resource, generation: int, status: str
    ) -> Resource:
        """Return a resource's record, with the id and attributes of `made`, and the template's deletion policies."""
        declared = self._template.resources[logical_id]
        return Resource(
            logical_id=logical_id,
            kind=kind,
            physical_id=made.physical_id,
            attributes=made.attributes,
            properties=properties,
            stack_id=self._stack.stack_id,
            generation=generation,
            deletion_policy=declared.get("DeletionPolicy", "Delete"),
            replace_policy=declared.get("UpdateReplacePolicy", "Delete"),
            status=status,
        )

    def _fail(
        self, logical_id: str, kind: str, existing: Resource | None, reason: str, status: str | None = None
    ) -> NoReturn:
        """Add the event of a failure to the stack, and raise `ResourceFailed`."""
        status = status or ("CREATE_FAILED" if existing is None else "UPDATE_FAILED")
        self._stack.add_event(logical_id, "" if existing is None else existing.physical_id, kind, status, reason)
        raise ResourceFailed(logical_id, kind, reason)

    # --- outputs and exports

    def _import(self, name: str) -> str:
        """Return an export's value for `Fn::ImportValue`, and remember that this stack uses it."""
        value = self._exports.value(name)
        if value is None:
            raise invalid(f"No export named {name} found.")
        self._imports.add(name)
        return value

    def _outputs(self) -> list[Output]:
        """Evaluate the template's outputs, except those whose condition is false."""
        outputs = []
        for key, declared in self._template.section("Outputs").items():
            try:
                if "Condition" in declared and not self._resolver.holds(declared["Condition"]):
                    continue
                # Both methods evaluate an expression, but only `value` also applies `localise`.
                value = str(self._resolver.value(declared["Value"]))
                export = self._resolver.resolve(declared["Export"]["Name"]) if "Export" in declared else None
            except Exception as error:
                self._fail(key, "Output", None, reason_of(error))
            outputs.append(Output(key=key, value=value, description=declared.get("Description"), export=export))
        return outputs

    def list_dropped_exports(self) -> list[str]:
        """Return the stack's exports whose outputs the template no longer declares or exports.

        The caller asks before `run`, and refuses the update if another stack imports one of them.
        """
        declared = self._template.section("Outputs")
        kept = {
            key
            for key, output in declared.items()
            if "Export" in output and ("Condition" not in output or self._resolver.holds(output["Condition"]))
        }
        # An output may have been renamed. A name that is not a literal is unknown until the resources exist.
        names = [declared[key]["Export"]["Name"] for key in kept]
        return [
            output.export
            for output in self._stack.outputs
            if output.export is not None and output.key not in kept and output.export not in names
        ]

    def _check_exports(self, outputs: list[Output]) -> None:
        """Raise `ResourceFailed` if another stack already exports one of these names."""
        new = {output.export: output.value for output in outputs if output.export is not None}
        for name in new:
            owner = self._exports.owner(name)
            if owner is not None and owner is not self._stack:
                raise ResourceFailed(
                    name, "Export", f"Export with name {name} is already exported by stack {owner.name}"
                )

    # --- resources that are no longer wanted

    def clean_up(self, abandoned: Iterable[Resource] = ()) -> None:
        """Delete the replaced resources and those that the template no longer has, each before what it depended on.

        Failures are logged, and the others are still deleted.

        `abandoned` are the replacements that a rollback has taken back. They are deleted first, whatever their policy.
        """
        removed = [resource for resource in self._stack.resources.values() if resource.logical_id not in self._made]
        # A restart calls no function of a custom resource, so it does not delete one either.
        spared = {old.logical_id: old for old in removed if self._is_restoring and has_handler(old.kind)}
        for resource in abandoned:
            self._delete_old(resource, "Delete")
        # The stack's records still have the order of the last template.
        for logical_id, resource in reversed(list(self._stack.resources.items())):
            if replaced := self._superseded.get(logical_id):
                self._delete_old(replaced, replaced.replace_policy)
            elif logical_id not in self._made and logical_id not in spared:
                self._delete_old(resource, resource.deletion_policy)
                del self._stack.resources[logical_id]
        # The order of dependencies is restored, because a stack's deletion goes through its resources in reverse.
        self._stack.resources = {logical_id: self._made[logical_id] for logical_id in self._order} | spared

    def _delete_old(self, resource: Resource, policy: str) -> None:
        try:
            delete_resource(self._stack, resource, policy, self._providers)
        except ResourceFailed as error:
            logger.warning("%s: %s is left behind: %s", self._stack.name, resource.physical_id, error.reason)


def delete_resource(stack: Stack, resource: Resource, policy: str, providers: Providers) -> None:
    """Delete one resource, unless its deletion policy retains it.

    Raises:
        ResourceFailed: the resource could not be deleted.
    """
    where = (resource.logical_id, resource.physical_id, resource.kind)
    if policy in KEPT:
        stack.add_event(*where, "DELETE_SKIPPED")
        return
    stack.add_event(*where, "DELETE_IN_PROGRESS")
    provider = providers.of(resource.kind)
    try:
        if provider is not None:
            provider.delete(resource)
    except Exception as error:
        reason = reason_of(error)
        stack.add_event(*where, "DELETE_FAILED", reason)
        raise ResourceFailed(resource.logical_id, resource.kind, reason) from error
    stack.add_event(*where, "DELETE_COMPLETE")


def reason_of(error: Exception) -> str:
    """Return the reason for a resource's event. Unexpected errors are also logged."""
    if isinstance(error, ClientError):
        details = error.response.get("Error", {})
        return f"{details.get('Message', error)} (Service: {error.operation_name}, Error Code: {details.get('Code')})"
    # These three report a wrong template or a failed call. Any other error may be a bug, and needs its traceback.
    if not isinstance(error, (BotoCoreError, ValueError, StackError)):
        logger.exception("a resource failed")
    return str(getattr(error, "message", error)) or type(error).__name__


def _enabled_order(template: Template, resolver: Resolver) -> Iterable[str]:
    """Return the ids of the resources whose condition holds or that have none, each after those that it depends on."""
    enabled = {
        logical_id
        for logical_id, declared in template.resources.items()
        if "Condition" not in declared or resolver.holds(declared["Condition"])
    }
    return template.order(enabled)


def _check_properties(provider: Provider, properties: dict[str, Any]) -> None:
    if provider.properties is not None and (unknown := sorted(set(properties) - provider.properties)):
        raise invalid(f"the embedded cloud does not support the property {', '.join(unknown)} of {provider.kind}")


def _must_replace(provider: Provider, resource: Resource, properties: dict[str, Any]) -> bool:
    """Return whether the change replaces the resource. The remains of a failed creation are always replaced."""
    if resource.kind != provider.kind or resource.status == "CREATE_FAILED":
        return True
    changed = {n for n in {*resource.properties, *properties} if resource.properties.get(n) != properties.get(n)}
    return bool(changed & provider.immutable)


def _taken_name(provider: Provider, resource: Resource, properties: dict[str, Any]) -> str | None:
    """Return the explicit name that the old resource and its replacement would share, or None."""
    named = properties.get(provider.named_by) if provider.named_by else None
    return named if named is not None and named == resource.properties.get(provider.named_by) else None
