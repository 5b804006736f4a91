"""Central training: the order of its states, the messages between them, and the report at each end."""

import json
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Any

import pytest

from edgetrain import contracts
from edgetrain.contracts import Contract
from edgetrain.deployment.targets import aws_target
from tests.helpers.templates.assemblies import synthesise
from tests.helpers.templates.reading import CENTRAL, Assembly, grants

FUNCTION = "AWS::Lambda::Function"

#: State that calls a function -> the function's input and its reply.
TASKS: dict[str, tuple[type[Contract], type[Contract] | None]] = {
    "StartTraining": (contracts.StartTrainingRequest, contracts.StartedTraining),
    "ScoreModel": (contracts.TrainingRequest, contracts.TrainingRequest),
    "RegisterModel": (contracts.TrainingRequest, contracts.RegisteredModel),
    "PromoteModel": (contracts.PromoteModelRequest, contracts.Promotion),
    "RejectModel": (contracts.RejectModelRequest, contracts.TrainingRequest),
    "FailTraining": (contracts.FailTrainingRequest, contracts.RunFailure),
    "WriteTrainingReport": (contracts.WriteTrainingReportRequest, None),
}
NEXT = {
    "StartTraining": "Due?",
    "TrainModel": "ScoreModel",
    "TrainWhenFree": "ScoreModel",
    "ScoreModel": "RegisterModel",
    "RegisterModel": "GoodEnough?",
    "PromoteModel": "Live?",
    "RejectModel": "WriteTrainingReport",
    "FailTraining": "WriteTrainingReport",
    "WriteTrainingReport": "HowItEnded?",
}


@pytest.fixture(scope="module")
def played(aws: Assembly) -> dict[str, dict[str, Any]]:
    """Return all states by name."""
    found: dict[str, dict[str, Any]] = aws.definition(CENTRAL)["States"]
    return found


def test_the_order_of_the_states(played: dict[str, dict[str, Any]]) -> None:
    assert {name: state["Next"] for name, state in played.items() if state["Type"] == "Task"} == NEXT


def test_a_state_sends_the_fields_that_its_function_expects(played: dict[str, dict[str, Any]]) -> None:
    for name, (request, reply) in TASKS.items():
        sent = {field.removesuffix(".$") for field in played[name]["Parameters"]["Payload"]}
        needed = {field for field, of in request.model_fields.items() if of.is_required()}
        assert needed <= sent <= set(request.model_fields), name
        assert played[name].get("OutputPath") == (None if reply is None else "$.Payload")


def test_however_it_ends_the_report_changes_nothing(played: dict[str, dict[str, Any]]) -> None:
    """The state passes on its input, whether or not the report was written,
    and only that input decides how the execution ends.
    """
    write = played["WriteTrainingReport"]
    ended = played["HowItEnded?"]
    assert write["ResultPath"] is None
    assert write["Catch"] == [{"ErrorEquals": ["States.ALL"], "ResultPath": None, "Next": "HowItEnded?"}]
    marks = [(choice["Variable"].removeprefix("$."), choice["Next"]) for choice in ended["Choices"]]
    assert marks == [("error", "TrainingFailed"), ("state", "ModelPromoted")]
    assert all(choice["IsPresent"] for choice in ended["Choices"])
    assert ended["Default"] == "ModelRejected"
    replies = {name: set(reply.model_fields) for name, (_, reply) in TASKS.items() if reply}
    assert "error" in replies["FailTraining"]
    assert "state" in replies["PromoteModel"]
    assert not {"error", "state"} & replies["RejectModel"]
    assert "error" not in replies["PromoteModel"]


@pytest.mark.essential
def test_who_writes_the_report_may_do_no_more(aws: Assembly) -> None:
    found = grants(aws.resources(CENTRAL, "AWS::IAM::Role")["WriteTrainingReportFunctionRole"])
    writes = {line for line in found if "Put" in line or "Delete" in line or "Create" in line}
    assert writes == {
        "s3:PutObject ${RunsBucket.Arn}/trainings/*/report.html",
        "xray:PutTraceSegments *",
        "xray:PutTelemetryRecords *",
        "logs:CreateLogStream ${WriteTrainingReportFunctionLogs.Arn}",
        "logs:PutLogEvents ${WriteTrainingReportFunctionLogs.Arn}",
    }
    jobs = "arn:${AWS::Partition}:sagemaker:${AWS::Region}:${AWS::AccountId}:training-job/*"
    assert f"sagemaker:DescribeTrainingJob {jobs}" in found
    assert "s3:GetObject ${DataBucket.Arn}/datasets/*/test.safetensors" in found
    assert not [grant for grant in found if "GetObjectVersion" in grant], "the bucket has no versions"
    assert {line.split()[1] for line in found if line.startswith("s3:GetObject ")} == {
        *(
            f"${{DataBucket.Arn}}/datasets/*/{name}"
            for name in ("index.json", "test.safetensors", "validation.safetensors")
        ),
        *(f"${{ModelsBucket.Arn}}/models/*/{name}" for name in ("manifest.json", "task.json")),
        *(f"${{RunsBucket.Arn}}/trainings/*/{name}.json" for name in ("training", "scored", "outcome")),
        "${RunsBucket.Arn}/trainings/*/report.html",
    }


