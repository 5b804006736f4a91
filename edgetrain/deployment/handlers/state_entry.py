"""Adapt a state's events to steps, and create the stores that steps use.

A *step* is the logic of one state: a plain function in `edgetrain.server` that takes stores and a request, so that
tests can run it in memory. A handler in `lambdas/` connects it to AWS in one line:

    handler = serve_state(SealRoundRequest, partial(seal_round, round_stores()))

That line runs when the handler is imported. So warm invocations reuse the boto3 clients, and a missing environment
variable fails the cold start.

`named` returns environment variables, and raises if one is missing. `client` creates a boto3 client, with long
time-outs (`PATIENT`) or short ones (`PROMPT`). Elsewhere in this file, a *client* may be one of a federation. Creating
a store grants nothing: the function's IAM role decides which of the stores a step can really use.
"""

import os
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import cached_property, partial
from typing import Any, Final

import boto3
from botocore.exceptions import ClientError

from edgetrain import limits
from edgetrain.aws.architectures import this_architecture
from edgetrain.aws.function_memory import FunctionMemory
from edgetrain.aws.telemetry import Measures
from edgetrain.contracts import Contract
from edgetrain.deployment.handlers.descriptions import new_session
from edgetrain.deployment.handlers.lambda_runtime import (
    PATIENT,
    PROMPT,
    Handler,
    Telemetry,
    client,
    endpoint_names,
    named,
)
from edgetrain.deployment.handlers.migration_gate import make_gate
from edgetrain.errors import KeyUnusable, TransientError
from edgetrain.server.rounds.shared import RoundStores
from edgetrain.server.state.central.endpoints import SageMakerEndpoints
from edgetrain.server.state.central.promotions import Promotions
from edgetrain.server.state.changes import ChangeStore
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.sites import SiteStore
from edgetrain.server.state.fleet.tickets import TicketStore
from edgetrain.server.state.mask_keeper import DeployedKeeper
from edgetrain.server.state.privacy_budgets import Describe
from edgetrain.server.state.quotas import concurrency_quota
from edgetrain.server.state.sessions import RoleSessions, acting, shared_session
from edgetrain.server.state.state_table import DynamoStateTable
from edgetrain.server.state.waiting import StepFunctionsTasks
from edgetrain.storage.aws_clients import create_client
from edgetrain.storage.executions import StepFunctionsExecutions
from edgetrain.storage.failures import is_about_key, message_of
from edgetrain.storage.rows import TableRows
from edgetrain.storage.s3 import S3ObjectStore

#: The environment variables with the names of the three buckets and the state table, in the order that `_stores`
#: expects.
STORES = ("DATA_BUCKET", "RUNS_BUCKET", "MODELS_BUCKET", "LEDGER_TABLE")
#: The options for calling the mask keeper, the function that sums a round's masks in secure aggregation. After its cold
#: start it may take as long as any function can, and nothing arrives on the connection meanwhile.
SUMMING: Final = replace(PATIENT, read_timeout=limits.LAMBDA_TIMEOUT_SECONDS + 60, tcp_keepalive=True)
KEY_REMEDY: Final = (
    "the key has to be enabled, and its policy has to admit this role or the account. "
    "For the construct's data_bucket, name a key of another account with "
    "Bucket.from_bucket_attributes(encryption_key=...) (docs/deploying.md#the-cdk-construct)"
)
#: A step waits this long for a migration, so that a run outlasts a short one with its few retries.
MIGRATION_WAIT_SECONDS: Final = 40
#: Steps record their CloudWatch metrics here, and `serve_state` publishes them. One object is enough, because a
#: function's process runs only one state.
MEASURES = Measures()


def round_stores(environment: Mapping[str, str] = os.environ) -> RoundStores:
    """Return the stores that the function's environment names; if a name is missing, the cold start fails.

    Raises:
        RuntimeError: a variable is missing.
    """
    stores = _stores(named(environment, *STORES), client("s3", PATIENT), client("dynamodb", PATIENT))
    # Only the functions that need one of the following have its variable: the memory of the functions for clients and
    # for the server, the account's quota of concurrent Lambda executions, and the mask keeper.
    if "CLIENT_MEMORY_MB" in environment:
        sizes = named(environment, "CLIENT_MEMORY_MB", "SERVER_MEMORY_MB")
        stores = replace(stores, memory=FunctionMemory(*map(int, sizes)))
    if "READS_QUOTA" in environment:
        stores = replace(stores, concurrency_quota=partial(concurrency_quota, client("lambda", PROMPT)))
    keeper = environment.get("MASK_KEEPER")
    return replace(stores, keeper=DeployedKeeper(client("lambda", SUMMING), keeper)) if keeper else stores


def runs_and_state_table(environment: Mapping[str, str] = os.environ) -> tuple[S3ObjectStore, DynamoStateTable]:
    """Return RunsBucket and the state table, for a function that has no other store. Raises as `round_stores` does."""
    runs, table = named(environment, "RUNS_BUCKET", "LEDGER_TABLE")
    return S3ObjectStore(client("s3", PATIENT), runs), DynamoStateTable(client("dynamodb", PATIENT), table)


def promotions(environment: Mapping[str, str] = os.environ) -> Promotions:
    """Return the object that promotes versions, by writing a task's pointer to its live version in ModelsBucket."""
    bucket, table = named(environment, "MODELS_BUCKET", "LEDGER_TABLE")
    changes = ChangeStore(TableRows(client("dynamodb", PATIENT), table))
    return Promotions(s3=client("s3", PATIENT), bucket=bucket, changes=changes)


