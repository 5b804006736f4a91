"""Deploy a cloud assembly through the cloud's API, as the CDK's command line does.

There are three steps: create the part of the CDK's bootstrap stack that has the bucket for assets, upload the assets,
and create or update each stack after its dependencies. It is all done with boto3, so it needs no Node.js.

A *cloud assembly* is the folder that the CDK synthesises. Its manifest lists *artifacts*: stacks, lists of assets
(files and container images), and stages, which are nested assemblies. A `Place` is an account with a region. One
embedded cloud can have several, and `FIRST` is the default.

boto3 and botocore are imported inside functions, so that importing this module does not load them.
"""

import hashlib
import io
import json
import time
import zipfile
from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import dataclass
from fnmatch import fnmatchcase
from graphlib import TopologicalSorter
from pathlib import Path
from typing import Any, Final

from localcloud.errors import CloudNotRunning, DeploymentFailed
from localcloud.place import FIRST, PARTITION, Place

Progress = Callable[[str], None]

#: The file of a cloud assembly that lists its artifacts.
MANIFEST: Final = "manifest.json"
#: The types of artifacts in the manifest.
STACK: Final = "aws:cloudformation:stack"
ASSETS: Final = "cdk:asset-manifest"
STAGE: Final = "cdk:cloud-assembly"
CAPABILITIES: Final = ("CAPABILITY_IAM", "CAPABILITY_NAMED_IAM", "CAPABILITY_AUTO_EXPAND")
#: The pause between two requests for a stack's status.
LOOK_SECONDS: Final = 0.1
DONE: Final = frozenset({"CREATE_COMPLETE", "UPDATE_COMPLETE"})
#: Statuses from which a stack can only be deleted and created again.
DEAD: Final = frozenset(
    {"ROLLBACK_COMPLETE", "ROLLBACK_FAILED", "CREATE_FAILED", "DELETE_FAILED", "REVIEW_IN_PROGRESS"}
)
# The earliest time that a zip file can store. With a fixed time, the same files give the same bytes.
EPOCH: Final = (1980, 1, 1, 0, 0, 0)

TOOLKIT: Final = "CDKToolkit"
# The CDK's default qualifier, which is part of the names of its bootstrap resources.
QUALIFIER: Final = "hnb659fds"
#: The bucket for the files of deployments: its name with placeholders, and its name in the default account.
STAGING: Final = f"cdk-{QUALIFIER}-assets-${{AWS::AccountId}}-${{AWS::Region}}"
STAGING_BUCKET: Final = f"cdk-{QUALIFIER}-assets-{FIRST.account}-{FIRST.region}"
#: The check in templates that `cdk bootstrap` was run: section -> entry.
BOOTSTRAP_CHECK: Final = {"Parameters": "BootstrapVersion", "Rules": "CheckBootstrapVersion"}


@dataclass(frozen=True, kw_only=True)
class StackArtifact:
    """A stack of an assembly. `template` is adapted to this cloud's account and region."""

    name: str
    template: Mapping[str, Any]
    parameters: Mapping[str, str]
    tags: Mapping[str, str]


def deploy(
    endpoint: str,
    assembly: Path,
    progress: Progress,
    only: Collection[str] | None = None,
    place: Place = FIRST,
    *,
    warn: Progress | None = None,
) -> dict[str, str]:
    """Publish an assembly's files and deploy its stacks one after the other. Unchanged ones are skipped.

    Args:
        endpoint: The URL of the cloud.
        assembly: The folder of the cloud assembly, such as cdk.out.
        progress: Called with each line of progress.
        only: Names or patterns of stacks (`*Api`), which are deployed with their dependencies. Default: all.
        place: The account and region that answer at `endpoint`.
        warn: Called with each warning. Default: `progress`.

    Returns:
        The status of each stack, by its name.

    Raises:
        DeploymentFailed: the assembly has no such stack, or a deployment failed and was rolled back.
        CloudNotRunning: the endpoint does not answer.
    """
    from botocore.exceptions import EndpointConnectionError

    clients = _Clients(endpoint, place)
    manifest = _selected(assembly, only)
    warn = warn or progress
    for account, region in sorted(environments(manifest, place)):
        warn(f"deploying stacks for {account} in {region} as if they were for {place.account} in {place.region}")
    try:
        _ensure_toolkit(clients)
        _publish(clients, assembly, manifest, progress)
        return {stack.name: _deploy_stack(clients, stack, progress) for stack in _stacks(manifest, assembly, place)}
    except EndpointConnectionError as error:
        raise CloudNotRunning(f"no cloud responds at {endpoint}", "start one with `python -m localcloud up`") from error


def stacks_of(assembly: Path, only: Collection[str] | None = None) -> list[StackArtifact]:
    """Return the stacks that `deploy` would deploy, in the same order.

    Raises:
        DeploymentFailed: the assembly has no such stack.
    """
    return list(_stacks(_selected(assembly, only), assembly, FIRST))


