"""The steps, run against S3 and DynamoDB in this process,
need exactly the permissions that their functions' roles grant.

Each call of boto3 is recorded as the actions that IAM checks for it.
So this test fails if a step needs an additional permission, and also if a grant is not needed by any step.
"""

import base64
import re
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from functools import partial
from hashlib import sha256
from typing import Any, NamedTuple
from unittest.mock import patch
from uuid import uuid4

import boto3
import numpy as np
import pytest
from botocore.config import Config
from moto import mock_aws

from edgetrain import keys
from edgetrain.contracts import (
    AggregateTileRequest,
    CheckIn,
    DataIndex,
    DeviceRow,
    EvaluatedRound,
    FailRunRequest,
    FileEntry,
    InviteDevicesRequest,
    Lineage,
    Manifest,
    PromoteResultRequest,
    PublishModelRequest,
    Refusal,
    RoundRequest,
    RunRecord,
    SealRoundRequest,
    SiteAnswer,
    SiteResult,
    SiteRow,
    SiteTicket,
    SpentPrivacy,
    WriteReportRequest,
)
from edgetrain.contracts.drift import Reference
from edgetrain.contracts.verdicts import MeasuredPair
from edgetrain.deployment.constructs.rounds import CLIENT_ROLES, STATES
from edgetrain.errors import ModelNotFound, QuorumNotReached, UpdateMalformed
from edgetrain.federated.protocol.features import CODE, METRICS
from edgetrain.federated.sums.tallies import pack_tally
from edgetrain.limits import REFUSED_IN_ROW
from edgetrain.models.runtime.metrics.tallies import tally_size
from edgetrain.server.api.devices.add_site_answer import add_site_answer
from edgetrain.server.api.devices.get_site_work import get_site_work
from edgetrain.server.api.http import Request
from edgetrain.server.api.rounds.contributions import Rounds
from edgetrain.server.comparison.evidence import read_live_terms
from edgetrain.server.comparison.on_test_set import fetch_files
from edgetrain.server.rounds.aggregate_tile import aggregate_tile
from edgetrain.server.rounds.close_round import _record_device_outcomes, close_round
from edgetrain.server.rounds.evaluate_model import evaluate_model
from edgetrain.server.rounds.fail_run import fail_run
from edgetrain.server.rounds.invite_devices import invite_devices
from edgetrain.server.rounds.promote_result import promote_result
from edgetrain.server.rounds.publish_model import publish_model
from edgetrain.server.rounds.run_quality import record_detector_quality
from edgetrain.server.rounds.run_reference import record_reference
from edgetrain.server.rounds.run_thresholds import read_base_thresholds
from edgetrain.server.rounds.seal_round import seal_round
from edgetrain.server.rounds.select_clients import select_clients
from edgetrain.server.rounds.shared import RoundStores, read_program
from edgetrain.server.rounds.training_counts import find_training_counts, record_training_counts
from edgetrain.server.rounds.write_report import write_report
from edgetrain.server.state.base_weights import plan_stored_carry
from edgetrain.server.state.central.promotions import Promotions
from edgetrain.server.state.changes import ChangeStore
from edgetrain.server.state.comparisons import record_comparison
from edgetrain.server.state.fleet.default_devices import add_task_devices
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.sites import SiteStore
from edgetrain.server.state.fleet.tickets import TicketStore
from edgetrain.server.state.lapses import apply_lapse, record_lapse
from edgetrain.server.state.live_version import find_live_version, read_manifest
from edgetrain.server.state.run_context import site_store
from edgetrain.server.state.state_table import DynamoStateTable
from edgetrain.storage.base import read_record, write_record
from edgetrain.storage.rows import TableRows
from edgetrain.storage.s3 import S3ObjectStore, S3Writer
from tests.helpers.fakes.api import detector
from tests.helpers.fakes.aws import one_at_a_time
from tests.helpers.fakes.contributions import (
    Contributors,
    MemoryTasks,
    create_state_table,
    offer_of,
    update_of,
)
from tests.helpers.fakes.counts import build_counts
from tests.helpers.fakes.echoes import detections
from tests.helpers.fakes.programs import CENTRED, SPEC, CentredProgram, ToyPrograms
from tests.helpers.rounds.federation import ARN, RUN, Federation, put_data, put_program
from tests.helpers.rounds.models import as_detector, as_if_frozen
from tests.helpers.templates.reading import FEDERATED, Assembly, grants

