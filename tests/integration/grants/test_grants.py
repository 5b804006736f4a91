"""Every permission is necessary: without any single statement, a run with all features fails.

`make test-all` checks a sample (`--grant-seed`), `make test-grants` all statements.
"""

from typing import Final

import pytest

from edgetrain import keys
from edgetrain.aws import row_keys
from edgetrain.contracts import WAKE_PREFIX
from tests.helpers.cloud.granted import NAME, Granted, comes_to_its_end
from tests.helpers.cloud.roles import KNOWN, Statement, chosen, is_by_a_service, needed, short
from tests.helpers.cloud.session import say

SAMPLE: Final = 3
#: Permissions that other runs need (tests/infrastructure/test_steps_and_grants.py executes them):
#: a round that suspends a client, a resumed run with updates of devices, a round with abandoned parts of an upload,
#: and the report of a run whose last round was not closed.
OF_OTHER_RUNS: Final = [
    "CloseRoundFunctionRole: dynamodb:PutItem",
    "InviteDevicesFunctionRole: states:SendTaskSuccess",
    "SealRoundFunctionRole: s3:DeleteObjectVersion",
    "WriteReportFunctionRole: dynamodb:BatchGetItem",
    "WriteReportFunctionRole: dynamodb:Query",
]
OF_A_TASKS_DEVICES: Final = ("CHECK-INS", row_keys.DYNAMO_DEVICES, row_keys.DYNAMO_FLEET_SUMMARIES)


def of_the_federation(statement: Statement) -> bool:
    """Return whether the statement belongs to the federation.

    Not FailRun, which a successful run does not execute; not what only private runs,
    sites, `promote` and clients with state need (tests/infrastructure/test_steps_and_grants.py executes them);
    and not what only runs with secure aggregation need (tests/infrastructure/test_mask_keeper.py):
    here one client sends wrong numbers, which masks would hide.
    """
    return (
        "EdgetrainFederated" in statement.role
        and not any(name in statement.role for name in ("FailRun", "Noise", "ReservePrivacy", "PromoteResult"))
        and not statement.policy.startswith("Masks")
        and (keys.STATES_PREFIX not in statement.text or "datasets/" in statement.text)
        and not any(
            name in statement.text for name in (row_keys.DYNAMO_SITES, row_keys.dynamo_site_work("*"), WAKE_PREFIX)
        )
        # Without it, a run takes all executions of a new account (tests/integration/federation/test_lambda_limits.py).
        and "lambda:GetAccountSettings" not in statement.actions
        # Only runs without rounds need these.
        and not (
            "EvaluateModel" in statement.role
            and any(name in statement.text for name in ("EVALUATIONS", "ATTENTION", "ROLLOUTS"))
        )
        # Only a run on a task's own devices, or one that misses a device,
        # needs these (tests/infrastructure/test_steps_and_grants.py).
        and not (
            any(name in statement.role for name in ("StartRun", "SealRound", "EvaluateModel"))
            and any(name in statement.text for name in OF_A_TASKS_DEVICES)
        )
        # Only a deployment runs the migration, and a function asks for its progress only when it starts
        # (tests/unit/migrations/test_deployment.py).
        and "Migrat" not in statement.role
        and row_keys.DYNAMO_MIGRATION not in statement.text
        # Only a forced measurement of a private version writes it (tests/infrastructure/test_steps_and_grants.py).
        and not (statement.actions == ("s3:PutObject",) and keys.LAPSE_FILE in statement.text)
        # These two look for sleeping devices only before an evaluation on devices.
        and not (
            row_keys.DYNAMO_POLLERS in statement.text
            and any(name in statement.role for name in ("StartRun", "EvaluateModel"))
        )
    )


@pytest.fixture(scope="module")
def needed_ones(granted: Granted) -> list[Statement]:
    """Return the statements that runs in this cloud needed.

    Without permission to write logs, a run still succeeds, as on AWS.
    """
    return [
        statement
        for statement in needed(granted.roles.statements(), granted.observed)
        if of_the_federation(statement) and not is_by_a_service(statement) and not set(statement.actions) <= KNOWN
        if statement.label not in OF_OTHER_RUNS
    ]


def test_no_role_was_denied_what_a_run_asks_for(granted: Granted) -> None:
    denied = {
        (short(call.role_arn), call.action)
        for call in granted.observed
        if f"/{NAME}/" in call.resource and not call.allowed
    }
    assert denied == set()


@pytest.mark.essential
def test_every_action_that_was_observed_is_granted_by_name(granted: Granted) -> None:
    named = {(statement.role, action) for statement in granted.roles.statements() for action in statement.actions}
    observed = {(call.role_arn.rpartition("/")[2], call.action) for call in granted.observed if call.allowed}
    assert len(observed) > 30
    assert observed - named == set()


def test_what_the_run_does_not_need_is_known(granted: Granted, needed_ones: list[Statement]) -> None:
    idle = [
        statement
        for statement in granted.roles.statements()
        if of_the_federation(statement) and statement not in needed_ones
    ]
    unknown = [
        statement.label for statement in idle if not is_by_a_service(statement) and not set(statement.actions) <= KNOWN
    ]
    assert unknown == OF_OTHER_RUNS


def test_a_run_needs_each_of_its_grants(
    granted: Granted, needed_ones: list[Statement], pytestconfig: pytest.Config
) -> None:
    taken = chosen(needed_ones, SAMPLE, pytestconfig)
    in_vain = []
    for number, statement in enumerate(taken):
        say(f"{number + 1} of {len(taken)}: without {statement.label}")
        with granted.roles.without(statement):
            if comes_to_its_end(granted.player, granted.device, f"without-{number:03d}"):
                in_vain.append(statement.label)
    assert in_vain == []
    assert comes_to_its_end(granted.player, granted.device, "whole-again")
