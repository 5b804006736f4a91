"""Sites tell what they have left out as far as their policies allow, and examples of other classes count as wrong."""

import json

import numpy as np
import pytest
from scipy.stats import binomtest

from edgetrain import keys
from edgetrain.contracts import Manifest, PublishModelRequest
from edgetrain.datasets.holdout.train_test_split import HoldOut
from edgetrain.federated import weights
from edgetrain.models.evaluation.comparison import warn_about
from edgetrain.server.history.reading import read_facts
from edgetrain.server.reports.page import report
from edgetrain.server.rounds.publish_model import publish_model
from edgetrain.storage.base import read_record
from tests.helpers.devices.features import leave_out
from tests.helpers.rounds.federation import RUN, put_version
from tests.helpers.sites.operator import SITES, Operator, examples_of, scores
from tests.helpers.sites.peers import pin_all

UNKNOWN = "It is unknown how many examples {} have left out, such as those of classes that the task lacks."


def add_class(operator: Operator, site: str, count: int, name: str = "secret") -> None:
    np.savez(operator.sites[site].folder / f"{name}.npz", x=np.ones((count, 3), np.float32), y=[name] * count)


def measure(operator: Operator, **given):
    put_version(operator.stores)
    operator.begin(rounds=0, base_version=1, **given)
    operator.collect(1)
    return read_facts(operator.stores, RUN).evaluation


def count_right(operator: Operator, key: str) -> int:
    """Return the right answers among the 65 test examples of the task's classes."""
    model = weights.decode(operator.runs.get(key))
    right = 0
    for name, (_, count) in SITES.items():
        x, y = examples_of(name, count)
        held = HoldOut(0.2).rows(name, count)
        right += round(scores(model, x[held], y[held])["accuracy"] * held.sum())
    return right


@pytest.mark.parametrize("masks", ["none", "keeper", "peers"])
def test_a_runs_figure_counts_a_fifth_of_the_other_examples_as_wrong(operator: Operator, masks: str):
    add_class(operator, "north", 100)
    add_class(operator, "north", 25, "hidden")
    add_class(operator, "south", 50)
    if masks == "peers":
        pin_all(operator)
    operator.begin(rounds=1, secure_aggregation=masks != "none")
    operator.play(1)
    operator.collect(1)
    key = publish_model(operator.stores, PublishModelRequest(run_id=RUN)).manifest_key
    manifest = read_record(operator.stores.models, key, Manifest)
    facts = read_facts(operator.stores, RUN)
    right = count_right(operator, keys.global_model(RUN, 1))
    found = facts.verdict.assessment
    assert (found.examples, manifest.metrics["accuracy"]) == (100, pytest.approx(right / 100))
    assert found.intervals["accuracy"] == pytest.approx(binomtest(right, 100).proportion_ci(method="wilson"), abs=1e-3)
    assert (found.omissions.lacking_classes, facts.verdict.remarks) == (2, ())
    for text in (facts.verdict.summary, warn_about(manifest)):
        assert "The sites have left out 175 of 500 examples (35 %)" in text
        assert "count as 35 wrong test examples" in text
    for text in (facts.verdict.advice, warn_about(manifest)):
        assert f"`edgetrain tasks update {manifest.task} --classes A,B`" in text
    for text in (facts.verdict.warning, warn_about(manifest)):
        assert text.startswith("Warning: this model cannot answer the classes of 175 examples of the sites")
    assert "left out 175 of 500 examples" in report(facts)
    assert not any(b"secret" in body for _, body in operator.heard)
    sent = [operator.outcome(name).result.tally.omissions for name in SITES]
    assert ["AAAAAAAAAAAAAAAA" in one for one in sent] == [masks == "none"] * 3


def test_a_sites_own_metrics_count_them_too(operator: Operator):
    add_class(operator, "south", 100)
    for site in operator.sites.values():
        site.allow(shares=["metrics", "own_metrics"])
    found = measure(operator)
    assert {one.client: one.examples for one in found.clients} == {"north": 30, "south": 40, "west": 15}
    right = sum(one.examples * one.metrics["accuracy"] for one in found.clients)
    assert right == pytest.approx(count_right(operator, keys.global_model(RUN, 0)))
    assert found.metrics["accuracy"] == pytest.approx(right / 85)


@pytest.mark.parametrize(("count", "min_group", "told"), [(14, 15, 0), (15, 15, 15), (9, 1, 0)])
def test_a_small_group_is_not_told(operator: Operator, count: int, min_group: int, told: int):
    add_class(operator, "north", count)
    operator.sites["north"].allow(min_group=min_group)
    found = measure(operator)
    assert (found.verdict.assessment.omissions.other_classes, found.examples) == (told, 65 + told // 5)
    has_left = operator.outcome("north").result.tally.omissions[11:].strip("A") != ""
    assert has_left == (count >= min_group)


@pytest.mark.parametrize("is_masked", [False, True])
def test_the_counts_of_an_earlier_site_are_unknown_and_its_tally_counts(operator: Operator, monkeypatch, is_masked):
    add_class(operator, "north", 100)
    put_version(operator.stores)
    operator.begin(rounds=0, base_version=1, secure_aggregation=is_masked)
    operator.hand_out(1, "last", is_last=True)
    with monkeypatch.context() as earlier:
        leave_out(earlier, "omissions")
        operator.let_work("west")
    assert not any(b"omissions" in body for _, body in operator.heard)
    operator.collect(1)
    found = read_facts(operator.stores, RUN).evaluation
    assert (len(found.measured_by), found.examples) == (3, 65 if is_masked else 85)
    assert found.metrics["accuracy"] == pytest.approx(count_right(operator, keys.global_model(RUN, 0)) / found.examples)
    assert UNKNOWN.format("the sites" if is_masked else "1 of the 3 sites") in found.verdict.remarks


@pytest.mark.parametrize("share", ["metrics", "noisy_metrics"])
def test_a_site_with_a_privacy_budget_tells_nothing(operator: Operator, share: str):
    add_class(operator, "north", 100)
    for site in operator.sites.values():
        site.allow({"max_example_epsilon": 8}, shares=[share])
        site.run()
    found = measure(operator)
    assert [operator.outcome(name).result.tally.omissions for name in SITES] == [None] * 3
    assert UNKNOWN.format("the sites") in found.verdict.remarks
    assert "other_classes" not in json.dumps(found.model_dump(mode="json"))


def test_a_cap_is_named_with_its_option(operator: Operator):
    operator.begin(rounds=1, max_device_examples=70)
    operator.play(1)
    operator.collect(1)
    publish_model(operator.stores, PublishModelRequest(run_id=RUN))
    assert read_facts(operator.stores, RUN).verdict.remarks == (
        "Each round has left out 60 training examples of the sites: raise `--max-device-examples` to use all.",
    )