REGION = "eu-central-1"
SITE = "north"
#: With the tests' settings of moto (tests/conftest.py), a bucket is not part of the host's name.
BY_PATH = Config(s3={"addressing_style": "path"})
BUCKETS = {"data": "DataBucket", "runs": "RunsBucket", "models": "ModelsBucket"}
#: Requests that a function makes in addition to its step.
BESIDE = ("lambda:GetAccountSettings", "logs:", "xray:")
#: Run and client, while a call is made on behalf of a client. Several calls are concurrent.
ACTING: ContextVar[tuple[str, str] | None] = ContextVar("acting", default=None)
#: Replaces run and client while a secret of a private run is read or created.
NOISE = ("", "")
WRITES = {"PutObject", "CreateMultipartUpload", "UploadPart", "CompleteMultipartUpload"}


class Need(NamedTuple):
    """An action on a key, a prefix or a partition. `acting` has the run and the client on whose behalf it is."""

    action: str
    store: str
    key: str
    acting: tuple[str, str] | None = None


@dataclass
class Calls:
    """The permissions that the steps needed: role -> needs."""

    needed: dict[str, set[Need]] = field(default_factory=dict)
    state: str | None = None
    #: moto keeps no checksums; S3 does.
    checksums: dict[tuple[str, str], str] = field(default_factory=dict)

    @contextmanager
    def of(self, state: str) -> Iterator[None]:
        self.state = state
        yield
        self.state = None

    def need(self, action: str, store: str, key: str = "") -> None:
        if self.state:
            acting = ACTING.get()
            role = CLIENT_ROLES[self.state][0] if acting and acting != NOISE else f"{self.state}Function"
            if acting == NOISE:
                role = "Noise"
                acting = None
            self.needed.setdefault(f"{role}Role", set()).add(Need(action, store, key, acting))

    def watch(self, client: Any) -> Any:
        client.meta.events.register("provide-client-params.*.*", self._before)
        client.meta.events.register("after-call.s3.*", self._after)
        return client

    def _before(self, params: dict[str, Any], model: Any, context: dict[str, Any], **_: Any) -> None:
        if model.service_model.service_name == "dynamodb":
            return self._on_the_table(params, model.name)
        bucket = BUCKETS[params["Bucket"]]
        key = params.get("Key", "")
        context["asked"] = (bucket, key)
        if "ChecksumSHA256" in params:
            self.checksums.setdefault((bucket, key), params["ChecksumSHA256"])
        match model.name:
            case "GetObject" | "HeadObject":
                self.need("s3:GetObjectVersion" if "VersionId" in params else "s3:GetObject", bucket, key)
            case "ListObjectsV2":
                self.need("s3:ListBucket", bucket, params["Prefix"])
            case "ListObjectVersions":
                self.need("s3:ListBucketVersions", bucket, params["Prefix"])
            case "DeleteObjects":
                for deleted in params["Delete"]["Objects"]:
                    self.need("s3:DeleteObjectVersion", bucket, deleted["Key"])
            case "AbortMultipartUpload":
                self.need("s3:AbortMultipartUpload", bucket, key)
            case name if name in WRITES:
                self.need("s3:PutObject", bucket, key)
            case name:
                raise AssertionError(f"{name}: which action is that?")
        return None

    def _on_the_table(self, params: dict[str, Any], name: str) -> None:
        match name:
            case "TransactWriteItems":
                items = [
                    (kind, what["Key" if "Key" in what else "Item"])
                    for item in params["TransactItems"]
                    for kind, what in item.items()
                ]
                asked = [
                    (
                        {"Put": "PutItem", "Update": "UpdateItem", "ConditionCheck": "ConditionCheckItem"}[kind],
                        key["PK"]["S"],
                    )
                    for kind, key in items
                ]
            case "BatchGetItem":
                asked = [(name, key["PK"]["S"]) for key in params["RequestItems"]["ledger"]["Keys"]]
            case "Query":
                asked = [(name, params["ExpressionAttributeValues"][":pk"]["S"])]
            case _:
                asked = [(name, params["Key" if "Key" in params else "Item"]["PK"]["S"])]
        for action, partition in asked:
            self.need(f"dynamodb:{action}", "LedgerTable", partition)

    def _after(self, http_response: Any, parsed: dict[str, Any], model: Any, context: dict[str, Any], **_: Any) -> None:
        if model.name == "HeadObject" and context["asked"] in self.checksums:
            parsed["ChecksumSHA256"] = self.checksums[context["asked"]]
        # S3 says that a key is missing only if the caller may list its prefix; otherwise it returns 403.
        if http_response.status_code == 404:
            self.need("s3:ListBucket", *context["asked"])


