"""Save stacks as rows of the store, and deploy them again after a restart.

A stack's row has its template and the records of its resources. The resources themselves are saved by their services,
in the same transaction. After a restart, `restore` finds out which resources came back with their services, and runs
the template again to create the others under their old names.

Some types, such as buckets and tables, are saved as soon as they are created (`DataKind`). If the process is killed
during a deployment, they would exist without a stack. So their creation is announced in a `MAKING` row first, and the
next start removes those that no saved stack has.

CloudFormation's API (`api.py`) calls `begin` before an operation, `keep` after it, and `restore` when the cloud starts.
The terms:

- The *store* has the embedded cloud's durable rows. A `Row` is (kind, owner, name, JSON text). `put` only queues a
  row, and `settle` waits until all are on disk.
- *moto* is the library that imitates most of AWS's services in memory. Its *record* of a resource is its model object.
- A resource's *kind* is its type, such as `AWS::S3::Bucket`. Its *logical id* is its name in the template, and its
  *physical id* that in its service. Its *generation* counts its replacements, and is part of a generated name.
- `stack.wanted` has the template and the parameters that were deployed last, and is None before the first deployment.
  `stack.former` has the resources that were deleted or retained.
"""

import json
import logging
from collections.abc import Callable, Iterator, Mapping
from contextlib import AbstractContextManager
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from typing import Any, Final, Protocol

from localcloud.cloudformation.custom.kinds import has_handler
from localcloud.cloudformation.errors import ResourceFailed, StackError
from localcloud.cloudformation.operations import UPDATABLE, Stacks
from localcloud.cloudformation.providers.moto_models import Attributes
from localcloud.cloudformation.resources import Declared, Resource
from localcloud.cloudformation.stack import Output, Stack, Wanted
from localcloud.cloudformation.template import Template
from localcloud.durable import Row, Store
from localcloud.durable.stopped import STACK

logger = logging.getLogger(__name__)

#: Row kind for resources that an unfinished operation began to create. If the process ends first, they are removed.
MAKING: Final = "making"
#: Row kind for deleted stacks that have retained resources. Clients find those resources by listing the deleted stack,
#: which CloudFormation allows for 90 days (`LISTED`).
DELETED: Final = "deleted-stack"
LISTED: Final = timedelta(days=90)
#: In a stack's row, this key marks a resource that a restart could not create again. Its entry stays, because its
#: generation determines the name under which the next start creates it.
IS_GONE: Final = "is_gone"
#: Attributes of a stack that are saved unchanged.
PLAIN: Final = ("stack_id", "name", "status", "reason", "is_protected", "disables_rollback")


#: Types that are created again even if their service was restored. An event source mapping needs its thread, which
#: polls a queue.
MADE_AGAIN: Final = frozenset({"AWS::Lambda::EventSourceMapping"})


class Services(Protocol):
    """Saves the services that stacks deploy to: `MotoKeeper`."""

    @property
    def restored(self) -> frozenset[str]:
        """Return the services (such as `lambda`) that were restored from the store."""
        ...

    def find_record(self, kind: str, physical_id: str) -> Any:
        """Return moto's record of a restored resource by its type and id, or None."""
        ...

    def begin_deployment(self) -> None:
        """Save the services together with the stacks until the deployment ends."""
        ...

    def end_deployment(self) -> AbstractContextManager[None]:
        """Save the services and the rows that the block writes in one transaction, and return once they are on disk."""
        ...


@dataclass(frozen=True)
class DataKind:
    """A type of resource that is restored from the store with its data.

    `exists` reports whether a resource exists, by its physical id. `remove` deletes a resource that an unfinished
    operation left behind, if it exists. None means that leftovers of this type do no harm.
    """

    kind: str
    exists: Callable[[str], bool]
    remove: Callable[[str], None] | None = None


