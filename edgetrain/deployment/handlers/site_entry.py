"""Adapt the events of a site's three functions to their logic in `edgetrain.clients.site`.

SiteWake starts the site's state machine when the operator calls. SiteCourier exchanges files with the operator.
SiteTrain reads the owner's data. Each `serve_...` imports only what its function needs, because the three have
different layers.

These functions run in the AWS account of the site's owner. Each `handler.py` in `lambdas/site/` calls its `serve_...`
once, in the cold start. The event of the courier and of the worker is a `SiteStep` from the site's state machine, with
the step's name and the owner's policy. The two pass files to each other through the site's bucket. `PATIENT` is the
configuration of boto3's clients for work that takes minutes.
"""

import os
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from aws_lambda_powertools.utilities.typing import LambdaContext

from edgetrain.aws.telemetry import Measures
from edgetrain.contracts import SiteStep
from edgetrain.deployment.handlers.lambda_runtime import PATIENT, Handler, Telemetry, client, named
from edgetrain.errors import ApiUnavailable, TransferUnfinished, TransientError
from edgetrain.storage.s3 import S3ObjectStore

if TYPE_CHECKING:
    from edgetrain.common.cores import Limited
    from edgetrain.models.runtime.programs import Load

#: The last seconds of a function's time, which are reserved for storing its result.
LAST_SECONDS: Final = 30


def serve_wake() -> Handler:
    """Return the handler of SiteWake."""
    from edgetrain.clients.site.wake import Waking
    from edgetrain.storage.executions import StepFunctionsExecutions

    machine, per_day = named(os.environ, "STATE_MACHINE", "WAKES_PER_DAY")
    waking = Waking(_bucket(), StepFunctionsExecutions(client("stepfunctions", PATIENT), machine), int(per_day))
    return _handler(lambda event, _: waking.wake(event))


def serve_courier() -> Handler:
    """Return the handler of SiteCourier."""
    from edgetrain.clients.device.http import UrllibHttp
    from edgetrain.clients.site.courier import Courier

    courier = Courier(_bucket(), UrllibHttp(), say=Telemetry(Measures()).logger.info)

    def step(event: dict[str, Any], seconds: float) -> dict[str, Any]:
        try:
            # A transfer that is not done by then raises `TransferUnfinished`, and the state machine's retry resumes it.
            until = time.time() + seconds - 3 * LAST_SECONDS
            return courier.serve(SiteStep.model_validate(event), until).model_dump(mode="json")
        except TransferUnfinished:  # the state machine knows it by its name
            raise
        except ApiUnavailable as error:
            # Step Functions matches the exact name of an error's class, and retries `TransientError`.
            raise TransientError(str(error)) from error

    return _handler(step)


def serve_worker() -> Handler:
    """Return the handler of SiteTrain."""
    from edgetrain.common.cores import limited_to
    from edgetrain.models.runtime.programs import load_built

    return _handler(worker_step(load_built, limited_to))


def worker_step(load: "Load", limited: "Limited") -> Callable[[dict[str, Any], float], None]:
    """Return the step of SiteTrain, or of the SageMaker job in its place (`training_jobs/site/`).

    The step takes the event and the remaining seconds. `load` turns a program's file into a program: `load_built`
    refuses a task's own trainer, which only the job runs. `limited` is a context manager that limits the cores in use.
    """
    from edgetrain.clients.site.places import in_buckets
    from edgetrain.clients.site.worker import Worker

    store = _bucket()
    worker = Worker(
        store,
        # The worker reads a copy of the owner's files, which this keeps up to date in the temporary folder.
        in_buckets(lambda bucket: S3ObjectStore(store.client, bucket), Path(tempfile.gettempdir(), "data")),
        load=load,
        limited=limited,
    )

    def step(event: dict[str, Any], seconds: float) -> None:
        request = SiteStep.model_validate(event)
        # `read` is an owner's trial, which only opens the data. `work` does a round's work, and `compare` compares
        # models after the last round.
        if request.step == "read":
            worker.read(request.policy, request.attempt or "")
            return
        run_step = worker.compare if request.step == "compare" else worker.work
        run_step(request.policy, request.attempt or "", time.time() + seconds - LAST_SECONDS)

    return step


def _bucket() -> S3ObjectStore:
    """Return the site's own bucket, through which its functions exchange files."""
    (bucket,) = named(os.environ, "SITE_BUCKET")
    return S3ObjectStore(client("s3", PATIENT), bucket)


def _handler(step: Callable[[dict[str, Any], float], dict[str, Any] | None]) -> Handler:
    """Return a handler whose step gets the event and the function's remaining seconds.

    It writes no metrics, which cost money.
    """
    logger = Telemetry(Measures()).logger

    @logger.inject_lambda_context(clear_state=True)
    def handler(event: dict[str, Any], context: LambdaContext) -> dict[str, Any]:
        return step(event, context.get_remaining_time_in_millis() / 1000) or {}

    return handler
