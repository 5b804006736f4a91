"""Rules created through EventBridge's API, and the targets that events and schedules start."""

import json

import pytest
from botocore.exceptions import ClientError

from localcloud.tests.helpers.events import FUNCTION, TARGET, Cloud


def entry(**changes):
    return {"Source": "shop", "DetailType": "sold", "Detail": '{"count": 5}', **changes}


def test_an_event_starts_the_targets_of_its_rules(cloud):
    cloud.rule("all", TARGET, {"Id": "function", "Arn": FUNCTION}, EventPattern={"source": ["shop"]})
    cloud.rule("few", EventPattern={"detail": {"count": [{"numeric": ["<", 3]}]}})
    cloud.rule("off", EventPattern={"source": ["shop"]}, State="DISABLED")
    answer = cloud.client.put_events(Entries=[entry(Resources=["a"], Time="2026-01-01T00:00:00Z")])
    first, second = cloud.started()
    assert [first[:2], second[:2]] == [("all", "machine"), ("all", "function")]
    assert first[2] == {
        "version": "0",
        "id": answer["Entries"][0]["EventId"],
        "detail-type": "sold",
        "source": "shop",
        "account": "123456789012",
        "time": "2026-01-01T00:00:00Z",
        "region": "us-east-1",
        "resources": ["a"],
        "detail": {"count": 5},
    }


def test_rules_are_switched_off_and_on(cloud):
    cloud.rule("a", EventPattern={"source": ["shop"]})
    cloud.client.disable_rule(Name="a")
    cloud.client.put_events(Entries=[entry()])
    cloud.events._threads.submit(int).result()
    cloud.client.enable_rule(Name="a")
    cloud.client.put_events(Entries=[entry(DetailType="later")])
    assert [event["detail-type"] for _, _, event in cloud.started()] == ["later"]


def test_other_buses(cloud):
    cloud.client.create_event_bus(Name="other")
    cloud.rule("here", EventPattern={"source": ["shop"]}, EventBusName="other")
    cloud.rule("there", EventPattern={"source": ["shop"]})
    arn = cloud.client.describe_event_bus(Name="other")["Arn"]
    cloud.client.put_events(Entries=[entry(EventBusName=arn)])
    assert [rule for rule, _, _ in cloud.started()] == ["here"]
    cloud.client.delete_event_bus(Name="other")
    with pytest.raises(cloud.client.exceptions.ResourceNotFoundException):
        cloud.client.put_events(Entries=[entry(EventBusName="other")])


@pytest.mark.parametrize(
    ("changes", "code"),
    [
        ({"Source": ""}, "InvalidArgument"),
        ({"DetailType": ""}, "InvalidArgument"),
        ({"Detail": "{"}, "MalformedDetail"),
        ({"Detail": "[]"}, "MalformedDetail"),
        ({"Source": "aws.states"}, "NotAuthorizedForSourceException"),
    ],
)
def test_events_that_are_not_taken(cloud, changes, code):
    cloud.rule("all", EventPattern={"account": ["123456789012"]})
    answer = cloud.client.put_events(Entries=[entry(**changes), entry()])
    assert (answer["FailedEntryCount"], answer["Entries"][0]["ErrorCode"]) == (1, code)
    assert len(cloud.started()) == 1


def test_requests_that_are_refused(cloud):
    for entries in ([entry()] * 11, [entry(Detail=json.dumps({"a": "x" * 2**18}))]):
        with pytest.raises(ClientError, match="ValidationException"):
            cloud.client.put_events(Entries=entries)
    with pytest.raises(cloud.client.exceptions.InvalidEventPatternException, match="not JSON"):
        cloud.client.put_rule(Name="a", EventPattern="{")
    with pytest.raises(ClientError, match="singular"):
        cloud.client.put_rule(Name="a", ScheduleExpression="rate(1 minutes)")
    with pytest.raises(ClientError, match="no archives"):
        cloud.client.create_archive(ArchiveName="a", EventSourceArn="arn:aws:events:us-east-1:123456789012:event-bus/a")
    assert cloud.client.list_rules()["Rules"] == []


@pytest.mark.parametrize(
    ("changes", "reason"),
    [
        ({"Arn": "arn:aws:sqs:us-east-1:123456789012:q"}, "can only start state machines and Lambda functions"),
        ({"RoleArn": None}, "RoleArn is required"),
        ({"Arn": FUNCTION}, "RoleArn is not supported"),
        ({"DeadLetterConfig": {"Arn": "arn:aws:sqs:us-east-1:123456789012:q"}}, "DeadLetterConfig"),
        ({"Input": "{"}, "Input is not JSON"),
    ],
)
def test_targets_that_are_refused(cloud, changes, reason):
    cloud.client.put_rule(Name="a", ScheduleExpression="rate(1 minute)")
    target = {name: value for name, value in {**TARGET, **changes}.items() if value}
    with pytest.raises(ClientError, match=reason):
        cloud.client.put_targets(Rule="a", Targets=[target])
    assert cloud.client.list_targets_by_rule(Rule="a")["Targets"] == []


def test_patterns_can_be_tried(cloud):
    event = json.dumps({"source": "shop"})
    for source, result in (("shop", True), ("mill", False)):
        pattern = json.dumps({"source": [source]})
        assert cloud.client.test_event_pattern(EventPattern=pattern, Event=event)["Result"] is result


