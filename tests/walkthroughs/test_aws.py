"""Follow docs/tutorials/aws.md.

The account is an embedded cloud that an AWS profile names, so `--cloud aws` runs as it is written.

On Linux on x86-64, it gets the templates and layers that AWS would get, and runs them on the functions' Python.
"""

import email
import json
import os
import platform
import re
import shlex
import socket
import subprocess
import sys
import time
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from edgetrain.cli.browser import browser, find_browser
from edgetrain.cli.demos.photographs import photograph
from edgetrain.cli.demos.see_page import SeePage, open_tab
from edgetrain.cloud.connection import Connection
from edgetrain.cloud.federation import connect
from edgetrain.cloud.outputs import LATER_STACKS, STACKS, parse_recorded_settings, read_stacks
from edgetrain.common.archives import unpack
from edgetrain.common.reporter import SILENT
from edgetrain.deployment import process
from edgetrain.deployment.targets import AWS_PYTHON
from edgetrain.runs.records import read_run
from edgetrain.sdk.deployment import Deployment
from localcloud.cognito.mail import MAIL
from localcloud.proxies import reached_directly
from tests.helpers.project import ROOT
from tests.helpers.releases import COMMITS, read_released_file
from tests.helpers.walkthroughs.page_reader import PATIENCE_SECONDS, Reader

NEW_ACCOUNT_CONCURRENCY = 10
DEPLOY = "edgetrain deploy --operator ada"
CDK_DEPLOY = "npx cdk deploy EdgetrainEdge -c operator=ada@example.org"
APPROVED = "--require-approval never"
OWN_PASSWORD = "Chosen-by-Ada-1815"
IS_LIKE_LAMBDA = (sys.platform, platform.machine()) == ("linux", "x86_64")
#: In place of Python, this starts a cloud that answers as AWS does to an account that is not verified for CloudFront.
UNVERIFIED = """\
#!{python}
import runpy, sys
from localcloud.cloudfront import api

def refuse(*given, **more):
    raise ValueError("Your account must be verified before you can add new CloudFront resources.")

api.register = refuse
del sys.argv[:2]
runpy.run_module(sys.argv[0], run_name="__main__", alter_sys=True)
"""
PLACEHOLDER = '{\n    "Comment": "Insert your JSON here"\n}'
PROFILE = """\
[profile new]
endpoint_url = {endpoint}
region = us-east-1
aws_access_key_id = any
aws_secret_access_key = any
"""


@pytest.fixture
def account(request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Connection]:
    # Where its ECR finds images.
    monkeypatch.setattr(process, "ASSEMBLIES", tuple(str(tmp_path / name / "cdk.out") for name in ("work", "0.7")))
    python = Path(sys.executable)
    if getattr(request, "param", None) == "unverified":
        (tmp_path / "unverified").write_text(UNVERIFIED.format(python=python))
        python = tmp_path / "unverified"
        python.chmod(0o755)
    with monkeypatch.context() as patch:
        patch.setattr(sys, "executable", str(python))
        running = process.start(tmp_path / "account", port=0, lambda_concurrency=NEW_ACCOUNT_CONCURRENCY)
    try:
        yield Connection.embedded(running.endpoint)
    finally:
        process.stop(running.data_dir)


@pytest.fixture
def reader(account: Connection, tmp_path: Path) -> Reader:
    """Return a reader with the account's profile.

    Its Docker builds nothing: the embedded ECR reports that the images exist.
    """
    made = Reader.of("aws.md", tmp_path, tmp_path / "no-cloud")
    node = f"exec {shlex.quote(sys.executable)} -m edgetrain.common.application.node"
    programs = {
        "docker": 'test "$1" = version -o "$1" = buildx',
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
        "EDGETRAIN_TARGET": "aws" if IS_LIKE_LAMBDA else "host",
        "EDGETRAIN_COCO": "yes",
        "EDGETRAIN_SETUP": "yes",
    }
    kept = {name: value for name, value in made.environment.items() if not name.startswith("AWS_")}
    made = replace(made, environment={**kept, **settings, **reached_directly()})
    made.run("edgetrain app .")  # otherwise it would deploy from the clone, whose cdk.out other tests may use
    (ROOT / "build" / "layers").mkdir(parents=True, exist_ok=True)
    (made.folder / "build").mkdir()
    (made.folder / "build" / "layers").symlink_to(ROOT / "build" / "layers")
    return made


