"""A change of a user, a key or a log group only writes the affected rows, and the next process finds the same state."""

import json
import sys
from collections.abc import Callable
from pathlib import Path
from shutil import copytree
from typing import Any

import pytest
from botocore.exceptions import ClientError
from botocore.parsers import ResponseParserError

from localcloud.tests.helpers.durable import Data, RecordingFiles
from localcloud.tests.helpers.people import answers, fill

NEW = {"MessageAction": "SUPPRESS", "UserAttributes": [{"Name": "email", "Value": "new@example.org"}]}
Change = Callable[[Any, str], Any]

#: A request, and the rows that it changes.
CHANGES: dict[str, tuple[Change, set[str]]] = {
    "a new person": (lambda idp, pool: idp.admin_create_user(UserPoolId=pool, Username="new", **NEW), {"users/new"}),
    "a person less": (lambda idp, pool: idp.admin_delete_user(UserPoolId=pool, Username="ann"), {"users/ann"}),
    "a password": (
        lambda idp, pool: idp.admin_set_user_password(UserPoolId=pool, Username="ben", Password="Correct-horse-2"),
        {"users/ben"},
    ),
    "an attribute": (
        lambda idp, pool: idp.admin_update_user_attributes(
            UserPoolId=pool, Username="ben", UserAttributes=[{"Name": "name", "Value": "Ben"}]
        ),
        {"users/ben"},
    ),
    "an attribute less": (
        lambda idp, pool: idp.admin_delete_user_attributes(
            UserPoolId=pool, Username="ben", UserAttributeNames=["email"]
        ),
        {"users/ben"},
    ),
    "a person who may sign in": (
        lambda idp, pool: idp.admin_enable_user(UserPoolId=pool, Username="eve"),
        {"users/eve"},
    ),
    "a member more": (
        lambda idp, pool: idp.admin_add_user_to_group(UserPoolId=pool, Username="eve", GroupName="judges"),
        {"users/eve"},
    ),
    "a member less": (
        lambda idp, pool: idp.admin_remove_user_from_group(UserPoolId=pool, Username="ann", GroupName="judges"),
        {"users/ann"},
    ),
    "a new group": (lambda idp, pool: idp.create_group(UserPoolId=pool, GroupName="new"), {"groups/new"}),
    "a group": (
        lambda idp, pool: idp.update_group(UserPoolId=pool, GroupName="judges", Description="decide"),
        {"groups/judges"},
    ),
    "a group less": (
        lambda idp, pool: idp.delete_group(UserPoolId=pool, GroupName="judges"),
        {"groups/judges", "users/ann", "users/ben"},
    ),
}


@pytest.fixture(scope="module")
def filled(tmp_path_factory: pytest.TempPathFactory) -> tuple[Path, dict[str, Any]]:
    """Create users, groups and keys once, because this takes a second."""
    data = Data(tmp_path_factory.mktemp("people"))
    names = fill(data.client)
    data.store.close()
    return data.folder, names


@pytest.fixture
def people(filled: tuple[Path, dict[str, Any]], tmp_path: Path) -> tuple[Data, dict[str, Any]]:
    folder, names = filled
    return Data(copytree(folder, tmp_path / "data")), names


def rows(data: Data) -> dict[tuple[str, str], str]:
    return {(row.owner, row.name): row.text for kind in ("backend", "part") for row in data.store.rows(kind)}


@pytest.mark.parametrize("name", CHANGES)
def test_a_change_writes_its_own_rows_and_the_next_process_has_it(people, name):
    data, names = people
    change, expected = CHANGES[name]
    before = rows(data)
    change(data.client("cognito-idp"), names["pool"])
    after = rows(data)
    prefix = f"cognito-idp/us-east-1/{names['pool']}/"
    changed = {row for row in before.keys() | after.keys() if before.get(row) != after.get(row)}
    assert {f"{owner}/{name}" for owner, name in changed} == {prefix + row for row in expected}
    left = answers(data.client, names)
    assert answers(data.again().client, names) == left


def test_a_password_that_was_reset_with_a_code_is_kept(people, monkeypatch):
    data, names = people
    idp = data.client("cognito-idp")
    client = idp.create_user_pool_client(
        UserPoolId=names["pool"], ClientName="page", ExplicitAuthFlows=["ALLOW_USER_PASSWORD_AUTH"]
    )["UserPoolClient"]["ClientId"]
    monkeypatch.setattr("secrets.randbelow", lambda _: 42)
    idp.forgot_password(ClientId=client, Username="ann")
    idp.confirm_forgot_password(ClientId=client, Username="ann", ConfirmationCode="000042", Password="Correct-horse-2")
    asked = {"USERNAME": "ann", "PASSWORD": "Correct-horse-2"}
    idp = data.again().client("cognito-idp")
    assert idp.initiate_auth(ClientId=client, AuthFlow="USER_PASSWORD_AUTH", AuthParameters=asked)[
        "AuthenticationResult"
    ]


