"""Read a deployment's settings from its stacks, so that the next deployment keeps those that it omits (docs/adr/0011).

The storage stack records all settings in its outputs. But a stack can be deployed without that one, so the record may
be out of date. Each *protective* setting, whose loss would expose or destroy data or remove an endpoint, is therefore
also read from the template in which it takes effect.

`edgetrain deploy`, `edgetrain up` and the synthesis under `cdk deploy` all call `read_settings` and `choose_kept`.
"""

import json
import re
from collections.abc import Callable, Collection, Mapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, Final

from botocore.exceptions import ClientError

from edgetrain.cloud.connection import Connection
from edgetrain.cloud.outputs import (
    MAIN_STACK,
    MASK_KEEPER,
    parse_endpoints,
    parse_recorded_settings,
    unpack_outputs,
)
from edgetrain.common.application.places import application_dir
from edgetrain.deployment.endpoint_settings import OWN_ENDPOINT_TASKS, list_served_tasks
from edgetrain.deployment.naming import SETTING_OUTPUT, prefix_of
from edgetrain.errors import UsageError
from edgetrain.migrations.deployment.settings import RETIRED
from edgetrain.storage.failures import code_of

STORAGE: Final = "EdgetrainStorage"
FEDERATED: Final = "EdgetrainFederated"
INFERENCE: Final = "EdgetrainInference"
ALARMS: Final = "EdgetrainObservability"
#: The two ways to give the alarms a destination, of which a deployment has at most one.
DESTINATIONS: Final = ("alarm_email", "alarm_topic_arn")
#: Rows of a setting, a stack, a pattern that its template has only with that setting, and the value, in which `\1` is
#: the pattern's group. Of two rows for one setting, the later wins. No pattern matches a default.
TRACES: Final = (
    ("encryption", STORAGE, r'"SSEAlgorithm": "aws:kms"', "kms"),
    ("second_factor", "EdgetrainIdentity", r'"MfaConfiguration": "ON"', "required"),
    ("mask_keeper", MASK_KEEPER, r'"Principal": "(\d{12})"', r"\1"),
    ("mask_keeper_min_clients", MASK_KEEPER, r'"KEEPER_MIN_CLIENTS": "(\d+)"', r"\1"),
    ("mask_keeper", FEDERATED, r'"MASK_KEEPER": "(arn:[^"]+)"', r"\1"),
    ("keep_updates_days", FEDERATED, r'"Input": "\{\\"days\\":(\d+)', r"\1"),
    ("keep_images", MAIN_STACK, r'\A(?!.*"PICTURES_BUCKET")', "never"),
    ("api_rollouts", MAIN_STACK, r'"API_ROLLOUTS": "no"', "no"),
    ("alarm_email", ALARMS, r'"Endpoint": "([^"]+)", "Protocol": "email"', r"\1"),
    ("alarm_topic_arn", ALARMS, r'"AlarmActions": \["(arn:[^"]+)"', r"\1"),
    ("alarm_email", MAIN_STACK, r'"alarm_email": "([^"]+)"', r"\1"),
    ("alarm_topic_arn", MAIN_STACK, r'"AlarmActions": \["(arn:[^"]+)"', r"\1"),
)
PROTECTIVE: Final = frozenset({"recovery_days", "endpoints", "serve", *(name for name, *_ in TRACES)})


def read_settings(connection: Connection, prefix: str) -> dict[str, str]:
    """Return the settings of the deployment with this prefix; none if nothing is deployed.

    Raises:
        BotoCoreError, ClientError: a template cannot be read.
    """
    client = connection.client("cloudformation")
    stacks = sorted({INFERENCE, *(stack for _, stack, *_ in TRACES)})
    with ThreadPoolExecutor(len(stacks)) as threads:
        templates = threads.map(lambda stack: _fetch_template(client, prefix + stack), stacks)
        return find_settings({stack: template for stack, template in zip(stacks, templates, strict=True) if template})


def _fetch_template(client: Any, stack: str) -> Mapping[str, Any]:
    """Return a stack's template, which is empty if the stack does not exist, or has only a change set."""
    try:
        template: Mapping[str, Any] = client.get_template(StackName=stack).get("TemplateBody", {})
    except ClientError as error:
        # CloudFormation has no separate code for a stack that does not exist.
        if code_of(error) != "ValidationError":
            raise
        return {}
    return template


