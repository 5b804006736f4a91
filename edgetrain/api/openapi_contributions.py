"""OpenAPI paths of the routes for clients that train. Each exists for browsers, and below /device for devices."""

from typing import Final

from edgetrain import limits
from edgetrain.api.callers import ADMIN
from edgetrain.api.openapi_devices import CHANGING, SECURITY
from edgetrain.api.openapi_parts import CONTRIBUTE, JSON, Json, answer, header, query, ref, refusals
from edgetrain.api.refusals import UPDATES, code_of_update
from edgetrain.contracts import (
    Availability,
    Contract,
    Heartbeat,
    HeartbeatReply,
    JoinableTasks,
    Ticket,
    UpdateOffer,
    UpdateReply,
)
from edgetrain.keys import ID_PATTERN

CONTRIBUTION_MODELS: Final[tuple[type[Contract], ...]] = (
    Heartbeat,
    HeartbeatReply,
    JoinableTasks,
    Ticket,
    UpdateOffer,
    UpdateReply,
)
CONTRIBUTING: Final[list[Json]] = [{"signIn": [CONTRIBUTE]}, {"signIn": [ADMIN]}]
HELD: Final = ("body_invalid", "ticket_unknown", "ticket_of_another", "update_late", "parameter_invalid")


def contribution_paths() -> dict[str, Json]:
    """Return each path with its operations."""
    return {
        "/tasks": {"get": _list_tasks()},
        "/tasks/next": {"get": _get_next_task(for_devices=False)},
        "/rounds/{id}/heartbeat": {"post": _add_heartbeat(for_devices=False)},
        "/rounds/{id}/updates": {"post": _add_update(for_devices=False)},
    }


def device_contribution_paths() -> dict[str, Json]:
    """Return the same paths for devices."""
    return {
        "/device/tasks/next": {"get": _get_next_task(for_devices=True)},
        "/device/rounds/{id}/heartbeat": {"post": _add_heartbeat(for_devices=True)},
        "/device/rounds/{id}/updates": {"post": _add_update(for_devices=True)},
    }


def _list_tasks() -> Json:
    return {
        "operationId": "list_tasks",
        "tags": ["rounds"],
        "summary": "Tasks that clients can train",
        "security": CONTRIBUTING,
        "responses": {
            "200": answer("Tasks that have a training program", JoinableTasks),
            **refusals("parameter_invalid", "storage_unavailable"),
        },
    }


def _get_next_task(*, for_devices: bool) -> Json:
    kinds = Availability.model_json_schema()["properties"]
    parameters = [
        {**query(name, _plain(schema), schema.get("description", "")), "required": name == "examples"}
        for name, schema in kinds.items()
    ]
    browser = query(
        "browser",
        {"type": "string", "pattern": "^[A-Za-z0-9]{16,64}$"},
        "Permanent id that the browser generates for itself",
    )
    id_ = {"type": "string", "pattern": ID_PATTERN}
    named = {**query("task", id_, "The task to train"), "required": True, "example": "femnist-cnn"}
    features = query(
        "features",
        {"type": "string"},
        "The client's features, separated by commas (docs/protocol.md). It gets no ticket that requires another one",
    )
    own = () if for_devices else ("too_many_browsers",)
    return {
        **_of("get_next_task", for_devices=for_devices),
        "summary": "Work for one client in one round",
        "description": (
            "A client keeps the same ticket until it has used it. If there is no work, the response says when to ask again."
        ),
        "parameters": [named, *([] if for_devices else [{**browser, "required": True}]), *parameters, features],
        "responses": {
            "200": answer("A ticket with everything that training needs", Ticket),
            "204": {
                "description": "There is no work at the moment",
                "headers": {
                    "Retry-After": header("Seconds until the next request"),
                    "X-Waits-For": header(
                        "The reason for no work: `power`, `network` or `idle`; `upgrade` if the client lacks a feature; `program` if the "
                        "task has no training program"
                    ),
                },
            },
            **refusals("parameter_invalid", "task_not_found", "client_set_aside", *own, "storage_unavailable"),
        },
    }


def _add_heartbeat(*, for_devices: bool) -> Json:
    return {
        **_of("add_heartbeat", for_devices=for_devices),
        "summary": "Report that a client is still training",
        "description": f"Expected every {limits.HEARTBEAT_SECONDS} seconds while it trains.",
        "parameters": [_round()],
        "requestBody": {"required": True, "content": {JSON: {"schema": ref(Heartbeat)}}},
        "responses": {
            "200": answer("The round is waiting for the update", HeartbeatReply),
            **refusals(*HELD, "storage_unavailable"),
        },
    }


def _add_update(*, for_devices: bool) -> Json:
    wrong = (code_of_update(error.__name__) for error in UPDATES)
    own = CHANGING if for_devices else ()
    return {
        **_of("add_update", for_devices=for_devices),
        "summary": "Send an update",
        "description": (
            "Send the same request twice: the first response has a URL for uploading the update with `PUT`. The second "
            "response, after the upload, has `counted`. It is safe to repeat a request after a lost response."
        ),
        "parameters": [_round()],
        "requestBody": {"required": True, "content": {JSON: {"schema": ref(UpdateOffer)}}},
        "responses": {
            "200": answer("The update is accepted, or has to be uploaded", UpdateReply),
            **refusals(*HELD, "ticket_used", "update_too_large", *wrong, *own, "storage_unavailable"),
        },
    }


def _of(operation: str, *, for_devices: bool) -> Json:
    return {
        "operationId": f"{operation}_by_device" if for_devices else operation,
        "tags": ["devices" if for_devices else "rounds"],
        "security": SECURITY if for_devices else CONTRIBUTING,
    }


def _round() -> Json:
    schema = {"type": "string"}
    about = "The ticket's `round_id`"
    return {"name": "id", "in": "path", "required": True, "description": about, "schema": schema}


def _plain(schema: Json) -> Json:
    """Return the schema of a nullable value without null."""
    kinds = [choice for choice in schema.get("anyOf", [schema]) if choice.get("type") != "null"]
    return {name: value for name, value in kinds[0].items() if name not in ("title", "description")}
