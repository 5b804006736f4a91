"""The stack of federated training. It owns no data and can be deleted at any time."""

from pathlib import Path

from aws_cdk import CfnOutput, Stack
from constructs import Construct

from edgetrain.common.function_memory import FunctionMemory
from edgetrain.deployment.constructs.rounds import DEFAULT_MEMORY, Rounds
from edgetrain.deployment.constructs.storage import Storage
from edgetrain.deployment.packaging.layers import LayerArchives
from edgetrain.deployment.targets import Target
from stacks.project import LAMBDAS


class FederatedStack(Stack):
    """Functions, layers and the state machine `FederatedTraining`."""

    def __init__(
        self,
        scope: Construct,
        construct_id: str,
        *,
        storage: Storage,
        target: Target,
        archives: LayerArchives,
        mask_keeper: str | None = None,
        keep_updates_days: int | None = None,
        memory: FunctionMemory = DEFAULT_MEMORY,
        lambdas: Path = LAMBDAS,
    ) -> None:
        """Create the resources.

        `mask_keeper` is the ARN of the mask keeper's function, which secure aggregation needs.
        """
        super().__init__(scope, construct_id, description="Edgetrain: federated training")
        # The id `Default` does not become part of logical ids.
        rounds = Rounds(
            self,
            "Default",
            storage=storage,
            target=target,
            archives=archives,
            mask_keeper=mask_keeper,
            keep_updates_days=keep_updates_days,
            memory=memory,
            lambdas=lambdas,
        )
        self.functions = rounds.functions
        self.state_machine = rounds.state_machine
        self.mask_keeper = mask_keeper
        self.memory = memory
        for name, value in rounds.outputs().items():
            CfnOutput(self, name, value=value)