class Programs(ToyPrograms):
    """`ProgramCache` like that of the handlers: reads the program's files, and then trains the toy task."""

    def get(self, stores: RoundStores, task: str, program_id: str, thresholds: Any = None) -> Any:
        read_program(stores, task, program_id)
        return super().get(stores, task, program_id, thresholds)


@dataclass(frozen=True)
class InName:
    """A boto3 client whose calls are recorded as made on behalf of a client."""

    client: Any
    acting: tuple[str, str]

    def __getattr__(self, name: str) -> Any:
        def call(**request: Any) -> Any:
            mark = ACTING.set(self.acting)
            try:
                return getattr(self.client, name)(**request)
            finally:
                ACTING.reset(mark)

        return call


@dataclass(frozen=True)
class WatchedSessions:
    """`ClientSessions`."""

    s3: Any
    dynamodb: Any

    def open_stores(self, run_id: str, client: str) -> RoundStores:
        return stores(*(InName(service, (run_id, client)) for service in (self.s3, self.dynamodb)))


def stores(s3: Any, dynamodb: Any) -> RoundStores:
    return RoundStores(
        **{name: S3ObjectStore(s3, name) for name in BUCKETS},
        state_table=DynamoStateTable(dynamodb, "ledger"),
        tickets=TicketStore(dynamodb, "ledger"),
        sites=SiteStore(TableRows(dynamodb, "ledger")),
        devices=DeviceStore(TableRows(dynamodb, "ledger")),
        changes=ChangeStore(TableRows(dynamodb, "ledger")),
    )


class Watched(Federation):
    """A federation whose steps are recorded."""

    def __init__(self, calls: Calls) -> None:
        s3 = calls.watch(boto3.client("s3", region_name=REGION, config=BY_PATH))
        dynamodb = calls.watch(one_at_a_time(boto3.client("dynamodb", region_name=REGION)))
        sessions = WatchedSessions(s3, dynamodb)
        programs = Programs(CentredProgram())
        super().__init__(
            stores=stores(s3, dynamodb),
            programs=programs,
            sessions=sessions,
            seeds=lambda: S3ObjectStore(InName(s3, NOISE), "runs"),  # type: ignore[arg-type]
        )
        self.calls = calls
        self.waiting = MemoryTasks()
        rounds = Rounds(self.stores.tickets, self.waiting, self.stores.models, self.stores.runs, now=self.clock)  # type: ignore[arg-type]
        self.contributors = Contributors(rounds, DeviceStore(TableRows(dynamodb, "ledger")))

    def publish(self) -> None:
        publish_model(self.stores, PublishModelRequest(run_id=RUN), clock=self.clock)

    def fail(self) -> None:
        given = {"task": "toy", "run_id": RUN}
        fail_run(self.stores, FailRunRequest(execution_arn=ARN + RUN, input=given, error="E", cause="why"))

    def report(self) -> None:
        write_report(self.stores, WriteReportRequest(execution_arn=ARN + RUN))


def twice(watched: Watched, state: str, step: Callable[[], Any]) -> Any:
    """Run a step twice, as may happen. The second time it finds its result."""
    watched.stores.indexes.clear()  # each function's process has its own cache
    with watched.calls.of(state):
        step()
        return step()


@pytest.fixture(scope="module")
def needed() -> dict[str, set[Need]]:
    """Record a run with sites, a run of two rounds, a run with devices and a run that fails."""
    with pytest.MonkeyPatch.context() as patch, mock_aws():
        for name in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"):
            patch.setenv(name, "testing")
        make_cloud()
        watched = Watched(Calls())
        put_program(watched.stores, made=CENTRED)
        for code in (STRATEGY, RULE):
            watched.stores.models.put_once(keys.strategy_file(sha256(code).hexdigest()), code)
        play_with_a_site(watched)
        put_data(watched.stores, clients=10)
        put_validation_data(watched.stores)
        patch.setattr(
            "edgetrain.server.rounds.evaluate_model.thresholds_for", lambda *_: (0.5, 0.6)
        )  # the toy task is no detector
        play(watched)
        promote(watched)
        play_in_company(watched, patch)
        measure_as_detector(watched)
        return watched.calls.needed


def put_validation_data(stores: RoundStores) -> None:
    index_key = keys.dataset_index("toy", "d1")
    key = keys.validation_data("toy", "d1")
    index = DataIndex.model_validate_json(stores.data.get(index_key))
    stores.data.put(key, stores.data.get(index.test.key))
    validation = {"validation": index.test.model_copy(update={"key": key}), "validation_examples": index.test_examples}
    stores.data.put(index_key, index.model_copy(update=validation).model_dump_json().encode())


