"""Read and write the rows of the state table in DynamoDB.

A *row* is a contract (a pydantic model) under a partition key `PK` and a sort key `SK`, which
`edgetrain.aws.row_keys` builds. It is stored as JSON in one attribute, so that floats stay floats. An *item* is
DynamoDB's own form of a row, with all its attributes.

`TableRows` has the conditional writes on which runs, receipts, tickets, devices and feedback rely: `add` and `claim`
write once, and `change` is a compare-and-swap.

A parameter `kind` is the class as which a row is parsed. `translated` turns AWS's errors that a retry may overcome into
`TransientError`, whose message begins with its argument.
"""

import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from types import MappingProxyType
from typing import TYPE_CHECKING, Any, Final

from botocore.exceptions import ClientError

from edgetrain.common.at_once import map_at_once
from edgetrain.contracts import Contract
from edgetrain.errors import TransientError
from edgetrain.storage.failures import code_of, translated

if TYPE_CHECKING:
    from mypy_boto3_dynamodb import DynamoDBClient

#: The attribute with the row's JSON.
BODY: Final = "body"
#: DynamoDB deletes a row some time after this moment (seconds since 1970; the table's time to live).
EXPIRES: Final = "expires_at"
#: The condition that no item has this key yet.
ABSENT: Final = "attribute_not_exists(PK)"
#: How often a change is attempted before it fails because of conflicts.
CHANGES: Final = 10
#: BatchGetItem: keys per request, concurrent requests, and attempts to read keys that DynamoDB left unprocessed.
BATCH_KEYS: Final = 100
BATCHES_AT_ONCE: Final = 8
BATCH_TRIES: Final = 8
BATCH_WAIT_SECONDS: Final = 0.05
#: The items in one BatchWriteItem.
BATCH_ITEMS: Final = 25
#: Concurrent conditional writes. DynamoDB has no batch of them.
WRITES_AT_ONCE: Final = 16


