"""Rounds of a learner, with a small one that adds a row of signed sums to its model in each round."""

import json
from dataclasses import replace

import numpy as np
import pytest

from edgetrain import keys
from edgetrain.clients.device.personal_inputs import restore_learner
from edgetrain.contracts import Manifest, PeerMasks, PeerSeeds, PublishModelRequest, RunRecord
from edgetrain.contracts.learners import LearnerSettings, Linear
from edgetrain.errors import DataInvalid, InvalidRunInput, ProgramInvalid, UpdateLate
from edgetrain.federated import weights
from edgetrain.federated.headers import MemorySource
from edgetrain.federated.learners.base import WORK, BatchSums, StandaloneLearner
from edgetrain.federated.learners.registry import LEARNERS, add_learner
from edgetrain.federated.protocol.assignment import Assignment
from edgetrain.federated.protocol.features import find_reason_to_decline, list_required_features
from edgetrain.federated.protocol.formats import get_update_format, make_update_rules
from edgetrain.federated.protocol.terms import make_round_terms
from edgetrain.federated.sums.aggregation import Update
from edgetrain.models.runtime.programs import check_named
from edgetrain.models.runtime.updates import make_update
from edgetrain.operating.erasure.updates import plan_run_erasure
from edgetrain.server.rounds.publish_model import publish_model
from edgetrain.server.rounds.train_client import ProgramCache
from edgetrain.server.rounds.verification.verify_run import verify_run
from tests.helpers import linear
from tests.helpers.fakes.programs import SPEC
from tests.helpers.rounds.federation import RUN, Federation, put_data, put_program
from tests.helpers.rounds.privacy import world


class Signed(LearnerSettings):
    name = "signed"
    unit: int = 2**10


class SignedLearner(StandaloneLearner):
    sums = 3
    rounds = 2
    max_rounds = 3

    def __init__(self, spec, settings):
        self.unit = settings["unit"]
        self.max_term = 8 * settings["unit"]

    def make_initial_model(self):
        return {"rows": np.zeros((0, 3), np.float32)}

    def compute_sums(self, model, batch, step):
        terms = np.rint(self.unit * batch.x.astype(float) * (1 - 2 * batch.y[:, None])).astype(np.int64)
        was_cached = "terms" in batch.cache
        return BatchSums((batch.cache.setdefault("terms", terms) + step.round + step.seed).sum(0), float(was_cached))

    def compute_next_model(self, model, total, step):
        rows = np.vstack([model["rows"], total / self.unit]).astype(np.float32)
        return {"rows": rows, WORK + "total": total, WORK + "step": np.array(step)}

    def infer(self, model, x, cache=None):
        (rows,) = model.values()
        return np.outer(x @ rows.sum(0), np.float32([1, 0]))

    def export(self, model):
        return f"{len(model['rows'])} rows".encode()


@pytest.fixture(autouse=True)
def _registered(monkeypatch):
    monkeypatch.setitem(LEARNERS, "signed", SignedLearner)


def prepared(**settings) -> Federation:
    made = replace(world(), programs=ProgramCache())
    put_data(made.stores, clients=12)
    put_program(made.stores, made=add_learner(SPEC, Signed(**settings)))
    return made


def pooled_total(made, clients, unit=2**10, offset=1):
    parts = [weights.decode(made.stores.data.get(keys.client_data("toy", "d1", client))) for client in clients]
    x, y = (np.concatenate([part[name] for part in parts]) for name in ("x", "label"))
    return (np.rint(unit * np.where(y[:, None], -x, x).astype(float)).astype(np.int64) + offset).sum(0).tolist()


def finish_round(made):
    for tile in made.seal():
        made.aggregate(tile)
    made.close()
    return weights.decode(made.model())[WORK + "total"].tolist()


