"""Modules shared by the function processes of the embedded cloud: it imports this module once, then forks.

Functions start three times as fast this way and share memory. Lambda never imports this module.

`deployment/process.py` gives this module's name to the cloud. Importing it is its whole effect, so the imports that
look unused are needed. A module that is missing here still works: each function's process then imports it.
"""

from typing import Final

import aws_lambda_powertools.event_handler  # noqa: F401
import boto3.dynamodb.transform
import boto3.s3.inject  # noqa: F401 (modules are imported for the forks)

import edgetrain.deployment.handlers.route_entry
import edgetrain.deployment.handlers.state_entry
import edgetrain.deployment.handlers.stores
import edgetrain.server.api.rounds.add_evaluation
import edgetrain.server.api.rounds.add_update
import edgetrain.server.api.rounds.get_next_task
import edgetrain.server.api.routes.functions
import edgetrain.server.api.runs.get_run
import edgetrain.server.api.runs.list_runs
import edgetrain.server.rounds.aggregate_tile
import edgetrain.server.rounds.close_round
import edgetrain.server.rounds.evaluate_model
import edgetrain.server.rounds.invite_devices
import edgetrain.server.rounds.publish_model
import edgetrain.server.rounds.seal_round
import edgetrain.server.rounds.select_clients
import edgetrain.server.rounds.start_run
import edgetrain.server.rounds.train_client  # noqa: F401
from edgetrain.contracts.base import build_contracts
from edgetrain.deployment.handlers.descriptions import new_session

#: Services that nearly all functions use.
USUAL: Final = ("dynamodb", "s3")

build_contracts()  # builds pydantic's validators now; otherwise each fork would build its own on first use

# The clients below are discarded, and send no request. Creating them fills the cache of AWS's service descriptions that
# all sessions from `new_session` share.
_session = new_session()
_session.set_credentials("none", "none")  # otherwise botocore would search for credentials
for _service in USUAL:
    _session.create_client(_service, region_name="us-east-1")  # reads the service's description
