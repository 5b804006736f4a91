"""Estimate the maximum cost of the tests from list prices, before anything is deployed."""

from edgetrain import limits
from edgetrain.server.reports import prices
from edgetrain.server.reports.costs import STATES_OF_A_ROUND, CostLine
from tests.helpers.cloud.target import Allowance

#: Duration of an invocation in seconds, including a cold start. These models need far less.
SECONDS = 5
#: Invocations and state transitions of a round, without those of its clients, and of an execution,
#: without those of its rounds.
ROUND_INVOCATIONS = 6
ROUND_TRANSITIONS = STATES_OF_A_ROUND + 1
EXECUTION_INVOCATIONS = 4
EXECUTION_TRANSITIONS = 12
#: Requests to S3: for a client's training, a round, an execution, and for data, programs and deployment.
PUTS = (2, 20, 5, 500)
GETS = (20, 60, 20, 2_000)
#: DynamoDB units for a client's training, a round and an execution.
WRITES = (8, 4, 8)
READS = (12, 8, 16)
#: Two serverless endpoints of 3 GB for ten minutes, the signing key for a day, and a few tokens of a machine user.
API = prices.Price(0.15, 1, "session", "an allowance, not a list price")


def estimate(allowed: Allowance) -> tuple[CostLine, ...]:
    """Return the cost items with their calculation."""
    counted = (allowed.trainings, allowed.rounds, allowed.executions, 1)
    invocations = allowed.trainings + allowed.rounds * ROUND_INVOCATIONS + allowed.executions * EXECUTION_INVOCATIONS
    transitions = (
        3 * allowed.trainings + allowed.rounds * ROUND_TRANSITIONS + allowed.executions * EXECUTION_TRANSITIONS
    )
    memory = limits.LAMBDA_VCPU_MB
    gb_seconds = prices.gb_seconds(memory, invocations * SECONDS)
    work = f"{allowed.trainings} trainings, {allowed.rounds} rounds, {allowed.executions} executions"

    def requests(counts: tuple[int, ...]) -> int:
        return sum(count * number for count, number in zip(counted, counts, strict=False))

    return (
        CostLine(
            "Lambda, time",
            gb_seconds,
            prices.LAMBDA_GB_SECOND,
            f"{invocations:,} invocations x {SECONDS} s x {memory:,} MB",
        ),
        CostLine("Lambda, requests", invocations, prices.LAMBDA_REQUEST, work),
        CostLine("Step Functions, state transitions", transitions, prices.STATE_TRANSITION, work),
        CostLine("S3, PUT requests", requests(PUTS), prices.S3_PUT, work),
        CostLine("S3, GET requests", requests(GETS), prices.S3_GET, work),
        CostLine("DynamoDB, writes", requests(WRITES), prices.DYNAMODB_WRITE_UNIT, work),
        CostLine("DynamoDB, reads", requests(READS), prices.DYNAMODB_READ_UNIT, work),
        CostLine("Endpoints, key and sign-in", 1, API, "an allowance for predictions, detections and the doctor"),
    )


def total(lines: tuple[CostLine, ...]) -> float:
    """Return the total in dollars."""
    return sum(line.dollars for line in lines)
