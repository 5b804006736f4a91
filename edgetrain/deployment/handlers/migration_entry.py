"""Answers CloudFormation for the custom resource `Migration`, which brings the stored data to today's format.

A failure rolls the stack back. If the steps outlast an invocation, the function calls itself with the same event, and
the last invocation sends the response. If an invocation dies, Lambda repeats it, and it continues where it was.
"""

import json
import logging
import os
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any, Final

from aws_lambda_powertools.utilities.typing import LambdaContext

from edgetrain import __version__
from edgetrain.aws import row_keys
from edgetrain.aws.telemetry import Measures
from edgetrain.contracts.migration import MigrationRow
from edgetrain.deployment.handlers.attempts import Attempts
from edgetrain.deployment.handlers.lambda_runtime import PATIENT, Handler, Telemetry, client, named
from edgetrain.deployment.handlers.resource_responses import make_response, upload_response
from edgetrain.errors import DataInvalid
from edgetrain.migrations.deployment import running
from edgetrain.migrations.deployment.catalogue import FORMAT, STEPS
from edgetrain.migrations.deployment.stores import Stores
from edgetrain.server.state.fleet.publisher import Publisher
from edgetrain.storage.rows import TableRows
from edgetrain.storage.s3 import S3ObjectStore

logger = logging.getLogger(__name__)

#: The steps are interrupted this long before the function's time-out, so that it can still call itself or answer.
RESERVE_SECONDS: Final = 60
#: The field of an event that the function has sent itself.
CONTINUED: Final = "IsContinued"
#: If these partitions are empty, the deployment is new, and no function can still be writing.
IN_USE: Final = (row_keys.DYNAMO_RUNS, row_keys.DYNAMO_DEVICES, row_keys.DYNAMO_ENROLMENTS, row_keys.DYNAMO_SCHEDULES)


@dataclass(frozen=True)
class MigrationResource:
    """The resource's work. `call_again` gets the event for the next invocation, and `respond` a URL and its body."""

    stores: Stores
    call_again: Callable[[dict[str, Any]], object]
    respond: Callable[[str, dict[str, Any]], None]
    sleep: Callable[[float], None] = time.sleep

    def answer(self, event: dict[str, Any], attempts: Attempts) -> None:
        """Do what the event asks for, and then respond or hand over."""
        failure = attempts.run(lambda: self._change(event))
        if attempts.is_out_of_time and event["RequestType"] != "Delete":
            failure = Attempts(RESERVE_SECONDS / 2).run(lambda: self.call_again(event | {CONTINUED: True}))
            if failure is None:
                return
        # A stack can be deleted even if its table is gone. The next creation repeats all steps in any case.
        is_done = failure is None or event["RequestType"] == "Delete"
        reason = None if is_done else f"The stored data cannot be migrated: {failure}"
        self.respond(event["ResponseURL"], make_response(event, failure=reason))

    def _change(self, event: dict[str, Any]) -> None:
        rows = self.stores.rows
        given = event["ResourceProperties"]
        part = given["part"]
        wanted = int(given["format"])
        if event["RequestType"] == "Delete":
            running.retire(rows, part)
            return
        if wanted > FORMAT:
            raise DataInvalid(f"the stack with the rounds has Edgetrain {__version__}: deploy all stacks together")
        if wanted < int(event.get("OldResourceProperties", given)["format"]) and running.roll_back(rows, part, wanted):
            return
        steps = [step for step in STEPS if step.number <= wanted]
        if CONTINUED not in event:
            # Until the resource was created, the stack's functions may have written any format.
            running.begin(rows, part, steps, event["RequestId"], is_afresh=event["RequestType"] == "Create")
            if any(next(rows.items(partition, page_rows=1), None) for partition in IN_USE):
                self.sleep(float(given["settle_seconds"]))
        if not running.advance(self.stores, part, steps, event["RequestId"]):
            raise DataInvalid("another deployment has taken the migration over")
        logger.info("migrated: %s", rows.get(row_keys.DYNAMO_MIGRATION, part, MigrationRow))


def serve_migration(environment: Mapping[str, str] = os.environ) -> Handler:
    """Return the Lambda handler."""
    telemetry = Telemetry(Measures(), counts_cold_start=False)
    *buckets, table = named(environment, "DATA_BUCKET", "RUNS_BUCKET", "MODELS_BUCKET", "LEDGER_TABLE")
    s3 = client("s3", PATIENT)
    data, runs, models = (S3ObjectStore(s3, bucket) for bucket in buckets)
    key = environment.get("PUBLISHER_KEY")
    publisher = Publisher(client("kms", PATIENT), key) if key else None
    stores = Stores(TableRows(client("dynamodb", PATIENT), table), data, runs, models, publisher, logger.warning)

    def handler(event: dict[str, Any], context: LambdaContext) -> dict[str, Any]:
        def call_again(following: dict[str, Any]) -> None:
            function = context.invoked_function_arn
            client("lambda", PATIENT).invoke(
                FunctionName=function, InvocationType="Event", Payload=json.dumps(following)
            )

        def answer(request: dict[str, Any]) -> dict[str, Any]:
            attempts = Attempts(context.get_remaining_time_in_millis() / 1000 - RESERVE_SECONDS)
            MigrationResource(stores, call_again, upload_response).answer(request, attempts)
            return {}

        return telemetry.observed(answer)(event, context)

    return handler
