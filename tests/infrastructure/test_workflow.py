"""The state machine: the order of the states, the messages between them, and the handling of failures."""

import re
from collections.abc import Iterator
from typing import Any

import pytest

from edgetrain import contracts, errors, limits
from edgetrain.contracts import Contract
from edgetrain.server.reports.costs import STATES_OF_A_ROUND, STATES_OF_A_RUN
from tests.helpers.templates.reading import FEDERATED, Assembly, states, text

pytestmark = pytest.mark.essential

#: State that calls a function -> the state's input, and the function's input.
TASKS: dict[str, tuple[type[Contract] | None, type[Contract]]] = {
    "StartRun": (None, contracts.StartRunRequest),
    "ReservePrivacy": (contracts.RunPosition, contracts.RoundRequest),
    "SelectClients": (contracts.RunPosition, contracts.RoundRequest),
    "TrainClient": (None, contracts.TrainClientRequest),
    "InviteDevices": (contracts.SelectedCohort, contracts.InviteDevicesRequest),
    "SealRound": (contracts.SelectedCohort, contracts.SealRoundRequest),
    "AggregateTile": (None, contracts.AggregateTileRequest),
    "CloseRound": (contracts.SealedReply, contracts.RoundRequest),
    "EvaluateModel": (contracts.SealedReply, contracts.RoundRequest),
    "PublishModel": (contracts.RunPosition, contracts.PublishModelRequest),
    "PromoteResult": (contracts.PublishedModel, contracts.PromoteResultRequest),
    "FailRun": (None, contracts.FailRunRequest),
    "WriteReport": (None, contracts.WriteReportRequest),
}
#: State after the last round of a run with sites -> the state whose function it calls.
OF_SITES = {"AskForMetrics": "InviteDevices", "CollectMetrics": "EvaluateModel"}
#: Map -> its input, and the task of its items.
MAPS = {
    "TrainClients": (contracts.SelectedCohort, "TrainClient"),
    "AggregateUpdates": (contracts.SealedReply, "AggregateTile"),
}
NEXT = {
    "StartRun": "MoreRounds?",
    "ReservePrivacy": "SelectClients",
    "SelectClients": "TrainCohort",
    "TrainCohort": "SealRound",
    "SealRound": "AggregateUpdates",
    "AggregateUpdates": "CloseRound",
    "CloseRound": "EvaluateModel",
    "EvaluateModel": "MoreRounds?",
    "HandOver": "MoreRounds?",
    "AskForMetrics": "CollectMetrics",
    "CollectMetrics": "PublishModel",
    "PublishModel": "Promote?",
    "PromoteResult": "EvaluationWanted?",
    "MeasureVersion": "PromoteResult",
    "GiveUpComparison": "WriteReport",
    "GiveUpPromotion": "WriteReport",
    "FailRun": "WriteReport",
    "WriteReport": "Published?",
}
#: A path into the context object. Step Functions reports unknown names only at run time.
CONTEXT = {
    "$$.Execution.Id",
    "$$.Execution.Name",
    "$$.Execution.Input",
    "$$.Map.Item.Value",
    "$$.State.RetryCount",
    "$$.Task.Token",
}
OF_LAMBDA = [
    "Lambda.ServiceException",
    "Lambda.AWSLambdaException",
    "Lambda.SdkClientException",
    "Lambda.ClientExecutionTimeoutException",
]
THROTTLED = ["Lambda.TooManyRequestsException"]
#: Task without a heartbeat -> the state that it otherwise equals.
VARIANTS = {"InviteSites": "InviteDevices"}
GIVING_UP = {"GiveUpPromotion": "PromoteResult", "GiveUpComparison": "PromoteResult"}
NESTED = {"HandOver", "MeasureVersion"}
LOST = ["Lambda.Unknown", "Runtime.ExitError"]


@pytest.fixture(scope="module")
def machine(aws: Assembly) -> dict[str, Any]:
    return aws.definition()


@pytest.fixture(scope="module")
def played(machine: dict[str, Any]) -> dict[str, dict[str, Any]]:
    """Return all states by name."""
    return dict(states(machine))