@pytest.mark.parametrize(
    ("unit", "masked", "size"), [(2**10, False, 4), (2**39, False, 8), (2**10, True, 6), (2**39, True, 8)]
)
def test_the_total_is_that_of_the_pooled_examples(unit, masked, size, monkeypatch):
    monkeypatch.setattr("edgetrain.limits.LEARNER_BATCH_BYTES", 4 * 12)
    made = prepared(unit=unit)
    made.start(clients_per_round=None, secure_aggregation=masked, updates_per_tile=5, seed=7)
    assert made.play(1).more_rounds
    assert not made.play(2).more_rounds
    model = weights.decode(made.model(2))
    clients = made.cohort(2)
    assert len(clients) == 12
    assert model[WORK + "total"].tolist() == pooled_total(made, clients, unit, offset=2 + 7)
    assert model[WORK + "step"].tolist() == [2, 7, 10]
    (sent,) = weights.decode(made.runs.get(keys.update(RUN, 2, clients[0]))).values()
    assert sent.nbytes == 3 * size
    assert [made.closed(number).train_loss for number in (1, 2)] == [0, 1], "the second round has the caches"
    verdict = verify_run(made.runs, made.stores.models, RUN)
    assert (verdict.findings, [one.recomputed for one in verdict.rounds]) == ((), [True, True])


def test_no_total_with_an_erased_client_stays_from_which_the_others_equal_sums_could_be_subtracted():
    made = prepared()
    others = ["client-04", "client-05"]
    made.start(
        rounds=3, cohorts=[others, ["client-00", others[0]], others], clients_per_round=2, secure_aggregation=False
    )
    for number in (1, 2, 3):
        made.play(number)
        made.runs.put(keys.training_counts(RUN, number), b"the largest counts so far")
    total = weights.decode(made.model(2))[WORK + "total"]
    (earlier,) = weights.decode(made.runs.get(keys.update(RUN, 1, others[0]))).values()
    # Each of the other client's seven examples adds the round's number.
    assert (total - earlier - 7).tolist() == pooled_total(made, ["client-00"], offset=2)
    plan_run_erasure(made.runs, RUN, "client-00", {}).delete(made.runs, made.now)
    left = (keys.ROUND_MODEL.fullmatch(key) or keys.ROUND_CONTENT.fullmatch(key) for key in made.runs.objects)
    assert {int(found["round"]) for found in left if found} == {0, 1}


def test_a_run_of_an_earlier_release_continues_and_verifies_without_a_minimum():
    made = prepared()
    made.start(clients_per_round=None)
    stored = made.runs.objects[keys.run_record(RUN)]
    stored[-1] = stored[-1].replace(b'"min_group":10,', b"").replace(b'{"format":2,', b"{")
    made.play(1)
    assert weights.decode(made.model(1))[WORK + "step"][-1] == 1
    verdict = verify_run(made.runs, made.stores.models, RUN)
    assert (verdict.findings, [one.recomputed for one in verdict.rounds]) == ((), [True])


def test_caches_stay_within_their_limit(monkeypatch):
    monkeypatch.setattr("edgetrain.limits.LEARNER_CACHE_BYTES", 24 * (3 + 4))
    made = prepared()
    made.start(clients_per_round=None)
    made.play(1)
    made.play(2)
    assert sum(one.num_examples for one in made.receipts(2) if one.loss) in range(3, 8)


@pytest.mark.parametrize("masked", [False, True])
def test_a_round_does_without_a_missing_client(masked):
    made = prepared()
    made.start(secure_aggregation=masked)
    made.select()
    made.train(made.cohort()[1:])
    assert finish_round(made) == pooled_total(made, made.cohort()[1:])


@pytest.mark.parametrize(
    ("sums", "changes", "error"),
    [
        (np.int32([0, 2**20, 0]), {}, "UpdateOutOfBounds"),
        (np.int64([0, -(2**63), 0]), {}, "UpdateOutOfBounds"),
        (np.float32([0, 0, 0]), {}, "UpdateDtypeDiffers"),
        (np.int32([0, 0]), {}, "UpdateShapeDiffers"),
        (np.int32([1, 1, 1]), {"round": "2"}, "UpdateForAnotherRound"),
    ],
)
def test_invalid_sums_do_not_count(sums, changes, error):
    made = prepared()
    made.start(secure_aggregation=False)
    made.select()
    bad, *others = made.cohort()
    made.train(others)
    made.send(bad, weights.encode({"sums": sums}, made.metadata(bad, **changes)))
    assert finish_round(made) == pooled_total(made, others)
    assert made.refusals() == {bad: error}


