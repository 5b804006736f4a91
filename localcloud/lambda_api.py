"""Lambda's API: the executor implements Invoke, moto the control plane. Settings that moto loses are kept here.

`localcloud/cloud.py` routes each request for Lambda to `LambdaApi.answer`. moto is the library that imitates AWS's APIs
in memory. It stores the functions, and `latest_function` returns its record of one. The *control plane* is all
operations that create, change or describe functions. The *executor* (`localcloud/functions/`) runs their code in
processes. The dates in the paths below are the versions of Lambda's REST API.
"""

import base64
import hashlib
import json
import re
from collections.abc import Mapping
from typing import Any, Final, Protocol

from localcloud import limits
from localcloud.functions import Concurrency, InvocationError, Result, Throttled
from localcloud.inactive_functions import InactiveFunctions
from localcloud.json_api import JSON, Refused
from localcloud.moto_internals import latest_function
from localcloud.place import ACCOUNT, PARTITION, REGION
from localcloud.wsgi import Application, Reply, Request, call

INVOKE: Final = re.compile(r"/2015-03-31/functions/(?P<function>.+)/invocations/?")
#: Paths with a function's configuration in the request or the response.
FUNCTION: Final = re.compile(r"/2015-03-31/functions(?:/(?P<function>[^/]+)(?:/(?:configuration|code|versions))?)?/?")
#: The path of AddPermission.
POLICY: Final = re.compile(r"/2015-03-31/functions/[^/]+/policy/?")
#: AddPermission accepts an account's id, and stores the ARN of its root. moto would store the id.
ACCOUNT_AS_PRINCIPAL: Final = re.compile(rb'"Principal"\s*:\s*"(\d{12})"')
ROOT_AS_PRINCIPAL: Final = rf'"Principal": "arn:{PARTITION}:iam::\1:root"'.encode()
#: The paths of GetAccountSettings and PutFunctionConcurrency.
ACCOUNT_SETTINGS: Final = re.compile(r"/2016-08-19/account-settings/?")
RESERVATION: Final = re.compile(r"/2017-10-31/functions/(?P<function>[^/]+)/concurrency/?")
#: Lambda's default quotas for an account.
CODE_BYTES: Final = 75 * 1024 * limits.MIB
ZIPPED_BYTES: Final = 50 * limits.MIB
#: Settings that moto ignores, in CreateFunction and in UpdateFunctionConfiguration.
FORGOTTEN: Final = ("LoggingConfig", "DeadLetterConfig")
FORGOTTEN_ON_UPDATE: Final = ("TracingConfig", "LoggingConfig", "DeadLetterConfig", "EphemeralStorage", "KMSKeyArn")
#: The `LoggingConfig` that is reported for a function that has set none, apart from its log group.
DEFAULT_LOGGING: Final = {"LogFormat": "Text"}
#: Imitates functions that Lambda has made inactive after weeks without a call. There is one for the process, like
#: moto's records of the functions.
INACTIVE: Final = InactiveFunctions()


class Invoker(Protocol):
    """Invokes functions: `localcloud.functions.Executor`."""

    def invoke(self, function: str, payload: bytes, *, invocation_type: str, client_context: str | None) -> Result: ...


class LambdaApi:
    """Answers requests to Lambda. `concurrency` is the executor's account of the quota of concurrent executions."""

    def __init__(self, moto: Application, executor: Invoker, concurrency: Concurrency | None = None) -> None:
        self._moto = moto
        self._executor = executor
        self._concurrency = concurrency or Concurrency(reserved=reserved_concurrency)

    def answer(self, request: Request) -> Reply:
        """Answer Invoke and GetAccountSettings here. Pass all other requests to moto, with corrections for some."""
        invoked = INVOKE.fullmatch(request.path)
        if invoked is not None and request.method == "POST":
            return self._invoke(request, invoked["function"])
        if ACCOUNT_SETTINGS.fullmatch(request.path) and request.method == "GET":
            return Reply.of(200, json.dumps(_account_settings(self._concurrency)).encode(), JSON)
        body = request.body()
        reserving = RESERVATION.fullmatch(request.path)
        if reserving is not None and request.method == "PUT":
            return self._reserve(request, reserving["function"], body)
        if POLICY.fullmatch(request.path) and request.method == "POST":
            request.replace_body(ACCOUNT_AS_PRINCIPAL.sub(ROOT_AS_PRINCIPAL, body))
        if FUNCTION.fullmatch(request.path) is None:
            return call(self._moto, request.environ)
        reply = call(self._moto, request.environ)
        return self._complete(request, body, reply) if reply.succeeded else reply

    def _invoke(self, request: Request, function: str) -> Reply:
        """Answer Invoke. `function` is a name or an ARN, and a `Qualifier` adds a version or an alias to it."""
        payload = request.body()
        kind = request.header("x-amz-invocation-type") or "RequestResponse"
        if qualifier := request.query.get("Qualifier"):
            function = f"{function}:{qualifier}"
        try:
            context = request.header("x-amz-client-context") or None
            result = self._executor.invoke(function, payload, invocation_type=kind, client_context=context)
        except InvocationError as error:
            return error_reply(error)
        headers = {"X-Amz-Executed-Version": result.executed_version, "x-amzn-RequestId": result.request_id}
        if result.function_error is not None:
            headers["X-Amz-Function-Error"] = result.function_error
        if request.header("x-amz-log-type") == "Tail" and kind == "RequestResponse":
            headers["X-Amz-Log-Result"] = base64.b64encode(result.log_tail).decode()
        return Reply.of(result.status_code, result.payload, JSON, headers)

    def _reserve(self, request: Request, function: str, body: bytes) -> Reply:
        """Answer PutFunctionConcurrency, within the account's quota."""
        # `function` may be an ARN, which ends in the name. If it is unknown, moto answers the request.
        record = latest_function(function.rpartition(":")[2])
        try:
            wanted = int(json.loads(body)["ReservedConcurrentExecutions"])
        except ValueError, KeyError, TypeError:
            refused = Refused("InvalidParameterValueException", "ReservedConcurrentExecutions must be a number")
            return refused.reply(JSON)
        try:
            if record is not None:
                self._concurrency.check_reservation(wanted, int(record.reserved_concurrency or 0))
        except InvocationError as error:
            return error_reply(error)
        return call(self._moto, request.environ)

    def _complete(self, request: Request, body: bytes, reply: Reply) -> Reply:
        """Save the settings that moto has ignored in the request's `body`, and add the saved ones to its `reply`."""
        try:
            answer = json.loads(b"".join(reply.body))
            parameters = json.loads(body) if body else {}
        except ValueError:
            return reply
        name = answer.get("FunctionName") or answer.get("Configuration", {}).get("FunctionName")
        # POST creates a function, and PUT updates it.
        if name and request.method in {"POST", "PUT"} and isinstance(parameters, dict):
            remember(name, parameters, FORGOTTEN if request.method == "POST" else FORGOTTEN_ON_UPDATE)
        # A configuration is the whole answer, a member of GetFunction's, or an element of ListFunctions'.
        for described in (answer, answer.get("Configuration"), *answer.get("Functions", [])):
            if isinstance(described, dict) and "FunctionArn" in described:
                described.update(_settings(described["FunctionName"]))
        headers = {n: v for n, v in reply.headers.items() if n.lower() not in {"content-length", "content-type"}}
        return Reply.of(reply.status, json.dumps(answer).encode(), JSON, headers)


