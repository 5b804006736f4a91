"""A site's stack: its walls, what it costs while idle, and how an application gets one.

The fixture `sites` has passed cdk-nag.
"""

import json
from pathlib import Path
from typing import Any

import pytest
from aws_cdk import App, Environment, Stack
from aws_cdk import aws_lambda as lambda_
from constructs import Construct

from edgetrain.cdk import FederatedTraining, Site
from edgetrain.contracts.sites.hyperparameters import event_of
from edgetrain.deployment.constructs import federated_training
from edgetrain.deployment.targets import Target, aws_target, host_target
from edgetrain.errors import SiteInvalid
from stacks import nag
from stacks.checks import check_assembly
from stacks.site import ACCOUNT_VARIABLE, read_site_policy
from tests.helpers.templates.assemblies import SITE_POLICY, stand_in_site, stand_ins
from tests.helpers.templates.reading import SITE, SITE_WITH_JOBS, SITES, Assembly, grants, listed, statements, text

both = pytest.mark.parametrize("stack", SITES)
OWN = "${SiteBucket.Arn}"
S3 = "arn:${AWS::Partition}:s3:::"
HERE = "${AWS::Region}:${AWS::AccountId}"
WAKE, COURIER, TRAIN = (f"SiteSite{name}Function" for name in ("Wake", "Courier", "Train"))
JOB_ROLE = "SiteSiteTrainJobRole"
MACHINE_ROLE = "SiteWorkflowRole"


def on_objects(action: str, *patterns: str) -> set[str]:
    return {f"s3:{action} {OWN}/{pattern}" for pattern in patterns}


def listing(*patterns: str) -> set[str]:
    return {f"s3:ListBucket {OWN} {pattern}" for pattern in patterns}


def anywhere(service: str, actions: str) -> set[str]:
    return {f"{service}:{action} *" for action in actions.split()}


def of_any_function(name: str) -> set[str]:
    logs = {f"logs:{action} ${{{name}Logs.Arn}}" for action in ("CreateLogStream", "PutLogEvents")}
    return logs | anywhere("xray", "PutTraceSegments PutTelemetryRecords")


#: Of the function that trains, and of the job in its place.
TRAINING = {
    *on_objects("GetObject", "inbox/*", "outbox/*", "client-state/*"),
    *on_objects("PutObject", "outbox/*", "notes/*", "client-state/*"),
    *on_objects("DeleteObjectVersion", "client-state/*"),
    *listing("control/*", "inbox/*", "outbox/*", "client-state/*"),
    f"s3:ListBucketVersions {OWN} client-state/*",
    *(f"s3:GetObject {S3}ward-data/sepsis/*", f"s3:ListBucket {S3}ward-data sepsis/*"),
    *(f"s3:GetObject {S3}ward-lab/falls.csv", f"s3:ListBucket {S3}ward-lab falls.csv"),
    *(f"s3:GetObject {S3}ward-lab/falls.csv/*", f"s3:ListBucket {S3}ward-lab falls.csv/*"),
    f"kms:Decrypt {SITE_POLICY['data_key']}",
}


def role(sites: Assembly, stack: str, name: str) -> dict[str, Any]:
    return sites.resources(stack, "AWS::IAM::Role")[name]


def only(sites: Assembly, stack: str, kind: str) -> dict[str, Any]:
    (resource,) = sites.resources(stack, f"AWS::{kind}").values()
    return resource


def conditional(resource: dict[str, Any], action: str) -> dict[str, Any]:
    """Remove the statement with this action, whose condition `grants` cannot read, and return it."""
    found = resource["Properties"]["Policies"][0]["PolicyDocument"]["Statement"]
    (statement,) = (one for one in found if one["Action"] == action)
    found.remove(statement)
    return dict(statement)


# --- the roles


@both
def test_wake_can_only_count_and_start_the_state_machine(sites: Assembly, stack: str) -> None:
    assert grants(role(sites, stack, f"{WAKE}Role")) == {
        *on_objects("PutObject", "wakes/*"),
        *on_objects("GetObject", "wakes/*"),
        *listing("wakes/*"),
        "states:StartExecution ${SiteWorkflowSiteWork}",
        *of_any_function(WAKE),
    }


