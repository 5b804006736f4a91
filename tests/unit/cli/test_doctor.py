"""`edgetrain doctor`: checks of this machine, and of a missing, unprepared or limited account."""

import json
import shutil
import sys
import tempfile
from collections.abc import Mapping
from types import SimpleNamespace
from typing import Any

import boto3
import pytest
from botocore.exceptions import ClientError, EndpointConnectionError

from edgetrain.cli.doctor import account, machine
from edgetrain.cloud.removal import APPLICATION
from edgetrain.common.application import places
from edgetrain.common.installation import install_command
from edgetrain.documents import general as documents
from edgetrain.errors import UsageError

REGION = "eu-central-1"
TRAINING = {"QuotaName": "ml.m5.xlarge for training job usage", "Value": 15.0}
SERVERLESS = "Maximum total concurrency that can be allocated across all serverless endpoints"
NUMBER = {"QuotaName": "Maximum number of serverless endpoints", "Value": 5.0}


class Fake:
    """A client whose methods return or raise the configured values."""

    def __init__(self, answers: Mapping[str, Any]) -> None:
        self._answers = answers

    def __getattr__(self, call: str) -> Any:
        answer = self._answers[call]

        def answered(**asked: Any) -> Any:
            found = answer(**asked) if callable(answer) else answer
            if isinstance(found, Exception):
                raise found
            return found

        return answered

    def get_paginator(self, call: str) -> Any:
        return SimpleNamespace(paginate=lambda **asked: [getattr(self, call)(**asked)])


def refused(code: str, message: str = "no") -> ClientError:
    return ClientError({"Error": {"Code": code, "Message": message}}, "Call")


def stack(StackName: str) -> Any:  # noqa: N803 (boto3's)
    return {"Stacks": [{"StackName": StackName, "StackStatus": "UPDATE_COMPLETE"}]}


def fake_account(**changes: Any) -> Any:
    """Return an account that passes all checks. `changes` maps service__call to another response."""
    answers: dict[str, dict[str, Any]] = {
        "sts": {"get_caller_identity": {"Arn": "arn:aws:iam::1:user/me", "Account": "1"}},
        "ssm": {"get_parameter": {"Parameter": {"Value": "28"}}},
        "iam": {"get_role": {"Role": {}}},
        "lambda": {
            "get_account_settings": {
                "AccountLimit": {"ConcurrentExecutions": 1000, "UnreservedConcurrentExecutions": 900}
            }
        },
        "servicequotas": {
            "list_service_quotas": {"Quotas": [{"QuotaName": SERVERLESS, "Value": 10.0}, NUMBER, TRAINING]},
            "list_aws_default_service_quotas": {"Quotas": []},
        },
        "cloudformation": {"describe_stacks": stack, "describe_stack_events": {"StackEvents": []}},
        "cloudfront": {"list_distributions": {}},
        "sagemaker": {"list_endpoints": {"Endpoints": []}},
    }
    for name, answer in changes.items():
        service, call = name.split("__")
        answers[service][call] = answer
    return SimpleNamespace(
        region=REGION,
        access_key="x",
        secret_key="y",
        stack=None,
        account="1",
        resolve=lambda: SimpleNamespace(region=REGION),
        place=lambda: "the account",
        client=lambda service: Fake(answers[service.replace("-", "")]),
    )


def found(connection: Any, **wanted: Any) -> dict[str, Any]:
    return {finding.what: finding for finding in account.of_the_account(connection, account.Wanted(**wanted))}


def test_a_good_account() -> None:
    result = found(fake_account())
    assert {what: finding.level for what, finding in result.items()} == dict.fromkeys(
        (
            *("region", "credentials", "bootstrap", "lambda concurrency", "serverless concurrency"),
            *("number of serverless endpoints", "training instances", "stacks"),
        ),
        "ok",
    )
    assert "arn:aws:iam::1:user/me in account 1" in result["credentials"].found
    assert result["stacks"].found == f"{len(APPLICATION)} of {len(APPLICATION)} deployed"


