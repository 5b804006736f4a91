"""State PublishModel: `edgetrain.server.rounds.publish_model`."""

from functools import partial

from edgetrain.contracts import PublishModelRequest
from edgetrain.deployment.handlers.state_entry import round_stores, serve_state
from edgetrain.server.rounds.publish_model import publish_model

handler = serve_state(PublishModelRequest, partial(publish_model, round_stores()))
