"""Every command that shows a deployed regression has its table, and none presents an unfinished fit as final."""

import json

import numpy as np
import pandas as pd
import pytest
from typer.testing import CliRunner

import edgetrain
from edgetrain.cli.app import app


def run(line: str) -> str:
    done = CliRunner().invoke(app, line, catch_exceptions=False)
    assert done.exit_code == 0, f"{line}: {done.output}"
    return done.stdout


def test_the_table_of_a_run_that_is_resumed_until_it_converges(shell, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("EDGETRAIN_DATA_DIR", str(shell.data_dir))
    rng = np.random.default_rng(0)
    rows = pd.DataFrame({"age": rng.integers(40, 80, 600), "sex": rng.choice(["F", "M"], 600)})
    rows["death"] = 1 * (rows.age / 20 + (rows.sex == "M") + rng.logistic(size=600) > 3.5)
    rows.to_csv("rows.csv", index=False)
    run("data import --task odds --csv rows.csv --label-column death --clients 2 --model regression")

    early = run("federate --task odds --run-id odds --rounds 2")
    assert "NOT CONVERGED" in early
    assert "2 rounds, not converged" in early

    ended = run("runs resume odds --rounds 20")
    assert "run odds: converged in" in ended
    table = json.loads(run("runs show odds --json"))["model"]["coefficients"]
    assert json.loads(run("models show odds --json"))["coefficients"] == table
    deployed = edgetrain.connect(data_dir=shell.data_dir, progress=False).run("odds").wait()
    for text in (ended, run("runs show odds"), run("models show odds"), deployed.report):
        assert table["summary"] in text
        assert "odds ratio" in text
    run("models download odds --out odds-model")
    estimates = [row["estimate"] for row in table["terms"]]
    assert [*pd.read_csv("odds-model/coefficients.csv").estimate] == pytest.approx(estimates, 1e-14)
    assert [row.estimate for row in deployed.coefficients] == estimates