@both
def test_the_courier_has_nothing_on_the_data_or_on_the_notes_about_them(sites: Assembly, stack: str) -> None:
    assert grants(role(sites, stack, f"{COURIER}Role")) == {
        *on_objects("GetObject", "identity/*", "inbox/*", "outbox/*", "audit/*"),
        *on_objects("PutObject", "identity/*", "inbox/*", "audit/*"),
        *on_objects("AbortMultipartUpload", "inbox/*"),
        *on_objects("DeleteObjectVersion", "identity/*", "inbox/parts/*"),
        *listing("identity/*", "inbox/*", "outbox/*", "audit/*", "control/*"),
        f"s3:ListBucketVersions {OWN} identity/*",
        f"s3:ListBucketVersions {OWN} inbox/parts/*",
        *of_any_function(COURIER),
    }


def test_the_function_that_trains_has_no_identity_and_invokes_nothing(sites: Assembly) -> None:
    assert grants(role(sites, SITE, f"{TRAIN}Role")) == {
        *TRAINING,
        *of_any_function(TRAIN),
        *anywhere("ec2", "CreateNetworkInterface DeleteNetworkInterface DescribeNetworkInterfaces DescribeSubnets"),
        *anywhere("ec2", "AssignPrivateIpAddresses UnassignPrivateIpAddresses"),
    }


def test_a_job_has_the_same_grants_and_what_sagemaker_needs(sites: Assembly) -> None:
    job = role(sites, SITE_WITH_JOBS, JOB_ROLE)
    metrics = conditional(job, "cloudwatch:PutMetricData")
    assert metrics["Condition"] == {"StringEquals": {"cloudwatch:namespace": "/aws/sagemaker/TrainingJobs"}}
    repository = f"ecr:{HERE}:repository/cdk-hnb659fds-container-assets-${{AWS::AccountId}}-${{AWS::Region}}"
    assert grants(job) == {
        *TRAINING,
        *anywhere("ec2", "CreateNetworkInterface DeleteNetworkInterface DescribeNetworkInterfaces DescribeSubnets"),
        *anywhere("ec2", "CreateNetworkInterfacePermission DeleteNetworkInterfacePermission"),
        *anywhere("ec2", "DescribeDhcpOptions DescribeSecurityGroups DescribeVpcs"),
        "ecr:GetAuthorizationToken *",
        *(
            f"ecr:{action} arn:${{AWS::Partition}}:{repository}"
            for action in ("BatchCheckLayerAvailability", "BatchGetImage", "GetDownloadUrlForLayer")
        ),
        *(
            f"logs:{action} arn:${{AWS::Partition}}:logs:{HERE}:log-group:/aws/sagemaker/TrainingJobs*"
            for action in ("CreateLogGroup", "CreateLogStream", "DescribeLogStreams", "PutLogEvents")
        ),
    }


def test_the_state_machine_starts_only_the_sites_own_work(sites: Assembly) -> None:
    def besides_logs(machine: dict[str, Any]) -> set[str]:
        return {line for line in grants(machine) if not line.startswith(("logs:", "xray:"))}

    invokes = {name: f"lambda:InvokeFunction ${{{name}.Arn}}" for name in (COURIER, TRAIN)}
    assert besides_logs(role(sites, SITE, MACHINE_ROLE)) == set(invokes.values())
    machine = role(sites, SITE_WITH_JOBS, MACHINE_ROLE)
    assert text(conditional(machine, "iam:PassRole")["Resource"]) == f"${{{JOB_ROLE}.Arn}}"
    rule = "rule/StepFunctionsGetEventsForSageMakerTrainingJobsRule"
    assert besides_logs(machine) == {
        invokes[COURIER],
        *(
            f"sagemaker:{action} arn:${{AWS::Partition}}:sagemaker:{HERE}:training-job/edgetrain-site-*"
            for action in ("CreateTrainingJob", "DescribeTrainingJob", "StopTrainingJob", "AddTags", "ListTags")
        ),
        *(
            f"events:{action} arn:${{AWS::Partition}}:events:{HERE}:{rule}"
            for action in ("PutTargets", "PutRule", "DescribeRule")
        ),
    }


@both
def test_each_role_is_for_one_service_and_has_no_other_policy(sites: Assembly, stack: str) -> None:
    trusted = {}
    for name, one in sites.resources(stack, "AWS::IAM::Role").items():
        assert "ManagedPolicyArns" not in one["Properties"]
        (trust,) = one["Properties"]["AssumeRolePolicyDocument"]["Statement"]
        trusted[name] = trust["Principal"]
    services = {f"{WAKE}Role": "lambda", f"{COURIER}Role": "lambda", MACHINE_ROLE: "states"}
    services |= {f"{TRAIN}Role": "lambda"} if stack == SITE else {JOB_ROLE: "sagemaker"}
    assert trusted == {name: {"Service": f"{service}.amazonaws.com"} for name, service in services.items()}


