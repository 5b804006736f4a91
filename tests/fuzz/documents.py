"""Make JSON documents that are almost right: wrong types, extreme numbers, missing and repeated names,
and long tokens.
"""

import copy
import json
from collections.abc import Iterator
from random import Random
from typing import Any


class Raw(str):
    """Text that is written into a document as it is."""

    __slots__ = ()


#: More than the 64 KiB in which a stream of JSON is read.
LONG = 70_000
NUMBERS = (0, 1, -1, 2, 0.5, 1e-320, 1e-30, 255, 2**31, 2**53 + 1, 2**63 - 1, 2**63, -(2**63) + 1, 1e39, 1e200, 1.7e308)
TEXTS = (
    *(
        "",
        " ",
        "\0",
        "\ud800",
        "\x1b[2J",
        "a.b",
        "../x",
        "/",
        "7",
        "-0",
        "nan",
        "1e999",
        "\u0661",
        "\u00b2",
        "\u00e9" * 300,
    ),
    *("9" * 30, "9" * 400, "9" * 5_000, "x" * LONG, "0001-01-01T00:00:00+14:00", "9999-12-31T23:59:59-14:00"),
)
TOKENS = (
    *(
        "NaN",
        "NaNx",
        "-Infinity1",
        "1e999",
        "1e999x",
        "9" * 400,
        "9" * 5_000,
        "0." + "1" * LONG,
        '"\\u12"',
        '"\\',
        "tru",
        "",
    ),
    *('{"a": 1, "a": 2}', " " * LONG + "1", "\n" * LONG + "1", "/* 1 */", "'a'"),
    *("[" * depth + "1" + "]" * depth for depth in (12, 70, 400, 900, 3_000)),
    *('{"a":' * depth + "1" + "}" * depth for depth in (12, 400, 3_000)),
)
OTHERS = (None, True, False, [], {}, [[]], [None], {"": None}, [1, [2]], [1.7e308] * 4, [-1.7e308, 1.7e308] * 4)


def choose_odd_value(random: Random) -> Any:
    """Return a value that a reader may not expect."""
    values = random.choice((NUMBERS, NUMBERS, TEXTS, OTHERS, [*map(Raw, TOKENS)]))
    return copy.deepcopy(random.choice(values))


def spoil(document: Any, random: Random) -> Any:
    """Return a copy of a document with up to four changes."""
    top = [copy.deepcopy(document)]
    for _ in range(random.choice((0, 1, 1, 1, 2, 4))):
        parent, key = random.choice([(top, 0), *_list_places(top[0])])
        change = "replace" if parent is top else random.choice(("replace", "replace", "replace", "remove", "add"))
        if change == "replace":
            parent[key] = choose_odd_value(random)
        elif change == "remove":
            del parent[key]
        elif isinstance(parent, list):
            parent += [parent[key]] * random.choice((1, 1, 30))
        else:
            parent[random.choice((*TEXTS, Raw(json.dumps(key))))] = parent[key]
    return top[0]


def write_json(value: Any) -> str:
    """Return a value as JSON, with `Raw` text as it is."""
    if isinstance(value, Raw):
        return value
    if isinstance(value, dict):
        return "{" + ", ".join(f"{write_json(name)}: {write_json(inner)}" for name, inner in value.items()) + "}"
    if isinstance(value, list):
        return "[" + ", ".join(map(write_json, value)) + "]"
    return json.dumps(value)


def write_spoiled(document: Any, random: Random) -> bytes:
    """Return the file of a document with up to four changes."""
    return encode_text(write_json(spoil(document, random)), random)


def encode_text(text: str, random: Random) -> bytes:
    """Return text in UTF-8, and now and then in another of Unicode's encodings."""
    return text.encode(random.choice((*["utf-8"] * 12, "utf-8-sig", "utf-16", "utf-16-be")), "replace")


def add_fields(document: dict[str, Any], schema: dict[str, Any], random: Random) -> dict[str, Any]:
    """Return a document with some further fields of its JSON schema.

    Their values fit the schema, often at its bounds.
    """
    return document | _make_value(schema | {"required": []}, schema, random, depth=0)


def _make_value(schema: dict[str, Any], root: dict[str, Any], random: Random, depth: int) -> Any:
    if depth > 8:
        return None

    def make(inner: Any) -> Any:
        return _make_value(inner if isinstance(inner, dict) else {}, root, random, depth + 1)

    if "$ref" in schema:
        return make(root["$defs"][schema["$ref"].rpartition("/")[2]])
    if choices := schema.get("anyOf") or schema.get("oneOf"):
        return make(random.choice(choices))
    if "enum" in schema or "const" in schema:
        return random.choice(schema.get("enum") or [schema["const"]])
    if fields := schema.get("properties"):
        names = [*schema.get("required", ()), *random.choices([*fields], k=random.choice((1, 2, 4)))]
        return {name: make(fields[name]) for name in names}
    if "prefixItems" in schema:
        return [*map(make, schema["prefixItems"])]
    match schema.get("type"):
        case "object":
            values = [schema.get("additionalProperties"), *schema.get("patternProperties", {}).values()]
            return {random.choice(("toy", "accuracy", "a")): make(values[-1])}
        case "array":
            return [make(schema.get("items")) for _ in range(random.choice((0, 1, 2, 5)))]
        case "integer" | "number":
            return _make_number(schema, random)
        case "boolean":
            return random.random() < 0.5
        case "null":
            return None
    return random.choice(("toy", "north", "accuracy", "0" * 64, "111122223333", "AAAAAAAAAAA=", random.choice(TEXTS)))


def _make_number(schema: dict[str, Any], random: Random) -> float:
    low = schema.get("minimum", schema.get("exclusiveMinimum", -(2**70)))
    high = schema.get("maximum", schema.get("exclusiveMaximum", 1.7e308))
    numbers = [number for number in (*NUMBERS, 3, 10, 0.999999, low, high) if low <= number <= high]
    number = random.choice(numbers)
    return int(number) if schema["type"] == "integer" else number


def _list_places(value: Any) -> Iterator[tuple[Any, Any]]:
    """Yield each list or object within a document with its keys: of a list, only the first few and the last."""
    keys = []
    if isinstance(value, dict):
        keys = [*value]
    elif isinstance(value, list) and value:
        keys = sorted({*range(len(value))[:3], len(value) - 1})
    for key in keys:
        yield value, key
        yield from _list_places(value[key])
