"""The only role that may read and write the secrets from which private runs derive their noise and their cohorts.

RunsBucket refuses everybody else (`edgetrain.deployment.constructs.storage`), including administrators.
Two functions assume the role, and people who verify a run. CloudTrail records each use.

These secrets are the *seeds*, whose keys match `NOISE_SEEDS`. Anyone with a run's seed could compute its noise and
subtract it. `rounds.py` creates the role for the functions of the states ReservePrivacy and CloseRound.
"""

from collections.abc import Sequence
from typing import Final

from aws_cdk import aws_iam as iam
from constructs import Construct

from edgetrain.aws.grants import Access, Objects
from edgetrain.aws.key_patterns import NOISE_SEEDS
from edgetrain.deployment.constructs.access import acknowledge_access, build_statements
from edgetrain.deployment.constructs.least_privilege_function import LeastPrivilegeFunction
from edgetrain.deployment.constructs.storage import NOISE_ROLE_PATH, Storage

#: The environment variable that gives the functions the role's ARN.
ROLE_VARIABLE: Final = "NOISE_ROLE_ARN"
#: What the role may do: read and write the seeds in RunsBucket.
ACCESS: Final = Access(runs=Objects(reads=(NOISE_SEEDS,), writes=(NOISE_SEEDS,)))


class NoiseRole(Construct):
    """The role that reads and writes the seeds of private runs.

    Each of the `functions` gets the permission to assume it, and its ARN. Other principals need their own grant.
    `storage` has the buckets.
    """

    def __init__(
        self, scope: Construct, construct_id: str, *, functions: Sequence[LeastPrivilegeFunction], storage: Storage
    ) -> None:
        super().__init__(scope, construct_id)
        self.role = iam.Role(
            self,
            "Role",
            # The bucket's policy recognises the role by this path (`deny_seed_access`).
            path=NOISE_ROLE_PATH,
            description="Edgetrain: reads the secrets of private runs",
            # This leaves the decision to the account's IAM policies: a principal still needs a grant to assume it.
            assumed_by=iam.AccountRootPrincipal(),
            inline_policies={"Grants": iam.PolicyDocument(statements=build_statements(ACCESS, storage))},
        )
        # This gives cdk-nag, which checks the templates, the reasons for the wildcards in the grants.
        acknowledge_access(ACCESS, self.role, storage)
        for function in functions:
            policy = iam.Policy(
                self,
                f"{function.name}MayAssume",
                roles=[function.role],
                statements=[iam.PolicyStatement(actions=["sts:AssumeRole"], resources=[self.role.role_arn])],
            )
            function.function.add_environment(ROLE_VARIABLE, self.role.role_arn)
            # CloudFormation then deploys the permission before the function that needs it.
            function.function.node.add_dependency(policy)
