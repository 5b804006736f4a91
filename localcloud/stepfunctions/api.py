"""The operations of Step Functions on executions, task tokens and activities, in AWS's JSON 1.0 protocol.

A request and a reply are the parsed JSON bodies. `named(request, member, kind)` returns a member after checking that it
is the ARN of that kind of resource, and `page(request)` returns the page size. `describe`, `listed`, `event`,
`activity`, `map_run` and `map_run_listed` format stored rows as AWS does.

The `Engine` runs executions in its own thread, to which its state belongs. So `ask` and `activities` take a function,
run it in that thread, and return its result.
"""

from collections.abc import Callable
from typing import Any, Final

from localcloud.iam.needs import arn_of
from localcloud.json_api import Refused, invalid
from localcloud.service_models import check
from localcloud.stepfunctions.definition import ACTIVITY
from localcloud.stepfunctions.engine import Engine, check_name
from localcloud.stepfunctions.failures import InvalidDefinition
from localcloud.stepfunctions.ports import StateMachine
from localcloud.stepfunctions.queries import Queries
from localcloud.stepfunctions.redriving import why_not
from localcloud.stepfunctions.replies import activity, describe, event, listed, map_run, map_run_listed
from localcloud.stepfunctions.requests import Request, named, page

Reply = dict[str, Any]
# The only encryption of activities here, and AWS's default.
OWNED_KEY: Final = {"type": "AWS_OWNED_KEY"}


