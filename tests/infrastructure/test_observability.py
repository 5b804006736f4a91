"""Alarms and dashboard: their metrics and recipients, and the section of the runbook for each alarm."""

import json
import re
from collections.abc import Iterable
from pathlib import Path
from typing import Any

import pytest

from edgetrain import limits
from edgetrain.aws.telemetry import COLD_START, KINDS
from edgetrain.cloud.deployed_settings import find_settings
from edgetrain.deployment.constructs.least_privilege_function import to_folder_name
from edgetrain.deployment.targets import aws_target
from edgetrain.errors import UsageError
from stacks.project import PROJECT
from tests.helpers.templates.assemblies import synthesise
from tests.helpers.templates.functions import CENTRAL_FUNCTIONS, FUNCTIONS, ROUTES
from tests.helpers.templates.reading import CENTRAL, EDGE, FEDERATED, INFERENCE, OBSERVABILITY, Assembly, text

TOPIC = "arn:aws:sns:eu-central-1:123456789012:alarms"
RUNBOOK = (PROJECT / "docs" / "runbook.md").read_text()
ANCHOR = re.compile(r"What to do: docs/runbook\.md#([a-z-]+)$")
#: Sections without an alarm, which come last.
OTHERS = {"logs-metrics-and-traces", "delete-what-is-old", "back-up-and-restore"}
ALARM = "AWS::CloudWatch::Alarm"
#: The endpoints of a deployment without settings.
SERVED = ("Shared",)
STUCK = ("WatchFleetStuck", "RunSchedulesStuck", "CentralRunSchedulesStuck")
#: Alarm -> metric, statistic, threshold. Alarms with several metrics follow below.
WATCHED = {
    "TrainingFailed": ("AWS/States ExecutionsFailed", "Sum", 1),
    "QuorumNearlyMissed": (f"{FEDERATED} SealRoundSpare", "Minimum", 0),
    "FunctionsThrottled": ("AWS/Lambda Throttles", "Sum", 1),
    **{f"{state}Errors": ("AWS/Lambda Errors", "Sum", 1 if state == "FailRun" else 3) for state in FUNCTIONS},
    **{
        f"{state}Errors": ("AWS/Lambda Errors", "Sum", 1 if state == "FailTraining" else 3)
        for state in CENTRAL_FUNCTIONS
    },
    "ApiServerErrors": ("AWS/ApiGateway 5xx", "Sum", 5),
    "ApiLatency": ("AWS/ApiGateway Latency", "p99", 10_000),
    **dict.fromkeys(STUCK, ("AWS/Lambda Errors", "Sum", 3)),
    "ModelNeedsAttention": (f"{EDGE} WatchFleetAlarming", "Maximum", 1),
    "NewFinding": (f"{EDGE} WatchFleetNewFindings", "Maximum", 1),
    "RolloutStalled": (f"{EDGE} AddDeviceReportStalled", "Average", 5),
    **{
        name: found
        for task in SERVED
        for name, found in {
            f"{task}EndpointErrors": ("AWS/SageMaker Invocation5XXErrors", "Sum", 5),
            f"{task}EndpointLatency": ("AWS/SageMaker ModelLatency", "p99", 5_000_000),
        }.items()
    },
}


def expressions(assembly: Assembly) -> dict[str, str]:
    """Return the expected expressions, with the deployed timeouts."""

    def longest(stack: str, states: Iterable[str], first: int = 0) -> str:
        """CloudWatch supports ten metrics in one alarm."""
        functions = assembly.resources(stack, "AWS::Lambda::Function")
        seconds = {state: functions[f"{state}Function"]["Properties"]["Timeout"] for state in states}
        parts = [f"{state[0].lower()}{state[1:]} / {limit * 1000}" for state, limit in seconds.items()]
        return f"100 * MAX([{', '.join(parts[first : first + 10])}])"

    return {
        "RunFailed": "failed - FILL(refused, 0)",
        "UpdatesRefused": "100 * FILL(refused, 0) / (FILL(refused, 0) + updates)",
        "DurationNearLimit": longest(FEDERATED, FUNCTIONS),
        "DurationNearLimit1": longest(FEDERATED, FUNCTIONS, 10),
        "TrainingDurationNearLimit": longest(CENTRAL, CENTRAL_FUNCTIONS),
        "RolloutHalted": "failures + stages",
    }


