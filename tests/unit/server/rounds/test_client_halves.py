"""Strategies with a client side, in whole rounds: beside their papers' algorithms in float64,
and with all that can go wrong.
"""

import hashlib
from dataclasses import dataclass, field
from pathlib import Path

import numpy as np
import pytest
from scipy.special import softmax

from edgetrain import keys
from edgetrain.contracts import CountedUpdates, EvaluatedRound, RunRecord
from edgetrain.errors import InvalidRunInput, QuorumNotReached
from edgetrain.federated import strategies, weights
from edgetrain.runs.strategies import upload_strategy
from edgetrain.server.rounds.verification.verify_run import verify_run
from tests.helpers.fakes.programs import SPEC
from tests.helpers.rounds.federation import RUN, Federation, put_program
from tests.helpers.rounds.privacy import world

ROUNDS = 5
CLIENTS = [f"client-{number:02d}" for number in range(10)]
RATE = SPEC.client.learning_rate
STEPS = SPEC.client.epochs
HALVES = {
    "scaffold": {"strategy": {"name": "scaffold"}},
    "fednova": {"strategy": {"name": "fednova"}},
    "ditto": {"strategy": {"name": "ditto"}},
    "local_layers": {"local_layers": ["bias"]},
}
EACH = pytest.mark.parametrize("given", HALVES.values(), ids=HALVES)


def begun(**given) -> Federation:
    made = world()
    put_program(made.stores)
    made.start(**{"rounds": ROUNDS, "clients_per_round": 4, "updates_per_tile": 3, **given})
    return made


def played(**given) -> Federation:
    made = begun(**given)
    for number in range(1, ROUNDS + 1):
        made.play(number)
    return made


def with_file(tmp_path: Path, code: str, **given) -> Federation:
    """Start a run with a user's strategy."""
    (file := tmp_path / "mine.py").write_text(code)
    made = world()
    given = {"task": "toy", "rounds": ROUNDS, "clients_per_round": 4, "updates_per_tile": 3, **given}
    put_program(made.stores)
    upload_strategy(made.stores.models, file, given)
    made.start(**given)
    return made


def finish(made: Federation, number: int) -> None:
    for tile in made.seal(number):
        made.aggregate(tile, number)
    made.close(number)


def flat(tensors, prefix: str = "") -> np.ndarray:
    return np.concatenate([tensors[prefix + "kernel"].ravel(), tensors[prefix + "bias"]]).astype(np.float64)


def model_of(made: Federation, number: int = ROUNDS, prefix: str = "") -> np.ndarray:
    return flat(weights.decode(made.model(number)), prefix)


def states_of(made: Federation, client: str) -> list[str]:
    return sorted(made.stores.data.keys(keys.client_states(client, RUN)))


def state_of(made: Federation, client: str, number: int = ROUNDS):
    last = made.record(keys.counted_updates(RUN, number), CountedUpdates).clients[client]
    return weights.decode(made.stores.data.get(keys.client_state(client, RUN, last.round, last.sha256)))


@dataclass
class Problem:
    """The toy task on a vector of its eight weights, without any code of the rounds."""

    made: Federation
    sizes: dict[str, int] = field(init=False)

    def __post_init__(self):
        self.data = {
            one: weights.decode(self.made.stores.data.get(keys.client_data("toy", "d1", one))) for one in CLIENTS
        }
        self.sizes = {one: len(data["x"]) for one, data in self.data.items()}

    def gradient(self, client: str, w: np.ndarray) -> np.ndarray:
        x = np.c_[self.data[client]["x"], np.ones(self.sizes[client])]
        return (x.T @ (softmax(x @ w.reshape(4, 2), 1) - np.eye(2)[self.data[client]["label"]])).ravel() / len(x)

    def descend(self, client: str, w: np.ndarray, more=lambda _: 0, steps: int = STEPS) -> np.ndarray:
        for _ in range(steps):
            w = w - RATE * (self.gradient(client, w) + more(w))
        return w

    def mean(self, values: dict[str, np.ndarray]) -> np.ndarray:
        return np.average(list(values.values()), 0, [self.sizes[one] for one in values])

    @property
    def cohorts(self):
        return [self.made.cohort(number) for number in range(1, ROUNDS + 1)]


# --- the algorithms


