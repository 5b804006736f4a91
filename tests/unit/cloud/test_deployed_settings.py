"""Which deployed settings stay. tests/infrastructure/test_deployed_settings.py reads them from real templates."""

import json
from types import SimpleNamespace

import pytest
from botocore.exceptions import ClientError

from edgetrain.cloud import deployed_settings
from edgetrain.cloud.deployed_settings import add_protective_settings, choose_kept, find_settings, read_settings
from edgetrain.cloud.keeper_account import keeper_context
from localcloud.place import FIRST

KEEPER = "arn:aws:lambda:eu-west-1:111122223333:function:Keeper"
LAST = {"keep_images": "never", "alarm_email": "a@example.org", "mask_keeper_min_clients": "5", "cloudfront": "no"}


def record(**settings):
    outputs = {f"Setting{name}": {"Value": f"{name}={value}"} for name, value in settings.items()}
    return {"EdgetrainStorage": {"Outputs": outputs | {"SettingCount": {"Value": str(len(settings))}}}}


@pytest.mark.parametrize(
    ("given", "dropped"),
    [
        ({}, []),
        ({"keep_images": "day"}, ["keep_images"]),
        ({"keep_images": ""}, ["keep_images"]),
        ({"keep_images": None}, ["keep_images"]),
        ({"alarm_topic_arn": "arn"}, ["alarm_email"]),
        ({"alarm_topic_arn": ""}, []),
        ({"mask_keeper": "deploy"}, []),
        ({"mask_keeper": "111122223333"}, []),
        ({"mask_keeper": KEEPER}, ["mask_keeper_min_clients"]),
    ],
)
def test_only_what_is_given_is_replaced(given, dropped):
    assert choose_kept(LAST, given) == {name: value for name, value in LAST.items() if name not in dropped}


def test_a_stack_that_was_deployed_alone_corrects_the_record():
    templates = record(second_factor="optional", alarm_email="a@example.org", keep_images="never") | {
        "EdgetrainIdentity": {"MfaConfiguration": "ON"},
        "EdgetrainObservability": {"AlarmActions": ["arn:topic"]},
    }
    expected = {"second_factor": "required", "alarm_topic_arn": "arn:topic", "keep_images": "never"}
    assert find_settings(templates) == expected


@pytest.mark.parametrize(
    ("alarm", "expected"),
    [
        (None, {"alarm_email": "old@example.org"}),
        ({"Type": "AWS::CloudWatch::Alarm"}, {}),
        ({"Type": "AWS::CloudWatch::Alarm", "AlarmActions": ["arn:topic"]}, {"alarm_topic_arn": "arn:topic"}),
    ],
)
def test_the_address_of_the_further_alarms_stays_until_the_main_stack_has_alarms(alarm, expected):
    templates = {
        "EdgetrainEdge": {"PICTURES_BUCKET": "data", "Alarm": alarm},
        "EdgetrainObservability": {"Protocol": "email", "Endpoint": "old@example.org"},
    }
    assert find_settings(templates) == expected | {"endpoints": "no"}


def test_a_keeper_that_is_no_longer_used_brings_no_setting_back():
    templates = record(mask_keeper=KEEPER) | {"EdgetrainMaskKeeper": {"KEEPER_MIN_CLIENTS": "5"}}
    assert find_settings(templates) == {"mask_keeper": KEEPER}


def list_endpoints(*ids, **tasks):
    """Return the template of a stack with the shared endpoint and these."""
    outputs = {f"{name}Endpoint": {"Value": {"Fn::GetAtt": [name, "EndpointName"]}} for name in ("Shared", *ids)}
    return {"EdgetrainInference": {"Outputs": outputs | {name: {"Value": task} for name, task in tasks.items()}}}


THREE = list_endpoints("Objects", "Detection")


@pytest.mark.parametrize(
    ("templates", "settings"),
    [
        (record(), {}),
        (record() | list_endpoints(), {}),
        (record() | THREE, {"endpoints": "yes"}),  # as release 0.8 deployed without a setting
        (THREE, {"endpoints": "yes"}),
        (record(endpoints="yes") | THREE, {"endpoints": "yes"}),
        (record(serve="objects,detection") | THREE, {"serve": "objects,detection"}),
        (record(endpoints="no") | THREE, {"endpoints": "no"}),
        (record(endpoints="shared") | list_endpoints(), {"endpoints": "shared"}),
        (record(serve="pumps") | THREE, {"serve": "detection,objects"}),  # their stack was deployed alone
        (list_endpoints("Objects", "MyPumps", MyPumpsTask="my-pumps"), {"serve": "my-pumps,objects"}),
        ({"EdgetrainEdge": {"Environment": "PICTURES_BUCKET"}}, {"endpoints": "no"}),
    ],
)
def test_a_deployment_keeps_its_endpoints(templates, settings):
    assert find_settings(templates) == settings


def test_up_keeps_the_endpoints_until_cdk_json_restores_the_default(monkeypatch, tmp_path):
    monkeypatch.setattr(deployed_settings, "application_dir", lambda: tmp_path)
    for written, context in (({}, {"endpoints": "yes"}), ({"endpoints": None}, {})):
        (tmp_path / "cdk.json").write_text(json.dumps({"context": written}))
        assert add_protective_settings(connect(record() | THREE), {}, print) == context


def connect(templates, code="ValidationError"):
    def get_template(**request):
        if request["StackName"] not in templates:
            raise ClientError({"Error": {"Code": code}}, "GetTemplate")
        return {"TemplateBody": templates[request["StackName"]]}

    return SimpleNamespace(client=lambda _: SimpleNamespace(get_template=get_template))


def test_only_the_stacks_of_the_prefix_count_and_a_refusal_is_not_taken_for_a_missing_stack():
    templates = {"BlueEdgetrainIdentity": {"MfaConfiguration": "ON"}, "EdgetrainEdge": {}}
    assert read_settings(connect(templates), "Blue") == {"second_factor": "required"}
    assert read_settings(connect(templates), "") == {}
    with pytest.raises(ClientError, match="AccessDenied"):
        read_settings(connect(templates, "AccessDenied"), "Blue")


def test_up_keeps_the_protective_settings_that_cdk_json_does_not_replace(monkeypatch, tmp_path):
    (tmp_path / "cdk.json").write_text(json.dumps({"context": {"alarm_email": None, "mask_keeper_min_clients": 2}}))
    monkeypatch.setattr(deployed_settings, "application_dir", lambda: tmp_path)
    said = []
    context = add_protective_settings(connect(record(**LAST)), {"serve": "a"}, said.append)
    assert context == {"keep_images": "never", "serve": "a"}
    assert said == ["These settings stay until cdk.json has other values: keep_images=never."]


def test_up_moves_the_keeper_back_only_if_it_is_told_to(tmp_path):
    last = {"mask_keeper": KEEPER}
    assert choose_kept(last, keeper_context(tmp_path, None, print)) == last
    assert choose_kept(last, keeper_context(tmp_path, FIRST.account, print)) == {}
