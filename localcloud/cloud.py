"""The embedded cloud of one account: create all services, and connect them to each other.

Every request arrives at `Front`, which authorises it and passes it to the service that is registered for it. Most
services wrap moto: they answer what moto lacks or gets wrong, and pass on the rest. Services call each other through
`Loopback`, whose boto3 clients reach `Front` without a socket.

`server.py` creates the cloud, calls `restore_data`, begins to serve, and then calls `restore_stacks`. The stacks come
last, because restoring them may run functions, which call the cloud over HTTP.
"""

import json
import os
import shutil
import sqlite3
import threading
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Final

from localcloud.accounts.forwarding import BUCKETS, Forwarder, OwnBuckets
from localcloud.accounts.regions import Regions
from localcloud.cloudformation import CloudFormationApi, Incarnations, StackKeeper
from localcloud.cloudformation.callers import SERVICE as CLOUDFORMATION
from localcloud.cloudformation.custom.handlers import Handlers
from localcloud.cloudformation.custom.responses import PATHS as RESPONSES
from localcloud.cloudformation.custom.responses import Responses
from localcloud.cloudformation.providers.cloudfront import cloudfront_providers
from localcloud.cloudfront import CloudFrontApi, Distributions, WebApplication
from localcloud.cognito import cognito_apis
from localcloud.cognito.keys import public_keys
from localcloud.cognito.mail import MAIL
from localcloud.cognito.pools import count_people
from localcloud.data_kinds import data_kinds
from localcloud.durable import Restored, Store
from localcloud.durable.bodies import OBJECTS, RESTORE_ALL
from localcloud.durable.starts import record_start
from localcloud.durable.store import EXECUTIONS
from localcloud.dynamodb import DynamoDbApi
from localcloud.ecr import EcrApi, Images
from localcloud.errors import StoreUnreadable
from localcloud.event_sources import EventSourceProvider, EventSources
from localcloud.events import Deliveries, Events, EventsApi, ScheduleKeeper
from localcloud.front import Api, Front
from localcloud.function_services import CloudServices
from localcloud.functions import Concurrency, Executor
from localcloud.functions.logs import LogWriter
from localcloud.http_api import PUBLIC, AccessLog, HttpApiControl, HttpApis
from localcloud.http_api.permissions import PRINCIPAL as API_GATEWAY
from localcloud.iam.authoriser import Observed
from localcloud.iam.composed import Iam
from localcloud.iam.iam_api import IamApi
from localcloud.iam.requests import invocation_need
from localcloud.iam.sts_api import StsApi
from localcloud.kms import KmsApi
from localcloud.lambda_api import LambdaApi, reserved_concurrency
from localcloud.loopback import Loopback
from localcloud.moto_app import MotoApplication
from localcloud.moto_keeping import MotoKeeper
from localcloud.place import REGION
from localcloud.public_hosts import PublicHosts
from localcloud.s3 import S3Api
from localcloud.s3.lifecycle import Lifecycle
from localcloud.sagemaker import (
    Endpoints,
    RoleStorage,
    SageMakerApi,
    Surroundings,
    TrainingApi,
    TrainingJobs,
)
from localcloud.sagemaker.storage import SAGEMAKER
from localcloud.settings import DEFAULTS, Settings
from localcloud.states_api import CloudIntegrations, StatesApi, find_state_machine
from localcloud.stepfunctions import Engine, JournalUnreadable, StepFunctionsApi
from localcloud.stepfunctions.replies import status_change
from localcloud.stepfunctions.tables import ExecutionRow

#: Folder for temporary files of one process. The next start empties it.
SCRATCH: Final = "scratch"
#: Folder for unpacked function packages, in the user's cache. All clouds share it.
FUNCTIONS: Final = "functions"
#: Folder for build contexts of container images, by tag. A restored stack needs the images that it was deployed with.
IMAGES: Final = "images"
# The file that counts how often a stack of each name was deleted (`cloudformation/names.py`).
INCARNATIONS: Final = "incarnations.json"
STATUS_CHANGE: Final = "Step Functions Execution Status Change"
#: Services that a deployment uses, in order of use: name in boto3 -> name in signatures.
DEPLOYS: Final = {
    "s3": "s3",
    "dynamodb": "dynamodb",
    "logs": "logs",
    "iam": "iam",
    "lambda": "lambda",
    "apigatewayv2": "apigateway",
    "cloudwatch": "monitoring",
    "stepfunctions": "states",
    "sts": "sts",
    "cognito-idp": "cognito-idp",
    "ecr": "ecr",
    "sagemaker": "sagemaker",
}


