"""A run without rounds measures the imported test set by subgroup."""

import numpy as np
import pytest
from sklearn.metrics import accuracy_score

from edgetrain import keys
from edgetrain.contracts import InputSpec, RoundRequest
from edgetrain.errors import InvalidRunInput
from edgetrain.federated.weights import decode
from edgetrain.inputs.tables.columns import Columns, Number
from edgetrain.inputs.tables.grouping import name_groups, plan_grouping
from edgetrain.server.history.reading import read_facts
from edgetrain.server.rounds.evaluate_model import evaluate_model
from tests.helpers.fakes.programs import SPEC
from tests.helpers.rounds.federation import RUN, Federation, put_data, put_program, put_version


def describe(*columns: Number):
    return SPEC.model_copy(update={"input_spec": InputSpec(columns=Columns(*columns).to_json())})


@pytest.fixture
def published():
    federation = Federation()
    put_program(federation.stores, made=describe(Number("a", mean=0), Number("b"), Number("c")))
    put_data(federation.stores, 10, test_examples=300)
    put_version(federation.stores)
    return federation


def test_small_groups_are_hidden_and_the_others_exact(published: Federation):
    published.start(rounds=0, base_version=1, by="b=-2.2,-1,0")
    evaluate_model(
        published.stores, published.sessions, published.programs, RoundRequest(run_id=RUN, round=1, is_last=True)
    )
    results = read_facts(published.stores, RUN).evaluation.subgroups
    assert [(group.is_hidden, group.examples is None) for group in results.groups[:2]] == [(True, True)] * 2
    assert "are hidden" in results.notes[0]
    test = decode(published.stores.data.get(keys.test_data("toy", "d1")))
    model = decode(published.stores.models.get(keys.model_file("toy", 1, keys.WEIGHTS_FILE)))
    answers = (test["x"] @ model["kernel"] + model["bias"]).argmax(1)
    bands = np.digitize(test["x"][:, 1], [-2.2, -1, 0])
    assert 0 < (bands == 0).sum() < 10
    for band in (2, 3):
        rows = bands == band
        assert results.groups[band].score == pytest.approx(accuracy_score(test["label"][rows], answers[rows]))


@pytest.mark.parametrize(
    ("given", "message"),
    [
        ({"by": "b"}, "no mean of it, to choose bands by"),
        ({"by": "a", "cohort": {"device": 3}, "clients_per_round": None}, "devices do not measure by group"),
        ({"by": "a", "publish": True, "thresholds": {"yes": 0.3}}, "none with publish"),
    ],
)
def test_what_cannot_have_groups_is_refused(published: Federation, given: dict, message: str):
    with pytest.raises(InvalidRunInput, match=message):
        published.start(rounds=0, base_version=1, **given)


@pytest.mark.parametrize(
    ("mean", "deviation", "cuts"),
    [
        (64.27, 10.49, (50, 60, 70, 80)),
        (0.0143, 0.1189, (1,)),
        (3.25, 0.9305, (1, 2, 3, 4, 5, 6)),
        (0.31, 0.11, (0, 0.2, 0.3, 0.4)),
        (52_000, 21_000, (20_000, 40_000, 60_000, 80_000)),
    ],
)
def test_bands_have_round_ends_and_separate_codes(mean: float, deviation: float, cuts: tuple):
    grouping = plan_grouping(describe(Number("a", mean=mean, deviation=deviation)), "a")
    assert grouping.cuts == cuts
    assert name_groups(grouping)[-2:] == [f"{cuts[-1]} or more", "(missing)"]
