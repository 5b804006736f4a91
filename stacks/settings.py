"""Read and check the application's settings, which the CDK passes in its context (`-c KEY=VALUE`).

The CDK accepts any key, so a misspelt one would be ignored silently. `KEYS` therefore lists all settings, and
`check_settings` refuses others. It also refuses a region in which the deployment would fail. The stacks read their own
values with the `read_..._setting` functions, which treat an empty value as not set.
"""

import json
import os
import re
from collections.abc import Mapping
from difflib import get_close_matches
from typing import Any, Final

import botocore.session
from botocore.exceptions import UnknownRegionError
from constructs import Node

from edgetrain import limits
from edgetrain.errors import UsageError
from edgetrain.migrations.deployment.settings import RETIRED, format_schedule_command
from stacks.project import PROJECT

KEYS: Final = frozenset(
    {
        *("target", "architecture", "encryption", "prefix"),
        *("serve", "serverless_memory", "serverless_concurrency", "instance_type", "shared_instance_type", "image_uri"),
        "endpoints",
        *("training_instance_type", "training_image_uri", "notebook_instance_type"),
        *(
            "cors_origins",
            "keep_images",
            "api_rollouts",
            "idle_poll_seconds",
            "sign_in_domain",
            "second_factor",
            "cloudfront",
            "web_port",
            "web_domain",
            "web_certificate",
            "web_price_class",
        ),
        *("alarm_email", "alarm_topic_arn", "lambda_concurrency", "mask_keeper", "mask_keeper_min_clients"),
        *("keep_updates_days", "recovery_days", "client_memory_size", "server_memory_size", "site"),
        *("operator", "coco", "setup"),
    }
)
#: Keys of the CDK itself in the context: feature flags, cached lookups, and acknowledged notices.
CDK_KEY_PREFIXES: Final = ("@", "aws:", "aws-cdk:", "cli-", "acknowledged-")
#: The variable that the CDK's command line sets if it knows the target region.
REGION_VARIABLE: Final = "CDK_DEFAULT_REGION"
#: The only supported partition, because the host names in the templates and in the web app's policy belong to it.
PARTITION: Final = "aws"
#: boto3's name of a service -> the part of the application that needs it.
SERVICES: Final = {
    "lambda": "the functions",
    "stepfunctions": "the state machine",
    "dynamodb": "the state table",
    "cognito-idp": "the user pool",
    "apigatewayv2": "the API",
    "sagemaker": "the endpoints",
}

ARN: Final = re.compile(r"arn:[a-z-]+:[a-z]+:(?P<region>[a-z0-9-]+):")
IMAGE: Final = re.compile(r"\d{12}\.dkr\.ecr\.(?P<region>[a-z0-9-]+)\.")
#: Setting -> a pattern that finds its region, the required region (None: that of the deployment), and the reason.
REGION_RULES: Final = {
    "image_uri": (IMAGE, None, "because SageMaker accepts no image from another region"),
    "training_image_uri": (IMAGE, None, "because SageMaker accepts no image from another region"),
    "alarm_topic_arn": (ARN, None, "because alarms cannot notify a topic in another region"),
    "mask_keeper": (ARN, None, "because functions call a keeper in the same region"),
    "web_certificate": (ARN, "us-east-1", "where CloudFront looks for certificates"),
}


def check_keys(context: Mapping[str, Any]) -> None:
    """Check that every key is known.

    Raises:
        UsageError: the message names the key, and the most similar known one or what replaces it.
    """
    for key, value in context.items():
        if key in RETIRED and value not in (None, ""):
            raise UsageError(
                f"-c {key}: schedules have replaced this setting: leave it out, also in cdk.json, "
                f"and after deploying run `{format_schedule_command(context)}`"
            )
        # A key with a colon belongs to the CDK or to a library, such as a cached look-up. No setting has one.
        if key in KEYS or key in RETIRED or key.startswith(CDK_KEY_PREFIXES) or ":" in key:
            continue
        near = get_close_matches(key, KEYS, n=1)
        expected = f"did you mean {near[0]}?" if near else f"expected one of {', '.join(sorted(KEYS))}"
        raise UsageError(f"-c {key}: there is no such setting: {expected}")


