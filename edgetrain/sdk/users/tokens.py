"""Fetch the access tokens with which machine users call the API.

A *machine user* is the account of a script: an app client of the deployment's Cognito user pool, with an id and a
secret. It gets a token by OAuth's client credentials grant, and its *scopes* say which routes it may call. `Users` in
the Python API calls `fetch_token`, which looks the secret up with the operator's `Connection` to the cloud.
"""

import json
import urllib.error
import urllib.request
from base64 import b64encode
from typing import Any, Final
from urllib.parse import urlencode

from edgetrain.common.proxies import urlopen
from edgetrain.errors import SignInFailed, SignInUnavailable
from edgetrain.sdk.cloud.connection import Connection
from edgetrain.sdk.users.accounts import require_machine
from edgetrain.sdk.users.sign_in import Machine, connect_sign_in

#: The path of Cognito's token endpoint below the sign-in URL, and the timeout of a request to it.
ENDPOINT: Final = "/oauth2/token"
SECONDS: Final = 10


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
    request = urllib.request.Request(  # noqa: S310 - the URL is an output of the application's stack
        f"{url}{ENDPOINT}",
        data=urlencode({"grant_type": "client_credentials"}).encode(),
        headers={
            "Authorization": f"Basic {credentials}",
            "Content-Type": "application/x-www-form-urlencoded",
        },
    )
    try:
        with urlopen(request, timeout=SECONDS) as reply:
            answer = _document(reply.read())
    except urllib.error.HTTPError as error:
        reason = _document(error.read()).get("error", f"status {error.code}")
        # A server's error or throttling may pass. Any other status means that the request itself is wrong.
        if error.code >= 500 or error.code == 429:
            raise SignInUnavailable(f"{url}{ENDPOINT} returned {reason}: try again") from error
        raise SignInFailed(f"{url}{ENDPOINT} rejected the request of {machine.name} for a token: {reason}") from error
    except OSError as error:  # URLError, a refused connection, a time-out
        raise SignInUnavailable(f"{url}{ENDPOINT} does not respond: {getattr(error, 'reason', error)}") from error
    token = answer.get("access_token")
    if not isinstance(token, str) or not token:
        raise SignInFailed(f"{url}{ENDPOINT} returned no token for {machine.name}")
    return token


def _document(body: bytes) -> dict[str, Any]:
    """Return the JSON object in a response's body, or an empty one if the body is anything else."""
    try:
        answer = json.loads(body)
    except ValueError:
        return {}
    return answer if isinstance(answer, dict) else {}
