"""Save DynamoDB's tables and items as rows of the store, and restore them after a restart.

A table is saved as the requests that created and configured it, which are repeated at the next start. An item is saved
as its current attributes: after each write, the items that the request names are read back from moto.

The store is the cloud's durable storage. Each row has a kind, an `owner`, which here is the table's name, and a `name`:
an item's key, or a request's *slot*. A request replaces the earlier one in its slot.
"""

import json
from collections.abc import Callable, Iterator, Mapping
from decimal import Context, Decimal
from typing import Any, Final

from localcloud.durable import KeptRequests, Row, Store
from localcloud.durable.stopped import ITEM
from localcloud.errors import StoreUnreadable
from localcloud.migrations import rename_item
from localcloud.moto_internals import DynamoType, Item, dynamo_json_dump, dynamodb_backends
from localcloud.place import ACCOUNT, REGION
from localcloud.wsgi import Environ, Reply, Request

TABLE: Final = "table"
#: DynamoDB's numbers have up to 38 digits, whereas Python's default context rounds to 28.
NUMBERS: Final = Context(prec=38)
#: Operations that configure a table -> whether the last request replaces all earlier ones.
SETTINGS: Final = {
    "CreateTable": True,
    "UpdateTimeToLive": True,
    "UpdateContinuousBackups": True,
    "UpdateTable": False,
    "TagResource": False,
    "UntagResource": False,
}
#: Operations that may change any item. PartiQL statements name items in a language that is not parsed here.
ANY_ITEM: Final = frozenset(
    {"ExecuteStatement", "BatchExecuteStatement", "ExecuteTransaction", "ImportTable", "RestoreTableFromBackup"}
)
#: An item that a request writes: its table's name or ARN, and attributes that include its key.
Named = tuple[str, Mapping[str, Any]]


class TableKeeper:
    """Adds the changes of a request to the store.

    The caller holds DynamoDB's lock, and calls `Store.settle` to get the changes onto the disk before it answers.
    """

    def __init__(self, store: Store) -> None:
        self._store = store
        self._requests = KeptRequests(store, TABLE, "dynamodb")
        #: Number of the next request, for operations of which every request counts.
        self._next = 1

    def keep(self, operation: str, request: Request, body: bytes) -> None:
        """Save the effect of a successful operation."""
        if operation in SETTINGS:
            self._keep_setting(operation, request, body)
        elif operation == "DeleteTable":
            name = _table_named(json.loads(body))
            self._requests.drop(name)
            self._store.drop(ITEM, name)
        elif operation in ANY_ITEM:
            for table in tables().values():
                self._store.drop(ITEM, table.name)
                for item in table.all_items():
                    self._store.put(_row(table, item))
        elif operation in TOUCHED:
            for name, attributes in TOUCHED[operation](json.loads(body)):
                self._keep_item(name, attributes)

    def _keep_setting(self, operation: str, request: Request, body: bytes) -> None:
        # Requests are repeated in the order of their slots' names: first the creation, then the numbered ones in their
        # order, then the settings of which only the last request counts.
        slot = "" if operation == "CreateTable" else operation
        if not SETTINGS[operation]:
            slot = f"{self._next:08d}"
            self._next = self._next + 1
        self._requests.keep(_table_named(json.loads(body)), slot, request, body)

    def _keep_item(self, name: str, attributes: Mapping[str, Any]) -> None:
        table, hash_key, range_key = _locate(name, attributes)
        item = table.get_item(hash_key, range_key)
        if item is None:
            self._store.delete(ITEM, table.name, _key(hash_key, range_key))
        else:
            self._store.put(_row(table, item))

    # --- restoring

    def restore(self, answer: Callable[[Environ], Reply]) -> int:
        """Create every table again by repeating its requests through `answer`, then add its items.

        Return the number of items.

        Raises:
            StoreUnreadable: a table cannot be created, or an item has no table.
        """
        self._requests.make_again(answer)
        numbers = [int(row.name) for row in self._store.rows(TABLE) if row.name.isdecimal()]
        self._next = max(numbers, default=0) + 1
        rows = list(self._store.rows(ITEM))
        for row in rows:
            table = tables().get(row.owner)
            if table is None:
                raise StoreUnreadable(f"the store has items of table {row.owner} and no table of that name")
            attributes = json.loads(row.text)
            _take_in(table, attributes)
            rename_item(self._store, row, identity_of(row.owner, attributes)[1])
        return len(rows)


