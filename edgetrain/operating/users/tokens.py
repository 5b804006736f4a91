"""Fetch the access tokens with which machine users call the API.

A *machine user* is the account of a script: an app client of the deployment's Cognito user pool, with an id and a
secret. It gets a token by OAuth's client credentials grant, and its *scopes* say which routes it may call. `Users` in
the Python API calls `fetch_token`, which looks the secret up with the operator's `Connection` to the cloud.
"""

from base64 import b64encode
from typing import Final

from edgetrain.cloud.connection import Connection
from edgetrain.common.http import Connections
from edgetrain.errors import ApiUnavailable, SignInFailed, SignInUnavailable
from edgetrain.operating.users.accounts import require_machine
from edgetrain.operating.users.sign_in import Machine, connect_sign_in

#: The path of Cognito's token endpoint below the sign-in URL.
ENDPOINT: Final = "/oauth2/token"


def fetch_token(connection: Connection, name: str) -> str:
    """Fetch a new access token for a machine user, with all its scopes. It is valid for one hour.

    Raises:
        CloudNotRunning: the cloud's endpoint does not respond.
        NotDeployed: the API is not deployed.
        UserNotFound: there is no user of this name.
        UsageError: the name belongs to a person.
        SignInFailed: the sign-in endpoint rejected the request.
        SignInUnavailable: the sign-in endpoint does not respond.
    """
    sign_in = connect_sign_in(connection)
    return ask_for_token(sign_in.url, require_machine(sign_in, name))


def ask_for_token(url: str, machine: Machine) -> str:
    """Fetch a new access token for a machine user from a sign-in URL.

    Raises:
        SignInFailed: the endpoint rejected the request.
        SignInUnavailable: the endpoint does not respond.
    """
    credentials = b64encode(f"{machine.client_id}:{machine.secret}".encode()).decode()
    headers = {"Authorization": f"Basic {credentials}", "Content-Type": "application/x-www-form-urlencoded"}
    try:
        reply = Connections(remedy="try again").request(
            "POST", f"{url}{ENDPOINT}", headers, b"grant_type=client_credentials"
        )
    except ApiUnavailable as error:
        raise SignInUnavailable(f"{machine.name} gets no token, because {error}") from error
    answer = reply.read_object()
    reason = answer.get("error", f"status {reply.status}")
    # A server's error or throttling may pass. Any other status means that the request itself is wrong.
    if reply.status >= 500 or reply.status == 429:
        raise SignInUnavailable(f"{url}{ENDPOINT} returned {reason}: try again")
    if reply.status != 200:
        raise SignInFailed(f"{url}{ENDPOINT} rejected the request of {machine.name} for a token: {reason}")
    token = answer.get("access_token")
    if not isinstance(token, str) or not token:
        raise SignInFailed(f"{url}{ENDPOINT} returned no token for {machine.name}")
    return token
