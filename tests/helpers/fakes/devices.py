"""A deployment for devices in this process: the routes' own handlers, a network that can fail,
and a publisher's key.
"""

import json
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime
from email.utils import formatdate
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from types import SimpleNamespace
from typing import Any

from botocore.exceptions import ClientError
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.asymmetric.utils import Prehashed

from edgetrain import keys
from edgetrain.aws.telemetry import Measures
from edgetrain.common.http import Reply
from edgetrain.common.p256 import new_key
from edgetrain.contracts import DetectorSpec, GoldenTest, Manifest, TaskSpec
from edgetrain.deployment.handlers.route_entry import Route, serve_authoriser
from edgetrain.errors import ApiUnavailable, SelfTestFailed
from edgetrain.models.detection.detections import Detection
from edgetrain.models.inference.answers import Answers, compute_best_scores
from edgetrain.models.inference.interfaces import describe_interface
from edgetrain.models.inference.made_up_inputs import make_self_test
from edgetrain.models.inference.self_test import load_tested
from edgetrain.server.api.devices.add_device_feedback import add_device_feedback
from edgetrain.server.api.devices.add_device_report import add_device_report
from edgetrain.server.api.devices.authorise_device import authorise_device
from edgetrain.server.api.devices.enrol_device import enrol_device
from edgetrain.server.api.devices.get_device_model import get_device_model
from edgetrain.server.api.models.catalogue import Catalogue
from edgetrain.server.api.rounds.pacing import Pace
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.enrolling import enrol
from edgetrain.server.state.fleet.publisher import Publisher
from edgetrain.server.state.fleet.rollouts import Rollouts
from edgetrain.server.state.fleet.sites import SiteStore
from edgetrain.storage.rows import TableRows
from tests.helpers.api.serving import serve_route
from tests.helpers.fakes.api import FakeContext, FakeVersions, detector
from tests.helpers.fakes.feedback import FakeFeedback
from tests.helpers.fakes.predictors import write_pumps

API = "https://api.example/api"
#: The deployment's time at its start, and so the sequence of its first order.
START = 1_800_000_000
FOUND = Detection(label=0, score=0.9, xmin=0.1, ymin=0.1, xmax=0.5, ymax=0.5)


@dataclass
class MemoryTable:
    """A fake DynamoDB client for `TableRows`.
    `rows[partition][sort key]` are items, and `reads` has the partition of each one read.
    """

    rows: dict[str, dict[str, dict[str, Any]]] = field(default_factory=dict)
    reads: list[str] = field(default_factory=list)

    def get_item(self, **asked: Any) -> dict[str, Any]:
        assert asked["ConsistentRead"]
        self.reads.append(asked["Key"]["PK"]["S"])
        item = self.rows.get(asked["Key"]["PK"]["S"], {}).get(asked["Key"]["SK"]["S"])
        return {} if item is None else {"Item": item}

    def put_item(self, **asked: Any) -> None:
        item = asked["Item"]
        partition = self.rows.setdefault(item["PK"]["S"], {})
        standing = partition.get(item["SK"]["S"])
        match asked.get("ConditionExpression"):
            case None:
                holds = True
            case "attribute_not_exists(PK)":
                holds = standing is None
            case "attribute_not_exists(PK) OR #body = :body":
                holds = standing is None or standing["body"] == asked["ExpressionAttributeValues"][":body"]
            case "#body = :standing":
                holds = standing is not None and standing["body"] == asked["ExpressionAttributeValues"][":standing"]
            case other:
                raise AssertionError(f"not read yet: {other}")
        if not holds:
            raise ClientError({"Error": {"Code": "ConditionalCheckFailedException"}}, "PutItem")
        partition[item["SK"]["S"]] = item

    def delete_item(self, **asked: Any) -> None:
        partition = self.rows.get(asked["Key"]["PK"]["S"], {})
        key = asked["Key"]["SK"]["S"]
        known = asked.get("ExpressionAttributeValues", {}).get(":standing")
        if known is not None and partition.get(key, {}).get("body") != known:
            raise ClientError({"Error": {"Code": "ConditionalCheckFailedException"}}, "DeleteItem")
        partition.pop(key, None)

    def get_paginator(self, operation: str) -> "MemoryTable":
        assert operation == "query"
        return self

    def paginate(self, **asked: Any) -> Iterator[dict[str, Any]]:
        yield self.query(**asked)

    def query(self, **asked: Any) -> dict[str, Any]:
        values = {name: value["S"] for name, value in asked["ExpressionAttributeValues"].items()}
        found = self.rows.get(values[":pk"], {})
        prefix = values.get(":sk", "")
        after = asked.get("ExclusiveStartKey", {}).get("SK", {}).get("S", "")
        assert not after or after.startswith(prefix), "DynamoDB refuses a start outside of the condition"
        after = values.get(":after", after)
        names = sorted(name for name in found if name > after and name.startswith(prefix))[: asked.get("Limit")]
        self.reads += [values[":pk"]] * len(names)
        is_cut = len(names) == asked.get("Limit")
        return {"Items": [found[name] for name in names], **({"LastEvaluatedKey": {}} if is_cut else {})}

    def batch_write_item(self, **asked: Any) -> dict[str, Any]:
        (requests,) = asked["RequestItems"].values()
        assert 1 <= len(requests) <= 25
        for request in requests:
            self.put_item(**request["PutRequest"])
        return {"UnprocessedItems": {}}

    def batch_get_item(self, **asked: Any) -> dict[str, Any]:
        ((table, wanted),) = asked["RequestItems"].items()
        found = (self.get_item(Key=key, ConsistentRead=True) for key in wanted["Keys"])
        return {"Responses": {table: [reply["Item"] for reply in found if reply]}}


