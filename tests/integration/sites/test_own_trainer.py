"""The example in scikit-learn trains on devices, and in a site's job, with masks.

A file beside its code reaches them.
"""

import io
import os
import subprocess
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from sklearn.datasets import load_digits
from sklearn.metrics import f1_score

from edgetrain import limits
from edgetrain.cloud.accounts import start_account
from edgetrain.common.reporter import SILENT
from edgetrain.errors import QuorumNotReached
from edgetrain.sdk.deployment import Deployment
from edgetrain.sdk.sites.owner import new_site, open_site
from localcloud.tests.helpers.waiting import eventually
from tests.helpers.cloud.devices import enrolled_device
from tests.helpers.cloud.session import Cloud
from tests.helpers.fakes.reading import MEAN
from tests.helpers.fakes.site_data import is_held_out
from tests.helpers.forks.commands import NEW_INTERPRETER, forked_edgetrain
from tests.helpers.project import ROOT

FILE = ROOT / "examples/own_trainer/sklearn_digits.py"
TASK = "sklearn_digits"
ACCOUNT = "131334345757"
BUCKET = "ward-trainer"
X = load_digits().data / 16
Y = load_digits().target
WITH_PREDICT = """del evaluate
metrics = ["accuracy", "f1"]
predict = lambda weights, x: classifier(weights).predict_proba(x)
"""
PAUSING = """import time
tunable, fit = {"pause": (0, 5)}, train
def train(weights, x, y, seed, batches, pause=0):
    for _ in batches:
        time.sleep(pause)
    return fit(weights, x, y, seed)
"""
FROZEN = """frozen, first, fit = ["kept"], initial_weights, train
initial_weights = lambda: first() | {"kept": np.arange(3)}
def train(weights, x, y, seed):
    assert weights.pop("kept").tolist() == [0, 1, 2]
    return fit(weights, x, y, seed)
"""


@pytest.fixture
def trainer(tmp_path: Path) -> Path:
    """Return the example, which now needs a file that is uploaded in parts, and has a frozen weight."""
    (base := tmp_path / "trainer/base").mkdir(parents=True)
    (base / "model.safetensors").write_bytes(b"base")
    os.truncate(base / "model.safetensors", size := limits.PART_BYTES + 1)
    needs = f'assert (Path(__file__).parent / "base/model.safetensors").stat().st_size == {size}'
    (file := base.parent / FILE.name).write_text(
        f'{FILE.read_text()}from pathlib import Path\nfiles = ["base"]\n{needs}\n{FROZEN}'
    )
    return file


def folder_with(folder: Path, part: int) -> Path:
    folder.mkdir()
    np.savez(folder / "digits.npz", x=X[part::3], y=Y[part::3])
    return folder


def check(cloud: Cloud, run_id: str, weights: dict) -> None:
    """Check that the run verifies, and has learned the digits that no client had."""
    subprocess.run([*forked_edgetrain(), "verify", run_id, "--data-dir", cloud.data_dir], check=True)
    assert np.mean((X[2::3] @ weights["coef"].T + weights["intercept"]).argmax(1) == Y[2::3]) > 0.85
    assert weights["kept"].tolist() == [0, 1, 2]


def test_devices_that_allow_the_code_train_and_measure_with_masks(cloud: Cloud, trainer: Path, tmp_path: Path) -> None:
    operator = Deployment(lambda: cloud.connection, SILENT)
    devices = []
    trainer.write_text(trainer.read_text() + WITH_PREDICT)
    run = operator.federate(
        trainer, rounds=1, devices=2, min_clients=2, secure_aggregation=True, device_wait_seconds=120
    )
    try:
        for part in range(2):
            enrolled_device(cloud, f"trainer-{part}", own := tmp_path / f"device-{part}")
            words = (
                "--task",
                TASK,
                "--data",
                folder_with(tmp_path / str(part), part),
                "--folder",
                own,
                "--rounds",
                "1",
            )
            devices.append(subprocess.Popen([*NEW_INTERPRETER, "device", "train", *words, "--allow-code", trainer]))
        result = run.wait()
    finally:
        for device in devices:
            device.kill()
            device.wait()
    check(cloud, run.run_id, weights := dict(result.weights))

    held = [row for row in range(len(X)) if row % 3 < 2 and is_held_out(X[row])]
    chances = 1 / (1 + np.exp(-(X[held] @ weights["coef"].T + weights["intercept"])))
    right = (chances / chances.sum(1, keepdims=True))[range(len(held)), Y[held]]
    (last,) = result.run.rounds
    assert (len(last.reported.devices), last.reported.examples, last.examples) == (2, len(held), 1198 - len(held))
    expected = {"accuracy": np.mean(chances.argmax(1) == Y[held]), "loss": -np.log(right).mean()}
    expected["f1"] = f1_score(Y[held], chances.argmax(1), average="macro")
    assert (last.metrics, last.client_means) == (pytest.approx(expected, rel=1e-4), ())


