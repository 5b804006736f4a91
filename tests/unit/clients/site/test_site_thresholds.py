"""Sites measure a version by its own thresholds, without approving another program.

Earlier ones train, and are named.
"""

import hashlib

import numpy as np
import pytest

from edgetrain import keys
from edgetrain.clients.site.worker import Worker
from edgetrain.contracts import ClosedRound, Lineage, Manifest, ReportedRound, RoundRequest, ServedPointer
from edgetrain.datasets.holdout.train_test_split import HoldOut
from edgetrain.federated import weights
from edgetrain.server.history.reading import read_facts
from edgetrain.server.rounds.evaluate_model import evaluate_model
from edgetrain.storage.base import read_record
from tests.helpers.devices.features import leave_out
from tests.helpers.fakes.programs import SPEC, ToyProgram
from tests.helpers.rounds.federation import RUN, put_program, put_version
from tests.helpers.sites.operator import SITES, Operator, examples_of


@pytest.fixture(autouse=True)
def _with_the_spec_that_is_sent(operator: Operator) -> None:
    """West stays with the spec that has no thresholds, as an earlier release reads it."""
    for site in (operator.sites["north"], operator.sites["south"]):
        site.worker = Worker(site.store, site._open, operator.clock, load=lambda _, spec, __: ToyProgram(spec))


def set_task_thresholds(operator: Operator, thresholds) -> None:
    put_program(operator.stores, "p2", made=SPEC.with_thresholds(thresholds))
    for site in operator.sites.values():
        site.allow(programs=[operator.hash_of("p2")])


def publish(operator: Operator, thresholds) -> None:
    put_version(operator.stores)
    models = operator.stores.models
    key = keys.model_file("toy", 1, keys.MANIFEST_FILE)
    manifest = read_record(models, key, Manifest)
    body = SPEC.with_thresholds(thresholds).model_dump_json().encode()
    entry = manifest.files[1].model_copy(update={"sha256": hashlib.sha256(body).hexdigest(), "size": len(body)})
    models.put(entry.key, body)
    models.put(key, manifest.model_copy(update={"files": (manifest.files[0], entry)}).model_dump_json().encode())


def compute_accuracy(operator: Operator, names, threshold: float, number: int = 0) -> float:
    model = weights.decode(operator.runs.get(keys.global_model(RUN, number)))
    right = []
    for name in names:
        x, y = examples_of(name, SITES[name][1])
        held = HoldOut(0.2).rows(name, SITES[name][1])
        logits = x[held] @ model["kernel"] + model["bias"]
        right += [*((1 / (1 + np.exp(logits[:, 0] - logits[:, 1])) >= threshold) == y[held])]
    return np.mean(right)


def let_all_work(operator: Operator, monkeypatch) -> None:
    """West is of a release that does not know thresholds."""
    with monkeypatch.context() as earlier:
        leave_out(earlier, "thresholds")
        operator.let_work("west")
    operator.let_work("north", "south")


def evaluate_last(operator: Operator, number: int, monkeypatch) -> None:
    operator.hand_out(number, "last", is_last=True)
    let_all_work(operator, monkeypatch)
    request = RoundRequest(run_id=RUN, round=number, is_last=True)
    evaluate_model(operator.stores, operator.sessions, operator.programs, request, clock=operator.clock)


@pytest.mark.parametrize("of_task", [None, (0.1, 0.9)])
def test_a_version_is_measured_by_its_own_thresholds(operator: Operator, monkeypatch, of_task):
    publish(operator, (0.55, 0.45))
    set_task_thresholds(operator, of_task)
    operator.begin(rounds=0, base_version=1)
    evaluate_last(operator, 1, monkeypatch)
    found = read_facts(operator.stores, RUN).evaluation
    able = ("north", "south")
    others = {compute_accuracy(operator, able, threshold) for threshold in (0.5, 0.9)}
    assert found.metrics["accuracy"] == pytest.approx(expected := compute_accuracy(operator, able, 0.45))
    assert expected not in others
    assert [note.partition(",")[0] for note in found.notes] == [
        "west left out of the metrics: its Edgetrain is too old for this model"
    ]


def test_a_version_without_thresholds_is_measured_as_before_also_at_earlier_sites(operator: Operator, monkeypatch):
    publish(operator, None)
    set_task_thresholds(operator, (0.1, 0.9))
    operator.begin(rounds=0, base_version=1)
    evaluate_last(operator, 1, monkeypatch)
    found = read_facts(operator.stores, RUN).evaluation
    assert found.metrics["accuracy"] == pytest.approx(compute_accuracy(operator, SITES, 0.5))


def test_an_earlier_site_trains_and_is_left_out_of_the_counts_by_name(operator: Operator, monkeypatch):
    set_task_thresholds(operator, (0.8, 0.2))
    operator.begin(rounds=2)
    for number in (1, 2):
        operator.open(number)
        let_all_work(operator, monkeypatch)
        operator.finish(number)
    evaluate_last(operator, 2, monkeypatch)
    for number in (1, 2):
        assert len(read_record(operator.runs, keys.closed_round(RUN, number), ClosedRound).updates) == 3
        reported = read_record(operator.runs, keys.reported_round(RUN, number), ReportedRound)
        assert "too old" in reported.left_out["west"]
        assert reported.metrics["accuracy"] == pytest.approx(
            compute_accuracy(operator, ("north", "south"), 0.2, number)
        )


def test_sites_measure_with_the_thresholds_that_go_live_during_a_run(operator: Operator, monkeypatch):
    publish(operator, (0.8, 0.2))
    models = operator.stores.models
    key = keys.model_file("toy", 1, keys.MANIFEST_FILE)
    chosen = read_record(models, key, Manifest).model_copy(update={"lineage": Lineage(task_thresholds={})})
    models.put(key, chosen.model_dump_json().encode())
    operator.begin(rounds=2)
    for number in (1, 2):
        operator.open(number)
        let_all_work(operator, monkeypatch)
        if number == 2:
            pointer = ServedPointer(task="toy", version=1, manifest_sha256="0" * 64, promoted_at="now")
            models.put(keys.served_pointer("toy"), pointer.model_dump_json().encode())
        operator.finish(number)
    evaluate_last(operator, 2, monkeypatch)
    first, second = (read_record(operator.runs, keys.reported_round(RUN, at), ReportedRound) for at in (1, 2))
    able = ("north", "south")
    assert first.metrics["accuracy"] == pytest.approx(compute_accuracy(operator, SITES, 0.5, 1))
    assert second.metrics["accuracy"] == pytest.approx(compute_accuracy(operator, able, 0.2, 2))
    assert second.metrics["accuracy"] != pytest.approx(compute_accuracy(operator, able, 0.5, 2))
    assert second.assessment.thresholds == {"yes": 0.2, "no": 0.8}
    assert "too old" in second.left_out["west"]
