"""Write the console's checks of responses, and so its types, from the OpenAPI document."""

import json
from pathlib import Path
from typing import Any, Final

from edgetrain.contracts.listed.fields import SAME_AS

ROOT: Final = Path(__file__).parents[1]
DOCUMENT: Final = ROOT / "docs" / "openapi.json"
FILE: Final = ROOT / "web" / "src" / "console" / "responses.ts"
#: The topics of the console's routes, and the operations of another topic that it calls.
TAGS: Final = {"runs", "releases", "fleet", "changes"}
OPERATIONS: Final = {"list_models", "list_model_versions"}
#: The same for the page that tries a model.
PREDICTIONS: Final = ROOT / "web" / "src" / "predict" / "responses.ts"
#: Objects that the console shows or saves as they are.
UNREAD: Final = {"ClientSettings", "Invitation"}
SINGLE_VALUES: Final = {"string": "anyText", "integer": "number", "number": "number", "boolean": "flag"}
HEADER: Final = """/** The responses of `docs/openapi.json` that the console reads. `make generate` writes this file. */

// biome-ignore-all format: generated

import { fields, flag, number } from "../checks";
import { anyText, listOf, mapOf, oneOf, optional, orElse, type Read, record } from "./readers";
"""
PREDICTIONS_HEADER: Final = """/** The API's predictions and served tasks. `make generate` writes this file. */

// biome-ignore-all format: generated

import { fields, flag, number } from "../checks";
import { anyText, anything, listOf, mapOf, oneOf, optional, orElse, type Read, record } from "../console/readers";
"""


class Readers:
    """Translates schemas into the readers of `web/src/console/readers.ts`.
    `declared` has the named ones, each after its parts.
    """

    def __init__(self, schemas: dict[str, Any]) -> None:
        self._schemas = schemas
        self.declared: dict[str, str] = {}

    def of(self, schema: dict[str, Any]) -> str:
        """Return the expression that reads a value.

        Raises:
            ValueError: no reader checks such a value.
        """
        match schema:
            case {"$ref": reference}:
                return self._named(reference.rpartition("/")[2])
            case {"anyOf": [one, {"type": "null"}]}:
                return f"optional({self.of(one)})"
            case {"anyOf": [{"type": "number"}, {"type": "array" | "string"}, *_]}:
                return "anything"
            case {"enum": values}:
                return f"oneOf({', '.join(map(json.dumps, values))})"
            case {"properties": properties}:
                # A fact with two names is read once.
                lines = (f"  {name}: {self._field(one)},\n" for name, one in properties.items() if SAME_AS not in one)
                return "record({\n" + "".join(lines) + "})"
            case {"type": "object", "additionalProperties": dict(value)}:
                return f"mapOf({self.of(value)})"
            case {"type": "object"}:
                return "fields"
            case {"type": "array", "items": item}:
                return f"listOf({self.of(item) if item else 'anything'})"
            case {"type": "array", "prefixItems": [item, *others]} if all(other == item for other in others):
                return f"listOf({self.of(item)})"
            case {"type": str(kind)} if kind in SINGLE_VALUES:
                return SINGLE_VALUES[kind]
        raise ValueError(f"the console has no reader for {schema}")

    def _named(self, name: str) -> str:
        if name in UNREAD:
            return "fields"
        if name not in self.declared:
            self.declared[name] = self.of(self._schemas[name])
        return name

    def _field(self, schema: dict[str, Any]) -> str:
        default = schema.get("default")
        return self.of(schema) if default is None else f"orElse({self.of(schema)}, {json.dumps(default)})"


def source() -> str:
    """Return the content of `FILE`."""
    return HEADER + _declarations(TAGS, OPERATIONS)


def predictions_source() -> str:
    """Return the content of `PREDICTIONS`."""
    return PREDICTIONS_HEADER + _declarations({"predictions", "files"}, set())


def _declarations(tags: set[str], operations: set[str]) -> str:
    document = json.loads(DOCUMENT.read_text(encoding="utf-8"))
    readers = Readers(document["components"]["schemas"])
    for methods in document["paths"].values():
        for operation in methods.values():
            is_wanted = tags & set(operation["tags"]) or operation["operationId"] in operations
            if is_wanted and "200" in operation["responses"]:
                readers.of(operation["responses"]["200"]["content"]["application/json"]["schema"])
    return "".join(
        f"\nexport const {name} = {reader};\nexport type {name} = Read<typeof {name}>;\n"
        for name, reader in readers.declared.items()
    )


def write() -> None:
    """Write both files."""
    FILE.write_text(source(), encoding="utf-8")
    PREDICTIONS.write_text(predictions_source(), encoding="utf-8")
