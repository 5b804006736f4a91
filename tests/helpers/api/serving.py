"""One route as a Lambda handler. Powertools' router keeps its event in a class, so threads could not share it."""

from functools import partial

from edgetrain.aws.telemetry import Measures
from edgetrain.deployment.handlers.lambda_runtime import Handler, Telemetry
from edgetrain.deployment.handlers.route_entry import Route, make_answerer


def serve_route(route: Route) -> Handler:
    telemetry = Telemetry(Measures())
    return telemetry.observed(partial(make_answerer(telemetry.logger), route))