@pytest.mark.parametrize(
    ("changes", "what", "level", "words"),
    [
        ({"ssm__get_parameter": {"Parameter": {"Value": "5"}}}, "own bootstrap", "fail", "version 5: expected 6"),
        ({"ssm__get_parameter": refused("AccessDeniedException")}, "bootstrap", "warn", "AccessDeniedException"),
        (
            {
                "lambda__get_account_settings": {
                    "AccountLimit": {"ConcurrentExecutions": 5, "UnreservedConcurrentExecutions": 5}
                }
            },
            "lambda concurrency",
            "warn",
            "--quota-code L-B99A9384",
        ),
        (
            {"servicequotas__list_service_quotas": {"Quotas": [{"QuotaName": SERVERLESS, "Value": 3.0}]}},
            "serverless concurrency",
            "fail",
            "needs 4 request an increase (Service Quotas, SageMaker), or deploy with -c serverless_concurrency=3",
        ),
        (
            {"servicequotas__list_service_quotas": {"Quotas": [{"QuotaName": SERVERLESS, "Value": 0.0}]}},
            "serverless concurrency",
            "fail",
            "-c endpoints=no",
        ),
        (
            {"servicequotas__list_service_quotas": {"Quotas": [TRAINING | {"Value": 0.0}]}},
            "training instances",
            "warn",
            "the quota for ml.m5.xlarge is 0",
        ),
        (
            {"servicequotas__list_service_quotas": {"Quotas": []}},
            "serverless concurrency",
            "warn",
            "the quota was not found",
        ),
        (
            {
                "cloudformation__describe_stacks": {
                    "Stacks": [{"StackName": "Edgetrain", "StackStatus": "ROLLBACK_COMPLETE"}]
                }
            },
            "stacks",
            "warn",
            "ROLLBACK_COMPLETE",
        ),
        (
            {"lambda__get_account_settings": EndpointConnectionError(endpoint_url="https://x")},
            "lambda concurrency",
            "warn",
            "Could not connect",
        ),
    ],
)
def test_what_an_account_lacks(changes: dict[str, Any], what: str, level: str, words: str) -> None:
    result = found(fake_account(**changes))
    assert result[what].level == level
    assert words in f"{result[what].found} {result[what].do}"
    assert result[what].do
    assert "credentials" in result
    assert "stacks" in result, "the others are looked at all the same"


def test_a_quota_without_a_value_for_the_account_has_its_default() -> None:
    def pages_of(*quotas: dict[str, Any]) -> Any:
        def page(**asked: Any) -> Any:
            assert asked == {"ServiceCode": "sagemaker", "PaginationConfig": {"PageSize": 100}}
            return {"Quotas": quotas}

        return page

    defaults = pages_of({"QuotaName": SERVERLESS, "Value": 20.0}, TRAINING | {"Value": 0.0})
    result = found(
        fake_account(
            servicequotas__list_service_quotas=pages_of(TRAINING),
            servicequotas__list_aws_default_service_quotas=defaults,
        )
    )
    assert result["serverless concurrency"].found.startswith("20 for all endpoints")
    assert result["training instances"].found == "15 of ml.m5.xlarge at once"


def test_a_run_that_asks_for_more_than_lambda_gives() -> None:
    result = found(fake_account(), max_concurrency=901)["lambda concurrency"]
    assert (result.level, result.found) == (
        "warn",
        "900 of 1000 unreserved; a run with max_concurrency 901 needs 901",
    )
    assert "until then run with max_concurrency 900" in result.do


def test_the_defaults_fit_a_new_account() -> None:
    limit = {"ConcurrentExecutions": 10, "UnreservedConcurrentExecutions": 10}
    result = found(fake_account(lambda__get_account_settings={"AccountLimit": limit}))["lambda concurrency"]
    assert (result.level, result.found) == (
        "ok",
        "10 of 10 unreserved; a run with max_concurrency 7 needs 7",
    )
    result = found(fake_account(lambda__get_account_settings={"AccountLimit": limit}), max_concurrency=10)
    assert result["lambda concurrency"].found.endswith("needs 10, so the API may be busy while its clients train")