class StackKeeper:
    """Saves the stacks that an operation has changed, before its request is answered, and restores them at a start.

    The caller holds CloudFormation's lock.
    """

    def __init__(self, store: Store, kinds: tuple[DataKind, ...], services: Services) -> None:
        """Create the keeper.

        Args:
            store: The durable rows.
            kinds: The types whose resources can exist without their stack. A parent comes before its parts.
            services: Saves the other services together with the stacks.
        """
        self._store = store
        self._services = services
        self._kinds = {kind.kind: kind for kind in kinds}
        #: By stack id: the name of the stack's row, which is empty for a deleted stack, and its `_state` when it was
        #: saved.
        self._kept: dict[str, tuple[str, tuple[Any, ...]]] = {}

    def begin(self) -> None:
        """Begin an operation."""
        self._services.begin_deployment()

    def making(self, declared: Declared, named_by: str) -> None:
        """Record that a resource is about to be created, if its type is a `DataKind`.

        `named_by` is the property with which a template can name the resource, such as `BucketName`. Without that
        property, the resource gets the generated `declared.name`.
        """
        if declared.kind in self._kinds:
            name = str(declared.properties.get(named_by, declared.name))
            # The row is only queued. Rows are written in order, so it is on disk before the resource's own rows.
            self._store.put(Row(MAKING, declared.stack_id, declared.logical_id, json.dumps([declared.kind, name])))

    def keep(self, stacks: Stacks) -> None:
        """End an operation: save all stacks as they are now."""
        with self._services.end_deployment():
            for stack in reversed(stacks.all()):
                state = _state(stack)
                name, before = self._kept.get(stack.stack_id, ("", ()))
                if before == state:
                    continue
                # The stack's row now accounts for its resources, so their announcements are removed.
                self._store.drop(MAKING, stack.stack_id)
                if stack.is_deleted:
                    self._keep_deleted(stack, name)
                    self._kept[stack.stack_id] = ("", state)
                elif stack.wanted is not None:
                    # Rows are read in the order of their names, so the time in the name makes `restore` start with the
                    # oldest.
                    name = name or f"{stack.created_at.isoformat()} {stack.name}"
                    self._store.put(Row(STACK, "", name, json.dumps(_stack_row(stack), default=str)))
                    self._kept[stack.stack_id] = (name, state)
        self._store.settle()

    def _keep_deleted(self, stack: Stack, name: str) -> None:
        """Delete a stack's row, which is called `name`. If it has retained resources, save a `DELETED` row instead."""
        if name:
            self._store.delete(STACK, "", name)
        if any(resource.status == "DELETE_SKIPPED" for resource in stack.former.values()):
            self._store.put(Row(DELETED, "", stack.stack_id, json.dumps(_deleted_row(stack), default=str)))

    # --- restoring

    def restore(self, stacks: Stacks) -> tuple[int, list[str]]:
        """Deploy every saved stack again, the oldest first.

        Return their number, and a message for each incomplete stack.
        """
        kept = [(row.name, json.loads(row.text)) for row in self._store.rows(STACK)]
        self._remove_unfinished({resource["physical_id"] for _, row in kept for resource in row["resources"]})
        self._restore_deleted(stacks)
        saved = [(name, row, _stack_of(row)) for name, row in kept]
        # All stacks are registered before the first is deployed, because an updated one may import from a younger one.
        for _, _, stack in saved:
            stacks.take_in(stack)
        failures = []
        for name, row, stack in saved:
            stack.resources = {resource.logical_id: resource for resource in self._surviving_resources(row)}
            failure = self._bring_back(stacks, stack, row)
            if failure is not None:
                failures.append(f"stack {stack.name} is not whole: {failure}")
                self._store.put(Row(STACK, "", name, json.dumps(_unfinished_row(stack, row), default=str)))
            # The empty state makes `keep` write a complete stack's row again. An incomplete one keeps the row from
            # above, which still lists its missing resources.
            self._kept[stack.stack_id] = (name, () if failure is None else _state(stack))
        self.keep(stacks)
        return len(saved), failures

    def _restore_deleted(self, stacks: Stacks) -> None:
        """Register the saved deleted stacks again, and remove those that are older than `LISTED`."""
        for row in list(self._store.rows(DELETED)):
            stack = _deleted_stack_of(json.loads(row.text))
            if stack.deleted_at is None or stack.deleted_at < datetime.now(UTC) - LISTED:
                self._store.delete(DELETED, "", row.name)
            else:
                stacks.take_in(stack)
                self._kept[stack.stack_id] = ("", _state(stack))

    def _remove_unfinished(self, saved_ids: set[str]) -> None:
        """Remove the resources of unfinished operations.

        Those in `saved_ids`, the physical ids in the saved stacks, stay. A client that repeats its request creates the
        others again under the same names.
        """
        order = list(self._kinds)
        # Each entry is (row, kind, name), because `making` stores [kind, name].
        leftovers: list[Any] = [(row, *json.loads(row.text)) for row in self._store.rows(MAKING)]
        # In the reverse order of the kinds, so that parts are removed before their parents.
        for row, kind, name in sorted(leftovers, key=lambda entry: -order.index(entry[1])):
            remove = self._kinds[kind].remove
            if remove is not None and name not in saved_ids:
                logger.warning("%s %s is removed: what made it did not end", kind, name)
                remove(name)
            self._store.delete(MAKING, row.owner, row.name)

    def _surviving_resources(self, row: Mapping[str, Any]) -> Iterator[Resource]:
        """Yield those resources of a saved stack that exist after the restart.

        A resource that was saved without attributes belongs to one of moto's models. Its attributes come from moto's
        restored record.
        """
        for saved in row["resources"]:
            # If something has its name by now, that was made by hand, and does not belong to the stack.
            if saved.get(IS_GONE):
                continue
            kind = self._kinds.get(saved["kind"])
            exists = self._came_back(saved) if kind is None else kind.exists(saved["physical_id"])
            if not exists:
                continue
            resource = Resource(**saved, stack_id=row["stack_id"])
            if saved["attributes"] is not None:
                yield resource
            elif (record := self._services.find_record(resource.kind, resource.physical_id)) is not None:
                yield replace(resource, attributes=Attributes(record))

    def _came_back(self, row: Mapping[str, Any]) -> bool:
        """Return whether a resource was restored with its service. `row` is its entry in the stack's row.

        A custom resource needs nothing but that entry.
        """
        if has_handler(row["kind"]):
            return True
        # `AWS::Lambda::Function` belongs to the service `lambda`.
        service = row["kind"].split("::")[1].lower()
        return service in self._services.restored and row["kind"] not in MADE_AGAIN

    def _bring_back(self, stacks: Stacks, stack: Stack, row: Mapping[str, Any]) -> str | None:
        """Deploy a stack again. Return the reason if it is incomplete, else None."""
        # A stack that cannot be updated, such as one whose creation was rolled back, keeps its status and is not
        # deployed.
        if stack.status not in UPDATABLE:
            return None
        generations = {resource["logical_id"]: resource["generation"] for resource in row["resources"]}
        failure = None
        try:
            stacks.bring_back(stack, generations)
        except (ResourceFailed, StackError) as error:
            failure = str(error)
            logger.warning("stack %s did not come back: %s", stack.name, error)
        stack.events.clear()
        # An incomplete stack can be repaired by deploying its current template.
        stack.enter(stack.status if failure is None else "UPDATE_FAILED", stack.reason if failure is None else failure)
        return failure


