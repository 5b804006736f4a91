"""SageMaker, called through boto3 without a socket, with fake containers."""

import json
import threading
import time
import uuid
from collections.abc import Callable
from pathlib import Path
from typing import Any

from localcloud.cloudformation import CloudFormationApi, Incarnations, StackKeeper
from localcloud.durable import Store
from localcloud.ecr import REPOSITORY_URI, Image
from localcloud.front import Front
from localcloud.functions import Credentials
from localcloud.loopback import Loopback
from localcloud.moto_app import MotoApplication
from localcloud.sagemaker import Endpoints, SageMakerApi, Surroundings, TrainingApi, TrainingJobs
from localcloud.sagemaker.container import Answer
from localcloud.sagemaker.image_process import Program
from localcloud.sagemaker.storage import RoleRefused
from localcloud.tests.helpers.fakes.services import NotKept
from localcloud.tests.helpers.fakes.training_jobs import Objects, Process, Work, done

TAG = "a1" * 32
IMAGE = f"{REPOSITORY_URI}:{TAG}"


class FakeContainer:
    """A container that is ready immediately and returns its environment variable VERSION.

    Attributes of `Containers` change this behaviour.
    """

    def __init__(self, owner: "Containers", program: Program, write_log: Any) -> None:
        self.owner = owner
        self.program = program
        self.version = program.variables.get("VERSION", "")
        self.pid = len(owner.all) + 1
        self.last_words = "no model"
        self.ended = threading.Event()
        self.was_closed = False
        owner.all.append(self)
        write_log([(0, f"started {self.version}")])
        if self.version in owner.ends_at_once:
            self.ended.set()

    def has_ended(self) -> bool:
        return self.ended.is_set()

    def is_ready(self) -> bool:
        return not self.ended.is_set() and self.version not in self.owner.never_ready

    def ends_within(self, seconds: float) -> bool:
        return self.ended.is_set()

    def wait(self) -> int:
        self.ended.wait()
        self.owner.notices.wait()
        return 1

    def ask(self, headers: dict[str, str], body: bytes, seconds: float) -> Answer:
        return self.owner.answer(self, headers, body)

    def close(self, seconds: float = 0) -> None:
        self.was_closed = True
        self.ended.set()


class Containers:
    """All started containers, in order."""

    def __init__(self) -> None:
        self.all: list[FakeContainer] = []
        self.never_ready: set[str] = set()
        self.ends_at_once: set[str] = set()
        #: Set if the end of a container is reported.
        self.notices = threading.Event()
        self.notices.set()
        self.answer: Callable[[FakeContainer, dict[str, str], bytes], Answer] = self._answer

    def __call__(self, program: Program, write_log: Any) -> FakeContainer:
        return FakeContainer(self, program, write_log)

    @property
    def running(self) -> list[FakeContainer]:
        return [container for container in self.all if not container.ended.is_set()]

    @staticmethod
    def _answer(container: FakeContainer, headers: dict[str, str], body: bytes) -> Answer:
        fields = {"version": container.version, "headers": headers, "bytes": len(body)}
        return Answer(
            200,
            {"Content-Type": "application/json", "x-amzn-sagemaker-custom-attributes": "a=b"},
            json.dumps(fields).encode(),
        )


class Images:
    """A single image."""

    def __init__(self, context: Path) -> None:
        context.mkdir()
        (context / "Dockerfile").write_text('FROM python:3\nENTRYPOINT ["python", "-m", "program"]\n')
        self._image = Image(tag=TAG, context=context, dockerfile="Dockerfile", target=None)

    def find(self, tag: str) -> Image | None:
        return self._image if tag == TAG else None


class Services:
    """Services that issue credentials to anyone, and record logs."""

    def __init__(self) -> None:
        self.logs: list[tuple[str, str, str]] = []

    def credentials(self, role_arn: str, session_name: str) -> Credentials:
        return Credentials(access_key_id="key", secret_access_key="secret", session_token="token")

    def put_log_events(self, group: str, stream: str, events: Any) -> None:
        self.logs.extend((group, stream, text) for _, text in events)


class Cloud:
    """Objects that are expensive to create."""

    def __init__(self, folder: Path) -> None:
        self.moto = MotoApplication()
        self.front = Front(self.moto, b"{}")
        self.clients = Loopback(self.front)
        incarnations = Incarnations(folder / "incarnations.json")
        api = CloudFormationApi(
            self.clients,
            incarnations,
            lambda *_: b"",
            lambda value: value,
            keeper=StackKeeper(Store(folder), (), NotKept()),
        )
        self.front.serve("cloudformation", api)


