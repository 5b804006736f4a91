"""Answers CloudFormation for the custom resources `Setup` and `Operator` (docs/adr/0011).

It never reports a failure, because CloudFormation would roll the stack back, or refuse to delete it.
A failure becomes the attribute `Result`.

`Setup` fills a deployment's buckets with the web app and the example tasks. `Operator` invites the first operator to
the user pool. `Attempts` runs their steps: it retries each, interrupts it at the deadline, and returns None or the
reason for its failure. `Clients` is a function that returns a service's boto3 client.
"""

import logging
from collections.abc import Mapping
from typing import Any, Final

from aws_lambda_powertools.utilities.typing import LambdaContext

from edgetrain.aws.setup_parts import RESULT, SETUP_TYPE
from edgetrain.aws.telemetry import Measures
from edgetrain.deployment.handlers.attempts import Attempts, describe_failure
from edgetrain.deployment.handlers.lambda_runtime import Handler, Telemetry
from edgetrain.deployment.handlers.resource_responses import make_response, upload_response
from edgetrain.deployment.handlers.setup_resources import (
    Clients,
    SetupResource,
    create_client,
    invite_operator,
    report_gaps,
)

logger = logging.getLogger(__name__)

#: The steps are interrupted this long before the function's time-out, so that it can still answer.
RESERVE_SECONDS: Final = 20


def serve_setup() -> Handler:
    """Return the Lambda handler."""
    telemetry = Telemetry(Measures(), counts_cold_start=False)

    def handler(event: dict[str, Any], context: LambdaContext) -> dict[str, Any]:
        def answer(request: dict[str, Any]) -> dict[str, Any]:
            attempts = Attempts(context.get_remaining_time_in_millis() / 1000 - RESERVE_SECONDS)
            upload_response(request["ResponseURL"], answer_event(request, create_client, attempts))
            return {}

        return telemetry.observed(answer)(event, context)

    return handler


def answer_event(event: dict[str, Any], clients: Clients, attempts: Attempts) -> dict[str, Any]:
    """Create, update or delete one of the two resources, and return the response."""
    # The stack passes the command line with which a user can add by hand whatever fails here.
    command = event["ResourceProperties"]["remedy"]
    try:
        result = _change_resource(event, clients, attempts, command)
    except Exception as error:
        logger.exception("the resource's properties cannot be used")
        result = report_gaps([f"all that it should have added ({describe_failure(error)})"], command)
    logger.info(result)
    return make_response(event, attributes={RESULT: result})


def _change_resource(event: dict[str, Any], clients: Clients, attempts: Attempts, command: str) -> str:
    """Do what the event asks for, and return a sentence for the stack's output. `command` is the remedy."""
    properties = event["ResourceProperties"]
    is_deleted = event["RequestType"] == "Delete"
    # Any other resource is `Operator`. Deleting it keeps the invited person's account in the user pool.
    if event["ResourceType"] != SETUP_TYPE:
        if is_deleted:
            return "The account stays."
        # Only another address invites somebody, so that an operator who was removed does not return.
        if event["RequestType"] == "Update" and not _is_other_person(event["OldResourceProperties"], properties):
            return f"The address is unchanged, so nobody was invited. If its owner cannot sign in, run `{command}`."
        return invite_operator(properties, clients, attempts, command)
    setup = SetupResource(properties, clients)
    if not is_deleted:
        return setup.fill(attempts, command)
    # CloudFormation deletes only an empty bucket. The files are removed only if the whole stack is being deleted.
    failure = attempts.run(lambda: setup.empty_site(event["StackId"]))
    if failure is not None:
        return f"The web app's bucket was not emptied ({failure}): run `edgetrain web remove`."
    return "Data and models stay."


def _is_other_person(before: Mapping[str, Any], after: Mapping[str, Any]) -> bool:
    """Return whether two sets of `Operator`'s properties name different accounts."""
    return any(before[name] != after[name] for name in ("address", "user_pool"))
