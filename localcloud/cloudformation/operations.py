"""Create, update and delete stacks. A failed operation is rolled back.

This module moves a stack through CloudFormation's statuses. The work on the resources is a `Rollout`: one pass that
brings them to the state of a template. A failed update is rolled back by another pass with the previous template.
Replaced resources are deleted only after a pass has succeeded, so a rollback can return to them.

`Wanted` is the requested state of a stack: its template, parameters and tags. A *provider* creates, updates and deletes
the resources of one type. `Stack.enter` sets a status and adds an event for it. Many messages copy those of AWS.
"""

import uuid
from collections.abc import Callable, Iterable, Mapping
from dataclasses import replace
from typing import Any

from localcloud.cloudformation.errors import ResourceFailed, StackError, invalid, no_such_stack
from localcloud.cloudformation.names import Incarnations, stack_id
from localcloud.cloudformation.providers import Providers
from localcloud.cloudformation.resources import Declared, Resource
from localcloud.cloudformation.rollout import Rollout, delete_resource
from localcloud.cloudformation.stack import ChangeSet, Exports, Stack, Wanted, changes_of
from localcloud.place import ACCOUNT, PARTITION, REGION

NO_UPDATES = "No updates are to be performed."
NO_CHANGES = "The submitted information didn't contain changes. Submit different information to create a change set."
#: Statuses in which a stack can be updated.
UPDATABLE = frozenset(
    {
        *("CREATE_COMPLETE", "UPDATE_COMPLETE", "UPDATE_ROLLBACK_COMPLETE", "CREATE_FAILED", "UPDATE_FAILED"),
        *("IMPORT_COMPLETE",),
    }
)


