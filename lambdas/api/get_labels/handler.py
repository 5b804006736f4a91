"""Routes GET /labels/{task}, GET /predictions and GET /predictions/{task}, which describe what is served.

They are answered by `edgetrain.server.api.models` and `edgetrain.server.api.predictions`.
"""

from functools import partial

from edgetrain.deployment.handlers.route_entry import serve_routes
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.models.get_labels import get_labels
from edgetrain.server.api.predictions.served_tasks import get_served_task, list_served_tasks
from edgetrain.server.state.version_access import is_open

stores = Stores()
is_open_here = partial(is_open, get_model=stores.models.get, get_run=stores.runs.get)
handler = serve_routes(
    GetLabels=partial(get_labels, stores.catalogue, stores.first_versions, first_labels=stores.first_labels),
    ListServedTasks=partial(list_served_tasks, stores.catalogue, stores.first_versions),
    GetServedTask=partial(get_served_task, stores.catalogue, stores.first_versions, is_open_here),
)
