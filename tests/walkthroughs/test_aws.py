"""Follow docs/tutorials/aws.md. The account is an embedded cloud that an AWS profile names, so `--cloud aws` runs as it is written."""

import json
import os
import re
import shlex
import sys
import time
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from edgetrain.cli.browser import browser, find_browser
from edgetrain.cli.demos.photographs import photograph
from edgetrain.cli.demos.see_page import SeePage, open_tab
from edgetrain.deployment import process
from edgetrain.sdk.cloud.connection import Connection
from edgetrain.sdk.cloud.federation import connect
from edgetrain.sdk.cloud.outputs import LATER_STACKS, STACKS, read_stacks
from edgetrain.sdk.runs.records import read_run
from localcloud.proxies import reached_directly
from tests.helpers.project import ROOT
from tests.helpers.walkthroughs.page_reader import PATIENCE_SECONDS, Reader

NEW_ACCOUNT_CONCURRENCY = 10
SETUP = "edgetrain setup --operator ada --cloud aws"
PLACEHOLDER = '{\n    "Comment": "Insert your JSON here"\n}'
PROFILE = """\
[profile new]
endpoint_url = {endpoint}
region = us-east-1
aws_access_key_id = any
aws_secret_access_key = any
"""


@pytest.fixture
def account(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Connection]:
    monkeypatch.setattr(process, "ASSEMBLIES", (str(tmp_path / "work" / "cdk.out"),))  # where its ECR finds images
    running = process.start(tmp_path / "account", port=0, lambda_concurrency=NEW_ACCOUNT_CONCURRENCY)
    try:
        yield Connection.embedded(running.endpoint)
    finally:
        process.stop(running.data_dir)


@pytest.fixture
def reader(account: Connection, tmp_path: Path) -> Reader:
    """Return a reader with the account's profile. Its Docker builds nothing: the embedded ECR reports that the images exist."""
    made = Reader.of("aws.md", tmp_path, tmp_path / "no-cloud")
    node = f"exec {shlex.quote(sys.executable)} -m edgetrain.common.application.node"
    programs = {
        "docker": 'test "$1" = version -o "$1" = buildx',
        "npm": f'PATH={shlex.quote(os.environ["PATH"])} {node} npm "$@"',
        "npx": f'AWS_ENDPOINT_URL={account.endpoint} PATH={shlex.quote(os.environ["PATH"])} {node} npx "$@"',
    }
    for name, line in programs.items():
        (tmp_path / "bin" / name).write_text(f"#!/bin/sh\n{line}\n")
        (tmp_path / "bin" / name).chmod(0o755)
    (tmp_path / "config").write_text(PROFILE.format(endpoint=account.endpoint))
    settings = {
        "AWS_CONFIG_FILE": str(tmp_path / "config"),
        "AWS_SHARED_CREDENTIALS_FILE": os.devnull,
        "AWS_PROFILE": "new",
        "AWS_EC2_METADATA_DISABLED": "true",
        "CDK_DOCKER": str(tmp_path / "bin" / "docker"),
        "EDGETRAIN_TARGET": "host",
    }
    kept = {name: value for name, value in made.environment.items() if not name.startswith("AWS_")}
    return replace(made, environment={**kept, **settings, **reached_directly()})


def test_from_an_empty_account_to_a_round_and_a_detection_and_back(reader: Reader, account: Connection) -> None:
    def share_layers(_printed: str) -> None:
        (ROOT / "build" / "layers").mkdir(parents=True, exist_ok=True)
        (reader.folder / "build").mkdir()
        (reader.folder / "build" / "layers").symlink_to(ROOT / "build" / "layers")

    def in_the_consoles(printed: str) -> None:
        lines = dict(re.findall(r"^([A-Z][a-z ]+): +(.+)$", printed, re.MULTILINE))
        assert f"Input:         {lines['Input']}" in reader.page.read_text()
        assert "To add central training, run `npx cdk deploy EdgetrainCentral`." in printed
        assert sorted(read_stacks(account)[0]) == sorted(set(STACKS) - set(LATER_STACKS))
        start_rounds(account, lines["State machine"], lines["Input"])
        detect(lines["Web app"], lines["Operator"].split()[-1], reader.folder.parent)

    standing = os.umask(0o077)  # as on a hardened machine
    try:
        printed = reader.follow(
            instead={"cdk deploy": "cdk deploy --require-approval never", "remove": "remove --yes"},
            after={"edgetrain app .": share_layers, SETUP: in_the_consoles},
        )
    finally:
        os.umask(standing)
    next_step = re.findall(r"^\w+\.NextStep = .+$", printed["npx cdk deploy EdgetrainEdge"], re.MULTILINE)[-1]
    assert next_step in reader.page.read_text()
    checked = printed["edgetrain doctor --deployed --cloud aws"].splitlines()
    assert {line for line in reader.page.read_text().splitlines() if line.startswith("ok  ")} < set(checked)
    assert [line for line in checked if not line.startswith("ok  ")] == []
    assert "SUCCEEDED" in printed["edgetrain runs list --cloud aws"]
    assert json.loads((reader.folder / "model" / "manifest.json").read_text())["metrics"]["accuracy"] > 0.7
    assert account.client("lambda").list_functions()["Functions"] == []
    assert [bucket["Name"][:4] for bucket in account.client("s3").list_buckets()["Buckets"]] == ["cdk-"]


def start_rounds(account: Connection, link: str, run_input: str) -> None:
    """Do what the Step Functions console does: with its placeholder, with nothing, and with the input that `setup` printed."""
    client = account.client("stepfunctions")
    listed = client.list_state_machines()["stateMachines"]
    (arn,) = [machine["stateMachineArn"] for machine in listed if "FederatedTraining" in machine["name"]]
    assert link.endswith(f"#/statemachines/view/{arn}")

    def execute(given: str) -> dict:
        execution = client.start_execution(stateMachineArn=arn, input=given)["executionArn"]
        deadline = time.monotonic() + PATIENCE_SECONDS
        while (found := client.describe_execution(executionArn=execution))["status"] == "RUNNING":
            assert time.monotonic() < deadline
            time.sleep(0.3)
        return found

    for wrong in (PLACEHOLDER, "{}"):
        failed = execute(wrong)
        assert (failed["status"], failed["error"]) == ("FAILED", "InvalidRunInput")
        assert failed["cause"].startswith(f"task is missing: expected an input such as {run_input}")
    ended = execute(run_input)
    assert ended["status"] == "SUCCEEDED", ended
    run = read_run(connect(account), ended["name"])
    assert [(len(one.updates), one.refused) for one in run.rounds] == [(10, ())] * 3


def detect(url: str, password: str, folder: Path) -> None:
    """Sign in, detect a cat, and look at the runs."""
    image = folder / "cat.jpg"
    image.write_bytes(photograph("chelsea"))
    with browser(find_browser()) as running:
        page = SeePage(running.new_page(), url)
        page.page.set_default_timeout(PATIENCE_SECONDS * 100)
        page.page.goto(url)
        page.sign_in("ada", password)
        open_tab(page.page, "Detection")
        page.choose(image)
        assert page.wait_until_found() == "Found: cat."
        page.screenshot(folder / "detection.png")
        open_tab(page.page, "Runs")
        page.page.get_by_role("row").filter(has_text="digits").first.wait_for()
        page.screenshot(folder / "runs.png")