def required(contract: type[Contract]) -> set[str]:
    return {name for name, field in contract.model_fields.items() if field.is_required()}


def paths(selector: dict[str, Any]) -> Iterator[tuple[str, str]]:
    """Return field and path. Every value is a path."""
    for field, path in selector.items():
        assert field.endswith(".$"), f"{field} is not a path"
        yield field.removesuffix(".$"), path


def known(path: str, arrives: set[str]) -> bool:
    """Return True if `path` names an existing value."""
    return path in CONTEXT if path.startswith("$$") else bool(re.fullmatch(r"\$\.\w+", path)) and path[2:] in arrives


# --- the order


def test_the_states_follow_one_another(machine: dict[str, Any]) -> None:
    assert machine["StartAt"] == "StartRun"
    assert {name: machine["States"][name].get("Next") for name in NEXT} == NEXT


def test_rounds_continue_while_there_are_more(machine: dict[str, Any]) -> None:
    choice = machine["States"]["MoreRounds?"]
    assert choice["Type"] == "Choice"
    more = {"Variable": "$.more_rounds", "BooleanEquals": True}
    here = {"Variable": "$.hand_over", "BooleanEquals": False}
    handed_to = {"Variable": f"$$.Execution.Input.{contracts.STARTED_BY}", "IsPresent": True}
    assert choice["Choices"] == [
        {"And": [more, here, {"Variable": "$.is_private", "IsPresent": True}], "Next": "ReservePrivacy"},
        {"And": [more, here], "Next": "SelectClients"},
        {**handed_to, "Next": "PartDone"},
        {**more, "Next": "HandOver"},
        {"Variable": "$.last_evaluation", "IsPresent": True, "Next": "AskForMetrics"},
    ]
    assert choice["Default"] == "PublishModel"
    assert {"more_rounds", "hand_over", "is_private", "last_evaluation"} <= set(contracts.RunPosition.model_fields)
    public = contracts.RunPosition(run_id="r", next_round=1, more_rounds=True)
    assert "is_private" not in public.model_dump(), "only a private run has the field, and the state before its rounds"
    assert machine["States"]["PartDone"]["Type"] == "Succeed"


def test_a_run_is_handed_over_to_an_execution_of_the_same_state_machine(machine: dict[str, Any]) -> None:
    state = machine["States"]["HandOver"]
    assert state["Resource"] == "arn:${AWS::Partition}:states:::states:startExecution.sync:2"
    parameters = state["Parameters"]
    assert set(parameters) == {"StateMachineArn.$", "Input"}, "no name: a start that is tried again needs another one"
    assert parameters["StateMachineArn.$"] == "$$.StateMachine.Id"
    given = dict(paths(parameters["Input"]))
    assert given == {"run_id": "$.run_id", contracts.STARTED_BY: "$$.Execution.Id"}
    assert {field.alias or name for name, field in contracts.ContinuedRun.model_fields.items()} == set(given)
    # The run's position afterwards, as returned by the last state of the other execution.
    assert state["OutputPath"] == "$.Output"
    assert "TimeoutSeconds" not in state, "the others may take as long as the run does"


def test_only_step_functions_own_errors_hand_over_again(machine: dict[str, Any]) -> None:
    ((names, attempts),) = retriers(machine["States"]["HandOver"])
    assert attempts == 6
    assert all(name.startswith("StepFunctions.") for name in names)


def test_every_task_calls_the_function_of_its_name(played: dict[str, dict[str, Any]]) -> None:
    tasks = {name: state for name, state in played.items() if state["Type"] == "Task" and name not in NESTED}
    assert set(tasks) == {*TASKS, *OF_SITES, *VARIANTS, *GIVING_UP}
    for name, task in tasks.items():
        function = (OF_SITES | VARIANTS | GIVING_UP).get(name, name)
        waits = ".waitForTaskToken" if function == "InviteDevices" else ""
        assert task["Resource"] == f"arn:${{AWS::Partition}}:states:::lambda:invoke{waits}"
        assert task["Parameters"]["FunctionName"] == f"${{{function}Function.Arn}}"
        assert set(task["Parameters"]) == {"FunctionName", "Payload"}


