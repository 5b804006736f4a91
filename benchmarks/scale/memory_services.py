"""Answer boto3's requests to DynamoDB, S3, KMS and Step Functions from memory,
so that a benchmark pays for signing and parsing.

Conditions of writes are not checked: one function runs at a time.
"""

import io
import json
from bisect import bisect_left, bisect_right, insort
from collections import defaultdict
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from heapq import merge
from typing import Any, Final
from urllib.parse import parse_qsl, unquote, urlsplit

import boto3
from botocore.awsrequest import AWSResponse
from urllib3 import HTTPResponse

from edgetrain.contracts import Contract
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.storage.rows import row_key

PAGE_BYTES: Final = 2**20
PAGE_KEYS: Final = 1_000
#: A read replaces this placeholder with the row's sort key, so that many rows can share one text.
OWN_KEY: Final = "OWN-SORT-KEY"
#: Sorts after every character of a key.
LAST: Final = "~"
MACHINE: Final = "arn:aws:states:us-east-1:123456789012:stateMachine:training"
OBJECT: Final = (
    "<Contents><Key>{}</Key><LastModified>2026-01-01T00:00:00Z</LastModified><ETag>0</ETag><Size>1</Size></Contents>"
)


@dataclass(frozen=True)
class Generated:
    """Texts that are made when they are read, one for each number. Their keys ascend with the numbers."""

    numbers: range
    key: Callable[[int], str]
    text: Callable[[int], str]

    def find(self, key: str) -> str | None:
        """Return the text with this key, if there is one."""
        at = bisect_left(self.numbers, key, key=self.key)
        return self.text(self.numbers[at]) if at < len(self.numbers) and self.key(self.numbers[at]) == key else None

    def list_keys(self, after: str, last: str) -> Iterator[str]:
        """Yield the keys that follow `after`, up to `last`."""
        start, stop = (bisect_right(self.numbers, key, key=self.key) for key in (after, last))
        return map(self.key, self.numbers[start:stop])


class SortedTexts:
    """Texts by their keys, which can be read in order from any key on.
    Generated ones can be replaced, but not deleted.
    """

    def __init__(self) -> None:
        self.texts: dict[str, str] = {}
        self.generated = Generated(range(0), str, str)
        self._keys: list[str] = []

    def find(self, key: str) -> str | None:
        """Return the text with this key, if there is one."""
        return self.texts[key] if key in self.texts else self.generated.find(key)

    def put(self, key: str, text: str | Contract) -> None:
        """Store a text, or a contract's JSON."""
        if self.find(key) is None:
            insort(self._keys, key)
        self.texts[key] = text if isinstance(text, str) else text.model_dump_json()

    def delete(self, key: str) -> None:
        """Delete a text, if there is one."""
        if self.texts.pop(key, None) is not None:
            self._keys.remove(key)

    def list_keys(self, prefix: str, after: str) -> Iterator[str]:
        """Yield the keys with this prefix that follow `after`."""
        after = max(prefix, after)
        last = prefix + LAST
        stored = (self._keys[at] for at in range(bisect_right(self._keys, after), bisect_right(self._keys, last)))
        return merge(stored, self.generated.list_keys(after, last)) if self.generated.numbers else stored


