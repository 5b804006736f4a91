"""Create the Lambda functions of the API's routes.

`edgetrain.server.api.routes` declares what each function needs in general terms, such as "may start the state machine"
or "needs the variable RUNS_BUCKET". This module fills in the names and ARNs of one deployment.
"""

import json
from collections.abc import Mapping
from dataclasses import dataclass, replace
from functools import cached_property, partial
from pathlib import Path
from typing import Final

from aws_cdk import ArnFormat, Duration, Stack
from aws_cdk import aws_iam as iam
from aws_cdk import aws_kms as kms

from edgetrain.common.grants import Access, Objects
from edgetrain.common.key_patterns import INCOMING
from edgetrain.deployment.constructs.layers import Layers
from edgetrain.deployment.constructs.least_privilege_function import LeastPrivilegeFunction
from edgetrain.deployment.constructs.sites.waking import grant_wake_sites
from edgetrain.deployment.constructs.storage import Storage
from edgetrain.deployment.targets import Target
from edgetrain.server.api.http import CHANGES_TABLE
from edgetrain.server.api.routes import routes_by_function
from edgetrain.server.api.routes.base import (
    DATA,
    KEEPS_ANSWERS,
    MACHINE,
    MODELS,
    RECORDS_CHANGES,
    RUNS,
    STATE_TABLE,
    Function,
)
from stacks.constructs.central_workflow import CENTRAL_MACHINE
from stacks.constructs.promotion_workflow import PromotionWorkflow
from stacks.federated import FederatedStack
from stacks.inference import Inference
from stacks.references import look_up

#: The order in which the functions are created, so that the template stays comparable with its snapshot in the tests.
#: A new function needs no entry: it comes last.
ORDER: Final = (
    *("DetectObjects", "SendFeedback", "ListFeedback", "GetFeedback", "ReviewFeedback"),
    *("ListRuns", "GetRun", "GetRunDetails", "LaunchRun", "StopRun"),
    *("PlanRun", "GetLabels", "GetLatestModel", "ListModelVersions", "DownloadModel"),
    *("ListModels", "StartPromotion", "RollOutModel", "GetOpenapi", "ListTasks"),
    *("GetNextTask", "AddHeartbeat", "AddUpdate", "GetSiteWork", "AddSiteAnswer"),
    *("RemoveSite", "EnrolDevice", "GetDeviceModel", "AddDeviceReport", "AddDeviceFeedback"),
    *("ListFleet", "ChangeFleet", "InviteToFleet"),
)
_ROUTES: Final = routes_by_function()
#: The routes of each function, by their names.
# A dict keeps a repeated key at its first position, so the names in `ORDER` come first, and then the others.
FUNCTIONS: Final = {name: _ROUTES[name] for name in (*ORDER, *_ROUTES)}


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
        answer_file: The ARN of the function that answers files for predictions.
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
    answer_file: str
    urls: Mapping[str, str]
    keeps_images: bool
    signs_rollouts: bool
    idle_poll_seconds: int | None

    def create(self, name: str) -> LeastPrivilegeFunction:
        """Create the function `name`, a key of `FUNCTIONS`, with the grants and variables that its routes declare."""
        # All routes of a function share one declaration of it, so the first route's is taken.
        spec = next(iter(FUNCTIONS[name].values())).function
        # With `-c api_rollouts=no`, the function that would sign roll-outs exists, but loses its grants.
        if "Sign" in spec.publisher and not self.signs_rollouts:
            spec = replace(spec, access=Access(), publisher=())
        # Calls of routes that change something go into the record of changes, which needs a grant and a variable.
        if any(route.is_recorded for route in FUNCTIONS[name].values()):
            access = replace(spec.access, state_table=(*spec.access.state_table, RECORDS_CHANGES))
            spec = replace(spec, access=access, variables=(*spec.variables, CHANGES_TABLE))
        if any(route.is_action for route in FUNCTIONS[name].values()):
            spec = replace(spec, access=replace(spec.access, state_table=(*spec.access.state_table, KEEPS_ANSWERS)))
        # The function gets only the variables that it declares, and none whose value is None. `MACHINE` is the ARN of
        # `spec.machine`, which is FederatedTraining unless the declaration names another.
        values = {**self._variables, MACHINE: self.machines[spec.machine][0]}
        function = LeastPrivilegeFunction(
            self.stack,
            f"{name}Function",
            kind="route",
            name=name,
            target=self.target,
            layers=self.layers.select_layers(*spec.extras),
            access=self._build_access(spec),
            grants=self._build_grants(spec),
            storage=self.storage,
            environment={variable: value for variable in spec.variables if (value := values[variable]) is not None},
            memory_mb=spec.memory_mb,
            timeout=Duration.seconds(spec.seconds),
            lambdas=self.lambdas,
            is_traced=spec.is_traced,
            reads_quota=spec.reads_quota,
            waits_for_migration=True,
        )
        if spec.wakes_sites:
            grant_wake_sites(function, function.role)
        return function

    def _build_access(self, spec: Function) -> Access:
        """Return the function's own grants, with those on endpoints and on executions."""
        # A function that invokes endpoints gets no grant on executions. In DataBucket it may at most write the images
        # that callers send, and cannot read them again.
        if spec.endpoints == "invokes":
            stores = self.keeps_images and "PICTURES_BUCKET" in spec.variables
            return replace(
                spec.access, data=Objects(writes=(INCOMING,) if stores else ()), endpoints=self.inference.arns
            )
        machine = self.machines[spec.machine][0]
        actions = (*((spec.machine, action) for action in spec.executions), *spec.other_executions)
        return replace(
            spec.access,
            executions=tuple(
                # These two actions apply to the state machine itself, and all others to its executions.
                (action, self.machines[name][0 if action in ("StartExecution", "ListExecutions") else 1])
                for name, action in actions
            ),
            # The permission to answer task tokens of this state machine.
            answers=(machine,) if spec.answers_rounds else (),
        )

    def _build_grants(self, spec: Function) -> list[iam.PolicyStatement]:
        """Return the statements that `Access` cannot express: for the publisher's key and other functions."""
        grants = [
            iam.PolicyStatement(actions=[f"kms:{action}"], resources=[self.publisher.key_arn])
            for action in spec.publisher
        ]
        if spec.asks_keeper and (keeper := self.federated.mask_keeper) is not None:
            grants.append(iam.PolicyStatement(actions=["lambda:InvokeFunction"], resources=[keeper]))
        if spec.starts_answering:
            grants.append(iam.PolicyStatement(actions=["lambda:InvokeFunction"], resources=[self.answer_file]))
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
            "PROMOTION_ARN": self.promotion.state_machine.state_machine_arn,
            "ANSWER_FILE": self.answer_file,
            "MASK_KEEPER": self.federated.mask_keeper,
            "PUBLISHER_KEY": self.publisher.key_id,
            "API_ROLLOUTS": "yes" if self.signs_rollouts else "no",
            "IDLE_POLL_SECONDS": None if self.idle_poll_seconds is None else str(self.idle_poll_seconds),
            "OPERATOR_ACCOUNT": self.stack.account,
            **self.urls,
        }