# --- messages


@pytest.mark.parametrize("state", TASKS)
def test_a_request_has_the_fields_of_its_contract(played: dict[str, dict[str, Any]], state: str) -> None:
    _, request = TASKS[state]
    fields = {field for field, _ in paths(played[state]["Parameters"]["Payload"])}
    # Including fields with a default: a state that omits one would pass all other checks.
    of_other_states = {"error", "failed_evaluation"} if state == "PromoteResult" else {"is_last"}
    assert fields == set(request.model_fields) - of_other_states >= required(request)


def test_a_run_outlives_a_failed_promotion(played: dict[str, dict[str, Any]]) -> None:
    (catch,) = played["PromoteResult"]["Catch"]
    assert catch == {"ErrorEquals": ["States.ALL"], "ResultPath": "$.caught", "Next": "GiveUpPromotion"}
    given = dict(paths(played["GiveUpPromotion"]["Parameters"]["Payload"]))
    assert given == {"run_id": "$.run_id", "version": "$.version", "error": "$.caught.Error"}
    assert played["MeasureVersion"]["Catch"] == [{**catch, "Next": "GiveUpComparison"}]
    assert played["GiveUpComparison"]["Catch"] == [catch]


@pytest.mark.parametrize("state", OF_SITES)
def test_only_the_last_evaluation_of_sites_says_so(played: dict[str, dict[str, Any]], state: str) -> None:
    _, request = TASKS[OF_SITES[state]]
    payload = dict(played[state]["Parameters"]["Payload"])
    assert payload.pop("is_last") is True
    given = {"run_id": "$.run_id", "round": "$.last_evaluation.round", "task_token": "$$.Task.Token"}
    assert dict(paths(payload)) == {field: given[field] for field in request.model_fields.keys() - {"is_last"}}
    assert played[state]["ResultPath"] is None, "PublishModel gets the run's position"


def test_a_run_outlives_sites_that_do_not_evaluate(played: dict[str, dict[str, Any]]) -> None:
    ask = played["AskForMetrics"]
    assert ask["TimeoutSecondsPath"] == "$.last_evaluation.seconds"
    assert set(contracts.LastEvaluation.model_fields) == {"round", "seconds"}
    assert ask["Catch"] == [
        {"ErrorEquals": ["States.Timeout", "States.HeartbeatTimeout"], "ResultPath": None, "Next": "CollectMetrics"},
        {"ErrorEquals": ["States.ALL"], "Next": "FailRun"},
    ]
    assert played["CollectMetrics"]["TimeoutSeconds"] == played["EvaluateModel"]["TimeoutSeconds"]


@pytest.mark.parametrize("state", [name for name, (arrives, _) in TASKS.items() if arrives])
def test_a_request_is_made_of_what_arrives(played: dict[str, dict[str, Any]], state: str) -> None:
    arrives, _ = TASKS[state]
    assert arrives is not None
    asked = [path for _, path in paths(played[state]["Parameters"]["Payload"])]
    added = ["$.trained.batches"] if state == "SealRound" else []  # by TrainCohort
    assert [path for path in asked if not known(path, set(arrives.model_fields))] == added


@pytest.mark.parametrize("state", MAPS)
def test_an_item_is_made_of_what_arrives_and_enough_for_its_task(played: dict[str, dict[str, Any]], state: str) -> None:
    arrives, task = MAPS[state]
    every = played[state]
    items = dict(paths({field: path for field, path in every["ItemSelector"].items() if field != "outcome"}))
    assert [path for path in items.values() if not known(path, set(arrives.model_fields))] == []
    for _, path in paths(played[task]["Parameters"]["Payload"]):
        assert known(path, set(items)), path
    assert set(every["ItemProcessor"]["States"]) >= {task} == {every["ItemProcessor"]["StartAt"]}


def test_starting_and_failing_name_the_execution(played: dict[str, dict[str, Any]]) -> None:
    assert dict(paths(played["StartRun"]["Parameters"]["Payload"])) == {
        "execution_arn": "$$.Execution.Id",
        "execution_name": "$$.Execution.Name",
        "input": "$$.Execution.Input",
    }
    # A Catch without ResultPath replaces the state's input by the error.
    assert dict(paths(played["FailRun"]["Parameters"]["Payload"])) == {
        "execution_arn": "$$.Execution.Id",
        "input": "$$.Execution.Input",
        "error": "$.Error",
        "cause": "$.Cause",
    }


