"""The endpoints' stack: the endpoints of a new deployment, the replacements when settings change,
and the container's grants.
"""

import json
from operator import attrgetter
from pathlib import Path
from typing import Any

import pytest

from edgetrain.cloud.outputs import parse_endpoints
from edgetrain.common.application import artifacts
from edgetrain.deployment.targets import aws_target
from edgetrain.errors import UsageError
from edgetrain.tasks.builtin.objects import detector_spec
from stacks.packaging.serving import FirstModel, ServingArtifacts, build_image_context
from tests.helpers.fakes.checkouts import write_checkout
from tests.helpers.templates import assemblies
from tests.helpers.templates.reading import INFERENCE, Assembly, listed, short, statements, text

IMAGE_URI = "123456789012.dkr.ecr.eu-west-1.amazonaws.com/edgetrain/serve:v1"
#: Names that are equal without their punctuation or case, and names of other constructs.
NAMES = ("objects", "my-pumps", "my_pumps", "mypumps", "myPumps", "shared", "image", "default", "2nd")


def synthesise(folder: Path, **context: str) -> Assembly:
    """Synthesise only storage and endpoints."""
    from stacks import nag
    from stacks.application import make_app
    from stacks.inference import InferenceStack
    from stacks.serving import read_serving_settings
    from stacks.storage import StorageStack

    app = make_app(outdir=str(folder / "out"), context=context)
    storage = StorageStack(app, "EdgetrainStorage").storage
    (folder / "image" / "training_jobs").mkdir(parents=True)
    (folder / "image" / "training_jobs" / "Dockerfile").write_text("FROM scratch\n")
    (folder / "model.tar.gz").write_bytes(b"a model")
    artifacts = ServingArtifacts(
        image=folder / "image",
        training_image=folder / "image",
        first_models={"objects": FirstModel(folder / "model.tar.gz", detector_spec(("cat",)))},
    )
    InferenceStack(app, INFERENCE, storage=storage, serving=read_serving_settings(app), artifacts=artifacts)
    nag.check(app)
    app.synth()
    return Assembly(folder / "out")


@pytest.fixture(scope="module")
def own(tmp_path_factory: pytest.TempPathFactory) -> Assembly:
    """Synthesise the whole application, with own endpoints for both detectors."""
    return assemblies.synthesise(aws_target("x86_64"), tmp_path_factory.mktemp("own"), endpoints="yes")


@pytest.fixture(scope="module")
def instances(tmp_path_factory: pytest.TempPathFactory) -> Assembly:
    return synthesise(tmp_path_factory.mktemp("instances"), endpoints="yes", instance_type="ml.c5.large")


@pytest.fixture(scope="module")
def ready_image(tmp_path_factory: pytest.TempPathFactory) -> Assembly:
    settings = {"image_uri": IMAGE_URI, "serverless_memory": "1024", "serverless_concurrency": "2"}
    return synthesise(tmp_path_factory.mktemp("image"), serve=",".join(NAMES), **settings)


def only(assembly: Assembly, kind: str, task: str = "Objects") -> tuple[str, dict[str, Any]]:
    """Return the resource of a served task."""
    found = assembly.resources(INFERENCE, kind).items()
    ((name, resource),) = ((name, entry) for name, entry in found if name.startswith(task))
    return name, resource["Properties"]


def test_by_default_there_is_only_the_shared_endpoint_and_no_first_model(aws: Assembly) -> None:
    assert list(aws.resources(INFERENCE, "AWS::SageMaker::Endpoint")) == ["SharedServerlessEndpoint"]
    _, model = only(aws, "AWS::SageMaker::Model", "Shared")
    assert "ModelDataUrl" not in model["PrimaryContainer"]