@both
def test_only_wake_admits_the_operator(sites: Assembly, stack: str) -> None:
    assert {name: text(value) for name, value in only(sites, stack, "Lambda::Permission")["Properties"].items()} == {
        "Action": "lambda:InvokeFunction",
        "FunctionName": f"${{{WAKE}.Arn}}",
        "Principal": SITE_POLICY["operator"],
    }
    resources = sites.template(stack)["Resources"].values()
    naming = {one["Type"] for one in resources if SITE_POLICY["operator"] in json.dumps(one)}
    assert naming == {"AWS::Lambda::Permission", "AWS::StepFunctions::StateMachine"}  # which has the policy


# --- the network and the bucket


@both
def test_there_is_no_gateway_and_nothing_that_costs_money_while_idle(sites: Assembly, stack: str) -> None:
    assert {one["Type"].removeprefix("AWS::") for one in sites.template(stack)["Resources"].values()} == {
        *("EC2::VPC", "EC2::Subnet", "EC2::RouteTable", "EC2::SubnetRouteTableAssociation"),
        *("EC2::SecurityGroup", "EC2::VPCEndpoint", "IAM::Role", "Logs::LogGroup", "S3::Bucket", "S3::BucketPolicy"),
        *("Lambda::Function", "Lambda::LayerVersion", "Lambda::Permission", "StepFunctions::StateMachine"),
    }
    assert only(sites, stack, "EC2::VPCEndpoint")["Properties"]["VpcEndpointType"] == "Gateway"


@both
def test_the_endpoint_reads_the_sites_buckets_and_writes_only_its_own(sites: Assembly, stack: str) -> None:
    endpoint = only(sites, stack, "EC2::VPCEndpoint")
    assert text(endpoint["Properties"]["ServiceName"]) == "com.amazonaws.${AWS::Region}.s3"
    tables = {f"${{{name}}}" for name in sites.resources(stack, "AWS::EC2::RouteTable")}
    assert set(map(text, endpoint["Properties"]["RouteTableIds"])) == tables
    reading = [(action, S3 + bucket) for action in ("GetObject", "ListBucket") for bucket in ("ward-data", "ward-lab")]
    own = [
        (action, OWN)
        for action in ("GetObject", "ListBucket", "PutObject", "ListBucketVersions", "DeleteObjectVersion")
    ]
    assert grants(endpoint) == {f"s3:{action} {arn}{end}" for action, arn in (*reading, *own) for end in ("", "/*")}


def test_all_that_reads_data_is_in_the_closed_network(sites: Assembly) -> None:
    subnets = [f"${{{name}}}" for name in sites.resources(SITE, "AWS::EC2::Subnet")]
    functions = sites.resources(SITE, "AWS::Lambda::Function")
    assert list(map(text, functions[TRAIN]["Properties"]["VpcConfig"]["SubnetIds"])) == subnets
    assert set(sites.resources(SITE_WITH_JOBS, "AWS::Lambda::Function")) == {WAKE, COURIER}
    for name in ("Train", "TrainWhenFree", "Compare", "Read"):
        job = sites.definition(SITE_WITH_JOBS)["States"][name]["Parameters"]
        assert (job["VpcConfig"]["Subnets"], job["RoleArn"]) == (subnets, f"${{{JOB_ROLE}.Arn}}")


@both
def test_the_audit_log_cannot_be_replaced_or_deleted_also_without_the_stack(sites: Assembly, stack: str) -> None:
    bucket = only(sites, stack, "S3::Bucket")
    policy = only(sites, stack, "S3::BucketPolicy")
    assert bucket["DeletionPolicy"] == policy["DeletionPolicy"] == "Retain"
    assert all((one["Effect"], one["Principal"]) == ("Deny", {"AWS": "*"}) for one in statements(policy))
    denied = {
        action: one.get("Condition")
        for one in statements(policy)
        if list(map(text, listed(one["Resource"]))) == [f"{OWN}/audit/*"]
        for action in listed(one["Action"])
    }
    assert denied == {
        "s3:DeleteObject": None,
        "s3:DeleteObjectVersion": None,
        "s3:PutObject": {"Null": {"s3:if-none-match": "true"}, "Bool": {"s3:ObjectCreationOperation": "true"}},
    }
    rules = bucket["Properties"]["LifecycleConfiguration"]["Rules"]
    assert {rule.get("Prefix") for rule in rules if "ExpirationInDays" in rule} == {"inbox/", "outbox/", "wakes/"}


