"""The routes for administrators and operators, with in-memory services."""

import json
from dataclasses import replace
from functools import partial
from typing import Any

from edgetrain import limits
from edgetrain.contracts import DeviceRow, SiteRow, VersionPromotion
from edgetrain.deployment.handlers.route_entry import Route
from edgetrain.server.api.changes.list_changes import list_changes
from edgetrain.server.api.deadline import Deadline
from edgetrain.server.api.fleet import change_fleet
from edgetrain.server.api.fleet.invite_to_fleet import invite_device, invite_site
from edgetrain.server.api.fleet.list_fleet import list_devices, list_sites
from edgetrain.server.api.fleet.members import Fleet
from edgetrain.server.api.models.catalogue import Catalogue
from edgetrain.server.api.models.compare_versions import compare_versions
from edgetrain.server.api.models.list_models import list_models
from edgetrain.server.api.models.roll_out_model import roll_back_model, roll_out_model
from edgetrain.server.api.models.start_promotion import get_promotion, start_promotion
from edgetrain.server.api.monitoring.get_monitoring import get_monitoring, get_version_monitoring
from edgetrain.server.api.monitoring.set_schedule import pause_schedule, resume_schedule, set_schedule
from edgetrain.server.api.monitoring.set_schedule_stages import set_schedule_stages
from edgetrain.server.api.routes import ROUTES
from edgetrain.server.api.runs.get_run_details import RunCosts, get_run_details
from edgetrain.server.api.runs.plan_options import get_plan_options
from edgetrain.server.api.runs.plan_run import plan_run
from edgetrain.server.api.runs.status import Runs
from edgetrain.server.api.runs.write_run_report import write_run_report
from edgetrain.server.api.task_state.facts import Abilities
from edgetrain.server.api.task_state.get_state import get_state
from edgetrain.server.api.task_state.messages import Gap
from edgetrain.server.api.task_state.reading import StateReader
from edgetrain.server.api.task_state.sources import Sources
from edgetrain.server.api.trainings.list_trainings import Trainings, list_trainings
from edgetrain.server.reports.planning import Platform, estimate
from edgetrain.server.rounds.shared import RoundStores
from edgetrain.server.state.central.promotions import Promotions
from edgetrain.server.state.changes import ChangeStore
from edgetrain.server.state.fleet.enrolling import Invitations
from edgetrain.server.state.fleet.reachable import lack_of_devices
from edgetrain.server.state.fleet.sites import SiteStore
from edgetrain.server.state.fleet.tickets import TicketStore
from edgetrain.server.state.run_checker import RunChecker
from edgetrain.server.state.run_context import StoredContext
from edgetrain.server.state.schedules import ScheduleStore
from edgetrain.server.state.version_interfaces import find_live_change
from edgetrain.server.validation.run import check_run
from edgetrain.storage.rows import TableRows
from tests.helpers.api.gateway import Answer, event_of
from tests.helpers.api.serving import serve_route
from tests.helpers.fakes.api import FakeContext, FakeVersions
from tests.helpers.fakes.contributions import MemoryTasks
from tests.helpers.fakes.devices import API, Deployment
from tests.helpers.fakes.federation import MemoryExecutions
from tests.helpers.fakes.sagemaker import ENDPOINT, Bucket
from tests.helpers.fakes.stores import memory_stores
from tests.helpers.rounds.federation import Federation, put_data, put_program

OPERATOR = {"cognito:groups": "[operators]", "scope": "edgetrain/detect edgetrain/contribute"}
PLATFORM = Platform(
    architecture="x86_64", memory=None, is_local=False, reads_examples=False, concurrency_quota=lambda: 1_000
)
DEADLINE = Deadline(limits.DETECTION_SECONDS)
JOINED = "1970-01-01T00:00:00+00:00"


