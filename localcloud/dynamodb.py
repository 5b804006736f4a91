"""DynamoDB: moto's tables behind one lock, with transactions that only touch their own items.

In moto alone, two conditional writes can both succeed, so `DynamoDbApi` answers one request at a time. It also saves
each change (`dynamodb_keeping`), and imitates conflicts with ongoing transactions (`dynamodb_conflicts`).
`QuickBackend` replaces the operations of moto whose cost grows with the whole table.
"""

import copy
import json
import threading
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from typing import Any, Final

from localcloud.durable import Store
from localcloud.dynamodb_conflicts import HELD_SECONDS, WRITING, Identity, items_of, refusal
from localcloud.dynamodb_keeping import TableKeeper, tables
from localcloud.moto_internals import (
    ConditionalCheckFailed,
    DynamoDBBackend,
    DynamoDbRoutes,
    DynamoType,
    MockValidationException,
    MultipleTransactionsException,
    TooManyTransactionsException,
    TransactionCanceledException,
    TransactWriteSingleOpException,
    dynamodb_backends,
    get_filter_expression,
    serialise_unchanged,
)
from localcloud.place import ACCOUNT, REGION
from localcloud.wsgi import Application, Environ, Reply, Request, call

MAX_ACTIONS: Final = 100
#: Types of an item's values that moto keeps as it returns them.
PLAIN: Final = frozenset({"S", "N", "BOOL", "NULL", "SS", "NS"})
#: The result of one action of a transaction: error code, message, and the item if it was asked for.
#: All are None for an action that has not failed.
Failure = tuple[str | None, str | None, Mapping[str, Any] | None]


@dataclass(frozen=True)
class Action:
    """An action of a transaction."""

    kind: str
    request: Mapping[str, Any]
    table: Any
    key: Mapping[str, Any]

    @property
    def expressions(self) -> dict[str, Any]:
        return {
            "expression_attribute_names": self.request.get("ExpressionAttributeNames"),
            "expression_attribute_values": self.request.get("ExpressionAttributeValues"),
        }


