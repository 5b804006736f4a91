"""CloudFormation's provider for EventBridge rules, which creates a rule together with its targets.

The embedded cloud's CloudFormation has one *provider* for each type of resource, which calls that service's API through
`self.client`. `ServiceProvider` (`base.py`) explains the class attributes. `Declared` is a resource as the template
wants it, with a generated `name`, and `Resource` is one that exists, with its last properties. `Made` has the values of
`Ref` and `Fn::GetAtt`. `chosen(mapping, *names)` returns the entries with these names, as far as they exist.
"""

import json
from collections.abc import Mapping
from typing import Any, Final

from localcloud.cloudformation.providers.base import ServiceProvider, chosen, flat_tags, unless_gone
from localcloud.cloudformation.resources import Declared, Made, Resource

#: The error codes that a deletion ignores, because the rule no longer exists.
GONE: Final = ("ResourceNotFoundException",)


class RuleProvider(ServiceProvider):
    """`AWS::Events::Rule`."""

    kind = "AWS::Events::Rule"
    service = "events"
    named_by = "Name"
    immutable = frozenset({"Name", "EventBusName"})
    properties = frozenset(
        {
            *("Name", "EventBusName", "Description", "EventPattern", "RoleArn", "ScheduleExpression", "State"),
            *("Tags", "Targets"),
        }
    )

    def create(self, declared: Declared) -> Made:
        """Create the rule and its targets. If the targets fail, the rule is deleted again."""
        wanted = declared.properties
        names = {"Name": wanted.get("Name", declared.name), **chosen(wanted, "EventBusName")}
        tags = [{"Key": key, "Value": value} for key, value in flat_tags(wanted).items()]
        arn = self.client.put_rule(**names, **_settings(wanted), **({"Tags": tags} if tags else {}))["RuleArn"]
        try:
            self._put_targets(names, wanted)
        except BaseException:
            self.client.delete_rule(**names)
            raise
        # The physical id of a rule on another bus than the default one is `BUS|NAME`; `_names` takes it apart.
        # `EventBusName` may be an ARN, which ends in `/BUS`.
        bus = str(wanted.get("EventBusName", "default")).rpartition("/")[2]
        return Made(names["Name"] if bus == "default" else f"{bus}|{names['Name']}", {"Arn": arn})

    def update(self, resource: Resource, declared: Declared) -> Made:
        """Change the rule in place. Targets and tags that the template no longer has are removed separately."""
        wanted = declared.properties
        names = _names(resource)
        self.client.put_rule(**names, **_settings(wanted))
        self._put_targets(names, wanted)
        kept = {target["Id"] for target in wanted.get("Targets", [])}
        if dropped_targets := [
            target["Id"] for target in resource.properties.get("Targets", []) if target["Id"] not in kept
        ]:
            self.client.remove_targets(Rule=names["Name"], Ids=dropped_targets, **chosen(names, "EventBusName"))
        tags = flat_tags(wanted)
        before = flat_tags(resource.properties)
        arn = resource.attributes["Arn"]
        if dropped_tags := sorted(before.keys() - tags.keys()):
            self.client.untag_resource(ResourceARN=arn, TagKeys=dropped_tags)
        if tags and tags != before:
            self.client.tag_resource(ResourceARN=arn, Tags=[{"Key": k, "Value": v} for k, v in tags.items()])
        return Made(resource.physical_id, resource.attributes)

    def delete(self, resource: Resource) -> None:
        """Delete the rule after its targets, because EventBridge refuses to delete a rule that has any."""
        names = _names(resource)
        bus = chosen(names, "EventBusName")

        def delete() -> None:
            targets = self.client.list_targets_by_rule(Rule=names["Name"], **bus)["Targets"]
            if targets:
                self.client.remove_targets(Rule=names["Name"], Ids=[target["Id"] for target in targets], **bus)
            self.client.delete_rule(**names)

        unless_gone(delete, GONE)

    def _put_targets(self, names: Mapping[str, str], wanted: Mapping[str, Any]) -> None:
        if targets := wanted.get("Targets"):
            self.client.put_targets(Rule=names["Name"], Targets=targets, **chosen(names, "EventBusName"))


def _names(resource: Resource) -> dict[str, str]:
    """Return the parameters that identify an existing rule: `Name`, and `EventBusName` if the template has one."""
    return {"Name": resource.physical_id.rpartition("|")[2], **chosen(resource.properties, "EventBusName")}


def _settings(wanted: Mapping[str, Any]) -> dict[str, Any]:
    """Return the parameters of PutRule for the settings that a template has. PutRule replaces all earlier ones."""
    settings = chosen(wanted, "Description", "RoleArn", "ScheduleExpression", "State")
    if pattern := wanted.get("EventPattern"):
        settings["EventPattern"] = pattern if isinstance(pattern, str) else json.dumps(pattern)
    return settings
