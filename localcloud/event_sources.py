"""SQS queues as event sources of Lambda functions, and their resource type in CloudFormation.

An *event source mapping* makes Lambda poll a queue, and invoke a function with each batch of messages. When a stack has
one, the embedded CloudFormation calls `EventSourceProvider`, which starts a polling thread in `EventSources`.
`cloud.py` creates both. A mapping's `identity` is its physical id.

The `Authoriser` is the embedded IAM: a `Need` is an action on a resource, and within `acting_as`, the thread's requests
are checked as those of that caller. `Declared` is a resource as the template has it, `Resource` one that exists, and
`Made` the physical id and the attributes that a provider returns.
"""

import json
import logging
import threading
import uuid
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any, Final

from localcloud.cloudformation.resources import Declared, Made, Resource
from localcloud.functions import InvocationError
from localcloud.iam.acting import Caller, acting_as
from localcloud.iam.authoriser import Authoriser, NotAuthorised
from localcloud.iam.needs import Need
from localcloud.lambda_api import Invoker
from localcloud.place import REGION

logger = logging.getLogger(__name__)

LAMBDA: Final = "lambda.amazonaws.com"
#: Permissions on the queue that a function's role needs.
NEEDED: Final = ("ReceiveMessage", "DeleteMessage", "GetQueueAttributes")
# The most messages that SQS returns at once. A larger `BatchSize` is lowered to this.
MAX_MESSAGES: Final = 10
#: The longest time for which one request waits for messages (long polling).
WAIT_SECONDS: Final = 5
#: Seconds to wait after the queue itself fails.
PAUSE_SECONDS: Final = 5.0


@dataclass(frozen=True, kw_only=True)
class Mapped:
    """An event source mapping: a queue (ARN), the function that it invokes, and the batch size.

    With `reports_failures`, the function's response lists the messages that it could not process.
    """

    queue: str
    function: str
    messages: int = MAX_MESSAGES
    reports_failures: bool = False


class EventSources:
    """Polls each queue in a thread, with the function's role, as Lambda does.

    A processed message is deleted. Any other becomes visible again after its timeout,
    or moves to the queue's dead-letter queue.
    """

    def __init__(
        self, client: Callable[[str], Any], executor: Invoker, authoriser: Authoriser, role_of: Callable[[str], str]
    ) -> None:
        """`client` returns a boto3 client for a service, and `role_of` the ARN of a function's role."""
        self._client = client
        self._executor = executor
        self._authoriser = authoriser
        self._role_of = role_of
        # The id of each running mapping -> the event that ends its thread.
        self._stopped: dict[str, threading.Event] = {}

    def start(self, identity: str, mapped: Mapped) -> None:
        """Start polling a queue.

        Raises:
            ValueError: the function's role may not read the queue.
        """
        for action in NEEDED:
            try:
                self._authoriser.require(self._caller(mapped), Need(f"sqs:{action}", mapped.queue))
            except NotAuthorised as error:
                message = f"The function execution role does not have permissions to call {action} on SQS"
                raise ValueError(f"{message}: {error}") from error
        stopped = self._stopped[identity] = threading.Event()
        threading.Thread(target=self._poll, args=(mapped, stopped), name="event-source", daemon=True).start()

    def stop(self, identity: str) -> None:
        """Stop polling a queue. Messages in progress are still processed."""
        if (stopped := self._stopped.pop(identity, None)) is not None:
            stopped.set()

    def close(self) -> None:
        """Stop polling all queues."""
        for identity in list(self._stopped):
            self.stop(identity)

    def _caller(self, mapped: Mapped) -> Caller:
        """Assume the function's role, as Lambda does."""
        # The last argument names the session, which allows 64 characters. The end of an ARN has the function's name.
        return self._authoriser.role_of_service(self._role_of(mapped.function), LAMBDA, mapped.function[-64:])

    def _poll(self, mapped: Mapped, stopped: threading.Event) -> None:
        """Poll until the mapping is stopped. This is the body of its thread, which no error may end."""
        while not stopped.is_set():
            try:
                with acting_as(self._caller(mapped)):
                    self._poll_once(mapped, stopped)
            except Exception as error:  # the queue or the role was deleted or changed, and may be restored
                logger.warning("queue %s does not call function %s: %s", mapped.queue, mapped.function, error)
                stopped.wait(PAUSE_SECONDS)

    def _poll_once(self, mapped: Mapped, stopped: threading.Event) -> None:
        """Receive one batch, invoke the function, and delete the messages that it has processed."""
        sqs = self._client("sqs")
        queue = {"QueueUrl": sqs.get_queue_url(QueueName=mapped.queue.rpartition(":")[2])["QueueUrl"]}
        received = sqs.receive_message(
            **queue,
            MaxNumberOfMessages=mapped.messages,
            WaitTimeSeconds=WAIT_SECONDS,
            MessageSystemAttributeNames=["All"],
            MessageAttributeNames=["All"],
        )
        messages = received.get("Messages", [])
        # Messages that arrive after `stop` are left in the queue, and become visible again after their timeout.
        if not messages or stopped.is_set():
            return
        failed = self._failed(mapped, messages)
        for message in messages:
            if message["MessageId"] not in failed:
                sqs.delete_message(**queue, ReceiptHandle=message["ReceiptHandle"])

    def _failed(self, mapped: Mapped, messages: list[dict[str, Any]]) -> set[str]:
        """Invoke the function, and return the ids of the messages that it did not process."""
        event = {"Records": [_record(message, mapped.queue) for message in messages]}
        everything = {message["MessageId"] for message in messages}
        try:
            result = self._executor.invoke(
                mapped.function, json.dumps(event).encode(), invocation_type="RequestResponse", client_context=None
            )
        except InvocationError as error:
            logger.warning("queue %s does not call function %s: %s", mapped.queue, mapped.function, error)
            return everything
        if result.function_error is not None:
            return everything
        return _reported(result.payload, everything) if mapped.reports_failures else set()


