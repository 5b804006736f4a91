"""The comparison before a promotion or a roll-out, which measures two versions on one test set."""

import pytest

from edgetrain import keys
from edgetrain.contracts.assessment import Assessment
from edgetrain.operating.versions.comparing import compare_on_same_data
from edgetrain.server.comparison.on_test_set import VersionResult
from edgetrain.server.state.live_version import read_manifest
from tests.helpers.fakes.trainers import TRAINER, session_of, simulated


@pytest.mark.parametrize(("other", "words"), [(0.92, "seems better"), (0.93, "seems worse"), (0.8, "is better")])
def test_a_difference_that_was_measured_anew_may_be_chance(tmp_path, monkeypatch, other, words):
    simulated(tmp_path, TRAINER)
    federation = session_of(tmp_path, []).federation
    stored = read_manifest(federation.models, "toy", 1)
    found = Assessment(metric="accuracy", examples=2206, intervals={"accuracy": (0.914, 0.936)})
    new = stored.model_copy(
        update={
            "version": 2,
            "metrics": {"accuracy": 0.926},
            "files": (stored.files[0].model_copy(update={"name": keys.MODEL_FILE}),),
            "lineage": stored.lineage.with_results(found),
        }
    )
    old = stored.model_copy(update={"lineage": stored.lineage.model_copy(update={"dataset_id": "earlier"})})
    results = (VersionResult(new.metrics), VersionResult({"accuracy": other}))
    monkeypatch.setattr("edgetrain.server.comparison.on_test_set.measure_both", lambda *_: results)
    comparison = compare_on_same_data(federation, new, old, pytest.fail)
    doubt = "The difference may be chance: version 2's accuracy is 91.4 to 93.6 % with 95 % confidence."
    assert (comparison.other_value, comparison.is_same_data) == (other, True)
    assert comparison.summary.startswith(f"Version 2 {words} than version 1")
    assert (doubt in comparison.summary) == words.startswith("seems")
