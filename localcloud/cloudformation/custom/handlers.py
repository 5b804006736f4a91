"""Send the request of a custom resource to the function behind its `ServiceToken`, and wait for the response.

As on AWS, the function is invoked asynchronously, and uploads its response to the request's `ResponseURL`
(`responses.py`). If the token names the CDK's provider framework, whose Node.js code does not run here, a thread takes
the framework's place and invokes the application's function (`framework.py`).
"""

import json
import logging
import threading
import time
from collections.abc import Callable, Sequence
from functools import partial
from typing import Final

from localcloud.cloudformation.custom import framework
from localcloud.cloudformation.custom.messages import Event, NoValidResponse, Response, read_response
from localcloud.cloudformation.custom.responses import Responses
from localcloud.function_services import LAMBDA
from localcloud.functions import FunctionConfiguration, InvocationError, Result
from localcloud.functions.asynchronous import RETRY_SECONDS
from localcloud.iam.acting import acting
from localcloud.iam.authoriser import Authoriser, NotAuthorised
from localcloud.iam.requests import invocation_need
from localcloud.lambda_api import Invoker
from localcloud.runtimes import why_not_here

logger = logging.getLogger(__name__)

#: After a refused invocation, the framework waits this long for an inactive function, and then tries once more.
MAX_INACTIVE_SECONDS: Final = 300
LOOK_SECONDS: Final = 1.0


class Handlers:
    """The functions of custom resources."""

    def __init__(
        self,
        describe: Callable[[str], FunctionConfiguration],
        executor: Invoker,
        authoriser: Authoriser,
        responses: Responses,
        retry_seconds: Sequence[float] = RETRY_SECONDS,
    ) -> None:
        """`describe` returns a function by its ARN. `retry_seconds` are Lambda's pauses before it repeats an event."""
        self._describe = describe
        self._executor = executor
        self._authoriser = authoriser
        self._responses = responses
        self._retry_seconds = retry_seconds

    def ask(self, event: Event, seconds: float) -> Response:
        """Send a request, and return its response.

        Raises:
            ValueError: the request was not sent, because the function is missing, forbidden, or does not run here.
            NoValidResponse: the response did not come within `seconds`, or is invalid.
        """
        with self._responses.expect() as url:
            try:
                entry, handler = self._find_functions(event["ServiceToken"])
                # On AWS, a role that the stack has just created or changed takes a moment to work. This imitates that.
                with self._authoriser.delays.applied_to(handler.role_arn, handler.name):
                    self._send(entry, {**event, "ResponseURL": url})
                    body = self._responses.wait(url, seconds)
            except (InvocationError, NotAuthorised) as error:
                raise ValueError(str(error)) from error
        if body is None:
            raise NoValidResponse(
                "CloudFormation did not receive a response from your Custom Resource. "
                f"Please check your logs for requestId [{event['RequestId']}]."
            )
        return read_response(body, event)

    def _find_functions(self, token: str) -> tuple[FunctionConfiguration, FunctionConfiguration]:
        """Return the function that CloudFormation invokes, and the one with the application's code.

        They may be the same.
        """
        if token.split(":")[2:3] != ["lambda"]:
            raise ValueError(f"the embedded cloud supports only a function's ARN as ServiceToken, not {token}")
        # The identity that deploys the stack must be allowed to invoke the function. None is the cloud itself.
        if (caller := acting()) is not None:
            self._authoriser.require(caller, invocation_need(token))
        entry = handler = self._describe(token)
        if framework.is_framework(entry):
            if framework.IS_COMPLETE in entry.environment:
                raise ValueError("the embedded cloud does not support is_complete_handler of the CDK's Provider")
            handler = self._describe(entry.environment[framework.ON_EVENT])
        if reason := why_not_here(handler.runtime):
            raise ValueError(f"function {handler.name} of this custom resource does not run here: {reason}")
        return entry, handler

    def _send(self, entry: FunctionConfiguration, event: Event) -> None:
        if framework.is_framework(entry):
            threading.Thread(target=self._run_framework, args=(entry, event), name="provider", daemon=True).start()
        else:
            self._executor.invoke(entry.arn, json.dumps(event).encode(), invocation_type="Event", client_context=None)

    def _run_framework(self, entry: FunctionConfiguration, event: Event) -> None:
        """Respond as the framework's function does. If that times out, Lambda repeats its event."""
        url = event["ResponseURL"]
        function = entry.environment[framework.ON_EVENT]
        for pause in (0.0, *self._retry_seconds):
            # This call does the pausing. It returns False as soon as the response is no longer needed.
            if not self._responses.is_awaited_after(url, pause):
                return
            deadline = time.monotonic() + entry.timeout_seconds
            body = framework.respond(event, function, partial(self._invoke_twice, entry, function, url))
            # On AWS, the framework's function would have been killed by now, so a late response is not delivered.
            if time.monotonic() <= deadline:
                self._responses.put(url, body)
                return
            logger.warning("function %s timed out while it waited for %s", entry.name, function)

    def _invoke_twice(self, entry: FunctionConfiguration, function: str, url: str, payload: bytes) -> Result:
        """Invoke the application's function, and once more if Lambda refuses. Raises `HandlerFailed`."""
        try:
            try:
                return self._invoke(entry, function, payload)
            except InvocationError:
                self._wait_until_active(function, url)
                return self._invoke(entry, function, payload)
        except (InvocationError, NotAuthorised) as error:
            raise framework.HandlerFailed(str(error)) from error
        except Exception as error:  # without a response, the stack would wait for its whole time-out
            logger.exception("function %s could not be invoked", function)
            raise framework.HandlerFailed(f"the embedded cloud failed: {error}") from error

    def _invoke(self, entry: FunctionConfiguration, function: str, payload: bytes) -> Result:
        role = self._authoriser.role_of_service(entry.role_arn, LAMBDA, entry.name)
        self._authoriser.require(role, invocation_need(function))
        return self._executor.invoke(function, payload, invocation_type="RequestResponse", client_context=None)

    def _wait_until_active(self, function: str, url: str) -> None:
        """Return once a function is active. Raise its `InvocationError` if that takes too long."""
        deadline = time.monotonic() + MAX_INACTIVE_SECONDS
        while True:
            configuration = self._describe(function)
            try:
                configuration.require_active()
            except InvocationError:
                # `is_awaited_after` also makes the loop pause for `LOOK_SECONDS`.
                if time.monotonic() > deadline or not self._responses.is_awaited_after(url, LOOK_SECONDS):
                    raise
            else:
                return
