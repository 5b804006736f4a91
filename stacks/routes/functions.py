"""Create the Lambda functions of the API's routes.

`edgetrain.server.api.routes` declares what each function needs in general terms, such as "may start the state machine"
or "needs the variable RUNS_BUCKET". This module fills in the names and ARNs of one deployment.
"""

import json
from collections.abc import Mapping
from dataclasses import dataclass, replace
from functools import cached_property, partial
from pathlib import Path

from aws_cdk import ArnFormat, Duration, Stack
from aws_cdk import aws_iam as iam
from aws_cdk import aws_kms as kms

from edgetrain import limits
from edgetrain.aws.grants import Access, Objects
from edgetrain.deployment.constructs.layers import Layers
from edgetrain.deployment.constructs.least_privilege_function import LeastPrivilegeFunction
from edgetrain.deployment.constructs.sites.waking import grant_wake_sites
from edgetrain.deployment.constructs.storage import Storage
from edgetrain.deployment.targets import Target
from edgetrain.server.api.http import CHANGES_TABLE
from edgetrain.server.api.routes.base import (
    DATA,
    KEEPS_ANSWERS,
    MACHINE,
    MODELS,
    RECORDS_CHANGES,
    RUNS,
    STATE_TABLE,
    FunctionName,
    Needs,
)
from edgetrain.server.api.routes.functions import FUNCTIONS
from stacks.constructs.central_workflow import CENTRAL_MACHINE
from stacks.constructs.promotion_workflow import PromotionWorkflow
from stacks.federated import FederatedStack
from stacks.inference import Inference
from stacks.references import look_up


