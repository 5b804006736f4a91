"""A role that a function assumes for one client at a time. The session's tags determine its rights.

One function trains the clients of many owners. If a bug mixes up two of them, S3 and DynamoDB refuse the request
(docs/adr/0017). The role's key patterns contain the policy variables `CLIENT` and `RUN`, which IAM replaces with the
session's tags. `edgetrain.deployment.handlers.state_entry.AssumedClients` opens the sessions.

The function's own role has none of these rights. Neither has a session without the tags, because a policy variable
without a value matches nothing.
"""

from typing import Final

from aws_cdk import aws_iam as iam
from constructs import Construct

from edgetrain.aws.grants import Access
from edgetrain.deployment.constructs.access import acknowledge_access, build_statements
from edgetrain.deployment.constructs.least_privilege_function import LeastPrivilegeFunction
from edgetrain.deployment.constructs.storage import Storage

#: The session tags, as policy variables. Ids have no characters with a special meaning in patterns (edgetrain/keys.py).
CLIENT: Final = "${aws:PrincipalTag/client}"
RUN: Final = "${aws:PrincipalTag/run}"
#: The environment variable that gives the function the role's ARN.
ROLE_VARIABLE: Final = "CLIENT_ROLE_ARN"


class ClientRole(Construct):
    """A role with `access` that only `function` can assume, with exactly the session tags `client` and `run`."""

    def __init__(
        self, scope: Construct, construct_id: str, *, function: LeastPrivilegeFunction, access: Access, storage: Storage
    ) -> None:
        super().__init__(scope, construct_id)
        self.role = iam.Role(
            self,
            "Role",
            description=f"Edgetrain: what {function.name} may do in one client's name",
            assumed_by=iam.ArnPrincipal(function.role.role_arn)
            .with_session_tags()
            .with_conditions(
                {
                    # `?*` matches every value except the empty one.
                    "StringLike": {"aws:RequestTag/client": "?*", "aws:RequestTag/run": "?*"},
                    "ForAllValues:StringEquals": {"aws:TagKeys": ["client", "run"]},
                }
            ),
            inline_policies={"Grants": iam.PolicyDocument(statements=build_statements(access, storage))},
        )
        # This grants nothing. It gives the linter cdk-nag the reasons for the wildcards in these rights.
        acknowledge_access(access, self.role, storage)
        # A separate policy, because the function's role and this one refer to each other.
        policy = iam.Policy(
            self,
            "MayAssume",
            roles=[function.role],
            statements=[
                iam.PolicyStatement(actions=["sts:AssumeRole", "sts:TagSession"], resources=[self.role.role_arn])
            ],
        )
        function.function.add_environment(ROLE_VARIABLE, self.role.role_arn)
        # The function must not run before it may assume the role.
        function.function.node.add_dependency(policy)