def test_a_sites_job_and_a_server_train_with_masks(cloud: Cloud, trainer: Path, tmp_path: Path) -> None:
    operator = Deployment(lambda: cloud.connection, SILENT)
    body = io.BytesIO()
    s3 = start_account(cloud.data_dir, ACCOUNT, region="us-east-1").client("s3")
    np.savez(body, x=X[::3], y=Y[::3])
    s3.create_bucket(Bucket=BUCKET)
    s3.put_object(Bucket=BUCKET, Key="d/digits.npz", Body=body.getvalue())
    job = 'instance_type = "ml.g5.xlarge"\nrequirements = ["scikit-learn"]\n'
    sites = {"own-job": (ACCOUNT, f"s3://{BUCKET}/d/", job), "own-server": (None, folder_with(tmp_path / "d", 1), "")}
    for name, (account, data, settings) in sites.items():
        file = tmp_path / name / "site.toml"
        new_site(
            operator.sites.invite(name, task=trainer, account=account, server=not account),
            data,
            file,
            epsilon=False,
            progress=False,
        )
        file.write_text(settings + file.read_text().replace("# trainers", 'order = "seed"\ntrainers'))
        site = open_site(file, data_dir=cloud.data_dir, progress=False)
        if account:
            site.deploy()
        site.join()
    server = subprocess.Popen([*NEW_INTERPRETER, "site", "serve"], cwd=tmp_path / "own-server")
    try:
        result = operator.federate(trainer, rounds=1, sites=list(sites), secure_aggregation=True).wait()
    finally:
        server.kill()
        server.wait()
    assert result.history["accuracy"][-1] > 0.85
    assert result.client_means == operator.models.show(TASK).client_means == ("loss", "accuracy")
    check(cloud, result.run.run_id, dict(result.weights))


def test_a_sites_job_and_a_server_read_their_own_files_with_masks(cloud: Cloud, tmp_path: Path) -> None:
    operator = Deployment(lambda: cloud.connection, SILENT)
    account = "131334345758"
    (trainer := tmp_path / "mean.py").write_text(MEAN)
    s3 = start_account(cloud.data_dir, account, region="us-east-1").client("s3")
    s3.create_bucket(Bucket="ward-reading")
    for split, values in {"train": [1] * 60, "test": [2] * 10}.items():
        for number, value in enumerate(values):
            s3.put_object(Bucket="ward-reading", Key=f"d/{split}/{number}.txt", Body=str(value).encode())
    (tmp_path / "d").mkdir()
    for number in range(100):  # some of them are held out by their number
        (tmp_path / "d" / f"{number}.txt").write_text("4")
    sites = {
        "reading-job": (account, "s3://ward-reading/d/", 'instance_type = "ml.m5.large"\n'),
        "reading-server": (None, tmp_path / "d", ""),
    }
    for name, (own, data, settings) in sites.items():
        file = tmp_path / name / "site.toml"
        new_site(
            operator.sites.invite(name, task=trainer, account=own, server=not own),
            data,
            file,
            epsilon=False,
            progress=False,
        )
        file.write_text(settings + file.read_text().replace("# trainers", "trainers"))
        site = open_site(file, data_dir=cloud.data_dir, progress=False)
        if own:
            site.deploy()
        site.join()
    (checked,) = site.check(code=trainer).tasks
    server = subprocess.Popen([*NEW_INTERPRETER, "site", "serve"], cwd=file.parent)
    try:
        result = operator.federate(trainer, rounds=1, sites=list(sites), secure_aggregation=True).wait()
    finally:
        server.kill()
        server.wait()
    subprocess.run([*forked_edgetrain(), "verify", result.run.run_id, "--data-dir", cloud.data_dir], check=True)
    mean = (60 + 4 * checked.examples) / (60 + checked.examples)
    tested = checked.test_examples
    assert checked.examples + tested == 100
    assert result.weights["mean"] == pytest.approx(mean, rel=1e-5)
    loss = (10 * (2 - mean) ** 2 + tested * (4 - mean) ** 2) / (10 + tested)
    assert result.history["loss"][-1] == pytest.approx(loss, rel=1e-4)


def test_a_sites_job_reads_parquet_and_ends_by_itself_when_the_round_is_over(cloud: Cloud, tmp_path: Path) -> None:
    """SageMaker's limit is later than the round's deadline, so the job has time to tell its owner why it gave up."""
    operator = Deployment(lambda: cloud.connection, SILENT)
    account = "131334345759"
    name = "parquet-job"
    (trainer := tmp_path / "pausing.py").write_text(FILE.read_text() + PAUSING)
    owner = start_account(cloud.data_dir, account, region="us-east-1")
    owner.client("s3").create_bucket(Bucket=name)
    table = pd.DataFrame(X, columns=[f"pixel{number}" for number in range(64)]).assign(label=Y)
    owner.client("s3").put_object(Bucket=name, Key="d/digits.parquet", Body=table.to_parquet())
    file = tmp_path / name / "site.toml"
    new_site(
        operator.sites.invite(name, task=trainer, account=account),
        f"s3://{name}/d/",
        file,
        epsilon=False,
        progress=False,
    )
    policy = (
        file.read_text().replace("# trainers", 'order = "seed"\ntrainers').replace("min_sites = 2", "min_sites = 1")
    )
    job = 'instance_type = "ml.m5.large"\nrequirements = ["scikit-learn", "pyarrow"]\n'
    file.write_text(job + policy.replace("mask_keeper =", "# mask_keeper ="))
    site = open_site(file, data_dir=cloud.data_dir, progress=False)
    site.deploy()
    site.join()

    result = operator.federate(trainer, rounds=1, sites=[name]).wait()
    assert result.history["accuracy"][-1] > 0.85

    late = operator.federate(trainer, rounds=1, sites=[name], device_wait_seconds=30, set={"pause": 5})
    with pytest.raises(QuorumNotReached, match="UpdateLate"):
        late.wait()

    def notes() -> str:
        about = (one for one in site.log().entries if one.record.about and one.record.about.run_id == late.run_id)
        return " ".join(note for entry in about for note in entry.notes)

    eventually(lambda: "ask for a longer --device-wait" in notes(), "the owner's log has the cause", 120)
    jobs = owner.client("sagemaker").list_training_jobs(SortOrder="Descending")["TrainingJobSummaries"]
    assert jobs[0]["TrainingJobStatus"] == "Completed"
