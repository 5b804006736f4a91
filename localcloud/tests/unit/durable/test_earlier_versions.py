"""Data directories of earlier versions can be read completely.

`formats/write.py` wrote the first, and later versions upgraded it to the others.
"""

import json
import sqlite3
import tarfile
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from localcloud.cloud import EmbeddedCloud
from localcloud.cognito.keys import public_keys
from localcloud.cognito.pools import find_client
from localcloud.durable import StoreFailed
from localcloud.durable.stopped import find_saved_item, read_saved_stacks
from localcloud.errors import StoreUnreadable
from localcloud.loopback import Loopback
from localcloud.moto_keeping import WRITTEN_BY
from localcloud.tests.helpers.durable import Data, RecordingFiles, forget
from localcloud.tests.helpers.people import answers

STORED = Path(__file__).with_name("formats")


def stored(name: str, folder: Path) -> Path:
    with tarfile.open(STORED / f"{name}.tar.xz") as archive:
        archive.extractall(folder, filter="data")
    return folder


@pytest.fixture(autouse=True)
def nothing_left() -> Iterator[None]:
    """Reset moto's back ends, which are global to the process."""
    yield
    forget()


def check(folder: Path) -> frozenset[str]:
    """Check that everything from `write.py` exists, and return the kinds of the rows in the store."""
    forget()
    known: dict[str, Any] = json.loads((folder / "known.json").read_text())
    cloud = EmbeddedCloud(folder, "http://127.0.0.1:4566", "http://127.0.0.1:4567")
    try:
        restored = cloud.restore_stacks(cloud.restore_data())
        assert str(restored) == "1 stack, 1 object, 1 item, 1 user, 1 job, 1 execution"
        assert restored.failures == ()
        check_data(Loopback(cloud.application).client, known)
        check_services(Loopback(cloud.application).client, known)
    finally:
        cloud.close()
    with sqlite3.connect(folder / "store.sqlite") as store:
        return frozenset(kind for (kind,) in store.execute("select distinct kind from rows"))


def check_data(client: Any, known: dict[str, Any]) -> None:
    s3 = client("s3")
    kms = client("kms")
    bodies = [s3.get_object(Bucket="data", Key="k", VersionId=version)["Body"].read() for version in known["versions"]]
    assert bodies == [b"old", b"new"]
    assert client("dynamodb").scan(TableName="t")["Items"] == [{"pk": {"S": "p"}, "n": {"N": "1"}}]
    assert kms.decrypt(CiphertextBlob=bytes.fromhex(known["encrypted"]))["Plaintext"] == b"secret"
    signed = {"Message": b"model", "Signature": bytes.fromhex(known["signature"]), "SigningAlgorithm": "ECDSA_SHA_256"}
    assert kms.verify(KeyId=known["signing key"], **signed)["SignatureValid"]
    assert client("sagemaker").describe_training_job(TrainingJobName="job")["TrainingJobStatus"] == "Completed"


def check_services(client: Any, known: dict[str, Any]) -> None:
    ids = known["resources"]
    idp = client("cognito-idp")
    pool = known["resources"]["Pool"]
    listed = client("cloudformation").list_stack_resources(StackName="S")["StackResourceSummaries"]
    assert {resource["LogicalResourceId"]: resource["PhysicalResourceId"] for resource in listed} == ids
    assert idp.admin_get_user(UserPoolId=pool, Username="ann")["UserStatus"] == "CONFIRMED"
    (member,) = idp.list_users_in_group(UserPoolId=pool, GroupName="admins")["Users"]
    assert member["Username"] == "ann"
    scanner, secret = known["scanner"]
    found = find_client(scanner)
    assert found is not None
    assert found.authenticates(secret)
    assert public_keys(f"https://cognito-idp.us-east-1.amazonaws.com/{pool}") is not None
    authorizer = client("apigatewayv2").get_authorizer(ApiId=ids["Api"], AuthorizerId=ids["Authorizer"])
    assert authorizer["JwtConfiguration"]["Audience"] == known["audience"]
    assert client("ssm").get_parameter(Name=ids["Told"])["Parameter"]["Value"] == pool
    assert client("lambda").get_function(FunctionName=ids["Function"])["Configuration"]["Handler"] == "index.handler"
    assert client("events").describe_rule(Name=ids["Daily"])["ScheduleExpression"] == "rate(1 day)"
    assert client("stepfunctions").describe_execution(executionArn=known["execution"])["status"] == "SUCCEEDED"


