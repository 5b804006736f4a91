"""For secure aggregation, let a run's functions call the mask keeper, and store the sums of masks that it returns.

In secure aggregation, each client adds a random mask to its update, and encrypts the mask's seed for the *mask keeper*:
a separate Lambda function, often in another account, that reveals only the sum of a cohort's masks (docs/adr/0026).

This is a CDK construct. `rounds.py` adds it to the functions of a run's state machine if the deployment has a keeper.
"""

from collections.abc import Mapping
from typing import Final

from aws_cdk import aws_iam as iam
from constructs import Construct

from edgetrain.aws.grants import Access, Objects
from edgetrain.aws.key_patterns import MASKS
from edgetrain.deployment.constructs.access import acknowledge_access, build_statements
from edgetrain.deployment.constructs.layers import Layers
from edgetrain.deployment.constructs.least_privilege_function import LeastPrivilegeFunction
from edgetrain.deployment.constructs.storage import Storage

#: The environment variable that gives the functions the keeper's ARN.
KEEPER_VARIABLE: Final = "MASK_KEEPER"
#: The states whose functions call the keeper. In this order, they ask for its public key, for which clients' seeds it
#: can decrypt, for the sum of the masks of updates, and for the sum of the masks of metrics.
STATES_CALLING_KEEPER: Final = ("StartRun", "SealRound", "CloseRound", "EvaluateModel")


class MaskedRounds(Construct):
    """Adds the grants for secure aggregation to `functions`, and the cryptography layer to those that need it.

    `keeper` is the ARN of the mask keeper's function. `functions` has the run's Lambda functions by the names of their
    states, `layers` the deployment's Lambda layers, and `storage` its buckets.
    """

    def __init__(
        self,
        scope: Construct,
        construct_id: str,
        *,
        keeper: str,
        functions: Mapping[str, LeastPrivilegeFunction],
        layers: Layers,
        storage: Storage,
    ) -> None:
        super().__init__(scope, construct_id)
        callers = [functions[state] for state in STATES_CALLING_KEEPER]
        may_invoke = iam.Policy(
            self,
            "MayAsk",
            roles=[caller.role for caller in callers],
            statements=[iam.PolicyStatement(actions=["lambda:InvokeFunction"], resources=[keeper])],
        )
        for caller in callers:
            caller.function.add_environment(KEEPER_VARIABLE, keeper)
            # The function's role is declared without this policy, so CloudFormation must be told to create it first.
            caller.function.node.add_dependency(may_invoke)
        # Only CloseRound stores the keeper's sum of the masks in RunsBucket, and reads it from there.
        close = functions["CloseRound"]
        # `MASKS` is the pattern of that object's keys. It may be large, so it may also be uploaded in parts.
        masks = Access(runs=Objects(reads=(MASKS,), reads_versions=(MASKS,), writes=(MASKS,), writes_parts=(MASKS,)))
        policy = iam.Policy(self, "Answers", roles=[close.role], statements=build_statements(masks, storage))
        # This gives cdk-nag, the checker of the templates, the reason for the pattern's wildcards.
        acknowledge_access(masks, policy, storage)
        close.function.node.add_dependency(policy)
        # Only clients encrypt seeds, and TrainClient acts as a client. EvaluateModel gets the layer too, so that both
        # functions that run training programs have the same layers. "signatures" has the package `cryptography`.
        for state in ("TrainClient", "EvaluateModel"):
            functions[state].function.add_layers(layers.get_extra_layer("signatures"))