@pytest.mark.timeout(1_500)
def test_three_steps_a_second_deployment_and_its_end(reader: Reader, account: Connection) -> None:
    """Until the photograph, only the CDK's command line, boto3 and Chromium touch the deployment."""
    (reader.folder / "node_modules").symlink_to(ROOT / "node_modules")

    def start_and_detect(printed: str) -> None:
        outputs = parse_outputs(printed)
        for line in re.findall(r"^EdgetrainEdge\.(\w+) = (.*?) ?…?$", reader.page.read_text(), re.MULTILINE):
            assert outputs[line[0]].startswith(line[1])
        words = shlex.split(outputs["StartRound"])
        options = dict(zip(words[3::2], words[4::2], strict=True))
        assert (words[:3], options["--region"]) == (["aws", "stepfunctions", "start-execution"], "us-east-1")
        assert options["--input"] in reader.page.read_text()
        start_rounds(account, options["--state-machine-arn"], options["--input"])
        ((address, password),) = read_mails(reader)
        assert (address, password in printed) == ("ada@example.org", False)
        detect(outputs["WebUrl"], password, reader.folder.parent, "coco", new_password=OWN_PASSWORD)

    standing = os.umask(0o077)  # as on a hardened machine
    try:
        steps = replace(reader, section="Three steps")
        printed = steps.follow(instead={CDK_DEPLOY: f"{CDK_DEPLOY} {APPROVED}"}, after={CDK_DEPLOY: start_and_detect})
    finally:
        os.umask(standing)
    assert "SUCCEEDED" in printed["edgetrain runs list --cloud aws"]
    assert json.loads((reader.folder / "model" / "manifest.json").read_text())["metrics"]["accuracy"] > 0.7

    reader.run(
        "edgetrain data import --task digits --clients 3 --cloud aws && edgetrain models promote digits --cloud aws"
    )
    assert len(account.client("sagemaker").list_endpoints()["Endpoints"]) == 1
    before = read_users_objects(account)
    # Other endpoints change the properties of `Setup`, so that it runs again. The operator gets no second mail.
    outputs = parse_outputs(reader.run(f"npx cdk deploy EdgetrainEdge {APPROVED} -c serve=objects"))
    assert outputs["SetupResult"].startswith("Complete")
    assert json.loads(read_site_file(account, "config.json"))["tasks"] == ["objects"]
    assert (read_users_objects(account), len(read_mails(reader))) == (before, 1)
    detect(outputs["WebUrl"], OWN_PASSWORD, reader.folder.parent, "coco")

    reader.run("npx cdk destroy --all --force")
    assert read_stacks(account)[0] == {}
    reader.run("edgetrain remove --yes --cloud aws")
    assert_nothing_is_left(account)


