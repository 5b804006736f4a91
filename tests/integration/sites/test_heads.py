"""A model with three heads trains, is judged and answers by head in a simulation, in the cloud, centrally,
at sites and on devices.
"""

import io
import json
import subprocess
from contextlib import ExitStack
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from scipy.special import expit
from typer.testing import CliRunner

import edgetrain
from benchmarks.accuracy.devices import Camera
from edgetrain.cli.app import app
from edgetrain.common.reporter import SILENT
from edgetrain.sdk.deployment import Deployment
from tests.helpers.heads import TASK_FILE, TEAMS, make_tickets
from tests.helpers.sites.serving import join_sites, while_serving

NEW, _ = make_tickets(8, seed=9)


def check_answers(answers: list[dict], outputs: list[np.ndarray]) -> None:
    urgent, team, hours = outputs
    heads = [one["heads"] for one in answers]
    assert [one["team"]["label"] for one in heads] == [TEAMS[at] for at in team.argmax(1)]
    np.testing.assert_allclose([one["urgent"]["probabilities"]["1"] for one in heads], expit(urgent[:, 0]), atol=1e-4)
    np.testing.assert_allclose([one["hours"]["values"]["hours"] for one in heads], hours[:, 0], atol=1e-4)


def check_verdict(verdict) -> None:
    assert {name: head.is_poor for name, head in verdict.heads.items()} == dict.fromkeys(
        ("urgent", "team", "hours"), False
    )
    assert all(verdict.assessment.heads[name].baseline for name in verdict.heads)


def test_every_entrance_has_each_head(api, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("tickets.py").write_text(TASK_FILE)
    Path("data").mkdir()
    for seed, name in enumerate(("tickets-north", "tickets-south")):
        x, y = make_tickets(200, seed)
        table = pd.DataFrame(x, columns=[*"abcd"]).assign(**{**y, "team": np.array(TEAMS)[y["team"]]})
        table.to_csv(Path("data", f"{name}.csv"), index=False)
    data = edgetrain.DataOptions(csv="data", test_share=0.2)
    operator = Deployment(lambda: api.cloud.connection, SILENT)
    operator.import_data("tickets.py", data=data)
    result = operator.federate("tickets.py", rounds=2).wait()
    check_verdict(result.verdict)
    assert "<h3>Head team</h3>" in result.report
    simulated = edgetrain.simulate("tickets.py", data=data, rounds=2, processes=1, progress=False, baselines=True)
    assert simulated.baselines.metric == "total_loss"
    outputs = simulated.keras_model().predict(NEW, verbose=0)
    teams = [TEAMS[at] for at in outputs[1].argmax(1)]

    operator.models.promote("tickets", version=1)
    check_verdict(operator.models.show("tickets").verdict)
    assert (
        operator.models.predict("tickets", NEW)["team"].tolist()
        == operator.predict("tickets", NEW)["team"].tolist()
        == teams
    )
    headers = {"Authorization": f"Bearer {api.token_of(api.new_client('edgetrain/predict'))}"}
    reply = api.request("POST", "/predictions?task=tickets", json={"instances": NEW.tolist()}, headers=headers)
    check_answers(reply.json()["predictions"], outputs)
    np.save("new.npy", NEW)
    printed = (
        CliRunner().invoke(app, ["predict", str(simulated.save("saved")), "new.npy"], catch_exceptions=False).stdout
    )
    assert pd.read_csv(io.StringIO(printed))["team_prediction"].tolist() == teams

    sites = join_sites(operator, api.cloud.data_dir, "tickets", [])
    names = [site.policy.name for site in sites]
    for site in sites:
        site.approve(operator.sites.program("tickets.py"))
    measured = while_serving(sites, lambda: operator.evaluate("tickets", version=1, sites=names))
    assert measured.metrics == pytest.approx(
        {name: result.run.model.metrics[name] for name in measured.metrics}, rel=5e-3
    )
    assert measured.verdict.assessment.heads["team"].classes == result.verdict.assessment.heads["team"].classes
    check_verdict(while_serving(sites, operator.federate("tickets.py", sites=names, rounds=2).wait).verdict)
    check_verdict(operator.train("tickets.py", epochs=10, learning_rate=0.03).wait().verdict)


def test_a_device_trains_and_answers_by_head(api, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("desks.py").write_text(TASK_FILE)
    operator = Deployment(lambda: api.cloud.connection, SILENT)
    current = Camera(tmp_path / "desks-new")
    np.save("new.npy", NEW)
    with ExitStack() as stack:
        x, y = make_tickets(200, 0)
        current.images.mkdir(parents=True)
        np.savez(current.images / "tickets.npz", x=x, y=np.column_stack([*y.values()]))
        current.enrol(operator)
        stack.callback(operator.devices.revoke, current.folder.name)
        stack.enter_context(current.training("desks", "--every", "1"))
        result = operator.federate("desks.py", devices=1, rounds=2, device_wait_seconds=60).wait()
        operator.models.rollout("desks", 1)
        words = ("run", "--task", "desks", "--input", tmp_path / "new.npy", "--once")
        answers = [*map(json.loads, subprocess.check_output(current.command(*words)).splitlines())]
    check_answers(answers, result.keras_model().predict(NEW, verbose=0))
