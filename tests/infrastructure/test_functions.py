"""The functions: one for each state and route, with the right name and everything that it needs to run and
to be monitored.
"""

import re
from pathlib import Path

import pytest

from edgetrain import limits
from edgetrain.common.whole_files import write_files
from edgetrain.deployment.constructs.least_privilege_function import find_handler_folder, to_folder_name
from edgetrain.deployment.constructs.rounds import STATES_READING_SEEDS
from edgetrain.errors import UsageError
from edgetrain.server.reports.costs import BIG_MB, SMALL_MB
from stacks.project import PROJECT
from tests.helpers.templates.functions import (
    CENTRAL_FUNCTIONS,
    FUNCTIONS,
    RECORDING,
    ROUTES,
    STATE_TABLE,
    TICKS,
    UNTRACED,
)
from tests.helpers.templates.reading import CENTRAL, EDGE, FEDERATED, STACKS, Assembly, text

pytestmark = pytest.mark.essential

PLAIN = ["${LayersCode}", "${LayersDependencies}"]
WITH_RUNTIME = ["${LayersCode}", "${LayersDependencies}", "${LayersPictures}", "${LayersRuntime}"]
WITH_ACCOUNTING = ["${LayersAccounting}", "${LayersCode}", "${LayersDependencies}"]
KEEPER_VARIABLE = {"MASK_KEEPER": "${KeepMasksFunction.Arn}"}
#: The functions of the stack Edge: those of routes, that of the state machine `Promotion`, and the ticks.
OF_EDGE = [*ROUTES, "ServeVersion", *TICKS]


def uses_table(assembly: Assembly, stack: str, name: str) -> bool:
    return "dynamodb:" in str(assembly.resources(stack, "AWS::IAM::Role")[f"{name}FunctionRole"])


@pytest.mark.parametrize(("stack", "part"), [(FEDERATED, "rounds"), (CENTRAL, "central"), (EDGE, "api")])
def test_a_stack_migrates_after_all_functions_that_wait_for_it(aws: Assembly, stack: str, part: str) -> None:
    resources = aws.raw_template(stack)["Resources"]
    (migration,) = (one for one in resources.values() if one["Type"] == "Custom::EdgetrainMigration")
    functions = {name: one for name, one in resources.items() if one["Type"] == "AWS::Lambda::Function"}
    waiting = {
        name
        for name, one in functions.items()
        if f"/{part}" in str(one["Properties"]["Environment"]["Variables"].get("MIGRATION"))
    }
    assert migration["Properties"]["part"] == part
    assert set() < waiting <= set(migration["DependsOn"])


def test_one_state_or_route_one_folder_one_function(aws: Assembly) -> None:
    for stack, named in (
        (FEDERATED, [*FUNCTIONS, "MigrationMigrate"]),
        (CENTRAL, [*CENTRAL_FUNCTIONS, "RunSchedules"]),
        (EDGE, [*OF_EDGE, "Setup"]),
    ):
        assert aws.resources(stack, "AWS::Lambda::Function").keys() == {f"{name}Function" for name in named}
    folders = {path.parent.name for path in (PROJECT / "lambdas").glob("*/*/handler.py")}
    optional = ("keep_masks", "expire_updates")  # see test_mask_keeper.py and test_construct.py
    of_sites = ("site_wake", "site_courier", "site_train")  # see test_site.py
    assert folders == {
        *optional,
        *of_sites,
        *(to_folder_name(name) for name in [*FUNCTIONS, *CENTRAL_FUNCTIONS, *OF_EDGE, "Setup", "Migrate"]),
    }


@pytest.mark.parametrize("route", ROUTES)
def test_a_function_is_set_as_its_route_needs(aws: Assembly, route: str) -> None:
    properties = aws.resources(EDGE, "AWS::Lambda::Function")[f"{route}Function"]["Properties"]
    extras, memory, result = ROUTES[route]
    # The function answers before API Gateway gives up, and after its own requests have timed out.
    if route in ("Rounds", "Sites", "PredictionFiles"):  # except to join a large update, or to answer a file
        assert properties["Timeout"] == limits.LAMBDA_TIMEOUT_SECONDS
    else:
        assert limits.DETECTION_SECONDS < properties["Timeout"] < limits.HTTP_API_TIMEOUT_SECONDS
    assert sorted(map(text, properties["Layers"])) == sorted([*PLAIN, *(f"${{Layers{one}}}" for one in extras.split())])
    assert properties["MemorySize"] == memory
    assert properties["Handler"] == "handler.handler"
    assert properties.get("TracingConfig") == (None if route in UNTRACED else {"Mode": "Active"})
    assert text(properties["LoggingConfig"]["LogGroup"]) == f"${{{route}FunctionLogs}}"
    assert "FunctionName" not in properties
    names = {
        "LOG_LEVEL": "INFO",
        "POWERTOOLS_METRICS_NAMESPACE": EDGE,
        "POWERTOOLS_SERVICE_NAME": to_folder_name(route),
    }
    names |= {"READS_QUOTA": "yes"} if route == "Control" else {}
    names |= KEEPER_VARIABLE if route in ("Control", "Fleet") else {}
    names |= {"CHANGES_TABLE": "${LedgerTable}"} if route in RECORDING else {}
    names |= {"MIGRATION": "${LedgerTable}/api"} if route != "AuthoriseDevice" and uses_table(aws, EDGE, route) else {}
    assert {name: text(value) for name, value in properties["Environment"]["Variables"].items()} == {**result, **names}