class FakeKms:
    """A KMS with a single signing key."""

    def __init__(self) -> None:
        self.key = new_key()

    def get_public_key(self, **_: Any) -> dict[str, Any]:
        form = serialization.PublicFormat.SubjectPublicKeyInfo
        return {"PublicKey": self.key.public_key().public_bytes(serialization.Encoding.DER, form)}

    def sign(self, **asked: Any) -> dict[str, Any]:
        assert (asked["MessageType"], asked["SigningAlgorithm"]) == ("DIGEST", "ECDSA_SHA_256")
        return {"Signature": self.key.sign(asked["Message"], ec.ECDSA(Prehashed(hashes.SHA256())))}


@dataclass
class FakeFinder:
    """A detector whose model file determines its behaviour:
    `good`, `bad` (fails its self-test) or `errs` (fails later).
    """

    kind: str
    found: tuple[Detection, ...] = (FOUND,)

    spec = None
    form = None
    detector = SimpleNamespace(min_score=0.3, spec=DetectorSpec.model_validate_json(detector("thing")))
    interface = describe_interface(detector.spec)

    def predict(self, images: Any, min_score: float | None = None, **_: Any) -> Answers:
        if self.kind.startswith("errs"):
            raise RuntimeError("not a number")
        least = self.detector.spec.min_score if min_score is None else min_score
        found = tuple(one for one in self.found if one.score >= least)
        return Answers(self.interface, compute_best_scores([found], 1), (found,))


def load(folder: Path, golden: GoldenTest | None) -> Any:
    """Replaces `edgetrain.models.inference.self_test.load_tested` for such models, and calls it for others."""
    if not (folder / keys.DETECTOR_FILE).exists():
        return load_tested(folder, golden)
    kind = (folder / keys.MODEL_FILE).read_text()
    if kind.startswith("bad"):
        raise SelfTestFailed("it finds nothing")
    return FakeFinder(kind)


