"""Sessions of a role, cached for each set of tags, and clients that sign their requests with a session."""

from datetime import UTC, datetime
from typing import Any

import boto3
import pytest
from botocore.credentials import ReadOnlyCredentials
from botocore.session import Session
from botocore.stub import Stubber

from edgetrain import limits
from edgetrain.errors import TransientError
from edgetrain.server.state.sessions import MAX_SESSIONS, SPARE_SECONDS, RoleSessions, acting, shared_session

ROLE = "arn:aws:iam::123456789012:role/client-data"
NOW = 1_800_000_000.0


class Tokens:
    """An STS with numbered sessions, each valid for an hour."""

    def __init__(self) -> None:
        self.asked: list[dict[str, Any]] = []
        self.now = NOW

    def assume_role(self, **request: Any) -> dict[str, Any]:
        self.asked.append(request)
        keys = dict.fromkeys(("AccessKeyId", "SecretAccessKey"), "x") | {"SessionToken": f"token {len(self.asked)}"}
        expires = datetime.fromtimestamp(self.now + request["DurationSeconds"], UTC)
        return {"Credentials": {**keys, "Expiration": expires}}


@pytest.fixture
def sts() -> Tokens:
    return Tokens()


@pytest.fixture
def sessions(sts: Tokens) -> RoleSessions:
    return RoleSessions(sts, ROLE, clock=lambda: sts.now)  # type: ignore[arg-type]


def token(sessions: RoleSessions, client: str, run: str = "r") -> str | None:
    found: str | None = sessions.keys(f"client-{client}", {"client": client, "run": run}).token
    return found


def test_a_session_carries_its_tags(sessions: RoleSessions, sts: Tokens) -> None:
    assert token(sessions, "c") == "token 1"
    assert sts.asked == [
        {
            "RoleArn": ROLE,
            "RoleSessionName": "client-c",
            "DurationSeconds": 3600,
            "Tags": [{"Key": "client", "Value": "c"}, {"Key": "run", "Value": "r"}],
        }
    ]


def test_each_client_and_each_run_has_its_own_session(sessions: RoleSessions) -> None:
    assert [token(sessions, "c"), token(sessions, "d"), token(sessions, "c", "s")] == ["token 1", "token 2", "token 3"]
    assert [token(sessions, "c"), token(sessions, "d"), token(sessions, "c", "s")] == ["token 1", "token 2", "token 3"]


def test_a_session_is_renewed_before_it_could_end_in_the_middle_of_an_invocation(
    sessions: RoleSessions, sts: Tokens
) -> None:
    assert limits.LAMBDA_TIMEOUT_SECONDS < SPARE_SECONDS < limits.CHAINED_SESSION_SECONDS
    token(sessions, "c")
    sts.now += limits.CHAINED_SESSION_SECONDS - SPARE_SECONDS
    assert token(sessions, "c") == "token 1"
    sts.now += 1
    assert token(sessions, "c") == "token 2"


def test_sessions_do_not_pile_up(sessions: RoleSessions, sts: Tokens) -> None:
    for number in range(MAX_SESSIONS + 1):
        token(sessions, f"c{number}")
    token(sessions, "c0")
    assert len(sts.asked) == MAX_SESSIONS + 2


def test_a_long_id_is_cut_in_the_name_and_whole_in_the_tag(sessions: RoleSessions, sts: Tokens) -> None:
    token(sessions, "c" * 64)
    assert len(sts.asked[0]["RoleSessionName"]) == 64
    assert sts.asked[0]["Tags"][0]["Value"] == "c" * 64


def test_a_busy_sts_is_worth_another_try() -> None:
    client = boto3.client("sts", region_name="eu-west-1", aws_access_key_id="x", aws_secret_access_key="x")
    with Stubber(client) as stubber:
        stubber.add_client_error("assume_role", "Throttling")
        with pytest.raises(TransientError, match="session client-c"):
            token(RoleSessions(client, ROLE), "c")


# --- requests with a session -----------------------------------------------------------------------------------------


@pytest.fixture
def s3() -> Any:
    shared = boto3.Session(botocore_session=shared_session(Session()), region_name="eu-west-1")
    client = shared.client("s3")
    client.meta.events.register("before-send", refuse_to_send)
    return client


class Sent(Exception):
    """A request that would have been sent."""


def refuse_to_send(request: Any, **_: Any) -> None:
    raise Sent(request.headers["X-Amz-Security-Token"])


def test_calls_are_signed_with_the_keys_of_their_session(s3: Any) -> None:
    for name in ("c3", "c4"):
        with pytest.raises(Sent, match=name):
            acting(s3, ReadOnlyCredentials("x", "x", name)).get_object(Bucket="b", Key="k")


def test_a_call_without_a_session_is_not_signed(s3: Any) -> None:
    with pytest.raises(Sent):
        acting(s3, ReadOnlyCredentials("x", "x", "c3")).get_object(Bucket="b", Key="k")
    with pytest.raises(LookupError):
        s3.get_object(Bucket="b", Key="k")


def test_a_paginator_would_sign_outside_a_session(s3: Any) -> None:
    with pytest.raises(AttributeError, match="pages"):
        acting(s3, ReadOnlyCredentials("x", "x", "c3")).get_paginator("list_objects_v2")
