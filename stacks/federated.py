"""The stack of federated training. It owns no data and can be deleted at any time.

The construct `Rounds` (`edgetrain/deployment/constructs/rounds.py`) creates all its resources. `application.py` creates
this stack, and passes it to the stacks of the API and of observability, which read its attributes.
"""

from pathlib import Path

from aws_cdk import Stack
from aws_cdk import aws_kms as kms
from constructs import Construct

from edgetrain.aws.function_memory import FunctionMemory
from edgetrain.deployment.constructs.outputs import add_outputs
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
        publisher: kms.IKey | None = None,
        lambdas: Path = LAMBDAS,
    ) -> None:
        """Create the resources.

        Args:
            scope: The application.
            construct_id: The stack's name.
            storage: The buckets and the state table, which belong to the storage stack.
            target: The functions' Python runtime and processor architecture.
            archives: The zip files of the Lambda layers.
            mask_keeper: The ARN of the mask keeper's function, which secure aggregation needs.
            keep_updates_days: The days after which updates without noise are deleted; None keeps them.
            memory: The memory of the functions that hold a whole model.
            publisher: The key with which a migration renews the signatures of versions, if functions may sign.
            lambdas: The folder with the functions' handlers.
        """
        super().__init__(scope, construct_id, description="Edgetrain: federated training")
        # The id `Default` does not become part of logical ids, so the resources are named as if they were the stack's
        # own. A changed logical id would make CloudFormation replace its resource.
        rounds = Rounds(
            self,
            "Default",
            storage=storage,
            target=target,
            archives=archives,
            mask_keeper=mask_keeper,
            keep_updates_days=keep_updates_days,
            memory=memory,
            publisher=publisher,
            lambdas=lambdas,
        )
        self.functions = rounds.functions
        self.state_machine = rounds.state_machine
        self.migration = rounds.migration
        self.mask_keeper = mask_keeper
        self.memory = memory
        # Commands find the state machine through these outputs.
        add_outputs(self, rounds.outputs())
