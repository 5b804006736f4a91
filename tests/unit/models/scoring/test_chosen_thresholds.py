"""The thresholds that an operator types."""

import numpy as np
import pytest

from edgetrain.errors import UsageError
from edgetrain.models.scoring.chosen_thresholds import choose_thresholds
from tests.helpers.fakes.programs import SPEC

PUMPS = SPEC.model_copy(update={"labels": ("fails", "works"), "thresholds": (0.04, 0.96)})
THREE = SPEC.model_copy(update={"labels": (">=50K", "a, b", "1"), "thresholds": (0.2, 0.2, 0.6)})


@pytest.mark.parametrize(
    "given",
    [
        *("fails=0.1", " Fails = .1 ", "fails=0,1", "fails=10%", "works=90 %", "0.1", "0,1", "10%", "1e-1", 0.1),
        *(np.float64(0.1), ["fails=0.1"], "fails=0,1,works=0,9", {"fails": "10%"}, {0: 0.1}, "fails=9.9%; works=89.1%"),
    ],
)
def test_what_people_type_is_read(given):
    assert choose_thresholds(PUMPS, given) == (0.1, 0.9)


def test_the_other_classes_keep_their_proportions_and_names_stay_text():
    assert choose_thresholds(THREE, ">=50K=0.6") == (0.6, 0.1, 0.3)
    assert choose_thresholds(THREE, ["a, b=0.1", "1=0.5"]) == (0.4, 0.1, 0.5)
    assert choose_thresholds(THREE.with_thresholds(None), {1: 0.1}) == (0.45, 0.45, 0.1)


def test_a_number_alone_is_for_the_class_that_is_known_to_be_rare():
    assert choose_thresholds(PUMPS.with_thresholds((0.7, 0.3)), 0.2, rare="fails") == (0.2, 0.8)


@pytest.mark.parametrize(
    ("model", "given", "named"),
    [
        (PUMPS, "broken=0.1", "class 'broken': expected each of fails, works"),
        (PUMPS, "fails=10", "10.0 for the class 'fails': expected a probability"),
        (PUMPS, "fails=0", "above 0"),
        (PUMPS, float("nan"), "nan for the class 'fails'"),
        (PUMPS, "fails", "'fails' is not a number"),
        (PUMPS, "fails=", "'' is not a number"),
        (PUMPS, True, "True is not a number"),
        (PUMPS, ["0.1", "fails=0.2"], "'fails' has two thresholds"),
        (PUMPS, ["fails=0.6", "works=0.6"], "add up to 1.2 for all classes: expected a sum of 1.*leave out one class"),
        (PUMPS, "fails=2%; works=18%", "add up to 0.2 for all classes"),
        (PUMPS, {}, "no threshold is given"),
        (PUMPS.with_thresholds(None), "0.1", "names no class.*as in works=0.1"),
        (THREE, "0.1", "names no class, and there are 3"),
        (THREE, [">=50K=0.6", "1=0.4"], "leaves nothing for the class 'a, b'"),
        (SPEC.model_copy(update={"kind": "regression"}), "yes=0.1", "and toy does not"),
    ],
)
def test_the_rest_is_refused_by_name(model, given, named):
    with pytest.raises(UsageError, match=named):
        choose_thresholds(model, given)