def test_the_function_of_schedules_starts_trainings_and_writes_only_its_own_rows(aws: Assembly) -> None:
    found = grants(aws.resources(CENTRAL, "AWS::IAM::Role")["RunSchedulesFunctionRole"])
    reading = ("s3:GetObject", "s3:ListBucket", "dynamodb:GetItem", "dynamodb:BatchGetItem", "dynamodb:Query", "logs:")
    changing = {line.split()[-1] for line in found if not line.startswith(reading) and ":Describe" not in line}
    assert changing == {
        "SCHEDULES",
        "ATTEMPTS#*",
        "ATTEMPT-TOTALS",
        "APPOINTMENTS",
        "ATTENTION",
        "CHANGES",
        "${TrainingCentralTraining}",
    }
    assert all(line.endswith(".json") for line in found if line.startswith("s3:"))


def test_the_image_uses_the_gpus_of_the_default_instance(aws: Assembly, settled: Assembly) -> None:
    for assembly, arguments, expected in ((aws, None, "no"), (settled, {"LOCK": "train-gpu"}, "yes")):
        listed = json.loads((assembly.folder / f"{CENTRAL}.assets.json").read_text())["dockerImages"]
        ((_, image),) = listed.items()
        assert image["source"].get("dockerBuildArgs") == arguments
        assert image["source"]["dockerOutputs"] == ["type=image,oci-mediatypes=false"]
        assert (
            assembly.resources(CENTRAL, FUNCTION)["StartTrainingFunction"]["Properties"]["Environment"]["Variables"][
                "TRAINING_GPUS"
            ]
            == expected
        )


def test_with_ready_images_nothing_is_built(tmp_path: Path) -> None:
    uri = "123456789012.dkr.ecr.eu-west-1.amazonaws.com/edgetrain/train:v1"
    ready = synthesise(aws_target("x86_64"), tmp_path, training_image_uri=uri, image_uri=uri)
    for path in ready.folder.glob("*.assets.json"):
        assert not json.loads(path.read_text()).get("dockerImages"), path.name
    variables = ready.resources(CENTRAL, FUNCTION)["StartTrainingFunction"]["Properties"]["Environment"]["Variables"]
    assert (variables["TRAINING_IMAGE"], variables["TRAINING_GPUS"]) == (uri, "yes")


@pytest.mark.parametrize(
    ("cause", "next_state"),
    [
        (
            "service limit 'ml.g5.xlarge for training job usage' is 0 Instances, with current utilization of 0",
            "FailTraining",
        ),
        ("service limit 'ml.g5.xlarge for training job usage' is 10 Instances, with current utilization of 10", None),
    ],
)
def test_an_account_without_instances_fails_at_once(
    played: dict[str, dict[str, Any]], cause: str, next_state: str | None
) -> None:
    """Other executions wait until an instance is free."""
    first = played["TrainModel"]["Catch"][0]
    assert (first["ErrorEquals"], first["Next"]) == (
        ["SageMaker.ResourceLimitExceededException"],
        "AnyInstanceAllowed?",
    )
    assert all(first["ErrorEquals"] != tries["ErrorEquals"] for tries in played["TrainModel"]["Retry"])
    allowed = played["AnyInstanceAllowed?"]
    ((rule),) = allowed["Choices"]
    assert rule["Variable"] == "$.caught.Cause"
    assert (rule["Next"] if fnmatchcase(cause, rule["StringMatches"]) else None) == next_state
    assert allowed["Default"] == "TrainWhenFree"
    assert first["ErrorEquals"] in [tries["ErrorEquals"] for tries in played["TrainWhenFree"]["Retry"]]
