"""The doctor warns until the alarms reach somebody."""

from types import SimpleNamespace

import pytest

from edgetrain.doctor import alarms

TOPIC = "arn:aws:sns:eu-west-1:123456789012:EdgetrainEdge-AlarmTopic"


@pytest.mark.parametrize(
    ("subscriptions", "level"),
    [([], "warn"), (["PendingConfirmation", "Deleted"], "warn"), (["PendingConfirmation", f"{TOPIC}:1"], "ok")],
)
def test_only_a_confirmed_subscription_counts(subscriptions, level, monkeypatch):
    pages = {TOPIC: [{"Subscriptions": [{"SubscriptionArn": arn}]} for arn in subscriptions]}
    paginator = SimpleNamespace(paginate=lambda **request: pages[request["TopicArn"]])
    sns = SimpleNamespace(get_paginator={"list_subscriptions_by_topic": paginator}.get)
    monkeypatch.setattr(alarms, "list_resources", lambda *_: [("EdgetrainEdge", TOPIC)])
    (finding,) = alarms.check_alarm_topics(SimpleNamespace(client={"sns": sns}.get))
    assert finding.level == level
    assert ("EdgetrainEdge-AlarmTopic" in finding.do) == (level == "warn")
