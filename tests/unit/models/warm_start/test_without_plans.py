"""Trainers and early versions have no plan, so only unambiguous shapes show their layers.

Runs begin with the carried weights.
"""

import os

import numpy as np
import pytest

from edgetrain import keys
from edgetrain.contracts import InputSpec, RunRecord, TaskSpec
from edgetrain.federated.weights import decode
from edgetrain.models.warm_start.carry import plan_carry
from edgetrain.models.warm_start.layers import CannotCarry
from edgetrain.runs.planning import check_as_caller
from edgetrain.server.state.run_context import StoredContext
from edgetrain.server.validation.plan import check_plan
from edgetrain.tables import Columns, Number
from tests.helpers.fakes.programs import SPEC
from tests.helpers.rounds.federation import RUN, Federation, put_data, put_program, put_version


def trainer(labels="abc", names="pq", hidden=5, mean=0.0, **more):
    """Return the spec of a network in PyTorch's layout."""
    shapes = {
        "0.weight": (hidden, len(names)),
        "0.bias": (hidden,),
        "2.weight": (len(labels), hidden),
        "2.bias": (len(labels),),
    }
    own = {
        "labels": [*labels],
        "weights": [{"name": name, "shape": shape} for name, shape in shapes.items()],
        "x": {"name": "x", "shape": [len(names)]},
        "input_spec": InputSpec(columns=Columns(*(Number(name, mean) for name in names)).to_json()),
        "trainer": {"file": "t.py", "code": "0" * 64},
    }
    return TaskSpec.model_validate(SPEC.model_dump() | own | more)


def test_a_trainer_gets_its_rows_and_columns_by_name():
    old = trainer()
    new = trainer("dcea", "rqp")
    rng = np.random.default_rng(3)
    base, fresh = ({one.name: rng.random(one.shape, np.float32) for one in spec.weights} for spec in (old, new))
    carry = plan_carry(old, new)
    carried = carry.apply(base, fresh)

    assert carried["0.weight"].tolist() == [[0, q, p] for p, q in base["0.weight"]]
    for name in ("2.weight", "2.bias"):
        np.testing.assert_array_equal(carried[name][[3, 1]], base[name][[0, 2]])
    assert "2 of its 3 classes and 2 of its 2 inputs" in carry.notes[0]
    assert carry.notes[1:] == ("Starting fresh: class d, class e, column r.", "Dropped: class b.")


@pytest.mark.parametrize(
    ("old", "new", "cause"),
    [
        (trainer(hidden=3), trainer("cab", hidden=3), "which weights belong to them .*restore the labels a, b, c"),
        (trainer(hidden=2), trainer(names="qp", hidden=2), r"which weights read them \(0.weight"),
        (trainer(), trainer(mean=1.0), "deviation of p, q has changed.*copy the earlier values"),
        (trainer(), trainer(names="rs"), r"none of its inputs \(p, q\)"),
        (trainer(input_spec=InputSpec()), trainer(names="pqr"), "inputs without names"),
        (trainer(), trainer("ab", kind="regression"), "it is for classification"),
    ],
)
def test_nothing_is_guessed(old, new, cause):
    with pytest.raises(CannotCarry, match=f"{cause}.*leave out base_version"):
        plan_carry(old, new)


@pytest.mark.parametrize("strategy", ["fedavg", "scaffold"])
def test_a_run_begins_with_the_same_carried_weights_after_an_interrupted_start(strategy, monkeypatch):
    federation = Federation()
    given = {"base_version": 1, "strategy": {"name": strategy}}
    stores = federation.stores
    put_data(stores, 6)
    put_program(stores, made=SPEC.model_copy(update={"labels": ("no", "yes")}))
    put_version(stores)
    put_program(stores, "p2", 2, SPEC.model_copy(update={"labels": ("yes", "no")}))
    planned = check_plan(StoredContext(stores, None), {"task": "toy", **given}).run.carried
    with monkeypatch.context() as patched:
        patched.setattr("edgetrain.server.rounds.start_run._put_initial_model", lambda *_: None)
        federation.start(**given)
    put_program(stores, "p3")
    federation.start(**given)

    for name, array in decode(stores.models.get(keys.model_file("toy", 1, keys.WEIGHTS_FILE))).items():
        np.testing.assert_array_equal(decode(federation.model(0))[name], array[..., ::-1])
    assert federation.record(keys.run_record(RUN), RunRecord).carried == planned != ()


def test_the_check_of_a_base_version_hides_what_litert_prints(capfd):
    check_as_caller(lambda *_: os.write(2, b"INFO: a delegate"), None, {"base_version": 1})
    assert capfd.readouterr().err == ""