def test_only_the_quotas_of_what_is_deployed_count() -> None:
    none = fake_account(servicequotas__list_service_quotas={"Quotas": [{"QuotaName": SERVERLESS, "Value": 0.0}]})
    assert found(none, endpoints=0)["serverless concurrency"].found.endswith("needs 4")
    assert found(none, endpoints=2)["serverless concurrency"].found.endswith("needs 8 (4 + 2 + 2)")
    result = found(none, are_own_serverless=False, is_shared_serverless=False, training_instance=None)
    assert {finding.level for finding in result.values()} == {"ok"}


def test_an_organisation_that_forbids_cloudfront() -> None:
    denied = fake_account(
        cloudfront__list_distributions=refused("AccessDenied", "an explicit deny in a service control policy")
    )
    finding = found(denied)["cloudfront"]
    assert finding.level == "fail"
    assert "-c cloudfront=no" in finding.do
    assert "cloudfront" not in found(denied, cloudfront=False)


@pytest.mark.parametrize(
    ("kind", "reason", "remedy"),
    [
        (
            "CloudFront::Distribution",
            "Your account must be verified before you can add new CloudFront resources.",
            "cloudfront=no",
        ),
        ("SageMaker::Endpoint", "Error Code: ResourceLimitExceeded", "endpoints=no"),
        ("Lambda::Function", "Rate exceeded", "throttled"),
        ("IAM::Role", "AccessDenied", "correct that"),
    ],
)
def test_a_failed_stack_has_the_first_cause_of_its_last_deployment(kind: str, reason: str, remedy: str) -> None:
    fields = ("LogicalResourceId", "ResourceType", "ResourceStatus", "ResourceStatusReason")
    newest_first = [
        ("Later", "AWS::S3::Bucket", "DELETE_FAILED", "not empty"),
        ("First", f"AWS::{kind}", "CREATE_FAILED", reason),
        ("Other", "AWS::S3::Bucket", "CREATE_FAILED", "Resource creation cancelled"),
        (APPLICATION[-1], "AWS::CloudFormation::Stack", "UPDATE_IN_PROGRESS", "User Initiated"),
        ("Earlier", "AWS::S3::Bucket", "UPDATE_FAILED", "of the deployment before"),
    ]
    connection = fake_account(
        cloudformation__describe_stacks={"Stacks": [{"StackName": "Any", "StackStatus": "UPDATE_ROLLBACK_COMPLETE"}]},
        cloudformation__describe_stack_events={
            "StackEvents": [dict(zip(fields, one, strict=True)) for one in newest_first]
        },
    )
    finding = found(connection)["stacks"]
    assert finding.found.endswith(f"because of AWS::{kind}: {reason}")
    assert remedy in finding.do


def test_a_region_with_sagemaker_and_without_serverless_endpoints() -> None:
    connection = fake_account()
    connection.region = "eu-central-2"
    result = found(connection)
    assert result["region"].level == "ok"
    assert (result["serverless endpoints"].level, result["serverless endpoints"].found) == (
        "warn",
        "eu-central-2 may not offer them",
    )
    assert "-c instance_type=" in str(result["serverless endpoints"].do)


def test_nothing_is_deployed_yet() -> None:
    description = found(fake_account(cloudformation__describe_stacks=refused("ValidationError")))
    assert (description["stacks"].level, description["stacks"].found) == ("ok", "not deployed yet")


def test_credentials_that_aws_refuses_end_it() -> None:
    result = found(fake_account(sts__get_caller_identity=refused("ExpiredToken")))
    assert list(result) == ["region", "credentials"]
    assert (result["credentials"].level, result["credentials"].found) == (
        "fail",
        "AWS rejects the credentials: ExpiredToken",
    )


