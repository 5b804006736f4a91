"""The mask keeper in an additional account of the embedded cloud, and the commands that reach such accounts."""

import json

import pytest
from botocore.exceptions import ClientError

from edgetrain.cloud.accounts import connect_account
from edgetrain.cloud.connection import Connection
from tests.helpers.cloud.shell import Shell, family, left_over

FIRST = "123456789012"
KEEPER = "222233334444"
THIRD = "555566667777"
STACK = "EdgetrainMaskKeeper"


def keeper_arn(keeper: Connection) -> str:
    (stack,) = keeper.client("cloudformation").describe_stacks(StackName=STACK)["Stacks"]
    (output,) = stack["Outputs"]
    return str(output["OutputValue"])


def ask_for_key(caller: Connection, arn: str) -> dict[str, object]:
    reply = caller.client("lambda").invoke(FunctionName=arn, Payload=b'{"question": "key"}')
    assert "FunctionError" not in reply
    return dict(json.load(reply["Payload"]))


def answered_rounds(keeper: Connection) -> int:
    tables = keeper.client("dynamodb")
    (table,) = tables.list_tables()["TableNames"]
    return int(tables.scan(TableName=table)["Count"])


def test_a_masked_run_with_the_keeper_in_its_own_account(own_shell: Shell) -> None:
    shell = own_shell
    up = ("up", "--detach", "--port", "0", "--no-web")
    started = shell.json(*up, "--keeper-account", KEEPER, "--account", THIRD)
    assert STACK not in started["stacks"]
    assert [(one["account"], one["running"]) for one in started["accounts"]] == [(KEEPER, True), (THIRD, True)]
    first, keeper, third = (connect_account(shell.data_dir, account) for account in (FIRST, KEEPER, THIRD))
    assert [connection.account for connection in (first, keeper, third)] == [FIRST, KEEPER, THIRD]
    assert shell.json("env", "--account", KEEPER)["AWS_ENDPOINT_URL"] == keeper.endpoint
    assert len({connection.access_key for connection in (first, keeper, third)}) == 3, (
        "the CDK remembers one account for each"
    )
    stacks = keeper.client("cloudformation").describe_stacks()["Stacks"]
    assert {stack["StackName"] for stack in stacks} == {"CDKToolkit", STACK}
    arn = keeper_arn(keeper)
    key = ask_for_key(first, arn)
    with pytest.raises(ClientError, match=f"{THIRD}:user/.* because no resource-based policy allows"):
        ask_for_key(third, arn)

    processes = [process for one in started["accounts"] for process in family(one["pid"])]
    shell.run("down")
    assert left_over(processes) == []
    assert "not running" in shell.run("status").stdout
    assert "is not running: start it with" in shell.run("env", "--account", KEEPER, code=2).stderr

    assert STACK not in shell.json(*up)["stacks"]
    assert [one["running"] for one in shell.json("status")["accounts"]] == [True, True]
    first, keeper = (connect_account(shell.data_dir, account) for account in (FIRST, KEEPER))
    assert ask_for_key(first, arn) == key
    before = answered_rounds(keeper)
    shell.run("data", "import", "--task", "digits", "--clients", "4", "--model", "mlp")
    run = ("--task", "digits", "--rounds", "1", "--clients-per-round", "4", "--run-id", "masked")
    shell.run("federate", *run, "--secure-aggregation")
    assert answered_rounds(keeper) > before
    shell.run("verify", "masked")