def test_schedules(cloud):
    arn = cloud.rule("often", ScheduleExpression="rate(2 minutes)")
    cloud.rule("noon", ScheduleExpression="cron(2 10 * * ? *)")
    cloud.rule("never", ScheduleExpression="rate(1 minute)", State="DISABLED")
    for _ in range(250):
        cloud.later(seconds=1)
    started = sorted(cloud.started(), key=lambda call: call[2]["time"])
    assert [(rule, event["time"][11:]) for rule, _, event in started] == [
        ("noon", "10:02:00Z"),
        ("often", "10:02:30Z"),
        ("often", "10:04:30Z"),
    ]
    fields = {name: started[1][2][name] for name in ("source", "detail-type", "resources", "detail")}
    assert fields == {"source": "aws.events", "detail-type": "Scheduled Event", "resources": [arn], "detail": {}}


def test_what_was_missed_is_not_made_up_for(cloud):
    cloud.rule("often", ScheduleExpression="rate(2 minutes)")
    cloud.later(hours=1, minutes=1)
    cloud.later(minutes=1)
    assert [event["time"][11:] for _, _, event in cloud.started()] == ["11:02:30Z"]


def test_rates_keep_their_step_over_a_restart(cloud, tmp_path):
    cloud.rule("daily", ScheduleExpression="rate(1 day)")
    again = Cloud(tmp_path, cloud.now)
    again.later(hours=9)
    again.rule("daily", ScheduleExpression="rate(1 day)")  # as its stack does after a restart
    again.later(hours=15)
    assert [event["time"] for _, _, event in again.started()] == ["2026-01-02T10:00:30Z"]


def test_a_rate_that_is_changed_or_made_anew_counts_from_then(cloud):
    cloud.rule("a", ScheduleExpression="rate(1 hour)")
    cloud.later(minutes=30)
    cloud.client.put_rule(Name="a", ScheduleExpression="rate(60 minutes)")
    cloud.later(minutes=30)
    cloud.client.remove_targets(Rule="a", Ids=["machine"])
    cloud.client.delete_rule(Name="a")
    cloud.rule("a", ScheduleExpression="rate(60 minutes)")
    for _ in range(2):
        cloud.later(minutes=30)
    assert [event["time"][11:] for _, _, event in cloud.started()] == ["12:00:30Z"]


def test_a_failure_ends_neither_the_clock_nor_the_others(cloud, monkeypatch, caplog):
    cloud.rule("a", TARGET, EventPattern={"source": ["shop"]})
    deliver = cloud.notes.deliver
    monkeypatch.setattr(cloud.notes, "deliver", lambda *_: 1 / 0)
    cloud.client.put_events(Entries=[entry()])
    cloud.events._threads.submit(int).result()
    monkeypatch.setattr(cloud.notes, "deliver", deliver)
    cloud.client.put_events(Entries=[entry()])
    assert len(cloud.started()) == 1
    assert "an event is lost" in caplog.text


def test_after_the_end_events_are_dropped(cloud):
    cloud.rule("a", EventPattern={"source": ["shop"]})
    cloud.events.start()
    cloud.events.close()
    cloud.client.put_events(Entries=[entry()])
    assert cloud.notes.started == []


def stack_of(cloud, name, **properties):
    body = json.dumps({"Resources": {"Rule": {"Type": "AWS::Events::Rule", "Properties": properties}}})
    known = [stack["StackName"] for stack in cloud.formation.list_stacks()["StackSummaries"]]
    (cloud.formation.update_stack if name in known else cloud.formation.create_stack)(StackName=name, TemplateBody=body)
    listed = cloud.formation.list_stack_resources(StackName=name)["StackResourceSummaries"]
    return [resource["PhysicalResourceId"] for resource in listed]


def test_a_stack(cloud, name):
    other = {"Id": "function", "Arn": FUNCTION, "InputPath": "$.detail"}
    tags = [{"Key": "a", "Value": "b"}]
    (rule,) = stack_of(
        cloud, name, EventPattern={"source": ["shop"]}, Targets=[TARGET, other], Tags=tags, Description="d"
    )
    described = cloud.client.describe_rule(Name=rule)
    assert (json.loads(described["EventPattern"]), described["Description"]) == ({"source": ["shop"]}, "d")
    assert cloud.client.list_targets_by_rule(Rule=rule)["Targets"] == [TARGET, other]
    assert cloud.client.list_tags_for_resource(ResourceARN=described["Arn"])["Tags"] == tags
    assert stack_of(cloud, name, ScheduleExpression="rate(1 minute)", State="DISABLED", Targets=[other]) == [rule]
    after = cloud.client.describe_rule(Name=rule)
    assert (after["State"], "EventPattern" in after, "Description" in after) == ("DISABLED", False, False)
    assert cloud.client.list_targets_by_rule(Rule=rule)["Targets"] == [other]
    assert cloud.client.list_tags_for_resource(ResourceARN=described["Arn"])["Tags"] == []
    cloud.formation.delete_stack(StackName=name)
    assert cloud.client.list_rules()["Rules"] == []


def test_a_stack_with_a_target_that_is_refused_leaves_no_rule(cloud, name):
    topic = {"Id": "a", "Arn": "arn:aws:sns:us-east-1:123456789012:t"}
    stack_of(cloud, name, ScheduleExpression="rate(1 minute)", Targets=[topic])
    events = cloud.formation.describe_stack_events(StackName=name)["StackEvents"]
    assert any(
        "can only start state machines and Lambda functions" in event.get("ResourceStatusReason", "")
        for event in events
    )
    assert cloud.client.list_rules()["Rules"] == []