def test_what_release_0_1_left_opens_whole_and_is_written_anew(tmp_path: Path) -> None:
    kinds = check(stored("release-0.1", tmp_path))
    assert kinds.isdisjoint({"key", "pool", "user"})
    assert check(tmp_path) == kinds
    assert read_saved_stacks(tmp_path).keys() == {"S"}


@pytest.mark.parametrize("name", ["release-0.1", "moto-5.2.5"])
def test_a_stopped_cloud_is_read_and_not_converted(name: str, tmp_path: Path) -> None:
    folder = stored(name, tmp_path)
    before = (folder / "store.sqlite").read_bytes()
    assert "AWS::Cognito::UserPool" in read_saved_stacks(folder)["S"].template
    assert find_saved_item(folder, "t", "p") == {"pk": {"S": "p"}, "n": {"N": "1"}}
    assert find_saved_item(folder, "t", "other") is None
    assert (folder / "store.sqlite").read_bytes() == before


def test_an_earlier_store_that_is_put_back_alone_is_refused(tmp_path: Path) -> None:
    folder = stored("release-0.1", tmp_path)
    before = {file: file.read_bytes() for file in folder.glob("store.sqlite*")}
    check(folder)
    for file in folder.glob("store.sqlite*"):
        file.unlink()
    for file, content in before.items():
        file.write_bytes(content)
    with pytest.raises(StoreUnreadable, match="is older than"):
        check(folder)


def test_a_missing_journal_is_named(tmp_path: Path) -> None:
    for file in stored("moto-5.2.5", tmp_path).glob("executions.sqlite*"):
        file.unlink()
    with closing(EmbeddedCloud(tmp_path, "http://127.0.0.1:4566", "http://127.0.0.1:4567")) as cloud:
        restored = cloud.restore_stacks(cloud.restore_data())
    assert restored.failures == ("the executions, because executions.sqlite was missing",)


def test_what_an_earlier_moto_wrote_opens_whole(tmp_path: Path) -> None:
    """If this fails after an update of moto, its records of keys or user pools have changed.

    Add a conversion of the old ones to the keeper.
    """
    check(stored("moto-5.2.5", tmp_path))


def test_under_another_version_of_moto_stacks_are_rolled_out_again_and_all_is_there(tmp_path: Path) -> None:
    with sqlite3.connect(stored("moto-5.2.5", tmp_path) / "store.sqlite") as store:
        store.execute("update rows set text = 'moto 1.0' where kind = ?", (WRITTEN_BY,))
    check(tmp_path)


def test_people_and_keys_that_store_version_2_left_in_one_row_have_rows_of_their_own(tmp_path: Path) -> None:
    """If the process ends before the new rows are written, the old ones still exist."""
    names, known = json.loads((stored("store-version-2", tmp_path) / "known.json").read_text())
    # moto now states a key's date in milliseconds, as AWS does.
    known = json.loads(json.dumps(known).replace("00:03:39.948275", "00:03:39.948000"))
    files = RecordingFiles(ends_at=1)
    with pytest.raises(StoreFailed):
        Data(tmp_path, files)
    for _ in range(2):
        data = Data(tmp_path)
        assert answers(data.client, names) == known
        assert data.client("kms").decrypt(CiphertextBlob=bytes.fromhex(names["encrypted"]))["Plaintext"] == b"secret"
        people = [row.name for row in data.store.rows("part") if row.owner.endswith("/users")]
        assert people == ["ann", "ben", "eve"]
