"""Route POST /feedback: `edgetrain.api.send_feedback`."""

from datetime import UTC, datetime
from functools import partial

from edgetrain.api.catalogue import Catalogue
from edgetrain.api.send_feedback import send_feedback
from edgetrain.lambda_entry.route_entry import feedback, models, serve_route

handler = serve_route(partial(send_feedback, feedback(), Catalogue(models()), partial(datetime.now, UTC)))
