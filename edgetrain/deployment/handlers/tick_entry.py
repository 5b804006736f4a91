"""Adapt a *tick*, the call that an EventBridge rule makes each minute, to a step of `edgetrain.server.operations`."""

import logging
from collections.abc import Callable
from datetime import UTC, datetime
from typing import Any

from edgetrain.aws.telemetry import Measures
from edgetrain.deployment.handlers.lambda_runtime import Handler, Telemetry
from edgetrain.deployment.handlers.migration_gate import make_gate


def serve_tick(step: Callable[[dict[str, Any], datetime], None], measures: Measures | None = None) -> Handler:
    """Wrap a step, which takes the event and the time, in a Lambda handler.

    An idle tick writes no log line and no metric. Until the stored data are migrated, a tick does nothing.
    """
    explain_refusal = make_gate()

    def answer(event: dict[str, Any]) -> dict[str, Any]:
        if (reason := explain_refusal()) is None:
            step(event, datetime.now(UTC))
        else:
            logging.getLogger(__name__).warning(reason)
        return {}

    return Telemetry(measures or Measures(), counts_cold_start=False).observed(answer)
