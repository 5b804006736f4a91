"""The web app as a client of the Cognito user pool: a public client with only the authorization code flow.

`stacks/edge.py` creates it, because the client needs the web app's URL. The page sends people to Cognito's sign-in
page, gets a code back at a callback URL, and exchanges that for tokens. A page cannot keep a secret, so it uses PKCE:
it first sends the hash of a random value, the *code challenge*, and only that value can redeem the code.
"""

from collections.abc import Sequence
from typing import Final, cast

from aws_cdk import Duration
from aws_cdk import aws_cognito as cognito
from constructs import Construct

from edgetrain.aws.accounts import ACCESS_TOKEN_MINUTES
from stacks.identity import Identity

#: The API's scopes that the web app requests on behalf of a person. The other scopes are for machine users: people get
#: those rights through their groups.
WEB_SCOPES: Final = ("detect", "contribute")
ACCESS_TOKEN_VALIDITY: Final = Duration.minutes(ACCESS_TOKEN_MINUTES)
#: Maximum time that an open page can be used without signing in again.
REFRESH_TOKEN_VALIDITY: Final = Duration.days(1)


class WebClient(Construct):
    """An app client without a secret, for pages that use PKCE.

    Cognito checks a code challenge if there is one, but it cannot require one. The page always sends one.
    """

    def __init__(
        self,
        scope: Construct,
        construct_id: str,
        *,
        identity: Identity,
        callback_urls: Sequence[str],
        logout_urls: Sequence[str],
    ) -> None:
        """Create the client. The URLs are complete, including the final slash, because they are compared as text."""
        super().__init__(scope, construct_id)
        api_scopes = [
            cognito.OAuthScope.resource_server(identity.resource_server, identity.scopes[name]) for name in WEB_SCOPES
        ]
        self.client = cognito.UserPoolClient(
            self,
            "Client",
            user_pool=identity.pool,
            generate_secret=False,
            o_auth=cognito.OAuthSettings(
                flows=cognito.OAuthFlows(
                    authorization_code_grant=True, implicit_code_grant=False, client_credentials=False
                ),
                # The page asks for the last one only to change a password, and then for no other (ADR 9).
                scopes=[cognito.OAuthScope.OPENID, *api_scopes, cognito.OAuthScope.COGNITO_ADMIN],
                callback_urls=list(callback_urls),
                logout_urls=list(logout_urls),
            ),
            supported_identity_providers=[cognito.UserPoolClientIdentityProvider.COGNITO],
            # Nobody may change the address to which codes for a reset go. An empty list would allow all attributes.
            write_attributes=cognito.ClientAttributes().with_standard_attributes(locale=True),
            prevent_user_existence_errors=True,
            enable_token_revocation=True,
            access_token_validity=ACCESS_TOKEN_VALIDITY,
            id_token_validity=ACCESS_TOKEN_VALIDITY,
            refresh_token_validity=REFRESH_TOKEN_VALIDITY,
        )
        # People sign in on the sign-in page, and never through the pool's API, so the only flow that it must
        # allow is refreshing a token. The CDK omits such a short list, and Cognito's default would then allow more. So
        # the list is set directly on the CloudFormation resource.
        resource = cast(cognito.CfnUserPoolClient, self.client.node.default_child)
        resource.explicit_auth_flows = ["ALLOW_REFRESH_TOKEN_AUTH"]
        self.client_id = self.client.user_pool_client_id