class Stacks:
    """All stacks. Not thread-safe: CloudFormation's API holds the lock."""

    def __init__(
        self,
        providers: Providers,
        incarnations: Incarnations,
        find_parameter: Callable[[str], str],
        localise: Callable[[Any], Any],
        making: Callable[[Declared, str], None],
    ) -> None:
        """Begin without any stacks.

        Args:
            providers: Finds the provider of each resource type.
            incarnations: How often a stack of each name was deleted.
            find_parameter: Reads a parameter from Systems Manager.
            localise: Replaces AWS's public hosts in a value by those of this cloud.
            making: Called before a resource is created, with the resource and the property that may name it.
        """
        self.exports = Exports()
        self.change_sets: dict[str, ChangeSet] = {}
        # The stacks by their ids, the oldest first. A deleted stack stays here, and its name may be used again.
        self._stacks: dict[str, Stack] = {}
        self._providers = providers
        self._incarnations = incarnations
        self._find_parameter = find_parameter
        self._localise = localise
        self._making = making

    # --- finding

    def all(self) -> list[Stack]:
        """Return all stacks, the youngest first, including deleted ones."""
        return list(reversed(self._stacks.values()))

    def find(self, name: str) -> Stack | None:
        """Return a stack by its id, or by its name unless it is deleted."""
        if name in self._stacks:
            return self._stacks[name]
        return next((stack for stack in self.all() if stack.name == name and not stack.is_deleted), None)

    def get(self, name: str) -> Stack:
        """Return a stack as `find` does; raise `StackError` if it does not exist."""
        stack = self.find(name)
        if stack is None:
            raise no_such_stack(name)
        return stack

    # --- creating, updating, deleting

    def create(self, name: str, wanted: Wanted, *, on_failure: str = "ROLLBACK", is_protected: bool = False) -> Stack:
        """Create a stack. Failures of its resources are in its status and events.

        After a failure, `on_failure` deletes the resources (`ROLLBACK`), also the stack (`DELETE`), or leaves both
        (`DO_NOTHING`). `is_protected` turns on termination protection.

        Raises:
            StackError: a stack of that name exists, or its template is invalid.
        """
        if self.find(name) is not None:
            raise StackError("AlreadyExistsException", f"Stack [{name}] already exists")
        stack = self._new(name, is_protected=is_protected)
        # Creating the `Rollout` validates the template, so an invalid one leaves no stack behind.
        rollout = self._rollout(stack, wanted)
        self._stacks[stack.stack_id] = stack
        self._create(stack, wanted, rollout, on_failure)
        return stack

    def _new(self, name: str, *, is_protected: bool = False) -> Stack:
        return Stack(stack_id=stack_id(name, self._incarnations.current(name)), name=name, is_protected=is_protected)

    def _rollout(self, stack: Stack, wanted: Wanted, generations: Mapping[str, int] | None = None) -> Rollout:
        return Rollout(
            stack,
            wanted,
            self._providers,
            self.exports,
            self._find_parameter,
            self._output_of,
            self._localise,
            self._making,
            generations,
        )

    def _output_of(self, stack: str, key: str) -> str:
        """Return an output of an existing stack, for `Fn::GetStackOutput`."""
        value = next((output.value for output in self.get(stack).outputs if output.key == key), None)
        if value is None:
            raise invalid(f"Output {key} not found in stack {stack}.")
        return value

    def _create(self, stack: Stack, wanted: Wanted, rollout: Rollout, on_failure: str) -> None:
        stack.wanted = wanted
        stack.disables_rollback = on_failure == "DO_NOTHING"
        stack.enter("CREATE_IN_PROGRESS", "User Initiated")
        try:
            rollout.run()
        except ResourceFailed as error:
            if on_failure == "DO_NOTHING":
                stack.enter("CREATE_FAILED", f"The following resource(s) failed to create: [{error.logical_id}].")
                return
            stack.enter(
                "ROLLBACK_IN_PROGRESS",
                f"The following resource(s) failed to create: [{error.logical_id}]. Rollback requested by user.",
            )
            failed = self._delete_resources(stack, is_rollback=True)
            stack.enter("ROLLBACK_FAILED" if failed else "ROLLBACK_COMPLETE", failed)
            if on_failure == "DELETE" and not failed:
                self._end(stack)
            return
        stack.enter("CREATE_COMPLETE")

    def update(self, name: str, wanted: Wanted, *, disables_rollback: bool = False) -> Stack:
        """Update a stack.

        Raises:
            StackError: the stack does not exist or cannot be updated, its template is invalid, or nothing would change.
        """
        stack = self.get(name)
        if stack.status not in UPDATABLE or stack.wanted is None:
            raise invalid(f"Stack:{stack.stack_id} is in {stack.status} state and can not be updated.")
        rollout = self._rollout(stack, wanted)
        if not self._differs(stack, wanted, rollout):
            raise invalid(NO_UPDATES)
        self._update(stack, wanted, rollout, disables_rollback=disables_rollback)
        return stack

    @staticmethod
    def _differs(stack: Stack, wanted: Wanted, rollout: Rollout) -> bool:
        """Return whether an update has anything to do. After a failure it always has, so that it can be repeated."""
        before = stack.wanted
        return (
            before is None
            or before.template.document != wanted.template.document
            or stack.resolved_parameters != rollout.parameters
            or dict(before.tags) != dict(wanted.tags)
            or stack.status.endswith("_FAILED")
        )

    def _update(self, stack: Stack, wanted: Wanted, rollout: Rollout, *, disables_rollback: bool) -> None:
        before = stack.wanted
        # The pass changes `stack.resources`, so a rollback needs this copy.
        resources = dict(stack.resources)
        stack.enter("UPDATE_IN_PROGRESS", "User Initiated")
        if reason := self._explain_imports(stack, rollout.list_dropped_exports()):  # before any resource changes
            stack.enter("UPDATE_ROLLBACK_IN_PROGRESS", reason)
            stack.enter("UPDATE_ROLLBACK_COMPLETE", reason)
            return
        if reason := self._run_update(stack, rollout):
            if disables_rollback or before is None:
                stack.enter("UPDATE_FAILED", reason)
                return
            stack.enter("UPDATE_ROLLBACK_IN_PROGRESS", reason)
            self._roll_back(stack, before, resources)
            return
        stack.wanted = wanted
        stack.enter("UPDATE_COMPLETE_CLEANUP_IN_PROGRESS")
        rollout.clean_up()
        self._set_update_time(stack)
        stack.enter("UPDATE_COMPLETE")

    def _run_update(self, stack: Stack, rollout: Rollout) -> str | None:
        """Change the stack's resources and outputs. Return None, or the reason why the update has failed."""
        outputs = stack.outputs
        try:
            rollout.run()
        except ResourceFailed as error:
            return f"The following resource(s) failed to update: [{error.logical_id}]."
        # An export's new name and value are known only now, because a resource may have been replaced.
        changed = [one.export for one in outputs if one.export and self.exports.value(one.export) != one.value]
        reason = self._explain_imports(stack, changed, "update")
        if reason is not None:
            stack.outputs = outputs
            self.exports.replace(stack, outputs)
        return reason

    def _roll_back(self, stack: Stack, before: Wanted, resources: Mapping[str, Resource]) -> None:
        """Return the stack to `before`, its last successful state. `resources` are those from before the update."""
        # These are the replacements that the failed update has created. They are deleted once the rollback has
        # succeeded.
        abandoned = []
        for logical_id, old in reversed(list(resources.items())):
            new = stack.resources.get(logical_id)
            if new is not None and new.physical_id != old.physical_id:  # it was replaced: the old resource still exists
                abandoned.append(new)
                stack.resources[logical_id] = old
        try:
            rollout = self._rollout(stack, before)
            rollout.run()
        except (ResourceFailed, StackError) as error:
            stack.enter("UPDATE_ROLLBACK_FAILED", str(error))
            return
        stack.enter("UPDATE_ROLLBACK_COMPLETE_CLEANUP_IN_PROGRESS")
        rollout.clean_up(abandoned)
        self._set_update_time(stack)
        stack.enter("UPDATE_ROLLBACK_COMPLETE")

    @staticmethod
    def _set_update_time(stack: Stack) -> None:
        stack.updated_at = stack.events[-1].timestamp

    def delete(self, name: str, *, retained: Iterable[str] = ()) -> None:
        """Delete a stack, except for the resources that its policies retain. A missing stack is ignored.

        `retained` are the logical ids of further resources to keep.

        Raises:
            StackError: the stack has termination protection.
        """
        stack = self.find(name)
        if stack is None or stack.is_deleted:
            return
        if stack.is_protected:
            raise invalid(f"Stack [{stack.name}] cannot be deleted while TerminationProtection is enabled")
        if users := self._explain_imports(stack, [output.export for output in stack.outputs if output.export]):
            stack.enter("DELETE_FAILED", users)
            return
        stack.enter("DELETE_IN_PROGRESS", "User Initiated")
        if failed := self._delete_resources(stack, frozenset(retained)):
            stack.enter("DELETE_FAILED", failed)
            return
        self._end(stack)

    def _explain_imports(self, stack: Stack, exports: Iterable[str], change: str = "delete") -> str | None:
        """Return an error message if another stack imports one of these exports of a stack, or None."""
        for export in exports:
            for other in self.all():
                if other is not stack and not other.is_deleted and export in other.imports:
                    return f"Cannot {change} export {export} as it is in use by {other.name}."
        return None

    def _delete_resources(
        self, stack: Stack, retained: frozenset[str] = frozenset(), *, is_rollback: bool = False
    ) -> str | None:
        """Delete the stack's resources, the youngest first. Return None, or a reason that names those that failed.

        `retained` are logical ids to keep whatever their policy is. `is_rollback` means that a creation is rolled back.
        """
        failed_ids = []
        for resource in reversed(list(stack.resources.values())):
            policy = "Retain" if resource.logical_id in retained else resource.deletion_policy
            if is_rollback and policy == "RetainExceptOnCreate":
                policy = "Delete"
            try:
                delete_resource(stack, resource, policy, self._providers)
            except ResourceFailed as error:
                failed_ids.append(error.logical_id)
            else:
                # The last event is the one that `delete_resource` has just added: DELETE_COMPLETE or DELETE_SKIPPED.
                # `former` keeps the resource in the stack's listings, with that status.
                stack.former[resource.logical_id] = replace(resource, status=stack.events[-1].status)
                del stack.resources[resource.logical_id]
        return f"The following resource(s) failed to delete: [{', '.join(failed_ids)}]." if failed_ids else None

    def _end(self, stack: Stack) -> None:
        """Mark a stack as deleted, release its exports and imports, and give its successor other physical names."""
        self.exports.replace(stack, [])
        self._incarnations.end(stack.name)
        stack.imports = set()
        stack.enter("DELETE_COMPLETE")
        stack.deleted_at = stack.events[-1].timestamp

    # --- stacks of an earlier process

    def take_in(self, stack: Stack) -> None:
        """Register a stack that was saved before a restart, and its exports. `bring_back` restores its resources."""
        self._stacks[stack.stack_id] = stack
        self.exports.replace(stack, stack.outputs)

    def bring_back(self, stack: Stack, generations: Mapping[str, int]) -> None:
        """Create the resources of a stack's template that are missing after a restart.

        `generations` says by logical id how often each resource had been replaced. That number is part of a generated
        name, so the resource gets its earlier name again.

        Raises:
            ResourceFailed, StackError: a resource cannot be created.
        """
        if stack.wanted is not None:
            rollout = self._rollout(stack, stack.wanted, generations)
            rollout.run()
            rollout.clean_up()

    # --- change sets

    def create_change_set(
        self, name: str, stack_name: str, wanted: Wanted, *, kind: str, description: str | None
    ) -> ChangeSet:
        """Compute the changes that a template would make.

        `kind` is `CREATE` or `UPDATE`. For `CREATE`, an empty stack is registered, which waits in REVIEW_IN_PROGRESS.
        As on AWS, an update without changes gives a change set with the status FAILED.

        Raises:
            StackError: the stack does not fit the type of the change set, or its template is invalid.
        """
        stack = self.find(stack_name)
        if kind == "CREATE" and (stack is None or stack.status == "REVIEW_IN_PROGRESS"):
            if stack is None:
                stack = self._new(stack_name)
                self._stacks[stack.stack_id] = stack
                stack.enter("REVIEW_IN_PROGRESS", "User Initiated")
        elif kind == "CREATE":
            raise invalid(
                f"Stack [{stack_name}] already exists and cannot be created again with the changeSet [{name}]."
            )
        elif stack is None:
            raise no_such_stack(stack_name)
        rollout = self._rollout(stack, wanted)
        is_empty = kind == "UPDATE" and not self._differs(stack, wanted, rollout)
        identity = f"arn:{PARTITION}:cloudformation:{REGION}:{ACCOUNT}:changeSet/{name}/{uuid.uuid4()}"
        change_set = ChangeSet(
            change_set_id=identity,
            name=name,
            stack=stack,
            kind=kind,
            wanted=wanted,
            changes=[] if is_empty else list(changes_of(stack, wanted, self._immutable)),
            status="FAILED" if is_empty else "CREATE_COMPLETE",
            execution_status="UNAVAILABLE" if is_empty else "AVAILABLE",
            reason=NO_CHANGES if is_empty else None,
            description=description,
        )
        self.change_sets[identity] = change_set
        return change_set

    def _immutable(self, kind: str) -> frozenset[str]:
        """Return the properties of a type whose change replaces the resource."""
        provider = self._providers.of(kind)
        return frozenset() if provider is None else provider.immutable

    def find_change_set(self, name: str, stack_name: str | None) -> ChangeSet | None:
        """Return a change set by its id, or by its own name and its stack's name, or None."""
        if name in self.change_sets:
            return self.change_sets[name]
        for change_set in reversed(self.change_sets.values()):
            stack = change_set.stack
            is_named = stack_name == stack.name and stack.status != "DELETE_COMPLETE"  # a deleted stack has only its id
            if change_set.name == name and (is_named or stack_name == stack.stack_id):
                return change_set
        return None

    def change_set(self, name: str, stack_name: str | None) -> ChangeSet:
        """Return a change set as `find_change_set` does; raise `StackError` if it does not exist."""
        change_set = self.find_change_set(name, stack_name)
        if change_set is None:
            raise StackError("ChangeSetNotFound", f"ChangeSet [{name}] does not exist")
        return change_set

    def execute(self, change_set: ChangeSet, *, on_failure: str = "ROLLBACK") -> None:
        """Execute a change set. Failures of its resources are in the stack's status and events.

        `on_failure` is that of `create`. For an update, `DO_NOTHING` turns the rollback off.

        Raises:
            StackError: the change set can no longer be executed.
        """
        if change_set.execution_status != "AVAILABLE":
            raise StackError(
                "InvalidChangeSetStatus",
                f"ChangeSet [{change_set.change_set_id}] cannot be executed in its current status of "
                f"[{change_set.status}]",
            )
        stack = change_set.stack
        rollout = self._rollout(stack, change_set.wanted)
        change_set.execution_status = "EXECUTE_IN_PROGRESS"
        stack.change_set_id = change_set.change_set_id
        if change_set.kind == "CREATE":
            self._create(stack, change_set.wanted, rollout, on_failure)
        else:
            self._update(stack, change_set.wanted, rollout, disables_rollback=on_failure == "DO_NOTHING")
        change_set.execution_status = "EXECUTE_COMPLETE"