@pytest.mark.parametrize(
    ("pool", "operators", "level", "words"),
    [
        ("OPTIONAL", ["eve", "ada", "gone", "bob"], "warn", "no second factor: bob, eve."),
        ("OPTIONAL", ["ada", "gone"], "ok", "none signs in"),
        ("ON", ["eve"], "ok", "none signs in"),
    ],
)
def test_operators_without_a_second_factor_are_named(monkeypatch, pool, operators, level, words) -> None:
    def user(**asked: str) -> dict[str, Any]:
        factors = {"UserMFASettingList": ["SOFTWARE_TOKEN_MFA"]} if asked["Username"] == "ada" else {}
        return {"Username": asked["Username"], "Enabled": asked["Username"] != "gone", **factors}

    def members(**asked: str) -> list[dict[str, Any]]:
        return [{"Users": [{"Username": name} for name in operators if asked["GroupName"] == "operators"]}]

    idp = SimpleNamespace(
        get_user_pool_mfa_config=lambda **_: {"MfaConfiguration": pool},
        admin_get_user=user,
        get_paginator=lambda _: SimpleNamespace(paginate=members),
    )
    monkeypatch.setattr(
        "edgetrain.operating.users.sign_in.connect_sign_in", lambda _: SimpleNamespace(idp=idp, pool_id="p")
    )
    finding = found(fake_account())["operators"]
    assert finding.level == level
    assert words in finding.found


def test_a_region_of_another_partition() -> None:
    asked = fake_account()
    asked.region = "cn-north-1"
    assert list(found(asked)) == ["region"]
    assert "cn-north-1 is not in the partition aws" in found(asked)["region"].found


@pytest.fixture
def nobody(monkeypatch: pytest.MonkeyPatch) -> None:
    """Simulate a machine without AWS settings."""
    for name in ("ACCESS_KEY_ID", "SECRET_ACCESS_KEY", "SESSION_TOKEN", "PROFILE", "REGION", "DEFAULT_REGION"):
        monkeypatch.delenv(f"AWS_{name}", raising=False)
    monkeypatch.setenv("AWS_CONFIG_FILE", "/nowhere")
    monkeypatch.setenv("AWS_SHARED_CREDENTIALS_FILE", "/nowhere")
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")


def test_without_an_account_it_prints_one_line(edgetrain_, nobody, monkeypatch) -> None:
    outcome = edgetrain_("doctor", "--target", "aws")
    assert outcome.code == 1
    assert "fail  region: neither a region nor credentials are set" in outcome.stdout
    monkeypatch.setenv("AWS_REGION", REGION)
    outcome = edgetrain_("doctor", "--target", "aws", "--json")
    document = documents.DoctorDocument.model_validate(outcome.document)
    assert (outcome.code, document.target, document.healthy) == (1, "aws", False)
    assert [finding.found for finding in document.findings if finding.level == "fail"] == ["no AWS credentials found"]
    assert "Traceback" not in outcome.stderr


def test_this_machine(edgetrain_, tmp_path, monkeypatch) -> None:
    monkeypatch.setattr(machine, "_port", lambda *_: machine.ok("port", "free"))  # avoid sockets
    outcome = edgetrain_("doctor", "--data-dir", str(tmp_path), "--json")
    document = documents.DoctorDocument.model_validate(outcome.document)
    levels = {finding.what: finding.level for finding in document.findings}
    assert levels.keys() == {
        *("system", "python", "packages", "checkout", "node", "cdk", "disk", "data directory", "port", "browser")
    }
    assert (outcome.code, document.healthy) == (0, True)
    assert levels["system"] == levels["python"] == levels["node"] == levels["data directory"] == "ok"


@pytest.mark.parametrize(
    ("words", "variable", "message"),
    [
        ("--deployed", "local", "chose local"),
        ("--deployed", "aws", "chose aws"),
        ("--deployed --target aws", "local", "chose aws"),
        ("--deployed --target embedded", "aws", "chose local"),
        ("--deployed --target embedded --cloud aws", "local", "contradicts"),
        ("--deployed --port 80", "local", "--port has no effect with --deployed"),
        ("--stack Mine", "local", "--stack has no effect without --deployed"),
    ],
)
def test_options_choose_the_deployment_or_are_refused(edgetrain_, monkeypatch, words, variable, message) -> None:
    def connect(cloud: str, *_: Any) -> None:
        raise UsageError(f"chose {cloud}")

    monkeypatch.setattr("edgetrain.cli.commands.doctor.find_connection", connect)
    monkeypatch.setenv("EDGETRAIN_CLOUD", variable)
    outcome = edgetrain_("doctor", *words.split())
    assert (outcome.code, message in outcome.stderr) == (2, True), outcome.stderr