@pytest.mark.parametrize("weighting", ["uniform", "examples"])
def test_scaffold_is_algorithm_1_of_its_paper(weighting):
    made = played(strategy={"name": "scaffold", "weighting": weighting, "server_learning_rate": 0.8})
    problem = Problem(made)
    x = model_of(made, 0)
    own = {one: np.zeros(8) for one in CLIENTS}
    mean = problem.mean if weighting == "examples" else lambda values: np.mean(list(values.values()), 0)
    for cohort in problem.cohorts:
        c = mean(own)  # what the paper's server keeps, by the changes alone
        ends = {one: problem.descend(one, x, lambda _, drift=c - own[one]: drift) for one in cohort}
        own |= {one: own[one] - c + (x - y) / (STEPS * RATE) for one, y in ends.items()}
        x = x + 0.8 * (mean(ends) - x)
    np.testing.assert_allclose(model_of(made), x, atol=2e-6)
    np.testing.assert_allclose(model_of(made, prefix="c//"), mean(own), atol=2e-6)
    for one in set().union(*problem.cohorts):
        np.testing.assert_allclose(flat(state_of(made, one)), own[one], atol=2e-6)
    assert np.abs(model_of(played(strategy={"name": "fedavg", "server_learning_rate": 0.8})) - x).max() > 1e-2


def test_fednova_normalises_each_update_by_its_steps():
    made = begun(strategy={"name": "fednova"})
    program = made.programs.program
    train = made.programs.program.train
    program.train = lambda base, x, y, settings, *more, **named: train(
        base, x, y, settings.model_copy(update={"epochs": len(x)}), *more, **named
    )
    for number in range(1, ROUNDS + 1):
        made.play(number)
    problem = Problem(made)
    x = model_of(made, 0)
    for cohort in problem.cohorts:
        steps = {one: problem.sizes[one] for one in cohort}
        normalised = {one: (problem.descend(one, x, steps=tau) - x) / tau for one, tau in steps.items()}
        x = x + problem.mean(steps) * problem.mean(normalised)
    np.testing.assert_allclose(model_of(made), x, atol=1e-5)
    assert not list(made.stores.data.keys(keys.STATES_PREFIX))


def test_ditto_trains_own_models_beside_that_of_fedavg():
    made = played(strategy={"name": "ditto", "pull": 0.7})
    plain = played()
    assert made.model(ROUNDS) == plain.model(ROUNDS)
    problem = Problem(made)
    own = {}
    for number, cohort in enumerate(problem.cohorts):
        g = model_of(plain, number)
        own |= {one: problem.descend(one, own.get(one, g), lambda v, g=g: 0.7 * (v - g)) for one in cohort}
    for one, v in own.items():
        np.testing.assert_allclose(flat(state_of(made, one)), v, atol=2e-6)


def test_local_layers_never_leave_their_clients_and_their_models_are_measured():
    made = played(local_layers=["bias"])
    problem = Problem(made)
    first = model_of(made, 0)
    shared = first[:6]
    local = dict.fromkeys(CLIENTS, first[6:])
    for number, cohort in enumerate(problem.cohorts, 1):
        ends = {one: problem.descend(one, np.r_[shared, local[one]]) for one in cohort}
        shared = problem.mean(ends)[:6]
        local = local | {one: w[6:] for one, w in ends.items()}
        assert not any(weights.decode(made.runs.get(keys.update(RUN, number, one)))["bias"].any() for one in cohort)
    np.testing.assert_allclose(model_of(made), np.r_[shared, first[6:]], atol=2e-6)
    evaluated = made.record(keys.evaluated_round(RUN, ROUNDS), EvaluatedRound)
    assert len(evaluated.clients) == 9
    for one in evaluated.clients:
        test = weights.decode(made.stores.data.get(keys.client_test_data("toy", "d1", one.client)))
        for found, bias in ((one.personal, local[one.client]), (one.metrics, first[6:])):
            chances = softmax(test["x"] @ shared.reshape(3, 2) + bias, 1)[np.arange(one.examples), test["label"]]
            assert found["loss"] == pytest.approx(-np.log(chances).mean(), abs=1e-5)
    assert evaluated.personal_spread["loss"] != evaluated.spread["loss"]


# --- all that a round gives


@EACH
def test_masks_and_tiles_change_no_bit_and_the_run_is_verified(given):
    plain = played(**given)
    masked = played(**given, secure_aggregation=True, updates_per_tile=2)
    assert plain.model(ROUNDS) == masked.model(ROUNDS)
    for made in (plain, masked):
        verdict = verify_run(made.stores.runs, made.stores.models, RUN)
        assert (verdict.findings, [one.recomputed for one in verdict.rounds]) == ((), [True] * ROUNDS)


@EACH
def test_updates_in_8_bits_give_nearly_the_same_model(given):
    np.testing.assert_allclose(model_of(played(**given, update_format="int8")), model_of(played(**given)), atol=0.03)


