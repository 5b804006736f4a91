"""The program of a site's jobs, and the settings that it needs."""

import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from edgetrain.clients.site.policy_file import policy_of
from edgetrain.contracts import SiteStep
from edgetrain.contracts.sites.hyperparameters import event_of, policy_parts
from edgetrain.errors import SiteInvalid
from training_jobs.folders import BASE_VARIABLE, JobFolders

SITE = {"name": "north", "account": "111122223333", "operator": "123456789012", "api": "https://api.example"}
POLICY = {**SITE, "tasks": {"sepsis": {"data": "s3://ward-data/sepsis/"}}}
JOB = {"instance_type": "ml.m5.large"}
#: The job's program, with a step that prints data in every way, and then raises with them.
LEAKING = """
import os, sys
from training_jobs.site import __main__ as program

def step(event, seconds):
    print("patient 4711", flush=True)
    os.write(2, b"patient 4711")
    raise KeyError("patient 4711")

program.worker_step = lambda load, limited: step
sys.exit(program.main())
"""


def test_a_long_policy_arrives_in_values_that_sagemaker_takes() -> None:
    tasks = {f"task{number}": {"data": "s3://ward-data/" + "Station Süd " * 50} for number in range(20)}
    policy = policy_of({**SITE, **JOB, "tasks": tasks}, "policy")
    parts = policy_parts(policy)
    assert len(parts) > 10
    assert all(len(value) <= 2500 and value == value.strip() for value in parts.values())
    event = event_of({"step": "work", "attempt": "a1", **dict(reversed(parts.items()))})
    assert SiteStep.model_validate(event) == SiteStep(step="work", attempt="a1", policy=policy)


def test_a_job_that_fails_says_only_the_class_of_its_error(tmp_path: Path) -> None:
    folders = JobFolders(tmp_path)
    folders.hyperparameters.parent.mkdir(parents=True)
    parts = policy_parts(policy_of(POLICY, "policy"))
    folders.hyperparameters.write_text(json.dumps({"step": "work", "attempt": "a1", **parts}))
    environment = {**os.environ, BASE_VARIABLE: str(tmp_path)}
    root = Path(__file__).parents[3]
    done = subprocess.run([sys.executable, "-c", LEAKING], cwd=root, env=environment, capture_output=True, check=False)
    assert (done.returncode, done.stdout, done.stderr) == (1, b"", b"")
    assert folders.failure.read_text() == "KeyError"


@pytest.mark.parametrize(
    ("settings", "words"),
    [
        (
            {**JOB, "memory_mb": 3008},
            "memory_mb is for the function, and a job has the memory of ml.m5.large: remove it",
        ),
        ({"disk_mb": 10_241}, "disk_mb is 10241: expected at most 10240, or an instance_type"),
        ({**JOB, "disk_mb": 16_384 * 1024 + 1}, "disk_mb is 16777217"),
        ({"instance_type": "m5.large"}, "instance_type is 'm5.large'"),
    ],
)
def test_a_setting_that_the_machine_cannot_have_is_named(settings: dict[str, Any], words: str) -> None:
    with pytest.raises(SiteInvalid, match=words):
        policy_of({**POLICY, **settings}, "policy")
