"""EventBridge events about executions."""

import time
from dataclasses import replace

from localcloud.limits import KIB
from localcloud.stepfunctions.replies import status_change
from localcloud.stepfunctions.tables import ExecutionRow
from localcloud.tests.helpers.fakes.stepfunctions import PATIENCE_SECONDS, Bench, one_state

WAITS = one_state(Type="Wait", Seconds=1000)


def changes(bench: Bench, count: int) -> list[tuple[str, str]]:
    """Return the first changes: the execution's name and its status."""
    give_up = time.monotonic() + PATIENCE_SECONDS
    while len(bench.changes) < count and time.monotonic() < give_up:
        time.sleep(0.001)
    return [(row.name, row.status) for row in bench.changes]


def test_starts_and_ends(bench: Bench) -> None:
    bench.start(one_state(Type="Pass"), name="a")
    assert changes(bench, 2) == [("a", "RUNNING"), ("a", "SUCCEEDED")]
    bench.start(one_state(Type="Fail", Error="E"), name="b")
    assert changes(bench, 4)[2:] == [("b", "RUNNING"), ("b", "FAILED")]
    arn = bench.start(WAITS, name="c")
    bench.engine.stop(arn)
    assert changes(bench, 6)[4:] == [("c", "RUNNING"), ("c", "ABORTED")]
    bench.engine.redrive(arn)
    assert changes(bench, 7)[6:] == [("c", "RUNNING")]


def test_the_end_of_the_engine_is_no_change(bench: Bench) -> None:
    arn = bench.start(WAITS, name="a")
    again = bench.reopened()
    assert changes(bench, 1) == [("a", "RUNNING")]
    again.engine.stop(arn)
    assert changes(again, 1) == [("a", "ABORTED")]
    again.engine.close()


def test_the_detail_of_an_event() -> None:
    row = ExecutionRow(
        key=1,
        arn="execution",
        machine_arn="machine",
        name="a",
        role_arn="role",
        definition_id="",
        input='{"a":1}',
        status="FAILED",
        started=1.5,
        stopped=2.5,
        error="E",
    )
    result = status_change(row)
    assert (result["startDate"], result["stopDate"], result["status"], result["error"]) == (1500, 2500, "FAILED", "E")
    assert (result["input"], result["inputDetails"]) == ('{"a":1}', {"included": True})
    assert (result["output"], result["outputDetails"]) == (None, None)
    both = status_change(replace(row, input="x" * 100 * KIB, output="y" * 200 * KIB))
    assert (both["input"], both["inputDetails"], len(both["output"])) == (None, {"included": False}, 200 * KIB)
    long = status_change(replace(row, output="y" * 250 * KIB))
    assert (long["output"], long["outputDetails"]) == (None, {"included": False})