@pytest.mark.parametrize("state", FUNCTIONS)
def test_a_function_is_set_as_its_state_needs(aws: Assembly, state: str) -> None:
    properties = aws.resources(FEDERATED, "AWS::Lambda::Function")[f"{state}Function"]["Properties"]
    runs_programs = FUNCTIONS[state]
    assert properties["Timeout"] <= limits.LAMBDA_TIMEOUT_SECONDS
    # The CDK orders layers. No file is in two of them.
    plain = WITH_ACCOUNTING if state == "ReservePrivacy" else PLAIN
    signatures = ["${LayersSignatures}"] if state in ("TrainClient", "EvaluateModel") else []
    assert sorted(map(text, properties["Layers"])) == ([*WITH_RUNTIME, *signatures] if runs_programs else plain)
    assert properties["Handler"] == "handler.handler"
    assert properties["Runtime"] == "python3.14"
    assert properties["Architectures"] == ["x86_64"]
    assert properties["TracingConfig"] == {"Mode": "Active"}
    assert text(properties["LoggingConfig"]["LogGroup"]) == f"${{{state}FunctionLogs}}"
    assert "FunctionName" not in properties
    assert {name: text(value) for name, value in properties["Environment"]["Variables"].items()} == {
        "DATA_BUCKET": "${DataBucket}",
        "RUNS_BUCKET": "${RunsBucket}",
        "MODELS_BUCKET": "${ModelsBucket}",
        "LEDGER_TABLE": "${LedgerTable}",
        "LOG_LEVEL": "INFO",
        "POWERTOOLS_METRICS_NAMESPACE": FEDERATED,
        "POWERTOOLS_SERVICE_NAME": to_folder_name(state),
        **({"CLIENT_ROLE_ARN": CLIENT_ROLES[state]} if state in CLIENT_ROLES else {}),
        **({} if state == "TrainClient" else {"MIGRATION": "${LedgerTable}/rounds"}),
        **({"READS_QUOTA": "yes"} if state == "StartRun" else {}),
        **(KEEPER_VARIABLE if state in ("StartRun", "SealRound", "CloseRound", "EvaluateModel") else {}),
        **({"NOISE_ROLE_ARN": "${NoiseRole.Arn}"} if state in STATES_READING_SEEDS else {}),
        **({"CLIENT_MEMORY_MB": "1769", "SERVER_MEMORY_MB": "1769"} if state in ("StartRun", "SealRound") else {}),
    }


@pytest.mark.parametrize("state", CENTRAL_FUNCTIONS)
def test_a_function_is_set_as_its_state_of_a_central_training_needs(aws: Assembly, state: str) -> None:
    properties = aws.resources(CENTRAL, "AWS::Lambda::Function")[f"{state}Function"]["Properties"]
    runs_models, result = CENTRAL_FUNCTIONS[state]
    assert properties["Timeout"] <= limits.LAMBDA_TIMEOUT_SECONDS
    assert sorted(map(text, properties["Layers"])) == (WITH_RUNTIME if runs_models else PLAIN)
    variables = properties["Environment"]["Variables"]
    assert (variables["POWERTOOLS_METRICS_NAMESPACE"], variables["POWERTOOLS_SERVICE_NAME"]) == (
        CENTRAL,
        to_folder_name(state),
    )
    common = {*STATE_TABLE, "RUNS_BUCKET", "MODELS_BUCKET", "LOG_LEVEL"}
    common |= {"MIGRATION"} if uses_table(aws, CENTRAL, state) else set()
    assert {name for name in variables if not name.startswith("POWERTOOLS_")} == common | result


#: The role that a function assumes for one client.
CLIENT_ROLES = {"TrainClient": "${ClientDataRole.Arn}", "EvaluateModel": "${EvaluationDataRole.Arn}"}