class TableRows:
    """One table. Reads are strongly consistent. Each method raises `TransientError` if a retry may succeed."""

    def __init__(self, client: "DynamoDBClient", table: str, *, sleep: Callable[[float], None] = time.sleep) -> None:
        self._client = client
        self._table = table
        self._sleep = sleep

    # --- rows

    def get[Row: Contract](self, partition: str, sort: str, kind: type[Row]) -> Row | None:
        """Return a row, or None."""
        item = self.item(partition, sort)
        return None if item is None or BODY not in item else _read(item, kind)

    def get_many[Row: Contract](self, wanted: Sequence[tuple[str, str]], kind: type[Row]) -> list[Row]:
        """Return the rows with these partitions and sort keys, in order.

        Keys must be unique; missing rows are left out.
        """
        by_key = {key: item for key, item in self.find_items(wanted).items() if BODY in item}
        return [_read(by_key[key], kind) for key in wanted if key in by_key]

    def all[Row: Contract](
        self, partition: str, kind: type[Row], prefix: str = "", *, after: str = ""
    ) -> Iterator[Row]:
        """Return the rows of a partition, in the order of their sort keys.

        With `prefix`, only those whose sort keys begin with it; or else with `after`, only those that follow it.
        """
        return (_read(item, kind) for item in self.items(partition, prefix, after=after))

    def by_key[Row: Contract](
        self, partition: str, kind: type[Row], *, after: str = "", page_rows: int | None = None
    ) -> Iterator[tuple[str, Row]]:
        """Return the rows of a partition that follow `after`, with their sort keys.

        Rows are read lazily. Each request reads `page_rows` of them, or else up to 1 MB.
        """
        return (
            (item["SK"]["S"], _read(item, kind)) for item in self.items(partition, after=after, page_rows=page_rows)
        )

    def page[Row: Contract](
        self, partition: str, kind: type[Row], *, limit: int, prefix: str = "", after: str | None = None
    ) -> tuple[list[Row], str | None]:
        """Read one page of the rows whose sort keys begin with `prefix`, in one request.

        Returns:
            At most `limit` rows; and the sort key to pass as `after` for the next page, or None on the last page.
        """
        start: Any = {} if after is None else {"ExclusiveStartKey": row_key(partition, after)}
        with translated(f"state table rows {partition}"):
            # One row more shows whether there is another page.
            reply: Any = self._client.query(**self._query(partition, prefix), Limit=limit + 1, **start)
        items = reply["Items"][:limit]
        # DynamoDB also ends a page at 1 MB, with fewer rows, and then returns `LastEvaluatedKey`.
        has_more = len(reply["Items"]) > limit or "LastEvaluatedKey" in reply
        return [_read(item, kind) for item in items], items[-1]["SK"]["S"] if has_more and items else None

    def put(self, partition: str, sort: str, row: Contract, *, expires_at: float | None = None) -> None:
        """Write a row and replace an existing one."""
        self.write(partition, sort, row, expiring(expires_at))

    def add(self, partition: str, sort: str, row: Contract, *, expires_at: float | None = None) -> bool:
        """Write a row unless there is one; return whether it was written."""
        return self.write(partition, sort, row, expiring(expires_at), ConditionExpression=ABSENT)

    def block(self, wanted: Sequence[tuple[str, str]]) -> None:
        """Write an item without a row under each of these keys that is free.

        `add` then fails, and `get` and `get_many` find nothing. The other methods that parse rows, such as `all`, do
        not skip these items, so such a partition has to be listed with `items`.
        """
        # A round is sealed in this way: a late client's receipt finds its key taken.
        map_at_once(lambda key: self.put_item(row_key(*key), ConditionExpression=ABSENT), wanted, WRITES_AT_ONCE)

    def claim(self, partition: str, sort: str, row: Contract, *, expires_at: float | None = None) -> bool:
        """Write a row unless there is another one, and return whether the stored row is this one.

        If the answer to a write is lost, boto3 repeats it, and `add` would then mistake its own row for another's.
        `claim` recognises it by its body, which must therefore be unique to the caller.
        """
        condition = {
            "ConditionExpression": f"{ABSENT} OR #body = :body",
            "ExpressionAttributeNames": {"#body": BODY},
            "ExpressionAttributeValues": {":body": {"S": row.model_dump_json()}},
        }
        return self.write(partition, sort, row, expiring(expires_at), **condition)

    def write(
        self,
        partition: str,
        sort: str,
        row: Contract,
        beside: Mapping[str, Any] = MappingProxyType({}),
        **condition: Any,
    ) -> bool:
        """Write a row, and return whether DynamoDB's `condition` was met.

        `beside` has further attributes for the item, in DynamoDB's format. `condition` has parameters of PutItem.
        """
        return self.put_item({**row_item(partition, sort, row), **beside}, **condition)

    def change[Row: Contract](
        self,
        partition: str,
        sort: str,
        kind: type[Row],
        change: Callable[[Row | None], Row],
        known: Row | None = None,
        until: Callable[[Row], float | None] | None = None,
    ) -> Row:
        """Replace a row by the result of `change`, without losing concurrent changes, and return the new row.

        The write succeeds only if the row is still the one that was read. Otherwise it is read and changed again.

        Args:
            partition: the row's partition key.
            sort: its sort key.
            kind: its contract.
            change: gets the row, or None if there is none, and returns the new one. It may be called more than once,
                and may raise to leave the row unchanged.
            known: the row as the caller has just read it. With `until`, that saves a request.
            until: returns a row's time of expiry, or None for never. By default the row keeps the stored time.

        Raises:
            TransientError: every attempt conflicted with another change.
        """
        for attempt in range(CHANGES):
            # `known` lacks the stored time of expiry, so it replaces the first read only if `until` gives a new one.
            if attempt == 0 and known is not None and until is not None:
                item = row_item(partition, sort, known)
            else:
                item = self.item(partition, sort)
            row = None if item is None else _read(item, kind)
            changed = change(row)
            expires_at = None if item is None or EXPIRES not in item else float(item[EXPIRES]["N"])
            expires_at = expires_at if until is None else until(changed)
            if changed == row or self.write(partition, sort, changed, expiring(expires_at), **unchanged(item)):
                return changed
        raise TransientError(f"{_name(partition, sort)} was changed by other processes {CHANGES} times")

    def delete(self, partition: str, sort: str, *, known: Contract | None = None) -> None:
        """Delete a row if it exists; with `known`, only if it still is that row."""
        condition = {} if known is None else unchanged(row_item(partition, sort, known))
        key = row_key(partition, sort)
        _write_if_condition(
            _name(partition, sort), self._client.delete_item, TableName=self._table, Key=key, **condition
        )

    # --- items in DynamoDB's format

    def item(self, partition: str, sort: str) -> Any:
        """Return a row with all its attributes, or None."""
        with translated(_name(partition, sort)):
            reply = self._client.get_item(TableName=self._table, Key=row_key(partition, sort), ConsistentRead=True)
        return reply.get("Item")

    def find_items(self, wanted: Sequence[tuple[str, str]]) -> dict[tuple[str, str], Any]:
        """Return the items with these unique keys, by key. Missing ones are left out."""
        keys = [row_key(*key) for key in wanted]
        pages = [keys[start : start + BATCH_KEYS] for start in range(0, len(keys), BATCH_KEYS)]
        found = map_at_once(self._get_page, pages, BATCHES_AT_ONCE)
        return {(item["PK"]["S"], item["SK"]["S"]): item for page in found for item in page}

    def items(
        self,
        partition: str,
        prefix: str = "",
        *,
        after: str = "",
        is_consistent: bool = True,
        page_rows: int | None = None,
    ) -> Iterator[Any]:
        """Yield the items of the rows that `all` returns. Without `is_consistent`, they may be slightly out of date."""
        query: dict[str, Any] = self._query(partition, prefix, after) | {"ConsistentRead": is_consistent}
        if page_rows is not None:
            query["PaginationConfig"] = {"PageSize": page_rows}
        with translated(f"state table rows {partition}"):
            for page in self._client.get_paginator("query").paginate(**query):
                yield from page["Items"]

    def put_item(self, item: Mapping[str, Any], **condition: Any) -> bool:
        """Write an item; return whether the `condition` was met."""
        name = _name(item["PK"]["S"], item["SK"]["S"])
        return _write_if_condition(name, self._client.put_item, TableName=self._table, Item=item, **condition)

    def put_items(self, items: Sequence[Mapping[str, Any]]) -> None:
        """Write items with unique keys in batches, and replace existing ones."""
        pages = [items[start : start + BATCH_ITEMS] for start in range(0, len(items), BATCH_ITEMS)]
        map_at_once(self._put_page, pages, BATCHES_AT_ONCE)

    def update_item(self, partition: str, sort: str, **request: Any) -> bool:
        """Change an item in place, and return whether the condition in `request` was met.

        Unlike `change`, this does not conflict with concurrent changes of other attributes.
        """
        key = row_key(partition, sort)
        return _write_if_condition(
            _name(partition, sort), self._client.update_item, TableName=self._table, Key=key, **request
        )

    def _query(self, partition: str, prefix: str, after: str = "") -> dict[str, Any]:
        """Return the parameters of a Query for a partition's items. A `prefix` takes precedence over `after`."""
        condition = "PK = :pk"
        values = {":pk": {"S": partition}}
        if prefix:
            condition = f"{condition} AND begins_with(SK, :sk)"
            values = {**values, ":sk": {"S": prefix}}
        elif after:
            condition = f"{condition} AND SK > :after"
            values = {**values, ":after": {"S": after}}
        return {
            "TableName": self._table,
            "KeyConditionExpression": condition,
            "ExpressionAttributeValues": values,
            "ConsistentRead": True,
        }

    def _get_page(self, wanted: Sequence[Mapping[str, Any]]) -> list[Any]:
        """Send one BatchGetItem, and repeat it for the keys that DynamoDB has left unprocessed.

        It leaves keys if it is throttling, or if the answer would exceed 16 MB.
        """
        items: list[Any] = []
        for attempt in range(BATCH_TRIES):
            if attempt:
                self._sleep(BATCH_WAIT_SECONDS * 2**attempt)
            request: Any = {self._table: {"Keys": wanted, "ConsistentRead": True}}
            with translated(f"{len(wanted)} state table rows"):
                reply: Any = self._client.batch_get_item(RequestItems=request)
            items += reply["Responses"].get(self._table, [])
            wanted = reply.get("UnprocessedKeys", {}).get(self._table, {}).get("Keys", [])
            if not wanted:
                return items
        raise TransientError(f"DynamoDB left {len(wanted)} state table rows over in {BATCH_TRIES} tries")

    def _put_page(self, items: Sequence[Mapping[str, Any]]) -> None:
        """Send one BatchWriteItem, and repeat it for the items that DynamoDB has left unprocessed when throttling."""
        left: Any = {self._table: [{"PutRequest": {"Item": item}} for item in items]}
        for attempt in range(BATCH_TRIES):
            if attempt:
                self._sleep(BATCH_WAIT_SECONDS * 2**attempt)
            with translated(f"{len(items)} state table rows"):
                left = self._client.batch_write_item(RequestItems=left).get("UnprocessedItems")
            if not left:
                return
        raise TransientError(f"DynamoDB left {len(left[self._table])} state table rows over in {BATCH_TRIES} tries")