def make_cloud() -> None:
    s3 = boto3.client("s3", region_name=REGION, config=BY_PATH)
    for name in BUCKETS:
        s3.create_bucket(Bucket=name, CreateBucketConfiguration={"LocationConstraint": REGION})
    s3.put_bucket_versioning(Bucket="runs", VersioningConfiguration={"Status": "Enabled"})
    create_state_table(boto3.client("dynamodb", region_name=REGION), "ledger")


@patch("edgetrain.limits.MIN_COUNTED_ANSWERS", 1)  # so that the small test set gets a reference
@patch("edgetrain.server.rounds.run_reference.sample_reference", lambda *_: Reference(counts=build_counts(), ranges={}))
def play(watched: Watched) -> None:
    twice(watched, "StartRun", lambda: watched.start(**GIVEN))
    execute_round(watched, 1)
    with watched.calls.of("StartRun"):
        watched.start(**GIVEN)  # the resumed run reads the last round's metrics
    for client in watched.cohort(1):  # the state of an attempt that has not counted
        watched.stores.data.put(keys.client_state(client, RUN, 1, "0" * 64), b"")
    execute_round(watched, 2)
    evaluate_on_devices(watched, 2)
    run = read_record(watched.stores.runs, keys.run_record(RUN), RunRecord)
    with watched.calls.of("CloseRound"):  # as for trees, whose second round reads the counts of the first
        for number in (1, 2):
            record_training_counts(watched.stores.runs, RUN, number, build_counts())
    with watched.calls.of("EvaluateModel"):  # a retry finds the reference of an interrupted attempt
        find_training_counts(watched.stores.runs, RUN, 2)
        record_reference(
            watched.stores,
            None,
            SPEC,
            run,
            read_record(watched.stores.runs, keys.evaluated_round(RUN, 2), EvaluatedRound),
        )
    twice(watched, "PublishModel", watched.publish)
    begin_with_a_version(watched)
    measure_a_version(watched)
    begin_in_private(watched)
    twice(watched, "FailRun", watched.fail)
    watched.start("declined", clients_per_round=1, cohort={"device": 1})
    select_clients(watched.stores, RoundRequest(run_id="declined", round=1))
    with watched.calls.of("SealRound"), pytest.raises(QuorumNotReached):  # it looks for the devices' causes
        seal_round(watched.stores, SealRoundRequest(run_id="declined", round=1))
    miss_a_device(watched)
    suspend_a_device(watched)


def suspend_a_device(watched: Watched) -> None:
    """Record how a round suspends a device whose update is refused once too often."""
    row = CheckIn(client="d-bad", kind="device", availability={"examples": 1}, seen_at=watched.now)
    watched.stores.tickets.check_in("toy", "d-bad", lambda _: row.model_copy(update={"refused": REFUSED_IN_ROW - 1}))
    refusal = Refusal.of(RUN, 2, UpdateMalformed("it is no update", client="d-bad"), "device")
    closed = watched.closed(2).model_copy(update={"refused": (refusal,)})
    twice(watched, "CloseRound", partial(_record_device_outcomes, watched.stores, RUN, closed))


def miss_a_device(watched: Watched) -> None:
    """Record how a task without an import finds its device, and how a round and an evaluation mark it as absent."""
    stores = watched.stores
    stores.devices.add_device(DeviceRow(device="d-off", name="off", public_key="key", enrolled_at="today"))
    asking = CheckIn(client="d-off", kind="device", availability={"examples": 1}, seen_at=watched.now)
    stores.tickets.check_in("fleet", "d-off", lambda _: asking)
    with watched.calls.of("StartRun"):
        assert add_task_devices(stores, {"task": "fleet"}, watched.now)["cohort"] == {"device": 1}
    alone = {"clients_per_round": 1, "cohort": {"device": 1}}
    watched.start("unanswered", **alone)
    watched.start("unmeasured", rounds=0, base_version=1, **alone)
    watched.select(1, "unanswered")
    for state, run_id in (("SealRound", "unanswered"), ("EvaluateModel", "unmeasured")):
        stores.tickets.check_in("toy", "d-off", lambda _: asking)
        place = {"run_id": run_id, "round": 1, "is_last": state == "EvaluateModel"}
        invite_devices(stores, watched.waiting, InviteDevicesRequest(**place, task_token=run_id), clock=watched.clock)
        step = partial(evaluate_model, stores, watched.sessions, watched.programs, RoundRequest(**place))
        if state == "SealRound":
            step = partial(seal_round, stores, SealRoundRequest(run_id=run_id, round=1))
        with watched.calls.of(state), pytest.raises(QuorumNotReached):
            step()
        assert stores.tickets.checked_in("toy", "d-off").is_absent