def test_the_masks_of_peers_cancel_and_the_api_would_accept_their_updates():
    made = prepared()
    made.start(clients_per_round=2, secure_aggregation=True)
    masks = PeerMasks(peers="0" * 64, nonce="0" * 32, fewest=2, weighting="examples")
    run = made.record(keys.run_record(RUN), RunRecord).model_copy(update={"masks": masks})
    made.runs.put(keys.run_record(RUN), run.model_dump_json().encode())
    made.select()
    cohort = made.cohort_record()
    program = made.programs.get(made.stores, "toy", "p1")
    seeds = ("1" * 64,)
    terms = make_round_terms(run, cohort)
    rules = make_update_rules(terms, program.spec.exchanged(run.client), cohort.base.sha256)
    for at, member in enumerate(cohort.clients):
        peers = PeerSeeds(context="2" * 64, added=seeds[:at], subtracted=seeds[at:])
        y = weights.decode(made.stores.data.get(member.key))
        assignment = Assignment(terms, member.client, cohort.base.sha256, peers=peers)
        body = make_update(program, {}, y.pop("x"), y, assignment, deadline=np.inf).body
        get_update_format(terms).check(Update(member.client, member.num_examples, MemorySource(body)), rules)
        assert abs(int.from_bytes(body[-6:], "little", signed=True)) > 2**30
        made.send(member.client, body)
    assert finish_round(made) == pooled_total(made, made.cohort())


def test_verify_notices_a_changed_model():
    made = prepared()
    made.start()
    made.play()
    made.runs.put(keys.global_model(RUN, 1), made.model()[:-1] + b"x")
    (finding,) = verify_run(made.runs, made.stores.models, RUN).findings
    assert "was recomputed" in finding.message


def test_a_version_has_no_unfinished_work_and_more_rounds_grow_it(monkeypatch):
    monkeypatch.setattr("edgetrain.server.rounds.publish_model.make_self_test", lambda *_: None)
    made = prepared()
    made.start(clients_per_round=None, rounds_per_execution=1)
    assert made.play(1).hand_over
    made.play(2)
    publish_model(made.stores, PublishModelRequest(run_id=RUN))
    again = {"run_id": RUN, "clients_per_round": None, "rounds_per_execution": 1}
    with pytest.raises(InvalidRunInput, match="rounds is 4: expected at most 3"):
        made.start("second", rounds=4, **again)
    assert made.start("second", rounds=3, **again).next_round == 3
    made.play(3)
    publish_model(made.stores, PublishModelRequest(run_id=RUN))
    files = made.stores.models
    assert [files.get(keys.model_file("toy", at, keys.MODEL_FILE)) for at in (1, 2)] == [b"2 rows", b"3 rows"]
    assert weights.decode(files.get(keys.model_file("toy", 2, keys.WEIGHTS_FILE))).keys() == {"rows"}
    assert made.state_table.run(RUN).result.value > 0.85


@pytest.mark.parametrize(
    ("given", "message"),
    [
        ({"rounds": 4}, "rounds is 4: expected at most 3"),
        ({"max_examples": 8}, "client client-11 has 14 examples"),
        ({"cohort": {"device": 6}, "max_device_examples": 2**19}, "expected at most 2,097,151.*--max-device-examples"),
    ],
)
def test_a_run_beyond_the_learners_bounds_is_refused(given, message):
    with pytest.raises(InvalidRunInput, match=message):
        prepared(unit=2**39).start(**given)