def test_the_api_and_the_alarms_know_own_endpoints(own: Assembly) -> None:
    functions = own.resources("EdgetrainEdge", "AWS::Lambda::Function").values()
    variables = {
        name: text(value)
        for function in functions
        for name, value in function["Properties"].get("Environment", {}).get("Variables", {}).items()
    }
    tasks = ("Objects", "Detection")
    assert json.loads(variables["ENDPOINTS"]) == {
        task.lower(): f"${{{task}ServerlessEndpoint.EndpointName}}" for task in tasks
    }
    assert json.loads(variables["FIRST_VERSIONS"]) == {"objects": 1, "detection": None}
    assert json.loads(variables["FIRST_LABELS"]) == [
        {"task": "objects", "version": 1, "labels": ["cat", "cup"], "min_score": 0.4}
    ]
    invoked = {
        frozenset(map(text, listed(statement["Resource"])))
        for one in own.resources("EdgetrainEdge", "AWS::IAM::Role").values()
        for statement in statements(one)
        if "sagemaker:InvokeEndpoint" in listed(statement["Action"])
    }
    assert invoked == {frozenset(f"${{{task}ServerlessEndpoint}}" for task in (*tasks, "Shared"))}
    alarms = " ".join(own.resources("EdgetrainObservability", "AWS::CloudWatch::Alarm"))
    assert all(f"{task}Endpoint{kind}" in alarms for task in tasks for kind in ("Errors", "Latency"))


def test_serverless_by_default(own: Assembly) -> None:
    name, config = only(own, "AWS::SageMaker::EndpointConfig")
    (variant,) = config["ProductionVariants"]
    assert name == "ObjectsServerlessConfig"
    assert variant["ServerlessConfig"] == {"MaxConcurrency": 2, "MemorySizeInMB": 3072}
    assert text(variant["ModelName"]) == "${ObjectsModel.ModelName}"
    assert "InstanceType" not in variant


def test_instances_by_configuration(instances: Assembly) -> None:
    name, config = only(instances, "AWS::SageMaker::EndpointConfig")
    (variant,) = config["ProductionVariants"]
    assert name == "ObjectsInstanceConfig"
    assert (variant["InstanceType"], variant["InitialInstanceCount"]) == ("ml.c5.large", 1)
    assert "ServerlessConfig" not in variant


def test_switching_replaces_the_endpoint_and_nothing_that_it_needs_not(own: Assembly, instances: Assembly) -> None:
    """SageMaker cannot convert an endpoint with instances into a serverless one.

    A new logical id creates a new endpoint.
    """
    one, other = (set(assembly.template(INFERENCE)["Resources"]) for assembly in (own, instances))
    # Only `own` has the stacks that read the parameter `Names`.
    assert {short(name) for name in one - other} == {"Names"} | {
        f"{task}Serverless{part}" for task in ("Objects", "Detection") for part in ("Config", "Endpoint")
    }
    assert {short(name) for name in other - one} == {
        f"{task}Instance{part}" for task in ("Objects", "Detection") for part in ("Config", "Endpoint")
    }


def test_the_endpoint_is_changed_in_place(own: Assembly) -> None:
    """CloudFormation can update its only property. Every change creates a new configuration."""
    _, endpoint = only(own, "AWS::SageMaker::Endpoint")
    assert {name: text(value) for name, value in endpoint.items()} == {
        "EndpointConfigName": "${ObjectsServerlessConfig.EndpointConfigName}"
    }


def test_the_model_comes_with_the_template_and_names_no_version(own: Assembly) -> None:
    """CloudFormation does not know the live version (docs/adr/0008)."""
    _, model = only(own, "AWS::SageMaker::Model")
    container = model["PrimaryContainer"]
    assert set(container) == {"Image", "ModelDataUrl", "Environment"}
    assert container["ModelDataUrl"]["Fn::Sub"].startswith("s3://cdk-hnb659fds-assets-")
    assert {name: text(value) for name, value in container["Environment"].items()} == {
        "EDGETRAIN_TASK": "objects",
        "MODELS_BUCKET": "${ModelsBucket}",
        "LEDGER_TABLE": "${LedgerTable}",
        "AWS_DEFAULT_REGION": "${AWS::Region}",
    }
    assert "/models/" not in container["ModelDataUrl"]["Fn::Sub"]


def test_a_task_without_a_first_model_waits_for_one_that_is_trained(own: Assembly) -> None:
    _, model = only(own, "AWS::SageMaker::Model", "Detection")
    assert set(model["PrimaryContainer"]) == {"Image", "Environment"}
    assert model["PrimaryContainer"]["Environment"]["EDGETRAIN_TASK"] == "detection"


