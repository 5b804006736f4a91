"""The operator's only grant in the accounts of sites.

The operator cannot read or start anything else at a site. It only invokes the site's function SiteWake, and the site
then asks the operator's API for its work.
"""

from aws_cdk import Aws
from aws_cdk import aws_iam as iam
from constructs import Construct

from edgetrain.contracts import WAKE_PREFIX
from edgetrain.deployment.constructs.nag import acknowledge_resources


def grant_wake_sites(scope: Construct, role: iam.IRole) -> None:
    """Allow a role to wake any site. Each site admits this account, so a new one needs no deployment here."""
    sites = f"arn:{Aws.PARTITION}:lambda:*:*:function:{WAKE_PREFIX}*"
    policy = iam.Policy(
        scope,
        "Sites",
        roles=[role],
        statements=[iam.PolicyStatement(actions=["lambda:InvokeFunction"], resources=[sites])],
    )
    acknowledge_resources(
        policy,
        [sites.replace(Aws.PARTITION, "<AWS::Partition>")],
        "sites join after the deployment, each from its own account and region",
    )
