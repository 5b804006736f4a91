"""Providers for the CloudFormation types whose resources are policies on roles, users, groups and SNS topics.

A *provider* creates, updates and deletes the resources of one type for the embedded cloud's CloudFormation. It calls
the cloud's own service through the boto3 client `self.client`. `base.py` explains the class attributes.

`Declared` is a resource as the template wants it, with a generated `name`. `Resource` is the record of an existing one,
with its previous properties. `Made` is the result: the physical id, and the attributes for `Fn::GetAtt`.
"""

import json
from collections.abc import Mapping
from functools import partial
from typing import Any

from localcloud.cloudformation.providers.base import ServiceProvider, unless_gone
from localcloud.cloudformation.resources import Declared, Made, Resource

#: IAM's error code if a policy or its holder no longer exists. A deletion ignores it.
GONE = ("NoSuchEntity",)


class PolicyProvider(ServiceProvider):
    """`AWS::IAM::Policy`: a document that is stored as an inline policy of each *holder*: a role, user or group."""

    kind = "AWS::IAM::Policy"
    service = "iam"
    named_by = "PolicyName"
    properties = frozenset({"PolicyName", "PolicyDocument", "Roles", "Users", "Groups"})

    def create(self, declared: Declared) -> Made:
        wanted = declared.properties
        for kind, names in _holders(wanted).items():
            for name in names:
                self._call(
                    f"put_{kind}_policy", kind, name, wanted, PolicyDocument=json.dumps(wanted["PolicyDocument"])
                )
        return Made(declared.name)

    def update(self, resource: Resource, declared: Declared) -> Made:
        """Write the policy to all its present holders, and then remove it from those that should no longer have it."""
        self.create(declared)
        renamed = resource.properties["PolicyName"] != declared.properties["PolicyName"]
        now = _holders(declared.properties)
        # After a change of name, the policy under its old name is removed from all of its former holders.
        gone = {kind: names if renamed else names - now[kind] for kind, names in _holders(resource.properties).items()}
        self._remove(resource.properties, gone)
        return Made(resource.physical_id)

    def delete(self, resource: Resource) -> None:
        self._remove(resource.properties, _holders(resource.properties))

    def _remove(self, properties: Mapping[str, Any], holders: Mapping[str, set[str]]) -> None:
        """Delete the policy that `properties` names from these holders, which have the form of `_holders`."""
        for kind, names in holders.items():
            for name in names:
                unless_gone(partial(self._call, f"delete_{kind}_policy", kind, name, properties), GONE)

    def _call(self, operation: str, kind: str, name: str, properties: Mapping[str, Any], **more: str) -> None:
        """Call an IAM operation for the policy and one holder. With `kind` "role", its `name` is sent as `RoleName`."""
        names = {f"{kind.capitalize()}Name": name, "PolicyName": properties["PolicyName"]}
        getattr(self.client, operation)(**names, **more)


def _holders(properties: Mapping[str, Any]) -> dict[str, set[str]]:
    """Return the names of the roles, users and groups that a policy is attached to, under `role`, `user`, `group`."""
    return {kind: set(properties.get(f"{kind.capitalize()}s", [])) for kind in ("role", "user", "group")}


class TopicPolicyProvider(ServiceProvider):
    """`AWS::SNS::TopicPolicy`. Deleting it leaves the policy on the topic, because every SNS topic has one."""

    kind = "AWS::SNS::TopicPolicy"
    service = "sns"
    immutable = frozenset({"Topics"})
    properties = frozenset({"Topics", "PolicyDocument"})

    def create(self, declared: Declared) -> Made:
        policy = json.dumps(declared.properties["PolicyDocument"])
        for topic in declared.properties["Topics"]:
            self.client.set_topic_attributes(TopicArn=topic, AttributeName="Policy", AttributeValue=policy)
        return Made(declared.name, {"Id": declared.name})

    def update(self, resource: Resource, declared: Declared) -> Made:
        self.create(declared)
        return Made(resource.physical_id, resource.attributes)

    def delete(self, resource: Resource) -> None:
        """Leave the policy on its topics, because every SNS topic has one."""