def test_bad_usage() -> None:
    from typer.testing import CliRunner

    from edgetrain.cli.app import app

    assert CliRunner().invoke(app, ["doctor", "--target", "azure"]).exit_code == 2


@pytest.mark.parametrize(("free", "level"), [(100, "fail"), (1000, "warn"), (5000, "ok")])
def test_a_disk(free: int, level: str, tmp_path, monkeypatch) -> None:
    monkeypatch.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(free=free * 2**20))
    assert machine._disk(tmp_path / "not" / "yet").level == level


def test_a_data_directory_that_is_a_file(tmp_path) -> None:
    file = tmp_path / "file"
    file.write_text("")
    assert machine._data_dir(file / "below").level == "fail"


@pytest.mark.parametrize(
    ("system", "processor", "version", "remedy"),
    [
        ("darwin", "arm64", "14.0", None),
        ("darwin", "arm64", "13.7.1", "use macOS 14 or later"),
        ("linux", "aarch64", ("glibc", "2.36"), None),
        ("linux", "x86_64", ("glibc", "2.26"), "use a Linux with glibc 2.28 or later"),
        ("linux", "x86_64", ("", ""), "use a Linux with glibc 2.28 or later"),
        ("linux", "armv7l", ("glibc", "2.36"), "use a 64-bit system and Python, on x86-64 or arm64"),
    ],
)
def test_the_system(monkeypatch, system, processor, version, remedy) -> None:
    monkeypatch.setattr(sys, "platform", system)
    asked = SimpleNamespace(machine=lambda: processor, mac_ver=lambda: (version,), libc_ver=lambda: version)
    monkeypatch.setattr(machine, "platform", asked)
    finding = machine._system()
    assert (finding.level, finding.do or None) == ("fail" if remedy else "ok", remedy)
    assert processor in finding.found


def test_chrome_is_found_among_the_applications_of_a_mac(tmp_path, monkeypatch) -> None:
    chrome = tmp_path / "Applications" / "Google Chrome.app" / "Contents" / "MacOS" / "Google Chrome"
    chrome.parent.mkdir(parents=True)
    chrome.touch(0o755)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("PATH", str(tmp_path))
    assert "/Applications/" in machine.find_browser()


@pytest.mark.parametrize("minor", [13, 15])
def test_another_python(monkeypatch, minor: int) -> None:
    monkeypatch.setattr(sys, "version_info", (3, minor, 1))
    assert (machine._python().level, "install Python 3.14," in machine._python().do) == ("fail", True)


def test_only_an_older_cdk_than_the_pinned_one_fails(tmp_path) -> None:
    (tmp_path / "package.json").write_text(json.dumps({"dependencies": {"aws-cdk": "2.1148.1"}}))
    assert machine._cdk(tmp_path).level == "warn", "not installed"
    installed = tmp_path / "node_modules" / "aws-cdk" / "package.json"
    installed.parent.mkdir(parents=True)
    installed.write_text(json.dumps({"version": "2.999.0"}))
    assert (machine._cdk(tmp_path).level, machine._cdk(tmp_path).found) == (
        "fail",
        "version 2.999.0 is installed: expected 2.1148.1 or later",
    )
    for version in ("2.1148.1", "2.1153.0", "2.10000.0"):
        installed.write_text(json.dumps({"version": version}))
        assert machine._cdk(tmp_path).level == "ok"