def test_the_output_is_the_endpoints_name(own: Assembly) -> None:
    outputs = {name: text(output["Value"]) for name, output in own.template(INFERENCE)["Outputs"].items()}
    assert outputs["ObjectsEndpoint"] == "${ObjectsServerlessEndpoint.EndpointName}"


def test_any_task_can_have_an_endpoint_that_clients_find(ready_image: Assembly) -> None:
    template = ready_image.template(INFERENCE)
    resources = template["Resources"]
    flat = {name: output["Value"] for name, output in template["Outputs"].items()}

    def task_of(name: Any) -> str | None:
        config = resources[name["Fn::GetAtt"][0]]["Properties"]["EndpointConfigName"]
        model = resources[config["Fn::GetAtt"][0]]["Properties"]["ProductionVariants"][0]["ModelName"]
        return resources[model["Fn::GetAtt"][0]]["Properties"]["PrimaryContainer"]["Environment"].get("EDGETRAIN_TASK")

    assert {task: task_of(name) for task, name in parse_endpoints(flat).items()} == {task: task for task in NAMES}
    assert task_of(flat["SharedEndpoint"]) is None


def test_the_shared_endpoint_waits_until_the_others_have_released_their_concurrency(own: Assembly) -> None:
    waits_for = own.resources(INFERENCE, "AWS::SageMaker::Endpoint")["SharedServerlessEndpoint"]["DependsOn"]
    assert set(map(short, waits_for)) == {"ObjectsServerlessEndpoint", "DetectionServerlessEndpoint"}


# --- the image


def image_assets(assembly: Assembly) -> dict[str, Any]:
    return json.loads((assembly.folder / f"{INFERENCE}.assets.json").read_text()).get("dockerImages", {})


def test_the_image_is_the_dockerfiles_target(own: Assembly) -> None:
    ((tag, asset),) = image_assets(own).items()
    source = asset["source"]
    assert (source["dockerFile"], source["dockerBuildTarget"]) == ("training_jobs/Dockerfile", "serve")
    assert source["platform"] == "linux/amd64"
    # Endpoints refuse OCI's media types, which are BuildKit's default.
    assert source["dockerOutputs"] == ["type=image,oci-mediatypes=false"]
    _, model = only(own, "AWS::SageMaker::Model")
    assert model["PrimaryContainer"]["Image"]["Fn::Sub"].endswith(f":{tag}")


def test_a_ready_image_needs_no_docker(ready_image: Assembly) -> None:
    assert image_assets(ready_image) == {}
    _, model = only(ready_image, "AWS::SageMaker::Model")
    assert model["PrimaryContainer"]["Image"] == IMAGE_URI
    pulls = [statement for statement in role(ready_image) if "ecr:BatchGetImage" in listed(statement["Action"])]
    (resource,) = {text(statement["Resource"]) for statement in pulls}
    assert resource == "arn:${AWS::Partition}:ecr:eu-west-1:123456789012:repository/edgetrain/serve"


def test_memory_and_concurrency_by_configuration(ready_image: Assembly) -> None:
    _, config = only(ready_image, "AWS::SageMaker::EndpointConfig")
    assert config["ProductionVariants"][0]["ServerlessConfig"] == {"MaxConcurrency": 2, "MemorySizeInMB": 1024}


def checkout(folder: Path) -> Path:
    """Create a project with one file for each part of the build context, and some others."""
    write_checkout(folder, artifacts.SERVING_IMAGE)
    for name in (
        "tests/test.py",
        "docs/page.md",
        "edgetrain/deployment/cloud.py",
        "training_jobs/site/main.py",
        "README.md",
    ):
        path = folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(name)
    return folder


def test_the_context_has_exactly_the_images_files(tmp_path: Path) -> None:
    project = checkout(tmp_path / "project")
    context = build_image_context(tmp_path / "cache", project)
    held = {path.relative_to(context).as_posix() for path in context.rglob("*") if path.is_file()}
    assert {"training_jobs/Dockerfile", "requirements/serve.lock", "edgetrain/contracts/module.py"} <= held
    assert not [
        name for name in held if name.startswith(("tests/", "docs/", "edgetrain/deployment", "training_jobs/site"))
    ]


