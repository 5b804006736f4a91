"""Format stacks for the responses of CloudFormation's API.

A stack's `wanted` has the template, parameters and tags that it was last deployed with. It is None for a stack that
exists only for a change set that has not been executed. If one function serves several operations, it returns the
fields of all of them.
"""

from typing import Any

from localcloud.cloudformation.parameters import FROM_SSM
from localcloud.cloudformation.resources import Resource
from localcloud.cloudformation.stack import Change, ChangeSet, Event, Exports, Stack
from localcloud.cloudformation.template import Template


def stack(described: Stack) -> dict[str, Any]:
    """Format a stack for DescribeStacks and, in part, ListStacks."""
    wanted = described.wanted
    return _present(
        StackId=described.stack_id,
        StackName=described.name,
        ChangeSetId=described.change_set_id,
        Description=None if wanted is None else wanted.template.description,
        TemplateDescription=None if wanted is None else wanted.template.description,
        Parameters=_stack_parameters(described),
        CreationTime=described.created_at,
        LastUpdatedTime=described.updated_at,
        DeletionTime=described.deleted_at,
        RollbackConfiguration={},
        StackStatus=described.status,
        StackStatusReason=described.reason,
        DisableRollback=described.disables_rollback,
        NotificationARNs=[] if wanted is None else list(wanted.notification_arns),
        Capabilities=[] if wanted is None else list(wanted.capabilities),
        RoleARN=None if wanted is None else wanted.role_arn,
        Outputs=[
            _present(OutputKey=o.key, OutputValue=o.value, Description=o.description, ExportName=o.export)
            for o in described.outputs
        ],
        Tags=[] if wanted is None else _tags(wanted.tags),
        EnableTerminationProtection=described.is_protected,
        DriftInformation={"StackDriftStatus": "NOT_CHECKED"},
    )


def events(described: Stack) -> list[dict[str, Any]]:
    """Format a stack's events, the latest first."""
    return [_event(event) for event in reversed(described.events)]


def _event(event: Event) -> dict[str, Any]:
    return _present(
        StackId=event.stack_id,
        EventId=event.event_id,
        StackName=event.stack_name,
        LogicalResourceId=event.logical_id,
        PhysicalResourceId=event.physical_id,
        ResourceType=event.kind,
        Timestamp=event.timestamp,
        ResourceStatus=event.status,
        ResourceStatusReason=event.reason,
    )


def resource(of_stack: Stack, existing: Resource) -> dict[str, Any]:
    """Format a resource for DescribeStackResource, DescribeStackResources and ListStackResources."""
    return {
        "StackId": of_stack.stack_id,
        "StackName": of_stack.name,
        "LogicalResourceId": existing.logical_id,
        "PhysicalResourceId": existing.physical_id,
        "ResourceType": existing.kind,
        "ResourceStatus": existing.status,
        "Timestamp": existing.updated_at,
        "LastUpdatedTimestamp": existing.updated_at,
        "DriftInformation": {"StackResourceDriftStatus": "NOT_CHECKED"},
    }


def change_set(described: ChangeSet) -> dict[str, Any]:
    """Format a change set for DescribeChangeSet and, in part, ListChangeSets."""
    changes = [
        {
            "Type": "Resource",
            "ResourceChange": _present(
                Action=change.action,
                LogicalResourceId=change.logical_id,
                PhysicalResourceId=change.physical_id,
                ResourceType=change.kind,
                Replacement=change.replacement,
                Scope=[*change.attributes, *(["Properties"] if change.properties else [])],
                Details=_details(change),
            ),
        }
        for change in described.changes
    ]
    return _present(
        ChangeSetName=described.name,
        ChangeSetId=described.change_set_id,
        StackId=described.stack.stack_id,
        StackName=described.stack.name,
        Description=described.description,
        Parameters=_parameters(described.wanted.parameters),
        CreationTime=described.created_at,
        ExecutionStatus=described.execution_status,
        Status=described.status,
        StatusReason=described.reason,
        NotificationARNs=list(described.wanted.notification_arns),
        RollbackConfiguration={},
        Capabilities=list(described.wanted.capabilities),
        Tags=_tags(described.wanted.tags),
        Changes=changes,
        IncludeNestedStacks=False,
    )


