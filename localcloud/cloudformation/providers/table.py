"""The resource types that need nothing but their service's operations, each as one `ResourceType`.

A row has the type's name, the `Call` that creates a resource, and the one that deletes it unless that is the creation's
name with `delete_` as its verb. A `Call` has a boto3 operation and the template's properties that it takes. Its
`defaults` replace missing properties, `constants` are always sent, `write` converts properties to parameters, and
`undo` is called instead once the template has none of them. The other fields of a row are:

- `named_by`: the property by which a template may name the resource. `name_parameter` is the creation's parameter for
  the name, if it is called differently.
- `names`: the parameters that identify the resource in later calls. The default is `named_by`.
- `ref` and `attributes`: format strings for `Ref` and `Fn::GetAtt`. They are filled from the properties, the responses,
  and the resource's `{name}`.
- `changes`: how properties are set in place. Besides a `Call`, that is a `Switch` for a boolean, `Items` for a list
  whose items are added and removed one at a time, or `Tags`.
- `others`: properties that change without a call. `fixed`: those whose change is refused. A change of any property that
  is in neither of these nor in `changes` replaces the resource.
- `only`: the supported values of a property. `renamed`: the API's names for those in templates.
"""

from collections.abc import Mapping
from typing import Any, Final

from localcloud.cloudformation.providers.changes import Call, Items, Switch, Tags
from localcloud.cloudformation.providers.resource_type import ResourceType
from localcloud.place import ACCOUNT, PARTITION, REGION

ALARM: Final = Call(
    "put_metric_alarm",
    (
        *("AlarmName", "AlarmDescription", "ActionsEnabled", "AlarmActions", "OKActions", "InsufficientDataActions"),
        *("ComparisonOperator", "DatapointsToAlarm", "Dimensions", "EvaluateLowSampleCountPercentile", "Unit"),
        *("EvaluationPeriods", "ExtendedStatistic", "MetricName", "Metrics", "Namespace", "Period", "Statistic"),
        *("Tags", "Threshold", "ThresholdMetricId", "TreatMissingData"),
    ),
)
EVENT_RETRIES: Final = Call("put_function_event_invoke_config", ("MaximumRetryAttempts", "MaximumEventAgeInSeconds"))
DASHBOARD: Final = Call("put_dashboard", ("DashboardName", "DashboardBody"))


def _table(properties: dict[str, Any]) -> dict[str, Any]:
    """Add the `StreamEnabled` that the API requires with a stream's view type."""
    if "StreamSpecification" in properties:
        properties["StreamSpecification"] = {"StreamEnabled": True, **properties["StreamSpecification"]}
    return properties


def _trust(properties: Mapping[str, Any]) -> dict[str, Any]:
    """Rename the trust policy, whose parameter is called differently in an update than in the creation."""
    return {"PolicyDocument": properties["AssumeRolePolicyDocument"]}


def _topic(properties: dict[str, Any]) -> dict[str, Any]:
    """Move the display name into the topic's attributes, where the API expects it."""
    shown = properties.pop("DisplayName", None)
    return {**properties, "Attributes": {"DisplayName": shown}} if shown else properties


def _display_name(properties: Mapping[str, Any]) -> dict[str, Any]:
    """Return the parameters that change a topic's display name."""
    return {"AttributeName": "DisplayName", "AttributeValue": properties["DisplayName"]}