@EACH
def test_steps_that_are_repeated_leave_the_same_bytes(given):
    made = begun(**given)
    for number in range(1, ROUNDS + 1):
        for _ in range(2):
            made.select(number)
            made.train(made.cohort(number), number)
        finish(made, number)
        made.close(number)
        made.evaluate(number)
        made.start(**{"rounds": ROUNDS, "clients_per_round": 4, "updates_per_tile": 3, **given})
    assert made.model(ROUNDS) == played(**given).model(ROUNDS)


def test_a_client_that_is_lost_between_its_state_and_its_update_does_the_same_again(monkeypatch):
    made = begun(**HALVES["scaffold"])
    for number in range(1, ROUNDS + 1):
        made.select(number)
        with monkeypatch.context() as patch:
            patch.setattr("edgetrain.server.rounds.train_client._store_update", killed)
            with pytest.raises(KeyboardInterrupt):
                made.train(made.cohort(number)[:1], number)
        made.train(made.cohort(number), number)
        finish(made, number)
    assert made.model(ROUNDS) == played(**HALVES["scaffold"]).model(ROUNDS)


def killed(*_):
    raise KeyboardInterrupt


def test_an_update_that_has_not_counted_leaves_the_state_as_it_was():
    """One client trains after the seal. Afterwards, the run is like one in which it has not trained."""
    runs = []
    for is_late in (True, False):
        made = begun(**HALVES["scaffold"], clients_per_round=10, min_clients=9)
        made.play(1)
        made.select(2)
        made.train(CLIENTS[1:], 2)
        made.seal(2)
        if is_late:
            made.train(CLIENTS[:1], 2)
            assert len(states_of(made, CLIENTS[0])) == 2
        finish(made, 2)
        made.play(3)
        runs.append((made.model(3), states_of(made, CLIENTS[0])))
    assert runs[0] == runs[1]


def test_a_client_has_at_most_two_states():
    made = played(**HALVES["ditto"], clients_per_round=10)
    assert {len(states_of(made, one)) for one in CLIENTS} == {2}


@pytest.mark.parametrize(("body", "how"), [(None, "is not stored"), (b"rubbish", "is damaged")])
def test_a_client_whose_state_is_lost_is_refused(body, how):
    made = begun(**HALVES["scaffold"], clients_per_round=10, min_clients=9)
    made.play(1)
    (key,) = states_of(made, CLIENTS[0])
    made.stores.data.delete(made.stores.data.versions(key))
    if body is not None:
        made.stores.data.put(key, body)
    made.play(2)
    (refusal,) = made.closed(2).refused
    assert (refusal.client, refusal.error) == (CLIENTS[0], "ClientStateMissing")
    assert how in refusal.message


def test_state_stays_out_of_the_buckets_that_others_read():
    made = played(**HALVES["ditto"])
    secret = state_of(made, made.cohort(ROUNDS)[0])["kernel"].tobytes()
    for store in (made.stores.runs, made.stores.models):
        assert not [key for key, versions in store.objects.items() if any(secret in body for body in versions)]


PRIVATE = {"privacy": {"noise_multiplier": 1.0}}


@pytest.mark.parametrize(
    ("given", "why"),
    [
        (HALVES["scaffold"] | PRIVATE, "scaffold sends auxiliary tensors, which is not possible in a run with privacy"),
        (HALVES["fednova"] | PRIVATE, "fednova sends auxiliary tensors, which is not possible in a run with privacy"),
        (HALVES["scaffold"] | {"max_update_norm": 5.0}, "not possible with max_update_norm"),
        (HALVES["scaffold"] | {"client": {"optimizer": "adam"}}, "expected sgd with scaffold; give --optimizer sgd"),
        (HALVES["scaffold"] | {"cohort": {"lambda": 3, "device": 1}}, "strategy.population: expected the number"),
        ({"strategy": {"name": "scaffold", "population": 3}}, "at least the clients of a round"),
        ({"strategy": {"name": "scaffold", "population": 30, "weighting": "examples"}}, "expected uniform"),
        ({"strategy": {"name": "fedavg", "pull": 0.1}}, "pull"),
        ({"strategy": {"name": "fedavg", "population": 30}}, "population is for scaffold and own"),
        (HALVES["ditto"] | HALVES["local_layers"], "local_layers: expected none with ditto"),
        (HALVES["ditto"] | {"example_privacy": {"epsilon": 2.0}}, "ditto trains 2 times in a round"),
        (
            {"local_layers": ["head"]},
            "local_layers has 'head': expected layers of task 'toy' that have weights: kernel",
        ),
        ({"local_layers": ["*"]}, "expected at least one that clients share"),
    ],
)
def test_what_cannot_be_combined_is_refused_at_the_start(given, why):
    with pytest.raises(InvalidRunInput, match=why):
        begun(**given)