@both
def test_only_the_courier_can_use_the_key(sites: Assembly, stack: str) -> None:
    (hidden,) = (one for one in statements(only(sites, stack, "S3::BucketPolicy")) if one.get("Sid") == "HiddenKey")
    assert list(map(text, hidden["Resource"])) == [f"{OWN}/identity/key.pem", f"{OWN}/identity/peer.key"]
    assert set(hidden["Action"]) == {"s3:GetObject", "s3:GetObjectVersion", "s3:PutObject"}
    assert text(hidden["Condition"]["ArnNotEquals"]["aws:PrincipalArn"]) == f"${{{COURIER}Role.Arn}}"


# --- the state machine


@both
def test_the_courier_gets_nothing_from_the_training_but_the_attempts_name(sites: Assembly, stack: str) -> None:
    states = sites.definition(stack)["States"]
    assert states["Send"]["Parameters"]["Payload"].keys() == {"attempt.$", "step", "policy"}
    for name in states.keys() & {"Train", "TrainWhenFree"}:
        assert states[name]["Next"] == "Send"
        assert states[name]["Catch"][-1] == {"ErrorEquals": ["States.ALL"], "ResultPath": None, "Next": "Send"}
    logging = only(sites, stack, "StepFunctions::StateMachine")["Properties"]["LoggingConfiguration"]
    assert not logging.get("IncludeExecutionData")


@both
def test_a_trial_of_reading_does_not_reach_the_courier(sites: Assembly, stack: str) -> None:
    definition = sites.definition(stack)
    first = definition["States"][definition["StartAt"]]
    read = definition["States"]["Read"]
    assert (first["Choices"], first["Default"]) == (
        [{"Variable": "$.attempt", "IsPresent": True, "Next": "Read"}],
        "Ask",
    )
    assert (read["Next"], "Catch" in read) == ("Done", False)


def test_a_job_has_the_deployed_policy_and_the_tickets_time(sites: Assembly) -> None:
    states = sites.definition(SITE_WITH_JOBS)["States"]
    for name, step in (("Train", "work"), ("TrainWhenFree", "work"), ("Compare", "compare"), ("Read", "read")):
        event = event_of({**states[name]["Parameters"]["HyperParameters"], "attempt": "a1"})
        assert event == {"step": step, "attempt": "a1", "policy": states["Ask"]["Parameters"]["Payload"]["policy"]}
    assert states["Train"]["TimeoutSecondsPath"] == "$.seconds"
    assert states["Train"]["Parameters"]["StoppingCondition"] == {"MaxRuntimeInSeconds.$": "$.seconds"}


def test_the_templates_are_within_the_limits_of_aws(sites: Assembly) -> None:
    check_assembly(sites.folder)


# --- the construct in an application of one's own