def alarms_of(assembly: Assembly, stacks: Iterable[str] = (EDGE, OBSERVABILITY)) -> dict[str, dict[str, Any]]:
    found = [pair for stack in stacks for pair in assembly.resources(stack, ALARM).items()]
    assert len(dict(found)) == len(found), "an alarm exists once"
    return {name.removeprefix("Alarms"): alarm["Properties"] for name, alarm in found}


def body_of(assembly: Assembly) -> dict[str, Any]:
    (dashboard,) = assembly.resources(OBSERVABILITY, "AWS::CloudWatch::Dashboard").values()
    return json.loads(text(dashboard["Properties"]["DashboardBody"]))


def anchors(page: str) -> set[str]:
    """Return the sections' anchors as GitHub generates them."""
    titles = re.findall(r"^## (.+)$", page, flags=re.MULTILINE)
    return {re.sub(r"[^a-z0-9 -]", "", title.lower()).replace(" ", "-") for title in titles}


def test_what_is_watched(aws: Assembly) -> None:
    found = {
        name: (
            f"{alarm['Namespace']} {alarm['MetricName']}",
            alarm.get("Statistic") or alarm["ExtendedStatistic"],
            alarm["Threshold"],
        )
        for name, alarm in alarms_of(aws).items()
        if "Metrics" not in alarm
    }
    assert found == WATCHED


def test_what_is_watched_of_several_metrics(aws: Assembly) -> None:
    found = {name: alarm["Metrics"] for name, alarm in alarms_of(aws).items() if "Metrics" in alarm}
    assert {name: metrics[0]["Expression"] for name, metrics in found.items()} == expressions(aws)
    for metrics in found.values():
        assert len(metrics) - 1 <= 10, "CloudWatch takes no more in one alarm"
    # The states in their order, each relative to its own limit.
    parts = [*found["DurationNearLimit"][1:], *found["DurationNearLimit1"][1:]]
    names = [text(part["MetricStat"]["Metric"]["Dimensions"][0]["Value"]) for part in parts]
    assert names == [f"${{{state}Function}}" for state in FUNCTIONS]


def test_an_alarm_uses_the_metric_in_its_name(aws: Assembly) -> None:
    for name, alarm in alarms_of(aws).items():
        assert alarm["TreatMissingData"] == ("missing" if name in STUCK else "notBreaching")
        operators = {"QuorumNearlyMissed": "LessThanOrEqualToThreshold"}
        assert alarm["ComparisonOperator"] == operators.get(name, "GreaterThanOrEqualToThreshold")
        of = {dimension["Name"]: text(dimension["Value"]) for dimension in alarm.get("Dimensions", [])}
        if name.removesuffix("Errors") in [*FUNCTIONS, *CENTRAL_FUNCTIONS]:
            assert of == {"FunctionName": f"${{{name.removesuffix('Errors')}Function}}"}
        elif name.startswith("Api"):
            assert of == {"ApiId": "${HttpApi}", "Stage": "api"}
        elif (task := name.partition("Endpoint")[0]) in SERVED:
            assert of == {"EndpointName": f"${{{task}ServerlessEndpoint.EndpointName}}", "VariantName": "AllTraffic"}
        elif name in STUCK:
            assert of == {"FunctionName": f"${{{name.removeprefix('Central').removesuffix('Stuck')}Function}}"}
        elif name == "TrainingFailed":
            assert of == {"StateMachineArn": "${TrainingCentralTraining}"}
        elif name == "QuorumNearlyMissed":
            assert of == {"service": "seal_round"}
        elif name == "ModelNeedsAttention":
            assert of == {"service": "watch_fleet"}


def test_the_main_stack_has_the_basic_alarms_and_two_deployments_fit_the_free_tier(aws: Assembly) -> None:
    basic = alarms_of(aws, [EDGE])
    assert set(basic) == {"RunFailed", "ApiServerErrors", "WatchFleetStuck", "RunSchedulesStuck"}
    billed = [one for alarm in basic.values() for one in alarm.get("Metrics", [alarm]) if "Expression" not in one]
    assert len(billed) == 5


def test_a_run_that_is_refused_or_stopped_raises_no_alarm(aws: Assembly) -> None:
    alarm = alarms_of(aws)["RunFailed"]
    metrics = {one["Id"]: one["MetricStat"]["Metric"] for one in alarm["Metrics"][1:]}
    assert alarm["Threshold"] == 1
    assert (metrics["failed"]["Namespace"], metrics["failed"]["MetricName"]) == ("AWS/States", "ExecutionsFailed")
    assert [text(one["Value"]) for one in metrics["failed"]["Dimensions"]] == ["${TrainingFederatedTraining}"]
    assert metrics["refused"] == {
        "Namespace": FEDERATED,
        "MetricName": "FailRunRefused",
        "Dimensions": [{"Name": "service", "Value": "fail_run"}],
    }


