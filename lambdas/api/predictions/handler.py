"""Routes that pass an input to an endpoint, or describe what it takes. This function can read nobody's data."""

from functools import partial

from edgetrain import limits
from edgetrain.aws.telemetry import Measures
from edgetrain.deployment.handlers.route_entry import serve_routes
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.deadline import Deadline
from edgetrain.server.api.images.detect_objects import detect_objects
from edgetrain.server.api.predictions.make_predictions import make_predictions
from edgetrain.server.api.predictions.served_tasks import get_served_task, list_served_tasks
from edgetrain.server.state.version_access import is_open

stores = Stores()
deadline = Deadline(limits.DETECTION_SECONDS)
measures = Measures()
is_open_here = partial(is_open, get_model=stores.models.get, get_run=stores.runs.get)
handler = serve_routes(
    measures,
    MakePredictions=partial(deadline.call, partial(make_predictions, stores.endpoints)),
    DetectObjects=partial(deadline.call, partial(detect_objects, stores.images, stores.endpoints, measures)),
    ListServedTasks=partial(list_served_tasks, stores.catalogue, stores.first_versions),
    GetServedTask=partial(get_served_task, stores.catalogue, stores.first_versions, is_open_here),
)