def endpoints(environment: Mapping[str, str] = os.environ) -> SageMakerEndpoints:
    """Return the endpoints at which a promotion tests a version.

    `ENDPOINTS` names the endpoints that serve a single task, and `SHARED_ENDPOINT` the one for the other tasks, if
    there is one.
    """
    runtime = client("sagemaker-runtime", PATIENT)
    return SageMakerEndpoints(runtime, endpoint_names(environment), environment.get("SHARED_ENDPOINT"))


def waiting_tasks() -> StepFunctionsTasks:
    """Return the object that sends callbacks to Step Functions states which wait with a task token."""
    return StepFunctionsTasks(client("stepfunctions", PATIENT))


def describe_executions() -> Describe:
    """Return a function that finds an execution by its ARN."""
    # The state machine's ARN is left empty, because describing an execution needs only the execution's own.
    return StepFunctionsExecutions(client("stepfunctions", PATIENT), "").describe


class AssumedClients:
    """Opens the stores on behalf of one client of a run, so that IAM refuses access to other clients' data.

    It implements `ClientSessions` by assuming the role `CLIENT_ROLE_ARN`, with the client and the run as session tags
    (docs/adr/0017).
    """

    def __init__(self, environment: Mapping[str, str] = os.environ) -> None:
        """Read the settings.

        The boto3 clients are created only on first use, because EvaluateModel also has this object, and not every round
        is evaluated on clients.

        Raises:
            RuntimeError: a variable is missing, so the cold start fails.
        """
        *self._names, self._role = named(environment, *STORES, "CLIENT_ROLE_ARN")

    def open_stores(self, run_id: str, client: str) -> RoundStores:
        """Return the stores with the rights of one client in one run.

        The ids need no escaping: they contain only characters that session tags allow (`edgetrain.ids.ID_PATTERN`).
        """
        sessions, s3, dynamodb = self._shared
        credentials = sessions.keys(f"client-{client}", {"client": client, "run": run_id})
        # `acting` wraps a shared boto3 client so that it signs with these credentials. Without it, that client cannot
        # sign at all.
        return _stores(self._names, acting(s3, credentials), acting(dynamodb, credentials))

    @cached_property
    def _shared(self) -> tuple[RoleSessions, Any, Any]:
        """Return the role's sessions, and the S3 and DynamoDB clients that they share."""
        shared = boto3.Session(botocore_session=shared_session(new_session()))
        return (
            RoleSessions(client("sts", PATIENT), self._role),
            create_client(shared, "s3", PATIENT),
            create_client(shared, "dynamodb", PATIENT),
        )


class NoiseSeeds:
    """Opens RunsBucket with the role `NOISE_ROLE_ARN`, the only one that may read the secret seeds of private runs."""

    def __init__(self, environment: Mapping[str, str] = os.environ) -> None:
        """Read the settings. The session is created on first use, because most runs do not need it.

        Raises:
            RuntimeError: a variable is missing, so the cold start fails.
        """
        self._bucket, self._role = named(environment, "RUNS_BUCKET", "NOISE_ROLE_ARN")

    def __call__(self) -> S3ObjectStore:
        """Return the bucket in a session of the role."""
        sessions, s3 = self._shared
        # `acting` makes the shared boto3 client sign with the role's credentials. The session needs no tags.
        return S3ObjectStore(acting(s3, sessions.keys("noise", {})), self._bucket)

    @cached_property
    def _shared(self) -> tuple[RoleSessions, Any]:
        """Return the role's sessions, and the S3 client that they share."""
        shared = boto3.Session(botocore_session=shared_session(new_session()))
        return RoleSessions(client("sts", PATIENT), self._role), create_client(shared, "s3", PATIENT)


def _stores(names: Sequence[str], s3: Any, dynamodb: Any) -> RoundStores:
    """Return the stores of a round, with these boto3 clients. `names` has the values of the variables `STORES`."""
    data, runs, models, table = names
    return RoundStores(
        data=S3ObjectStore(s3, data),
        runs=S3ObjectStore(s3, runs),
        models=S3ObjectStore(s3, models),
        state_table=DynamoStateTable(dynamodb, table),
        tickets=TicketStore(dynamodb, table),
        measures=MEASURES,
        sites=SiteStore(TableRows(dynamodb, table)),
        devices=DeviceStore(TableRows(dynamodb, table)),
        changes=ChangeStore(TableRows(dynamodb, table)),
        architecture=this_architecture(),
    )


def serve_state[Request: Contract](
    request: type[Request], step: Callable[[Request], Contract | Mapping[str, Any]]
) -> Handler:
    """Wrap a step in a Lambda handler: parse the event as a `request`, call `step`, and return its reply as JSON.

    The handler logs the reply, and publishes the step's metrics even after an error.
    """
    telemetry = Telemetry(MEASURES)
    explain_refusal = make_gate()

    def answer(event: dict[str, Any]) -> dict[str, Any]:
        deadline = time.monotonic() + MIGRATION_WAIT_SECONDS
        while (reason := explain_refusal()) is not None:
            if time.monotonic() > deadline:
                raise TransientError(reason)
            time.sleep(1)
        try:
            reply = step(request.model_validate(event))
        except ClientError as error:
            # A failure of the KMS key gets its own error, with a remedy.
            if is_about_key(error):
                raise KeyUnusable(f"{message_of(error)}: {KEY_REMEDY}") from error
            raise
        reply_json = reply.model_dump(mode="json") if isinstance(reply, Contract) else dict(reply)
        telemetry.logger.info("done", extra={"reply": reply_json})
        return reply_json

    return telemetry.observed(answer)
