"""Run state machines in an embedded cloud."""

import json
import time
from typing import Any

from localcloud.tests.helpers.empty_cloud import ROLE


def run(client, definition: dict[str, Any], name: str, input_: object = None) -> dict[str, Any]:
    """Create a state machine, start it, and wait for its end."""
    states = client("stepfunctions")
    arn = states.create_state_machine(name=name, definition=json.dumps(definition), roleArn=ROLE)["stateMachineArn"]
    return play(client, arn, input_)


def play(client, machine: str, input_: object = None) -> dict[str, Any]:
    """Start an execution, and wait for its end."""
    states = client("stepfunctions")
    execution = states.start_execution(stateMachineArn=machine, input=json.dumps(input_))["executionArn"]
    while (described := states.describe_execution(executionArn=execution))["status"] == "RUNNING":
        time.sleep(0.01)
    return described
