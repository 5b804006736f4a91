"""Route POST /predictions: `edgetrain.server.api.predictions.make_predictions`."""

from functools import partial

from edgetrain import limits
from edgetrain.deployment.handlers.route_entry import serve_route
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.deadline import Deadline
from edgetrain.server.api.predictions.make_predictions import make_predictions

deadline = Deadline(limits.DETECTION_SECONDS)
handler = serve_route(partial(deadline.call, partial(make_predictions, Stores().endpoints)))