def test_people_with_their_own_password_are_kept(people):
    data, names = people
    idp = data.client("cognito-idp")
    pool = names["pool"]
    client = idp.create_user_pool_client(
        UserPoolId=pool, ClientName="page", ExplicitAuthFlows=["ALLOW_USER_PASSWORD_AUTH"]
    )["UserPoolClient"]["ClientId"]

    def sign_in(password: str) -> Any:
        asked = {"USERNAME": "ann", "PASSWORD": password}
        return idp.initiate_auth(ClientId=client, AuthFlow="USER_PASSWORD_AUTH", AuthParameters=asked)

    token = sign_in("Correct-horse-1")["AuthenticationResult"]["AccessToken"]
    idp.change_password(PreviousPassword="Correct-horse-1", ProposedPassword="Correct-horse-2", AccessToken=token)
    data.again()
    assert sign_in("Correct-horse-2")["AuthenticationResult"]
    with pytest.raises(ClientError, match="NotAuthorized"):
        sign_in("Correct-horse-1")


def test_a_pool_goes_with_its_people(people):
    data, names = people
    data.client("cognito-idp").delete_user_pool(UserPoolId=names["pool"])
    assert not [owner for owner, _ in rows(data) if names["pool"] in owner]
    (left,) = data.again().client("cognito-idp").list_user_pools(MaxResults=10)["UserPools"]
    assert left["Name"] == "empty"


def test_a_change_of_a_key_writes_its_row(people):
    data, names = people
    kms = data.client("kms")
    other = kms.create_key()["KeyMetadata"]["KeyId"]
    before = rows(data)
    kms.disable_key(KeyId=other)
    assert [row for row, text in rows(data).items() if before[row] != text] == [("kms/us-east-1/keys", other)]
    kms.update_alias(AliasName="alias/data", TargetKeyId=other)
    again = data.again().client("kms")
    assert again.describe_key(KeyId="alias/data")["KeyMetadata"]["KeyId"] == other
    assert not again.describe_key(KeyId=other)["KeyMetadata"]["Enabled"]
    assert again.decrypt(CiphertextBlob=bytes.fromhex(names["encrypted"]))["Plaintext"] == b"secret"


def test_a_change_of_a_log_group_writes_its_row(data):
    logs = data.client("logs")
    for name in ("one", "two"):
        logs.create_log_group(logGroupName=name)
    before = rows(data)
    logs.put_retention_policy(logGroupName="two", retentionInDays=7)
    assert [row for row, text in rows(data).items() if before[row] != text] == [("logs/us-east-1/groups", "two")]
    left = logs.describe_log_groups()["logGroups"]
    assert data.again().client("logs").describe_log_groups()["logGroups"] == left


def calls(do: Callable[[], Any]) -> int:
    """Count the function calls that Python makes."""
    counted = 0

    def count(_frame: Any, event: str, _argument: Any) -> None:
        nonlocal counted
        counted += event == "call"

    sys.setprofile(count)
    try:
        do()
    finally:
        sys.setprofile(None)
    return counted


def test_a_new_person_costs_the_same_however_many_there_are(people):
    data, names = people
    idp = data.client("cognito-idp")

    def add(name: str) -> None:
        idp.admin_create_user(UserPoolId=names["pool"], Username=name, **NEW)

    add("warm")
    few = calls(lambda: add("one"))
    for number in range(100):
        add(f"person {number}")
    assert calls(lambda: add("other")) < few + 100


def change_people(data: Data, pool: str) -> tuple[Any, Any]:
    """Return the acknowledged users and groups, and those that the unacknowledged request would have caused."""
    idp = data.client("cognito-idp")
    acknowledged: Any = {"ann": ["admins", "judges"], "ben": ["judges"], "eve": []}
    changes: list[tuple[Callable[[], Any], Any]] = [
        (
            lambda: idp.admin_create_user(UserPoolId=pool, Username="new", **NEW),
            {"ann": ["admins", "judges"], "ben": ["judges"], "eve": [], "new": []},
        ),
        (
            lambda: idp.delete_group(UserPoolId=pool, GroupName="judges"),
            {"ann": ["admins"], "ben": [], "eve": [], "new": []},
        ),
        (
            lambda: idp.admin_delete_user(UserPoolId=pool, Username="ann"),
            {"ben": [], "eve": [], "new": []},
        ),
        (lambda: idp.delete_user_pool(UserPoolId=pool), None),
    ]
    for change, made in changes:
        try:
            change()
        except ResponseParserError, ClientError:
            return acknowledged, made
        acknowledged = made
    return acknowledged, acknowledged


def members(data: Data, pool: str) -> Any:
    idp = data.client("cognito-idp")
    if pool not in [found["Id"] for found in idp.list_user_pools(MaxResults=10)["UserPools"]]:
        return None
    return {
        user["Username"]: sorted(
            group["GroupName"]
            for group in idp.admin_list_groups_for_user(UserPoolId=pool, Username=user["Username"])["Groups"]
        )
        for user in idp.list_users(UserPoolId=pool)["Users"]
    }


def test_whenever_the_process_ends_people_and_their_groups_fit_together(filled, tmp_path: Path):
    folder, names = filled
    pool = names["pool"]
    files = RecordingFiles()
    data = Data(copytree(folder, tmp_path / "whole"), files)
    del files.steps[:]
    assert change_people(data, pool) == (None, None)
    steps = len(files.steps)
    assert steps >= 4
    for ends_at in range(steps):
        files = RecordingFiles()
        data = Data(copytree(folder, tmp_path / str(ends_at)), files)
        del files.steps[:]
        files.ends_at = ends_at
        expected = change_people(data, pool)
        assert json.dumps(members(data.again(), pool)) in map(json.dumps, expected), ends_at