class SageMaker:
    """Methods for the tests."""

    def __init__(self, cloud: Cloud, folder: Path) -> None:
        self.containers = Containers()
        self.services = Services()
        self.clients = cloud.clients
        self.endpoints = self._new_endpoints(folder)
        self.objects = Objects()
        self.work: Work = done
        self.started: list[Process] = []
        self.grace = 0.1
        self.folder = folder
        self.cloud = cloud
        self.begin()

    def begin(self) -> None:
        """Start the cloud's jobs from the saved state in the folder."""
        around = Surroundings(
            images=Images(self.folder / f"jobs-{uuid.uuid4().hex[:4]}"),  # type: ignore[arg-type] # it finds images
            credentials=lambda role: self.services.credentials(role, "SageMaker"),
            storage=self._storage,
            write_log=self.services.put_log_events,
            scratch=self.folder / "jobs",
            endpoint_url="http://127.0.0.1:4566",
            start=self._start,  # type: ignore[arg-type] # what a life asks of a process
            grace=self.grace,
        )
        self.store = Store(self.folder / "store")
        self.jobs = TrainingJobs(around, self.store)
        self.jobs.restore()
        self.api = SageMakerApi(self.cloud.moto, self.endpoints, TrainingApi(self.jobs, self._storage))
        self.cloud.front.serve("sagemaker", self.api)
        self.jobs.resume()

    def _new_endpoints(self, folder: Path) -> Endpoints:
        return Endpoints(
            self.services,
            Images(folder / f"endpoints-{uuid.uuid4().hex[:4]}"),  # type: ignore[arg-type] # it finds images
            lambda role, bucket, key: b"",
            scratch=folder / "endpoints",
            endpoint_url="http://127.0.0.1:4566",
            start=self.containers,
        )

    def again(self) -> None:
        """Restart with moto's records and without containers."""
        self.end()
        self.endpoints.close()
        self.endpoints = self._new_endpoints(self.folder)
        self.begin()

    def end(self) -> None:
        """Stop the jobs, as the cloud does at its end."""
        self.jobs.close()
        self.store.close()

    def _storage(self, role_arn: str) -> Objects:
        if role_arn.endswith("/nobody"):
            raise RoleRefused(f"Could not assume role {role_arn}.")
        return self.objects

    def _start(self, *given: Any) -> Process:
        process = Process(lambda process: self.work(process), *given)
        self.started.append(process)
        return process

    @property
    def control(self) -> Any:
        return self.clients.client("sagemaker")

    @property
    def runtime(self) -> Any:
        return self.clients.client("sagemaker-runtime")

    def configure(self, name: str, version: str = "", *, instances: int = 0, at_once: int = 5) -> str:
        """Create a model and a configuration of this name."""
        container = {"Image": IMAGE, "Environment": {"VERSION": version}}
        self.control.create_model(
            ModelName=name, PrimaryContainer=container, ExecutionRoleArn="arn:aws:iam::1:role/serve"
        )
        variant: dict[str, Any] = {"VariantName": "AllTraffic", "ModelName": name, "InitialVariantWeight": 1}
        if instances:
            variant |= {"InstanceType": "ml.c5.large", "InitialInstanceCount": instances}
        else:
            variant["ServerlessConfig"] = {"MemorySizeInMB": 1024, "MaxConcurrency": at_once}
        self.control.create_endpoint_config(EndpointConfigName=name, ProductionVariants=[variant])
        return name

    def settled(self, endpoint: str) -> dict[str, Any]:
        """Wait until no operation is in progress, and return the endpoint."""
        while (found := self.control.describe_endpoint(EndpointName=endpoint))["EndpointStatus"] in {
            "Creating",
            "Updating",
        }:
            time.sleep(0.002)
        return found

    def create(self, endpoint: str, config: str) -> dict[str, Any]:
        self.control.create_endpoint(EndpointName=endpoint, EndpointConfigName=config)
        return self.settled(endpoint)

    def update(self, endpoint: str, config: str) -> dict[str, Any]:
        self.control.update_endpoint(EndpointName=endpoint, EndpointConfigName=config)
        return self.settled(endpoint)

    def invoke(self, endpoint: str, body: bytes = b"x", **more: Any) -> dict[str, Any]:
        answer = self.runtime.invoke_endpoint(EndpointName=endpoint, Body=body, **more)
        return json.loads(answer["Body"].read())
