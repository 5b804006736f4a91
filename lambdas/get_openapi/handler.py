"""Route GET /openapi.json: `edgetrain.api.openapi`."""

from functools import partial

from edgetrain.api.openapi import get_openapi
from edgetrain.lambda_entry.route_entry import serve_route, sign_in_url

handler = serve_route(partial(get_openapi, sign_in_url()))
