"""Derive the IAM permissions that a DynamoDB request needs, for `requests.py`.

A `Need` is an action on a resource, with the request's *condition keys*, in lower case, which a policy's conditions may
test. `dynamodb:leadingkeys` has the partition keys of the items that a request touches, and `dynamodb:attributes` the
names of the attributes that it uses. A transaction needs the action of each of its operations. A batch needs only its
own action, such as `BatchGetItem`, on each table.

https://docs.aws.amazon.com/amazondynamodb/latest/developerguide/specifying-conditions.html
"""

import re
from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final

from localcloud.iam.needs import Need, Values, arn_of

#: Operation in a transaction -> action.
TRANSACTED: Final = {
    "Put": "PutItem",
    "Update": "UpdateItem",
    "Delete": "DeleteItem",
    "ConditionCheck": "ConditionCheckItem",
    "Get": "GetItem",
}
BATCHES: Final = frozenset({"BatchWriteItem", "BatchGetItem"})
TRANSACTIONS: Final = frozenset({"TransactWriteItems", "TransactGetItems"})
#: An equality in a key condition: `PK = :pk`, `#pk = :pk`.
FIXED: Final = re.compile(r"([#A-Za-z0-9_.-]+)\s*=\s*(:[A-Za-z0-9_]+)")
#: A name in an expression: an attribute, a `#placeholder` for one, or a keyword. A `:value` does not match.
NAMES: Final = re.compile(r"(?<![:A-Za-z0-9_#])(#?[A-Za-z_][A-Za-z0-9_]*)")
#: The keywords and functions of expressions, in capitals, which are not attributes.
WORDS: Final = frozenset(
    {
        *("AND", "OR", "NOT", "IN", "BETWEEN", "SET", "REMOVE", "ADD", "DELETE", "SIZE", "CONTAINS", "BEGINS_WITH"),
        *("ATTRIBUTE_EXISTS", "ATTRIBUTE_NOT_EXISTS", "ATTRIBUTE_TYPE", "IF_NOT_EXISTS", "LIST_APPEND"),
    }
)
#: The parameters of a request that contain expressions.
EXPRESSIONS: Final = (
    *("ProjectionExpression", "ConditionExpression", "FilterExpression", "UpdateExpression"),
    "KeyConditionExpression",
)
#: Parameters whose values become condition keys of the same name.
TOLD: Final = ("Select", "ReturnValues", "ReturnConsumedCapacity")
#: Takes a table and an index or None. Returns the name of its partition key, or None for an unknown table.
HashKey = Callable[[str, str | None], str | None]


def dynamodb_needs(operation: str, parameters: Mapping[str, Any], hash_key: HashKey) -> list[Need]:
    """Return the permissions that a request needs. `hash_key(table, index)` returns the name of a partition key."""
    if operation in BATCHES:
        return [
            _batch(operation, table, table_request, hash_key)
            for table, table_request in parameters.get("RequestItems", {}).items()
        ]
    if operation in TRANSACTIONS:
        return [
            _need(TRANSACTED.get(kind, kind), table_request, hash_key, {"dynamodb:enclosingoperation": operation})
            for item in parameters.get("TransactItems", [])
            for kind, table_request in item.items()
        ]
    # Operations such as TagResource name an ARN. Those such as ListTables have no resource.
    if "TableName" not in parameters:
        arn = parameters.get("ResourceArn") or parameters.get("TableArn") or "*"
        return [Need(f"dynamodb:{operation}", arn)]
    return [_need(operation, parameters, hash_key, {})]


def table_arn(named: str) -> str:
    """Return the ARN of a table, given its name or ARN."""
    return named if named.startswith("arn:") else arn_of("dynamodb", f"table/{named}")


def _need(action: str, request: Mapping[str, Any], hash_key: HashKey, more: Values) -> Need:
    """Return the permission for one operation on a table or its index. `more` has further condition keys."""
    table = request["TableName"]
    index = request.get("IndexName")
    arn = table_arn(table) + (f"/index/{index}" if index else "")
    leading = _leading(request, hash_key(table, index))
    context: dict[str, str | tuple[str, ...]] = dict(more)
    if leading:
        context["dynamodb:leadingkeys"] = leading
    if attributes := tuple(sorted(_attributes(request))):
        context["dynamodb:attributes"] = attributes
    context |= {f"dynamodb:{name.lower()}": str(request[name]) for name in TOLD if name in request}
    if action == "Scan":
        context["dynamodb:fulltablescan"] = "true"
    return Need(f"dynamodb:{action}", arn, context)


def _batch(operation: str, table: str, table_request: Any, hash_key: HashKey) -> Need:
    """Return the permission for a batch's operations on one table.

    `table_request` is a mapping with `Keys` for BatchGetItem, and a list of puts and deletions for BatchWriteItem.
    """
    name = hash_key(table, None)
    if operation == "BatchGetItem":
        items = table_request.get("Keys", [])
        attributes = set(_attributes(table_request)) | {name for item in items for name in item}
    else:
        items = [
            request["PutRequest"]["Item"] if "PutRequest" in request else request["DeleteRequest"]["Key"]
            for request in table_request
        ]
        attributes = {name for item in items for name in item}
    leading = tuple(_text(item[name]) for item in items if name in item)
    context: dict[str, str | tuple[str, ...]] = {}
    if leading:
        context["dynamodb:leadingkeys"] = leading
    if attributes:
        context["dynamodb:attributes"] = tuple(sorted(attributes))
    return Need(f"dynamodb:{operation}", table_arn(table), context)


def _leading(request: Mapping[str, Any], name: str | None) -> tuple[str, ...]:
    """Return the values that a request gives for the partition key, whose attribute is `name`."""
    if name is None:
        return ()
    for member in ("Key", "Item"):
        if name in request.get(member, {}):
            return (_text(request[member][name]),)
    # `KeyConditions` is the legacy form of a query's condition.
    if name in request.get("KeyConditions", {}):
        return tuple(_text(value) for value in request["KeyConditions"][name].get("AttributeValueList", []))
    # A query has its partition key in an equality such as `#pk = :pk`. Both sides may be placeholders.
    names = request.get("ExpressionAttributeNames", {})
    values = request.get("ExpressionAttributeValues", {})
    equalities = FIXED.findall(request.get("KeyConditionExpression", ""))
    return tuple(_text(values[value]) for key, value in equalities if names.get(key, key) == name and value in values)


def _attributes(request: Mapping[str, Any]) -> Iterator[str]:
    """List the attributes that a request uses."""
    yield from request.get("Item", {})
    yield from request.get("Key", {})
    yield from request.get("AttributesToGet", [])
    names = request.get("ExpressionAttributeNames", {})
    for expression in EXPRESSIONS:
        for written in NAMES.findall(request.get(expression, "")):
            if written.upper() not in WORDS:
                yield names.get(written, written)


def _text(value: Mapping[str, Any]) -> str:
    """Return a key's value (`{"S": "run#1"}`) as conditions compare it."""
    return str(next(iter(value.values())))