@pytest.mark.timeout(1_500)
def test_cdk_deploy_upgrades_the_last_release_and_fills_what_it_can(reader: Reader, account: Connection) -> None:
    (reader.folder / "node_modules").symlink_to(ROOT / "node_modules")
    earlier = check_out_release(reader, "0.7")
    earlier.run(f"npx cdk bootstrap && npx cdk deploy EdgetrainEdge {APPROVED}")
    password = re.search(
        r"with the password (\S+)", earlier.run("edgetrain setup --operator ada --no-coco --cloud aws")
    )[1]
    earlier.run("edgetrain federate --task digits --rounds 1 --promote --cloud aws")
    before = read_users_objects(account)
    account.client("s3").put_object(Bucket=read_stacks(account)[1]["WebBucket"], Key="index.html", Body=b"0.7")

    without_hub = f"HF_HUB_OFFLINE=1 HF_HOME={reader.folder}/hub XDG_CACHE_HOME={reader.folder}/cache"
    printed = reader.run(f"{without_hub} npx cdk deploy EdgetrainEdge {APPROVED}")
    assert "the templates will not bring the detector coco" in printed
    assert "the deployed settings stay: endpoints=yes." in printed
    assert len(account.client("sagemaker").list_endpoints()["Endpoints"]) == 3
    outputs = parse_outputs(printed)
    assert outputs["SetupResult"] == "INCOMPLETE"
    remedy = re.search(r"not added:\n  - the detector coco \(.*\nTo finish it, run:\n  (.+)\n!!!", printed)[1]
    assert read_users_objects(account) == before
    assert read_site_file(account, "index.html") != b"0.7"
    detect(outputs["WebUrl"], password, reader.folder.parent)
    assert "Task coco detects" in reader.run(remedy)
    assert "version 2" in reader.run("edgetrain federate --task digits --rounds 1 --cloud aws")


@pytest.mark.timeout(1_500)
def test_an_upgrade_keeps_the_settings_and_the_page_and_invites_nobody(reader: Reader, account: Connection) -> None:
    """Release 0.8 has other outputs, and the CDK's provider framework in front of its function `Setup`."""
    (reader.folder / "node_modules").symlink_to(ROOT / "node_modules")
    settings = "-c operator=ada@example.org -c endpoints=no -c keep_images=never -c idle_poll_seconds=120"
    earlier = check_out_release(reader, "0.8")
    earlier.run(f"npx cdk bootstrap && npx cdk deploy EdgetrainEdge {APPROVED} {settings}")
    before = read_stacks(account)[1]
    people = account.client("cognito-idp")
    people.admin_delete_user(UserPoolId=before["UserPoolId"], Username="ada")
    account.client("s3").put_object(Bucket=before["WebBucket"], Key="index.html", Body=b"0.8")

    printed = reader.run(f"npx cdk deploy EdgetrainEdge {APPROVED}")
    assert list(parse_outputs(printed))[-4:] == ["OperatorResult", "SetupResult", "StartRound", "WebUrl"]
    stacks, after = read_stacks(account)
    assert after["SetupResult"].startswith("Complete")
    assert parse_recorded_settings(after) == parse_recorded_settings(before) != {}
    kept = ("ApiUrl", "WebUrl", "SignInUrl", "DataBucket", "LedgerTable", "PublisherKeyId", "StateMachineArn")
    assert [after[name] for name in kept] == [before[name] for name in kept]
    assert b"<title>" in read_site_file(account, "index.html")
    assert people.list_users(UserPoolId=after["UserPoolId"])["Users"] == []
    assert len([*(reader.folder.parent / "account" / MAIL).iterdir()]) == 1
    # A failure of the clean-up does not fail a stack.
    history = account.client("cloudformation").get_paginator("describe_stack_events")
    events = [one for stack in stacks for one in history.paginate(StackName=stack).search("StackEvents")]
    assert [one for one in events if one["ResourceStatus"].endswith("_FAILED")] == []
    assert "version 1" in reader.run("edgetrain federate --task digits --rounds 1 --cloud aws")
    assert "may not read its data" in earlier.run("! edgetrain deploy --yes")


