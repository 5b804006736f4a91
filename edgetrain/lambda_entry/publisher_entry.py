"""Create the services that use the publisher's key. They need the layer with `cryptography`."""

import os
from collections.abc import Mapping
from datetime import UTC, datetime
from functools import partial
from typing import Final

from botocore.config import Config

from edgetrain.lambda_entry.console_entry import can_roll_out
from edgetrain.lambda_entry.lambda_runtime import PROMPT, client, named
from edgetrain.lambda_entry.route_entry import devices, models, sites
from edgetrain.stores.enrolling import Invitations
from edgetrain.stores.mask_keeper import DeployedKeeper
from edgetrain.stores.publisher import Publisher
from edgetrain.stores.rollouts import Rollouts

#: The mask keeper may have to start, and to create its key.
KEEPER: Final = PROMPT.merge(Config(read_timeout=20))


def rollouts(environment: Mapping[str, str] = os.environ) -> Rollouts | None:
    """Return the roll-outs, or None if the API may not sign them; if a name is missing, the cold start fails."""
    if not can_roll_out(environment):
        return None
    return Rollouts(devices(environment), models(environment), _publisher(environment), partial(datetime.now, UTC))


def invitations(environment: Mapping[str, str] = os.environ) -> Invitations:
    """Return the maker of codes and invitations; if a name is missing, the cold start fails."""
    account, api = named(environment, "OPERATOR_ACCOUNT", "API_URL")
    keeper = environment.get("MASK_KEEPER")
    return Invitations(
        devices=devices(environment),
        sites=sites(environment),
        publisher=_publisher(environment),
        keeper=DeployedKeeper(client("lambda", KEEPER), keeper) if keeper else None,
        operator=account,
        api=api,
    )


def _publisher(environment: Mapping[str, str]) -> Publisher:
    (key_id,) = named(environment, "PUBLISHER_KEY")
    return Publisher(client("kms", PROMPT), key_id)