class QuickBackend(DynamoDbRoutes, DynamoDBBackend):  # type: ignore[misc] # moto is untyped
    """moto's back end, with costs that depend on the request instead of the table's size.

    moto's TransactWriteItems copies whole tables. This one checks all conditions, then writes,
    and restores the written items if a write fails. moto's Query sorts whole tables, so it receives a single partition.
    """

    def query(self, *arguments: Any, **others: Any) -> Any:
        """Answer a Query. Return the items, the number of evaluated items, and the LastEvaluatedKey or None."""
        # moto passes exactly these eight arguments by position. The last is the projection, which is replaced below.
        table_name, _, _, _, limit, _, _, _projection = arguments
        items, count, last = self._query_partition(*arguments, **others)
        if last is None and count == limit:
            # The key is that of the last item evaluated, so the query is repeated without filter and projection.
            others["filter_expression"] = None
            evaluated, _, _ = self._query_partition(*arguments[:-1], None, **others)
            last = self._find_last_key(table_name, others["index_name"], evaluated)
        return items, count, last

    def scan(self, table_name: str, filters: Any, limit: int, *more: Any, **others: Any) -> Any:
        """Answer a Scan, with the same result as `query`, and the same correction of a full last page."""
        items, count, last = super().scan(table_name, filters, limit, *more, **others)
        if last is None and count == limit:
            whole = others | {"filter_expression": None, "projection_expression": None}
            evaluated, _, _ = super().scan(table_name, {}, limit, *more, **whole)
            last = self._find_last_key(table_name, others["index_name"], evaluated)
        return items, count, last

    def _find_last_key(self, table_name: str, index: str | None, evaluated: list[Any]) -> dict[str, Any] | None:
        """Return the LastEvaluatedKey of a page that reaches its limit.

        DynamoDB sends it even if no item follows; moto does not.
        """
        table = self.get_table(table_name)
        names = [key["AttributeName"] for key in (*table.schema, *(table.get_index(index).schema if index else ()))]
        return {name: evaluated[-1].attrs[name] for name in names} if evaluated else None

    def _query_partition(
        self, table_name: str, hash_key_dict: Mapping[str, Any] | None, *more: Any, **others: Any
    ) -> Any:
        """Call moto's Query. Queries of an index scan the whole table."""
        if hash_key_dict is None or others.get("index_name"):
            return super().query(table_name, hash_key_dict, *more, **others)
        table = self.get_table(table_name)
        hash_key = DynamoType(hash_key_dict)
        # moto gets shallow copies of the back end and the table, which contain only the one partition.
        partition = copy.copy(table)
        narrowed = copy.copy(self)
        partition.items = {hash_key: table.items[hash_key]} if hash_key in table.items else {}
        narrowed.tables = {table_name: partition}
        return DynamoDBBackend.query(narrowed, table_name, hash_key_dict, *more, **others)

    def transact_write_items(self, transact_items: list[dict[str, Any]]) -> None:
        """Apply all actions of a TransactWriteItems, or none if a condition or a write fails.

        As on AWS, no two actions may name the same item. The caller holds the lock.
        """
        if len(transact_items) > MAX_ACTIONS:
            raise TooManyTransactionsException
        actions = [self._action(item) for item in transact_items]
        distinct_items = {(action.table.name, repr(sorted(action.key.items()))) for action in actions}
        if len(distinct_items) != len(actions):
            raise MultipleTransactionsException
        failures = [self._check(action) for action in actions]
        if not any(code for code, _, _ in failures):
            failures = self._apply(actions)
        if any(code for code, _, _ in failures):
            raise TransactionCanceledException(failures)

    def _action(self, item: dict[str, Any]) -> Action:
        if len(item) != 1:
            raise TransactWriteSingleOpException
        kind, request = next(iter(item.items()))
        if kind not in {"ConditionCheck", "Put", "Delete", "Update"}:
            raise MockValidationException(f"Unsupported transaction operation {kind}")
        table = self.get_table(request["TableName"])
        if kind != "Put":
            return Action(kind, request, table, request["Key"])
        names = [name for name in (table.hash_key_attr, table.range_key_attr) if name]
        for name in names:
            if name not in request["Item"]:
                raise MockValidationException(
                    f"One or more parameter values were invalid: Missing the key {name} in the item"
                )
        return Action(kind, request, table, {name: request["Item"][name] for name in names})

    def _check(self, action: Action) -> Failure:
        """Check the action's condition."""
        condition = action.request.get("ConditionExpression")
        if condition is None:
            return None, None, None
        current = self.get_item(action.table.name, action.key)
        if get_filter_expression(condition, *action.expressions.values()).expr(current):
            return None, None, None
        wants_item = action.request.get("ReturnValuesOnConditionCheckFailure") == "ALL_OLD" and current is not None
        item = current.to_json()["Attributes"] if wants_item else None
        return "ConditionalCheckFailed", str(ConditionalCheckFailed().message), item

    def _apply(self, actions: list[Action]) -> list[Failure]:
        """Write all items, or none if one fails."""
        undo: list[Callable[[], None]] = []
        failures: list[Failure] = []
        for action in actions:
            undo.append(self._undo(action))
            try:
                self._write(action)
            except MockValidationException as error:
                failures.append(("ValidationError", str(error.message), None))
                break
            failures.append((None, None, None))
        if any(code for code, _, _ in failures):
            for put_back in reversed(undo):
                put_back()
            # The error has one reason for each action, including those that were not tried.
            failures += [(None, None, None)] * (len(actions) - len(failures))
        return failures

    def _write(self, action: Action) -> None:
        name = action.table.name
        request = action.request
        if action.kind == "Put":
            self.put_item(name, request["Item"])
        elif action.kind == "Delete":
            self.delete_item(name, action.key)
        elif action.kind == "Update":
            self.update_item(name, action.key, update_expression=request["UpdateExpression"], **action.expressions)

    def _undo(self, action: Action) -> Callable[[], None]:
        """Return a function that restores the item's current state."""
        table = action.table
        before = copy.deepcopy(self.get_item(table.name, action.key))
        hash_key = DynamoType(action.key[table.hash_key_attr])
        range_key = DynamoType(action.key[table.range_key_attr]) if table.range_key_attr else None

        def put_back() -> None:
            if before is None:
                table.delete_item(hash_key, range_key)
            elif range_key is None:
                table.items[hash_key] = before
            else:
                table.items[hash_key][range_key] = before

        return put_back


