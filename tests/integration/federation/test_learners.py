"""Trees from Lambda clients have the bytes of a simulation that divides the same rows differently."""

import numpy as np
import pandas as pd
import pytest

import edgetrain
from edgetrain import keys
from edgetrain.common.reporter import SILENT
from edgetrain.sdk.deployment import Deployment
from edgetrain.server.rounds.verification.verify_run import verify_run
from tests.helpers.fakes.stores import MemoryStore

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