def test_the_images_tag_depends_only_on_its_content(tmp_path: Path) -> None:
    project = checkout(tmp_path / "project")
    before = build_image_context(tmp_path / "cache", project)
    for name in (
        "tests/test.py",
        "docs/page.md",
        "edgetrain/deployment/cloud.py",
        "README.md",
        "training_jobs/site/main.py",
    ):
        (project / name).write_text("changed")
    assert build_image_context(tmp_path / "cache", project) == before
    for name in ("edgetrain/errors.py", "training_jobs/Dockerfile", "requirements/serve.lock"):
        (project / name).write_text("changed")
        after = build_image_context(tmp_path / "cache", project)
        assert after != before, name
        before = after


# --- grants of the container


def role(assembly: Assembly, task: str = "Objects") -> list[dict[str, Any]]:
    _, properties = only(assembly, "AWS::IAM::Role", task)
    (trust,) = properties["AssumeRolePolicyDocument"]["Statement"]
    assert trust["Principal"] == {"Service": "sagemaker.amazonaws.com"}
    assert "ManagedPolicyArns" not in properties
    return list(statements({"Properties": properties}))


def test_the_role_pulls_one_repository_reads_two_places_and_writes_its_log(own: Assembly) -> None:
    found: dict[str, set[str]] = {}
    for statement in role(own):
        assert statement["Effect"] == "Allow"
        for action in listed(statement["Action"]):
            found.setdefault(action, set()).update(written(resource) for resource in listed(statement["Resource"]))
    logs = {"arn:${AWS::Partition}:logs:${AWS::Region}:${AWS::AccountId}:log-group:/aws/sagemaker/Endpoints/*"}
    repository = {
        "arn:${AWS::Partition}:ecr:${AWS::Region}:${AWS::AccountId}:repository/"
        "cdk-hnb659fds-container-assets-${AWS::AccountId}-${AWS::Region}"
    }
    (asset,) = (
        resource for resource in found.pop("s3:GetObject") if resource != "${ModelsBucket.Arn}/models/objects/*"
    )
    assert asset.startswith("arn:${AWS::Partition}:s3:::cdk-hnb659fds-assets-${AWS::AccountId}-${AWS::Region}/")
    assert "*" not in asset
    assert found == {
        "ecr:GetAuthorizationToken": {"*"},
        "ecr:BatchCheckLayerAvailability": repository,
        "ecr:BatchGetImage": repository,
        "ecr:GetDownloadUrlForLayer": repository,
        "s3:ListBucket": {"${ModelsBucket.Arn}"},
        "dynamodb:PutItem": {"${LedgerTable.Arn}"},
        "logs:CreateLogGroup": logs,
        "logs:CreateLogStream": logs,
        "logs:DescribeLogStreams": logs,
        "logs:PutLogEvents": logs,
        "cloudwatch:PutMetricData": {"*"},
    }


def written(value: Any) -> str:
    """Return the result of `text` after CloudFormation's substitutions."""
    if isinstance(value, dict) and "Fn::Join" in value:
        separator, parts = value["Fn::Join"]
        return separator.join(map(written, parts))
    return str(value["Fn::Sub"]) if isinstance(value, dict) and "Fn::Sub" in value else text(value)


def test_published_models_belong_to_the_task(own: Assembly) -> None:
    reads = [written(r) for s in role(own) if "s3:GetObject" in listed(s["Action"]) for r in listed(s["Resource"])]
    assert "${ModelsBucket.Arn}/models/objects/*" in reads
    (condition,) = [s["Condition"] for s in role(own) if "s3:ListBucket" in listed(s["Action"])]
    assert listed(condition["StringLike"]["s3:prefix"]) == ["models/objects/*"]


def test_the_shared_endpoint_reads_no_weights_and_no_programs(own: Assembly) -> None:
    reads = {written(r) for s in role(own, "Shared") if s["Action"] == "s3:GetObject" for r in listed(s["Resource"])}
    files = [
        "served.json",
        "manifest.json",
        "model.tflite",
        "task.json",
        "detector.json",
        "self_test.json",
        "model.onnx",
        "onnx.json",
        "golden.jpg",
        "reference.json",
    ]
    assert reads == {f"${{ModelsBucket.Arn}}/models/*/{name}" for name in files}