def read_outputs(endpoint: str, place: Place = FIRST) -> dict[str, dict[str, str]]:
    """Return the outputs of all existing stacks of a cloud: stack -> output -> value."""
    described = _Clients(endpoint, place).cloudformation.describe_stacks()["Stacks"]
    return {
        stack["StackName"]: {output["OutputKey"]: output["OutputValue"] for output in stack.get("Outputs", [])}
        for stack in described
        if stack["StackName"] != TOOLKIT and stack["StackStatus"] not in DEAD
    }


def _selected(assembly: Path, only: Collection[str] | None) -> Mapping[str, Any]:
    """Return the manifest with only these stacks and their dependencies: other stacks, and files.

    Raises:
        DeploymentFailed: the assembly has no such stack.
    """
    manifest: dict[str, Any] = json.loads((assembly / MANIFEST).read_text())
    artifacts = manifest.get("artifacts", {})
    stacks = {name: artifact for name, artifact in artifacts.items() if artifact["type"] == STACK}
    if not stacks:
        raise DeploymentFailed(f"{assembly} has no stacks", _stages(assembly, artifacts))
    if only is None:
        return manifest
    wanted = []
    reached = {}
    for pattern in only:
        matching = [name for name, artifact in stacks.items() if _is_named(name, artifact, pattern)]
        if not matching:
            raise DeploymentFailed(f"the assembly has no stack named {pattern}", f"its stacks are {', '.join(stacks)}")
        wanted += matching
    # This follows the dependencies of dependencies, too.
    while wanted:
        name = wanted.pop()
        if name not in reached:
            reached[name] = artifacts[name]
            wanted += artifacts[name].get("dependencies", [])
    return {**manifest, "artifacts": reached}


def _is_named(name: str, artifact: Mapping[str, Any], pattern: str) -> bool:
    names = {name, artifact.get("displayName", name), artifact["properties"].get("stackName", name)}
    return any(fnmatchcase(known, pattern) for known in names)


def _stages(assembly: Path, artifacts: Mapping[str, Any]) -> str:
    """Return a hint on how to deploy an application with stages; empty if it has none."""
    folders = [artifact["properties"]["directoryName"] for artifact in artifacts.values() if artifact["type"] == STAGE]
    return " or ".join(f"deploy a stage with `--app {assembly / folder}`" for folder in folders)


class _Clients:
    """boto3 clients of one endpoint."""

    def __init__(self, endpoint: str, place: Place) -> None:
        self.endpoint = endpoint
        self.place = place
        self.staging_bucket = _fill_placeholders(STAGING, place)
        from boto3.session import Session
        from botocore.config import Config

        # The credentials are placeholders, so the user's own are never sent. `proxies={}` ignores the proxies of the
        # environment, because the cloud runs on this machine.
        session = Session(aws_access_key_id="localcloud", aws_secret_access_key="localcloud", region_name=place.region)  # noqa: S106
        config = Config(read_timeout=300, retries={"mode": "standard", "total_max_attempts": 3}, proxies={})
        self.s3: Any = session.client("s3", endpoint_url=endpoint, config=config)
        self.cloudformation: Any = session.client("cloudformation", endpoint_url=endpoint, config=config)
        self.ecr: Any = session.client("ecr", endpoint_url=endpoint, config=config)


# --- files


def _ensure_toolkit(clients: _Clients) -> None:
    """Create the stack with the bucket for assets, unless it exists."""
    if _find(clients, TOOLKIT) is None:
        template = json.dumps(_toolkit_template(clients.staging_bucket))
        clients.cloudformation.create_stack(StackName=TOOLKIT, TemplateBody=template)
        _wait(clients, TOOLKIT, seen=set())


def _toolkit_template(bucket: str) -> dict[str, Any]:
    """Return the parts of `cdk bootstrap`'s stack that a deployment needs.

    They have the same logical ids as there, so that a later `cdk bootstrap` can add the rest.
    """
    return {
        "Description": "The part of the CDK's bootstrap stack that the embedded cloud needs",
        "Resources": {
            "StagingBucket": {
                "Type": "AWS::S3::Bucket",
                "Properties": {"BucketName": bucket},
                "UpdateReplacePolicy": "Retain",
                "DeletionPolicy": "Retain",
            },
        },
        "Outputs": {"BucketName": {"Value": {"Ref": "StagingBucket"}}},
    }


