"""A function that deletes old updates without noise (`-c keep_updates_days=N`), and its hourly schedule.

An update can reveal something of its client's examples. Only the updates of runs in which each client adds its own
noise for differential privacy are kept. The function's code is `expire_updates`.

An S3 lifecycle rule cannot do this, because no prefix separates a round's updates from its records. The function also
records each deletion, from which `edgetrain verify` learns why updates are missing.
"""

from pathlib import Path
from typing import Final

from aws_cdk import Duration
from aws_cdk import aws_events as events
from aws_cdk import aws_events_targets as targets
from constructs import Construct

from edgetrain import limits
from edgetrain.aws.grants import Access, Objects, Rows
from edgetrain.aws.key_patterns import DELETIONS, RUN
from edgetrain.contracts import ExpireUpdatesRequest
from edgetrain.deployment.constructs.layers import Layers
from edgetrain.deployment.constructs.least_privilege_function import LeastPrivilegeFunction
from edgetrain.deployment.constructs.network import Network
from edgetrain.deployment.constructs.state_functions import SMALL_MB
from edgetrain.deployment.constructs.storage import Storage
from edgetrain.deployment.targets import Target

SCHEDULE_INTERVAL: Final = Duration.hours(1)
#: What the function's role may do in RunsBucket and in the state table. It lists the runs in the table, and reads a
#: run's record (`RUN`) to learn who adds the noise. `DELETIONS` are the keys of the records of its deletions.
ACCESS: Final = Access(
    runs=Objects(
        reads=(RUN, DELETIONS),
        writes=(DELETIONS,),
        lists_versions=("runs/*/rounds/",),
        # A partial sum is included, too: it is the sum of some of the round's updates.
        deletes_versions=tuple(
            f"runs/*/rounds/*/{name}"
            for name in ("updates/*.safetensors", "tallies/*.json", "partials/*.i64", "partials/*.f64")
        ),
        # This leaves out the right to list keys, by which S3 reports a missing one as 404 instead of 403.
        # The function finds a round's objects by listing their versions.
        tells_missing=False,
    ),
    state_table=(Rows(actions=("Query",), partitions=("RUNS",)),),
)


class UpdateExpiry(Construct):
    """A scheduled function that deletes updates without noise after `days`. It cannot read them.

    `target` has the Python runtime and the processor architecture, `lambdas` is the folder of all handlers, and
    `network` is the VPC in which the function runs, if any.
    """

    def __init__(
        self,
        scope: Construct,
        construct_id: str,
        *,
        days: int,
        storage: Storage,
        target: Target,
        layers: Layers,
        lambdas: Path,
        network: Network | None,
    ) -> None:
        super().__init__(scope, construct_id)
        expiring = LeastPrivilegeFunction(
            self,
            "ExpireUpdatesFunction",
            kind="schedule",
            name="ExpireUpdates",
            target=target,
            # These are the dependencies and Edgetrain's code, which every function needs.
            layers=layers.plain,
            access=ACCESS,
            storage=storage,
            # The ledger table is the state table.
            environment={"RUNS_BUCKET": storage.runs.bucket_name, "LEDGER_TABLE": storage.state_table.table_name},
            memory_mb=2 * SMALL_MB,
            timeout=Duration.seconds(limits.LAMBDA_TIMEOUT_SECONDS),
            lambdas=lambdas,
            network=network,
        )
        event = events.RuleTargetInput.from_object(ExpireUpdatesRequest(days=days).model_dump())
        call = targets.LambdaFunction(expiring.function, event=event)
        events.Rule(self, "Schedule", schedule=events.Schedule.rate(SCHEDULE_INTERVAL), targets=[call])
