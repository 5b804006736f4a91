"""Run both notebooks completely, with exactly the permissions of a notebook instance."""

import json
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path

import pytest

import edgetrain
from edgetrain.cloud.connection import Connection
from edgetrain.cloud.federation import Federation, connect
from edgetrain.cloud.outputs import read_outputs
from edgetrain.cloud.registry import find_model
from edgetrain.deployment import embedded, process
from edgetrain.runs.records import list_runs, read_run
from stacks.project import PROJECT
from tests.helpers.templates.app import start_app
from tests.helpers.walkthroughs.notebook_reader import count_images, outputs, read, run

STACKS = ["EdgetrainFederated", "EdgetrainCentral"]


@dataclass(frozen=True)
class Account:
    """A cloud with a notebook instance, and its user's environment."""

    federation: Federation
    environment: Mapping[str, str]
    deployment: edgetrain.Deployment


@pytest.fixture(scope="module")
def account(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Account]:
    folder = tmp_path_factory.mktemp("account")
    # This builds the layers, which the next synthesis must not download,
    # and the container images that the cloud can run.
    embedded.assembly(PROJECT / "build" / "assembly", print)
    synth = start_app(folder / "assembly", target="host", notebook_instance_type="ml.t3.medium")
    running = process.start(folder / "cloud", port=0)
    try:
        assert synth.communicate() == ("", "")
        embedded.deploy(running.endpoint, folder / "assembly", print, only=STACKS)
        connection = Connection.embedded(running.endpoint)
        yield Account(
            connect(connection),
            on_the_instance(connection, folder / "config"),
            edgetrain.connect(data_dir=running.data_dir),
        )
    finally:
        process.stop(running.data_dir)


def on_the_instance(connection: Connection, config: Path) -> dict[str, str]:
    """Return the AWS environment of the instance: a session of its role, with the embedded cloud in place of AWS."""
    config.write_text(f"[default]\nendpoint_url = {connection.endpoint}\n")
    name = read_outputs(connection)["NotebookInstanceName"]
    instance = connection.client("sagemaker").describe_notebook_instance(NotebookInstanceName=name)
    role = instance["RoleArn"]
    trust = {"Effect": "Allow", "Principal": {"AWS": role.rsplit(":", 1)[0] + ":root"}, "Action": "sts:AssumeRole"}
    document = json.dumps({"Version": "2012-10-17", "Statement": [trust]})  # this test replaces SageMaker
    connection.client("iam").update_assume_role_policy(RoleName=role.rsplit("/", 1)[-1], PolicyDocument=document)
    session = connection.client("sts").assume_role(RoleArn=role, RoleSessionName="notebook")["Credentials"]
    return {
        "AWS_CONFIG_FILE": str(config),
        "AWS_DEFAULT_REGION": str(connection.region),
        "AWS_ACCESS_KEY_ID": session["AccessKeyId"],
        "AWS_SECRET_ACCESS_KEY": session["SecretAccessKey"],
        "AWS_SESSION_TOKEN": session["SessionToken"],
    }


def test_federated(account: Account, tmp_path: Path) -> None:
    numbers = {"CLOUD": "aws", "WRITERS": 12, "ROUNDS": 6, "CLIENTS_PER_ROUND": 6}
    done = run(read("federated"), tmp_path, account.environment, **numbers)
    (summary,) = list_runs(account.federation)
    played = read_run(account.federation, summary.run_id)
    assert (played.status, len(played.rounds), played.model.version) == ("SUCCEEDED", 6, 1)
    assert played.rounds[-1].accuracy > 5 / 62, "five times as good as guessing"
    assert played.rounds[-1].client_metrics["accuracy"].clients == 12
    assert count_images(done) == 3


def test_centralised(account: Account, tmp_path: Path) -> None:
    done = run(read("centralised"), tmp_path, account.environment, CLOUD="aws", SCENES=400, EPOCHS=6)
    version = find_model(account.federation, "detection")
    assert version.version == 1
    assert version.metrics["ap50"] > 0.03, "boxes at random have next to nothing"
    assert (tmp_path / "build" / "centralised" / "model" / "model.tflite").is_file()
    image, _ = edgetrain.generate_scene(seed=0, number=1)
    here = edgetrain.LocalDetector(tmp_path / "build" / "centralised" / "model").detect(image, min_score=0.01)[0]
    account.deployment.models.promote("detection", 1)  # the gate holds back the poor model of so short a training
    (served,) = account.deployment.detect(image, "detection", min_score=0.01, max_detections=1)
    assert served.model_dump() == pytest.approx(here.model_dump(), abs=0.05)
    assert count_images(done) == 3


def test_a_notebook_starts_its_own_cloud_and_ends_it(tmp_path: Path) -> None:
    notebook = read("federated")
    kept = {"parameters", "cloud", "end"}
    notebook.cells = [cell for cell in notebook.cells if cell.id in kept]
    notebook.cells[-1].source = "print(deployment.outputs()['StateMachineArn'])\n" + notebook.cells[-1].source
    done = run(notebook, tmp_path, {})
    assert "FederatedTraining" in "".join(output.get("text", "") for output in outputs(done))
    assert process.status(tmp_path / "build" / "federated") is None
    assert (tmp_path / "build" / "federated" / "store.sqlite").is_file()
