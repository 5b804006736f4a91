"""Keep a function from using the state table before the migration of its stack has finished."""

import os
from collections.abc import Callable, Mapping
from functools import cache
from typing import cast

from edgetrain.contracts.migration import DeploymentPart
from edgetrain.deployment.handlers.lambda_runtime import PROMPT, client
from edgetrain.errors import DataInvalid, TransientError
from edgetrain.migrations.deployment.catalogue import FORMAT, STEPS
from edgetrain.migrations.steps import Progress, find_due
from edgetrain.server.state.migration import UNFINISHED, require_migrated
from edgetrain.storage.rows import TableRows


def explain_refusal(rows: TableRows, part: DeploymentPart) -> str | None:
    """Return why a part's functions must not use the table now, or None if they may."""
    try:
        row = require_migrated(rows, part)
        find_due(STEPS, Progress(row.step, row.position, row.release), "this deployment")
    except (TransientError, DataInvalid) as error:
        return str(error)
    return None if row.step == FORMAT else UNFINISHED


def make_gate(environment: Mapping[str, str] = os.environ) -> Callable[[], str | None]:
    """Return `explain_refusal` for this function. Once that has found nothing, the process does not ask again.

    The variable `MIGRATION` is `TABLE/PART`. A function that may not use the table lacks it, and never waits.
    """
    table, _, part = environment.get("MIGRATION", "").partition("/")
    connect = cache(lambda: TableRows(client("dynamodb", PROMPT), table))
    reason = UNFINISHED if table else None

    def ask() -> str | None:
        nonlocal reason
        reason = reason and explain_refusal(connect(), cast("DeploymentPart", part))
        return reason

    return ask