def _details(change: Change) -> list[dict[str, Any]]:
    """Format the changed parts of a resource, and whether they replace it."""
    attributes = [{"Target": {"Attribute": name, "RequiresRecreation": "Never"}} for name in change.attributes]
    properties = [
        {
            "Target": {
                "Attribute": "Properties",
                "Name": prop.name,
                "RequiresRecreation": "Always" if prop.recreates else "Never",
            },
            # A value is dynamic if it has a `Ref` or `Fn::GetAtt`, and so may change during the deployment.
            "Evaluation": "Dynamic" if prop.is_dynamic else "Static",
            "ChangeSource": "DirectModification",
        }
        for prop in change.properties
    ]
    return attributes + properties


def exports(exported: Exports) -> list[dict[str, str]]:
    """Format the exported outputs of all stacks for ListExports."""
    return [{"ExportingStackId": owner.stack_id, "Name": name, "Value": value} for name, owner, value in exported.all()]


def summary(template: Template) -> dict[str, Any]:
    """Build the response to GetTemplateSummary."""
    parameters = [
        _present(
            ParameterKey=name,
            DefaultValue=declaration.get("Default"),
            ParameterType=declaration.get("Type", "String"),
            NoEcho=bool(declaration.get("NoEcho", False)),
            Description=declaration.get("Description"),
            ParameterConstraints=_present(AllowedValues=declaration.get("AllowedValues")),
        )
        for name, declaration in template.section("Parameters").items()
    ]
    types = sorted({declared.get("Type", "") for declared in template.resources.values()})
    identifiers = [
        {"ResourceType": kind, "LogicalResourceIds": _of_kind(template, kind), "ResourceIdentifiers": []}
        for kind in types
    ]
    return _present(
        Parameters=parameters,
        Description=template.description,
        Capabilities=["CAPABILITY_IAM", "CAPABILITY_NAMED_IAM"] if any("::IAM::" in kind for kind in types) else [],
        ResourceTypes=types,
        ResourceIdentifierSummaries=identifiers,
        Version=template.document.get("AWSTemplateFormatVersion"),
    )


def validation(template: Template) -> dict[str, Any]:
    """Build the response to ValidateTemplate."""
    described = summary(template)
    parameters = [
        {
            name: parameter[name]
            for name in ("ParameterKey", "DefaultValue", "NoEcho", "Description")
            if name in parameter
        }
        for parameter in described["Parameters"]
    ]
    return _present(Parameters=parameters, Description=template.description, Capabilities=described["Capabilities"])


def _of_kind(template: Template, kind: str) -> list[str]:
    return [name for name, declared in template.resources.items() if declared.get("Type") == kind]


def _stack_parameters(described: Stack) -> list[dict[str, str]]:
    """Return a stack's parameters.

    For a parameter from Systems Manager, `ParameterValue` is its name there, and `ResolvedValue` is what was fetched.
    """
    shown = _parameters(described.resolved_parameters)
    wanted = described.wanted
    if wanted is None:
        return shown
    for parameter in shown:
        declaration = wanted.template.section("Parameters").get(parameter["ParameterKey"], {})
        if declaration.get("Type", "").startswith(FROM_SSM):
            name = wanted.parameters.get(parameter["ParameterKey"]) or declaration["Default"]
            parameter.update(ParameterValue=name, ResolvedValue=parameter["ParameterValue"])
    return shown


def _parameters(values: Any) -> list[dict[str, str]]:
    return [
        {"ParameterKey": name, "ParameterValue": ",".join(value) if isinstance(value, list) else str(value)}
        for name, value in values.items()
    ]


def _tags(tags: Any) -> list[dict[str, str]]:
    return [{"Key": key, "Value": value} for key, value in tags.items()]


def _present(**fields: Any) -> dict[str, Any]:
    """Return the fields that are not None."""
    return {name: value for name, value in fields.items() if value is not None}