@pytest.mark.parametrize(("unit", "most"), [(2**10, 2**20), (2**39, (2**21 - 1) // 6)])
def test_devices_use_all_examples_that_have_room(unit, most):
    made = prepared(unit=unit)
    made.start(cohort={"device": 6})
    assert made.record(keys.run_record(RUN), RunRecord).input.max_device_examples == most


def test_a_client_sends_no_sums_on_terms_that_it_cannot_meet():
    made = prepared()
    made.start()
    made.select()
    terms = make_round_terms(made.record(keys.run_record(RUN), RunRecord), made.cohort_record())
    program = made.programs.get(made.stores, "toy", "p1")
    assert "requires learner_signed" in find_reason_to_decline(list_required_features(terms))
    with pytest.raises(ProgramInvalid, match="differ in their learner"):
        check_named(program.spec, terms.model_copy(update={"learner": None}))

    def update(deadline=np.inf, **changes):
        assignment = Assignment(terms.model_copy(update=changes), "one", "0" * 64)
        make_update(program, {}, np.ones((2, 3), np.float32), {"label": np.zeros(2)}, assignment, deadline=deadline)

    with pytest.raises(UpdateLate):
        update(deadline=0)
    for private in ({"privacy": object()}, {"settings": terms.settings.model_copy(update={"example_privacy": 1})}):
        with pytest.raises(DataInvalid, match="does not cover a learner's sums"):
            update(**private)


@pytest.mark.parametrize("masked", [False, True])
def test_a_linear_layer_is_that_of_the_pooled_examples_and_its_version_an_ordinary_network(masked):
    made = replace(world(), programs=ProgramCache(lambda *_: linear.Program(spec)))
    spec = add_learner(SPEC, Linear())
    put_data(made.stores, clients=12)
    put_program(made.stores, made=spec)
    with pytest.raises(InvalidRunInput, match="rounds is 2: expected at most 1"):
        made.start(rounds=2)
    made.start(clients_per_round=None, secure_aggregation=masked, updates_per_tile=5)
    assert not made.play(1).more_rounds
    parts = [weights.decode(made.stores.data.get(keys.client_data("toy", "d1", client))) for client in made.cohort()]
    kernel, bias = linear.solve(spec, *(np.concatenate([part[name] for part in parts]) for name in ("x", "label")))
    assert made.model() == weights.encode({"kernel": kernel, "bias": bias})
    verdict = verify_run(made.runs, made.stores.models, RUN)
    assert (verdict.findings, [one.recomputed for one in verdict.rounds]) == ((), [True])
    publish_model(made.stores, PublishModelRequest(run_id=RUN))
    assert json.loads(made.stores.models.get(keys.model_file("toy", 1, keys.SPEC_FILE)))["learner"] is None
    manifest = Manifest.model_validate_json(made.stores.models.get(keys.model_file("toy", 1, keys.MANIFEST_FILE)))
    assert restore_learner(SPEC, manifest) == spec, "a device can solve the layer again"


@pytest.mark.parametrize("masked", [False, True])
def test_a_refined_layer_ends_its_run_when_it_has_converged(masked):
    made = replace(world(), programs=ProgramCache(lambda *_: linear.Program(spec)))
    spec = add_learner(SPEC, Linear(refine=True))
    put_data(made.stores, clients=4)
    put_program(made.stores, made=spec)
    made.start(rounds=30, clients_per_round=None, secure_aggregation=masked)
    last = next(number for number in range(1, 31) if not made.play(number).more_rounds)
    parts = [weights.decode(made.stores.data.get(keys.client_data("toy", "d1", client))) for client in made.cohort()]
    models = linear.learn(spec, *(np.concatenate([part[name] for part in parts]) for name in ("x", "label")))
    assert 10 <= last == len(models) < 20
    assert made.runs.get(keys.global_model(RUN, last)) == weights.encode(models[-1])
    verdict = verify_run(made.runs, made.stores.models, RUN)
    assert (verdict.findings, [one.recomputed for one in verdict.rounds]) == ((), [True] * last)
    publish_model(made.stores, PublishModelRequest(run_id=RUN))
    published = made.stores.models.get(keys.model_file("toy", 1, keys.WEIGHTS_FILE))
    assert weights.decode(published).keys() == {"kernel", "bias"}