@pytest.fixture
def app(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> App:
    monkeypatch.delenv("EDGETRAIN_TARGET", raising=False)
    stand_in_site(monkeypatch, tmp_path)
    return App(outdir=str(tmp_path / "out"))


def written(file: Path, **changes: Any) -> Path:
    """Write the policy as TOML. A change to None leaves a setting out."""
    settings = SITE_POLICY | changes
    lines = [f"{name} = {json.dumps(value)}" for name, value in settings.items() if value and name != "tasks"]
    lines += [f'tasks.{name}.data = "{task["data"]}"' for name, task in settings["tasks"].items()]
    file.write_text("\n".join(lines))
    return file


def test_a_site_takes_its_file_and_its_settings_reach_the_function(app: App, tmp_path: Path) -> None:
    stack = Stack(app, "Ward", env=Environment(account=SITE_POLICY["account"]))
    file = written(tmp_path / "site.toml", memory_mb=8192, disk_mb=9000)
    site = Site(Construct(stack, "Research"), "Sepsis", policy=file, architecture=lambda_.Architecture.ARM_64)
    nag.check(app)
    template = app.synth().get_stack_by_name("Ward").template
    assert set(site.functions) == {"SiteWake", "SiteCourier", "SiteTrain"}
    (train,) = (one["Properties"] for one in template["Resources"].values() if "VpcConfig" in one["Properties"])
    assert (train["MemorySize"], train["EphemeralStorage"], train["Architectures"]) == (8192, {"Size": 9000}, ["arm64"])
    outputs = {f"EdgetrainSite{name}" for name in ("Bucket", "Courier", "Wake", "StateMachine", "Policy", "Trial")}
    assert set(template["Outputs"]) == outputs


def test_an_operator_can_be_a_site_in_the_same_stack(app: App, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(federated_training, "build_layers", lambda *_: stand_ins(tmp_path / "others", ""))
    stack = Stack(app, "Both")
    FederatedTraining(stack, "Federation")
    Site(stack, "Site", policy=SITE_POLICY)
    resources = app.synth().get_stack_by_name("Both").template["Resources"].values()
    names = [json.dumps(name) for one in resources if (name := one["Properties"].get("LogGroupName"))]
    assert len(set(names)) == len(names) == 2


def test_a_stack_has_one_site_and_an_application_may_have_more(app: App) -> None:
    stack = Stack(app, "Ward")
    Site(Construct(stack, "Deep"), "First", policy=SITE_POLICY)
    Site(Stack(stack, "Other"), "Second", policy=SITE_POLICY)
    with pytest.raises(SiteInvalid, match="stack Ward has a Site already"):
        Site(stack, "Third", policy=SITE_POLICY)


SERVER: dict[str, Any] = {"account": None, "data_key": None, "tasks": {"sepsis": {"data": "sepsis"}}}


@pytest.mark.parametrize(
    ("changes", "words"),
    [
        ({"account": "444455556666"}, "the policy is for account 444455556666, and the stack for 111122223333"),
        (SERVER, "the site is a server and needs no stack"),
        ({"instance_typ": "ml.m5.large"}, "did you mean instance_type"),
    ],
)
def test_a_refused_site_adds_nothing(app: App, tmp_path: Path, changes: dict[str, Any], words: str) -> None:
    stack = Stack(app, "Ward", env=Environment(account=SITE_POLICY["account"]))
    with pytest.raises(SiteInvalid, match=words):
        Site(stack, "Site", policy=written(tmp_path / "site.toml", **changes))
    assert stack.node.children == []


# --- a site or the operator's application

AWS = aws_target("x86_64")
EMBEDDED: dict[str, Any] = {"api": "http://127.0.0.1:4566/api"}


@pytest.fixture
def file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Return the default place of a policy, for an owner with the credentials of the site's account."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv(ACCOUNT_VARIABLE, SITE_POLICY["account"])
    return tmp_path / "site.toml"


def chosen(target: Target = AWS, **context: str) -> str | None:
    """Return the name of the site that the application would be."""
    policy = read_site_policy(App(context=context).node, target)
    return None if policy is None else policy.name


def test_a_policy_in_the_folder_makes_a_site_on_aws_and_says_so(file: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert chosen() is None
    written(file)
    assert (chosen(site="none"), capsys.readouterr().err) == (None, "")
    assert chosen() == "north"
    assert "`-c site=none` gives the operator's" in capsys.readouterr().err


def test_in_the_embedded_cloud_it_makes_a_site_only_of_a_further_account(
    file: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    written(file, **EMBEDDED)
    monkeypatch.delenv(ACCOUNT_VARIABLE)
    assert chosen(host_target()) is None
    monkeypatch.setenv(ACCOUNT_VARIABLE, "123456789012")
    assert chosen(host_target()) is None
    monkeypatch.setenv(ACCOUNT_VARIABLE, "111122223333")
    assert chosen(host_target()) == "north"


def test_a_policy_that_is_given_comes_before_that_in_the_folder(file: Path) -> None:
    written(file)
    assert chosen(site=str(written(file.with_name("south.toml"), name="south"))) == "south"
    assert chosen(host_target(), site=json.dumps(SITE_POLICY | EMBEDDED | {"name": "west"})) == "west"


def test_credentials_of_another_account_are_refused(file: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    written(file)
    monkeypatch.setenv(ACCOUNT_VARIABLE, "123456789012")
    with pytest.raises(SiteInvalid, match="for account 111122223333, and your credentials for 123456789012"):
        chosen()
    monkeypatch.delenv(ACCOUNT_VARIABLE)  # a synthesis needs no credentials
    assert chosen() == "north"


@pytest.mark.parametrize(("changes", "place"), [(SERVER, "a server"), (EMBEDDED, "the embedded cloud")])
def test_a_policy_for_another_place_is_not_deployed_to_aws(
    file: Path, capsys: pytest.CaptureFixture[str], changes: dict[str, Any], place: str
) -> None:
    written(file, **changes)
    assert chosen() is None
    assert f"site.toml is not used here, because it is for {place}" in capsys.readouterr().err
    with pytest.raises(SiteInvalid, match=f"that of a site in {place}"):
        chosen(site=str(file))


@pytest.mark.usefixtures("file")
@pytest.mark.parametrize(("given", "words"), [("south.toml", r"south\.toml"), ("{name", "site is not valid JSON")])
def test_a_policy_that_cannot_be_read_is_named(given: str, words: str) -> None:
    with pytest.raises(SiteInvalid, match=words):
        chosen(site=given)