def test_outside_of_a_checkout(tmp_path, monkeypatch) -> None:
    """The installed application is unpacked into the user's cache, or into a temporary folder."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(places, "CHECKOUT", tmp_path)
    monkeypatch.setattr(sys, "path", list(sys.path))
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    checkout, _, _ = machine._node_and_cdk()
    assert (checkout.level, checkout.what) == ("ok", "checkout")
    assert str(tmp_path / "cache") in checkout.found
    (tmp_path / "file").touch()
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "file"))
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    assert next(iter(machine._node_and_cdk())).level == "ok"
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path / "file"))
    (result,) = machine._node_and_cdk()
    assert (result.level, result.what, "XDG_CACHE_HOME" in result.do) == ("fail", "checkout", True)


def test_a_missing_package(monkeypatch) -> None:
    monkeypatch.setattr(machine, "find_spec", lambda name: None if name == "tensorflow" else object())
    (result,) = machine._packages()
    assert (result.level, result.do) == ("warn", install_command())


def test_without_the_functions_python_there_is_no_bytecode(monkeypatch) -> None:
    monkeypatch.setattr(machine, "AWS_PYTHON", "3.99")
    result = machine.bytecode()
    assert (result.level, "get no bytecode" in result.found, "python install 3.99" in result.do) == ("warn", True, True)
    monkeypatch.setattr(machine, "AWS_PYTHON", "{}.{}".format(*sys.version_info))
    assert machine.bytecode().level == "ok"


@pytest.mark.parametrize(
    ("own", "wanted", "remedies"),
    [
        ("abc", {}, [None, None]),
        ("", {}, ["-c serverless_concurrency=1", None]),
        ("", {"endpoints": 2}, ["-c endpoints=shared -c serve= -c serverless_concurrency=1", "at most 1 in -c serve"]),
        ("ab", {"endpoints": 2}, ["-c serverless_concurrency=2", None]),
        ("abc", {"endpoints": 5}, [None, "at most 4 in -c serve"]),
    ],
)
def test_endpoints_of_others_count_against_the_quotas(own, wanted, remedies) -> None:
    outputs = [{"OutputKey": f"{name}Endpoint", "OutputValue": name} for name in own]
    connection = fake_account(
        cloudformation__describe_stacks={
            "Stacks": [{"StackName": "Any", "StackStatus": "UPDATE_COMPLETE", "Outputs": outputs}]
        },
        sagemaker__list_endpoints={"Endpoints": [{"EndpointName": name} for name in "abcd"]},
        sagemaker__describe_endpoint=lambda **asked: {
            "ProductionVariants": [
                {} if asked["EndpointName"] == "d" else {"CurrentServerlessConfig": {"MaxConcurrency": 3}}
            ]
        },
    )
    result = found(connection, **wanted)
    for what, remedy in zip(("serverless concurrency", "number of serverless endpoints"), remedies, strict=True):
        assert result[what].level == ("ok" if remedy is None else "fail")
        assert (remedy or "") in (result[what].do or "")


def test_the_embedded_cloud_reports_its_concurrency() -> None:
    from localcloud.front import Front
    from localcloud.lambda_api import LambdaApi
    from localcloud.loopback import Loopback
    from localcloud.moto_app import MotoApplication

    moto = MotoApplication()
    front = Front(moto, b"{}")
    front.serve("lambda", LambdaApi(moto, None))  # type: ignore[arg-type]
    result = Loopback(front).client("lambda").get_account_settings()
    assert result["AccountLimit"]["ConcurrentExecutions"] == 1000
    assert result["AccountLimit"]["UnreservedConcurrentExecutions"] <= 1000
    assert result["AccountUsage"]["FunctionCount"] >= 0


def test_services_are_known_to_boto3() -> None:
    known = set(boto3.session.Session().get_available_services())
    assert set(account.SERVICES) <= known


def test_it_checks_the_defaults_of_a_deployment() -> None:
    """The command line does not import the stacks, so their defaults are compared here."""
    from stacks.central_settings import DEFAULT_INSTANCE

    wanted = account.Wanted()
    assert (wanted.serverless_concurrency, wanted.endpoints) == (None, None)
    assert wanted.training_instance == DEFAULT_INSTANCE


def test_the_services_of_a_region_are_those_that_boto3_lists():
    session = boto3.Session()
    offered = {service: session.get_available_regions(service) for service in account.SERVICES}
    assert all(REGION in regions for regions in offered.values())
    assert account.missing_services(REGION) == []
    assert account.missing_services("eu-central-99") == list(offered)
