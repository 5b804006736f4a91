"""CloudFormation's resource type `AWS::Logs::LogGroup`, with the check of its KMS key that moto lacks."""

from typing import Any, Final

from localcloud.cloudformation.providers.changes import Call, Properties, Tags
from localcloud.cloudformation.providers.resource_type import ResourceType, TypeProvider
from localcloud.cloudformation.resources import Declared, Made, Resource
from localcloud.iam.principals import Principal
from localcloud.kms import find_key, opens, use_of
from localcloud.place import ACCOUNT, PARTITION, REGION

ARN: Final = f"arn:{PARTITION}:logs:{REGION}:{ACCOUNT}:log-group:{{name}}"
# In the formats, `{name}` is the group's name and `{ref}` its physical id, which is the name too. `changes` are the
# calls that update properties in place. `others` are properties that change without a call or a replacement:
# `LogGroupProvider.update` sets the key itself.
LOG_GROUP: Final = ResourceType(
    "AWS::Logs::LogGroup",
    Call("create_log_group", ("LogGroupName", "KmsKeyId", "Tags")),
    named_by="LogGroupName",
    attributes={"Arn": f"{ARN}:*"},
    changes=(
        Call("put_retention_policy", ("RetentionInDays",), undo="delete_retention_policy"),
        Tags(parameter="ResourceArn", arn=ARN.format(name="{ref}")),
    ),
    others=("KmsKeyId",),
)


class LogGroupProvider(TypeProvider):
    """Log groups. moto cannot change a group's KMS key, and does not check that CloudWatch Logs may use it."""

    def create(self, declared: Declared) -> Made:
        # Only the check is wanted: the creation itself passes the key to moto.
        _checked_key(declared.properties.get("LogGroupName", declared.name), declared.properties)
        return super().create(declared)

    def update(self, resource: Resource, declared: Declared) -> Made:
        name = resource.physical_id
        _groups()[name].kms_key_id = _checked_key(name, declared.properties)
        return super().update(resource, declared)


def _groups() -> Any:
    """Return moto's log groups by name."""
    from localcloud.moto_internals import logs_backends

    return logs_backends[ACCOUNT][REGION].groups


def _checked_key(name: str, properties: Properties) -> str | None:
    """Return the KMS key of a log group, if it has one.

    Raises:
        ValueError: CloudWatch Logs may not use the key for this group, or the key is unusable.
    """
    named: str | None = properties.get("KmsKeyId")
    if named is None:
        return None
    arn = ARN.format(name=name)
    key = find_key(named)
    logs = Principal(service=f"logs.{REGION}.amazonaws.com")
    # `opens` evaluates the key's own policy, which has to admit CloudWatch Logs for this group's ARN.
    if key is None or not key.enabled or not opens(use_of(key, "kms:Encrypt", "logs", aws_logs_arn=arn), logs):
        raise ValueError(f"The specified KMS key does not exist or is not allowed to be used with Arn '{arn}'")
    return named
