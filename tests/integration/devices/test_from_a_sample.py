"""From a sample to devices that answer: the README's commands, and a real table beside its import."""

import json
import os
import re
import shlex
import subprocess
from contextlib import ExitStack
from pathlib import Path

import pandas as pd
import pytest

import edgetrain
from benchmarks.accuracy.devices import EDGETRAIN, Camera
from edgetrain.common.reporter import SILENT
from edgetrain.sdk.deployment import Deployment
from tests.helpers.advice import read_next
from tests.helpers.project import ROOT


def read_readme_commands():
    """Return the words of the operator's commands and of a device's, without `edgetrain`."""
    section = (ROOT / "README.md").read_text().split("## In the embedded cloud")[1].split("\n## ")[0]
    blocks = re.findall(r"```sh\n(.+?)```", section, re.DOTALL)
    return [[shlex.split(line, comments=True)[1:] for line in block.splitlines()] for block in blocks]


def run(words):
    done = subprocess.run([*EDGETRAIN, *words], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return done


def test_four_commands_and_two_on_each_device_lead_to_answers(api, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("EDGETRAIN_DATA_DIR", str(api.cloud.data_dir))
    Path("examples").symlink_to(ROOT / "examples")
    operator = Deployment(lambda: api.cloud.connection, SILENT)
    (_, *of_operator), of_device = read_readme_commands()
    names = {"pumps": "sampled", "pumps.py": "sampled.py"}  # other tests share the cloud
    new, enrol, federate, rollout = ([names.get(word, word) for word in words] for words in of_operator)
    for_devices, for_site = re.findall(r"`edgetrain (.+?)`", run(new).stderr.partition("Next:")[2])
    assert shlex.split(for_devices.replace(" N ", " 2 ")) == enrol
    enrolled = run(enrol)
    assert read_next(enrolled.stderr) == federate[: federate.index("--promote")]
    *_, names["URL"], _, names["CODE"] = enrolled.stdout.split()
    with ExitStack() as stack:
        devices = []
        for place in ("north", "south"):
            first, second = ([names.get(word, word.replace("north", place)) for word in words] for words in of_device)
            advised = read_next(run(first).stderr, TASK="sampled")
            assert advised == ["DIR" if word.startswith("examples/") else word for word in second]
            devices.append(
                stack.enter_context(subprocess.Popen([*EDGETRAIN, *second, "--every", "1"], stdout=subprocess.PIPE))
            )
            stack.callback(devices[-1].kill)
        for device in operator.devices.list().devices:
            if device.name.startswith("sampled"):
                stack.callback(operator.devices.revoke, device.name)
        trained = run([*federate[:-1], "4", "--run-id", "sampled"])
        assert read_next(trained.stderr) == rollout
        run(rollout)
        for device in devices:
            assert [json.loads(device.stdout.readline())["label"] for _ in range(2)] == ["ok", "worn"]
    run(shlex.split(for_site.replace("NAME", "sampled-site")))
    operator.sites.remove("sampled-site")


@pytest.mark.timeout(1800)
def test_wisdm_on_devices_is_within_two_points_of_its_import(request, tmp_path, monkeypatch):
    path = Path(os.environ.get("EDGETRAIN_DATASETS", ""), "activities/wisdm.csv").absolute()
    if "EDGETRAIN_DATASETS" not in os.environ or not path.exists():
        pytest.skip("needs activities/wisdm.csv in the folder EDGETRAIN_DATASETS (benchmarks/README.md)")
    api = request.getfixturevalue("api")
    operator = Deployment(lambda: api.cloud.connection, SILENT)
    monkeypatch.chdir(tmp_path)
    rows = pd.read_csv(path)
    test = rows.sample(frac=0.25, random_state=1).drop(columns="user")
    parts = {f"wisdm-{key}": part.drop(columns="user") for key, part in rows.drop(test.index).groupby(rows.user % 3)}
    edgetrain.new_task("wisdm", sample=parts["wisdm-0"][:50], classes=sorted({*rows.activity}))
    with ExitStack() as stack:
        for name, part in parts.items():
            device = Camera(tmp_path / name)
            device.images.mkdir(parents=True)
            part.to_csv(device.images / "rows.csv", index=False)
            device.enrol(operator)
            stack.callback(operator.devices.revoke, name)
            stack.enter_context(device.training("wisdm", "--every", "1"))
        # Each run tests on other people, and might go back to a different round.
        operator.federate("wisdm.py", devices=3, keep="last").wait()
    answers = {"devices": operator.models.predict("wisdm", test, version=1)}
    for name, model in (("forest", "trees"), ("network", "network")):
        result = edgetrain.simulate(
            name, data=parts, label_column="activity", model=model, keep="last", baselines=False
        )
        answers[name] = result.predict(test)
    scores = {name: (test.activity == [*found.classes]).mean() for name, found in answers.items()}
    print(scores)  # noqa: T201
    assert scores["devices"] >= max(scores.values()) - 0.02