def test_only_a_tick_notifies_when_its_data_end(aws: Assembly) -> None:
    for name, alarm in alarms_of(aws).items():
        assert alarm.get("InsufficientDataActions") == (alarm["AlarmActions"] if name in STUCK else None)


def test_both_causes_of_a_halt_raise_its_alarm(aws: Assembly) -> None:
    alarm = alarms_of(aws)["RolloutHalted"]
    assert alarm["Threshold"] == 1
    assert [one["MetricStat"]["Metric"] for one in alarm["Metrics"][1:]] == [
        {"Namespace": EDGE, "MetricName": f"{name}Halted", "Dimensions": [{"Name": "service", "Value": folder}]}
        for name, folder in (("AddDeviceReport", "devices"), ("WatchFleet", "watch_fleet"))
    ]


def test_each_alarm_has_its_section_in_the_runbook_and_each_such_section_an_alarm(aws: Assembly) -> None:
    named: dict[str, set[str]] = {}
    for name, alarm in alarms_of(aws).items():
        found = ANCHOR.search(alarm["AlarmDescription"])
        assert found, alarm["AlarmDescription"]
        assert len(alarm["AlarmDescription"]) <= limits.ALARM_DESCRIPTION_CHARACTERS
        named.setdefault(found.group(1), set()).add(name)
    assert anchors(RUNBOOK) - OTHERS == set(named)


def test_a_section_names_its_alarm_and_a_command() -> None:
    sections = re.split(r"^## .+$", RUNBOOK, flags=re.MULTILINE)[1 : -len(OTHERS)]
    for section in sections:
        assert re.match(r"\s+\*Alarms? `", section), section[:60]
        assert (
            re.search(r"^    (?:edgetrain|aws|cdk) ", section, flags=re.MULTILINE)
            or "cdk deploy" in section
            or "](#" in section
        )


def test_the_runbook_names_each_error_of_lambda_that_is_reported_or_retried(aws: Assembly) -> None:
    sources = [file.read_text() for file in (PROJECT / "localcloud" / "functions").rglob("*.py")]
    sources += [json.dumps(aws.definition(stack)) for stack in (FEDERATED, CENTRAL, EDGE)]
    names = set(re.findall(r'"((?:Runtime|Sandbox|Function|Lambda)\.[A-Z]\w+)"', "".join(sources)))
    assert names >= {"Runtime.OutOfMemory", "Lambda.Unknown"}
    assert not {name for name in names if f"`{name}`" not in RUNBOOK}


def test_links_in_the_runbook_lead_somewhere() -> None:
    own = set(re.findall(r"\]\(#([a-z-]+)\)", RUNBOOK))
    assert own <= anchors(RUNBOOK.replace("\n### ", "\n## "))
    for file in re.findall(r"\]\(([\w/-]+\.md)\)", RUNBOOK):
        assert (PROJECT / "docs" / file).is_file(), file


def test_the_dashboard_shows_every_measure_that_there_is(aws: Assembly) -> None:
    body = json.dumps(body_of(aws))
    shown = {name for name in KINDS if f'"{name}"' in body or f'MetricName=\\"{name}\\"' in body.replace("\\\\", "\\")}
    # These are for searches: a run's size, and the reasons for a round's refusals.
    assert set(KINDS) - shown == {
        "StartRunStarted",
        "SealRoundAccepted",
        "AggregateTileRefused",
        "CloseRoundUpdates",
        "CloseRoundExamples",
        "PublishModelPublished",
    }


def test_the_dashboard_shows_every_function_and_every_alarm(aws: Assembly) -> None:
    body = body_of(aws)
    (status,) = (widget for widget in body["widgets"] if widget["type"] == "alarm")
    assert len(status["properties"]["alarms"]) == len(alarms_of(aws))
    assert body["start"] == "-PT3H"
    assert all(widget["x"] + widget["width"] <= 24 for widget in body["widgets"])
    drawn = json.dumps(body)
    for name in [*FUNCTIONS, *CENTRAL_FUNCTIONS, *ROUTES]:
        assert f"${{{name}Function}}" in drawn
        assert f'"{name}{COLD_START}", "service", "{to_folder_name(name)}"' in drawn
    assert f'"{EDGE}"' in drawn


def test_it_reads_other_stacks_weakly(aws: Assembly) -> None:
    """An export would tie the stacks: the federated stack could not be changed or deleted while this one exists."""
    assert "Fn::ImportValue" not in json.dumps(aws.template(OBSERVABILITY))