def is_plain_value(shape: str, value: Any) -> bool:
    """Return whether a value of an item can be sent as it is.
    moto would look for each of the ten types under several names.
    """
    return shape == "AttributeValue" and type(value) is dict and value.keys() <= PLAIN


class DynamoDbApi:
    """Answers requests to DynamoDB, one at a time. Bodies are read before the lock is taken."""

    def __init__(
        self,
        moto: Application,
        store: Store,
        *,
        sleep: Callable[[float], None] = time.sleep,
        record: Callable[[dict[str, object]], None] | None = None,
    ) -> None:
        """Tables and items are saved in `store`; see `restore`. A transaction calls `sleep` while it holds its items.

        `record` receives requests and answers in the order in which they take effect.
        A conflict has no effect, and is left out.
        """
        dynamodb_backends[ACCOUNT][REGION] = QuickBackend(REGION, ACCOUNT)
        serialise_unchanged(is_plain_value)
        self._moto = moto
        self._store = store
        self._keeper = TableKeeper(store)
        self._lock = threading.Lock()
        self._sleep = sleep
        self._record = record
        self._held: set[Identity] = set()

    def answer(self, request: Request) -> Reply:
        operation = request.header("x-amz-target").rpartition(".")[2]
        body = request.body()
        with self._lock:
            # The body is parsed only if a conflict is possible, or if this request is to hold items itself.
            # `WRITING` is the operation TransactWriteItems. `_held` has the items of such transactions in progress.
            items = items_of(operation, body) if self._held or operation == WRITING else []
            if not self._held.isdisjoint(items):
                return refusal(operation, [item in self._held for item in items])
            if operation == WRITING:
                self._hold(items)
            reply = self._ask(request.environ)
            if reply.succeeded:
                self._keeper.keep(operation, request, body)
            # The reply gets the joined body back, because its pieces may be readable only once.
            if self._record is not None:
                answer = b"".join(reply.body)
                reply = replace(reply, body=[answer])
                texts = {"request": body.decode(errors="replace"), "answer": answer.decode()}
                self._record({"operation": operation, "status": reply.status, **texts})
        # `settle` waits until all earlier changes are on disk. That is needed even after a read or an error, because
        # the response may depend on another client's unsaved change.
        self._store.settle()
        return reply

    def _hold(self, items: list[Identity]) -> None:
        """Hold a transaction's items for a moment, during which the caller's lock is released for other requests."""
        self._held.update(items)
        self._lock.release()
        try:
            self._sleep(HELD_SECONDS)
        finally:
            self._lock.acquire()
            self._held.difference_update(items)

    def restore(self) -> int:
        """Restore tables and items from the store. Return the number of items.

        Raises:
            StoreUnreadable: the store is incomplete.
        """
        return self._keeper.restore(self._ask)

    def _ask(self, environ: Environ) -> Reply:
        """Call moto, and apply the one table setting that moto's update ignores."""
        request = Request(environ)
        parameters = (
            json.loads(request.body() or b"{}") if request.header("x-amz-target").endswith(".UpdateTable") else {}
        )
        reply = call(self._moto, environ)
        if reply.succeeded and "SSESpecification" in parameters:
            tables()[parameters["TableName"]].sse_specification = parameters["SSESpecification"]
        return reply