def promote(watched: Watched) -> None:
    promotions = Promotions(watched.stores.models.client, "models", lambda _: None, watched.stores.changes)  # type: ignore[attr-defined, arg-type]
    with pytest.MonkeyPatch.context() as patch:
        as_if_frozen(patch)
        request = PromoteResultRequest(run_id=RUN, version=watched.stores.state_table.run(RUN).model_version)
        row = watched.stores.state_table.run(RUN)
        twice(watched, "PromoteResult", partial(promote_result, watched.stores, promotions, request))
        watched.stores.state_table.change_run(RUN, lambda _: row)
    with watched.calls.of("PromoteResult"):  # what a comparison on devices reads and writes besides
        record_comparison(watched.stores.models, "toy", MeasuredPair(metrics={1: {}, 2: {}}))
        find_live_version(watched.stores.models, watched.stores.devices, "never-promoted")
        read_live_terms(watched.stores, read_manifest(watched.stores.models, "toy", request.version))


def measure_as_detector(watched: Watched) -> None:
    """Record what EvaluateModel does after a detector's last round, also with a base version,
    and to fetch a version's export.
    """
    kept = watched.stores
    run = read_record(kept.runs, keys.run_record(RUN), RunRecord)
    as_detector(watched, run)
    kept.models.put(keys.model_file("toy", 1, keys.DETECTOR_FILE), detector("cat"))
    version = read_record(kept.models, keys.model_file("toy", 1, keys.MANIFEST_FILE), Manifest)
    export = kept.models.put_once(keys.model_file("toy", 1, keys.MODEL_FILE), b"model").stored
    entry = FileEntry(name=keys.MODEL_FILE, key=export.key, sha256=export.sha256, size=export.size)
    version = version.model_copy(update={"files": (*version.files, entry)})
    with watched.calls.of("EvaluateModel"), fetch_files(kept.models, version, (keys.MODEL_FILE, keys.SPEC_FILE)):
        program = detections()[0]
        record_detector_quality(
            kept,
            watched.sessions,
            program,
            program.spec,
            run,
            read_record(kept.runs, keys.evaluated_round(RUN, 2), EvaluatedRound),
        )
        read_base_thresholds(kept.models, read_record(kept.runs, keys.run_record("next"), RunRecord))


def begin_with_a_version(watched: Watched) -> None:
    """Another run begins with the version that this one has published,
    and a third one with a version that does not exist.
    """
    with watched.calls.of("StartRun"):
        watched.start("next", base_version=1)
        with pytest.raises(ModelNotFound):
            watched.start("none", base_version=9)
        with pytest.raises(ModelNotFound, match="no live version"):
            watched.start("none", base_version="live")
    models = watched.stores.models
    base = read_record(models, keys.model_file("toy", 1, keys.MANIFEST_FILE), Manifest)
    frozen = SPEC.model_copy(update={"features": SPEC.x})
    with (
        watched.calls.of("StartRun"),
        patch("edgetrain.server.state.base_weights.read_record", return_value=frozen),
        patch("edgetrain.server.state.base_weights.compute_features", lambda _, __, x: x),
    ):
        plan_stored_carry(models, base.model_copy(update={"lineage": Lineage()}), "p1")
    private = base.model_copy(update={"version": 99, "lineage": Lineage(epsilon=1)})
    with watched.calls.of("StartRun"):  # as for a forced measurement
        apply_lapse(private, models.get)
        record_lapse(models, private, "it was measured")


def measure_a_version(watched: Watched) -> None:
    """Record runs without rounds: with a worse result of a version that is not in use, of one that is,
    and with a good result.
    """

    def measure(run: str, *, is_alarming: bool) -> None:
        watched.start(run, rounds=0, base_version=1)
        request = RoundRequest(run_id=run, round=1, is_last=True)
        with patch("edgetrain.server.rounds.evaluate_version.judge_worsening", return_value=(is_alarming, "")):
            twice(
                watched,
                "EvaluateModel",
                partial(evaluate_model, watched.stores, watched.sessions, watched.programs, request),
            )  # type: ignore[arg-type]

    measure("measure-1", is_alarming=True)
    with patch("edgetrain.server.state.fleet.attention.find_live_version", return_value=1):
        measure("measure-2", is_alarming=True)
    measure("measure-3", is_alarming=False)


