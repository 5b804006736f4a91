"""The stack of a *site*: a data owner that trains on data which stay in its own AWS account.

The same CDK application serves both the operator and the sites. If it is given a site's *policy*, the file with the
owner's rules, it has only this stack. The *target* is "aws", or "host" for the embedded cloud. A policy without an
`account` is for a site on a plain server, and its `api` is the URL of the operator's API.
"""

import json
import os
import sys
from pathlib import Path
from typing import Final

from aws_cdk import Stack
from constructs import Construct, Node

from edgetrain.cdk import Site
from edgetrain.clients.device.identity import is_on_this_machine
from edgetrain.clients.site.policy_file import POLICY_FILE, policy_of, read_policy
from edgetrain.contracts import SitePolicy
from edgetrain.deployment.constructs.least_privilege_function import to_lambda_architecture
from edgetrain.deployment.constructs.targets import TARGET_KEY
from edgetrain.deployment.naming import DEPLOYMENT_TAG
from edgetrain.deployment.targets import Target
from edgetrain.errors import SiteInvalid

#: `-c site=none` selects the operator's application, even in a folder that has a policy.
NO_SITE: Final = "none"
#: The variable that the CDK's command line sets to the account of its credentials.
ACCOUNT_VARIABLE: Final = "CDK_DEFAULT_ACCOUNT"


def read_site_policy(node: Node, target: Target) -> SitePolicy | None:
    """Return the site policy of `-c site=FILE` or `-c site=JSON`, or None if the application is the operator's.

    Without the setting, `site.toml` is used if it exists:
    on AWS, and in the embedded cloud if the credentials are for its account.

    Raises:
        SiteInvalid: the policy is invalid, or for another account than that of the credentials.
    """
    setting = str(node.try_get_context("site") or "")
    account = os.environ.get(ACCOUNT_VARIABLE)
    # The steps: decide whether there is a policy, read it, and then check that it fits the target and the account. A
    # policy that does not fit the target is an error if `-c site` named it, and is ignored if it was only found.
    may_be_site = target.name == "aws" or bool(account)
    if setting == NO_SITE or (not setting and not (may_be_site and Path(POLICY_FILE).exists())):
        return None
    try:
        if setting.startswith("{"):
            policy = policy_of(json.loads(setting), "site")
        else:
            policy = read_policy(Path(setting or POLICY_FILE))
    except json.JSONDecodeError as error:
        raise SiteInvalid(
            f"site is not valid JSON ({error}): expected the policy's file, as in -c site={POLICY_FILE}"
        ) from error
    # A policy for a server or for the embedded cloud cannot be deployed to AWS.
    if target.name == "aws" and (policy.account is None or is_on_this_machine(policy.api or "")):
        place = (
            "a server (`edgetrain site serve`)"
            if policy.account is None
            else "the embedded cloud (`edgetrain site deploy`)"
        )
        if setting:
            raise SiteInvalid(f"the policy is that of a site in {place}: expected one for an AWS account")
        sys.stderr.write(f"edgetrain: {POLICY_FILE} is not used here, because it is for {place}.\n")
        return None
    # In the embedded cloud, a named policy is always taken, and a found one only for its own account.
    if target.name != "aws":
        if setting:
            return policy
        if account != policy.account:
            return None
    # Without credentials, as for a mere `cdk synth`, there is no account to compare.
    if account not in (None, "", policy.account):
        raise SiteInvalid(
            f"the policy is for account {policy.account}, and your credentials for {account}: use those of that account"
        )
    if not setting:
        sys.stderr.write(
            f"edgetrain: {POLICY_FILE} is here, so the application is a site. "
            f"`-c site={NO_SITE}` gives the operator's.\n"
        )
    return policy


class SiteStack(Stack):
    """A stack with only a `Site`."""

    def __init__(
        self,
        scope: Construct,
        construct_id: str,
        *,
        policy: SitePolicy,
        target: Target,
        recovery_days: int | None = None,
    ) -> None:
        super().__init__(
            scope, construct_id, description="Edgetrain: a site, which trains on data that stay in this account"
        )
        self.add_stack_tag(DEPLOYMENT_TAG, construct_id)
        # `Site` is a public construct, which reads its target from the context.
        self.node.set_context(TARGET_KEY, target.name)
        # `as_deployed` is the policy as JSON, without defaults and without the local path of the invitation.
        settings = json.loads(policy.as_deployed())
        self.site = Site(
            self, "Site", policy=settings, architecture=to_lambda_architecture(target), recovery_days=recovery_days
        )
