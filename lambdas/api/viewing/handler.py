"""Routes that show tasks, runs and versions to everyone who has signed in. They change nothing."""

import time
from datetime import UTC, datetime
from functools import partial

from edgetrain.deployment.handlers.route_entry import serve_routes
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.models.download_model import download_model
from edgetrain.server.api.models.get_labels import get_labels
from edgetrain.server.api.models.get_latest_model import get_latest_model
from edgetrain.server.api.models.list_model_versions import list_model_versions
from edgetrain.server.api.models.list_models import list_models
from edgetrain.server.api.runs.get_run import get_run
from edgetrain.server.api.runs.get_run_details import RunCosts, get_run_details
from edgetrain.server.api.runs.list_runs import list_runs
from edgetrain.server.api.task_state.facts import Abilities
from edgetrain.server.api.task_state.get_state import get_state, log_gap
from edgetrain.server.api.task_state.reading import StateReader
from edgetrain.server.api.task_state.sources import Sources

stores = Stores()
sources = Sources(
    data=stores.data,
    runs=stores.runs,
    models=stores.models,
    state_table=stores.state_table,
    tickets=stores.tickets,
    devices=stores.devices,
    sites=stores.sites,
    executions=stores.executions,
    promotions=stores.promotion_executions,
    first_versions=stores.first_versions,
    abilities=Abilities(can_roll_out=stores.can_roll_out, has_endpoints=stores.has_endpoints),
)
handler = serve_routes(
    GetState=partial(get_state, StateReader(sources, log_gap)),
    ListRuns=partial(list_runs, stores.watched_runs, stores.watched_rounds),
    GetRun=partial(get_run, stores.watched_runs, stores.watched_rounds),
    GetRunDetails=partial(get_run_details, stores, stores.runs, RunCosts(stores), time.time),
    ListModels=partial(
        list_models,
        stores.catalogue,
        stores.first_versions,
        stores.devices,
        can_roll_out=stores.can_roll_out,
        has_endpoints=stores.has_endpoints,
    ),
    ListModelVersions=partial(list_model_versions, stores.catalogue),
    GetLatestModel=partial(get_latest_model, stores.catalogue),
    GetLabels=partial(get_labels, stores.catalogue, stores.first_versions, first_labels=stores.first_labels),
    DownloadModel=partial(download_model, stores.catalogue, stores.models, stores.runs.get, partial(datetime.now, UTC)),
)
