"""Write the schema of a ticket for the web app, whose types and checks follow from it."""

import json
from pathlib import Path
from typing import Any, Final

from pydantic.json_schema import GenerateJsonSchema

from edgetrain.contracts import Ticket

FILE: Final = Path(__file__).parents[1] / "web" / "src" / "learn" / "ticket.schema.ts"
#: The keywords that `conforming` in web/src/checks.ts knows.
KEYWORDS: Final = ("type", "enum", "required")


class _AsSent(GenerateJsonSchema):
    """A field is required unless it may be left out of the JSON."""

    def field_is_required(self, field: Any, total: bool) -> bool:  # noqa: ARG002
        return field.get("serialization_exclude_if") is None


def _plain(schema: dict[str, Any], definitions: dict[str, Any]) -> dict[str, Any]:
    """Return a schema with only its structure, and without references."""
    if "$ref" in schema:
        return _plain(definitions[schema["$ref"].rpartition("/")[2]], definitions)
    plain: dict[str, Any] = {name: schema[name] for name in KEYWORDS if name in schema}
    if "anyOf" in schema:
        plain["anyOf"] = [_plain(one, definitions) for one in schema["anyOf"]]
    if "items" in schema:
        plain["items"] = _plain(schema["items"], definitions)
    if "properties" in schema:
        plain["properties"] = {name: _plain(one, definitions) for name, one in schema["properties"].items()}
        plain["additionalProperties"] = False
    return plain


def source() -> str:
    """Return the content of `FILE`."""
    schema = Ticket.model_json_schema(schema_generator=_AsSent)
    return (
        "/** `Ticket` of `edgetrain/contracts/tickets.py`. `make generate` writes this file. */\n\n"
        "// biome-ignore format: generated\n"
        f"export const TICKET = {json.dumps(_plain(schema, schema['$defs']), indent=1)} as const;\n"
    )


def write() -> None:
    """Write the file."""
    FILE.write_text(source(), encoding="utf-8")