def test_replies_are_handed_on_and_results_of_tiles_are_not(played: dict[str, dict[str, Any]]) -> None:
    for name in TASKS:
        if name in {"ReservePrivacy", "TrainClient", "InviteDevices", "CloseRound", "WriteReport"}:
            assert played[name]["ResultPath"] is None
        else:
            assert played[name]["OutputPath"] == "$.Payload"
    assert played["AggregateUpdates"]["ResultPath"] is None
    cohort = played["TrainCohort"]
    assert (cohort["ResultSelector"], cohort["ResultPath"]) == ({"batches.$": "$[0]"}, "$.trained")


# --- devices


def test_devices_train_while_functions_do(machine: dict[str, Any]) -> None:
    branches = machine["States"]["TrainCohort"]["Branches"]
    assert [branch["StartAt"] for branch in branches] == ["ClientsWanted?", "DevicesWanted?"]
    clients = branches[0]["States"]["ClientsWanted?"]
    assert clients["Choices"] == [{"Variable": "$.no_batches", "IsPresent": True, "Next": "NoClients"}]
    assert clients["Default"] == "TrainClients"
    wanted = branches[1]["States"]["DevicesWanted?"]
    some = {"Variable": "$.devices", "NumericGreaterThan": 0}
    shorter = {"Variable": "$.device_silence_seconds", "NumericLessThanPath": "$.device_wait_seconds"}
    assert wanted["Choices"] == [
        {"And": [some, shorter], "Next": "InviteDevices"},
        {**some, "Next": "InviteSites"},
    ]
    assert wanted["Default"] == "DevicesDone"


def test_a_round_outlives_devices_that_are_late_or_silent(played: dict[str, dict[str, Any]]) -> None:
    invite = played["InviteDevices"]
    assert invite["TimeoutSecondsPath"] == "$.device_wait_seconds"
    assert invite["HeartbeatSecondsPath"] == "$.device_silence_seconds"
    assert {"device_wait_seconds", "device_silence_seconds"} <= set(contracts.SelectedCohort.model_fields)
    assert invite["Catch"] == [{"ErrorEquals": ["States.Timeout", "States.HeartbeatTimeout"], "Next": "DevicesDone"}]
    assert played["InviteSites"] == {field: value for field, value in invite.items() if field != "HeartbeatSecondsPath"}


# --- the maps


def test_clients_train_in_a_distributed_map_over_items_in_s3(played: dict[str, dict[str, Any]]) -> None:
    every = played["TrainClients"]
    assert every["ItemProcessor"]["ProcessorConfig"] == {"Mode": "DISTRIBUTED", "ExecutionType": "STANDARD"}
    assert every["ItemReader"] == {
        "Resource": "arn:${AWS::Partition}:states:::s3:getObject",
        "ReaderConfig": {"InputType": "JSON"},
        "Parameters": {"Bucket": "${RunsBucket}", "Key.$": "$.batches_key"},
    }
    assert every["MaxConcurrencyPath"] == "$.max_concurrency"
    assert every["ToleratedFailurePercentage"] == 100
    assert {"batches_key", "max_concurrency"} <= set(contracts.SelectedCohort.model_fields)


def test_a_batch_never_fails_and_has_a_small_result(played: dict[str, dict[str, Any]]) -> None:
    task = played["TrainClient"]
    done = played["BatchDone"]
    assert task["Catch"] == [
        {"ErrorEquals": THROTTLED, "ResultPath": None, "Next": "Throttled"},
        {"ErrorEquals": ["States.ALL"], "Next": "BatchFailed"},
    ]
    assert task["Next"] == "BatchDone"
    assert (done["Type"], done["OutputPath"], done["End"]) == ("Pass", "$.outcome", True)
    assert [played["BatchFailed"][field] for field in ("Type", "Result", "End")] == ["Pass", {}, True]


