"""The order of writes to disk, and a crash before each of them."""

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from botocore.exceptions import ClientError
from botocore.parsers import ResponseParserError

from localcloud.tests.helpers.durable import Data, RecordingFiles


def test_a_body_is_synced_and_named_and_its_folder_synced_before_the_row_is_committed(tmp_path: Path):
    files = RecordingFiles()
    data = Data(tmp_path, files)
    data.s3.create_bucket(Bucket="bucket")
    del files.steps[:]
    data.s3.put_object(Bucket="bucket", Key="k", Body=b"body")
    names = [name for name, _ in files.steps]
    # The parent folder is synced first, because the folder is new.
    assert names == ["write", "sync", "sync_folder", "replace", "sync_folder", "commit"]
    written, sha256 = dict(files.steps)["replace"].split()
    assert files.steps[1] == ("sync", written)
    assert files.steps[2] == ("sync_folder", "objects")
    assert files.steps[4] == ("sync_folder", sha256[:2])


def test_a_body_goes_after_the_row_that_named_it(tmp_path: Path):
    files = RecordingFiles()
    data = Data(tmp_path, files)
    data.s3.create_bucket(Bucket="bucket")
    data.s3.put_object(Bucket="bucket", Key="k", Body=b"old")
    del files.steps[:]
    data.s3.put_object(Bucket="bucket", Key="k", Body=b"new")
    data.s3.delete_object(Bucket="bucket", Key="k")
    names = [name for name, _ in files.steps if name in {"commit", "unlink"}]
    assert names == ["commit", "unlink", "commit", "unlink"]


def test_an_item_is_committed_before_it_is_acknowledged(tmp_path: Path):
    files = RecordingFiles()
    data = Data(tmp_path, files)
    data.make_table()
    files.ends_at = len(files.steps)
    with pytest.raises(ClientError) as refused:
        data.dynamodb.put_item(TableName="t", Item={"pk": {"S": "p"}, "n": {"N": "1"}})
    assert refused.value.response["ResponseMetadata"]["HTTPStatusCode"] == 500
    assert data.again().items() == []


Change = tuple[Callable[[Data], Any], dict[str, bytes | None], int]

#: A client's requests in order: the request, its effect on keys, and its effect on the number of items.


def put(key: str, body: bytes) -> Change:
    return lambda data: data.s3.put_object(Bucket="bucket", Key=key, Body=body), {key: body}, 0


def item(number: int) -> Change:
    return lambda data: data.dynamodb.put_item(TableName="t", Item={"pk": {"S": "p"}, "n": {"N": str(number)}}), {}, 1


def delete(key: str) -> Change:
    return lambda data: data.s3.delete_object(Bucket="bucket", Key=key), {key: None}, 0


def copy(key: str, source: str, body: bytes) -> Change:
    return lambda data: data.s3.copy_object(Bucket="bucket", Key=key, CopySource=f"bucket/{source}"), {key: body}, 0


CHANGES: list[Change] = [
    put("a", b"a1"),
    put("b", b"same"),
    item(1),
    put("c", b"same"),
    put("a", b"a2"),
    delete("b"),
    item(2),
    copy("d", "a", b"a2"),
    delete("c"),
    put("c", b"same"),
]


def play(data: Data) -> tuple[dict[str, bytes | None], int, dict[str, bytes | None], int]:
    """Return the acknowledged objects and number of items,
    and those that the unacknowledged request would have caused.
    """
    acknowledged: dict[str, bytes | None] = {}
    items = 0
    for change, made, more in CHANGES:
        try:
            change(data)
        except ClientError:
            return acknowledged, items, {**acknowledged, **made}, items + more
        acknowledged |= made
        items += more
    return acknowledged, items, acknowledged, items


def content(data: Data) -> dict[str, bytes]:
    listed = data.s3.list_objects_v2(Bucket="bucket").get("Contents", [])
    return {entry["Key"]: data.s3.get_object(Bucket="bucket", Key=entry["Key"])["Body"].read() for entry in listed}


def there(objects: dict[str, bytes | None]) -> dict[str, bytes]:
    return {key: body for key, body in objects.items() if body is not None}


def prepared(folder: Path, files: RecordingFiles) -> Data:
    data = Data(folder, files)
    data.s3.create_bucket(Bucket="bucket")
    data.make_table()
    del files.steps[:]
    return data


def test_whenever_the_process_ends_what_was_acknowledged_is_there_and_the_rest_is_absent_or_whole(tmp_path: Path):
    files = RecordingFiles()
    whole = play(prepared(tmp_path / "whole", files))
    assert there(whole[0]) == {"a": b"a2", "d": b"a2", "c": b"same"}
    steps = len(files.steps)
    assert steps > 30
    unfinished = 0
    for ends_at in range(steps):
        files = RecordingFiles()
        data = prepared(tmp_path / str(ends_at), files)
        files.ends_at = ends_at
        acknowledged, items, otherwise, more = play(data)
        unfinished += acknowledged != otherwise or items != more
        again = data.again()
        assert content(again) in (there(acknowledged), there(otherwise)), ends_at
        assert len(again.items()) in (items, more), ends_at
        # There are no unused bodies or temporary files.
        assert again.bodies() == len(set(content(again).values())), ends_at
    assert unfinished > 25


def parameters(data: Data) -> set[str]:
    return {parameter["Value"] for parameter in data.client("ssm").get_parameters_by_path(Path="/")["Parameters"]}


def stacks(data: Data) -> list[str]:
    listed = data.client("cloudformation").describe_stacks()["Stacks"]
    return [stack["StackName"] for stack in listed]


def change_services(data: Data) -> tuple[list[str], set[str], list[str], set[str]]:
    """Return the acknowledged stacks and parameters, and those that the unacknowledged request would have caused."""
    formation = data.client("cloudformation")
    ssm = data.client("ssm")
    fields = {"Type": "AWS::SSM::Parameter", "Properties": {"Name": "/s", "Type": "String", "Value": "stack"}}
    changes: list[tuple[Callable[[], Any], list[str], set[str]]] = [
        (lambda: ssm.put_parameter(Name="/a", Type="String", Value="hand"), [], {"hand"}),
        (
            lambda: formation.create_stack(StackName="S", TemplateBody=json.dumps({"Resources": {"Told": fields}})),
            ["S"],
            {"hand", "stack"},
        ),
        (lambda: ssm.put_parameter(Name="/a", Type="String", Value="more", Overwrite=True), ["S"], {"more", "stack"}),
        (lambda: formation.delete_stack(StackName="S"), [], {"more"}),
    ]
    acknowledged: tuple[list[str], set[str]] = ([], set())
    for change, names, values in changes:
        try:
            change()
        except ResponseParserError, ClientError:
            return *acknowledged, names, values
        acknowledged = (names, values)
    return *acknowledged, *acknowledged


def test_whenever_the_process_ends_a_stack_and_its_resources_are_there_together_or_not_at_all(tmp_path: Path):
    files = RecordingFiles()
    data = Data(tmp_path / "whole", files)
    del files.steps[:]
    assert change_services(data)[:2] == ([], {"more"})
    steps = len(files.steps)
    assert steps >= 4
    for ends_at in range(steps):
        files = RecordingFiles()
        data = Data(tmp_path / str(ends_at), files)
        del files.steps[:]
        files.ends_at = ends_at
        names, values, more_names, more_values = change_services(data)
        again = data.again()
        assert (stacks(again), parameters(again)) in ((names, values), (more_names, more_values)), ends_at
