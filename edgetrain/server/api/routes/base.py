"""The classes with which routes are declared, and the error codes and grants that several routes share.

Each topic's `routes.py` is a table of `ApiRoute`s. One declaration has three readers: the CDK stack deploys the route
with the function and the grants that it needs, `openapi.py` describes it, and `changes/recording.py` records its calls.
The code that answers the routes is in the topic's other modules.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Final, Literal

from edgetrain import limits
from edgetrain.aws import key_patterns, row_keys
from edgetrain.aws.grants import Access, ExecutionAction, Objects, Rows
from edgetrain.aws.layer_names import Extra
from edgetrain.contracts import Contract
from edgetrain.server.api.refusals import UPDATES, code_of_update

#: The memory of functions that receive images. It gives one whole vCPU, because an image is decoded, scaled and encoded
#: again while the caller waits.
DETECT_MB: Final = limits.LAMBDA_VCPU_MB
SMALL_MB: Final = 512

# Environment variables for `Needs.variables`. They only name a resource; access to it needs a grant as well.
DATA = "DATA_BUCKET"
RUNS = "RUNS_BUCKET"
MODELS = "MODELS_BUCKET"
STATE_TABLE = "LEDGER_TABLE"
MACHINE: Final = "STATE_MACHINE_ARN"

#: The API's functions. Routes share one if the same callers may use them (docs/adr/0009-access-to-the-api.md).
FunctionName = Literal[
    "Predictions",
    "PredictionFiles",
    "Feedback",
    "Viewing",
    "Control",
    "RollOutModel",
    "Monitoring",
    "Fleet",
    "Rounds",
    "Devices",
    "Sites",
    "Public",
]
Machine = Literal["FederatedTraining", "Promotion", "CentralTraining"]

# Grants on rows of the state table.

#: A device's token is valid for only one change, so functions that accept changes record it as spent
#: (`edgetrain.server.api.callers`).
SPENDS: Final = Rows(actions=("PutItem",), partitions=(row_keys.dynamo_spent("*"),))
#: For functions that create, use or cancel the codes with which devices and sites enrol. These rows only say which code
#: of a name is the valid one, so they do not suffice to enrol (`edgetrain.server.state.fleet.codes`).
CHOOSES_CODES: Final = Rows(actions=("GetItem", "PutItem"), partitions=(row_keys.DYNAMO_NEWEST_CODES,))
#: Each function with a recorded route gets this grant and `CHANGES_TABLE`. `serve_routes` then records its calls.
RECORDS_CHANGES: Final = Rows(actions=("PutItem",), partitions=(row_keys.DYNAMO_CHANGES,))
#: Each function with an action gets this grant (`edgetrain.server.api.idempotency`). Without `Query`, a function
#: finds only the rows of the keys that it is sent.
KEEPS_ANSWERS: Final = Rows(actions=("GetItem", "PutItem"), partitions=(row_keys.DYNAMO_ACTIONS,))
#: Functions that clients poll count those clients, and read when schedules need them awake, to choose their pauses
#: (`edgetrain.server.api.rounds.pacing`).
PACES: Final = (
    Rows(actions=("PutItem", "Query"), partitions=(row_keys.DYNAMO_POLLERS,)),
    Rows(actions=("Query",), partitions=(row_keys.DYNAMO_APPOINTMENTS,)),
)
#: A header of requests, for `ApiRoute.headers`.
PART_BYTES: Final = {
    "X-Part-Bytes": (
        f"Upload a larger update in parts of this size, from {limits.MIN_PART_BYTES} to {limits.TRANSFER_PART_BYTES}"
    )
}


def receives_updates(*also: str) -> Objects:
    """Return the grants in RunsBucket for receiving updates, whole or in parts, and the objects that match `also`."""
    parts = (key_patterns.UPDATE_PARTS,)
    sent = (key_patterns.UPDATES, *parts, *also)
    return Objects(
        reads=sent, reads_versions=(key_patterns.UPDATES,), writes=sent, lists_versions=parts, deletes_versions=parts
    )


@dataclass(frozen=True, kw_only=True)
class Needs:
    """A route's Lambda function, its requirements there, and its rate limit."""

    #: The function gets what all its routes need together.
    function: FunctionName
    access: Access = field(default_factory=Access)
    #: Names in its environment (`stacks.routes.functions` has the values).
    variables: tuple[str, ...] = ()
    #: The optional groups of libraries that its code needs.
    extras: tuple[Extra, ...] = ()
    #: API Gateway's limits for the route: requests a second, and requests at once.
    rate: int = limits.API_RATE
    burst: int = limits.API_BURST
    memory_mb: int = SMALL_MB
    #: If this is longer than API Gateway waits, the caller has to ask again for the result.
    seconds: int = limits.API_FUNCTION_SECONDS
    invokes_endpoints: bool = False
    #: Its actions on the executions of federated runs, and on those of other state machines.
    executions: tuple[ExecutionAction, ...] = ()
    other_executions: tuple[tuple[Machine, ExecutionAction], ...] = ()
    #: Whether it may send heartbeats and results to the executions that wait for a round's clients.
    answers_rounds: bool = False
    #: Its actions with the publisher's KMS key, which signs roll-outs to devices.
    publisher: tuple[Literal["GetPublicKey", "Sign"], ...] = ()
    # Whether it may call the mask keeper of secure aggregation, read the account's quota of concurrent functions, and
    # invoke the functions that wake sites.
    asks_keeper: bool = False
    reads_quota: bool = False
    wakes_sites: bool = False
    #: Whether the function invokes itself, for work that outlasts the request.
    works_in_background: bool = False
    #: Whether idle devices call it. X-Ray does not trace such a function, because its many traces would cost money.
    is_polled: bool = False


