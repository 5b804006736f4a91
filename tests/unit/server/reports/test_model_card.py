"""The model card of a run and of a central training."""

from dataclasses import replace

import pytest

from edgetrain.contracts.datasets import Encoding
from edgetrain.server.history.reading import read_facts
from edgetrain.server.history.redaction import redact_run
from edgetrain.server.reports.model_card import build_for_run
from tests.helpers.reports.reading_html import parse
from tests.helpers.reports.runs import publish
from tests.helpers.reports.trainings import promoted
from tests.helpers.rounds.federation import RUN


def read_card(facts):
    return parse(build_for_run(redact_run(facts))).text


def test_it_has_data_population_scores_privacy_and_limits(played):
    facts = read_facts(played.stores, RUN)
    text = read_card(facts)
    examples = sum(client.num_examples for client in facts.data.clients)
    for words in ("Version 1 of toy: a network", f"{examples:,} examples for training", "10 clients, with a median"):
        assert words in text
    assert f"accuracy {100 * facts.last.metrics['accuracy']:.1f} %" in text
    assert "no differential privacy" in text
    assert "limits" in text


@pytest.mark.parametrize(("rare", "is_shown"), [(10, True), (9, False)])
def test_it_has_no_share_of_a_small_class(played, rare, is_shown):
    facts = read_facts(played.stores, RUN)
    counts = (rare, *[100] * (len(facts.spec.labels) - 1))
    encoding = Encoding(version=1, labels=facts.spec.labels, x=facts.spec.x, y=facts.spec.y)
    data = facts.data.model_copy(update={"examples_per_label": counts, "encoding": encoding})
    assert ("The classes in training" in read_card(replace(facts, data=data))) == is_shown


def test_a_private_run_has_its_epsilon_and_no_number_of_examples(world):
    world.start(rounds=1, privacy={"clip_norm": 0.5, "noise_multiplier": 1.0})
    world.reserve()
    world.play()
    assert build_for_run(read_facts(world.stores, RUN)) is None
    publish(world)
    text = read_card(read_facts(world.stores, RUN))
    assert f"epsilon {world.closed(1).privacy.epsilon:.3g}" in text
    assert "whose number is private" in text
    assert "median" not in text
    assert "for training" not in text


def test_a_central_training_has_one():
    assert "Version 2 of detection: a network" in parse(promoted().written()).text