@pytest.mark.parametrize("name", ["fedadam", "median"])
def test_local_layers_go_with_any_strategy_of_the_server(name):
    made = played(local_layers=["bias"], strategy={"name": name})
    moved = model_of(made) != model_of(made, 0)
    assert moved.tolist() == [True] * 6 + [False] * 2


@pytest.mark.parametrize("name", ["ditto", "local_layers"])
def test_a_private_run_publishes_nothing_about_own_models(name):
    made = begun(**HALVES[name], **PRIVATE, clients_per_round=10)
    made.reserve()
    made.play()
    evaluated = made.record(keys.evaluated_round(RUN, 1), EvaluatedRound)
    assert (evaluated.clients, evaluated.personal_spread) == ((), {})
    assert state_of(made, made.cohort()[0], 1)


# --- users' files


@pytest.mark.parametrize("name", ["scaffold", "fednova", "ditto", "median"])
def test_a_built_in_file_works_as_a_users_own(tmp_path, name):
    """They use nothing but the interface."""
    made = with_file(tmp_path, Path(strategies.__file__).with_name(f"{name}.py").read_text())
    for number in range(1, ROUNDS + 1):
        made.play(number)
    assert made.model(ROUNDS) == played(strategy={"name": name}).model(ROUNDS)
    assert not verify_run(made.stores.runs, made.stores.models, RUN).findings


def test_both_halves_see_names_and_the_round_and_exchange_further_tensors(tmp_path):
    code = """
import numpy as np
class Counting:
    further = {"seen": (2,)}
    def client(self, work):
        work.send("seen", [work.round + work.received["seen"][0], work.examples])
        return {name: np.zeros_like(values) for name, values in work.weights.items()}
    def apply(self, params, state, sums):
        return np.float32(params + (sums.tensor == "bias") * sums.round + 0 * sums.mean_of("seen")[0]), state
"""
    made = with_file(tmp_path, code, strategy={"weighting": "uniform"})
    made.play(1)
    made.play(2)
    np.testing.assert_allclose(model_of(made, 2) - model_of(made, 0), [0] * 6 + [3, 3], atol=1e-6)
    examples = sum(np.mean([one.num_examples for one in made.cohort_record(number).clients]) for number in (1, 2))
    assert weights.decode(made.model(2))["seen//value"].tolist() == [1 + (2 + 1), examples]


def test_a_rule_over_single_updates_gets_names_and_the_round(tmp_path):
    code = """
class Extreme:
    def combine(self, deltas, weights, fraction_bits, tensor, round):
        return round * (deltas.max(0) if tensor == "bias" else deltas.min(0))
"""
    made = with_file(tmp_path, code)
    made.play(1)
    made.play(2)
    deltas = np.array([flat(weights.decode(made.runs.get(keys.update(RUN, 2, one)))) for one in made.cohort(2)])
    wanted = 2 * np.r_[deltas.min(0)[:6], deltas.max(0)[6:]]
    np.testing.assert_allclose(model_of(made, 2) - model_of(made, 1), wanted, atol=1e-6)
    with pytest.raises(InvalidRunInput, match="secure_aggregation"):
        with_file(tmp_path, code, secure_aggregation=True)


@pytest.mark.parametrize(
    ("line", "why"),
    [
        ("return 1 / 0", "line 3: ZeroDivisionError"),
        ("raise SystemExit(1)", "line 3: SystemExit"),
        ("return None", "the result of client is NoneType: expected a dict"),
        ("return {}", "lacks kernel"),
        ("return work.train().update | {'bias': [1.0]}", "for bias: expected numbers of the shape [2]"),
        ("return work.train().update | {'head': 0}", "has 'head'"),
        ("work.train(); work.train()", "expected `trainings = 2`"),
        ("work.train(pull=-1)", "pull is -1"),
        ("work.train(correction={'bias': 'ab'})", "correction has str for bias"),
        ("work.weights['bias'][0] = 1", "read-only"),
        ("work.send('c', 1); return work.train().update", "has no `further`"),
        ("work.state = {'a': object()}; return work.train().update", "work.state has object for 'a'"),
    ],
)
def test_an_error_in_a_client_half_is_named(tmp_path, line, why):
    made = with_file(tmp_path, f"class Wrong:\n    def client(self, work):\n        {line}\n")
    with pytest.raises(QuorumNotReached) as failed:
        made.play()
    assert why in str(failed.value)


def test_the_record_names_the_file_that_clients_run(tmp_path):
    code = "class Plain:\n    def client(self, work): return work.train().update\n"
    half = with_file(tmp_path, code).record(keys.run_record(RUN), RunRecord).client.strategy
    assert (half.name, half.code) == ("own", hashlib.sha256(code.encode()).hexdigest())
