"""The functions of a state machine's states: a specification for each, and the functions that are created from them."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Final

from aws_cdk import Duration
from aws_cdk import aws_lambda as lambda_
from constructs import Construct

from edgetrain.aws.grants import Access
from edgetrain.aws.key_patterns import SERVED
from edgetrain.deployment.constructs.layers import Layers
from edgetrain.deployment.constructs.least_privilege_function import LeastPrivilegeFunction
from edgetrain.deployment.constructs.network import Network
from edgetrain.deployment.constructs.storage import Storage
from edgetrain.deployment.targets import Target
from edgetrain.server.api.routes.base import RECORDS_CHANGES

# The memory of a function whose specification asks for no other size.
SMALL_MB: Final = 512


@dataclass(frozen=True, kw_only=True)
class StateSpec:
    """The needs of one state's function.

    `access` lists the objects and rows that it may read and write. An object that is written once also needs the
    permission to read, because a put that finds the object reads it.
    `runs_models` adds the Lambda layers for inference and images. `counts_privacy` adds the layer for privacy
    accounting instead, and takes precedence if both are set.
    `environment` is added to the variables that name the buckets and the state table.
    With `writes_model_files`, /tmp is as large as the memory, through which the files pass.
    With `reads_quota`, the function may read the account's quota of concurrent executions.
    """

    access: Access
    memory_mb: int = SMALL_MB
    timeout_seconds: int = 60
    runs_models: bool = False
    counts_privacy: bool = False
    writes_model_files: bool = False
    reads_quota: bool = False
    environment: Mapping[str, str] = field(default_factory=dict)


def _add_recording(access: Access) -> Access:
    """Let each step that may replace the live version add that to the record of changes."""
    if SERVED not in access.models.writes:
        return access
    return replace(access, state_table=(*access.state_table, RECORDS_CHANGES))


def create_state_functions(
    scope: Construct,
    states: Mapping[str, StateSpec],
    *,
    target: Target,
    layers: Layers,
    storage: Storage,
    lambdas: Path,
    network: Network | None = None,
) -> dict[str, LeastPrivilegeFunction]:
    """Create a Lambda function for each entry of `states`, and return them by the state's name.

    Args:
        scope: The parent construct.
        states: The specifications by the state's name, from which the handler's folder follows.
        target: The Python runtime and the processor architecture.
        layers: The Lambda layers to choose from. Its `plain` are those that every function needs.
        storage: The buckets and the state table.
        lambdas: The folder that contains the handlers' code.
        network: The VPC in which the functions run, if any.
    """
    # A name grants nothing: the function's role determines which of the stores it may use.
    stores = {
        "DATA_BUCKET": storage.data.bucket_name,
        "RUNS_BUCKET": storage.runs.bucket_name,
        "MODELS_BUCKET": storage.models.bucket_name,
        "LEDGER_TABLE": storage.state_table.table_name,
    }
    # Selecting a layer creates it, so this is done only if a function needs it.
    accounting = layers.select_layers("accounting") if any(spec.counts_privacy for spec in states.values()) else ()

    def choose_layers(spec: StateSpec) -> Sequence[lambda_.ILayerVersion]:
        if spec.counts_privacy:
            return accounting
        # Running models also needs the layer for images: clients augment them, and test images are resized for a live
        # detector that takes another size.
        return layers.select_layers("runtime", "pictures") if spec.runs_models else layers.plain

    return {
        state: LeastPrivilegeFunction(
            scope,
            f"{state}Function",
            kind="state",
            name=state,
            target=target,
            layers=choose_layers(spec),
            access=_add_recording(spec.access),
            storage=storage,
            environment={**stores, **spec.environment},
            memory_mb=spec.memory_mb,
            disk_mb=spec.memory_mb if spec.writes_model_files else None,
            timeout=Duration.seconds(spec.timeout_seconds),
            lambdas=lambdas,
            network=network,
            reads_quota=spec.reads_quota,
            waits_for_migration=True,
        )
        for state, spec in states.items()
    }
