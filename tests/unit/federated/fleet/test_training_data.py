"""Input is judged by the rows that devices have trained on,
and not by the sample from which the task has its scales.
"""

import numpy as np
import pytest

from edgetrain import limits
from edgetrain.contracts.drift import EMPTY_REFERENCE, Reference, Watch
from edgetrain.federated.fleet.drift import advance_watch, find_outside
from edgetrain.federated.fleet.drift_words import describe_drift
from edgetrain.federated.learners.base import Step
from edgetrain.inputs.tables.columns import Category, Columns, Number
from edgetrain.models.inference.answers import Answers
from edgetrain.models.inference.counting import Monitor
from edgetrain.models.inference.interfaces import describe_interface
from edgetrain.server.rounds.training_counts import find_training_counts, record_training_counts
from edgetrain.storage.folder import FolderStore
from tests.helpers.boosting import make_batch, make_learner
from tests.helpers.fakes.predictors import spec_for

#: From a sample of small machines in one hall, all with 230 volts.
COLUMNS = Columns(Number("size", 60, 2), Number("volts", 230, 23), Category("hall", ["east"]))
INTERFACE = describe_interface(spec_for((3,), ("wear",), "regression", table_columns=COLUMNS.to_json()))
SMALL = (60, 230, 1)
LARGE = (120, 400, 0)
HUGE = (900, 6_000, 0)
UNKNOWN = Reference.model_validate_json(EMPTY_REFERENCE)


def make_rows(kind, count=300, seed=0):
    size, volts, is_east = kind
    sizes = np.random.default_rng(seed).normal(size, size / 30, count)
    return np.column_stack([sizes, np.full(count, volts), np.full(count, is_east)]).astype(np.float32)


@pytest.fixture
def train(tmp_path):
    """Returns the reference after some rounds, given the rows of each round's clients."""

    def train_rounds(*rounds):
        learner = make_learner(COLUMNS)
        runs = FolderStore(tmp_path)
        model = learner.make_initial_model()
        for number, clients in enumerate(rounds, 1):
            step = Step(number, 0)
            total = sum(learner.compute_sums(model, make_batch(x, x[:, :1]), step).sums for x in clients)
            if (counts := learner.count_columns(model, total, step)) is not None:
                record_training_counts(runs, "run", number, counts)
            model = learner.compute_next_model(model, total, step)
        return Reference(counts=find_training_counts(runs, "run", len(rounds)))

    return train_rounds


def judge(reference, *days):
    """Return the last day's judgement, the names of its notes, and whether it would be judged at once."""
    monitor = Monitor(INTERFACE, COLUMNS, reference)
    watch = Watch(version=1)
    for x in days:
        values = monitor.meter.measure(x)
        counts = monitor.count(values, Answers(INTERFACE, np.zeros((len(x), 1))))
        is_urgent = find_outside(counts, reference.counts, watch.last_day) is not None
        watch = advance_watch(watch, counts, reference.counts, ends_day=True)
    return watch.drift, [one.name for one in monitor.find_outliers(values, str)], is_urgent


@pytest.mark.parametrize("rounds", [1, 3, 9])
@pytest.mark.parametrize("kind", [SMALL, LARGE, HUGE])
def test_input_like_any_devices_training_rows_is_no_fault(train, rounds, kind):
    reference = train(*[[*map(make_rows, (SMALL, LARGE, HUGE))]] * rounds)
    drift, notes, is_urgent = judge(reference, make_rows(kind, seed=1), make_rows(kind, seed=2))
    assert (drift.is_faulty, notes, is_urgent) == (False, [], False)


def test_another_unit_is_a_fault_on_the_first_day(train):
    reference = train(*[[make_rows(SMALL), make_rows(LARGE)]] * 3)
    drift, notes, is_urgent = judge(reference, make_rows(LARGE) * np.float32([2.54, 1, 1]))
    assert describe_drift(drift).startswith("gets input far outside the training data: size is not between")
    assert (notes, is_urgent) == (["size"], True)


@pytest.mark.parametrize("present", [range(4), range(4, 12)])
def test_a_device_counts_that_was_there_in_only_some_rounds(train, present):
    rounds = [[make_rows(SMALL), *([make_rows(HUGE)] if number in present else [])] for number in range(12)]
    drift, notes, _ = judge(train(*rounds), make_rows(HUGE, seed=1))
    assert (drift.is_faulty, notes) == (False, [])


def test_the_histograms_show_no_small_group(train):
    rows = make_rows(SMALL)
    rows[:3, 0] = 5_000
    size, volts = train(*[[rows]] * 4).counts.histograms
    assert min(size.bins.values()) >= limits.MIN_GROUP
    assert max(size.bins) <= np.rint(4 * np.arcsinh((rows[3:, 0].max() - 60) / 2))
    assert volts.bins == {0: 300}


def test_where_nothing_is_known_only_the_first_days_judge():
    drift, notes, is_urgent = judge(UNKNOWN, make_rows(HUGE), make_rows(HUGE, seed=1))
    assert (drift.state, notes, is_urgent) == ("steady", [], False)
    assert judge(UNKNOWN, make_rows(HUGE))[0].state == "learning"
    drift, notes, is_urgent = judge(UNKNOWN, make_rows(LARGE), make_rows(LARGE) * np.float32([2.54, 1, 1]))
    assert describe_drift(drift).startswith("gets input far outside that of its first days: size is not between")
    assert (notes, is_urgent) == ([], True)
