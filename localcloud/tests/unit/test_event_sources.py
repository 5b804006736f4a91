"""Queues as event sources: the function's event, and the outcome for each message."""

import json
import threading
import uuid
from collections.abc import Iterator
from dataclasses import dataclass, field

import pytest

from localcloud.cloudformation.resources import Declared, Resource
from localcloud.event_sources import EventSourceProvider, EventSources, Mapped
from localcloud.front import Front
from localcloud.functions import Result
from localcloud.iam.composed import Iam
from localcloud.iam.iam_api import IamApi
from localcloud.loopback import Loopback
from localcloud.moto_app import MotoApplication
from localcloud.tests.helpers.waiting import eventually

TRUST = {"Effect": "Allow", "Principal": {"Service": "lambda.amazonaws.com"}, "Action": "sts:AssumeRole"}
CONSUME = {
    "Effect": "Allow",
    "Action": ["sqs:ReceiveMessage", "sqs:DeleteMessage", "sqs:GetQueue*"],
    "Resource": "*",
}


@dataclass
class Function:
    """A function that records its events, and returns the test's response."""

    error: str | None = None
    answer: dict | None = None
    events: list[dict] = field(default_factory=list)

    def invoke(self, function, payload, *, invocation_type, client_context):
        self.events.append(json.loads(payload))
        return Result(
            status_code=200,
            payload=json.dumps(self.answer).encode(),
            function_error=self.error,
            executed_version="$LATEST",
            log_tail=b"",
            request_id="r",
        )

    def bodies(self) -> list[str]:
        return [record["body"] for event in self.events for record in event["Records"]]


class Cloud:
    """Queues, roles and a single function, `f`."""

    def __init__(self) -> None:
        moto = MotoApplication()
        iam = Iam(lambda _token: None)
        front = Front(moto, b"{}", iam.authoriser)
        front.serve("iam", IamApi(moto))
        self.client = Loopback(front).client
        self.function = Function()
        self.role = ""
        self.sources = EventSources(self.client, self.function, iam.authoriser, lambda _function: self.role)
        self.grant(CONSUME)
        queue = self.client("sqs").create_queue(QueueName=f"q-{uuid.uuid4().hex[:8]}")["QueueUrl"]
        self.queue = {"QueueUrl": queue}
        attributes = self.client("sqs").get_queue_attributes(**self.queue, AttributeNames=["QueueArn"])
        self.arn = attributes["Attributes"]["QueueArn"]

    def grant(self, *statements: dict) -> None:
        """Assign a new role to the function."""
        iam = self.client("iam")
        name = f"role-{uuid.uuid4().hex[:8]}"
        created = iam.create_role(RoleName=name, AssumeRolePolicyDocument=json.dumps({"Statement": TRUST}))
        if statements:
            document = json.dumps({"Version": "2012-10-17", "Statement": statements})
            iam.put_role_policy(RoleName=name, PolicyName="Grants", PolicyDocument=document)
        self.role = created["Role"]["Arn"]

    def send(self, *bodies: str) -> None:
        for body in bodies:
            value = {"StringValue": "red", "DataType": "String"}
            self.client("sqs").send_message(**self.queue, MessageBody=body, MessageAttributes={"color": value})

    def left(self) -> int:
        """Return the number of messages in the queue, visible or not."""
        names = ["ApproximateNumberOfMessages", "ApproximateNumberOfMessagesNotVisible"]
        found = self.client("sqs").get_queue_attributes(**self.queue, AttributeNames=names)["Attributes"]
        return sum(int(found[name]) for name in names)


@pytest.fixture
def cloud() -> Iterator[Cloud]:
    cloud = Cloud()
    yield cloud
    cloud.sources.close()


def test_a_function_gets_messages_and_they_are_deleted(cloud: Cloud) -> None:
    cloud.sources.start("m", Mapped(queue=cloud.arn, function="f"))
    cloud.send("one", "two")
    eventually(lambda: cloud.left() == 0, "all messages are handled")
    assert sorted(cloud.function.bodies()) == ["one", "two"]
    record = cloud.function.events[0]["Records"][0]
    assert (record["eventSource"], record["eventSourceARN"], record["awsRegion"]) == (
        "aws:sqs",
        cloud.arn,
        "us-east-1",
    )
    assert record["messageAttributes"]["color"]["stringValue"] == "red"
    assert record["attributes"]["ApproximateReceiveCount"] == "1"


def test_what_a_function_fails_at_stays_in_the_queue(cloud: Cloud) -> None:
    cloud.function.error = "Unhandled"
    cloud.send("one")
    cloud.sources.start("m", Mapped(queue=cloud.arn, function="f"))
    eventually(cloud.function.bodies, "the function is called")
    cloud.sources.stop("m")
    assert cloud.left() == 1


@pytest.mark.parametrize(
    ("failures", "left"), [([], 0), ([{"itemIdentifier": "FIRST"}], 1), ([{"itemIdentifier": "unknown"}], 2)]
)
def test_a_function_may_name_the_messages_that_it_could_not_handle(cloud: Cloud, failures: list, left: int) -> None:
    cloud.send("one", "two")
    received = cloud.client("sqs").receive_message(**cloud.queue, MaxNumberOfMessages=10, VisibilityTimeout=0)
    first = received["Messages"][0]["MessageId"]
    cloud.function.answer = json.loads(json.dumps({"batchItemFailures": failures}).replace("FIRST", first))
    mapped = Mapped(queue=cloud.arn, function="f", reports_failures=True)
    cloud.sources._poll_once(mapped, threading.Event())
    assert cloud.left() == left


def mapping(cloud: Cloud, **properties: object) -> Declared:
    wanted = {"EventSourceArn": cloud.arn, "FunctionName": "f", **properties}
    return Declared(logical_id="M", kind=EventSourceProvider.kind, name="s-M-1", stack_id="s", properties=wanted)


def test_a_role_that_may_not_read_the_queue_is_refused(cloud: Cloud) -> None:
    cloud.grant()
    with pytest.raises(ValueError, match="does not have permissions to call ReceiveMessage on SQS: User"):
        EventSourceProvider(cloud.sources).create(mapping(cloud))


def test_streams_are_refused(cloud: Cloud) -> None:
    stream = "arn:aws:dynamodb:us-east-1:123456789012:table/t/stream/1"
    with pytest.raises(ValueError, match="queues call functions, and no streams"):
        EventSourceProvider(cloud.sources).create(mapping(cloud, EventSourceArn=stream))


def test_a_mapping_is_disabled_and_enabled_by_its_stack(cloud: Cloud) -> None:
    provider = EventSourceProvider(cloud.sources)
    made = provider.create(mapping(cloud, Enabled="false"))
    assert provider.create(mapping(cloud, Enabled="false")) == made
    assert not cloud.sources._stopped
    standing = Resource(
        logical_id="M", kind=provider.kind, physical_id=made.physical_id, attributes=made.attributes, properties={}
    )
    cloud.send("one")
    assert provider.update(standing, mapping(cloud)) == made
    eventually(lambda: cloud.left() == 0, "the message is handled")
    provider.delete(standing)
    assert not cloud.sources._stopped