def begin_in_private(watched: Watched) -> None:
    """Record the special parts of a private run's first rounds. Records of the previous round are another run's."""
    watched.start("private", privacy={"noise_multiplier": 1.0}, clients_per_round=5, cohort={"lambda": 4, "device": 1})
    watched.stores.state_table.change_privacy_budget("toy", lambda budget: budget.model_copy(update={"epsilon": 50.0}))
    for number in (1, 2):
        twice(watched, "ReservePrivacy", lambda number=number: watched.reserve(number, "private"))
        if number == 1:
            twice(watched, "SelectClients", lambda: watched.select(1, "private"))
            spent = SpentPrivacy(epsilon=1, delta=1e-5, next_clip_norm=0.2)
            closed = watched.closed().model_copy(update={"privacy": spent})
            write_record(watched.stores.runs, keys.closed_round("private", 1), closed)
    watched.stores.state_table.change_privacy_budget("toy", lambda budget: budget.model_copy(update={"epsilon": None}))


#: A user's own strategy with a state on both sides, and a model for each client.
STRATEGY = b"""
from dataclasses import dataclass
@dataclass
class Fading:
    def init(self, params): return {"m": params * 0.0}
    def apply(self, params, state, sums): return (params + state["m"] + sums.mean()).astype("float32"), {"m": sums.mean()}
    def client(self, work):
        trained = work.train()
        work.state = dict(trained.weights)
        return trained.update
    def own_model(self, weights, state): return state or weights
"""  # noqa: E501
#: A user's own rule, whose clients keep state.
RULE = b"""
class Mean:
    def combine(self, deltas, weights, fraction_bits): return deltas.mean(0)
    def client(self, work): return work.train().update
"""
#: A strategy with a state, so that a state is read and written; clients' own test data, so that they are read;
#: statistics that clients keep; a device that measures.
GIVEN: dict[str, Any] = {
    "clients_per_round": 7,
    "cohort": {"lambda": 6, "device": 1},
    "rounds": 2,
    "updates_per_tile": 3,
    "target": {"metric": "accuracy", "value": 1.0},
    "strategy": {"name": "own", "code": sha256(STRATEGY).hexdigest()},
    "evaluation_clients": 2,
    "norm_statistics": "local",
    "budget_dollars": 1_000.0,
    "device_metrics": True,
}


def execute_round(watched: Watched, number: int) -> None:
    twice(watched, "SelectClients", lambda: watched.select(number))
    twice(watched, "InviteDevices", lambda: watched.invite(watched.waiting, number))
    contribute(watched)
    *others, odd = watched.cohort(number)
    if number == 1:  # an update without a receipt: one step finds it missing, another refuses it
        watched.stores.runs.put_once(keys.update(RUN, number, odd), b"no tensors")
    twice(watched, "TrainClient", lambda: watched.train(others, number))
    if number == 1:
        with watched.calls.of("TrainClient"):
            watched.train([odd], number)
    tiles = twice(watched, "SealRound", lambda: watched.seal(number))
    if number == 2:  # it was missing before, and is late now
        with watched.calls.of("TrainClient"):
            watched.train([odd], number)
    if number == 2:  # a round has begun and is not closed, so its clients are read from the state table
        twice(watched, "WriteReport", watched.report)
    for tile in tiles:
        twice(watched, "AggregateTile", lambda tile=tile: watched.aggregate(tile, number))
    twice(watched, "CloseRound", lambda: watched.close(number))
    twice(watched, "EvaluateModel", lambda: watched.evaluate(number))


def contribute(watched: Watched) -> None:
    """Send the update or the tally of one device. The requests of the API's functions are not recorded here."""
    ticket = watched.contributors.ticket("d-1", "toy", METRICS, CODE + GIVEN["strategy"]["code"])
    assert ticket is not None
    tally = pack_tally(np.zeros(tally_size(CENTRED), np.int64))
    if ticket.is_evaluation:
        watched.contributors.evaluate(ticket, tally)
    else:  # it announces a tally and sends none, so that one is missing
        train = partial(update_of, specs=CENTRED.weights, kept=CENTRED.statistics)
        watched.contributors.contribute(ticket, train, can_measure=True)


def evaluate_on_devices(watched: Watched, number: int) -> None:
    kept = watched.stores
    last = RoundRequest(run_id=RUN, round=number, is_last=True)
    invitation = InviteDevicesRequest(**dict(last), task_token="waiting")
    twice(watched, "InviteDevices", partial(invite_devices, kept, watched.waiting, invitation, clock=watched.clock))
    contribute(watched)
    twice(watched, "EvaluateModel", partial(evaluate_model, kept, watched.sessions, watched.programs, last))  # type: ignore[arg-type]


