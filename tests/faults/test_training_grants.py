"""Every permission of central training is necessary: without any single statement, a training that uses it fails.

This corresponds to tests/integration/grants, but runs here because a training takes seconds in this cloud.
`make test-all` checks a sample (`--grant-seed`), `make test-grants` all statements.
"""

import hashlib
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Final

import pytest

from edgetrain import keys
from edgetrain.aws import row_keys
from edgetrain.contracts import Feedback
from edgetrain.datasets.synthetic.scenes import draw_scene
from edgetrain.server.state.central.feedback import FeedbackStore
from edgetrain.storage.s3 import S3ObjectStore
from localcloud.iam.authoriser import Observed
from tests.helpers.cloud.roles import KNOWN, Roles, Statement, chosen, is_by_a_service, needed
from tests.helpers.cloud.session import say
from tests.helpers.faults.cloud import FaultyCloud
from tests.helpers.faults.training_cases import TOO_BAD
from tests.helpers.faults.trainings import Trainings

pytestmark = pytest.mark.timeout(3000)  # seconds for all tests together
SAMPLE: Final = 3
STACKS: Final = ("EdgetrainCentral", "EdgetrainInference")


@dataclass(frozen=True)
class Training:
    """A training with a special feature, and its expected end."""

    name: str
    served: bool = False
    changes: Mapping[str, Any] = field(default_factory=dict)
    status: str = "PROMOTED"


TRAININGS: Final = (
    Training("based", changes={"base_version": 1}),
    Training("served", served=True),
    Training("worse", changes=TOO_BAD, status="REJECTED"),
    Training("taught", served=True, changes={"min_feedback": 1}),
)


@dataclass(frozen=True)
class Granted:
    """The cloud with its roles, the kind of training that needs each statement, and IAM's decisions."""

    cloud: FaultyCloud
    roles: Roles
    needed: Mapping[Statement, Training]
    observed: frozenset[Observed]


def comes_to_its_end(cloud: FaultyCloud, kind: Training, name: str) -> bool:
    """Return whether the training ends as expected, with a report."""
    trainings: Trainings = cloud.served if kind.served else cloud.trainings
    cloud.injector.arm(name, (), lambda: None)
    with trainings.place(kind.changes) as changes:
        if "min_feedback" in changes:
            accept_feedback(cloud, changes["task"], name)
        ended = trainings.wait(trainings.start(name, name, changes))
    cloud.injector.disarm(name)
    status = trainings.status(name) if ended.status == "SUCCEEDED" else ended.status
    reports = cloud.runs.federation.runs.find(keys.training_file(name, keys.TRAINING_REPORT_FILE))
    say(f"{name}: {status} {ended.error}, {'a' if reports else 'no'} report")
    return status == kind.status and reports is not None


def accept_feedback(cloud: FaultyCloud, task: str, name: str) -> None:
    """Accept an image that no training has used."""
    body, _ = draw_scene(int.from_bytes(hashlib.sha256(name.encode()).digest()[:3]), 0, 0, held_out=False)
    federation = cloud.runs.federation
    row = Feedback(
        id=name,
        task=task,
        picture_key=keys.feedback_image(task, name, "jpg"),
        sha256=hashlib.sha256(body).hexdigest(),
        width=192,
        height=192,
        objects=((3, 0.1, 0.2, 0.5, 0.6),),
        labels=tuple("0123456789"),
        model_version=1,
        source="person",
        status="ACCEPTED",
        created_at="2026-01-01T00:00:00+00:00",
        reviewed_at="2026-01-01T00:00:00+00:00",
    )
    data = S3ObjectStore(cloud.connection.client("s3"), federation.outputs.data_bucket)
    store = FeedbackStore(cloud.connection.client("dynamodb"), federation.outputs.ledger_table, data)
    store.add(row, body, media_type="image/jpeg")


def is_of_trainings(statement: Statement) -> bool:
    """A function asks for the migration's progress only when it starts (tests/unit/migrations/test_deployment.py)."""
    is_ours = statement.role.startswith(STACKS) and not is_by_a_service(statement)
    return is_ours and row_keys.DYNAMO_MIGRATION not in statement.text


@pytest.fixture(scope="module")
def granted(cloud: FaultyCloud) -> Granted:
    roles = Roles(cloud.connection)
    found = {}
    observed = set()
    for number in range(len(cloud.trainings.places)):  # then each place has a live version
        assert comes_to_its_end(cloud, Training("first"), f"granted-first-{number}")
    for kind in TRAININGS:
        cloud.decisions.clear()
        assert comes_to_its_end(cloud, kind, f"granted-{kind.name}")
        decided = frozenset(cloud.decisions)
        observed |= decided
        for statement in needed(roles.statements(), sorted(decided, key=repr)):
            if is_of_trainings(statement) and not set(statement.actions) <= KNOWN:
                found.setdefault(statement, kind)
    return Granted(cloud, roles, found, frozenset(observed))


def test_no_role_was_denied_what_a_training_asks_for(granted: Granted) -> None:
    assert {(call.role_arn, call.action, call.resource) for call in granted.observed if not call.allowed} == set()


def test_what_no_training_needs_is_known(granted: Granted) -> None:
    """Unneeded statements must be in the list of known ones.

    Roles that were never assumed are excluded: FailTraining's, and another endpoint's.
    """
    taken = {call.role_arn.rpartition("/")[2] for call in granted.observed}
    idle = [
        statement
        for statement in granted.roles.statements()
        if statement.role in taken and statement not in granted.needed
    ]
    ours = [statement for statement in idle if is_of_trainings(statement)]
    # These trainings are too short to delete a checkpoint. The one at its time limit does (tests/integration/central).
    ours = [statement for statement in ours if statement.label != "JobRole: s3:DeleteObject"]
    # Endpoints count their answers (tests/integration/serving), but no promotion's self-test.
    ours = [one for one in ours if not (one.actions == ("dynamodb:PutItem",) and row_keys.DYNAMO_COUNTS in one.text)]
    unknown = [statement for statement in ours if not set(statement.actions) <= KNOWN]
    # SageMaker reads the first model from the CDK's assets when it starts a container, which no promotion makes it do.
    assert [(one.label, "-assets-" in one.text) for one in unknown] == [("ObjectsContainerRole: s3:GetObject", True)]


def test_a_training_needs_each_of_its_grants(granted: Granted, pytestconfig: pytest.Config) -> None:
    taken = chosen(list(granted.needed.items()), SAMPLE, pytestconfig)
    in_vain = []
    for number, (statement, kind) in enumerate(taken):
        say(f"{number + 1} of {len(taken)}: without {statement.label}")
        with granted.roles.without(statement):
            if comes_to_its_end(granted.cloud, kind, f"without-{number:03d}"):
                in_vain.append(statement.label)
    assert in_vain == []
    for kind in TRAININGS:
        assert comes_to_its_end(granted.cloud, kind, f"whole-again-{kind.name}")
