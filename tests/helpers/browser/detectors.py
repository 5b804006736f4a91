"""A further detector for the web app."""

import hashlib
import json
from collections.abc import Iterator
from contextlib import contextmanager

from edgetrain import keys
from edgetrain.cloud.registry import find_model
from edgetrain.contracts import FileEntry
from edgetrain.server.state.central.endpoints import SageMakerEndpoints
from edgetrain.server.state.central.promoting import promote
from edgetrain.server.state.central.promotions import Promotions
from tests.helpers.browser.site import Site
from tests.helpers.cloud.session import say

#: Files of a version that an endpoint loads.
SERVED = (keys.MODEL_FILE, keys.DETECTOR_FILE)


@contextmanager
def serve_other_detector(site: Site, task: str) -> Iterator[None]:
    """Serve a task that detects the same objects as the first one, labelled `other cat`, with smaller boxes."""
    publish_other_detector(site, task, 1)
    make_live(site, task, 1)
    try:
        yield
    finally:
        s3 = site.api.cloud.connection.client("s3")
        for key in list(site.api.cloud.federation.models.keys(keys.models_prefix(task))):
            s3.delete_object(Bucket=site.api.outputs.models_bucket, Key=key)


def publish_other_detector(site: Site, task: str, version: int, *, padding: int = 0, **changes: object) -> None:
    """Publish a version of such a task, with `changes` of its description, and `padding` unused bytes in its model."""
    federation = site.api.cloud.federation
    first = find_model(federation, "objects", 1)
    bodies = {name: federation.models.get(keys.model_file("objects", 1, name)) for name in SERVED}
    spec = json.loads(bodies[keys.DETECTOR_FILE])
    spec["task"], spec["labels"] = task, [f"Other {label}" for label in spec["labels"]]
    spec["decoder"]["anchors"]["max_scale"] /= 2
    bodies[keys.DETECTOR_FILE] = json.dumps(spec | changes).encode()
    bodies[keys.MODEL_FILE] += bytes(padding)
    entries = []
    for name, body in bodies.items():
        entries.append(
            FileEntry(
                name=name,
                key=keys.model_file(task, version, name),
                sha256=hashlib.sha256(body).hexdigest(),
                size=len(body),
            )
        )
        federation.models.put_once(entries[-1].key, body)
    manifest = first.model_copy(update={"task": task, "version": version, "files": tuple(entries), "golden": None})
    federation.models.put_once(keys.model_file(task, version, keys.MANIFEST_FILE), manifest.model_dump_json().encode())


def make_live(site: Site, task: str, version: int) -> None:
    """Promote a version, or roll back to it."""
    federation = site.api.cloud.federation
    connection = site.api.cloud.connection
    promotions = Promotions(s3=connection.client("s3"), bucket=site.api.outputs.models_bucket)
    endpoints = SageMakerEndpoints(
        connection.client("sagemaker-runtime"), site.api.outputs.endpoints, site.api.outputs.shared_endpoint
    )
    promote(promotions, endpoints, find_model(federation, task, version), federation.models, say)
