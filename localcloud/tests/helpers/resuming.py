"""State machines that are resumed from their journals."""

import json
from collections import Counter
from dataclasses import dataclass, field
from typing import Any

import pytest

from localcloud.tests.helpers.fakes.stepfunctions import Bench, failed, invoke

DISTRIBUTED = {"Mode": "DISTRIBUTED", "ExecutionType": "STANDARD"}


def adds(number: int, **fields: Any) -> dict[str, Any]:
    """Return a call of `add`, which adds to `$.n`."""
    parameters = {"FunctionName": "add", "Payload": {"n.$": "$.n", "by": number}}
    return invoke("add", Parameters=parameters, OutputPath="$.Payload", **fields)


@dataclass
class Adder:
    """The function `add`. With -100 it fails at its first call. With -200, and for the number 203, it always fails."""

    calls: Counter[str] = field(default_factory=Counter)
    failed: bool = False

    def __call__(self, payload: Any) -> Any:
        self.calls[json.dumps(payload)] += 1
        if payload["by"] == -100 and not self.failed:
            self.failed = True
            raise failed("Once")
        if payload["by"] == -200 or payload["n"] >= 200:
            raise failed("Always")
        return {"n": payload["n"] + payload["by"]}


@dataclass
class Journals:
    """Copies of a journal after each flush."""

    bench: Bench
    taken: list[bytes] = field(default_factory=list)

    def watch(self, monkeypatch: pytest.MonkeyPatch) -> None:
        """Flush in every iteration of the event loop, and keep a copy of the result."""
        monkeypatch.setattr("localcloud.stepfunctions.engine._FLUSH_SECONDS", 0)
        journal = self.bench.engine._journal
        flush = journal.flush

        def kept() -> None:
            waiting = journal._waiting
            flush()
            if waiting:
                self.taken.append(journal._database.serialize())

        monkeypatch.setattr(journal, "flush", kept)
