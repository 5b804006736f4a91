"""Cognito's user pools. moto stores pools, clients and users; sign-in, tokens and signing keys are implemented here."""

from collections.abc import Mapping
from pathlib import Path

from localcloud.cognito.control import UserPools
from localcloud.cognito.sign_in import PATHS, WELL_KNOWN, SignIn
from localcloud.cognito.state import SignInState
from localcloud.loopback import Loopback
from localcloud.wsgi import Application


def cognito_apis(
    moto: Application, clients: Loopback, mail: Path | None = None
) -> tuple[UserPools, Mapping[str, SignIn]]:
    """Return the handler of the service `cognito-idp`, and the handlers of unsigned requests.

    The latter are keyed by regular expressions of their paths. `mail` is the folder for e-mails. Without one, they are
    dropped.
    """
    state = SignInState()
    sign_in = SignIn(state, clients)
    return UserPools(moto, state, mail), {PATHS: sign_in, WELL_KNOWN: sign_in}


__all__ = ["SignIn", "SignInState", "UserPools", "cognito_apis"]
