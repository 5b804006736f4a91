"""An adapter that runs definitions in moto's interpreter of state machines."""

import json
import time
from dataclasses import dataclass, field
from typing import Any

from localcloud.tests.helpers.fakes.stepfunctions import Bench

PATIENCE_SECONDS = 20.0
ROLE = "arn:aws:iam::123456789012:role/machine"


@dataclass
class Moto:
    """Runs definitions. Each one is created once."""

    client: Any
    machines: dict[str, str] = field(default_factory=dict)
    runs: int = 0

    def play(self, definition: dict[str, Any], given: Any) -> tuple[str, Any, str | None, list[str]]:
        """Return status, output, error and event types."""
        text = json.dumps(definition)
        if text not in self.machines:
            reply = self.client.create_state_machine(name=f"m{len(self.machines)}", roleArn=ROLE, definition=text)
            self.machines[text] = reply["stateMachineArn"]
        self.runs += 1
        started = self.client.start_execution(
            stateMachineArn=self.machines[text], name=f"e{self.runs}", input=json.dumps(given)
        )
        give_up = time.monotonic() + PATIENCE_SECONDS
        while (found := self.client.describe_execution(executionArn=started["executionArn"]))["status"] == "RUNNING":
            assert time.monotonic() < give_up
            time.sleep(0.002)
        history = self.client.get_execution_history(executionArn=started["executionArn"])["events"]
        output = json.loads(found["output"]) if found.get("output") else None
        return found["status"], output, found.get("error"), [event["type"] for event in history]


def both(moto: Moto, bench: Bench, definition: dict[str, Any], data: Any) -> tuple[Any, Any]:
    """Run a definition in both interpreters. Return (status, output, error, event types) of moto's and of ours."""
    ours = bench.run(definition, data)
    return moto.play(definition, data), (ours.status, ours.output, ours.error, ours.kinds)