class Console:
    """A deployment with these `stores`, or new ones with the task `toy`.
    `cloud` has its devices, and `world` plays its runs.
    """

    def __init__(self, stores: RoundStores | None = None) -> None:
        self.cloud = Deployment()
        self.executions = MemoryExecutions()
        self.sites = SiteStore(TableRows(self.cloud.table, "table"))
        self.tickets = TicketStore(self.cloud.table, "table")
        self.stores = stores or replace(
            memory_stores(), runs=FakeVersions(), models=self.cloud.versions, sites=self.sites
        )
        self.world = Federation(self.stores)
        self.catalogue = Catalogue(self.stores.models)
        self.costs = RunCosts(self.stores, self.world.clock)
        self.changes = ChangeStore(TableRows(self.cloud.table, "table"))
        self.promotions = Promotions(Bucket(self.stores.models), "models", sleep=lambda _: None)
        self.promoting = MemoryExecutions()
        self.expected_gaps: set[str] = set()
        self.signs = True
        self.has_endpoints = True
        self.waiting = MemoryTasks()
        if stores is None:
            put_data(self.stores, clients=10)
            put_program(self.stores)

    def sources(self) -> Sources:
        """Return what a task's state is read from."""
        stores = self.stores
        return Sources(
            data=stores.data,
            runs=stores.runs,
            models=stores.models,
            state_table=stores.state_table,
            tickets=self.tickets,
            devices=self.cloud.devices,
            sites=self.sites,
            executions=self.executions,
            promotions=self.promoting,
            first_versions={"objects": 1},
            abilities=Abilities(can_roll_out=self.signs, has_endpoints=self.has_endpoints),
        )

    def report_gap(self, gap: Gap, error: Exception) -> None:
        """Fail on a source that cannot be read, unless a test expects that."""
        if gap.source not in self.expected_gaps:
            raise error

    def named(self) -> dict[str, Route]:
        """Return the routes by their names."""
        cloud = self.cloud
        stores = self.stores
        catalogue = self.catalogue
        endpoints = {"objects": ENDPOINT}
        fleet = Fleet(cloud.devices, self.sites, cloud.versions, lambda: cloud.now)
        rollouts = cloud.rollouts if self.signs else None
        invitations = Invitations(
            devices=cloud.devices, sites=self.sites, publisher=cloud.publisher, keeper=None, operator="1" * 12, api=API
        )
        context = StoredContext(stores, stores.memory, describe=self.executions.describe, asks_keeper=False)
        runs = Runs(stores.state_table, self.executions)
        schedules = ScheduleStore(TableRows(cloud.table, "table"))
        checker = RunChecker(stores, partial(check_run, context), cloud.devices.devices, context.site)
        lack = partial(lack_of_devices, cloud.devices.devices, self.tickets)
        return {
            "GetRunDetails": partial(get_run_details, stores, stores.runs, self.costs, self.world.clock),
            "WriteRunReport": partial(write_run_report, stores, runs, stores.runs, DEADLINE, self.world.clock),
            "ListTrainings": partial(list_trainings, Trainings(stores.runs, self.executions.describe)),
            "PlanRun": partial(
                plan_run,
                context,
                stores,
                partial(estimate, stores, PLATFORM),
                lack,
                partial(find_live_change, stores.models),
            ),
            "GetPlanOptions": partial(
                get_plan_options, stores, self.sites, fleet=cloud.devices.task_devices, clock=lambda: cloud.now
            ),
            "ListModels": partial(
                list_models,
                catalogue,
                {"objects": 1},
                cloud.devices,
                can_roll_out=self.signs,
                has_endpoints=self.has_endpoints,
            ),
            "StartPromotion": partial(
                start_promotion,
                catalogue,
                endpoints,
                "shared",
                self.promotions.read_previous,
                self.executions,
                cloud.clock,
            ),
            "GetPromotion": partial(get_promotion, self.executions),
            "RollOutModel": partial(roll_out_model, rollouts, catalogue),
            "RollBackModel": partial(roll_back_model, rollouts),
            "GetMonitoring": partial(
                get_monitoring, cloud.devices.monitoring, partial(schedules.entries, cloud.clock())
            ),
            "GetState": partial(get_state, StateReader(self.sources(), self.report_gap, lambda: cloud.now)),
            "GetVersionMonitoring": partial(get_version_monitoring, cloud.devices.monitoring, catalogue),
            "SetSchedule": partial(set_schedule, checker, schedules, cloud.clock),
            "SetScheduleStages": partial(set_schedule_stages, schedules, stores.models, can_roll_out=self.signs),
            "PauseSchedule": partial(pause_schedule, schedules, cloud.clock),
            "ResumeSchedule": partial(resume_schedule, schedules, cloud.clock),
            "CompareVersions": partial(compare_versions, stores, catalogue, context.site),
            "ListChanges": partial(list_changes, self.changes),
            "ListDevices": partial(list_devices, fleet),
            "ListSites": partial(list_sites, fleet),
            "InviteDevice": partial(invite_device, invitations, cloud.clock),
            "InviteSite": partial(invite_site, invitations, stores.data, stores.models, cloud.clock),
            "SuspendDevice": partial(change_fleet.suspend_device, fleet),
            "ResumeDevice": partial(change_fleet.resume_device, fleet, self.tickets),
            "RevokeDevice": partial(change_fleet.revoke_device, fleet),
            "RenameDevice": partial(change_fleet.rename_device, fleet),
            "SuspendFleet": partial(change_fleet.suspend_fleet, fleet),
            "ResumeFleet": partial(change_fleet.resume_fleet, fleet, self.tickets),
            "RevokeFleet": partial(change_fleet.revoke_fleet, fleet),
            "SuspendSite": partial(change_fleet.suspend_site, fleet, self.waiting),
            "ResumeSite": partial(change_fleet.resume_site, fleet, self.waiting),
            "RevokeSite": partial(change_fleet.revoke_site, fleet, self.waiting),
        }

    def routes(self) -> dict[str, Route]:
        """Return the routes by their keys."""
        return {ROUTES[name].key: route for name, route in self.named().items()}

    def play(self, event: dict[str, Any]) -> Answer:
        answer = serve_route(self.routes()[event["routeKey"]])(event, FakeContext())
        return Answer(answer["statusCode"], answer["headers"], answer.get("body", ""))

    def ask(self, method: str, path: str, body: object = None, claims: dict[str, str] = OPERATOR) -> Answer:
        sent = b"" if body is None else json.dumps(body).encode()
        return self.play(event_of(method, path, {"content-type": "application/json"}, sent, claims))

    def add_device(self, name: str, device: str, *, is_site: bool = False) -> DeviceRow:
        row = DeviceRow(device=device, name=name, public_key="key", enrolled_at=JOINED, is_site=is_site)
        self.cloud.devices.add_device(row)
        return row

    def add_site(self, name: str) -> SiteRow:
        device = self.add_device(name, f"key-{name}", is_site=True).device
        row = SiteRow(name=name, device=device, account=None, tasks=("toy",), wake=None, joined_at=JOINED)
        return self.sites.change_site(name, lambda _: row)

    def for_golden_events(self) -> "Console":
        """Add what the events of tests/events/routes name."""
        self.world.start(rounds=1)
        self.world.play(1)
        self.cloud.roll_out(1)
        self.cloud.roll_out(2)
        self.add_device("porch", "0" * 32)
        self.add_site("north")
        self.ask("POST", "/schedules/toy", {"every": "1d", "monthly_dollars": 1})
        name = "objects-20260101-000000-0a1b2c3d"
        promotion = VersionPromotion(id=name, task="objects", version=1, endpoint=ENDPOINT, before=None)
        self.executions.start(name, promotion.model_dump_json())
        return self


#: The names of these routes.
NAMES = tuple(Console().named())