def test_tiles_are_summed_in_an_inline_map(played: dict[str, dict[str, Any]]) -> None:
    every = played["AggregateUpdates"]
    assert every["ItemProcessor"]["ProcessorConfig"] == {"Mode": "INLINE"}
    assert every["ItemsPath"] == "$.tiles"
    assert "tiles" in contracts.SealedReply.model_fields
    assert every["MaxConcurrencyPath"] == "$.max_concurrency"
    assert "max_concurrency" in contracts.SealedReply.model_fields
    assert "Catch" not in played["AggregateTile"], "a tile that fails fails the map, which is caught"


# --- time


@pytest.mark.parametrize("state", [name for name in TASKS if name not in {"TrainClient", "InviteDevices"}])
def test_a_task_outwaits_its_function(aws: Assembly, played: dict[str, dict[str, Any]], state: str) -> None:
    function = aws.resources(FEDERATED, "AWS::Lambda::Function")[f"{state}Function"]
    assert played[state]["TimeoutSeconds"] == function["Properties"]["Timeout"] + 15


def test_training_ends_with_the_round(aws: Assembly, played: dict[str, dict[str, Any]]) -> None:
    assert played["TrainClient"]["TimeoutSecondsPath"] == "$.timeout_seconds"
    assert "TimeoutSeconds" not in played["TrainClient"]
    function = aws.resources(FEDERATED, "AWS::Lambda::Function")["TrainClientFunction"]
    assert function["Properties"]["Timeout"] >= limits.MAX_BATCH_SECONDS + 15


# --- failures


def retriers(state: dict[str, Any]) -> list[tuple[list[str], int]]:
    return [(retry["ErrorEquals"], retry["MaxAttempts"]) for retry in state["Retry"]]


@pytest.mark.parametrize("state", [*TASKS, *OF_SITES])
def test_every_task_tries_again_what_may_pass(played: dict[str, dict[str, Any]], state: str) -> None:
    assert retriers(played[state])[:3] == [(OF_LAMBDA, 6), (["TransientError"], 3), (LOST, 2)]
    assert errors.TransientError.__name__ == "TransientError"


@pytest.mark.parametrize("state", [*TASKS, *OF_SITES])
def test_tries_back_off_with_jitter(played: dict[str, dict[str, Any]], state: str) -> None:
    for retry in played[state]["Retry"]:
        if retry["MaxAttempts"] and "Lambda.ResourceNotReadyException" not in retry["ErrorEquals"]:
            assert retry["JitterStrategy"] == "FULL"
            assert (retry["IntervalSeconds"], retry["BackoffRate"]) == (1, 2)
            assert retry["MaxDelaySeconds"] in {10, 30}


@pytest.mark.parametrize("state", [name for name in (*TASKS, *OF_SITES) if name != "TrainClient"])
def test_nothing_else_is_tried_again(played: dict[str, dict[str, Any]], state: str) -> None:
    assert retriers(played[state])[4:] == [(THROTTLED, 40)]


@pytest.mark.parametrize("state", [*TASKS, *OF_SITES])
def test_every_task_waits_ten_minutes_for_an_inactive_function(played: dict[str, dict[str, Any]], state: str) -> None:
    retry = played[state]["Retry"][3]
    codes = ("ResourceNotReady", "ENINotReady", "CodeArtifactUserPending")
    assert {*(f"Lambda.{code}Exception" for code in codes), errors.FunctionUnavailable.__name__} <= set(
        retry["ErrorEquals"]
    )
    delays = (retry["IntervalSeconds"] * retry["BackoffRate"] ** number for number in range(retry["MaxAttempts"]))
    assert sum(min(delay, retry["MaxDelaySeconds"]) for delay in delays) >= 600
    assert retry["JitterStrategy"] == "NONE"


def test_a_batch_is_tried_again_unless_that_is_in_vain(played: dict[str, dict[str, Any]]) -> None:
    """Step Functions uses the first matching retrier, so the permanent errors must come before the one that
    matches everything.
    """
    throttled, permanent, rest = retriers(played["TrainClient"])[4:]
    assert throttled == (THROTTLED, 2)
    assert permanent == (["DataInvalid", "ObjectNotFound", "ProgramInvalid"], 0)
    assert all(issubclass(getattr(errors, name), errors.PermanentError) for name in permanent[0])
    assert rest == (["States.TaskFailed"], 2)