def play_with_a_site(watched: Watched) -> None:
    """Record a run while the operator has no data.

    It has a target, so that a resumed run reads the metrics that the site has reported.
    """
    run = "with-sites"
    kept = watched.stores
    clock = watched.clock
    row = SiteRow(name=SITE, device="d-site", account=None, tasks=("toy",), wake=None, joined_at="2026-01-01T00:00:00Z")
    site_store(kept).change_site(SITE, lambda _: row)
    strategy = {"name": "own", "code": sha256(RULE).hexdigest(), "rule": "combine"}
    given = {"sites": [SITE], "clients_per_round": 1, "rounds": 3, "target": GIVEN["target"], "strategy": strategy}

    def invite(request: RoundRequest) -> None:
        invitation = InviteDevicesRequest(**dict(request), task_token="waiting")
        step = partial(invite_devices, kept, watched.waiting, invitation, clock=clock, wake=lambda *_: None)
        twice(watched, "InviteDevices", step)
        answer_as_the_site(watched, run)

    def evaluate(request: RoundRequest) -> None:
        step = partial(evaluate_model, kept, watched.sessions, watched.programs, request, clock=clock)  # type: ignore[arg-type]
        twice(watched, "EvaluateModel", step)

    for number in (1, 2, 3):
        request = RoundRequest(run_id=run, round=number)
        twice(watched, "StartRun", partial(watched.start, run, **given))
        twice(watched, "SelectClients", partial(watched.select, number, run))
        invite(request)
        for tile in twice(
            watched, "SealRound", partial(seal_round, kept, SealRoundRequest(**request.model_dump()), clock=clock)
        ).tiles:
            summing = AggregateTileRequest(run_id=run, round=number, tile=tile)
            twice(watched, "AggregateTile", partial(aggregate_tile, kept, summing))
        twice(watched, "CloseRound", partial(close_round, kept, request, clock=clock))
        evaluate(request)
    invite(last := RoundRequest(run_id=run, round=3, is_last=True))
    evaluate(last)
    twice(watched, "PublishModel", partial(publish_model, kept, PublishModelRequest(run_id=run), clock=clock))
    twice(watched, "WriteReport", partial(write_report, kept, WriteReportRequest(execution_arn=ARN + run)))


def answer_as_the_site(watched: Watched, run: str) -> None:
    """Ask for the site's work, and answer with a tally, and with an update if the work is training."""
    rounds = watched.contributors.rounds
    sites = site_store(watched.stores)
    caller = {"site": SITE, "device": "d-site", "token": uuid4().hex, "until": str(watched.now + 300)}
    ticket = get_site_work(rounds, sites, Request(query=f"run={run}", caller=caller)).body
    assert isinstance(ticket, SiteTicket)
    assert ticket.training is not None
    result = SiteResult(tally=pack_tally(np.zeros(tally_size(CENTRED), np.int64)))
    answer = SiteAnswer(run_id=run, ticket=ticket.ticket, result=result)
    if ticket.terms.work == "train":
        rounds.runs.put_once(keys.update_parts(run, ticket.terms.round, SITE) + "0", b"an abandoned part")
        update = update_of(ticket.training, CENTRED.weights)
        sent = {"offer": offer_of(ticket.training, update), "update": base64.b64encode(update).decode()}
        answer = answer.model_copy(update=sent)
    request = Request(body=answer.model_dump_json().encode(), caller=caller)
    add_site_answer(rounds, sites, watched.contributors.devices, request)


