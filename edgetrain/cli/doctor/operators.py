"""The check of `edgetrain doctor` on how a deployment's operators, the users who may change it, sign in."""

from collections.abc import Iterator
from typing import TYPE_CHECKING, Final

from edgetrain.cloud.findings import Finding, ok, warn
from edgetrain.errors import NotDeployed

if TYPE_CHECKING:
    from edgetrain.cloud.connection import Connection

TOPIC: Final = "operators"


def second_factors(connection: "Connection") -> Iterator[Finding]:
    """Warn of operators who sign in with only a password. A deployment without sign-in has no finding."""
    # These are imported only on use, so that the command line starts quickly.
    from edgetrain.operating.users.accounts import operators_without_second_factor
    from edgetrain.operating.users.sign_in import connect_sign_in

    try:
        names = operators_without_second_factor(connect_sign_in(connection))
    except NotDeployed:
        return
    if names:
        yield warn(
            TOPIC,
            f"no second factor: {', '.join(names)}. One password is enough to roll out a model, or to revoke a site",
            "on AWS, deploy with -c second_factor=required; or take the role away with "
            "`edgetrain users operator NAME --stop` (docs/security.md)",
        )
    else:
        yield ok(TOPIC, "none signs in with only a password")