def test_a_failure_anywhere_is_recorded_and_ends_the_execution(machine: dict[str, Any]) -> None:
    for name, state in machine["States"].items():
        if state["Type"] in {"Task", "Map", "Parallel"} and name not in {
            "FailRun",
            "WriteReport",
            "AskForMetrics",
            "PromoteResult",
            "MeasureVersion",
            "GiveUpComparison",
        }:
            assert state["Catch"] == [{"ErrorEquals": ["States.ALL"], "Next": "FailRun"}], name
    assert machine["States"]["RunFailed"] == {"Type": "Fail", "ErrorPath": "$.error", "CausePath": "$.cause"}
    assert set(contracts.RunFailure.model_fields) == {"error", "cause"}


def test_an_execution_ends_as_it_would_without_its_report(machine: dict[str, Any]) -> None:
    """WriteReport passes on its input, whether or not the report was written,
    and the input determines how the run ends.
    """
    write = machine["States"]["WriteReport"]
    published = machine["States"]["Published?"]
    assert write["Catch"] == [{"ErrorEquals": ["States.ALL"], "ResultPath": None, "Next": "Published?"}]
    assert published["Choices"] == [{"Variable": "$.manifest_key", "IsPresent": True, "Next": "RunSucceeded"}]
    assert published["Default"] == "RunFailed"
    assert machine["States"]["RunSucceeded"] == {"Type": "Succeed"}
    assert "manifest_key" in set(contracts.PublishedModel.model_fields) - set(contracts.RunFailure.model_fields)


def test_a_failure_that_cannot_be_recorded_ends_the_execution_as_well(machine: dict[str, Any]) -> None:
    (caught,) = machine["States"]["FailRun"]["Catch"]
    # ResultPath keeps this error next to the first one, with which the execution ends.
    assert caught == {"ErrorEquals": ["States.ALL"], "ResultPath": "$.unrecorded", "Next": "RunFailedUnrecorded"}
    last = machine["States"]["RunFailedUnrecorded"]
    assert (last["Type"], last["ErrorPath"], last["CausePath"]) == ("Fail", "$.Error", "$.Cause")


# --- monitoring


def test_the_state_machine_is_traced_and_logs_without_data(aws: Assembly) -> None:
    (resource,) = aws.resources(FEDERATED, "AWS::StepFunctions::StateMachine").values()
    properties = resource["Properties"]
    assert properties["TracingConfiguration"] == {"Enabled": True}
    logging = properties["LoggingConfiguration"]
    assert (logging["Level"], logging["IncludeExecutionData"]) == ("ALL", False)
    (destination,) = logging["Destinations"]
    assert text(destination["CloudWatchLogsLogGroup"]["LogGroupArn"]) == "${TrainingLogs.Arn}"
    assert "StateMachineName" not in properties
    assert text(properties["RoleArn"]) == "${TrainingRole.Arn}"


def entered(machine: dict[str, Any], name: str, until: str) -> int:
    """Return the number of states that are entered from `name` to `until` if each choice uses its default,
    without the items of maps.
    """
    state = machine["States"][name]
    inner = sum(entered(branch, branch["StartAt"], "") for branch in state.get("Branches", ()))
    following = state.get("Next", state.get("Default"))
    return 1 + inner + (0 if name == until or following is None else entered(machine, following, until))


def test_a_report_counts_the_states_that_are_entered(machine: dict[str, Any]) -> None:
    assert entered(machine, "SelectClients", "MoreRounds?") == STATES_OF_A_ROUND
    before = entered(machine, "StartRun", "MoreRounds?")
    after = entered(machine, "PublishModel", "Published?")
    assert before + after + len(["RunSucceeded"]) == STATES_OF_A_RUN
    batch = machine["States"]["TrainCohort"]["Branches"][0]["States"]["TrainClients"]["ItemProcessor"]
    assert entered(batch, batch["StartAt"], "") == 2