MEMORY_MB = {
    "StartRun": BIG_MB,
    "ReservePrivacy": BIG_MB,
    "SelectClients": SMALL_MB,
    "InviteDevices": SMALL_MB,
    "TrainClient": BIG_MB,
    "SealRound": SMALL_MB,
    "AggregateTile": BIG_MB,
    "CloseRound": BIG_MB,
    "EvaluateModel": BIG_MB,
    "PublishModel": BIG_MB,
    "PromoteResult": BIG_MB,
    "FailRun": SMALL_MB,
    "WriteReport": BIG_MB,
}


def test_a_report_counts_with_the_memory_that_is_deployed(aws: Assembly) -> None:
    functions = aws.resources(FEDERATED, "AWS::Lambda::Function")
    assert {state: functions[f"{state}Function"]["Properties"]["MemorySize"] for state in FUNCTIONS} == MEMORY_MB


def test_logs_end_after_a_month_and_go_with_the_stack(aws: Assembly) -> None:
    groups, edge = (aws.resources(stack, "AWS::Logs::LogGroup") for stack in (FEDERATED, EDGE))
    assert set(groups) == {
        *(f"{state}FunctionLogs" for state in FUNCTIONS),
        "TrainingLogs",
        "MigrationMigrateFunctionLogs",
    }
    others = ("HttpAccessLogs", "PromotionLogs", "SetupFunctionLogs")
    assert set(edge) == {*(f"{route}FunctionLogs" for route in OF_EDGE), *others}
    named = {}
    for name, group in (groups | edge).items():
        assert group["Properties"]["RetentionInDays"] == 30
        assert group["DeletionPolicy"] == "Delete"
        if len(group["Properties"]) > 1:
            named[name] = str(group["Properties"]["LogGroupName"])
    # Log groups of services, which share one entry in the region's resource policy.
    assert named.keys() == {"TrainingLogs", "HttpAccessLogs", "PromotionLogs"}
    assert all("/aws/vendedlogs/" in name for name in named.values())


@pytest.mark.parametrize(
    ("state", "folder"), [("TrainClient", "train_client"), ("FailRun", "fail_run"), ("Publish", "publish")]
)
def test_a_states_folder_is_its_name(state: str, folder: str) -> None:
    assert to_folder_name(state) == folder


def test_a_missing_handler_is_one_sentence(aws: Assembly, tmp_path: Path) -> None:
    from aws_cdk import App

    from edgetrain.deployment.targets import aws_target
    from edgetrain.errors import UsageError
    from stacks.federated import FederatedStack
    from stacks.storage import StorageStack
    from tests.helpers.templates.assemblies import stand_ins

    app = App()
    storage = StorageStack(app, "Storage").storage
    with pytest.raises(
        UsageError, match=r"state StartRun has no handler: expected lambdas/GROUP/start_run/handler\.py"
    ):
        FederatedStack(
            app,
            "Federated",
            storage=storage,
            target=aws_target("x86_64"),
            archives=stand_ins(tmp_path, ""),
            lambdas=tmp_path,
        )


def test_a_new_account_has_room_for_every_function(aws: Assembly) -> None:
    """AWS limits functions of new accounts to 3,008 MB, whatever their quotas are."""
    for stack in STACKS:
        for name, function in aws.resources(stack, "AWS::Lambda::Function").items():
            assert function["Properties"].get("MemorySize", 128) <= 3008, name


def test_a_state_that_writes_models_to_files_has_as_much_disk_as_memory(aws: Assembly) -> None:
    steps = [*(PROJECT / "edgetrain/server/rounds").glob("*.py"), *(PROJECT / "edgetrain/server/central").glob("*.py")]
    writing = {step.stem for step in steps if re.search(r"\b(fetch_files|unpacked|tempfile)[(.]", step.read_text())}
    writing = {"evaluate_model" if name == "evaluate_version" else name for name in writing}
    sizes = {
        name: (one["Properties"].get("EphemeralStorage", {}).get("Size"), one["Properties"]["MemorySize"])
        for stack in (FEDERATED, CENTRAL)
        for name, one in aws.resources(stack, "AWS::Lambda::Function").items()
        if to_folder_name(name.removesuffix("Function")) in writing
    }
    assert sizes == {
        "EvaluateModelFunction": (1769, 1769),
        "PromoteResultFunction": (1769, 1769),
        "ScoreModelFunction": (3008, 3008),
        "RegisterModelFunction": (3008, 3008),
    }


def test_a_handler_may_have_no_group_but_not_two_places(tmp_path: Path) -> None:
    lambdas = tmp_path / "lambdas"
    write_files(lambdas, {"start_run/handler.py": b"", "federated/start_run/__pycache__/handler.pyc": b""})
    assert find_handler_folder(lambdas, "state", "StartRun") == lambdas / "start_run"
    write_files(lambdas, {"federated/start_run/handler.py": b""})
    with pytest.raises(UsageError, match=r"lambdas/federated/start_run/handler\.py and lambdas/start_run/handler\.py"):
        find_handler_folder(lambdas, "state", "StartRun")
