"""Definitions of distributed maps, and their runs."""

from typing import Any

from localcloud.tests.helpers.fakes.stepfunctions import Bench


def distributed(state: dict[str, Any] | None = None, **fields: Any) -> dict[str, Any]:
    inner = state or {"Type": "Pass"}
    ends = {} if inner["Type"] == "Fail" else {"End": True}
    processor = {
        "ProcessorConfig": {"Mode": "DISTRIBUTED", "ExecutionType": "STANDARD"},
        "StartAt": "In",
        "States": {"In": {**inner, **ends}},
    }
    return {"Type": "Map", "Label": "Clients", "ItemProcessor": processor, **fields}


def reader(**config: Any) -> dict[str, Any]:
    return {
        "Resource": "arn:aws:states:::s3:getObject",
        "ReaderConfig": {"InputType": "JSON", **config},
        "Parameters": {"Bucket": "runs", "Key.$": "$.key"},
    }


def children(bench: Bench, arn: str) -> list[dict[str, Any]]:
    """Return the executions of an execution's only map run, in the order of their items."""
    (run,) = bench.api.call("ListMapRuns", {"executionArn": arn})[1]["mapRuns"]
    listed = bench.api.call("ListExecutions", {"mapRunArn": run["mapRunArn"], "maxResults": 1000})[1]["executions"]
    return [
        bench.api.call("DescribeExecution", {"executionArn": execution["executionArn"]})[1]
        for execution in reversed(listed)
    ]


def map_run(bench: Bench, arn: str) -> dict[str, Any]:
    (run,) = bench.api.call("ListMapRuns", {"executionArn": arn})[1]["mapRuns"]
    return bench.api.call("DescribeMapRun", {"mapRunArn": run["mapRunArn"]})[1]