def _take_in(table: Any, attributes: Mapping[str, Any]) -> None:
    """Add a saved item without validation, and without an event in the table's stream."""
    hash_key = DynamoType(attributes[table.hash_key_attr])
    if table.range_key_attr is None:
        table.items[hash_key] = Item(hash_key, None, attributes)
        return
    range_key = DynamoType(attributes[table.range_key_attr])
    table.items[hash_key][range_key] = Item(hash_key, range_key, attributes)


def tables() -> Any:
    """Return moto's tables by name."""
    return dynamodb_backends[ACCOUNT][REGION].tables


def identity_of(name: str, attributes: Mapping[str, Any]) -> tuple[str, str]:
    """Return the name of an item's table, and a canonical text for its key."""
    table, hash_key, range_key = _locate(name, attributes)
    return table.name, _key(hash_key, range_key)


def _locate(name: str, attributes: Mapping[str, Any]) -> tuple[Any, DynamoType, DynamoType | None]:
    """Return an item's table, hash key and range key."""
    table = tables()[_table_name(name)]
    range_key = DynamoType(attributes[table.range_key_attr]) if table.range_key_attr else None
    return table, DynamoType(attributes[table.hash_key_attr]), range_key


def _table_name(name: str) -> str:
    """Return a table's name, given its name or ARN."""
    return name.rsplit("table/", 1)[-1].split("/")[0] if name.startswith("arn:") else name


def _table_named(parameters: Mapping[str, Any]) -> str:
    return _table_name(str(parameters.get("TableName") or parameters.get("ResourceArn")))


def _key(hash_key: DynamoType, range_key: DynamoType | None) -> str:
    """Return a canonical text for a key: 1 and 1.0 are the same number."""
    return json.dumps([_key_part(key) for key in (hash_key, range_key) if key is not None])


def _key_part(value: DynamoType) -> list[str]:
    text = value.value.decode("latin-1") if isinstance(value.value, bytes) else str(value.value)
    return [value.type, str(Decimal(text).normalize(NUMBERS)) if value.type == "N" else text]


def _row(table: Any, item: Any) -> Row:
    return Row(ITEM, table.name, _key(item.hash_key, item.range_key), dynamo_json_dump(item.attrs))


# --- the items that an operation names


def _put(parameters: Mapping[str, Any]) -> Iterator[Named]:
    yield parameters["TableName"], parameters["Item"]


def _by_key(parameters: Mapping[str, Any]) -> Iterator[Named]:
    yield parameters["TableName"], parameters["Key"]


def _batch(parameters: Mapping[str, Any]) -> Iterator[Named]:
    for name, writes in parameters["RequestItems"].items():
        for write in writes:
            yield name, write["PutRequest"]["Item"] if "PutRequest" in write else write["DeleteRequest"]["Key"]


def _transaction(parameters: Mapping[str, Any]) -> Iterator[Named]:
    for action in parameters["TransactItems"]:
        for kind, about in action.items():
            if kind != "ConditionCheck":
                yield about["TableName"], about["Item"] if kind == "Put" else about["Key"]


# Operation -> a function that lists the items which it writes: each with its table, and at least its key's attributes.
TOUCHED: Final = {
    "PutItem": _put,
    "UpdateItem": _by_key,
    "DeleteItem": _by_key,
    "BatchWriteItem": _batch,
    "TransactWriteItems": _transaction,
}