class MemoryServices(Stores):
    """A function's stores on one table and one bucket in memory."""

    def __init__(self) -> None:
        names = dict.fromkeys(("DATA_BUCKET", "RUNS_BUCKET", "MODELS_BUCKET", "LEDGER_TABLE"), "benchmark")
        super().__init__(names | {"STATE_MACHINE_ARN": MACHINE})
        self.table = defaultdict[str, SortedTexts](SortedTexts)
        self.objects = SortedTexts()
        self.started: list[str] = []
        self.requests = 0
        self.rows_read = 0
        self._by_service: dict[str, Any] = {}
        session: Any = boto3.Session("none", "none", region_name="us-east-1")
        for service in ("dynamodb", "s3", "stepfunctions", "kms"):
            self._by_service[service] = session.client(service, endpoint_url="http://127.0.0.1:9")
            self._by_service[service].meta.events.register("before-send", partial(self._send, service))

    def client(self, service: str) -> Any:
        """Return a service's client, whose requests never leave the process."""
        return self._by_service[service]

    def _send(self, service: str, request: Any, **_: Any) -> AWSResponse:
        self.requests += 1
        if service == "s3":
            status, text = self._answer_s3(request.url)
        elif service == "kms":
            status = 200
            text = json.dumps({"Signature": "AAAA"})
        else:
            answer = self._answer_dynamodb if service == "dynamodb" else self._answer_step_functions
            reply = answer(request.headers["X-Amz-Target"].decode().partition(".")[2], json.loads(request.body))
            status = 400 if "__type" in reply else 200
            text = json.dumps(reply)
        headers: Any = {"Content-Length": str(len(text)), "ETag": "0"}
        return AWSResponse(request.url, status, headers, HTTPResponse(io.BytesIO(text.encode()), preload_content=False))

    def _answer_dynamodb(self, operation: str, asked: Any) -> dict[str, Any]:
        if operation == "Query":
            return self._query(asked)
        if operation == "BatchGetItem":
            found = map(self._find_item, asked["RequestItems"]["benchmark"]["Keys"])
            return {"Responses": {"benchmark": [item for item in found if item]}}
        key = asked.get("Key") or asked["Item"]
        if operation == "PutItem":
            self.table[key["PK"]["S"]].put(key["SK"]["S"], key["body"]["S"])
        elif operation == "DeleteItem":
            self.table[key["PK"]["S"]].delete(key["SK"]["S"])
        elif item := self._find_item(key):
            return {"Item": item}
        return {}

    def _find_item(self, key: dict[str, Any]) -> dict[str, Any]:
        self.rows_read += 1
        text = self.table[key["PK"]["S"]].find(key["SK"]["S"])
        return {} if text is None else key | {"body": {"S": text.replace(OWN_KEY, key["SK"]["S"])}}

    def _query(self, asked: Any) -> dict[str, Any]:
        values = {name: value["S"] for name, value in asked["ExpressionAttributeValues"].items()}
        after = asked["ExclusiveStartKey"]["SK"]["S"] if "ExclusiveStartKey" in asked else values.get(":after", "")
        items = []
        size = 0
        for sort in self.table[values[":pk"]].list_keys(values.get(":sk", ""), after):
            key = row_key(values[":pk"], sort)
            items.append(self._find_item(key))
            size += len(items[-1]["body"]["S"])
            if size >= PAGE_BYTES or len(items) == asked.get("Limit"):
                return {"Items": items, "LastEvaluatedKey": key}
        return {"Items": items}

    def _answer_s3(self, url: str) -> tuple[int, str]:
        parts = urlsplit(url)
        if "list-type" in parts.query:
            return (
                200,
                f"<ListBucketResult>{''.join(self._list_objects(dict(parse_qsl(parts.query))))}</ListBucketResult>",
            )
        text = self.objects.texts.get(unquote(parts.path).removeprefix("/benchmark/"))
        return (404, "<Error><Code>NoSuchKey</Code></Error>") if text is None else (200, text)

    def _list_objects(self, query: dict[str, str]) -> Iterator[str]:
        prefix = query["prefix"]
        after = query.get("continuation-token", "")
        for _count in range(PAGE_KEYS):
            if not (after := next(self.objects.list_keys(prefix, after), "")):
                return
            folder, slash, _ = after.removeprefix(prefix).partition("/")
            if slash and "delimiter" in query:
                after = f"{prefix}{folder}/{LAST}"
                yield f"<CommonPrefixes><Prefix>{prefix}{folder}/</Prefix></CommonPrefixes>"
            else:
                yield OBJECT.format(after)
        yield f"<IsTruncated>true</IsTruncated><NextContinuationToken>{after}</NextContinuationToken>"

    def _answer_step_functions(self, operation: str, asked: Any) -> dict[str, Any]:
        if operation == "StartExecution":
            self.started.append(asked["name"])
            return {"executionArn": f"{MACHINE}:{asked['name']}", "startDate": 0}
        if operation == "ListExecutions":
            return {"executions": [{"name": name} for name in self.started[-asked["maxResults"] :]]}
        if asked["executionArn"].rpartition(":")[2] in self.started:
            return {"status": "RUNNING", "startDate": 0}
        return {"__type": "ExecutionDoesNotExist"}