def _record(message: Mapping[str, Any], queue: str) -> dict[str, Any]:
    """Format a message as Lambda passes it to a function."""
    return {
        "messageId": message["MessageId"],
        "receiptHandle": message["ReceiptHandle"],
        "body": message["Body"],
        "attributes": message.get("Attributes", {}),
        "messageAttributes": {
            name: {
                "stringValue": value.get("StringValue"),
                "stringListValues": [],
                "binaryListValues": [],
                "dataType": value["DataType"],
            }
            for name, value in message.get("MessageAttributes", {}).items()
        },
        "md5OfBody": message["MD5OfBody"],
        "eventSource": "aws:sqs",
        "eventSourceARN": queue,
        "awsRegion": REGION,
    }


def _reported(payload: bytes, everything: set[str]) -> set[str]:
    """Return the ids in `batchItemFailures`.

    As on AWS, a malformed response or an unknown id means that all messages failed.
    """
    answer = json.loads(payload) or {}
    try:
        named = {failure["itemIdentifier"] for failure in answer.get("batchItemFailures") or ()}
    except AttributeError, KeyError, TypeError:
        return everything
    return named if named <= everything else everything


class EventSourceProvider:
    """`AWS::Lambda::EventSourceMapping` for SQS queues."""

    kind = "AWS::Lambda::EventSourceMapping"
    # No property names the resource. A change of an `immutable` property replaces it, and `properties` are all that a
    # template may set. The batching window, the scaling and the tags are accepted, but have no effect.
    named_by = ""
    immutable = frozenset({"EventSourceArn"})
    properties = frozenset(
        {
            *("BatchSize", "Enabled", "EventSourceArn", "FunctionName", "FunctionResponseTypes"),
            *("MaximumBatchingWindowInSeconds", "ScalingConfig", "Tags"),
        }
    )

    def __init__(self, sources: EventSources) -> None:
        self._sources = sources

    def create(self, declared: Declared) -> Made:
        """Start a mapping. Its id stays the same when its stack is deployed again after a restart."""
        identity = str(uuid.uuid5(uuid.NAMESPACE_URL, f"{declared.stack_id}/{declared.name}"))
        self._start(identity, declared.properties)
        return Made(identity, {"Id": identity})

    def update(self, resource: Resource, declared: Declared) -> Made:
        """Restart the mapping with its new settings."""
        self._sources.stop(resource.physical_id)
        self._start(resource.physical_id, declared.properties)
        return Made(resource.physical_id, resource.attributes)

    def delete(self, resource: Resource) -> None:
        """Stop the mapping."""
        self._sources.stop(resource.physical_id)

    def _start(self, identity: str, wanted: Mapping[str, Any]) -> None:
        """Start polling as the resource's properties say, unless they disable it. Raises `ValueError` as `start` does.

        A source that is not an SQS queue also raises `ValueError`.
        """
        queue = wanted["EventSourceArn"]
        # The third part of an ARN is its service.
        if queue.split(":")[2] != "sqs":
            raise ValueError(f"EventSourceArn is {queue}: in the embedded cloud queues call functions, and no streams")
        if str(wanted.get("Enabled", True)).lower() == "false":
            return
        mapped = Mapped(
            queue=queue,
            function=wanted["FunctionName"],
            messages=min(int(wanted.get("BatchSize", MAX_MESSAGES)), MAX_MESSAGES),
            reports_failures="ReportBatchItemFailures" in wanted.get("FunctionResponseTypes", ()),
        )
        self._sources.start(identity, mapped)
