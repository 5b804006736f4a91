"""The state machine `Promotion`: test a version that an operator has chosen, and make it the live one.

The API starts it with a `VersionPromotion` as the input. A request to the API ends after seconds, and a cold endpoint
may need longer to load and test a version. The execution finishes the work even if the operator closes the web app.

Its only step is `edgetrain/server/central/serve_version.py`. `stacks/edge.py` creates the construct.
"""

from pathlib import Path
from typing import Final

from aws_cdk import Duration, Stack
from aws_cdk import aws_stepfunctions as sfn
from constructs import Construct

from edgetrain import limits
from edgetrain.aws.grants import Access, Objects
from edgetrain.aws.key_patterns import MANIFESTS, ONNX_SPECS, SERVED
from edgetrain.contracts import VersionPromotion
from edgetrain.deployment.constructs.invocation import create_invoke_state
from edgetrain.deployment.constructs.layers import Layers
from edgetrain.deployment.constructs.state_functions import StateSpec, create_state_functions
from edgetrain.deployment.constructs.storage import Storage
from edgetrain.deployment.targets import Target
from stacks.constructs.single_step import create_single_step_machine
from stacks.inference import Inference

#: The name of the machine's only task state, and of its function.
STATE: Final = "ServeVersion"


class PromotionWorkflow(Construct):
    """The state machine with its role and its log group. Its function is created in `scope`, next to the others.

    Args:
        scope: The parent construct.
        construct_id: The id within it.
        storage: The buckets and the state table.
        inference: The endpoints that the function may invoke.
        target: Whether the function is built for AWS or for the embedded cloud.
        layers: The Lambda layers from which the function gets its libraries.
        lambdas: The folder that has the function's folder.
    """

    def __init__(
        self,
        scope: Construct,
        construct_id: str,
        *,
        storage: Storage,
        inference: Inference,
        target: Target,
        layers: Layers,
        lambdas: Path,
    ) -> None:
        super().__init__(scope, construct_id)
        # The function reads versions' manifests and their `onnx.json`. It rewrites `SERVED`, the pointer to a task's
        # live version.
        access = Access(
            models=Objects(reads=(MANIFESTS, ONNX_SPECS, SERVED), writes=(SERVED,)),
            endpoints=inference.arns,
        )
        environment = inference.make_environment(Stack.of(self))
        spec = StateSpec(access=access, timeout_seconds=limits.PROMOTION_SECONDS, environment=environment)
        self.functions = create_state_functions(
            scope, {STATE: spec}, target=target, layers=layers, storage=storage, lambdas=lambdas
        )
        function = self.functions[STATE]
        # Each field of the execution's input is passed to the function under the same name.
        serve = create_invoke_state(
            self, STATE, function, {field: f"$.{field}" for field in VersionPromotion.model_fields}
        )
        self.state_machine = create_single_step_machine(
            self,
            function,
            serve.next(sfn.Succeed(self, "VersionPromoted")),
            comment=(
                "Edgetrain: the API starts this state machine to let an endpoint serve a version. "
                "Do not start it yourself."
            ),
            # This limits the whole execution, including retries. `PROMOTION_SECONDS` limits one invocation.
            timeout=Duration.seconds(3 * limits.PROMOTION_SECONDS),
            storage=storage,
        )
