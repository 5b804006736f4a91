"""The recipients of all alarms: the settings that choose them, and the SNS topic that reaches them."""

import re
from dataclasses import dataclass
from typing import Final, Self, cast

from aws_cdk import ArnFormat, Stack
from aws_cdk import aws_iam as iam
from aws_cdk import aws_sns as sns
from constructs import Node

from edgetrain.errors import UsageError

TOPIC_ARN: Final = re.compile(r"arn:aws[a-z-]*:sns:[a-z0-9-]+:\d{12}:[A-Za-z0-9_-]{1,256}")
EMAIL: Final = re.compile(r"[^@\s,]{1,64}@[A-Za-z0-9-]+(?:\.[A-Za-z0-9-]+)+")


@dataclass(frozen=True, kw_only=True)
class AlarmSettings:
    """The alarms' recipients: `-c alarm_topic_arn=ARN`, or `-c alarm_email=ADDRESS`. By default it is the operator."""

    alarm_topic_arn: str | None = None
    alarm_email: str | None = None

    @classmethod
    def of(cls, node: Node) -> Self:
        """Read the settings from the CDK context, which has the values of `-c`.

        Raises:
            UsageError: a value is invalid; the message names it and what is expected.
        """
        topic, email = (node.try_get_context(name) or None for name in ("alarm_topic_arn", "alarm_email"))
        if topic is not None and not TOPIC_ARN.fullmatch(str(topic)):
            raise UsageError(f"alarm_topic_arn is {topic!r}: expected arn:aws:sns:REGION:ACCOUNT:NAME")
        if email is not None and not EMAIL.fullmatch(str(email)):
            raise UsageError(f"alarm_email is {email!r}: expected one address like alarms@example.org")
        if topic and email:
            raise UsageError("alarm_topic_arn and alarm_email are both given: expected one of them")
        return cls(alarm_topic_arn=topic, alarm_email=email)


def provide_alarm_topic(stack: Stack, settings: AlarmSettings, operator: str | None) -> sns.ITopic:
    """Return the user's topic, or a new one to which the alarms' address subscribes, or else that of the `operator`.

    The topic is created even without an address, so that one can be added without deploying the other stacks' alarms.
    """
    if settings.alarm_topic_arn:
        return sns.Topic.from_topic_arn(stack, "AlarmTopic", settings.alarm_topic_arn)
    topic = _create_topic(stack)
    if address := settings.alarm_email or operator:
        # The id is the same for both settings. With a second resource for one address, SNS would return the existing
        # subscription, which CloudFormation would then delete with the first resource.
        subscription = sns.Subscription(
            stack, "AlarmMail", topic=topic, protocol=sns.SubscriptionProtocol.EMAIL, endpoint=address
        )
        if settings.alarm_email:
            # By this, the next deployment tells the setting from the default (`cloud/deployed_settings.py`).
            cast(sns.CfnSubscription, subscription.node.default_child).add_metadata("alarm_email", address)
    return topic


def _create_topic(stack: Stack) -> sns.Topic:
    """Create a topic to which the account's alarms may publish."""
    # The topic is not encrypted, because CloudWatch cannot publish to one that is encrypted with the key aws/sns.
    # Messages contain little more than an alarm's name.
    # The display name is the sender of the mails.
    topic = sns.Topic(stack, "AlarmTopic", display_name="Edgetrain", enforce_ssl=True)
    # `enforce_ssl` gives the topic a policy. That replaces SNS's default one, which lets the account's alarms publish,
    # so they have to be allowed again.
    alarms = stack.format_arn(
        service="cloudwatch", resource="alarm", resource_name="*", arn_format=ArnFormat.COLON_RESOURCE_NAME
    )
    topic.add_to_resource_policy(
        iam.PolicyStatement(
            sid="Alarms",
            principals=[iam.ServicePrincipal("cloudwatch.amazonaws.com")],
            actions=["sns:Publish"],
            resources=[topic.topic_arn],
            conditions={"ArnLike": {"aws:SourceArn": alarms}, "StringEquals": {"aws:SourceAccount": stack.account}},
        )
    )
    return topic
