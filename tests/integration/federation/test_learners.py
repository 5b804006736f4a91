"""A learner's model from Lambda clients is that of a simulation, and can be verified."""

import numpy as np
import pandas as pd
import pytest

import edgetrain
from edgetrain import keys
from edgetrain.common.reporter import SILENT
from edgetrain.errors import InvalidRunInput
from edgetrain.sdk.deployment import Deployment
from edgetrain.server.rounds.verification.verify_run import verify_run
from tests.helpers.fakes.stores import MemoryStore
from tests.helpers.regressions import VISITS, make_visits, read_expected, read_results

RNG = np.random.default_rng(0)
ROWS = pd.DataFrame({"size": RNG.normal(50, 10, 400), "soil": RNG.choice(["clay", "loam", "sand"], 400)})
ROWS["label"] = np.where((ROWS["size"] > 50) | (ROWS["soil"] == "loam"), "good", "poor")
ROWS.loc[::17, "size"] = np.nan
TRAIN = ROWS[:300]
TEST = ROWS[300:]
GIVEN = {"rounds": 4, "seed": 7}


def test_trees_do_not_depend_on_clients_masks_or_interruptions(player, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    by_soil, by_label = (dict(list(TRAIN.groupby(column))) for column in ("soil", "label"))
    simulated = edgetrain.simulate(
        "plots", model="trees", data=by_soil, test=TEST, progress=False, processes=1, **GIVEN
    )
    assert simulated.history["loss"][-1] < simulated.history["loss"][0]
    deployment = Deployment(lambda: player.cloud.connection, SILENT)
    deployment.import_data("plots.py", data=by_label, test=TEST)
    planned = deployment.plan("plots", secure_aggregation=True, **GIVEN)

    plain = deployment.federate("plots", secure_aggregation=False, **GIVEN).wait()
    with player.held(2, tmp_path) as wait_until_held:
        run = deployment.federate("plots", secure_aggregation=True, rounds_per_execution=2, **GIVEN)
        wait_until_held()
        assert run.stop()
    masked = run.resume().wait()

    assert [bool(one.run.rounds[0].number_format.masked_bytes) for one in (plain, masked)] == [False, True]
    assert plain.run.model.sha256 == masked.run.model.sha256 == simulated.run.model.sha256
    assert np.array_equal(masked.predict(TEST).values, simulated.predict(TEST).values)
    explained = deployment.models.predict("plots", TEST, explain=True).explanation
    assert np.array_equal(explained.contributions, simulated.predict(TEST, explain=True).explanation.contributions)
    assert "trees, 4 rounds of 4" in masked.report
    runs = player.federation.runs
    run_id = masked.run.run_id
    sent = sum(runs.find(update.key).size for one in masked.run.rounds for update in one.updates)
    assert planned.update_bytes == pytest.approx(sent, rel=0.1)
    assert [one.recomputed for one in deployment.verify(run_id).rounds] == [True] * 4

    changed = MemoryStore()
    key = keys.global_model(run_id, 2)
    changed.put(key, runs.get(key)[:-4] + b"fake")

    class Tampered:
        """The bucket, which refuses overwrites, with one other object."""

        ahead = 0

        def __getattr__(self, name):
            return lambda at, **options: getattr(changed if at == key else runs, name)(at, **options)

    findings = verify_run(Tampered(), player.federation.models, run_id).findings
    assert [(one.round, one.key) for one in findings] == [(2, key)]


def test_a_masked_regression_on_all_rows_converges_to_the_simulations_estimates(player, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    data = make_visits("logistic")
    simulated = edgetrain.simulate("visits", model="regression", data=data, test_share=0, progress=False, **VISITS)
    deployment = Deployment(lambda: player.cloud.connection, SILENT)
    deployment.import_data("visits.py", data=data, test_share=0)
    given = {"secure_aggregation": True, "rounds_per_execution": 3}
    with player.held(3, tmp_path) as wait_until_held:
        run = deployment.federate("visits", **given)
        wait_until_held()
        assert run.stop()
    masked = run.resume().wait()

    assert len(masked.run.rounds) == len(simulated.run.rounds) < masked.run.input.rounds
    np.testing.assert_allclose(read_results(masked), read_expected("logistic", "sources"), rtol=1e-6)
    assert all(one.recomputed for one in deployment.verify(masked.run.run_id).rounds)
    np.testing.assert_allclose(masked.predict(data["c0"]).values, simulated.predict(data["c0"]).values, rtol=1e-6)
    with pytest.raises(InvalidRunInput, match="has converged"):
        deployment.federate("visits", run_id=masked.run.run_id, rounds=60, **given).wait()

    # Data without a test set stay usable after an erasure.
    deployment.erase("visits", "c0")
    assert deployment.federate("visits").wait().run.rounds[-1].examples == 600
