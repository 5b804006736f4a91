"""DynamoStateTable: conditions and strongly consistent reads."""

from typing import Any

import pytest
from botocore.exceptions import ClientError
from botocore.stub import Stubber

from edgetrain.contracts import Contract, Receipt, Refusal, RunRow
from edgetrain.errors import RunNotFound, TransientError, UpdateLate
from edgetrain.server.state.state_table import DynamoStateTable
from edgetrain.storage.rows import BATCH_TRIES, CHANGES

ROW = RunRow(run_id="r", task="t", status="RUNNING", execution_arn="arn", created_at="2026-01-01", rounds=3)
RECEIPT = Receipt(
    run_id="r", round=1, client="c", key="k", version_id="v", sha256="0" * 64, size=1, num_examples=5, loss=0.125
)
REFUSAL = Refusal(run_id="r", round=1, client="c", error="UpdateLate", message="m")
ROUND = "RUN#r#ROUND#00001"
CLIENT = "RUN#r#CLIENT#c"
RECEIPT_ROW = "ROUND#00001#RECEIPT"
REFUSAL_ROW = "ROUND#00001#REFUSAL"
ABSENT = {"TableName": "table", "ConditionExpression": "attribute_not_exists(PK)"}


def key(partition: str, sort: str) -> dict[str, Any]:
    return {"PK": {"S": partition}, "SK": {"S": sort}}


def item(partition: str, sort: str, row: Contract) -> dict[str, Any]:
    return {**key(partition, sort), "body": {"S": row.model_dump_json()}}


def expect_get(dynamodb: Stubber, partition: str, sort: str, row: Contract | None) -> None:
    answer = {} if row is None else {"Item": item(partition, sort, row)}
    request = {"TableName": "table", "Key": key(partition, sort), "ConsistentRead": True}
    dynamodb.add_response("get_item", answer, request)


# --- runs --------------------------------------------------------------------------------------------------------


def test_a_run_is_created_once(state_table: DynamoStateTable, dynamodb: Stubber) -> None:
    dynamodb.add_response("put_item", {}, {"Item": item("RUNS", "r", ROW), **ABSENT})
    assert state_table.create_run(ROW) == ROW
    stands = ROW.model_copy(update={"created_at": "2025"})
    dynamodb.add_client_error("put_item", "ConditionalCheckFailedException")
    expect_get(dynamodb, "RUNS", "r", stands)
    assert state_table.create_run(ROW) == stands


def test_no_such_run(state_table: DynamoStateTable, dynamodb: Stubber) -> None:
    expect_get(dynamodb, "RUNS", "r", None)
    with pytest.raises(RunNotFound, match="'r'"):
        state_table.run("r")


def done(row: RunRow) -> RunRow:
    return row.model_copy(update={"rounds_done": max(row.rounds_done, 1)})


def swap(old: RunRow, new: RunRow) -> dict[str, Any]:
    return {
        "TableName": "table",
        "Item": item("RUNS", "r", new),
        "ConditionExpression": "#body = :standing",
        "ExpressionAttributeNames": {"#body": "body"},
        "ExpressionAttributeValues": {":standing": {"S": old.model_dump_json()}},
    }


def test_a_change_applies_to_the_stored_row(state_table: DynamoStateTable, dynamodb: Stubber) -> None:
    """Another change was made in between. The row is read again, and both changes are kept."""
    expect_get(dynamodb, "RUNS", "r", ROW)
    dynamodb.add_client_error("put_item", "ConditionalCheckFailedException", expected_params=swap(ROW, done(ROW)))
    other = ROW.model_copy(update={"status": "SUCCEEDED", "model_version": 4})
    expect_get(dynamodb, "RUNS", "r", other)
    dynamodb.add_response("put_item", {}, swap(other, done(other)))
    row = state_table.change_run("r", done)
    assert (row.status, row.model_version, row.rounds_done) == ("SUCCEEDED", 4, 1)


def test_no_change_is_not_written(state_table: DynamoStateTable, dynamodb: Stubber) -> None:
    expect_get(dynamodb, "RUNS", "r", done(ROW))
    assert state_table.change_run("r", done) == done(ROW)


def test_a_row_that_is_always_changed_by_others(state_table: DynamoStateTable, dynamodb: Stubber) -> None:
    for _ in range(CHANGES):
        expect_get(dynamodb, "RUNS", "r", ROW)
        dynamodb.add_client_error("put_item", "ConditionalCheckFailedException")
    with pytest.raises(TransientError, match="changed by other processes"):
        state_table.change_run("r", done)


