"""Create the services that use the publisher's key: the KMS key that signs versions and roll-outs for devices.

They are not part of `Stores`, because they need `cryptography`, whose layer only some functions have.

The Lambda handlers `roll_out_model` and `fleet` in `lambdas/api/`, and `schedule_entry.py`, call these
functions. `Stores` gives them the function's environment variables, its AWS clients and its stores. Invitations need
the key because an enrolment code contains its fingerprint.
"""

from dataclasses import replace
from datetime import UTC, datetime
from functools import partial
from typing import Final

from edgetrain.deployment.handlers.lambda_runtime import PROMPT, client, named
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.state.fleet.enrolling import Invitations
from edgetrain.server.state.fleet.publisher import Publisher
from edgetrain.server.state.fleet.rollouts import Rollouts
from edgetrain.server.state.mask_keeper import DeployedKeeper

#: The options of the client that invokes the mask keeper. They are those for routes (`PROMPT`) with a longer time-out
#: in seconds, because the keeper may have to start, and to create its key.
KEEPER: Final = replace(PROMPT, read_timeout=20)


def rollouts(stores: Stores) -> Rollouts | None:
    """Return the service for roll-outs, or None if the API may not sign them (`-c api_rollouts=no`)."""
    if not stores.can_roll_out:
        return None
    return Rollouts(stores.devices, stores.models, _publisher(stores), partial(datetime.now, UTC))


def invitations(stores: Stores) -> Invitations:
    """Return the service that invites devices and sites. A missing environment variable fails the cold start."""
    account, api = named(stores.environment, "OPERATOR_ACCOUNT", "API_URL")
    # The variable names the keeper's Lambda function. It is missing if the deployment has no mask keeper.
    function = stores.environment.get("MASK_KEEPER")
    keeper = DeployedKeeper(client("lambda", KEEPER), function) if function else None
    return Invitations(
        devices=stores.devices,
        sites=stores.sites,
        publisher=_publisher(stores),
        keeper=keeper,
        keeper_account=None if keeper is None else keeper.account,
        operator=account,
        api=api,
    )


def _publisher(stores: Stores) -> Publisher:
    key_id = stores.variable("PUBLISHER_KEY")
    return Publisher(stores.client("kms"), key_id)
