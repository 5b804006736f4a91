"""The stack that authenticates the API's users: a Cognito user pool, its scopes, and its sign-in page.

It is a separate stack, because accounts have to outlive the API and the other stacks.

People get their permissions from the pool's *groups*, which are their roles. *Machine users* are for scripts, and get
theirs from the *scopes* of the API, which Cognito calls a resource server.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from aws_cdk import Aws, Duration, Fn, RemovalPolicy, Stack
from aws_cdk import aws_cognito as cognito
from constructs import Construct, Node

from edgetrain.aws.accounts import TEMPORARY_PASSWORD_DAYS
from edgetrain.aws.invitation_mail import SUBJECT, TEMPLATE
from edgetrain.contracts.feedback import REVIEWERS
from edgetrain.contracts.run_input import ADMINS
from edgetrain.contracts.scopes import OPERATORS, RESOURCE_SERVER, SCOPES
from edgetrain.deployment.constructs.nag import acknowledge
from edgetrain.deployment.constructs.outputs import add_outputs
from edgetrain.deployment.constructs.physical_names import get_short_stack_id
from edgetrain.errors import UsageError
from stacks.settings import read_matching_setting

#: `-c sign_in_domain=...` replaces the prefix that is derived from account and stack.
DOMAIN_SETTING: Final = "sign_in_domain"
DOMAIN: Final = re.compile(r"[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?")
#: Cognito refuses prefixes that contain these words.
RESERVED: Final = ("aws", "amazon", "cognito")

MFA_REASON: Final = (
    "a second factor (TOTP) is optional, because classrooms and installers of fleets share phones. To require it for "
    "everybody, deploy with -c second_factor=required"
)
THREAT_PROTECTION_REASON: Final = (
    "threat protection needs the feature plan PLUS, which costs money for every active user. Sign-up is disabled, "
    "passwords are long, and Cognito locks out guessing without it"
)
PLAN_REASON: Final = (
    "the feature plan is LITE on purpose: PLUS would only add threat protection, and its other features (branding, "
    "passkeys, customised tokens) are not used here"
)
#: The cdk-nag rules from which the user pool is exempt, each with its reason.
REASONS: Final = {
    "AwsSolutions-COG2": MFA_REASON,
    "AwsSolutions-COG3": THREAT_PROTECTION_REASON,
    "AwsSolutions-COG8": PLAN_REASON,
}


@dataclass(frozen=True, kw_only=True)
class Identity:
    """The user pool and its parts, for stacks that authenticate people.

    `domain` is that of the sign-in page. `scopes` are keyed by their short names, such as `detect`.
    """

    pool: cognito.IUserPool
    domain: cognito.UserPoolDomain
    resource_server: cognito.IUserPoolResourceServer
    scopes: Mapping[str, cognito.ResourceServerScope]


class IdentityStack(Stack):
    """The user pool, its resource server and its domain. Outputs: `UserPoolId`, `SignInUrl`.

    `domain_prefix` is the first label of the sign-in page's host, by default that of `make_default_domain_prefix`. With
    `requires_second_factor`, everybody needs a TOTP code to sign in.
    """

    def __init__(
        self,
        scope: Construct,
        construct_id: str,
        *,
        domain_prefix: str | None = None,
        requires_second_factor: bool = False,
    ) -> None:
        super().__init__(scope, construct_id, description="Edgetrain: people, machine users and their scopes")
        pool = self._create_user_pool(cognito.Mfa.REQUIRED if requires_second_factor else cognito.Mfa.OPTIONAL)
        scopes = {
            name: cognito.ResourceServerScope(scope_name=name, scope_description=about)
            for name, about in SCOPES.items()
        }
        server = pool.add_resource_server("Api", identifier=RESOURCE_SERVER, scopes=list(scopes.values()))
        pool.add_group(
            "Reviewers", group_name=REVIEWERS, description="Review feedback for the training (docs/central.md#feedback)"
        )
        pool.add_group("Admins", group_name=ADMINS, description="Start and stop runs (docs/api.md)")
        pool.add_group(
            "Operators", group_name=OPERATORS, description="Manage runs, models, devices and sites (docs/api.md)"
        )
        domain = pool.add_domain(
            "SignIn",
            cognito_domain=cognito.CognitoDomainOptions(domain_prefix=domain_prefix or make_default_domain_prefix()),
            managed_login_version=cognito.ManagedLoginVersion.CLASSIC_HOSTED_UI,
        )
        self.identity = Identity(pool=pool, domain=domain, resource_server=server, scopes=scopes)
        add_outputs(self, {"UserPoolId": pool.user_pool_id, "SignInUrl": domain.base_url()})

    def _create_user_pool(self, mfa: cognito.Mfa) -> cognito.UserPool:
        """Create the user pool. People cannot sign up: they are invited (`edgetrain users invite`).

        Feature plan LITE includes everything that is used here (the classic sign-in page, custom scopes,
        client credentials, TOTP). ESSENTIALS, AWS's default, costs nearly three times as much for each active user
        beyond the free ones and would add branding, passkeys, and a function that changes access tokens.
        """
        pool = cognito.UserPool(
            self,
            "People",
            self_sign_up_enabled=False,
            sign_in_aliases=cognito.SignInAliases(username=True, email=True),
            sign_in_case_sensitive=False,
            auto_verify=cognito.AutoVerifiedAttrs(email=True),
            # Nobody signs up, so this is only the mail of "Forgot your password?".
            user_verification=cognito.UserVerificationConfig(
                email_subject="Reset your password for Edgetrain",
                email_body="Your code is {####}. If you have not asked for a new password, ignore this mail.",
            ),
            # The web app has no address yet. `OperatorInvitation` adds it before it has a mail sent.
            user_invitation=cognito.UserInvitationConfig(email_subject=SUBJECT, email_body=TEMPLATE),
            account_recovery=cognito.AccountRecovery.EMAIL_ONLY,
            password_policy=cognito.PasswordPolicy(
                min_length=12,
                require_lowercase=True,
                require_uppercase=True,
                require_digits=True,
                require_symbols=True,
                temp_password_validity=Duration.days(TEMPORARY_PASSWORD_DAYS),
            ),
            mfa=mfa,
            mfa_second_factor=cognito.MfaSecondFactor(otp=True, sms=False),
            feature_plan=cognito.FeaturePlan.LITE,
            deletion_protection=True,
            removal_policy=RemovalPolicy.RETAIN,
        )
        acknowledge(pool, REASONS)
        return pool


def make_default_domain_prefix() -> str:
    """Return the first label of the sign-in page's host, which must be unique in the region.

    Account and stack id make it unique. It is the same in every deployment of this stack,
    and changes if the stack is recreated.
    """
    return Fn.join("-", [RESOURCE_SERVER, Aws.ACCOUNT_ID, get_short_stack_id()])


def read_domain_prefix(node: Node) -> str | None:
    """Return the prefix that `-c sign_in_domain=PREFIX` chooses, or None."""
    chosen = node.try_get_context(DOMAIN_SETTING)
    return None if chosen in (None, "") else validate_domain_prefix(str(chosen))


def requires_second_factor(node: Node) -> bool:
    """Return whether `-c second_factor=required` is set."""
    return (
        read_matching_setting(node, "second_factor", re.compile("optional|required"), "optional or required")
        == "required"
    )


def validate_domain_prefix(prefix: str) -> str:
    """Check the prefix of a Cognito sign-in domain, and return it unchanged.

    Raises:
        UsageError: Cognito would refuse it.
    """
    if not DOMAIN.fullmatch(prefix) or any(word in prefix for word in RESERVED):
        raise UsageError(
            f"{DOMAIN_SETTING} is {prefix!r}: expected 1 to 63 lower-case letters, digits and inner hyphens, "
            f"without the words {', '.join(RESERVED)}"
        )
    return prefix