def _publish(clients: _Clients, assembly: Path, manifest: Mapping[str, Any], progress: Progress) -> None:
    """Upload every file asset to the bucket that the templates name, and check that every image exists."""
    for artifact in manifest["artifacts"].values():
        if artifact["type"] != ASSETS:
            continue
        listed = _read(assembly / artifact["properties"]["file"], manifest, clients.place)
        for asset in listed.get("dockerImages", {}).values():
            for destination in asset["destinations"].values():
                _find_image(clients, destination["repositoryName"], destination["imageTag"])
        for asset in listed.get("files", {}).values():
            source = assembly / asset["source"]["path"]
            for destination in asset["destinations"].values():
                bucket, key = (
                    _fill_placeholders(destination[name], clients.place) for name in ("bucketName", "objectKey")
                )
                if bucket != clients.staging_bucket:  # for an application with a custom bootstrap stack
                    _ensure_bucket(clients, bucket)
                # The CDK names an asset by the hash of its content, so an existing one is up to date.
                if not _exists(clients, bucket, key):
                    progress(f"publishing {asset.get('displayName', source.name)}")
                    clients.s3.put_object(Bucket=bucket, Key=key, Body=_content(source, asset["source"]["packaging"]))


def _ensure_bucket(clients: _Clients, bucket: str) -> None:
    if bucket not in {listed["Name"] for listed in clients.s3.list_buckets()["Buckets"]}:
        clients.s3.create_bucket(Bucket=bucket, **clients.place.bucket_location())


def _find_image(clients: _Clients, repository: str, tag: str) -> None:
    """Check that ECR has an image, as the CDK's command line does before it builds one.

    Nothing is built here. The embedded ECR reports the images whose programs the cloud can run as processes.

    Raises:
        DeploymentFailed: the image does not exist.
    """
    from botocore.exceptions import ClientError

    try:
        clients.ecr.describe_images(
            repositoryName=_fill_placeholders(repository, clients.place), imageIds=[{"imageTag": tag}]
        )
    except ClientError as error:
        raise DeploymentFailed(
            f"the container image {tag} does not belong to an assembly that the embedded cloud can run"
        ) from error


def _fill_placeholders(text: str, place: Place) -> str:
    """Fill in the environment's placeholders in a name."""
    for name, value in (("Partition", PARTITION), ("AccountId", place.account), ("Region", place.region)):
        text = text.replace(f"${{AWS::{name}}}", value)
    return text


def _read(file: Path, manifest: Mapping[str, Any], place: Place) -> dict[str, Any]:
    """Read a file of an assembly, and replace its accounts and regions by those of this cloud."""
    # The text is searched as a whole, because accounts and regions also occur inside ARNs and names of buckets.
    text = file.read_text()
    for account, region in environments(manifest, place):
        text = text.replace(account, place.account).replace(region, place.region)
    read: dict[str, Any] = json.loads(text)
    return read


def environments(manifest: Mapping[str, Any], place: Place = FIRST) -> set[tuple[str, str]]:
    """Return the accounts and regions, other than this cloud's, that the stacks name; `unknown-...` means any."""
    named = {str(artifact.get("environment", "")) for artifact in manifest["artifacts"].values()}
    # An environment is `aws://ACCOUNT/REGION`. `[::2]` takes the parts before and after the slash.
    pairs = {name.removeprefix("aws://").partition("/")[::2] for name in named if name}
    return pairs - {(place.account, place.region), ("unknown-account", "unknown-region")}


def _exists(clients: _Clients, bucket: str, key: str) -> bool:
    from botocore.exceptions import ClientError

    try:
        clients.s3.head_object(Bucket=bucket, Key=key)
    except ClientError as error:
        if error.response["ResponseMetadata"]["HTTPStatusCode"] == 404:
            return False
        raise
    return True


def _content(source: Path, packaging: str) -> bytes:
    """Return a file's content, or a folder as a zip file without times."""
    if packaging == "file":
        return source.read_bytes()
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w", zipfile.ZIP_DEFLATED) as archive:
        for path in sorted(path for path in source.rglob("*") if path.is_file()):
            info = zipfile.ZipInfo(path.relative_to(source).as_posix(), EPOCH)
            info.external_attr = path.stat().st_mode << 16  # as the CDK's command line does
            info.compress_type = zipfile.ZIP_DEFLATED
            archive.writestr(info, path.read_bytes())
    return buffer.getvalue()


# --- stacks


def _stacks(manifest: Mapping[str, Any], assembly: Path, place: Place) -> Iterator[StackArtifact]:
    """List the assembly's stacks, each after its dependencies."""
    artifacts = manifest["artifacts"]
    order = TopologicalSorter({name: artifact.get("dependencies", []) for name, artifact in artifacts.items()})
    for name in order.static_order():
        # The order also has lists of assets, and any dependency that the manifest names without describing it.
        artifact = artifacts.get(name)
        if artifact is None or artifact["type"] != STACK:
            continue
        properties = artifact["properties"]
        yield StackArtifact(
            name=properties.get("stackName", name),
            template=_read(assembly / properties["templateFile"], manifest, place),
            parameters=properties.get("parameters", {}),
            tags=properties.get("tags", {}),
        )