def row_key(partition: str, sort: str) -> dict[str, Any]:
    """Return a row's key in DynamoDB's format."""
    return {"PK": {"S": partition}, "SK": {"S": sort}}


def row_item(partition: str, sort: str, row: Contract) -> dict[str, Any]:
    """Return a row in DynamoDB's format."""
    return {**row_key(partition, sort), BODY: {"S": row.model_dump_json()}}


def _read[Row: Contract](item: Any, kind: type[Row]) -> Row:
    return kind.model_validate_json(item[BODY]["S"])


def _name(partition: str, sort: str) -> str:
    """Return how an error message names a row."""
    return f"state table row {partition}/{sort}"


def _write_if_condition(name: str, call: Callable[..., Any], **request: Any) -> bool:
    """Send a conditional write; return whether its condition was met."""
    try:
        with translated(name):
            call(**request)
    except ClientError as error:
        if code_of(error) != "ConditionalCheckFailedException":
            raise
        return False
    return True


def expiring(at: float | None) -> dict[str, Any]:
    """Return the attribute that makes an item expire at a time in seconds since 1970, or none for None."""
    return {} if at is None else {EXPIRES: {"N": str(int(at))}}


def unchanged(item: Any) -> dict[str, Any]:
    """Return the condition that a row's JSON is still that of `item`, or for None, that there is still no item."""
    if item is None:
        return {"ConditionExpression": ABSENT}
    return {
        "ConditionExpression": "#body = :standing",
        "ExpressionAttributeNames": {"#body": BODY},
        "ExpressionAttributeValues": {":standing": item[BODY]},
    }
