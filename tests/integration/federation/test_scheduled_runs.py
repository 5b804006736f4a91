"""A schedule trains, compares, promotes and rolls out with the deployed functions and their grants."""

import pandas as pd
import pytest
from sklearn.datasets import load_breast_cancer

from edgetrain.common.reporter import SILENT
from edgetrain.errors import UsageError
from edgetrain.sdk.deployment import Deployment
from edgetrain.server.state.version_interfaces import find_live

DATA = load_breast_cancer()
ROWS = pd.DataFrame(DATA.data[:, 20:24], columns=DATA.feature_names[20:24]).assign(label=DATA.target_names[DATA.target])
TRAIN = ROWS[::2]
TEST = ROWS[1::2]


def test_corrected_labels_replace_the_version_that_devices_run(cloud, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    deployment = Deployment(lambda: cloud.connection, SILENT)
    task = "scheduled"
    swapped = TRAIN.assign(label=TRAIN["label"].map({"benign": "malignant", "malignant": "benign"}))
    deployment.import_data(task, model="trees", data={"ward": swapped}, test=TEST)
    deployment.federate(task, rounds=1).wait()
    deployment.models.rollout(task, 1)
    deployment.import_data(f"{task}.py", data={"ward": TRAIN}, test=TEST)
    deployment.schedules.set(task, every="7d", monthly_dollars=1, stages=[50, 100], rounds=3)
    try:
        attempt = deployment.schedules.run(task)
        assert (attempt.outcome, attempt.live_version, attempt.version, attempt.rollout) == ("in_stages", 1, 2, 2), (
            attempt.why
        )
        new, live = (deployment.models.show(task, version).metrics["accuracy"] for version in (2, 1))
        assert f"accuracy is {new:.4f}, compared with {live:.4f}" in attempt.why
        assert cloud.federation.devices.rollout(task).is_staged
        assert find_live(cloud.federation.models, task) is None
        deployment.models.rollout(task, 2)
        assert deployment.schedules.run(task).outcome == "nothing_new"
        assert find_live(cloud.federation.models, task).version == 2
        assert "returns the API to version 1" in deployment.models.rollback(task).still_served
        (paused,) = deployment.schedules.list(task).schedules
        assert paused.schedule.explain_pause().startswith("paused, because version 2 was rolled back")
        with pytest.raises(UsageError, match="one attempt is estimated at"):
            deployment.schedules.set(task, every="7d", monthly_dollars=1e-6, rounds=2)
        row = deployment.schedules.set(task, every="7d", monthly_dollars=1, rounds=2).schedule
        spent = {"monthly_dollars": attempt.dollars}
        cloud.federation.devices.schedules.change(task, row.name, lambda stored: stored.model_copy(update=spent))
        assert deployment.schedules.run(task).outcome == "budget_spent"
        assert find_live(cloud.federation.models, task).version == 1
        assert task in {one.task for one in deployment.devices.list().attention if one.kind == "schedule"}
    finally:
        deployment.schedules.remove(task)
    assert deployment.schedules.list(task).schedules == ()
