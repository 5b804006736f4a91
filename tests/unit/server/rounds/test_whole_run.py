"""All steps in the order of the state machine, with stores in memory."""

import json

import numpy as np
import pytest
from safetensors.numpy import load

from edgetrain import keys
from edgetrain.contracts import EvaluatedRound, Manifest, PublishModelRequest
from edgetrain.errors import InvalidRunInput, ModelNotFound
from edgetrain.server.history.reading import read_facts
from edgetrain.server.reports.costs import dollars_of_round
from edgetrain.server.rounds.publish_model import publish_model
from edgetrain.storage.base import read_record
from tests.helpers.rounds.federation import ARN, RUN, Federation


def test_a_run_ends_with_a_published_model(federation: Federation) -> None:
    position = federation.start(rounds=3)
    assert (position.run_id, position.next_round, position.more_rounds) == (RUN, 1, True)
    played = []
    while position.more_rounds:
        played.append(position.next_round)
        position = federation.play(position.next_round)
    assert played == [1, 2, 3]
    published = publish_model(federation.stores, PublishModelRequest(run_id=RUN), clock=federation.clock)
    assert (published.task, published.version) == ("toy", 1)
    manifest = read_record(federation.stores.models, published.manifest_key, Manifest)
    weights = next(file for file in manifest.files if file.name == keys.WEIGHTS_FILE)
    assert federation.stores.models.get(weights.key) == federation.model(3)
    assert weights.sha256 == federation.closed(3).next.sha256
    last = federation.record(keys.evaluated_round(RUN, 3), EvaluatedRound)
    first = federation.record(keys.evaluated_round(RUN, 1), EvaluatedRound)
    assert manifest.metrics == last.metrics
    assert last.metrics["loss"] < first.metrics["loss"]
    assert manifest.lineage.round == 3
    row = federation.state_table.run(RUN)
    assert (row.status, row.rounds_done, row.model_version, row.execution_arn) == ("SUCCEEDED", 3, 1, ARN + RUN)


def test_an_outsider_recomputes_a_round_from_its_objects(federation: Federation) -> None:
    """This only needs NumPy, safetensors and JSON, as examples/recompute_round.py shows."""
    federation.start(updates_per_tile=2)
    federation.play()
    read = federation.runs.get
    closed = json.loads(read(f"runs/{RUN}/rounds/00001/closed.json"))
    f = json.loads(read(f"runs/{RUN}/rounds/00001/cohort.json"))["number_format"]["fraction_bits"]
    base = load(read(closed["base"]["key"]))
    published = load(read(closed["next"]["key"]))
    total = {name: np.zeros(g.shape, np.int64) for name, g in base.items()}
    for update in closed["updates"]:
        delta = load(read(update["key"], version_id=update["version_id"]))
        for name, d in delta.items():
            total[name] += np.rint(update["num_examples"] * d.astype(np.float64) * 2.0**f).astype(np.int64)
    examples = sum(update["num_examples"] for update in closed["updates"])
    assert examples == closed["examples"]
    for name, g in base.items():
        mean = total[name].astype(np.float64) / (examples * 2.0**f)
        assert np.array_equal((g + mean).astype(np.float32), published[name])


def test_the_tiling_does_not_change_a_bit(federation: Federation) -> None:
    models = set()
    for tiles, size in ((6, 1), (3, 2), (2, 5), (1, 64)):
        world = Federation()
        world.stores.data.objects.update(federation.stores.data.objects)  # type: ignore[attr-defined]
        world.stores.models.objects.update(federation.stores.models.objects)  # type: ignore[attr-defined]
        world.start(updates_per_tile=size)
        world.play()
        assert len(world.sealed().tiles) == tiles
        models.add(world.model())
    assert len(models) == 1


def test_a_run_stops_at_its_target(federation: Federation) -> None:
    federation.start(rounds=5, target={"metric": "loss", "value": 100})
    assert federation.play().more_rounds is False
    assert federation.start(rounds=5, target={"metric": "loss", "value": 100}).more_rounds is False


