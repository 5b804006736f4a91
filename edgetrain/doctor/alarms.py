"""Check that the alarms reach somebody. SNS sends nothing to an address until its owner has confirmed it."""

from collections.abc import Iterator
from typing import Final

from edgetrain.cloud.connection import Connection
from edgetrain.cloud.findings import Finding, ok, warn
from edgetrain.cloud.logs import list_resources

TOPIC: Final = "AWS::SNS::Topic"


def check_alarm_topics(connection: Connection) -> Iterator[Finding]:
    """Yield a finding for each topic of the deployment. A user's own topic (`alarm_topic_arn`) is not among them."""
    for _, arn in list_resources(connection, TOPIC):
        pages = connection.client("sns").get_paginator("list_subscriptions_by_topic").paginate(TopicArn=arn)
        subscriptions = [one["SubscriptionArn"] for page in pages for one in page["Subscriptions"]]
        # A subscription has a word such as `PendingConfirmation` in place of its ARN unless it is confirmed.
        if any(one.startswith("arn:") for one in subscriptions):
            yield ok("alarms", "their topic has a confirmed subscription")
            continue
        first = "confirm the mail that SNS has sent" if subscriptions else "deploy with -c alarm_email=ADDRESS"
        name = arn.rpartition(":")[2]
        yield warn("alarms", "they notify nobody", f"{first}, or subscribe to the topic {name} in SNS's console")