class EmbeddedCloud:
    """An account on one data directory. A process can have one only, because moto's back ends are global."""

    def __init__(
        self,
        data_dir: Path,
        endpoint: str,
        web: str,
        settings: Settings = DEFAULTS,
        observe: Callable[[Observed], None] | None = None,
        record: Callable[[dict[str, object]], None] | None = None,
    ) -> None:
        """Create the cloud's services. Call `restore_data` before serving requests, and `restore_stacks` afterwards.

        Args:
            data_dir: The folder in which the cloud keeps its state.
            endpoint: The URL at which the WSGI application `self.application` answers, and functions call it.
            web: The URL at which the WSGI application `self.web` answers for CloudFront's distributions.
            settings: The quota of concurrent executions, the modules to preload, and the folders of assemblies.
            observe: Receives every decision of IAM.
            record: Receives every request to DynamoDB, with its answer.

        Raises:
            StoreUnreadable: the data directory cannot be read.
        """
        # The parts are created in the order of their dependencies: the store; IAM, S3 and the front; functions and
        # their events; Step Functions; CloudFormation; SageMaker; HTTP APIs. Last, each is registered at the front.
        store = self._store = Store(data_dir)
        record_start(store, data_dir)
        # Opening the engine creates the journal, so a missing one can only be noticed before that.
        self._had_journal = (data_dir / EXECUTIONS).exists()
        scratch = data_dir / SCRATCH
        shutil.rmtree(scratch, ignore_errors=True)
        scratch.mkdir(parents=True)
        moto = self._moto = MotoApplication()
        # The lambda defers the use of the Step Functions engine, which is created later and needs the authoriser.
        iam = Iam(lambda token: self._engine.machine_of_token(token), observe)
        authoriser = iam.authoriser
        self._role_delays = authoriser.delays
        s3 = self._s3 = S3Api(moto, data_dir / OBJECTS, store)
        self._lifecycle = Lifecycle(store, s3.expire)
        # The keeper saves moto's in-memory state in the store, and restores it at a start.
        keeper = self._keeper = MotoKeeper(store, s3.blobs)
        health = json.dumps({"pid": os.getpid()}).encode()
        regions = Regions(data_dir)
        self.application = Front(moto, health, authoriser, keeper, Forwarder(data_dir, authoriser, regions))
        self.application.serve_public(f"{BUCKETS}.+", OwnBuckets())
        clients = self._clients = Loopback(self.application)
        services = CloudServices(clients, authoriser)
        concurrency = Concurrency(settings.lambda_concurrency, reserved_concurrency)
        self._executor = Executor(
            services,
            scratch=scratch / FUNCTIONS,
            packages=_choose_packages_folder(data_dir),
            endpoint_url=endpoint,
            region=REGION,
            running_at_once=max(2, os.cpu_count() or 1),
            preloaded=settings.preloaded,
            concurrency=concurrency,
        )
        schedules = ScheduleKeeper(store)
        events = self._events = Events(Deliveries(clients.client, self._executor, authoriser), schedules)

        def tell_of_execution(row: ExecutionRow) -> None:
            events.send("aws.states", STATUS_CHANGE, status_change(row), resources=[row.arn])

        integrations = CloudIntegrations(self._executor, s3, clients.client, authoriser)
        self._engine = _open_engine(data_dir / EXECUTIONS, integrations, tell_of_execution)
        self._tables = DynamoDbApi(moto, store, record=record)
        states = StatesApi(moto, StepFunctionsApi(self._engine, find_state_machine))
        distributions = Distributions()
        self._api_control = HttpApiControl(moto, store)
        sources = self._sources = EventSources(
            clients.client, self._executor, authoriser, lambda function: services.configuration(function).role_arn
        )
        responses = self._responses = Responses(endpoint)
        self.application.serve_public(RESPONSES, responses)
        self._formation = CloudFormationApi(
            clients,
            Incarnations(data_dir / INCARNATIONS),
            s3.read,
            PublicHosts(endpoint=endpoint, web=web).localise,
            (*cloudfront_providers(distributions), EventSourceProvider(sources)),
            keeper=StackKeeper(store, data_kinds(clients), keeper),
            take_role=lambda arn: authoriser.role_of_service(arn, CLOUDFORMATION, "AWSCloudFormation"),
            ask=Handlers(services.configuration, self._executor, authoriser, responses).ask,
        )
        images = Images(data_dir / IMAGES, settings.assemblies)
        # This is the counterpart of `services` for SageMaker's containers, which get their credentials and logs through
        # it.
        containers = CloudServices(clients, authoriser, SAGEMAKER)

        def storage_of(role_arn: str) -> RoleStorage:
            return RoleStorage(role_arn, s3, clients.client, authoriser)

        self._endpoints = Endpoints(
            containers,
            images,
            lambda role_arn, bucket, key: storage_of(role_arn).read(bucket, key),
            scratch=scratch / "endpoints",
            endpoint_url=endpoint,
        )
        self._container_logs = LogWriter(containers.put_log_events)
        around_jobs = Surroundings(
            images=images,
            credentials=lambda role_arn: containers.credentials(role_arn, "SageMaker"),
            storage=storage_of,
            write_log=self._container_logs.write,
            scratch=scratch / "jobs",
            endpoint_url=endpoint,
        )
        self._jobs = TrainingJobs(around_jobs, store)

        def require_for_gateway(role_arn: str, function: str) -> None:
            role = authoriser.role_of_service(role_arn, API_GATEWAY, "apigateway")
            authoriser.require(role, invocation_need(function))

        self._http_apis = HttpApis(self._executor, public_keys, AccessLog(services.put_log_events), require_for_gateway)
        self.application.serve_public(PUBLIC, self._http_apis)
        self.web = WebApplication(distributions, s3, self._http_apis)
        self._sagemaker = SageMakerApi(moto, self._endpoints, TrainingApi(self._jobs, storage_of))
        apis: dict[str, Api] = {
            "account": regions,
            "s3": s3,
            "dynamodb": self._tables,
            "lambda": LambdaApi(moto, self._executor, concurrency),
            "apigateway": self._api_control,
            "states": states,
            "cloudformation": self._formation,
            "cloudfront": CloudFrontApi(moto, distributions),
            "ecr": EcrApi(moto, images),
            "events": EventsApi(moto, events, schedules),
            "iam": IamApi(moto),
            "kms": KmsApi(moto),
            "sts": StsApi(moto, iam.identities, iam.sessions),
            "sagemaker": self._sagemaker,
        }
        apis["cognito-idp"], public = cognito_apis(moto, clients, data_dir / MAIL)
        for service, api in apis.items():
            self.application.serve(service, api)
        for path, api in public.items():
            self.application.serve_public(path, api)

    def restore_data(self) -> Restored:
        """Restore objects, items and users from the data directory, before any request is answered.

        Raises:
            StoreUnreadable: it is damaged.
        """
        self._keeper.restore()
        objects = self._s3.restore()
        items = self._tables.restore()
        return Restored(objects=objects, items=items, users=count_people(), jobs=self._jobs.restore())

    def restore_stacks(self, data: Restored) -> Restored:
        """Deploy the saved stacks again and resume executions.

        Return everything that was restored. Functions may be called.
        """
        self._sagemaker.resume()
        stacks, failures = self._formation.restore()
        # Roles that the restart has created again are not new, so their permissions must not be delayed.
        self._role_delays.forget()
        if stacks and not self._had_journal:
            failures = [*failures, f"the executions, because {EXECUTIONS} was missing"]
        self._api_control.restore()
        executions, running = self._engine.ask(lambda queries: queries.known_and_running())
        # Jobs, executions and schedules continue only now, because they use the stacks' resources.
        self._jobs.resume()
        self._engine.resume()
        self._events.start()
        self._lifecycle.start()
        return replace(data, stacks=stacks, failures=tuple(failures), executions=executions, running=running)

    def warm_up(self) -> None:
        """Load the service models for a deployment in a background thread, which takes a second."""
        # Not a daemon: Python can crash if it shuts down while a thread imports a compiled library.
        threading.Thread(target=self._warm_up, name="warm-up").start()

    def _warm_up(self) -> None:
        for name, signing_name in DEPLOYS.items():
            self._clients.client(name)
            self._moto.warm_up(signing_name)

    def close(self) -> None:
        """Stop executions, functions, endpoints and jobs. No process of the cloud remains."""
        self._responses.close()
        self._events.close()
        self._lifecycle.close()
        self._sources.close()
        # The order matters: closing the engine waits for calls in progress, and those end with their functions.
        self._engine.halt()
        self._executor.close()
        self._endpoints.close()
        self._jobs.close()
        self._container_logs.close()
        self._http_apis.close()
        self._engine.close()
        self._store.close()


def _choose_packages_folder(data_dir: Path) -> Path:
    """Return the folder for unpacked function packages: in the user's cache if it is writable, else in `data_dir`."""
    try:
        shared = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "localcloud", FUNCTIONS)
        shared.mkdir(parents=True, exist_ok=True)
    except OSError, RuntimeError:
        return data_dir / FUNCTIONS
    return shared if os.access(shared, os.W_OK) else data_dir / FUNCTIONS


def _open_engine(journal: Path, integrations: CloudIntegrations, changed: Callable[[ExecutionRow], None]) -> Engine:
    """Open the engine on its journal. Executions wait until the services that they call are available.

    Raises:
        StoreUnreadable: the file is not a journal, or another version wrote it.
    """
    try:
        return Engine(journal, integrations, resume=False, changed=changed)
    except (JournalUnreadable, sqlite3.DatabaseError) as error:
        raise StoreUnreadable(
            f"the journal of executions {journal} cannot be read ({error})",
            RESTORE_ALL,
        ) from error
