"""Run the deployed state machine, from its reviewed template, with fake functions."""

import json
import re
from datetime import UTC, datetime
from typing import Any

from localcloud.tests.helpers.fakes.stepfunctions import FUNCTION_ARN, Bench, Outcome, failed
from tests.helpers.templates.reading import SNAPSHOTS

TEMPLATE = SNAPSHOTS / "EdgetrainFederated.json"
BATCHES = "runs/r/rounds/1/batches.json"


def deployed() -> dict[str, Any]:
    """Return the definition. A function's ARN ends with its state's name, and the bucket is `runs`."""
    resources = json.loads(TEMPLATE.read_text())["Resources"]
    (machine,) = (resource for resource in resources.values() if resource["Type"] == "AWS::StepFunctions::StateMachine")
    text = json.dumps(machine["Properties"]["DefinitionString"])
    text = text.replace("${AWS::Partition}", "aws")
    text = re.sub(r"\$\{(\w+)Function\.Arn\}", FUNCTION_ARN + r"\1", text)
    definition: dict[str, Any] = json.loads(re.sub(r"\$\{RunsBucket\w*\}", "runs", text))
    return definition


PUBLISHED = {"version": 1, "manifest_key": "models/digits/000001/manifest.json"}


class Rounds:
    """Fake functions of a run with three batches in each round. `seen` has all calls by state.

    With `share`, an execution runs that many rounds. With `devices`, each round waits for that many updates,
    the last of which arrives immediately.
    """

    def __init__(
        self,
        bench: Bench,
        *,
        rounds: int = 2,
        tiles: int = 2,
        share: int | None = None,
        devices: int = 0,
        silence: int = 25,
    ) -> None:
        self.seen: list[tuple[str, Any]] = []
        done = 0

        def stands(played: int) -> dict[str, Any]:
            nonlocal done
            done = max(done, played)
            more = done < rounds
            hand_over = more and share is not None and played > 0 and played % share == 0
            return {"run_id": "r", "next_round": done + 1, "more_rounds": more, "hand_over": hand_over}

        answers = {
            "StartRun": lambda _: stands(done) | {"hand_over": False},
            "SelectClients": lambda request: {
                "run_id": "r",
                "round": request["round"],
                "batches_key": BATCHES,
                "deadline": 1_700_000_600,
                "deadline_at": f"{datetime.fromtimestamp(bench.clock.now() + 45, UTC):%Y-%m-%dT%H:%M:%SZ}",
                "pause_seconds": 2,
                "timeout_seconds": 60,
                "max_concurrency": 2,
                "devices": devices,
                "device_wait_seconds": 50,
                "device_silence_seconds": silence,
            },
            "InviteDevices": lambda request: bench.engine.task_success(request["task_token"], "{}"),
            "TrainClient": lambda request: {"trained": request["batch"]},
            "SealRound": lambda request: {
                "run_id": "r",
                "round": request["round"],
                "tiles": [*range(tiles)],
                "max_concurrency": 6,
            },
            "AggregateTile": lambda request: {"tile": request["tile"]},
            "CloseRound": lambda _: {"noise": "x" * 10},
            "EvaluateModel": lambda request: stands(request["round"]),
            "PublishModel": lambda _: PUBLISHED,
            "FailRun": lambda request: {"error": request["error"], "cause": "in one sentence"},
            "WriteReport": lambda _: {"key": "runs/r/reports/run.html"},
        }
        for state, answer in answers.items():
            bench.cloud.functions[FUNCTION_ARN + state] = self.recorded(state, answer)
        bench.cloud.objects["runs", BATCHES] = json.dumps([{"batch": n} for n in range(3)]).encode()

    def recorded(self, state: str, answer: Any) -> Any:
        def function(request: Any) -> Any:
            self.seen.append((state, request))
            return answer(request)

        return function

    def calls(self, state: str) -> list[Any]:
        return [request for name, request in self.seen if name == state]


def play(bench: Bench) -> Outcome:
    """Run the state machine. Retries are immediate, and no task is late."""
    arn = bench.start(deployed(), {"task": "digits"}, name="run")
    while bench.engine.describe(arn).stopped is None:
        bench.clock.fire(below=60)
    return bench.ended(arn)


def fails(kind: str) -> Any:
    def function(request: Any) -> Any:
        raise failed(kind)

    return function
