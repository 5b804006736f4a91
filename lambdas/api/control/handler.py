"""Routes with which administrators plan, start and stop runs, and operators set schedules and promote versions."""

import time
from datetime import UTC, datetime
from functools import partial

from edgetrain import limits
from edgetrain.deployment.handlers.lambda_runtime import endpoint_names
from edgetrain.deployment.handlers.route_entry import serve_routes
from edgetrain.deployment.handlers.state_entry import describe_executions, round_stores
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.deadline import Deadline
from edgetrain.server.api.models.compare_versions import compare_versions
from edgetrain.server.api.models.start_promotion import get_promotion, start_promotion
from edgetrain.server.api.monitoring.set_schedule import pause_schedule, resume_schedule, set_schedule
from edgetrain.server.api.routes.base import MODELS
from edgetrain.server.api.runs.launch_run import launch_run
from edgetrain.server.api.runs.plan_options import get_plan_options
from edgetrain.server.api.runs.plan_run import plan_run
from edgetrain.server.api.runs.stop_run import stop_run
from edgetrain.server.api.runs.write_run_report import write_run_report
from edgetrain.server.api.trainings.list_trainings import Trainings, list_trainings
from edgetrain.server.reports.planning import Platform, estimate
from edgetrain.server.state.central.promotions import Promotions
from edgetrain.server.state.fleet.reachable import lack_of_devices
from edgetrain.server.state.run_checker import RunChecker
from edgetrain.server.state.run_context import StoredContext
from edgetrain.server.state.version_interfaces import find_live_change
from edgetrain.server.validation.run import check_run

stores = Stores()
now = partial(datetime.now, UTC)
# A run is checked with the stores that its steps would use.
rounds = round_stores()
# This function can read records with the encrypted seeds of secure aggregation's masks, so it may not call the mask
# keeper, which could decrypt them. `describe` finds a run's execution, to see whether it still reserves privacy budget.
context = StoredContext(rounds, rounds.memory, describe=describe_executions(), asks_keeper=False)
# The handler does not know in which cloud it is, so it always estimates for AWS. It may read no examples, so it
# measures the speed of training on generated ones.
platform = Platform(
    architecture=rounds.architecture,
    memory=rounds.memory,
    is_local=False,
    reads_examples=False,
    concurrency_quota=rounds.concurrency_quota,
)
checker = RunChecker(rounds, partial(check_run, context), stores.devices.enrolled, context.site)
handler = serve_routes(
    PlanRun=partial(
        plan_run,
        context,
        rounds,
        partial(estimate, rounds, platform),
        # These two report that the fleet is too small for a round, and how the model would differ from the live one.
        partial(lack_of_devices, stores.devices.enrolled, stores.tickets),
        partial(find_live_change, rounds.models),
    ),
    GetPlanOptions=partial(get_plan_options, rounds, stores.sites, fleet=stores.devices.task_devices),
    LaunchRun=partial(launch_run, stores),
    StopRun=partial(stop_run, stores.watched_runs),
    WriteRunReport=partial(
        write_run_report, stores, stores.watched_runs, stores.runs, Deadline(limits.DETECTION_SECONDS), time.time
    ),
    ListTrainings=partial(list_trainings, Trainings(stores.runs, stores.describe_execution)),
    SetSchedule=partial(set_schedule, checker, stores.schedules, now),
    PauseSchedule=partial(pause_schedule, stores.schedules, now),
    ResumeSchedule=partial(resume_schedule, stores.schedules, now),
    CompareVersions=partial(compare_versions, rounds, stores.catalogue, context.site),
    StartPromotion=partial(
        start_promotion,
        stores.catalogue,
        endpoint_names(),
        stores.environment.get("SHARED_ENDPOINT"),
        Promotions(stores.client("s3"), stores.variable(MODELS)).read_previous,
        stores.promotion_executions,
        now,
    ),
    GetPromotion=partial(get_promotion, stores.promotion_executions),
)
