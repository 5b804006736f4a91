"""A fleet with one code and only the packages of devices: one runs the command, and one a Python program."""

import re
import shlex
import subprocess
from contextlib import ExitStack
from pathlib import Path

import numpy as np
import pandas as pd

from localcloud.tests.helpers.waiting import eventually
from tests.helpers.cli.operating import operate
from tests.helpers.devices.core_install import make_core_command
from tests.helpers.project import ROOT

TASK = "wear"
COLLECT = f"""
import csv, edgetrain, importlib.util, time
assert not any(map(importlib.util.find_spec, ["pandas", "tensorflow", "sklearn", "moto"]))
device = edgetrain.Device("{TASK}", train="examples", every=1)
device.add([*csv.DictReader(open("second.csv"))])
while device.version is None:
    time.sleep(0.1)
"""
ANSWER = f"""
import edgetrain
reading = {{"pressure": 7.5, "heat": 61}}
with edgetrain.Device("{TASK}", train="examples") as device:
    device.update()
    answer = device.predict(reading)
    print(answer.version, answer.classes[0])
    device.add(reading, "worn")
"""


def write_rows(file, seed):
    pressure, heat = np.random.default_rng(seed).uniform((0, 20), (10, 90), (200, 2)).round(2).T
    state = np.where(pressure > 5, "worn", "good")
    pd.DataFrame({"pressure": pressure, "heat": heat, "state": state}).to_csv(file, index=False)


def read_advice(done, after="Next"):
    return re.search(rf"{after}: `edgetrain (.*?)`", done.stderr)[1]


def test_a_command_and_a_program_train_and_answer(api, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("EDGETRAIN_DATA_DIR", str(api.cloud.data_dir))
    monkeypatch.setenv("EDGETRAIN_DEVICE_DIR", "second")
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    Path("rows").mkdir()
    for seed, file in enumerate(("sample.csv", "rows/first.csv", "second.csv")):
        write_rows(file, seed)
    operate(f"tasks new {TASK} --sample sample.csv --label-column state --model trees")
    invited = operate(f"devices enrol pump --count 2 --task {TASK}.py")
    run = read_advice(invited, "its input").replace("DIR", "rows") + " --folder first --every 1"
    with ExitStack() as stack:
        for folder in ("first", "second"):
            enrolled = operate(f"{invited.stdout.removeprefix('edgetrain')} --folder {folder}")
            stack.callback(operate, f"devices revoke {re.search('pump-[0-9a-f]+', enrolled.stdout)[0]}")
        log = stack.enter_context(Path("log").open("a"))
        for command in (make_core_command(*shlex.split(run)), make_core_command(program=COLLECT)):
            program = stack.enter_context(subprocess.Popen(command, stdout=log, stderr=log))
            stack.callback(program.kill)
        eventually(lambda: Path("log").read_text().count("until its first run") == 2, "both wait for a run")
        trained = operate(f"{read_advice(invited)} --rounds 2 --min-clients 2")
        operate(read_advice(trained))
        assert program.wait(120) == 0
        eventually(lambda: Path("log").read_text().count('"version": 1') == 200, "the command answers its rows")

        printed = subprocess.check_output(make_core_command(program=ANSWER), text=True)
        assert printed == "1 worn\n"
        assert sum(len(pd.read_csv(file)) for file in Path("examples").iterdir()) == 201
        answers = subprocess.check_output(make_core_command("predict", "first", "sample.csv"), text=True)
        assert len(answers.splitlines()) == 201