def _upload_template(clients: _Clients, template: Mapping[str, Any]) -> str:
    """Upload a template and return its URL.

    The check for a bootstrap stack is removed, because only parts of that stack exist here.
    """
    # Each section is copied, so that the caller's template stays unchanged.
    document = {
        section: dict(entries) if isinstance(entries, dict) else entries for section, entries in template.items()
    }
    for section, name in BOOTSTRAP_CHECK.items():
        entries = document.get(section, {})
        entries.pop(name, None)
        if not entries:
            document.pop(section, None)
    body = json.dumps(document).encode()
    key = f"templates/{hashlib.sha256(body).hexdigest()}.json"
    if not _exists(clients, clients.staging_bucket, key):
        clients.s3.put_object(Bucket=clients.staging_bucket, Key=key, Body=body)
    return f"{clients.endpoint}/{clients.staging_bucket}/{key}"


def _deploy_stack(clients: _Clients, stack: StackArtifact, progress: Progress) -> str:
    """Create or update a stack, and return its final status."""
    from botocore.exceptions import ClientError

    existing = _find_at_rest(clients, stack.name)
    if existing is not None and existing["StackStatus"] in DEAD:
        clients.cloudformation.delete_stack(StackName=stack.name)
        existing = _find_at_rest(clients, stack.name)
        if existing is not None:
            raise DeploymentFailed(f"stack {stack.name} is {existing['StackStatus']} and cannot be deleted")
    request: dict[str, Any] = {
        "StackName": stack.name,
        "TemplateURL": _upload_template(clients, stack.template),
        "Parameters": [{"ParameterKey": key, "ParameterValue": value} for key, value in stack.parameters.items()],
        "Tags": [{"Key": key, "Value": value} for key, value in stack.tags.items()],
        "Capabilities": list(CAPABILITIES),
    }
    seen = set() if existing is None else {event["EventId"] for event in _events(clients, stack.name)}
    try:
        if existing is None:
            progress(f"creating stack {stack.name}")
            clients.cloudformation.create_stack(**request)
        else:
            clients.cloudformation.update_stack(**request)
            # This is reported only after the call, because the call raises for a stack without changes.
            progress(f"updating stack {stack.name}")
    except ClientError as error:
        message = error.response["Error"].get("Message", str(error))
        if existing is not None and message == "No updates are to be performed.":
            return str(existing["StackStatus"])
        raise DeploymentFailed(f"stack {stack.name}: {message}") from error
    return _wait(clients, stack.name, seen=seen)


def _find(clients: _Clients, name: str) -> dict[str, Any] | None:
    from botocore.exceptions import ClientError

    try:
        described: dict[str, Any] = clients.cloudformation.describe_stacks(StackName=name)["Stacks"][0]
    except ClientError as error:
        # CloudFormation has no separate error code for a stack that does not exist.
        if error.response["Error"]["Code"] == "ValidationError":
            return None
        raise
    return described


def _find_at_rest(clients: _Clients, name: str) -> dict[str, Any] | None:
    """Return a stack once no operation on it is in progress, or None if it does not exist then."""
    while (stack := _find(clients, name)) is not None:
        # REVIEW_IN_PROGRESS is among `DEAD`: it lasts until a client executes a change set, so waiting would not end.
        if stack["StackStatus"] in DEAD or not stack["StackStatus"].endswith("_IN_PROGRESS"):
            break
        time.sleep(LOOK_SECONDS)
    return stack


def _wait(clients: _Clients, name: str, seen: set[str]) -> str:
    """Wait for the end of an operation, and return the stack's status. `seen` has the events before the operation.

    Raises:
        DeploymentFailed: the operation failed; the message names the stack, the resource and the reason.
    """
    stack = _find_at_rest(clients, name)
    status = "DELETE_COMPLETE" if stack is None else str(stack["StackStatus"])
    if status in DONE:
        return status
    failures = [
        event
        for event in reversed(_events(clients, name))
        if event["EventId"] not in seen and event["ResourceStatus"].endswith("_FAILED")
    ]
    if failures:
        # The earliest failure is the cause. Later ones may belong to the rollback.
        first = failures[0]
        what = (
            f"{first['LogicalResourceId']} ({first['ResourceType']}): {first.get('ResourceStatusReason', 'no reason')}"
        )
    else:
        what = (stack or {}).get("StackStatusReason", "no reason given")
    raise DeploymentFailed(f"stack {name} is {status}: {what}")


def _events(clients: _Clients, name: str) -> list[dict[str, Any]]:
    """Return a stack's events, the latest first."""
    events: list[dict[str, Any]] = clients.cloudformation.describe_stack_events(StackName=name)["StackEvents"]
    return events