def _state(stack: Stack) -> tuple[Any, ...]:
    """Return a few values of which at least one changes with every operation on a stack. `keep` compares them."""
    return (stack.status, len(stack.events), stack.is_protected)


def _stack_row(stack: Stack) -> dict[str, Any]:
    """Return the content of a stack's row, which `_stack_of` reads."""
    wanted = stack.wanted
    if wanted is None:
        raise ValueError(f"stack {stack.name} has never had a template")
    return {
        **{name: getattr(stack, name) for name in PLAIN},
        "created_at": stack.created_at.isoformat(),
        "updated_at": stack.updated_at.isoformat() if stack.updated_at else None,
        "template": wanted.template.body,
        "parameters": dict(wanted.parameters),
        "tags": dict(wanted.tags),
        "role_arn": wanted.role_arn,
        "capabilities": list(wanted.capabilities),
        "notification_arns": list(wanted.notification_arns),
        "outputs": [vars(output) for output in stack.outputs],
        "imports": sorted(stack.imports),
        "resources": [_resource_row(resource) for resource in stack.resources.values()],
    }


def _deleted_row(stack: Stack) -> dict[str, Any]:
    """Return the content of a `DELETED` row, which `_deleted_stack_of` reads."""
    names = ("logical_id", "kind", "physical_id", "status")
    return {
        **{name: getattr(stack, name) for name in (*PLAIN, "created_at", "deleted_at")},
        "resources": [{name: getattr(resource, name) for name in names} for resource in stack.former.values()],
    }


def _deleted_stack_of(row: Mapping[str, Any]) -> Stack:
    return Stack(
        **{name: row[name] for name in PLAIN},
        created_at=datetime.fromisoformat(row["created_at"]),
        deleted_at=datetime.fromisoformat(row["deleted_at"]),
        former={saved["logical_id"]: Resource(**saved, attributes={}, properties={}) for saved in row["resources"]},
    )


def _unfinished_row(stack: Stack, row: Mapping[str, Any]) -> dict[str, Any]:
    """Return the row of a stack that came back incomplete: the saved `row`, with its missing resources marked.

    The next start then tries again to create them.
    """
    gone = [{**known, IS_GONE: True} for known in row["resources"] if known["logical_id"] not in stack.resources]
    return {**row, "resources": [*map(_resource_row, stack.resources.values()), *gone]}


def _resource_row(resource: Resource) -> dict[str, Any]:
    """Return a resource's entry in its stack's row. The keys are fields of `Resource`."""
    names = ("logical_id", "kind", "physical_id", "generation", "deletion_policy", "replace_policy", "status")
    about: dict[str, Any] = {name: getattr(resource, name) for name in names}
    # The attributes of moto's models cannot be listed. None makes `_surviving_resources` look up moto's record.
    attributes = None if isinstance(resource.attributes, Attributes) else dict(resource.attributes)
    return about | {"attributes": attributes, "properties": dict(resource.properties)}


def _stack_of(row: Mapping[str, Any]) -> Stack:
    """Return the saved stack, without its resources."""
    wanted = Wanted(
        template=Template.parse(row["template"]),
        parameters=row["parameters"],
        tags=row["tags"],
        role_arn=row["role_arn"],
        capabilities=tuple(row["capabilities"]),
        notification_arns=tuple(row["notification_arns"]),
    )
    return Stack(
        **{name: row[name] for name in PLAIN},
        wanted=wanted,
        created_at=datetime.fromisoformat(row["created_at"]),
        updated_at=datetime.fromisoformat(row["updated_at"]) if row["updated_at"] else None,
        outputs=[Output(**output) for output in row["outputs"]],
        imports=set(row["imports"]),
    )
