"""Select where the integration tests run: in the session's embedded cloud, or in an AWS account.

`make test-aws` (tests/account) deploys to the account, sets `EDGETRAIN_TEST_TARGET=aws` and `EDGETRAIN_PREFIX=...`,
and deletes everything afterwards. Only tests marked `account` run there.
The account is that of the usual AWS settings; with `AWS_ENDPOINT_URL`, an embedded cloud replaces it.
Tests of sites also need a second account, which `--site-profile` and `--site-region` choose.
"""

import os
from dataclasses import dataclass
from functools import cache
from typing import Any

from boto3.session import Session
from botocore.exceptions import BotoCoreError
from pydantic import ValidationError

from edgetrain.cloud.clouds import endpoint_of_environment, find_connection
from edgetrain.cloud.connection import Connection
from edgetrain.contracts import RunInput
from edgetrain.deployment.naming import prefix_of
from edgetrain.errors import UsageError

TARGET_VARIABLE = "EDGETRAIN_TEST_TARGET"
SITE_PROFILE_VARIABLE = "EDGETRAIN_TEST_SITE_PROFILE"
SITE_REGION_VARIABLE = "EDGETRAIN_TEST_SITE_REGION"
EMBEDDED = "embedded"
AWS = "aws"
#: Maximum number of clients that a test may import there.
MAX_CLIENTS = 50


class BeyondAllowance(Exception):
    """A test would exceed the usage that the user has confirmed."""


def in_an_account() -> bool:
    """Return whether the tests run in an account.

    Raises:
        ValueError: the variable is invalid, or the stacks have no separate prefix and could belong to somebody else.
    """
    chosen = os.environ.get(TARGET_VARIABLE, EMBEDDED)
    if chosen not in (EMBEDDED, AWS):
        raise ValueError(f"{TARGET_VARIABLE} is {chosen!r}: expected {EMBEDDED} or {AWS}")
    if chosen == AWS and not prefix_of():
        raise ValueError(f"{TARGET_VARIABLE}={AWS} without a prefix: `make test-aws` sets both")
    return chosen == AWS


def account() -> Connection:
    """Return the account of the environment."""
    return find_connection("local" if endpoint_of_environment() else "aws", None, None)


def site_account() -> Connection | None:
    """Return the second account, with its profile's current credentials; None if there is none.

    A profile with an `endpoint_url` is an account of an embedded cloud.

    Raises:
        UsageError: the profile is unusable, or only one of the two accounts is embedded.
    """
    profile = os.environ.get(SITE_PROFILE_VARIABLE)
    if not profile:
        return None
    try:
        session = Session(profile_name=profile)
        endpoint = session._session.get_scoped_config().get("endpoint_url")
        if (endpoint is None) != (endpoint_of_environment() is None):
            raise UsageError(
                f"profile {profile} has {'no' if endpoint is None else 'an'} endpoint_url: "
                "expected both accounts on AWS, or both in an embedded cloud"
            )
        credentials = session.get_credentials()
        if credentials is None:
            raise UsageError(f"profile {profile} has no credentials: expected those of the second account")
        keys = credentials.get_frozen_credentials()
    except BotoCoreError as error:
        raise UsageError(f"--site-profile is {profile!r}: {error}") from error
    return Connection(endpoint, os.environ[SITE_REGION_VARIABLE], keys.access_key, keys.secret_key, keys.token)


@dataclass
class Allowance:
    """The remaining usage that is allowed in an account."""

    executions: int
    rounds: int
    trainings: int
    #: The clients of the data that were imported last. A round cannot train more.
    clients: int = MAX_CLIENTS

    def take(self, run_input: dict[str, Any]) -> None:
        """Count a run before it starts. An invalid run only counts as an execution.

        Raises:
            BeyondAllowance: it exceeds the remaining usage.
        """
        try:
            given = RunInput.model_validate(run_input)
        except ValidationError:
            rounds = 0
            clients = 0
        else:
            rounds = given.rounds
            clients = min(given.clients_per_round, self.clients)
        self.executions -= 1
        self.rounds -= rounds
        self.trainings -= rounds * clients
        if min(self.executions, self.rounds, self.trainings) < 0:
            raise BeyondAllowance(
                f"a run of {rounds} rounds of {clients} clients: nothing is left for it of what was agreed to"
            )


def whole_allowance() -> Allowance:
    """Return the total usage for all tests of a session, from which `make test-aws` calculates the cost.

    A site's piece of work has several functions and states, and is priced as ten trainings.
    """
    with_site = bool(os.environ.get(SITE_PROFILE_VARIABLE))
    return (
        Allowance(executions=58, rounds=116, trainings=780)
        if with_site
        else Allowance(executions=57, rounds=114, trainings=740)
    )


@cache
def session_allowance() -> Allowance:
    """Return the remaining usage of the session."""
    return whole_allowance()