@pytest.fixture(scope="module")
def with_address(tmp_path_factory: pytest.TempPathFactory) -> Assembly:
    return synthesise(
        aws_target("x86_64"),
        tmp_path_factory.mktemp("with_address"),
        alarm_email="alarms@example.org",
        operator="ada@example.org",
    )


def test_an_address_subscribes_to_all_alarms(with_address: Assembly) -> None:
    alarms = dict(alarms_of(with_address))
    assert "AlarmActions" not in alarms.pop("ModelNeedsAttention"), "NewFinding sends the mail for each finding"
    assert {text(action) for alarm in alarms.values() for action in alarm["AlarmActions"]} == {"${AlarmTopic}"}
    assert not with_address.resources(OBSERVABILITY, "AWS::SNS::Topic")
    (subscription,) = with_address.resources(EDGE, "AWS::SNS::Subscription").values()
    assert text(subscription["Properties"]["TopicArn"]) == "${AlarmTopic}"
    assert subscription["Properties"]["Protocol"] == "email"
    assert subscription["Properties"]["Endpoint"] == "alarms@example.org"
    assert set(with_address.template(OBSERVABILITY)["Outputs"]) == {"Dashboard", "NextStep"}


def test_by_default_the_operator_subscribes(aws: Assembly, with_address: Assembly, tmp_path: Path) -> None:
    assembly = synthesise(aws_target("x86_64"), tmp_path, operator="ada@example.org")
    subscriptions = raw(assembly, "AWS::SNS::Subscription")
    assert [one["Properties"]["Endpoint"] for one in subscriptions.values()] == ["ada@example.org"]
    assert subscriptions.keys() == raw(with_address, "AWS::SNS::Subscription").keys()
    templates = {stack: assembly.raw_template(stack) for stack in (EDGE, INFERENCE)}
    assert find_settings(templates) == {}, "so that the alarms follow the next operator"
    assert not raw(aws, "AWS::SNS::Subscription")


def test_alarms_may_publish_to_the_topic(with_address: Assembly) -> None:
    """The topic's own policy replaces the default one, and everything that it does not allow is refused."""
    (policy,) = raw(with_address, "AWS::SNS::TopicPolicy").values()
    (allowed,) = (
        statement for statement in policy["Properties"]["PolicyDocument"]["Statement"] if statement["Effect"] == "Allow"
    )
    assert (allowed["Principal"], allowed["Action"]) == ({"Service": "cloudwatch.amazonaws.com"}, "sns:Publish")
    assert allowed["Resource"] == {"Ref": next(iter(raw(with_address, "AWS::SNS::Topic")))}
    assert text(allowed["Condition"]["StringEquals"]["aws:SourceAccount"]) == "${AWS::AccountId}"
    assert text(allowed["Condition"]["ArnLike"]["aws:SourceArn"]) == (
        "arn:${AWS::Partition}:cloudwatch:${AWS::Region}:${AWS::AccountId}:alarm:*"
    )


def raw(assembly: Assembly, kind: str) -> dict[str, Any]:
    return {
        name: resource for name, resource in assembly.template(EDGE)["Resources"].items() if resource["Type"] == kind
    }


def test_an_existing_topic_gets_the_alarms(aws: Assembly, settled: Assembly) -> None:
    assert alarms_of(settled).keys() == alarms_of(aws).keys()
    assert not raw(settled, "AWS::SNS::Topic")
    for name, alarm in alarms_of(settled).items():
        assert alarm.get("AlarmActions") == (None if name == "ModelNeedsAttention" else [TOPIC])


@pytest.mark.parametrize(
    ("context", "sentence"),
    [
        ({"alarm_topic_arn": "alarms"}, "alarm_topic_arn is 'alarms': expected arn:aws:sns"),
        ({"alarm_email": "alarms"}, "alarm_email is 'alarms': expected one address"),
        ({"alarm_email": "a@b.example,c@d.example"}, "alarm_email is 'a@b.example,c@d.example': expected one address"),
        ({"alarm_email": "a@b.example", "alarm_topic_arn": TOPIC}, "are both given: expected one of them"),
    ],
)
def test_a_setting_that_cannot_be_is_one_sentence(context: dict[str, str], sentence: str) -> None:
    from aws_cdk import App

    from stacks.constructs.alarm_topic import AlarmSettings

    with pytest.raises(UsageError, match=sentence):
        AlarmSettings.of(App(context=context).node)
