"""Half a year of weekly retraining with faults, in which no person ever promotes a version.

A nearest-centroid classifier learns from four devices, of which only the last has the last class. Untouched examples
judge the live model. The decision, the yardstick, the pause and the fate of a release are those of RunSchedules.
"""

from typing import NamedTuple

import numpy as np
import pytest

from edgetrain.contracts.schedules import format_time
from edgetrain.contracts.yardsticks import FoundExamples, ReleaseTerms, TrainingData, Yardstick
from edgetrain.models.evaluation.yardsticks import raise_yardstick
from edgetrain.server.comparison.decision import Decision
from edgetrain.server.comparison.evidence import read_live_terms, record_yardstick
from edgetrain.server.comparison.facts import Scores, TrackRecord
from edgetrain.server.comparison.gate import decide_going_live
from edgetrain.server.operations.schedules.planning import make_attempt
from tests.helpers.fakes.schedules import DAY, PLAN, Scheduled
from tests.helpers.gate import decide_today

CLASSES = 4
DEVICES = 4
WEEKS = 26
#: A device's training examples in a week, and its test examples.
EXAMPLES = 200
CLEARLY_WORSE = 0.1
FAULTS = ("absent device", "wrong labels", "deleted labels", "halt", "rollback")


class Model(NamedTuple):
    centroids: np.ndarray
    published: Yardstick


def measure(centroids, x, y):
    is_right = np.linalg.norm(x[:, None] - centroids, axis=2).argmin(1) == y
    classes = {
        str(one): FoundExamples(examples=(y == one).sum(), right=is_right[y == one].sum()) for one in np.unique(y)
    }
    return Yardstick(metrics={"accuracy": is_right.mean()}, test_examples=len(y), classes=classes)


class Fleet:
    """Devices whose sensors age, so that a model has to be retrained, and the schedule that does so."""

    def __init__(self, seed, decide):
        self.rng = np.random.default_rng(seed)
        self.decide = decide
        self.centres = 3.5 * np.eye(CLASSES)
        self.models = {1: self.train(None, 0)[0]}
        self.cloud = Scheduled()
        self.cloud.rollouts.roll_out(self.cloud.versions[0], 100)
        self.cloud.set(rollout=PLAN, next_at="2100-01-01T00:00:00.000+00:00")  # due only when it is asked

    def draw(self, y):
        return self.centres[y] + self.rng.normal(size=(len(y), CLASSES)), y

    def train(self, fault, faulty):
        """Return a new model, and test examples that have the same fault as its training examples."""
        parts = []
        for device in range(DEVICES):
            x, y = self.draw(self.rng.choice([0, 3] if device == 3 else [0, 1, 2], 2 * EXAMPLES))
            if fault == "rollback" or (fault == "wrong labels" and device == faulty):
                y = np.array([3, 2, 1, 0])[y]  # if all devices swap labels, only a person can notice it
            kept = y != faulty if fault == "deleted labels" else slice(None)
            if fault != "absent device" or device != faulty:
                parts.append((x[kept], y[kept]))
        x, y = map(np.concatenate, zip(*parts, strict=True))
        test = (x[1::2], y[1::2])
        x = x[::2]
        y = y[::2]
        centroids = np.array([x[y == one].mean(0) if one in y else np.full(CLASSES, np.inf) for one in range(CLASSES)])
        training = TrainingData(clients=len(parts), min_examples=len(y), max_examples=len(y))
        return Model(centroids, measure(centroids, *test).model_copy(update={"training": training})), test

    def retrain(self, fault):
        """Decide on a new version, and let RunSchedules release it.

        Return whether it beat the live one and was still refused.
        """
        cloud = self.cloud
        live = cloud.served
        new, test = self.train("rollback" if fault == "halt" else fault, self.rng.integers(DEVICES))
        today = measure(self.models[live].centroids, *test)
        scores = Scores("accuracy", new.published.metrics, live, today.metrics, examples=today.test_examples)
        earlier = read_live_terms(cloud.stores, cloud.versions[live - 1]).earlier
        terms = ReleaseTerms(live_version=live, live=self.models[live].published, earlier=earlier)
        record = TrackRecord(new.published, terms, finds=new.published.classes, live_finds=today.classes)
        if not self.decide(scores, record).is_good_enough:
            return decide_today(scores).is_good_enough
        version = cloud.publish().version
        self.models[version] = new
        attempt = make_attempt(cloud.row, format_time(cloud.now)).replace(
            phase="rolling_out", live_version=live, version=version
        )
        record_yardstick(cloud.models, "toy", version, raise_yardstick(terms, new.published))
        cloud.schedules.replace(cloud.row, current=attempt)
        self.play_stages(fault)
        return False

    def play_stages(self, fault):
        cloud = self.cloud
        cloud.tick()
        if fault == "halt":
            cloud.halt()
            cloud.tick()
        else:
            cloud.pass_stages()
            cloud.promote()
        if fault == "rollback":
            cloud.rollouts.roll_back("toy")
            cloud.tick()
            cloud.promote()
        assert cloud.row.is_paused == (fault in ("halt", "rollback"))
        assert cloud.served == cloud.devices.rollout("toy").settled_version
        cloud.schedules.set_paused(cloud.row, None)


def find_violations(seed, decide, faults=FAULTS):
    fleet = Fleet(seed, decide)
    were_live = {1}
    for _ in range(WEEKS):
        fleet.cloud.now += 7 * DAY
        fleet.centres[:, 0] += 0.2
        fault = fleet.rng.choice(faults) if fleet.rng.random() < 0.6 else None
        is_refused = fleet.retrain(fault)
        were_live.add(live := fleet.cloud.served)
        untouched = fleet.draw(np.arange(1000) % CLASSES)
        scores = {one: measure(fleet.models[one].centroids, *untouched).metrics["accuracy"] for one in were_live}
        if scores[live] < max(scores.values()) - CLEARLY_WORSE:
            yield "the live model got clearly worse"
        if fault is None and is_refused:
            yield "good retraining was not promoted"


@pytest.mark.parametrize("seed", range(8))
def test_the_live_model_never_gets_clearly_worse_and_good_retraining_is_promoted(seed):
    assert [*find_violations(seed, decide_going_live)] == []


@pytest.mark.parametrize("fault", FAULTS[:3])
def test_a_decision_by_todays_examples_fails_with_each_fault_in_the_data(fault):
    assert "the live model got clearly worse" in find_violations(0, lambda scores, _: decide_today(scores), [fault])


def test_a_decision_that_never_promotes_fails():
    assert "good retraining was not promoted" in find_violations(0, lambda *_, **__: Decision(("worse",), ""))