@pytest.mark.timeout(1_200)
def test_the_guided_way_from_an_empty_account_to_a_round_and_a_detection_and_back(
    reader: Reader, account: Connection
) -> None:
    (printed,) = replace(reader, section="The guided way").follow(instead={"deploy": "deploy --yes"}).values()
    passed, checks = map(
        int, re.search(r"^The deployment works: (\d+) of (\d+) checks", printed, re.MULTILINE).groups()
    )
    assert checks - passed == 1, printed
    assert re.search(r"alarms: they notify nobody\s+-> deploy with -c alarm_email=", printed), "ada has no address"
    lines = dict(re.findall(r"^([A-Z][a-z ]+): +(.+)$", printed, re.MULTILINE))
    assert lines["First run"] == "edgetrain federate --task digits --rounds 3 --cloud aws"
    assert lines["Input"] in reader.page.read_text()
    assert "To add central training, run `edgetrain deploy EdgetrainCentral`." in printed
    assert sorted(read_stacks(account)[0]) == sorted(set(STACKS) - set(LATER_STACKS))
    start_rounds(account, lines["State machine"].partition("#/statemachines/view/")[2], lines["Input"])
    detect(lines["Web app"], lines["Operator"].split()[-1], reader.folder.parent, "coco")
    assert len(account.client("sagemaker").list_endpoints()["Endpoints"]) == 1
    functions = account.client("lambda").list_functions()["Functions"]
    assert {one["Runtime"] for one in functions} == {"python3.14"}
    deployment = Deployment(lambda: account, SILENT)
    deployment.models.promote("digits")
    assert deployment.predict("digits", ROOT / "examples" / "seven.json").classes == ("7",)
    assert deployment.detect(photograph("chelsea"))[0].label == "Cat"
    assert deployment.detect(photograph("chelsea"), "coco")[0].label == "cat"
    assert "doctor-" not in reader.run("edgetrain runs list --cloud aws")
    replace(reader, section="Remove everything").follow(instead={"remove": "remove --yes"})
    assert_nothing_is_left(account)


@pytest.mark.timeout(1_500)
@pytest.mark.parametrize("account", ["unverified"], indirect=True)
def test_without_cloudfront_all_else_works_and_the_settings_stay(reader: Reader, account: Connection) -> None:
    assert "fail  docker" in reader.run(f"! CDK_DOCKER=false {DEPLOY} --yes")
    assert account.client("cloudformation").describe_stacks()["Stacks"] == []
    refused = reader.run(f"! {DEPLOY} --yes -c keep_updates_days=30")
    assert "`edgetrain deploy -c cloudfront=no` deploys everything else" in refused
    bare = reader.run("! npx cdk deploy")
    assert bare.index("`npx cdk deploy EdgetrainEdge`") < bare.index("specify which stacks")

    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    printed = reader.run(f"{DEPLOY} --yes --no-coco -c cloudfront=no -c web_port={port}")
    assert f"cloudfront=no, keep_updates_days=30, web_port={port}" in printed
    assert "cdk bootstrap" not in printed
    reader.run("edgetrain federate --task digits --rounds 1 --cloud aws")
    serve = re.search("`(edgetrain web serve.*?)`", printed)[1].split()
    with subprocess.Popen(
        serve, cwd=reader.folder, env=reader.environment, stdout=subprocess.PIPE, text=True
    ) as server:
        try:
            detect(
                server.stdout.readline().strip(),
                re.search(r"with the password (\S+)", printed)[1],
                reader.folder.parent,
            )
        finally:
            server.terminate()
    assert server.returncode == 0

    before = read_stacks(account)[1]
    assert "password is unchanged" in reader.run(f"{DEPLOY} --yes --no-coco EdgetrainObservability")
    stacks, after = read_stacks(account)
    assert before.items() < after.items()
    assert sorted(stacks) == sorted(STACKS)


def parse_outputs(printed: str) -> dict[str, str]:
    """Return the outputs of the stack Edge that `cdk deploy` has printed."""
    return dict(re.findall(r"^EdgetrainEdge\.(\w+) = (.*)$", printed, re.MULTILINE))


def read_mails(reader: Reader) -> list[tuple[str, str]]:
    """Return the address and the password of each invitation."""
    files = sorted((reader.folder.parent / "account" / MAIL).iterdir())
    mails = [email.message_from_bytes(file.read_bytes()) for file in files]
    return [(mail["To"], re.search(r"password:<br>\n(\S+)$", mail.get_payload(), re.MULTILINE)[1]) for mail in mails]


