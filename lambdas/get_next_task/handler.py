"""Route GET /tasks/next: `edgetrain.api.get_next_task`."""

from functools import partial

from edgetrain.api.get_next_task import get_next_task
from edgetrain.lambda_entry.route_entry import rounds, serve_route

handler = serve_route(partial(get_next_task, rounds()))