def remember(name: str, parameters: Mapping[str, Any], forgotten: tuple[str, ...]) -> None:
    """Store those of a request's `parameters` that are named in `forgotten` in moto's record of the function.

    Tracing, storage and the log group go into moto's own attributes. The settings other than tracing and storage are
    kept in the added attribute `localcloud_settings`, from which `_settings` reads them.
    """
    function = latest_function(name)
    if function is None:
        return
    kept = {setting: parameters[setting] for setting in forgotten if setting in parameters}
    if tracing := kept.pop("TracingConfig", None):
        function.tracing_config = tracing
    if storage := kept.pop("EphemeralStorage", None):
        function.ephemeral_storage = storage["Size"]
    function.localcloud_settings = {**getattr(function, "localcloud_settings", {}), **kept}
    if group := kept.get("LoggingConfig", {}).get("LogGroup"):
        function.logs_group_name = group


def _settings(name: str) -> dict[str, Any]:
    """Return the fields to add to moto's description of a function: the saved settings, its revision and its state."""
    function = latest_function(name)
    kept: dict[str, Any] = dict(getattr(function, "localcloud_settings", {}))
    group = getattr(function, "logs_group_name", f"/aws/lambda/{name}")
    kept["LoggingConfig"] = {**DEFAULT_LOGGING, "LogGroup": group, **kept.get("LoggingConfig", {})}
    kept["RevisionId"] = revision_of(function) if function is not None else ""
    return kept if function is None else kept | INACTIVE.state(function)


def reserved_concurrency() -> int:
    """Return the sum of all functions' reserved concurrency."""
    return sum(int(function.reserved_concurrency or 0) for function in _functions())


def _functions() -> list[Any]:
    """Return moto's records of the functions in the cloud's account and region."""
    from localcloud.moto_internals import lambda_backends

    return list(lambda_backends[ACCOUNT][REGION].list_functions())


def _account_settings(concurrency: Concurrency) -> dict[str, Any]:
    """Answer GetAccountSettings: limits are AWS's, usage is that of the functions here."""
    functions = _functions()
    return {
        "AccountLimit": {
            "TotalCodeSize": CODE_BYTES,
            "CodeSizeUnzipped": limits.LAMBDA_UNPACKED_BYTES,
            "CodeSizeZipped": ZIPPED_BYTES,
            "ConcurrentExecutions": concurrency.quota,
            "UnreservedConcurrentExecutions": concurrency.unreserved(),
        },
        "AccountUsage": {
            "TotalCodeSize": sum(int(function.code_size) for function in functions),
            "FunctionCount": len(functions),
        },
    }


def revision_of(function: Any) -> str:
    """Return an id in the form of a UUID that changes with the code or the configuration in moto's record."""
    # The time is blanked, so an update that changes nothing keeps the revision, and with it the warm processes.
    settings = {**function.get_configuration(), "LastModified": "", "Log": function.logs_group_name}
    digest = hashlib.sha256(json.dumps(settings, sort_keys=True, default=str).encode()).hexdigest()
    return f"{digest[:8]}-{digest[8:12]}-{digest[12:16]}-{digest[16:20]}-{digest[20:32]}"


def unreachable(region: str, asked_in: str) -> InvocationError:
    """Return the error for the ARN of a function in another region than the request's."""
    message = f"Functions from '{region}' are not reachable in this region ('{asked_in}')"
    return InvocationError("ResourceNotFoundException", 404, message)


def error_reply(error: InvocationError) -> Reply:
    """Build the response for an error of Lambda's API."""
    kind = "User" if error.status < 500 else "Service"
    more = {"Reason": error.reason} if isinstance(error, Throttled) else {}
    return Refused(error.code, error.message, error.status, Type=kind, **more).reply(JSON)