class StepFunctionsApi:
    """Answers operations on executions. `state_machine` returns a state machine by ARN."""

    OPERATIONS: Final[frozenset[str]] = frozenset(
        {
            "StartExecution",
            "StopExecution",
            "DescribeExecution",
            "ListExecutions",
            "GetExecutionHistory",
            "DescribeStateMachineForExecution",
            "ListMapRuns",
            "DescribeMapRun",
            "RedriveExecution",
            "SendTaskSuccess",
            "SendTaskFailure",
            "SendTaskHeartbeat",
            "CreateActivity",
            "DescribeActivity",
            "ListActivities",
            "DeleteActivity",
            "GetActivityTask",
        }
    )

    def __init__(self, engine: Engine, state_machine: Callable[[str], StateMachine | None]) -> None:
        self._engine = engine
        self._state_machine = state_machine
        self._answers: dict[str, Callable[[Request], Reply]] = {
            "StartExecution": self._start,
            "StopExecution": self._stop,
            "DescribeExecution": self._describe,
            "ListExecutions": self._list,
            "GetExecutionHistory": self._history,
            "DescribeStateMachineForExecution": self._machine_of,
            "ListMapRuns": self._map_runs,
            "DescribeMapRun": self._map_run,
            "RedriveExecution": self._redrive,
            "SendTaskSuccess": self._task_success,
            "SendTaskFailure": self._task_failure,
            "SendTaskHeartbeat": self._task_heartbeat,
            "CreateActivity": self._create_activity,
            "DescribeActivity": self._describe_activity,
            "ListActivities": self._activities,
            "DeleteActivity": self._delete_activity,
            "GetActivityTask": self._activity_task,
        }

    def call(self, operation: str, request: Request) -> Reply:
        """Execute one of `OPERATIONS`.

        Raises:
            Refused: with AWS's error.
        """
        # This validates the request against botocore's model of the service, so required members exist below.
        check("stepfunctions", operation, request)
        try:
            return self._answers[operation](request)
        except InvalidDefinition as error:
            raise invalid(str(error)) from error

    def _start(self, request: Request) -> Reply:
        machine = self._machine(named(request, "stateMachineArn", "stateMachine"))
        arn, started = self._engine.start(
            machine,
            name=request.get("name"),
            input="{}" if request.get("input") is None else request["input"],
            trace_header=request.get("traceHeader"),
        )
        return {"executionArn": arn, "startDate": started}

    def _machine(self, arn: str) -> StateMachine:
        machine = self._state_machine(arn)
        if machine is None:
            raise Refused("StateMachineDoesNotExist", f"State Machine Does Not Exist: '{arn}'")
        return machine

    def _stop(self, request: Request) -> Reply:
        arn = named(request, "executionArn", "execution")
        return {"stopDate": self._engine.stop(arn, error=request.get("error"), cause=request.get("cause"))}

    def _redrive(self, request: Request) -> Reply:
        return {"redriveDate": self._engine.redrive(named(request, "executionArn", "execution"))}

    def _task_success(self, request: Request) -> Reply:
        self._engine.task_success(request["taskToken"], request["output"])
        return {}

    def _task_failure(self, request: Request) -> Reply:
        self._engine.task_failure(request["taskToken"], request.get("error"), request.get("cause"))
        return {}

    def _task_heartbeat(self, request: Request) -> Reply:
        self._engine.task_heartbeat(request["taskToken"])
        return {}

    def _create_activity(self, request: Request) -> Reply:
        name = request["name"]
        check_name(name)
        if request.get("tags") or (request.get("encryptionConfiguration") or OWNED_KEY) != OWNED_KEY:
            raise invalid("Activities here have neither tags nor keys of their own")
        row = self._engine.activities(lambda known: known.create(arn_of("states", f"{ACTIVITY}:{name}")))
        return {"activityArn": row.arn, "creationDate": row.created}

    def _describe_activity(self, request: Request) -> Reply:
        arn = named(request, "activityArn", ACTIVITY)
        return {
            **activity(self._engine.activities(lambda known: known.find(arn))),
            "encryptionConfiguration": OWNED_KEY,
        }

    def _activities(self, request: Request) -> Reply:
        limit = page(request)
        token = request.get("nextToken")
        rows, next_token = self._engine.activities(lambda known: known.list(limit, token))
        return _page("activities", [activity(row) for row in rows], next_token)

    def _delete_activity(self, request: Request) -> Reply:
        arn = named(request, "activityArn", ACTIVITY)
        self._engine.activities(lambda known: known.delete(arn))
        return {}

    def _activity_task(self, request: Request) -> Reply:
        task = self._engine.activity_task(named(request, "activityArn", ACTIVITY), request.get("workerName"))
        return {} if task is None else {"taskToken": task.token, "input": task.input}

    def _describe(self, request: Request) -> Reply:
        arn = named(request, "executionArn", "execution")

        def answer(queries: Queries) -> Reply:
            row = queries.execution(arn)
            # This is why the execution cannot be redriven, or None if it can. The last event's id is the number of
            # events.
            reason = why_not(row, queries.last_event(row), self._engine.now())
            return describe(row, reason, with_data=request.get("includedData") != "METADATA_ONLY")

        return self._engine.ask(answer)

    def _list(self, request: Request) -> Reply:
        machine = request.get("stateMachineArn")
        run = request.get("mapRunArn")
        if (machine is None) == (run is None):
            raise invalid("Must specify exactly one of 'stateMachineArn' or 'mapRunArn'")
        if machine is not None:
            arn = named(request, "stateMachineArn", "stateMachine")
            # This raises if the state machine does not exist.
            self._machine(arn)
        else:
            arn = named(request, "mapRunArn", "mapRun")
        status = request.get("statusFilter")
        limit = page(request)
        token = request.get("nextToken")
        chosen = request.get("redriveFilter")
        redriven = None if chosen is None else chosen == "REDRIVEN"
        rows, next_token = self._engine.list(arn, status=status, redriven=redriven, limit=limit, token=token)
        return _page("executions", [listed(row) for row in rows], next_token)

    def _history(self, request: Request) -> Reply:
        arn = named(request, "executionArn", "execution")
        events, next_token = self._engine.history(
            arn, backwards=bool(request.get("reverseOrder")), limit=page(request), token=request.get("nextToken")
        )
        with_data = request.get("includeExecutionData") is not False
        return _page("events", [event(listed_event, with_data=with_data) for listed_event in events], next_token)

    def _machine_of(self, request: Request) -> Reply:
        arn = named(request, "executionArn", "execution")

        def answer(queries: Queries) -> Reply:
            row = queries.execution(arn)
            reply = {
                "stateMachineArn": row.machine_arn,
                "name": row.machine_arn.rsplit(":", 1)[1],
                "definition": queries.definition(row),
                "roleArn": row.role_arn,
                # The time of the state machine's last update is not recorded, so the execution's start stands in.
                "updateDate": row.started,
            }
            if row.map_run_arn is not None:
                reply |= {"mapRunArn": row.map_run_arn, "label": queries.map_run(row.map_run_arn).label}
            return reply

        return self._engine.ask(answer)

    def _map_runs(self, request: Request) -> Reply:
        arn = named(request, "executionArn", "execution")
        limit = page(request)
        token = request.get("nextToken")
        rows, next_token = self._engine.ask(lambda queries: queries.map_runs(arn, limit=limit, token=token))
        return _page("mapRuns", [map_run_listed(row) for row in rows], next_token)

    def _map_run(self, request: Request) -> Reply:
        arn = named(request, "mapRunArn", "mapRun")

        def answer(queries: Queries) -> Reply:
            row = queries.map_run(arn)
            return map_run(row, *queries.counts(row))

        return self._engine.ask(answer)


def _page(name: str, rows: list[Reply], next_token: str | None) -> Reply:
    return {name: rows} if next_token is None else {name: rows, "nextToken": next_token}
