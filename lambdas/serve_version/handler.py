"""State ServeVersion: `edgetrain.central_steps.serve_version`."""

from functools import partial

from edgetrain.central_steps.serve_version import serve_version
from edgetrain.contracts import VersionPromotion
from edgetrain.lambda_entry.state_entry import endpoints, promotions, serve_state
from edgetrain.lambda_entry.stores import Stores

stores = Stores()
handler = serve_state(VersionPromotion, partial(serve_version, stores.models, promotions(), endpoints()))