def test_a_change_of_no_run(state_table: DynamoStateTable, dynamodb: Stubber) -> None:
    expect_get(dynamodb, "RUNS", "r", None)
    with pytest.raises(RunNotFound):
        state_table.change_run("r", done)


def test_runs_are_listed_newest_first_over_pages(state_table: DynamoStateTable, dynamodb: Stubber) -> None:
    older = ROW.model_copy(update={"run_id": "a", "created_at": "2025"})
    query = {
        "TableName": "table",
        "KeyConditionExpression": "PK = :pk",
        "ExpressionAttributeValues": {":pk": {"S": "RUNS"}},
        "ConsistentRead": True,
    }
    last = key("RUNS", "a")
    dynamodb.add_response("query", {"Items": [item("RUNS", "a", older)], "LastEvaluatedKey": last}, query)
    dynamodb.add_response("query", {"Items": [item("RUNS", "r", ROW)]}, {**query, "ExclusiveStartKey": last})
    assert [row.run_id for row in state_table.runs()] == ["r", "a"]


# --- rounds ------------------------------------------------------------------------------------------------------

PUT = {"Item": item(CLIENT, RECEIPT_ROW, RECEIPT), **ABSENT}
BLOCK = key(CLIENT, RECEIPT_ROW)


def test_a_receipt_is_one_write_of_the_clients_own_item(state_table: DynamoStateTable, dynamodb: Stubber) -> None:
    dynamodb.add_response("put_item", {}, PUT)
    assert state_table.put_receipt(RECEIPT) == RECEIPT


def test_a_sealed_round_is_late(state_table: DynamoStateTable, dynamodb: Stubber) -> None:
    dynamodb.add_client_error("put_item", "ConditionalCheckFailedException", expected_params=PUT)
    dynamodb.add_response("get_item", {"Item": BLOCK})
    with pytest.raises(UpdateLate, match="round 1") as caught:
        state_table.put_receipt(RECEIPT)
    assert caught.value.client == "c"


def test_the_stored_receipt_is_the_answer(state_table: DynamoStateTable, dynamodb: Stubber) -> None:
    """This is also true after the seal: the client was not late, only its second attempt was."""
    standing = RECEIPT.model_copy(update={"version_id": "v0"})
    dynamodb.add_client_error("put_item", "ConditionalCheckFailedException", expected_params=PUT)
    expect_get(dynamodb, CLIENT, RECEIPT_ROW, standing)
    assert state_table.put_receipt(RECEIPT) == standing


def test_a_throttled_receipt_is_worth_another_try(state_table: DynamoStateTable, dynamodb: Stubber) -> None:
    dynamodb.add_client_error("put_item", "ThrottlingException")
    with pytest.raises(TransientError):
        state_table.put_receipt(RECEIPT)


def batch(keys: list[dict[str, Any]]) -> dict[str, Any]:
    return {"table": {"Keys": keys, "ConsistentRead": True}}


def test_receipts_and_refusals_are_read_client_by_client(state_table: DynamoStateTable, dynamodb: Stubber) -> None:
    """The result is in the order of the clients, independently of the order of the responses.

    Clients without a row are omitted.
    """
    for sort, row, read in ((RECEIPT_ROW, RECEIPT, state_table.receipts), (REFUSAL_ROW, REFUSAL, state_table.refusals)):
        other = row.model_copy(update={"client": "a"})
        partitions = [f"RUN#r#CLIENT#{client}" for client in ("a", "b", "c")]
        dynamodb.add_response(
            "batch_get_item",
            {"Responses": {"table": [item(partitions[2], sort, row), item(partitions[0], sort, other)]}},
            {"RequestItems": batch([key(partition, sort) for partition in partitions])},
        )
        assert read("r", 1, ["c", "a", "b", "a"]) == [other, row]


def test_a_round_without_clients_asks_nothing(state_table: DynamoStateTable, dynamodb: Stubber) -> None:
    assert state_table.receipts("r", 1, []) == []


def test_what_dynamodb_leaves_over_is_asked_for_again(dynamodb: Stubber) -> None:
    waited: list[float] = []
    state_table = DynamoStateTable(dynamodb.client, "table", sleep=waited.append)
    first, second = (key(f"RUN#r#CLIENT#{client}", RECEIPT_ROW) for client in ("b", "c"))
    dynamodb.add_response(
        "batch_get_item",
        {"Responses": {}, "UnprocessedKeys": batch([second, first])},
        {"RequestItems": batch([first, second])},
    )
    dynamodb.add_response(
        "batch_get_item",
        {"Responses": {"table": [item(CLIENT, RECEIPT_ROW, RECEIPT)]}, "UnprocessedKeys": batch([first])},
        {"RequestItems": batch([second, first])},
    )
    dynamodb.add_response("batch_get_item", {"Responses": {}}, {"RequestItems": batch([first])})
    assert state_table.receipts("r", 1, ["b", "c"]) == [RECEIPT]
    assert waited == sorted(waited)
    assert len(waited) == 2