TABLE: Final = (
    ResourceType(
        "AWS::CloudWatch::Alarm",
        ALARM,
        Call("delete_alarms"),
        named_by="AlarmName",
        attributes={"Arn": f"arn:{PARTITION}:cloudwatch:{REGION}:{ACCOUNT}:alarm:{{name}}"},
        changes=(ALARM,),
    ),
    ResourceType(
        "AWS::CloudWatch::Dashboard",
        DASHBOARD,
        Call("delete_dashboards"),
        named_by="DashboardName",
        changes=(DASHBOARD,),
    ),
    ResourceType(
        "AWS::DynamoDB::Table",
        Call(
            "create_table",
            (
                *("TableName", "AttributeDefinitions", "KeySchema", "ProvisionedThroughput", "GlobalSecondaryIndexes"),
                *("LocalSecondaryIndexes", "DeletionProtectionEnabled", "TableClass", "BillingMode", "Tags"),
                *("StreamSpecification", "SSESpecification"),
            ),
            defaults={"BillingMode": "PROVISIONED"},
            write=_table,
        ),
        named_by="TableName",
        attributes={"Arn": "{TableDescription[TableArn]}", "StreamArn": "{TableDescription[LatestStreamArn]}"},
        changes=(
            Call("update_table", ("BillingMode", "ProvisionedThroughput")),
            Call("update_table", ("DeletionProtectionEnabled",), defaults={"DeletionProtectionEnabled": False}),
            Call("update_table", ("SSESpecification",), defaults={"SSESpecification": {"SSEEnabled": False}}),
            Call(
                "update_table",
                ("StreamSpecification",),
                defaults={"StreamSpecification": {"StreamEnabled": False}},
                write=_table,
            ),
            Call(
                "update_continuous_backups",
                ("PointInTimeRecoverySpecification",),
                defaults={"PointInTimeRecoverySpecification": {"PointInTimeRecoveryEnabled": False}},
            ),
            Call("update_time_to_live", ("TimeToLiveSpecification",)),
            Tags(parameter="ResourceArn"),
        ),
        fixed=("AttributeDefinitions", "GlobalSecondaryIndexes", "TableClass"),
        renamed={"SSEEnabled": "Enabled"},
    ),
    ResourceType(
        "AWS::IAM::Role",
        Call(
            "create_role",
            (
                *("RoleName", "AssumeRolePolicyDocument", "Path", "Description", "MaxSessionDuration"),
                *("PermissionsBoundary", "Tags"),
            ),
        ),
        named_by="RoleName",
        attributes={"Arn": "{Role[Arn]}", "RoleId": "{Role[RoleId]}"},
        changes=(
            Call("update_assume_role_policy", ("AssumeRolePolicyDocument",), write=_trust),
            Call(
                "update_role",
                ("Description", "MaxSessionDuration"),
                defaults={"Description": "", "MaxSessionDuration": 3600},
            ),
            Call("put_role_permissions_boundary", ("PermissionsBoundary",), undo="delete_role_permissions_boundary"),
            Tags(put="tag_role", remove="untag_role"),
            Items(name="Policies", key="PolicyName", put="put_role_policy", remove="delete_role_policy"),
            Items(name="ManagedPolicyArns", key="PolicyArn", put="attach_role_policy", remove="detach_role_policy"),
        ),
    ),
    ResourceType(
        "AWS::KMS::Key",
        Call(
            "create_key",
            ("KeyPolicy", "Description", "KeySpec", "KeyUsage", "Tags"),
            defaults={"KeyUsage": "ENCRYPT_DECRYPT"},
        ),
        Call("schedule_key_deletion", ("PendingWindowInDays",), defaults={"PendingWindowInDays": 30}),
        names=("KeyId",),
        ref="{KeyMetadata[KeyId]}",
        attributes={"Arn": "{KeyMetadata[Arn]}", "KeyId": "{KeyMetadata[KeyId]}"},
        changes=(
            Call("put_key_policy", ("KeyPolicy",), constants={"PolicyName": "default"}),
            Call("update_key_description", ("Description",), defaults={"Description": ""}),
            Tags(),
            Switch(name="EnableKeyRotation", on="enable_key_rotation", off="disable_key_rotation", default=False),
            Switch(name="Enabled", on="enable_key", off="disable_key", default=True),
        ),
        others=("PendingWindowInDays",),
        fixed=("KeySpec", "KeyUsage"),  # a different key would make all encrypted data unreadable
        renamed={"KeyPolicy": "Policy"},
    ),
    ResourceType(
        "AWS::Lambda::EventInvokeConfig",
        Call(EVENT_RETRIES.operation, ("FunctionName", "Qualifier", *EVENT_RETRIES.properties)),
        names=("FunctionName", "Qualifier"),
        changes=(EVENT_RETRIES,),
        only={"Qualifier": ("$LATEST",)},
    ),
    ResourceType(
        "AWS::Lambda::Permission",
        Call(
            "add_permission",
            ("FunctionName", "Action", "Principal", "SourceArn", "SourceAccount", "PrincipalOrgID"),
        ),
        Call("remove_permission"),
        name_parameter="StatementId",
        names=("FunctionName", "StatementId"),
        attributes={"Id": "{name}"},
    ),
    ResourceType(
        "AWS::SageMaker::EndpointConfig",
        Call("create_endpoint_config", ("EndpointConfigName", "ProductionVariants", "Tags", "KmsKeyId")),
        named_by="EndpointConfigName",
        ref="{EndpointConfigArn}",
        attributes={"EndpointConfigName": "{name}"},
    ),
    ResourceType(
        "AWS::SageMaker::Model",
        Call("create_model", ("ModelName", "ExecutionRoleArn", "PrimaryContainer", "Containers", "VpcConfig", "Tags")),
        named_by="ModelName",
        ref="{ModelArn}",
        attributes={"ModelName": "{name}"},
    ),
    ResourceType(  # nothing is sent: e-mail addresses are only recorded
        "AWS::SNS::Subscription",
        Call("subscribe", ("TopicArn", "Protocol", "Endpoint"), constants={"ReturnSubscriptionArn": True}),
        Call("unsubscribe"),
        names=("SubscriptionArn",),
        ref="{SubscriptionArn}",
        attributes={"Arn": "{SubscriptionArn}"},
    ),
    ResourceType(
        "AWS::SNS::Topic",
        Call("create_topic", ("TopicName", "DisplayName"), write=_topic),
        named_by="TopicName",
        names=("TopicArn",),
        ref="{TopicArn}",
        attributes={"TopicArn": "{TopicArn}", "TopicName": "{name}"},
        changes=(Call("set_topic_attributes", ("DisplayName",), defaults={"DisplayName": ""}, write=_display_name),),
        renamed={"TopicName": "Name"},
    ),
    ResourceType(
        "AWS::SSM::Parameter",
        Call("put_parameter", ("Name", "Type", "Value", "Description")),
        named_by="Name",
        attributes={"Type": "{Type}", "Value": "{Value}"},
        changes=(
            Call(
                "put_parameter",
                ("Value", "Description"),
                defaults={"Description": ""},
                constants={"Overwrite": True},
            ),
        ),
    ),
)
