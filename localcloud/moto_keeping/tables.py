"""Tables that define which parts of moto's back ends are saved, and how.

moto is the library that imitates most of AWS's services here. It keeps a service's state in memory, in a *back end*
whose objects are its *records*, such as a user pool or a key. `keeper.py` and `kept_backend.py` save that state as
*rows* of the cloud's store, and `reading.py` restores it. A back end is one row. Its numerous records are *parts*, each
with its own row, so that a request need not save all of them.

The tables name moto's classes and fields as strings, so check them when moto is upgraded.
"""

from collections.abc import Iterator
from typing import Any, Final

from localcloud.iam.operations import operation_of
from localcloud.wsgi import Request

#: A service's name in the signatures of requests -> its name in moto, if they differ.
SERVICES: Final = {
    "apigateway": "apigatewayv2",
    "monitoring": "cloudwatch",
    "states": "stepfunctions",
}
#: Services that are written immediately and can be read across versions of moto, because their data is irreplaceable.
DATA: Final = frozenset({"cognito-idp", "kms"})
#: By their names in moto: services that save their own rows, are created again by their stacks, or need no saving.
#: moto's `apigateway` has REST APIs, which this cloud does not run. A request that is signed for `apigateway` goes to
#: `apigatewayv2`, which is saved.
NOT_KEPT: Final = frozenset(
    {
        *("apigateway", "cloudformation", "cloudfront", "dynamodb", "dynamodb_v20111205", "dynamodbstreams"),
        *("account", "instance_metadata", "moto_api", "s3", "s3bucket_path", "sts"),
    }
)
#: A class -> its fields whose records are parts. Two conditions must hold for such a field: a request that changes a
#: record looks it up in that field, and the record shares no mutable object with other rows. Everything else is in the
#: row of its back end.
PARTS: Final = {
    "CognitoIdpUserPool": ("clients", "groups", "users"),
    "KmsBackend": ("keys",),
    "LogsBackend": ("groups",),
}
#: By type of the back end: the field whose records have parts themselves, as a user pool has users.
HOLDERS: Final = {"CognitoIdpBackend": "user_pools"}
#: A part's class -> (its field, the opposite field in the records that this refers to). Only the first is saved, and
#: the second is rebuilt from it: a group's users are the users with that group.
MIRRORED: Final = {"CognitoIdpUser": ("groups", "users")}
#: Records that parts refer to. Deleting one changes parts that the request has not looked up.
NAMED: Final = frozenset({"CognitoIdpGroup"})
#: Fields that are empty after a restart.
EMPTIED: Final = frozenset(
    {
        *("CloudWatchBackend.metric_data", "CloudWatchBackend.paged_metric_data", "LogGroup.streams"),
        *("CognitoIdpBackend.sessions", "CognitoIdpUserPool.access_tokens"),
        *("CognitoIdpUserPool.id_tokens", "CognitoIdpUserPool.refresh_tokens"),
        "SageMakerModelBackend.training_jobs",
    }
)
#: Fields that are saved as if they were empty: those above, a group's users (see `MIRRORED`), and the fields whose
#: records have their own rows.
WRITTEN_EMPTY: Final = frozenset(
    {*EMPTIED, "CognitoIdpGroup.users", *(f"{kind}.{field}" for kind, fields in PARTS.items() for field in fields)}
)
#: Prefixes of operations that change no row. Those of the last two lines are not read-only, but what they change is
#: either not saved (log streams, metrics) or not kept in moto's records (invocations, events, executions).
READS: Final = (
    *("BatchGet", "Decrypt", "Describe", "Encrypt", "Filter", "Generate", "Get", "List", "ReEncrypt", "Search", "Sign"),
    *("Simulate", "Test", "Validate", "Verify"),
    *("CreateLogStream", "Invoke", "PutEvents", "PutLogEvents", "PutMetricData"),
    *("SendTask", "StartExecution", "StopExecution"),
)


def may_change(service: str, request: Request) -> bool:
    """Return whether a request may change a row.

    `service` is its name in signatures. Call this before the body is read.
    """
    if SERVICES.get(service, service) in NOT_KEPT:
        return False
    operation = operation_of(service, request)
    if operation is None:  # invocations of endpoints, and services with another name in botocore
        return service != "sagemaker" and request.method not in {"GET", "HEAD"}
    return not operation.name.startswith(READS)


def fields_with_parts(backend: Any) -> Iterator[tuple[str, Any, str]]:
    """Yield each field that has parts: its path in the back end, the record that has it, and its name.

    The path is the field's name, such as `keys`. For a field of a holder, it is `POOL_ID/users`, for example.
    """
    kind = type(backend).__name__
    for field in PARTS.get(kind, ()):
        yield field, backend, field
    for name, holder in list(vars(backend).get(HOLDERS.get(kind, ""), {}).items()):
        for field in PARTS[type(holder).__name__]:
            yield f"{name}/{field}", holder, field
