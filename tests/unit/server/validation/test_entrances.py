"""The start, `plan`, the console and `simulate` refuse the same inputs with the same words.

Stored runs meet no rule.
"""

import json
from dataclasses import replace

import pytest

from edgetrain import keys
from edgetrain.common.entrances import enter_command
from edgetrain.common.p256 import new_key
from edgetrain.contracts import RunRecord
from edgetrain.errors import InvalidRunInput, ModelNotFound, PermanentError, RunInputDiffers, StrategyInvalid
from edgetrain.federated.masking.keeper import Keeper, MemoryAnswers
from edgetrain.importing.task_data import import_data
from edgetrain.importing.tasks.programs import upload_program
from edgetrain.runs.planning import plan
from edgetrain.runs.records import read_run
from edgetrain.sdk.simulation.simulate import simulate
from edgetrain.server.reports import planning
from edgetrain.tasks.builtin.digits import Digits
from edgetrain.tasks.compiler.building import load_or_build
from edgetrain.tasks.partition import Split
from tests.helpers.api.console import Console
from tests.helpers.fakes.stores import memory_stores
from tests.helpers.rounds.federation import RUN, Federation
from tests.helpers.rounds.planning import deployed

PRIVATE = {"privacy": {"noise_multiplier": 2, "clip_norm": 1}}
BAD = [
    ({"rounds": 0}, InvalidRunInput, "rounds is 0"),
    ({"min_clients": 5}, InvalidRunInput, "min_clients: expected at most clients_per_round (4)"),
    ({"update_format": "int8", **PRIVATE}, InvalidRunInput, "rounding can make a clipped update longer"),
    ({"secure_aggregation": True, "min_clients": 1}, InvalidRunInput, "the sum of a single update"),
    ({"clients_per_round": 50}, InvalidRunInput, "clients_per_round is 50: expected at most 5"),
    ({"cohorts": [["a", "b", "c", "d"]], "rounds": 1}, InvalidRunInput, "cohorts: that of round 1"),
    ({"base_version": 4}, ModelNotFound, "does not have this version"),
    ({"target": {"metric": "mean_absolute_error", "value": 1}}, InvalidRunInput, "expected one of loss, accuracy"),
    ({"evaluation_clients": 2}, InvalidRunInput, "evaluation_clients is 2: expected at most 0"),
    ({"strategy": {"name": "own", "code": "a" * 64}}, StrategyInvalid, "does not have this file"),
    ({"strategy": {"name": "scaffold"}, **PRIVATE}, InvalidRunInput, "scaffold sends auxiliary tensors"),
    ({"privacy": {**PRIVATE["privacy"], "delta": 0.4}}, InvalidRunInput, "expected less than 1 / 5"),
]


@pytest.fixture(scope="module")
def console() -> Console:
    """Return a deployment of the digits with five clients."""
    made = Console(memory_stores())
    import_data(deployed(made.world), Digits(), Split(clients=5, alpha=0.5, seed=3))
    built = load_or_build(Digits(), None)
    upload_program(made.stores.models, "digits", built.program_id, built.files)
    return made


@pytest.mark.tensorflow
@pytest.mark.parametrize(("fields", "kind", "words"), BAD, ids=[words for *_, words in BAD])
def test_all_entrances_refuse_alike(console: Console, fields: dict, kind: type, words: str) -> None:
    options = {"clients_per_round": 4, **fields}
    given = {"task": "digits", **options}
    entrances = {
        "start": lambda: console.world.start(**given),
        "plan": lambda: plan(deployed(console.world), given),
        "simulate": lambda: simulate("digits", clients=5, progress=False, processes=1, **options),
    }
    messages = {"console": console.ask("POST", "/plans", given).json["refusal"]}
    for name, enter in entrances.items():
        with enter_command(), pytest.raises(PermanentError) as refused:  # a program would get keywords for options
            enter()
        assert type(refused.value) is kind, name
        messages[name] = str(refused.value)
    assert words in messages["start"]
    assert messages == dict.fromkeys(messages, messages["start"])
    assert not console.stores.runs.objects


def test_a_plan_knows_the_mask_keeper_and_the_sites() -> None:
    console = Console()
    federation = replace(deployed(console.world), sites=console.sites)
    masked = {"task": "toy", "clients_per_round": 3, "secure_aggregation": True}
    with pytest.raises(InvalidRunInput, match="no mask keeper is deployed"):
        plan(federation, masked)
    with pytest.raises(InvalidRunInput, match="clients_per_round is 3: expected 4 or more"):
        plan(replace(federation, keeper=Keeper(new_key(), MemoryAnswers(), fewest=4)), masked)
    with pytest.raises(InvalidRunInput, match="north has not joined"):
        plan(federation, {"task": "toy", "sites": ["north"]})


def test_a_plan_accepts_a_seed_whose_weights_federate_would_draw(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(planning, "_measured", lambda *_: 0.001)
    console = Console()
    given = {"task": "toy", "initial_seed": 7}
    assert plan(deployed(console.world), given).rounds == 10
    assert "no weights were drawn" in console.ask("POST", "/plans", given).json["refusal"]


def stored_with(world: Federation, **fields: object) -> dict:
    """Start a run, and change its stored input as an earlier version might have accepted it."""
    world.start(rounds=2)
    record = json.loads(world.runs.get(keys.run_record(RUN)))
    record["input"] |= fields
    world.runs.put(keys.run_record(RUN), json.dumps(record).encode())
    return record["input"]


@pytest.mark.parametrize(
    "fields",
    [
        {"initial_seed": 1, "base_version": 1},
        {"min_devices": 3},
        {"client": {"shared_moments": True}, "max_update_norm": 50.0},
        {"client": {"epochs": 1, "steps": 1}},
        {"strategy": {"name": "fedavg", "momentum": 0.5}},
        {"strategy": {"name": "bulyan", "liars": 0.4}},
    ],
)
def test_a_stored_run_that_no_new_run_may_be_is_read_and_resumed(fields: dict) -> None:
    world = Console().world
    stored = stored_with(world, **fields)
    with pytest.raises(InvalidRunInput):
        world.start("new", **stored | {"run_id": "new"})
    assert read_run(deployed(world), RUN).input == world.record(keys.run_record(RUN), RunRecord).input
    assert world.start("again", **stored | {"rounds": 3}).more_rounds
    assert world.state_table.run(RUN).rounds == 3


def test_what_is_new_in_a_resumed_run_meets_the_rules() -> None:
    world = Console().world
    stored = stored_with(world, rounds_per_execution=1)
    with pytest.raises(InvalidRunInput, match="its history would have"):
        world.start("longer", **stored | {"rounds": 10_000})
    with pytest.raises(InvalidRunInput, match="min_clients: expected at most"):
        world.start("invalid", **stored | {"min_clients": 7})
    with pytest.raises(RunInputDiffers, match="min_clients was None, now 6"):
        world.start("other", **stored | {"min_clients": 6})
