"""The items that ongoing transactions hold, and the errors of requests that meet them.

DynamoDB prepares every item of a TransactWriteItems, also one that is only checked, and commits afterwards.
Until then, other transactions with one of these items are cancelled, and PutItem, UpdateItem and DeleteItem fail.
Reads outside transactions succeed.
See https://docs.aws.amazon.com/amazondynamodb/latest/developerguide/transaction-apis.html#transaction-conflict-handling

`localcloud.dynamodb` keeps the set of held items. This module finds the items of a request, and builds the error.
"""

import json
from collections.abc import Mapping, Sequence
from typing import Any, Final

from localcloud.dynamodb_keeping import TOUCHED, identity_of
from localcloud.wsgi import Reply

WRITING: Final = "TransactWriteItems"
TRANSACTIONS: Final = frozenset({WRITING, "TransactGetItems"})
SINGLE_WRITES: Final = frozenset({"PutItem", "UpdateItem", "DeleteItem"})
#: How long a transaction holds its items. AWS publishes no figure; this is the order of a transaction's latency.
HELD_SECONDS: Final = 0.01
ONGOING: Final = "Transaction is ongoing for the item"
#: A table's name, and the key of an item in it.
Identity = tuple[str, str]


def items_of(operation: str, body: bytes) -> list[Identity]:
    """Return the items of a request that can conflict, in order. A malformed request has none: moto refuses it."""
    try:
        if operation in SINGLE_WRITES:
            # `TOUCHED` lists the items that an operation writes, each as its table's name and its attributes.
            return [identity_of(*named) for named in TOUCHED[operation](json.loads(body))]
        if operation in TRANSACTIONS:
            # Each action has a single entry, such as `{"Put": {...}}`. A Put has an `Item`, and all others have a
            # `Key`.
            actions = [about for action in json.loads(body)["TransactItems"] for about in action.values()]
            return [identity_of(about["TableName"], about.get("Item") or about["Key"]) for about in actions]
    except LookupError, ValueError, TypeError, AttributeError, ArithmeticError:
        return []
    return []


def refusal(operation: str, held: Sequence[bool]) -> Reply:
    """Return DynamoDB's error for a conflict. `held` shows for each item of the request whether it is held."""
    if operation in SINGLE_WRITES:
        return _error("TransactionConflictException", {"message": ONGOING})
    reasons = [{"Code": "TransactionConflict", "Message": ONGOING} if is_held else {"Code": "None"} for is_held in held]
    codes = ", ".join(reason["Code"] for reason in reasons)
    message = f"Transaction cancelled, please refer cancellation reasons for specific reasons [{codes}]"
    return _error("TransactionCanceledException", {"Message": message, "CancellationReasons": reasons})


def _error(code: str, fields: Mapping[str, Any]) -> Reply:
    body = {"__type": f"com.amazonaws.dynamodb.v20120810#{code}", **fields}
    return Reply.of(400, json.dumps(body).encode(), "application/x-amz-json-1.0")