class Examples(dict[str, Any]):
    """Several examples of a body, by name. The Postman collection sends the first one."""


@dataclass(frozen=True)
class Reply:
    """A successful response: its meaning, the type of its JSON body, and its headers with their meanings."""

    about: str
    body: Any = None
    headers: Mapping[str, str] = field(default_factory=dict)
    example: Any = None


@dataclass(frozen=True, kw_only=True)
class Records:
    """What the record of changes keeps of each call of a route.

    The caller, the time and the path parameters are always recorded. `body` and `reply` name further fields of the
    request and of the response; never name one that has a secret. A route with a reason `why_not` is not recorded.
    """

    body: tuple[str, ...] = ()
    reply: tuple[str, ...] = ()
    why_not: str | None = None
    #: Record a `GET` too, such as one that hands out a model's files.
    is_wanted: bool = False


CHANGES_NOTHING: Final = Records(why_not="it only computes an answer")
CLIENTS_WORK: Final = Records(why_not="it is a client's regular work, which has its own rows")
#: docs/central.md#feedback promises that feedback is anonymous, and a record would name the caller.
NAMELESS: Final = Records(why_not="feedback is stored without its sender's name, and only its review has an effect")


@dataclass(frozen=True)
class ApiRoute:
    """The declaration of one route.

    Attributes:
        key: The method and the path, as API Gateway writes them.
        tag: The route's group in the OpenAPI document.
        summary: Its title there; `about` is its longer description.
        replies: The successful responses, by status.
        errors: The codes with which it can refuse (`edgetrain.server.api.refusals`).
        scopes: A token needs one of these. Without any, the route is public, unless it is `for_devices`.
        for_devices: Whether it takes a device's or a site's token instead.
        query: The model of its query parameters.
        body: The type of its JSON body, of which `example` is one.
        files: The media types that it accepts in addition to JSON.
        records: What the record of changes keeps of its calls.
        is_repeatable: Whether a repeat has no further effect in any case, so that it needs no `Idempotency-Key`.
        answers_secret: Whether its response has a secret, which may be stored only encrypted.
        needs: The Lambda function that serves it, and what it needs there.
    """

    key: str
    tag: str
    summary: str
    replies: Mapping[int, Reply]
    errors: tuple[str, ...] = ()
    about: str = ""
    scopes: tuple[str, ...] = ("detect", "admin")
    for_devices: bool = False
    query: type[Contract] | None = None
    body: Any = None
    example: Any = None
    files: tuple[str, ...] = ()
    #: Optional headers of the request, with their descriptions.
    headers: Mapping[str, str] = field(default_factory=dict)
    records: Records = field(default_factory=Records)
    is_repeatable: bool = False
    answers_secret: bool = False
    needs: Needs = field(kw_only=True)

    @property
    def is_action(self) -> bool:
        """Return whether a person or a script changes something with it, so that it takes an `Idempotency-Key`."""
        is_change = self.is_recorded and not self.key.startswith("GET ") and not self.is_repeatable
        return is_change and bool(self.scopes) and not self.for_devices

    @property
    def is_recorded(self) -> bool:
        """Return whether its calls go into the record of changes.

        All but `GET` do, unless they have a reason not to.
        """
        return self.records.is_wanted or (not self.key.startswith("GET ") and self.records.why_not is None)


#: The scopes of the routes for people who send feedback or train in a browser.
CONTRIBUTORS: Final = ("contribute", "admin")

# Groups of error codes for `ApiRoute.errors`. They are for routes that use a store, name a task, call an endpoint, or
# receive a detector's labelled objects, an image, feedback on an image, or a client's update.

STORED: Final = ("storage_unavailable",)
OF_TASK: Final = ("task_not_found", *STORED)
OF_ENDPOINT: Final = ("endpoint_busy", "endpoint_failed", "endpoint_unavailable", "too_slow")
OBJECTS: Final = ("objects_invalid", "class_invalid", "box_invalid")
IMAGE: Final = (
    "file_missing",
    "file_invalid",
    "picture_empty",
    "picture_damaged",
    "picture_too_large",
    "picture_dimensions",
    "picture_type",
)
FEEDBACK: Final = (*IMAGE, *OBJECTS, "version_invalid", "version_not_found", "file_not_found", *OF_TASK)
UPDATE: Final = ("ticket_used", "update_too_large", *(code_of_update(error.__name__) for error in UPDATES))
#: The errors of each route that takes an `Idempotency-Key`.
REPEATED: Final = ("key_reused", "outcome_unknown", "in_progress")
#: Errors about a device's token in a request that changes something.
CHANGING: Final = ("token_for_reading", "token_used")


def with_etag(
    about: str,
    body: type[Contract],
    etag: str,
    unchanged: str,
    more: Mapping[str, str] | None = None,
    example: Any = None,
) -> dict[int, Reply]:
    """Return the replies 200 and 304 of a route that answers conditional requests.

    Args:
        about: The description of the reply 200.
        body: The type of its body.
        etag: The description of the header `ETag`.
        unchanged: The description of the reply 304.
        more: Further headers of both replies, with their descriptions.
        example: An example of the body.
    """
    headers = {"ETag": etag, **(more or {})}
    return {200: Reply(about, body, headers, example), 304: Reply(unchanged, headers=headers)}