def test_a_container_writes_only_counts(own: Assembly) -> None:
    (condition,) = [one["Condition"] for one in role(own, "Shared") if "dynamodb" in str(one["Action"])]
    assert condition["ForAllValues:StringLike"] == {"dynamodb:LeadingKeys": ["COUNTS"]}


def test_metrics_go_into_one_namespace(own: Assembly) -> None:
    (statement,) = (statement for statement in role(own) if "cloudwatch:PutMetricData" in listed(statement["Action"]))
    assert statement["Condition"] == {"StringEquals": {"cloudwatch:namespace": "/aws/sagemaker/Endpoints"}}


# --- values in the context


@pytest.mark.parametrize(
    ("context", "sentence"),
    [
        ({"serve": "a/b"}, "serve is 'a/b': expected the names of one or more tasks"),
        ({"serve": "objects,*"}, "serve is 'objects,*'"),
        ({"shared_instance_type": "c5"}, "shared_instance_type is 'c5'"),
        ({"serve": " , "}, "serve is"),
        ({"serve": "a", "instance_type": "c5.large"}, "instance_type is 'c5.large': expected one like ml.c5.large"),
        ({"serve": "a", "instance_type": "ml.c5.large; rm"}, "instance_type is"),
        ({"instance_type": "ml.c5.large"}, "instance_type has no effect"),
        ({"serverless_memory": "1000"}, "serverless_memory is '1000': expected one of 1024"),
        ({"serverless_concurrency": "0"}, "serverless_concurrency is '0': expected a whole number from 1 to 200"),
        ({"serverless_concurrency": "many"}, "serverless_concurrency is 'many'"),
        ({"serverless_concurrency": "201"}, "serverless_concurrency is '201'"),
        ({"image_uri": "python:3.13"}, "image_uri is 'python:3.13': expected ACCOUNT.dkr.ecr.REGION"),
        ({"image_uri": "123456789012.dkr.ecr.eu-west-1.amazonaws.com/serve"}, "image_uri is"),
    ],
)
def test_a_wrong_word_is_one_sentence(context: dict[str, str], sentence: str) -> None:
    from stacks.application import make_app
    from stacks.serving import read_serving_settings

    with pytest.raises(UsageError) as raised:
        read_serving_settings(make_app(context=context))
    assert sentence in str(raised.value)


@pytest.mark.parametrize(
    ("context", "field", "value"),
    [
        ({}, "tasks", ()),
        ({"endpoints": ""}, "tasks", ()),
        ({"endpoints": "yes"}, "tasks", ("objects", "detection")),
        ({"endpoints": "yes", "serve": "a"}, "tasks", ("a",)),
        ({"serve": "objects, objects"}, "tasks", ("objects",)),
        ({"serve": "a", "instance_type": "ml.g4dn.2xlarge"}, "own.kind", "Instance"),
        ({"serve": "a", "instance_type": "ml.c5.large"}, "shared.kind", "Serverless"),
        ({"shared_instance_type": "ml.c5.large"}, "shared.kind", "Instance"),
        ({"serve": "objects"}, "shared.max_concurrency", 4),
        ({"serve": "a,b,c"}, "own.max_concurrency", 2),
        ({"serve": ",".join("abcdefghijk")}, "own.max_concurrency", 1),
        ({"instance_type": ""}, "own.kind", "Serverless"),
        ({"serverless_memory": "6144"}, "own.memory_mb", 6144),
        ({"serverless_memory": 2048}, "own.memory_mb", 2048),
        ({"image_uri": f"{IMAGE_URI.rpartition(':')[0]}@sha256:{'0' * 64}"}, "own.instance_type", None),
    ],
)
def test_what_it_may_say(context: dict[str, Any], field: str, value: Any) -> None:
    from stacks.application import make_app
    from stacks.serving import read_serving_settings

    assert attrgetter(field)(read_serving_settings(make_app(context=context))) == value