def check_single_values(context: Mapping[str, Any]) -> None:
    """Check that no setting is a list or an object with entries, as cdk.json would allow.

    Raises:
        UsageError: the message names the setting.
    """
    for name, value in context.items():
        if name in KEYS and value and isinstance(value, list | dict):
            raise UsageError(f"{name} is {value!r}: expected a text or a number, as in -c {name}=VALUE")


def read_matching_setting(node: Node, name: str, pattern: re.Pattern[str], expected: str) -> str | None:
    """Return the context's setting `name`, which must match `pattern`, or None if it is not set.

    Raises:
        UsageError: it does not match. The message contains what is `expected`.
    """
    value = node.try_get_context(name)
    if value in (None, ""):
        return None
    if not pattern.fullmatch(str(value)):
        raise UsageError(f"{name} is {value!r}: expected {expected}")
    return str(value)


def read_integer_setting(node: Node, name: str, least: int, most: int) -> int | None:
    """Return the context's setting `name` as an integer, or None if it is not set.

    Raises:
        UsageError: it is not a whole number from `least` to `most`.
    """
    expected = f"a whole number from {least} to {most}"
    digits = read_matching_setting(node, name, re.compile(r"[0-9]{1,9}"), expected)
    if digits is not None and not least <= int(digits) <= most:
        raise UsageError(f"{name} is {digits}: expected {expected}")
    return None if digits is None else int(digits)


def read_memory_setting(node: Node, name: str) -> int:
    """Return a memory size in megabytes from the context; the default gives one vCPU.

    Raise `UsageError` if it is out of range.
    """
    return (
        read_integer_setting(node, name, limits.MIN_MODEL_FUNCTION_MB, limits.LAMBDA_MEMORY_MB) or limits.LAMBDA_VCPU_MB
    )


def check_region(region: str | None) -> None:
    """Check that the region has all required services. Passes if the region is None, which means unknown.

    Raises:
        UsageError: the message names the region and the missing services.
    """
    if not region:
        return
    session: Any = botocore.session.get_session()
    try:
        partition = session.get_partition_for_region(region)
    except UnknownRegionError as error:
        raise UsageError(f"region {region} is not an AWS region: expected one like eu-central-1") from error
    if partition != PARTITION:
        raise UsageError(f"region {region} is in partition {partition}: expected one of AWS's commercial regions")
    # botocore answers from its bundled list of endpoints, without a request.
    missing = [f"{name} ({why})" for name, why in SERVICES.items() if region not in session.get_available_regions(name)]
    if missing:
        raise UsageError(f"region {region} has no {', '.join(missing)}: choose another region")


def check_resource_regions(context: Mapping[str, Any], region: str | None) -> None:
    """Check that the context's resources are in the required regions.

    Values that are neither ARNs nor image URIs are checked elsewhere.

    Raises:
        UsageError: the message names the setting, its region and the expected one.
    """
    for name, (pattern, needed, why) in REGION_RULES.items():
        match = pattern.match(str(context.get(name) or ""))
        expected = needed or region
        if match and expected and match["region"] != expected:
            raise UsageError(f"{name} is in {match['region']}: expected {expected}, {why}")


def check_concurrency(given: Any) -> None:
    """Check that `-c lambda_concurrency=N`, the account's limit of concurrent executions, suffices for a run.

    Raises:
        UsageError: it is not a number, or less than a run with the default input needs.
    """
    if given in (None, ""):
        return
    if not str(given).isascii() or not str(given).isdigit():
        raise UsageError(f"lambda_concurrency is {given!r}: expected a whole number")
    needed = limits.DEFAULT_MAX_CONCURRENCY
    if int(given) < needed:
        raise UsageError(
            f"lambda_concurrency is {given}: a run with max_concurrency {needed}, the default, asks for up to {needed} "
            "executions at once; ask AWS for more (docs/runbook.md#functions-throttled), "
            "or leave this setting out and give runs a smaller max_concurrency"
        )


def check_settings(context: Mapping[str, Any]) -> None:
    """Check the context's keys, the form of its values, the Lambda concurrency, and the regions.

    The target region comes from the CDK's command line.
    """
    check_keys(context)
    check_single_values(context)
    check_concurrency(context.get("lambda_concurrency"))
    region = os.environ.get(REGION_VARIABLE)
    check_region(region)
    check_resource_regions(context, region)


def read_project_context() -> dict[str, Any]:
    """Return the settings in cdk.json."""
    settings: dict[str, Any] = json.loads((PROJECT / "cdk.json").read_text())["context"]
    return settings
