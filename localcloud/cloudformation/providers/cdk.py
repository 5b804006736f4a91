"""Custom resources that the CDK adds. On AWS a Node.js function handles them; here the embedded cloud itself does.

A *provider* creates, updates and deletes one type of resource when a stack is deployed, and `__init__.py` lists them
all. `kind` is the type, and `self.client` a boto3 client of `service` inside this cloud. `properties` are those that a
template may set, and a change of an `immutable` one replaces the resource. `ServiceToken`, the ARN of the CDK's
function, is accepted and ignored.

`Declared` is a resource as the template has it, and `Resource` one that exists. `Made` has the physical id, which `Ref`
returns, and the attributes for `Fn::GetAtt`.
"""

from contextlib import suppress

from localcloud.cloudformation.providers.base import ServiceProvider
from localcloud.cloudformation.resources import Declared, Made, Resource


class AutoDeleteObjectsProvider(ServiceProvider):
    """`Custom::S3AutoDeleteObjects`, which empties a bucket with `auto_delete_objects` before it is deleted."""

    kind = "Custom::S3AutoDeleteObjects"
    service = "s3"
    immutable = frozenset({"BucketName"})
    properties = frozenset({"ServiceToken", "BucketName"})

    def create(self, declared: Declared) -> Made:
        """Create nothing, because this resource acts only when it is deleted."""
        return Made(declared.properties["BucketName"])

    def update(self, resource: Resource, declared: Declared) -> Made:  # noqa: ARG002 # nothing depends on its function
        return Made(resource.physical_id)

    def delete(self, resource: Resource) -> None:
        """Delete all versions and delete markers, because S3 deletes only a bucket that has neither."""
        bucket = resource.properties["BucketName"]
        for page in self.client.get_paginator("list_object_versions").paginate(Bucket=bucket):
            listed = (*page.get("Versions", ()), *page.get("DeleteMarkers", ()))
            if objects := [{"Key": version["Key"], "VersionId": version["VersionId"]} for version in listed]:
                self.client.delete_objects(Bucket=bucket, Delete={"Objects": objects, "Quiet": True})


class LogRetentionProvider(ServiceProvider):
    """`Custom::LogRetention`, which creates the log group of a function with `log_retention`, and sets that period."""

    kind = "Custom::LogRetention"
    service = "logs"
    immutable = frozenset({"LogGroupName"})
    properties = frozenset({"ServiceToken", "LogGroupName", "RetentionInDays", "RemovalPolicy"})

    def create(self, declared: Declared) -> Made:
        name = declared.properties["LogGroupName"]
        # The group exists if the function has already written to it.
        with suppress(self.client.exceptions.ResourceAlreadyExistsException):
            self.client.create_log_group(logGroupName=name)
        return self._retain(declared)

    def update(self, resource: Resource, declared: Declared) -> Made:  # noqa: ARG002
        return self._retain(declared)

    def delete(self, resource: Resource) -> None:
        if resource.properties.get("RemovalPolicy") == "destroy":
            self.client.delete_log_group(logGroupName=resource.physical_id)

    def _retain(self, declared: Declared) -> Made:
        """Set the log group's retention. Without `RetentionInDays`, its events are kept for ever."""
        name = declared.properties["LogGroupName"]
        days = declared.properties.get("RetentionInDays")
        if days is None:
            self.client.delete_retention_policy(logGroupName=name)
        else:
            self.client.put_retention_policy(logGroupName=name, retentionInDays=int(days))
        return Made(name, {"LogGroupName": name})
