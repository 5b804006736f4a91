"""State CheckEndpoint: `edgetrain.central.promote_model`."""

from functools import partial

from edgetrain.central.promote_model import check_endpoint
from edgetrain.contracts import Promotion
from edgetrain.lambda_entry.state_entry import round_stores, serve_state
from edgetrain.lambda_entry.training_entry import promotions

handler = serve_state(Promotion, partial(check_endpoint, round_stores(), promotions()))