def find_settings(templates: Mapping[str, Mapping[str, Any]]) -> dict[str, str]:
    """Return the settings that these templates show. Their keys are the stacks' names without a prefix."""
    storage = templates.get(STORAGE, {})
    outputs = unpack_outputs({name: _drop_references(one["Value"]) for name, one in storage.get("Outputs", {}).items()})
    recorded = parse_recorded_settings(outputs) if f"{SETTING_OUTPUT}Count" in outputs else _find_recovery_days(storage)
    texts = {stack: json.dumps(template, sort_keys=True, ensure_ascii=False) for stack, template in templates.items()}
    # A keeper's stack outlives its use, and then says nothing about the deployment.
    if not _has_own_keeper(recorded):
        texts.pop(MASK_KEEPER, None)
    # Where the main stack has alarms, it alone decides their destination.
    if "AWS::CloudWatch::Alarm" in texts.get(MAIN_STACK, ""):
        texts.pop(ALARMS, None)
    traced = {
        name: match.expand(value)
        for name, stack, pattern, value in TRACES
        if stack in texts and (match := re.search(pattern, texts[stack]))
    }
    return _drop_replaced(recorded, traced) | traced | _find_endpoints(templates, recorded)


def _find_endpoints(templates: Mapping[str, Mapping[str, Any]], recorded: Mapping[str, str]) -> dict[str, str]:
    """Return the settings that keep the deployed endpoints, if the `recorded` ones would give others."""
    if INFERENCE not in templates:
        return {"endpoints": "no"} if MAIN_STACK in templates else {}
    # The endpoints' stack outlives its use, and then says nothing about the deployment.
    if recorded.get("endpoints") == "no":
        return {}
    outputs = {name: str(output["Value"]) for name, output in templates[INFERENCE].get("Outputs", {}).items()}
    tasks = set(parse_endpoints(outputs))
    if not tasks or tasks == set(list_served_tasks(recorded.get("serve"), recorded.get("endpoints"))):
        return {}
    if tasks == set(OWN_ENDPOINT_TASKS) and "serve" not in recorded:
        return {"endpoints": "yes"}
    return {"serve": ",".join(sorted(tasks))}


def _find_recovery_days(storage: Mapping[str, Any]) -> dict[str, str]:
    """Return the setting `recovery_days` of a storage stack without a record."""
    buckets = [resource for name, resource in storage.get("Resources", {}).items() if name.startswith("ModelsBucket")]
    days = re.findall(r'"NoncurrentDays": (\d+)', json.dumps(buckets))
    return {"recovery_days": max(days, key=int)} if days else {}


def _drop_references(value: Any) -> str:
    """Return the text of a template's value, without the names of resources, which only CloudFormation knows."""
    match value:
        case {"Fn::Join": [str(separator), parts]}:
            return separator.join(map(_drop_references, parts))
        case dict():
            return ""
    return str(value)


def choose_kept(
    last: Mapping[str, str], given: Mapping[str, Any], only: Collection[str] | None = None
) -> dict[str, str]:
    """Return those of the `last` settings that stay, because the `given` ones do not replace them.

    An empty value is given, too: it selects the default. `only` limits the result to these names. A setting
    that no longer exists never stays.
    """
    kept = _drop_replaced(last, {**given, **dict.fromkeys(RETIRED)})
    return {name: value for name, value in sorted(kept.items()) if only is None or name in only}


def add_protective_settings(
    connection: Connection, context: Mapping[str, str], say: Callable[[str], None]
) -> dict[str, str]:
    """Return the context for `edgetrain up`, with the protective settings that neither it nor cdk.json replaces."""
    last = read_settings(connection, prefix_of())
    written = read_project_settings(application_dir())
    kept = choose_kept(last, {**written, **context}, PROTECTIVE)
    if kept:
        say(f"These settings stay until cdk.json has other values: {format_settings(kept)}.")
    return {**kept, **context}


def read_project_settings(folder: Path) -> dict[str, str]:
    """Return Edgetrain's settings in the application's cdk.json. Raise `UsageError` if it cannot be read."""
    file = folder / "cdk.json"
    try:
        written = json.loads(file.read_bytes())["context"].items()
    except (OSError, ValueError, LookupError, TypeError, AttributeError) as error:
        raise UsageError(
            f'{file} cannot be read ({error}): expected a JSON object with the settings in "context"'
        ) from error
    # The CDK's own names have other characters.
    return {name: "" if value is None else str(value) for name, value in written if name.isidentifier()}


def _drop_replaced(settings: Mapping[str, str], later: Mapping[str, Any]) -> dict[str, str]:
    replaced = set(later)
    if any(later.get(name) for name in DESTINATIONS):
        replaced.update(DESTINATIONS)
    # The smallest cohort of another keeper is set by that keeper's owner.
    if not _has_own_keeper(later):
        replaced.add("mask_keeper_min_clients")
    return {name: value for name, value in settings.items() if name not in replaced}


def _has_own_keeper(settings: Mapping[str, Any]) -> bool:
    keeper = str(settings.get("mask_keeper") or "deploy")
    return keeper == "deploy" or keeper.isdecimal()


def format_settings(settings: Mapping[str, str]) -> str:
    """Return a text such as `encryption=kms, keep_images=never`."""
    return ", ".join(f"{name}={value}" for name, value in sorted(settings.items()))