def read_users_objects(account: Connection) -> dict[str, str]:
    """Return key -> the tag of its content, for data, runs and models."""
    federation = connect(account)
    stores = (federation.data, federation.runs, federation.models)
    return {listed.key: listed.tag for store in stores for listed in store.listing("")}


def read_site_file(account: Connection, key: str) -> bytes:
    return account.client("s3").get_object(Bucket=read_stacks(account)[1]["WebBucket"], Key=key)["Body"].read()


def assert_nothing_is_left(account: Connection) -> None:
    assert account.client("lambda").list_functions()["Functions"] == []
    assert [bucket["Name"][:4] for bucket in account.client("s3").list_buckets()["Buckets"]] == ["cdk-"]
    assert account.client("cognito-idp").list_user_pools(MaxResults=9)["UserPools"] == []
    groups = account.client("logs").describe_log_groups()["logGroups"]
    assert [group["logGroupName"] for group in groups if "Setup" in group["logGroupName"]] == []


def check_out_release(reader: Reader, release: str) -> Reader:
    """Return a reader in a clone of an earlier release, whose own code runs with today's packages and caches."""
    read_released_file(release, "app.py")
    folder = reader.folder.parent / release
    unpack(subprocess.check_output(["git", "archive", "--format=tar.gz", COMMITS[release]], cwd=ROOT), folder)
    # The stand-in account runs functions only on its own Python.
    targets = folder / "edgetrain" / "deployment" / "targets.py"
    targets.write_text(re.sub(r"(?m)^(AWS_PYTHON: Final = ).*", rf'\1"{AWS_PYTHON}"', targets.read_text()))
    (folder / "build").mkdir()
    for cache in ("node_modules", "build/layers"):
        (folder / cache).symlink_to(ROOT / cache)
    (folder / ".venv").symlink_to(sys.prefix)
    (folder / "bin").mkdir()
    (folder / "bin" / "edgetrain").write_text(f'#!/bin/sh\nexec {shlex.quote(sys.executable)} -m edgetrain "$@"\n')
    (folder / "bin" / "edgetrain").chmod(0o755)
    path = os.pathsep.join([str(folder / "bin"), reader.environment["PATH"]])
    made = replace(reader, folder=folder, environment={**reader.environment, "PATH": path, "PYTHONPATH": str(folder)})
    assert f"{release}.0" in made.run("edgetrain --version")
    return made


def start_rounds(account: Connection, given_arn: str, run_input: str) -> None:
    """Do what the Step Functions console does: with its placeholder, with nothing, and with the printed input."""
    client = account.client("stepfunctions")
    listed = client.list_state_machines()["stateMachines"]
    (arn,) = [machine["stateMachineArn"] for machine in listed if "FederatedTraining" in machine["name"]]
    assert given_arn == arn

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


def detect(url: str, password: str, folder: Path, task: str = "objects", new_password: str | None = None) -> None:
    """Sign in, detect a cat, and look at the runs."""
    image = folder / "cat.jpg"
    image.write_bytes(photograph("chelsea"))
    with browser(find_browser()) as running:
        page = SeePage(running.new_page(), url)
        page.page.set_default_timeout(PATIENCE_SECONDS * 100)
        page.page.goto(url)
        page.sign_in("ada", password, new_password)
        open_tab(page.page, "Detection")
        with page.page.expect_request("**/detections?*") as sent:
            page.choose(image)
        assert f"task={task}" in sent.value.url
        found = page.wait_until_found()
        assert page.page.get_by_text("edgetrain setup --coco").is_visible() == (task != "coco")
        if task == "coco":  # DETR's second box is close to its minimum score
            found = re.sub(r", carrot| \d+ more below the minimum score\.", "", found)
        assert found == "Found: cat."
        page.screenshot(folder / "detection.png")
        open_tab(page.page, "Runs")
        page.page.get_by_role("row").filter(has_text="digits").first.wait_for()
        page.screenshot(folder / "runs.png")
