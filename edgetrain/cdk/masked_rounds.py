"""The additional needs of a run's functions if clients mask their updates: access to the mask keeper, and memory for its answers."""

from collections.abc import Mapping
from typing import Final

from aws_cdk import aws_iam as iam
from constructs import Construct

from edgetrain.cdk.access import acknowledge_access, statements_of
from edgetrain.cdk.layers import Layers
from edgetrain.cdk.least_privilege_function import LeastPrivilegeFunction
from edgetrain.cdk.storage import Storage
from edgetrain.support.grants import Access, Objects

#: The variable with the keeper's function in the functions' environment.
VARIABLE: Final = "MASK_KEEPER"
#: States that call it: for its public key, for the seeds that it can open, and for the sums of the masks of updates and of metrics.
ASKING: Final = ("StartRun", "SealRound", "CloseRound", "EvaluateModel")
MASKS: Final = "runs/*/rounds/*/masks.bin"


class MaskedRounds(Construct):
    """Grants, and the layer with which clients encrypt. `keeper` is the ARN of its function."""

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
        asking = [functions[state] for state in ASKING]
        may_ask = iam.Policy(
            self,
            "MayAsk",
            roles=[caller.role for caller in asking],
            statements=[iam.PolicyStatement(actions=["lambda:InvokeFunction"], resources=[keeper])],
        )
        for caller in asking:
            caller.function.add_environment(VARIABLE, keeper)
            caller.function.node.add_dependency(may_ask)
        close = functions["CloseRound"]
        answers = Access(runs=Objects(reads=(MASKS,), reads_versions=(MASKS,), writes=(MASKS,), writes_parts=(MASKS,)))
        policy = iam.Policy(self, "Answers", roles=[close.role], statements=statements_of(answers, storage))
        acknowledge_access(answers, policy, storage)
        close.function.node.add_dependency(policy)
        # Only clients encrypt. Both functions that run programs have the same layers.
        for state in ("TrainClient", "EvaluateModel"):
            functions[state].function.add_layers(layers.another("signatures"))
