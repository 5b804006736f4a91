"""Validate settings in the context: a misspelt key, a region without a service, an account with low limits."""

import re
from types import SimpleNamespace
from typing import Any

import pytest

from edgetrain.errors import UsageError
from stacks.project import PROJECT
from stacks.serving import read_serving_settings
from stacks.settings import (
    KEYS,
    check_concurrency,
    check_keys,
    check_region,
    check_resource_regions,
    check_settings,
    read_memory_setting,
    read_project_context,
)

ASKED = re.compile(r'(?:try_get_context\(|\bread_setting\(\s*)"(\w+)"|(?:SETTING: Final = )"(\w+)"')


def test_every_setting_that_a_stack_reads_is_known() -> None:
    sources = [path.read_text() for path in (PROJECT / "stacks").rglob("*.py")]
    read = {name for source in sources for pair in ASKED.findall(source) for name in pair if name}
    assert {"target", "serve", "keep_images", "sign_in_domain", "web_domain"} <= read
    assert read <= KEYS, "name the new setting in stacks/settings.py"


def test_the_memory_of_functions() -> None:
    def read(given: str | None) -> int:
        node: Any = SimpleNamespace(try_get_context={"client_memory_size": given}.get)
        return read_memory_setting(node, "client_memory_size")

    assert (read(None), read("3008")) == (1769, 3008)
    with pytest.raises(UsageError, match="client_memory_size is 20000: expected a whole number from 256 to 10240"):
        read("20000")


@pytest.mark.parametrize("value", [["objects", "detection"], {"a": 1}])
@pytest.mark.parametrize("name", ["serve", "web_domain", "alarm_email"])
def test_a_setting_with_several_values_is_refused_by_name(name: str, value: Any) -> None:
    with pytest.raises(UsageError, match=f"^{name} is .*: expected a text or a number"):
        check_settings({name: value})


@pytest.mark.parametrize("name", ["serve", "endpoints"])
def test_an_empty_list_is_refused_by_the_settings_reader(name: str) -> None:
    app: Any = SimpleNamespace(node=SimpleNamespace(try_get_context={name: []}.get))
    with pytest.raises(UsageError, match=f"^{name} is "):
        read_serving_settings(app)


def test_the_cdks_own_keys_are_ignored() -> None:
    check_keys(read_project_context() | {"acknowledged-issue-numbers": [34892], "cli-telemetry": False})
    check_keys(
        {"aws:cdk:enable-path-metadata": True, "availability-zones:account=1:region=eu-west-1": [], "serve": "objects"}
    )


@pytest.mark.parametrize(
    ("context", "sentence"),
    [
        ({"alarm_emial": "a@b.example"}, "-c alarm_emial: there is no such setting: did you mean alarm_email?"),
        ({"serverless-memory": 1024}, "did you mean serverless_memory?"),
        ({"hue": "red"}, "-c hue: there is no such setting: expected one of alarm_email, alarm_topic_arn,"),
    ],
)
def test_a_key_with_a_typing_mistake(context: dict[str, Any], sentence: str) -> None:
    with pytest.raises(UsageError) as caught:
        check_keys(context)
    assert sentence in str(caught.value)


@pytest.mark.parametrize(("key", "value"), [("retrain", "rate(7 days)"), ("retrain_feedback", 20)])
def test_a_setting_that_schedules_have_replaced_is_refused_unless_it_is_empty(key: str, value: object) -> None:
    with pytest.raises(UsageError, match=f"-c {key}: .*`edgetrain schedule detection --central --min-feedback"):
        check_keys({key: value})
    check_keys({key: ""})


@pytest.mark.parametrize("region", [None, "", "eu-central-1", "us-east-1"])
def test_a_region_that_has_everything(region: str | None) -> None:
    check_region(region)


@pytest.mark.parametrize(
    ("region", "sentence"),
    [
        ("cn-north-1", "region cn-north-1 is in partition aws-cn: expected one of AWS's commercial regions"),
        ("us-gov-west-1", "is in partition aws-us-gov"),
        ("moon-1", "region moon-1 is not an AWS region"),
    ],
)
def test_a_region_that_has_not(region: str, sentence: str) -> None:
    with pytest.raises(UsageError, match=sentence):
        check_region(region)


def test_a_region_without_one_of_the_services(monkeypatch: pytest.MonkeyPatch) -> None:
    from botocore.session import Session

    monkeypatch.setattr(
        Session, "get_available_regions", lambda _, name: [] if name == "sagemaker" else ["eu-central-1"]
    )
    monkeypatch.setenv("CDK_DEFAULT_REGION", "eu-central-1")
    with pytest.raises(UsageError, match=r"region eu-central-1 has no sagemaker \(the endpoints\): choose another"):
        check_settings({})


IMAGE = "123456789012.dkr.ecr.eu-central-1.amazonaws.com/edgetrain:1"
TOPIC = "arn:aws:sns:eu-central-1:123456789012:alarms"
CERTIFICATE = "arn:aws:acm:us-east-1:123456789012:certificate/c"


@pytest.mark.parametrize("region", [None, "eu-central-1"])
def test_resources_in_the_required_region(region: str | None) -> None:
    check_resource_regions(
        {"image_uri": IMAGE, "alarm_topic_arn": TOPIC, "web_certificate": CERTIFICATE, "serve": "x"}, region
    )


@pytest.mark.parametrize(
    ("context", "sentence"),
    [
        ({"image_uri": IMAGE}, "image_uri is in eu-central-1: expected us-east-2, because SageMaker accepts no image"),
        ({"training_image_uri": IMAGE}, "training_image_uri is in eu-central-1: expected us-east-2"),
        (
            {"alarm_topic_arn": TOPIC},
            "alarm_topic_arn is in eu-central-1: expected us-east-2, because alarms cannot notify a topic",
        ),
        (
            {"web_certificate": CERTIFICATE.replace("us-east-1", "us-east-2")},
            "web_certificate is in us-east-2: expected us-east-1, where CloudFront looks for certificates",
        ),
    ],
)
def test_resources_in_another_region(monkeypatch: pytest.MonkeyPatch, context: dict[str, str], sentence: str) -> None:
    monkeypatch.setenv("CDK_DEFAULT_REGION", "us-east-2")
    with pytest.raises(UsageError, match=re.escape(sentence)):
        check_settings(context)


@pytest.mark.parametrize("given", [None, 10, "1000"])
def test_an_account_that_is_large_enough(given: Any) -> None:
    check_concurrency(given)


@pytest.mark.parametrize(
    ("given", "sentence"),
    [
        ("9", "lambda_concurrency is 9: a run with max_concurrency 10, the default, asks for up to 10"),
        ("many", "lambda_concurrency is 'many': expected a whole number"),
    ],
)
def test_an_account_that_is_too_small(given: str, sentence: str) -> None:
    with pytest.raises(UsageError, match=sentence):
        check_settings({"lambda_concurrency": given})