def test_a_run_plays_no_round_that_would_exceed_its_budget(federation: Federation) -> None:
    federation.start(rounds=9, budget_dollars=1e6)
    for number in (1, 2):
        federation.play(number)
    first, second = (federation.record(keys.evaluated_round(RUN, number), EvaluatedRound) for number in (1, 2))
    assert first.cost.run_dollars == first.cost.round_dollars > 0
    assert second.cost.run_dollars == pytest.approx(2 * first.cost.round_dollars)
    facts = read_facts(federation.stores, RUN)
    reported = [dollars_of_round(round_, facts.record.input, facts.spec.model_bytes) for round_ in facts.rounds]
    assert second.cost.run_dollars == pytest.approx(sum(reported))
    for budget, rounds in ((2.5, 2), (0.1, 1)):
        world = Federation()
        world.stores.data.objects.update(federation.stores.data.objects)  # type: ignore[attr-defined]
        world.stores.models.objects.update(federation.stores.models.objects)  # type: ignore[attr-defined]
        world.start(rounds=9, budget_dollars=budget * first.cost.round_dollars)
        assert next(number for number in range(1, 10) if not world.play(number).more_rounds) == rounds


def test_a_target_that_is_not_reached_stops_nothing(federation: Federation) -> None:
    federation.start(rounds=2, target={"metric": "loss", "value": 0})
    assert federation.play(1).more_rounds is True
    assert federation.play(2).more_rounds is False


def test_more_rounds_give_the_run_that_had_them_from_the_start(federation: Federation) -> None:
    """The same applies to another version, once for every attempt to publish it."""
    federation.start(rounds=2)
    assert [federation.play(number).more_rounds for number in (1, 2)] == [True, False]
    request = PublishModelRequest(run_id=RUN)
    assert publish_model(federation.stores, request, clock=federation.clock).version == 1
    position = federation.start("more", run_id=RUN, rounds=4)
    assert (position.next_round, position.more_rounds) == (3, True)
    assert federation.state_table.run(RUN).status == "RUNNING"
    assert [federation.play(number).more_rounds for number in (3, 4)] == [True, False]
    assert [publish_model(federation.stores, request, clock=federation.clock).version for _ in range(2)] == [2, 2]
    assert not federation.start("again", run_id=RUN, rounds=2).more_rounds
    whole = Federation()
    whole.stores.data.objects.update(federation.stores.data.objects)  # type: ignore[attr-defined]
    whole.stores.models.objects.update(federation.stores.models.objects)  # type: ignore[attr-defined]
    whole.start(rounds=4)
    for number in range(1, 5):
        whole.play(number)
    assert whole.model(4) == federation.model(4)


def test_a_run_begins_with_a_published_version(federation: Federation) -> None:
    federation.start(rounds=1)
    federation.play()
    publish_model(federation.stores, PublishModelRequest(run_id=RUN), clock=federation.clock)
    federation.start("next", run_id="next", rounds=1, base_version=1)
    assert federation.runs.get(keys.global_model("next", 0)) == federation.model(1)
    with pytest.raises(ModelNotFound, match="base_version is 2: task 'toy' does not have this version"):
        federation.start("none", run_id="none", base_version=2)
    spec = keys.model_file("toy", 1, keys.SPEC_FILE)
    other = json.loads(federation.stores.models.get(spec)) | {"labels": ["up", "down"]}
    federation.stores.models.put(spec, json.dumps(other).encode())  # type: ignore[attr-defined]
    with pytest.raises(InvalidRunInput, match=r"base_version is 1: the task has none of its labels"):
        federation.start("other", run_id="other", base_version=1)
    frozen = {"file": {"sha256": "0" * 64, "size": 9}, "positions": {"body": 0}}
    other |= {"trainer": {"file": "toy.py", "code": "0" * 64, "frozen": frozen}}
    federation.stores.models.put(spec, json.dumps(other).encode())  # type: ignore[attr-defined]
    with pytest.raises(InvalidRunInput, match="base_version is 1: it was trained with other frozen weights"):
        federation.start("other", run_id="other", base_version=1)