def play_in_company(watched: Watched, patch: pytest.MonkeyPatch) -> None:
    """Record two concurrent attempts of one step, which meet at a write-once put, and sums that need several parts."""
    missed = S3ObjectStore.get
    patch.setattr(S3Writer, "PART_BYTES", 8)
    patch.setattr("moto.settings.S3_UPLOAD_PART_MIN_SIZE", 1)
    for state, step in (
        ("StartRun", lambda: watched.start(**GIVEN)),
        ("SelectClients", lambda: watched.select(2)),
        ("SealRound", lambda: watched.seal(2)),
        ("AggregateTile", lambda: watched.aggregate(0, 2)),
        ("CloseRound", lambda: watched.close(2)),
        ("EvaluateModel", lambda: watched.evaluate(2)),
    ):
        absent = ABSENT_AT_FIRST[state]
        seen: set[str] = set()

        def get(
            store: S3ObjectStore, key: str, *, absent: str = absent, seen: set[str] = seen, **version: Any
        ) -> bytes:
            if key == absent and key not in seen:
                seen.add(key)
                return missed(store, keys.run_record("nobody"))
            return missed(store, key, **version)

        patch.setattr(S3ObjectStore, "get", get)
        with watched.calls.of(state):
            step()
    patch.setattr(S3ObjectStore, "get", missed)
    twice(
        watched,
        "PublishModel",
        partial(publish_model, watched.stores, PublishModelRequest(run_id="with-sites"), clock=watched.clock),
    )
    found = S3ObjectStore.find
    patch.setattr(
        S3ObjectStore,
        "find",
        lambda store, key, **version: None if key == keys.global_model(RUN, 0) else found(store, key, **version),
    )
    with watched.calls.of("StartRun"):
        watched.start(**GIVEN)
    patch.setattr(S3ObjectStore, "find", found)


#: The record that shows a step that it has already run.
ABSENT_AT_FIRST = {
    "StartRun": keys.run_record(RUN),
    "SelectClients": "",
    "SealRound": keys.sealed_round(RUN, 2),
    "AggregateTile": keys.tile_result(RUN, 2, 0),
    "CloseRound": keys.closed_round(RUN, 2),
    "EvaluateModel": keys.evaluated_round(RUN, 2),
}


#: All roles of the stack whose functions run a step.
ROLES = [
    *(f"{state}FunctionRole" for state in STATES),
    *(f"{name}Role" for name, _ in CLIENT_ROLES.values()),
    "NoiseRole",
]


def granted(assembly: Assembly, role: str) -> set[Need]:
    """Return actions on patterns."""
    found = set()
    for line in grants(assembly.resources(FEDERATED, "AWS::IAM::Role")[role]):
        action, resource, *named = line.split(" ")
        if not action.startswith(BESIDE):
            store, _, pattern = resource.removeprefix("${").partition(".Arn}")
            found.add(Need(action, store, named[0] if named else pattern.removeprefix("/")))
    return found


def covers(grant: Need, need: Need) -> bool:
    """Replace the policy variables by the session's tags, as IAM does."""
    pattern = grant.key
    if need.acting:
        run, client = need.acting
        pattern = pattern.replace("${aws:PrincipalTag/run}", run).replace("${aws:PrincipalTag/client}", client)
    return grant[:2] == need[:2] and fnmatchcase(need.key, pattern)


@pytest.mark.essential
@pytest.mark.parametrize("role", ROLES)
def test_a_role_grants_what_its_step_asks_for(aws: Assembly, needed: dict[str, set[Need]], role: str) -> None:
    given = granted(aws, role)
    assert [need for need in needed.get(role, ()) if not any(covers(grant, need) for grant in given)] == []


@pytest.mark.parametrize("role", ROLES)
def test_a_role_grants_nothing_that_its_step_never_asks_for(
    aws: Assembly, needed: dict[str, set[Need]], role: str
) -> None:
    objects = {grant for grant in granted(aws, role) if grant.action != "s3:ListBucket"}
    # The handler reads this row before it calls the step (tests/unit/migrations/test_deployment.py).
    objects -= {Need("dynamodb:GetItem", "LedgerTable", "MIGRATION", None)}
    # Only a large fleet has a stored summary (tests/unit/server/state/test_fleet_load.py).
    if role == "StartRunFunctionRole":
        objects.remove(Need("dynamodb:GetItem", "LedgerTable", "REPORTERS-PROGRESS", None))
    assert [grant for grant in sorted(objects) if not any(covers(grant, need) for need in needed.get(role, ()))] == []


#: Folders and partitions in which each client has its own part.
OWN = re.compile(
    r"/(?:clients|client-tests|updates)/(?P<file>[^/]+)\.safetensors$|^RUN#[^#]+#CLIENT#(?P<row>.+)$|^client-state/(?P<state>[^/]+)/"
)


def test_what_is_done_in_a_clients_name_concerns_this_client(needed: dict[str, set[Need]]) -> None:
    """Whatever the roles grant, no step uses a client's session for another client's data,
    or accesses clients' data without a session.
    """
    assert "TrainClientFunctionRole" not in needed
    for name, _ in CLIENT_ROLES.values():
        asked = {
            (owned["file"] or owned["row"] or owned["state"], need.acting)
            for need in needed[f"{name}Role"]
            if (owned := OWN.search(need.key))
        }
        assert len(asked) > 1
        assert [(client, acting) for client, acting in asked if acting != (RUN, client)] == []
