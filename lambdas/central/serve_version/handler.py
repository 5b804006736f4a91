"""State ServeVersion: `edgetrain.server.central.serve_version`."""

from functools import partial

from edgetrain.contracts import VersionPromotion
from edgetrain.deployment.handlers.state_entry import endpoints, promotions, serve_state
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.central.serve_version import serve_version

stores = Stores()
handler = serve_state(VersionPromotion, partial(serve_version, stores.models, promotions(), endpoints()))
