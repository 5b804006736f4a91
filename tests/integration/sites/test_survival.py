"""A survival task in functions, at sites and on devices."""

from contextlib import ExitStack
from pathlib import Path

import numpy as np
import pytest

import edgetrain
from benchmarks.accuracy.devices import Camera
from edgetrain.common.reporter import SILENT
from edgetrain.sdk.deployment import Deployment
from tests.helpers.sites.serving import join_sites, while_serving
from tests.helpers.survival import COLUMNS, draw_patients

NEW = draw_patients(20, seed=9)


def simulate(task: str) -> tuple[edgetrain.DataOptions, np.ndarray]:
    """Write three owners' tables with R's codes, and return them with the simulated model's answers."""
    Path("data").mkdir()
    for seed in (1, 2, 3):
        rows = draw_patients(seed=seed, pace=seed)
        rows.assign(death=rows.death + 1).to_csv(f"data/{task}-{seed}.csv", index=False)
    data = edgetrain.DataOptions(csv="data", test_share=0.2, **COLUMNS)
    result = edgetrain.simulate(task, data=data, baselines=False, processes=1, progress=False)
    return data, result.predict(NEW).values


def test_functions_and_sites_with_masks_fit_the_simulations_model(api, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    operator = Deployment(lambda: api.cloud.connection, SILENT)
    data, wanted = simulate("wards")
    sites = join_sites(operator, api.cloud.data_dir, "wards", [])
    for site in sites:
        site.approve(operator.sites.program("wards.py"))
    names = [site.policy.name for site in sites]
    result = while_serving(sites, operator.federate("wards.py", sites=names, secure_aggregation=True).wait)
    assert result.predict(NEW).values == pytest.approx(wanted, rel=1e-5)
    found = result.verdict.assessment
    low, high = found.intervals["concordance"]
    assert 0.6 < low < found.scores["concordance"] < high < 0.85

    operator.import_data("wards.py", data=data)
    in_functions = operator.federate("wards").wait()
    assert (found.tested_by, found.events) == ("sites", in_functions.verdict.assessment.events)
    assert all(one.recomputed for one in operator.verify(in_functions.run.run_id).rounds)
    operator.models.promote("wards", in_functions.run.model.version)
    served = operator.models.predict("wards", NEW)
    assert (served.labels, served.values) == (("hazard_ratio",), pytest.approx(wanted, rel=1e-5))


def test_devices_fit_it_too(api, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    operator = Deployment(lambda: api.cloud.connection, SILENT)
    _, wanted = simulate("homes")
    with ExitStack() as stack:
        for file in sorted(Path("data").iterdir()):
            device = Camera(tmp_path / file.stem)
            device.images.mkdir(parents=True)
            file.copy(device.images / "rows.csv")
            device.enrol(operator)
            stack.callback(operator.devices.revoke, file.stem)
            stack.enter_context(device.training("homes", "--every", "1"))
        result = operator.federate("homes.py", devices=3).wait()
    assert np.corrcoef(np.log([result.predict(NEW).values[:, 0], wanted[:, 0]]))[0, 1] > 0.99
    assert "chance gives 0.500" in result.verdict.summary