@dataclass(frozen=True, kw_only=True)
class RouteFunctions:
    """Creates the routes' functions in `stack`, with the resources that they refer to.

    Attributes:
        stack: The stack that gets the functions.
        target: Whether they are built for AWS or for the embedded cloud.
        layers: The Lambda layers, of which each function gets those that it needs.
        lambdas: The folder with the functions' code.
        storage: The buckets and the state table.
        publisher: The KMS key that signs versions for devices.
        inference: The SageMaker endpoints.
        federated: The stack with the state machine of runs, and with the mask keeper.
        promotion: The state machine that promotes versions.
        urls: Further variables that a function may declare, such as `API_URL`, with their values.
        keeps_images: Whether images that are sent for detection are stored.
        signs_rollouts: Whether the API may sign roll-outs.
        idle_poll_seconds: The pause between an idle device's requests for work. With None, the fleet's size decides.
    """

    stack: Stack
    target: Target
    layers: Layers
    lambdas: Path
    storage: Storage
    publisher: kms.IKey
    inference: Inference
    federated: FederatedStack
    promotion: PromotionWorkflow
    urls: Mapping[str, str]
    keeps_images: bool
    signs_rollouts: bool
    idle_poll_seconds: int | None

    def create(self, name: FunctionName) -> LeastPrivilegeFunction:
        """Create a function with the grants and variables that its routes declare."""
        needs = self._apply_settings(FUNCTIONS[name])
        made = LeastPrivilegeFunction(
            self.stack,
            f"{name}Function",
            kind="routes",
            name=name,
            target=self.target,
            layers=self.layers.select_layers(*needs.extras),
            access=self._build_access(needs),
            grants=self._build_grants(needs),
            storage=self.storage,
            environment={one: value for one in needs.variables if (value := self._variables[one]) is not None},
            memory_mb=needs.memory_mb,
            timeout=Duration.seconds(needs.seconds),
            lambdas=self.lambdas,
            is_traced=not needs.is_polled,
            reads_quota=needs.reads_quota,
            waits_for_migration=True,
        )
        if needs.wakes_sites:
            grant_wake_sites(made, made.role)
        if needs.works_in_background:
            made.allow_self_invocation(made, "InvokesItself")
            # The first attempt deletes the file, so a second one would have nothing to read.
            made.function.configure_async_invoke(
                retry_attempts=0, max_event_age=Duration.seconds(limits.PREDICTION_FILE_EVENT_SECONDS)
            )
        return made

    def _apply_settings(self, needs: Needs) -> Needs:
        """Return a function's needs without the grants that the deployment's settings withhold."""
        if "Sign" in needs.publisher and not self.signs_rollouts:
            # It still records the requests that it refuses.
            return replace(needs, access=Access(state_table=(RECORDS_CHANGES, KEEPS_ANSWERS)), publisher=())
        if "PICTURES_BUCKET" in needs.variables and not self.keeps_images:
            return replace(needs, access=replace(needs.access, data=Objects()))
        return needs

    def _build_access(self, needs: Needs) -> Access:
        """Return the function's own grants, with those on endpoints and on executions."""
        actions = (*(("FederatedTraining", action) for action in needs.executions), *needs.other_executions)
        return replace(
            needs.access,
            endpoints=self.inference.arns if needs.invokes_endpoints else (),
            executions=tuple(
                # These two actions apply to the state machine itself, and all others to its executions.
                (action, self.machines[name][0 if action in ("StartExecution", "ListExecutions") else 1])
                for name, action in actions
            ),
            answers=(self.machines["FederatedTraining"][0],) if needs.answers_rounds else (),
        )

    def _build_grants(self, needs: Needs) -> list[iam.PolicyStatement]:
        """Return the statements that `Access` cannot express: for the publisher's key and the mask keeper."""
        grants = [
            iam.PolicyStatement(actions=[f"kms:{action}"], resources=[self.publisher.key_arn])
            for action in needs.publisher
        ]
        if needs.asks_keeper and (keeper := self.federated.mask_keeper) is not None:
            grants.append(iam.PolicyStatement(actions=["lambda:InvokeFunction"], resources=[keeper]))
        return grants

    @cached_property
    def machines(self) -> dict[str, tuple[str, str]]:
        """Return each state machine's ARN, if this stack knows it, and a pattern for those of its executions."""
        promotion = self.promotion.state_machine
        runs = self.federated.state_machine
        machines = {
            # `look_up` returns the references in the order of its arguments: the ARN, then the name.
            "FederatedTraining": [
                *look_up(self.stack, self.federated, (runs.state_machine_arn, runs.state_machine_name)).values()
            ],
            "Promotion": [promotion.state_machine_arn, promotion.state_machine_name],
            # A reference would make the API depend on the stack of central training, so the ARN stays empty. Routes
            # only describe its executions, and a pattern finds those: the generated name contains the construct's id.
            "CentralTraining": ["", f"*{CENTRAL_MACHINE}*"],
        }
        executions = partial(
            self.stack.format_arn, service="states", resource="execution", arn_format=ArnFormat.COLON_RESOURCE_NAME
        )
        return {machine: (arn, executions(resource_name=f"{name}:*")) for machine, (arn, name) in machines.items()}

    @cached_property
    def _variables(self) -> dict[str, str | None]:
        """Return the variables that `edgetrain.deployment.handlers` reads for routes.

        The value is None for one that this deployment does not set.
        """
        storage = self.storage
        endpoints = self.inference.endpoints
        return {
            DATA: storage.data.bucket_name,
            RUNS: storage.runs.bucket_name,
            MODELS: storage.models.bucket_name,
            STATE_TABLE: storage.state_table.table_name,
            CHANGES_TABLE: storage.state_table.table_name,
            "PICTURES_BUCKET": storage.data.bucket_name if self.keeps_images else None,
            # A default, which the next line replaces if there is a shared endpoint.
            "SHARED_ENDPOINT": None,
            **self.inference.make_environment(self.stack),
            # The version that each endpoint serves before any promotion, or null, and the labels of those first models.
            "FIRST_VERSIONS": json.dumps(
                {task: endpoint.first and endpoint.first.version for task, endpoint in endpoints.items()}
            ),
            "FIRST_LABELS": json.dumps(
                [endpoint.first.model_dump(mode="json") for endpoint in endpoints.values() if endpoint.first]
            ),
            "CLIENT_MEMORY_MB": str(self.federated.memory.client_mb),
            "SERVER_MEMORY_MB": str(self.federated.memory.server_mb),
            MACHINE: self.machines["FederatedTraining"][0],
            "PROMOTION_ARN": self.promotion.state_machine.state_machine_arn,
            "MASK_KEEPER": self.federated.mask_keeper,
            "PUBLISHER_KEY": self.publisher.key_id,
            "API_ROLLOUTS": "yes" if self.signs_rollouts else "no",
            "IDLE_POLL_SECONDS": None if self.idle_poll_seconds is None else str(self.idle_poll_seconds),
            "OPERATOR_ACCOUNT": self.stack.account,
            **self.urls,
        }
