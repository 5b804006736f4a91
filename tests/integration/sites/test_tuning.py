"""Three runs with other settings need one approval. A trainer's figures leave only the site that shares its loss."""

from contextlib import chdir
from functools import partial
from pathlib import Path

import numpy as np
import pytest

import edgetrain
from tests.helpers.cloud.session import Cloud
from tests.helpers.cloud.shell import Shell
from tests.helpers.fakes.trainer_files import TUNABLE
from tests.helpers.sites.serving import join_with_trainer, while_serving


def join(operator: edgetrain.Deployment, cloud: Path, name: str, size: int, shares: str) -> edgetrain.Site:
    (data := Path(name, "data")).mkdir(parents=True)
    np.savez(data / "rows.npz", x=size + np.linspace(0, 1e-3, 200)[:, None], y=np.arange(200) % 2)
    site = join_with_trainer(operator, cloud, name, "tuned.py", shares=shares)
    assert (
        "# Without a new approval, a run may set step to a number from 0.0 to 1.0; times"
        in Path(name, "site.toml").read_text()
    )
    return site


def test_three_runs_under_one_approval(cloud: Cloud, tmp_path: Path):
    operator = edgetrain.connect(data_dir=cloud.data_dir, progress=False)
    shell = Shell(cloud.data_dir, tmp_path)
    with chdir(tmp_path):
        Path("tuned.py").write_text(TUNABLE)
        sites = [
            join(operator, cloud.data_dir, "north", 7, '["metrics", "loss"]'),
            join(operator, cloud.data_dir, "south", 9, '["metrics"]'),
        ]
        for number, step in enumerate((0.125, 0.5, 1.0)):
            words = ("--task", "tuned.py", "--sites", "north,south", "--rounds", "1", "--run-id", f"run{number}")
            while_serving(sites, partial(shell.run, "federate", *words, "--set", f"step={step}"))
            result = operator.run(f"run{number}").wait()
            assert (result.weights["bias"].item(), *result.history["size"]) == pytest.approx((step, 7), abs=1e-3)
    assert operator.verify("run2").verified
    assert "client.tunable.step" in operator.report("run0", "run1")
    assert "step=0.5, times=1, way=up, twice=false" in shell.run("runs", "show", "run1").stdout
    north, south = (shell.run("site", "log", "--policy", f"{name}/site.toml").stdout for name in ("north", "south"))
    assert "settings step=0.5, times=1, way=up, twice=False; figures size=7.0" in north
    assert ("settings step=1.0" in south, "figures" in south) == (True, False)
