"""Our templates keep the rules of AWS that the embedded cloud does not apply (localcloud/docs/differences.md)."""

import json
import re
from collections.abc import Iterator
from fnmatch import fnmatchcase
from typing import Any

import pytest

from edgetrain import keys, limits
from tests.helpers.templates.reading import SITE, SITE_WITH_JOBS, SITES, STACKS, Assembly, listed, statements, text

DAY = 86_400
#: Prefix -> for how many seconds after an object's creation it may be needed.
NEEDED = {
    keys.INCOMING_PREFIX: DAY,
    keys.JOBS_PREFIX: limits.SAGEMAKER_TRAINING_SECONDS + limits.TRAINING_FINISH_SECONDS,
    keys.UPLOADS_PREFIX: limits.MAX_DEVICE_WAIT_SECONDS,
    keys.PREDICTIONS_PREFIX: limits.PREDICTION_FILE_SECONDS,
    "inbox/": limits.SITE_FILES_DAYS * DAY + 2 * limits.MAX_DEVICE_WAIT_SECONDS,
    "outbox/": limits.SITE_WORK_DAYS * DAY,
    "wakes/": DAY,
}
#: Integration -> the rule that Step Functions creates with the machine's role, to learn of its end.
MANAGED_RULES = {
    "states:startExecution": "StepFunctionsGetEventsForStepFunctionsExecutionRule",
    "sagemaker:createTrainingJob": "StepFunctionsGetEventsForSageMakerTrainingJobsRule",
}


@pytest.fixture
def stacks(aws: Assembly, sites: Assembly) -> list[tuple[Assembly, str]]:
    return [*((aws, stack) for stack in STACKS), *((sites, stack) for stack in SITES)]


def list_allowed(resource: dict[str, Any]) -> Iterator[tuple[str, str]]:
    """Yield each action and resource that a role or a policy allows."""
    for one in statements(resource):
        if one["Effect"] == "Allow":
            yield from ((action, text(arn)) for action in listed(one["Action"]) for arn in listed(one["Resource"]))


def test_only_temporary_objects_expire_and_not_while_they_are_needed(stacks: list[tuple[Assembly, str]]) -> None:
    rules = [
        (rule.get("Prefix"), rule["ExpirationInDays"])
        for assembly, stack in stacks
        for bucket in assembly.resources(stack, "AWS::S3::Bucket").values()
        for rule in bucket["Properties"]["LifecycleConfiguration"]["Rules"]
        if "ExpirationInDays" in rule
    ]
    assert {prefix for prefix, _ in rules} == set(NEEDED)
    assert [prefix for prefix, days in rules if days * DAY < NEEDED[prefix]] == []


def test_a_machine_that_waits_may_create_the_rule_for_it(stacks: list[tuple[Assembly, str]]) -> None:
    seen = set()
    for assembly, stack in stacks:
        for machine in assembly.resources(stack, "AWS::StepFunctions::StateMachine").values():
            role = assembly.template(stack)["Resources"][machine["Properties"]["RoleArn"]["Fn::GetAtt"][0]]
            for awaited in set(re.findall(r":::(\w+:\w+)\.sync", json.dumps(machine))):
                seen.add(awaited)
                allowed = {action for action, arn in list_allowed(role) if arn.endswith(MANAGED_RULES[awaited])}
                assert allowed == {"events:PutRule", "events:PutTargets", "events:DescribeRule"}, stack
    assert seen == set(MANAGED_RULES)


@pytest.mark.parametrize(
    ("stack", "role"), [(SITE, "SiteSiteTrainFunctionRole"), (SITE_WITH_JOBS, "SiteSiteTrainJobRole")]
)
def test_a_closed_network_lets_through_all_that_its_role_may_ask(sites: Assembly, stack: str, role: str) -> None:
    """The embedded cloud enforces the role, so what works there also passes the endpoint."""
    (endpoint,) = sites.resources(stack, "AWS::EC2::VPCEndpoint").values()
    passing = set(list_allowed(endpoint))
    blocked = {
        action.partition(":")[0]
        for action, arn in list_allowed(sites.resources(stack, "AWS::IAM::Role")[role])
        if not any(action == other and fnmatchcase(arn, pattern) for other, pattern in passing)
    }
    # Lambda, SageMaker and S3 call these from outside the network.
    assert blocked <= {"logs", "xray", "cloudwatch", "ec2", "ecr", "kms"}