def test_what_dynamodb_leaves_over_for_ever_is_worth_another_try(dynamodb: Stubber) -> None:
    state_table = DynamoStateTable(dynamodb.client, "table", sleep=lambda _: None)
    left = batch([key(CLIENT, RECEIPT_ROW)])
    for _ in range(BATCH_TRIES):
        dynamodb.add_response("batch_get_item", {"Responses": {}, "UnprocessedKeys": left}, {"RequestItems": left})
    with pytest.raises(TransientError, match="left 1 state table rows over"):
        state_table.receipts("r", 1, ["c"])


def test_as_many_rows_are_asked_for_at_once_as_dynamodb_takes(
    monkeypatch: pytest.MonkeyPatch, dynamodb: Stubber
) -> None:
    sizes: list[int] = []

    def batch_get_item(RequestItems: dict[str, Any]) -> dict[str, Any]:  # noqa: N803 (boto3's name)
        sizes.append(len(RequestItems["table"]["Keys"]))
        return {"Responses": {"table": []}}

    monkeypatch.setattr(dynamodb.client, "batch_get_item", batch_get_item)
    assert DynamoStateTable(dynamodb.client, "table").receipts("r", 1, [f"c{n}" for n in range(250)]) == []
    assert sorted(sizes) == [50, 100, 100]


def test_the_last_refusal_stands(state_table: DynamoStateTable, dynamodb: Stubber) -> None:
    request = {"TableName": "table", "Item": item(CLIENT, REFUSAL_ROW, REFUSAL)}
    dynamodb.add_response("put_item", {}, request)
    state_table.put_refusal(REFUSAL)


def test_sealing(state_table: DynamoStateTable, dynamodb: Stubber) -> None:
    dynamodb.add_response("put_item", {}, {"Item": BLOCK, **ABSENT})
    dynamodb.add_response("put_item", {}, {"TableName": "table", "Item": key(ROUND, "SEAL")})
    state_table.seal("r", 1, ["c"])
    dynamodb.add_client_error("put_item", "ThrottlingException")
    with pytest.raises(TransientError, match="RUN#r#ROUND#00001/SEAL"):
        state_table.seal("r", 1, [])


# --- versions ----------------------------------------------------------------------------------------------------


def expect_versions(dynamodb: Stubber, *owners: str) -> None:
    items = [
        {**key("MODEL#t", f"VERSION#{number:06d}"), "run_id": {"S": owner}} for number, owner in enumerate(owners, 1)
    ]
    dynamodb.add_response("query", {"Items": items})


def claim(number: int) -> dict[str, Any]:
    return {"Item": {**key("MODEL#t", f"VERSION#{number:06d}"), "run_id": {"S": "r"}}, **ABSENT}


def test_the_next_free_version_is_claimed(state_table: DynamoStateTable, dynamodb: Stubber) -> None:
    expect_versions(dynamodb, "a", "b")
    dynamodb.add_response("put_item", {}, claim(3))
    assert state_table.claim_version("t", "r") == 3


def test_a_run_keeps_its_version(state_table: DynamoStateTable, dynamodb: Stubber) -> None:
    expect_versions(dynamodb, "a", "r", "b")
    assert state_table.claim_version("t", "r") == 2


def test_who_loses_a_number_takes_the_next(state_table: DynamoStateTable, dynamodb: Stubber) -> None:
    expect_versions(dynamodb)
    dynamodb.add_client_error("put_item", "ConditionalCheckFailedException", expected_params=claim(1))
    expect_versions(dynamodb, "winner")
    dynamodb.add_response("put_item", {}, claim(2))
    assert state_table.claim_version("t", "r") == 2


def test_other_errors_pass(state_table: DynamoStateTable, dynamodb: Stubber) -> None:
    for method, call in (
        ("put_item", lambda: state_table.create_run(ROW)),
        ("put_item", lambda: state_table.put_receipt(RECEIPT)),
    ):
        dynamodb.add_client_error(method, "AccessDeniedException")
        with pytest.raises(ClientError, match="AccessDenied"):
            call()
    expect_versions(dynamodb)
    dynamodb.add_client_error("put_item", "AccessDeniedException")
    with pytest.raises(ClientError, match="AccessDenied"):
        state_table.claim_version("t", "r")
