"""Read operations and schemas from `docs/openapi.json`."""

from typing import Any

from edgetrain.server.api.openapi import document

OPENAPI = document()


def resolved(value: Any) -> Any:
    while "$ref" in value:
        found: Any = OPENAPI
        for part in value["$ref"].removeprefix("#/").split("/"):
            found = found[part]
        value = found
    return value


def schema_of(key: str, status: int) -> dict[str, Any]:
    """Return the schema of a response, with its referenced components."""
    method, _, path = key.partition(" ")
    answer = resolved(OPENAPI["paths"][path][method.lower()]["responses"][str(status)])
    return {**answer["content"]["application/json"]["schema"], "components": OPENAPI["components"]}


def operations() -> list[tuple[str, dict[str, Any]]]:
    return [
        (f"{method.upper()} {path}", operation)
        for path, methods in OPENAPI["paths"].items()
        for method, operation in methods.items()
    ]
