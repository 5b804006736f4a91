"""Serve models: `python -m training_jobs.serve`, or `docker run IMAGE serve`.

It reads `training_jobs.serve.settings`, and answers until SIGTERM. A container for one task loads that task's version
first. If it cannot, it ends with exit code 1 and a line that gives the reason.

A request passes through these modules: `server` accepts it, `app` and `reading` parse it, `models` finds the task's
live version, and `pool` runs it on a free `Predictor`.

A container without a task serves the *shared endpoint*, and loads each task's version on demand. A *pool* has the
predictors of one loaded version. The *counts* are histograms of a version's input and answers, by which WatchFleet
notices drift. boto3 is imported only if a bucket or a table is set.
"""

import json
import logging
import sys
import time
from datetime import UTC, datetime
from functools import partial
from typing import Any, Final

from edgetrain import limits
from edgetrain.errors import EdgetrainError, UsageError
from edgetrain.storage.base import ObjectStore
from training_jobs.serve.app import ServingApplication
from training_jobs.serve.counts import CountsWriter
from training_jobs.serve.models import Models, NotLoaded
from training_jobs.serve.pool import load_pool
from training_jobs.serve.server import serve_until_stopped
from training_jobs.serve.settings import Settings, read_settings
from training_jobs.serve.versions import Registry

#: How long a container for one task waits for its version to load. This is in effect no limit, because SageMaker gives
#: up on a container earlier.
START_SECONDS: Final = 3600


def log(event: str, *, level: str = "INFO", **facts: Any) -> None:
    """Write one line of JSON to standard output."""
    now = datetime.now(UTC).isoformat(timespec="milliseconds")
    sys.stdout.write(json.dumps({"time": now, "level": level, "event": event, **facts}) + "\n")
    sys.stdout.flush()


def main(arguments: list[str]) -> int:
    """Serve models. Return exit code 0 after SIGTERM, 2 for a wrong setting, or 1 if there is no model to serve."""
    logging.basicConfig(level=logging.WARNING, stream=sys.stdout, format="%(levelname)s %(name)s: %(message)s")
    try:
        _serve(read_settings(arguments))
    except UsageError as error:
        log("refused", level="ERROR", error=str(error))
        return 2
    except Exception as error:
        name = "" if isinstance(error, EdgetrainError | NotLoaded) else f"{type(error).__name__}: "
        log("failed", level="ERROR", error=f"{name}{error}")
        return 1
    log("stopped")
    return 0


def _serve(settings: Settings) -> None:
    """Serve predictions over HTTP until the server is stopped.

    An endpoint for a single task first loads its live version.
    """
    began = time.monotonic()
    task = settings.task
    registry = Registry(_open_store(settings.models_bucket), task, settings.model_dir)
    # The shared endpoint spends its memory on more tasks, instead of on more interpreters for each.
    load = partial(load_pool, registry, 1 if task is None else settings.workers)
    models = Models(registry, load, most_bytes=settings.loaded_mb * limits.MIB, log=log)
    pool = None if task is None else models.live(task, START_SECONDS)
    version = None if pool is None else pool.version.number
    workers = None if pool is None else pool.size
    del pool  # this function runs until the end, and its reference would keep the version in memory after a promotion

    def log_ready() -> None:
        log("ready", task=task, version=version, workers=workers, load_seconds=round(time.monotonic() - began, 3))

    counts = None if settings.state_table is None else _open_counts(settings.state_table)
    application = ServingApplication(models, task=task, log=log, counts=counts)
    serve_until_stopped(application, host=settings.host, port=settings.port, on_ready=log_ready)
    if counts is not None:
        counts.close()


def _open_counts(table: str) -> CountsWriter:
    """Return the writer of counts into the state table. Its time-outs are short, because a request waits for it."""
    import boto3

    from edgetrain.server.state.fleet.monitoring import MonitoringStore
    from edgetrain.storage.aws_clients import ClientOptions, create_client
    from edgetrain.storage.rows import TableRows

    client = create_client(boto3.Session(), "dynamodb", ClientOptions(connect_timeout=1, read_timeout=2, attempts=2))
    return CountsWriter(MonitoringStore(TableRows(client, table)).receive, log)


def _open_store(bucket: str | None) -> ObjectStore | None:
    """Return the S3 store of the models' bucket, or None if there is no bucket."""
    if bucket is None:
        return None
    import boto3

    from edgetrain.storage.aws_clients import ClientOptions, create_client
    from edgetrain.storage.s3 import S3ObjectStore

    return S3ObjectStore(create_client(boto3.Session(), "s3", ClientOptions(read_timeout=30, attempts=4)), bucket)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
