"""Routes that plan runs, set schedules and compare versions.

POST /plans and GET /plans/options are `edgetrain.server.api.runs.plan_run` and `plan_options`. This handler has two
sets of stores: `STORES` are those that the steps of a run use, and `FLEET` are those of the other routes.
"""

from datetime import UTC, datetime
from functools import partial

from edgetrain.deployment.handlers.route_entry import serve_routes
from edgetrain.deployment.handlers.state_entry import describe_executions, round_stores
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.models.compare_versions import compare_versions
from edgetrain.server.api.monitoring.set_schedule import pause_schedule, resume_schedule, set_schedule
from edgetrain.server.api.runs.plan_options import get_plan_options
from edgetrain.server.api.runs.plan_run import plan_run
from edgetrain.server.reports.planning import Platform, estimate
from edgetrain.server.state.fleet.reachable import lack_of_devices
from edgetrain.server.state.run_checker import RunChecker
from edgetrain.server.state.run_context import StoredContext
from edgetrain.server.state.version_interfaces import find_live_change
from edgetrain.server.validation.run import check_run

STORES = round_stores()
FLEET = Stores()
# A route may read the seeds of masks, so it must not also be able to call the keeper of masks.
CONTEXT = StoredContext(STORES, STORES.memory, describe=describe_executions(), asks_keeper=False)
# Without `reads_examples`, a plan measures on generated examples instead of the test set.
PLATFORM = Platform(
    architecture=STORES.architecture,
    memory=STORES.memory,
    is_local=False,
    reads_examples=False,
    concurrency_quota=STORES.concurrency_quota,
)
CHECKER = RunChecker(STORES, partial(check_run, CONTEXT), FLEET.devices.enrolled, CONTEXT.site)
NOW = partial(datetime.now, UTC)
handler = serve_routes(
    SetSchedule=partial(set_schedule, CHECKER, FLEET.schedules, NOW),
    PauseSchedule=partial(pause_schedule, FLEET.schedules, NOW),
    ResumeSchedule=partial(resume_schedule, FLEET.schedules, NOW),
    CompareVersions=partial(compare_versions, STORES, FLEET.catalogue, CONTEXT.site),
    PlanRun=partial(
        plan_run,
        CONTEXT,
        partial(estimate, STORES, PLATFORM),
        partial(lack_of_devices, FLEET.devices.enrolled, FLEET.tickets),
        partial(find_live_change, STORES.models),
    ),
    GetPlanOptions=partial(get_plan_options, STORES, FLEET.sites, fleet=FLEET.devices.task_devices),
)
