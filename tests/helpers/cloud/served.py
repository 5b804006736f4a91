"""Inspect the endpoint of an embedded cloud, and send it requests while a test changes it."""

import hashlib
import io
import json
import tarfile
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import psutil

from edgetrain import keys
from edgetrain.cloud.connection import Connection
from edgetrain.cloud.outputs import read_outputs
from edgetrain.cloud.registry import find_model
from edgetrain.contracts import FileEntry, Manifest
from edgetrain.deployment import embedded
from edgetrain.server.state.central.endpoints import SageMakerEndpoints
from edgetrain.server.state.central.promoting import Promoted, promote
from edgetrain.server.state.central.promotions import Promotions
from edgetrain.server.state.state_table import DynamoStateTable
from edgetrain.storage.s3 import S3ObjectStore
from localcloud.deployment import STAGING_BUCKET
from localcloud.tests.helpers.waiting import eventually
from tests.helpers.cloud.session import say

STORAGE = "EdgetrainStorage"
INFERENCE = "EdgetrainInference"
LABEL_PERSON = "Person"


@dataclass
class Served:
    """The cloud, and methods for tests of its endpoint."""

    connection: Connection
    data_dir: Path
    assembly: Path

    def __post_init__(self) -> None:
        outputs = read_outputs(self.connection)
        self.endpoint = outputs["ObjectsEndpoint"]
        self.bucket = outputs["ModelsBucket"]
        self.models = S3ObjectStore(self.connection.client("s3"), self.bucket)
        self.state_table = DynamoStateTable(self.connection.client("dynamodb"), outputs["LedgerTable"])
        self.sagemaker = self.connection.client("sagemaker")
        self.runtime = self.connection.client("sagemaker-runtime")

    def invoke(self, body: bytes, content_type: str = "image/jpeg", **more: Any) -> dict[str, Any]:
        answer = self.runtime.invoke_endpoint(EndpointName=self.endpoint, Body=body, ContentType=content_type, **more)
        return {"version": answer["CustomAttributes"].rsplit("=", 1)[-1], **json.loads(answer["Body"].read())}

    def publish(self, version: int, change: Callable[[dict[str, Any]], None]) -> Manifest:
        """Publish a version like the first one, with another detector.json."""
        first = find_model(self, "objects", 1)  # type: ignore[arg-type] # it looks at `models` alone
        bodies = {entry.name: self.models.get(entry.key) for entry in first.files}
        described = json.loads(bodies[keys.DETECTOR_FILE])
        change(described)
        bodies[keys.DETECTOR_FILE] = json.dumps(described).encode()
        entries = []
        for name, body in bodies.items():
            key = keys.model_file("objects", version, name)
            self.models.put_once(key, body)
            digest = hashlib.sha256(body).hexdigest()
            entries.append(FileEntry(name=name, key=key, sha256=digest, size=len(body)))
        manifest = first.model_copy(update={"version": version, "golden": None, "files": tuple(entries)})
        self.models.put_once(
            keys.model_file("objects", version, keys.MANIFEST_FILE), manifest.model_dump_json().encode()
        )
        return manifest

    def promote(self, version: int) -> Promoted:
        promotions = Promotions(s3=self.connection.client("s3"), bucket=self.bucket)
        endpoints = SageMakerEndpoints(self.connection.client("sagemaker-runtime"), {"objects": self.endpoint})
        manifest = find_model(self, "objects", version)  # type: ignore[arg-type]
        return promote(promotions, endpoints, manifest, self.models, say)

    def forget_promotions(self) -> None:
        """Restore the initial state, without promotions."""
        self.connection.client("s3").delete_object(Bucket=self.bucket, Key=keys.served_pointer("objects"))

    def deploy(self, change: Callable[[dict[str, Any]], None] | None = None) -> str:
        """Deploy again with a modified template of the endpoints, and return the stack's status."""
        template = self.assembly / f"{INFERENCE}.template.json"
        document = json.loads(template.read_text())
        if change is not None:
            change(document["Resources"])
            template.write_text(json.dumps(document))
        return embedded.deploy(self.connection.endpoint or "", self.assembly, say)[INFERENCE]

    def store_asset(self, key: str, files: dict[str, bytes]) -> str:
        """Add another `model.tar.gz` to the CDK's assets, and return its URL."""
        written = io.BytesIO()
        with tarfile.open(fileobj=written, mode="w:gz") as archive:
            for name, body in files.items():
                info = tarfile.TarInfo(name)
                info.size = len(body)
                archive.addfile(info, io.BytesIO(body))
        self.connection.client("s3").put_object(Bucket=STAGING_BUCKET, Key=key, Body=written.getvalue())
        return f"s3://{STAGING_BUCKET}/{key}"


def processes(data_dir: Path, task: str | None = None) -> list[psutil.Process]:
    """Return the serving processes of a data directory's cloud, for one task or all."""
    found = []
    for running in psutil.process_iter(["cmdline"]):
        try:
            if "training_jobs" not in (running.info["cmdline"] or []) or not running.cwd().startswith(str(data_dir)):
                continue
            if task in (None, running.environ().get("EDGETRAIN_TASK")):
                found.append(running)
        except psutil.Error:
            continue
    return found


@dataclass
class Load:
    """The results of a continuous load: versions that responded, and errors."""

    versions: list[str] = field(default_factory=list)
    errors: list[str] = field(default_factory=list)


@contextmanager
def under_load(served: Served, body: bytes, callers: int = 2, **more: Any) -> Iterator[Load]:
    """Send requests from several threads during the block.

    An endpoint takes three at once, and a promotion needs one.
    """
    load = Load()
    stop = threading.Event()

    def call() -> None:
        while not stop.is_set():
            try:
                load.versions.append(served.invoke(body, **more)["version"])
            except Exception as error:
                load.errors.append(f"{type(error).__name__}: {error}")

    threads = [threading.Thread(target=call) for _ in range(callers)]
    for thread in threads:
        thread.start()
    eventually(lambda: len(load.versions) >= callers, "each caller has an answer")
    try:
        yield load
        seen = len(load.versions)
        eventually(lambda: len(load.versions) >= seen + callers, "each caller has another answer")
    finally:
        stop.set()
        for thread in threads:
            thread.join()