@dataclass
class Deployment:
    """The cloud side. `now` is its clock, and `away` disables the network."""

    now: float = float(START)
    away: bool = False
    asked: list[str] = field(default_factory=list)
    #: File name -> content to return instead.
    instead: dict[str, bytes] = field(default_factory=dict)

    def __post_init__(self) -> None:
        self.table = MemoryTable()
        self.versions = FakeVersions()
        self.feedback = FakeFeedback()
        self.devices = DeviceStore(TableRows(self.table, "table"))
        self.publisher = Publisher(FakeKms(), "publisher")
        self.rollouts = Rollouts(self.devices, self.versions, self.publisher, self.clock)
        self.measures = Measures()
        catalogue = Catalogue(self.versions)
        self._authorise = serve_authoriser(
            partial(authorise_device, self.devices, self.publisher.key_id, lambda: self.now)
        )
        self.routes: dict[str, Route] = {
            "POST /device/enrolment": partial(
                enrol_device, self.devices, SiteStore(TableRows(self.table, "table")), lambda *_: None, self.clock
            ),
            "GET /device/models/{task}": partial(
                get_device_model, self.devices, Pace(self.devices.pollers), self.versions, self.clock
            ),
            "POST /device/reports": partial(add_device_report, self.devices, self.measures, self.clock),
            "POST /device/feedback": partial(
                add_device_feedback, self.devices, self.feedback.store, catalogue, self.clock
            ),
        }

    def clock(self) -> datetime:
        return datetime.fromtimestamp(self.now, UTC)

    def code(self, name: str = "porch") -> str:
        return enrol(self.devices, self.publisher, name, API, self.clock()).code

    def publish(
        self, version: int, model: str = "good", task: str = "objects", lineage: dict[str, Any] | None = None
    ) -> Manifest:
        """Publish a version with a model for `load`.

        The model `rows` is that of `write_pumps`, and needs `use_matrices`.
        """
        if model == "rows":
            with TemporaryDirectory() as folder:
                files = {file.name: file.read_bytes() for file in write_pumps(Path(folder)).iterdir()}
            spec = TaskSpec.model_validate_json(files[keys.SPEC_FILE])
            files[keys.SELF_TEST_FILE] = make_self_test(files[keys.MODEL_FILE], spec) or b""
            return self.versions.publish(task, version, files)
        return self.versions.publish(
            task,
            version,
            {keys.MODEL_FILE: f"{model} {version}".encode(), keys.DETECTOR_FILE: detector("thing")},
            lineage,
        )

    def roll_out(
        self, version: int, percent: int = 100, model: str = "good", lineage: dict[str, Any] | None = None
    ) -> None:
        self.rollouts.roll_out(self.publish(version, model, lineage=lineage), percent)

    # --- the network

    def request(self, method: str, url: str, headers: Mapping[str, str], body: bytes | None) -> Reply:
        self._check_network()
        path = url.removeprefix(API)
        self.asked.append(f"{method} {path}")
        parts = path.strip("/").split("/")
        event: dict[str, Any] = {
            "routeKey": f"{method} /{'/'.join(parts[:2])}" + ("/{task}" if len(parts) > 2 else ""),
            "headers": {name.lower(): value for name, value in headers.items()},
            "pathParameters": {"task": parts[2]} if len(parts) > 2 else None,
            "body": (body or b"").decode(),
        }
        date = {"date": formatdate(self.now, usegmt=True)}
        if event["routeKey"] != "POST /device/enrolment":
            asked = {"identitySource": [headers["Authorization"]], "routeKey": event["routeKey"]}
            result = self._authorise(asked, FakeContext())
            if not result["isAuthorized"]:
                return Reply(403, date, b'{"message":"Forbidden"}')
            event["requestContext"] = {"authorizer": {"lambda": result["context"]}}
        done = self.play(event)
        fields = {name.lower(): value for name, value in done["headers"].items()}
        return Reply(done["statusCode"], fields | date, done.get("body", "").encode())

    def play(self, event: dict[str, Any]) -> dict[str, Any]:
        """Pass an event of API Gateway to the route's function, and return the response."""
        return serve_route(self.routes[event["routeKey"]])(json.loads(json.dumps(event)), FakeContext())

    def pieces(self, url: str, start: int = 0) -> Iterator[bytes]:
        self._check_network()
        key = url.removeprefix("https://models.example/").partition("?")[0]
        body = self.instead.get(key.rpartition("/")[2], self.versions.objects[key][-1])
        self.asked.append(f"file {key}")
        yield body[start : start + 3]
        yield body[start + 3 :]

    def _check_network(self) -> None:
        if self.away:
            raise ApiUnavailable("nothing answers")
