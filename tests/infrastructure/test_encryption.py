"""`-c encryption=kms`: everything with data or logs is encrypted with a customer-managed key.

Templates contain no secrets.
"""

import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from edgetrain.deployment.targets import aws_target
from edgetrain.errors import UsageError
from stacks.checks import check_assembly
from tests.helpers.templates.assemblies import synthesise
from tests.helpers.templates.reading import (
    CENTRAL,
    EDGE,
    FEDERATED,
    INFERENCE,
    KEEPER,
    STACKS,
    STORAGE,
    Assembly,
    listed,
    short,
    statements,
    text,
)

#: The actions with the key that signs for devices (test_edge.py).
OF_THE_PUBLISHER = {"kms:GetPublicKey", "kms:Sign"}
KEY = "${EncryptionKey.Arn}"
BUCKETS = ("DataBucket", "RunsBucket", "ModelsBucket")
#: S3's actions -> the actions on the key that S3 needs on behalf of the caller.
USES = {
    "s3:GetObject": "kms:Decrypt",
    "s3:GetObjectVersion": "kms:Decrypt",
    "s3:AbortMultipartUpload": "kms:Decrypt",
    "s3:PutObject": "kms:GenerateDataKey",
}

# These tests need a further synthesis.


@pytest.fixture(scope="module")
def own(tmp_path_factory: pytest.TempPathFactory) -> Assembly:
    return synthesise(aws_target("x86_64"), tmp_path_factory.mktemp("kms"), encryption="kms")


def test_the_largest_roles_stay_within_the_limits_of_iam(tmp_path: Path) -> None:
    """The key and the mask keeper both add statements to the roles of rounds."""
    largest = synthesise(aws_target("x86_64"), tmp_path, encryption="kms")
    check_assembly(largest.folder)


def test_data_and_ledger_are_encrypted_with_the_key(own: Assembly) -> None:
    for bucket in BUCKETS:
        properties = own.resources(STORAGE, "AWS::S3::Bucket")[bucket]["Properties"]
        (rule,) = properties["BucketEncryption"]["ServerSideEncryptionConfiguration"]
        default = rule["ServerSideEncryptionByDefault"]
        assert (default["SSEAlgorithm"], text(default["KMSMasterKeyID"])) == ("aws:kms", KEY)
        assert rule["BucketKeyEnabled"] is True
    (table,) = own.resources(STORAGE, "AWS::DynamoDB::Table").values()
    sse = table["Properties"]["SSESpecification"]
    assert (sse["SSEEnabled"], sse["SSEType"], text(sse["KMSMasterKeyId"])) == (True, "KMS", KEY)


def test_every_log_group_is_encrypted_with_the_key(own: Assembly) -> None:
    """The mask keeper shares no key with the application (test_mask_keeper.py)."""
    stacks = {*STACKS} - {KEEPER}
    groups = {name: group for stack in stacks for name, group in own.resources(stack, "AWS::Logs::LogGroup").items()}
    assert len(groups) > 10
    assert {text(group["Properties"]["KmsKeyId"]) for group in groups.values()} == {KEY}


def test_the_key_is_kept_and_turned_over(own: Assembly) -> None:
    key = own.resources(STORAGE, "AWS::KMS::Key")["EncryptionKey"]
    assert key["Properties"]["EnableKeyRotation"] is True
    assert key["DeletionPolicy"] == "Retain"


def test_who_may_use_the_key(own: Assembly) -> None:
    """The key's users are the account's administrators, CloudWatch Logs for log groups,
    and DynamoDB for users of the table.
    """
    key = own.resources(STORAGE, "AWS::KMS::Key")["EncryptionKey"]
    account, logs, dynamodb = key["Properties"]["KeyPolicy"]["Statement"]
    assert text(account["Principal"]["AWS"]) == "arn:${AWS::Partition}:iam::${AWS::AccountId}:root"
    assert text(logs["Principal"]["Service"]) == "logs.${AWS::Region}.amazonaws.com"
    assert list(logs["Condition"]) == ["ArnLike"]
    assert {name: text(value) for name, value in logs["Condition"]["ArnLike"].items()} == {
        "kms:EncryptionContext:aws:logs:arn": "arn:${AWS::Partition}:logs:${AWS::Region}:${AWS::AccountId}:*"
    }
    assert list(dynamodb["Condition"]) == ["StringEquals"]
    assert {name: text(value) for name, value in dynamodb["Condition"]["StringEquals"].items()} == {
        "kms:CallerAccount": "${AWS::AccountId}",
        "kms:ViaService": "dynamodb.${AWS::Region}.amazonaws.com",
    }


def bucket_of(resource: str) -> str:
    return resource.removeprefix("${").partition(".Arn}")[0]


@pytest.mark.parametrize("stack", [FEDERATED, EDGE, INFERENCE])
def test_a_role_may_use_the_key_for_what_it_may_do_with_objects(own: Assembly, stack: str) -> None:
    """The grants are limited to requests through S3 for the buckets that the role reads or writes."""
    for name, role in own.resources(stack, "AWS::IAM::Role").items():
        needed = set()
        granted = set()
        for statement in statements(role):
            for action in listed(statement["Action"]):
                if action.startswith("kms:") and action not in OF_THE_PUBLISHER:
                    assert text(statement["Resource"]) == KEY
                    assert (
                        text(statement["Condition"]["StringEquals"]["kms:ViaService"])
                        == "s3.${AWS::Region}.amazonaws.com"
                    )
                    whole, objects = map(text, statement["Condition"]["StringLike"]["kms:EncryptionContext:aws:s3:arn"])
                    assert objects == f"{whole}/*"
                    granted.add((action, bucket_of(whole)))
                elif action in USES:
                    # Assets are in the bootstrap's bucket, which has its own key.
                    ours = (
                        resource
                        for resource in listed(statement["Resource"])
                        if "cdk-hnb659fds" not in json.dumps(resource)
                    )
                    found = {bucket_of(text(resource)) for resource in ours}
                    needed |= {(USES[action], bucket) for bucket in found - {"SiteBucket"}}  # the page is public
        assert granted == needed, name


def test_jobs_encrypt_what_they_leave_with_the_key(own: Assembly, aws: Assembly) -> None:
    """SageMaker uses S3's own key, whatever the bucket's default is, unless the request names one."""
    (start,) = (
        resource
        for name, resource in own.resources(CENTRAL, "AWS::Lambda::Function").items()
        if "StartTraining" in name
    )
    assert text(start["Properties"]["Environment"]["Variables"]["TRAINING_KEY_ARN"]) == KEY
    given = {
        action: text(statement["Resource"])
        for statement in statements(own.resources(CENTRAL, "AWS::IAM::Role")["JobRole"])
        for action in listed(statement["Action"])
        if action.startswith("kms:")
    }
    assert given == dict.fromkeys(("kms:Encrypt", "kms:Decrypt", "kms:GenerateDataKey"), KEY)
    assert "TRAINING_KEY_ARN" not in json.dumps(aws.template(CENTRAL))


def test_without_it_there_is_no_customer_managed_key_and_no_grant_on_one(aws: Assembly) -> None:
    for stack in {*STACKS} - {KEEPER}:  # its key is only for its own private key
        template = aws.template(stack)
        # The key that signs for devices encrypts nothing.
        keys = {name for name, resource in template["Resources"].items() if resource["Type"] == "AWS::KMS::Key"}
        assert set(map(short, keys)) == ({"PublisherKey"} if stack == STORAGE else set())
        others = json.dumps([resource for name, resource in template["Resources"].items() if name not in keys])
        assert set(re.findall(r"kms:[\w*]*", others)) == (OF_THE_PUBLISHER if stack in (FEDERATED, EDGE) else set())


def test_another_encryption_is_refused(tmp_path_factory: pytest.TempPathFactory) -> None:
    with pytest.raises(UsageError, match="encryption is 'rot13': expected aws or kms"):
        synthesise(aws_target("x86_64"), tmp_path_factory.mktemp("wrong"), encryption="rot13")


# --- secrets -----------------------------------------------------------------------------------------------------

#: All environment variables of functions and containers. Their values are only names, levels and URLs.
VARIABLES = {
    *("DATA_BUCKET", "RUNS_BUCKET", "MODELS_BUCKET", "LEDGER_TABLE", "CLIENT_ROLE_ARN", "LOG_LEVEL"),
    *("POWERTOOLS_SERVICE_NAME", "POWERTOOLS_METRICS_NAMESPACE", "EDGETRAIN_TASK", "PICTURES_BUCKET", "SIGN_IN_URL"),
    *("ENDPOINTS", "AWS_LWA_PORT", "AWS_DEFAULT_REGION"),
}
SECRET = re.compile(r"secret|password|passwd|token|private_?key|credential|api_?key", re.IGNORECASE)
#: The forms of AWS's access keys, JWTs, presigned URLs and PEM files.
LOOKS_SECRET = re.compile(r"A(?:KIA|SIA)[A-Z0-9]{16}|eyJ[\w-]{20,}|X-Amz-Signature|-----BEGIN [A-Z ]*PRIVATE KEY")


def environments(assembly: Assembly) -> Iterator[tuple[str, str, Any]]:
    """Return (resource, variable, value) for all functions and containers."""
    for stack in STACKS:
        for name, function in assembly.resources(stack, "AWS::Lambda::Function").items():
            for variable, value in function["Properties"]["Environment"]["Variables"].items():
                yield name, variable, value
        for name, model in assembly.resources(stack, "AWS::SageMaker::Model").items():
            for variable, value in model["Properties"]["PrimaryContainer"].get("Environment", {}).items():
                yield name, variable, value


def test_no_variable_holds_a_secret(aws: Assembly) -> None:
    found = list(environments(aws))
    assert len(found) > 50
    for resource, variable, value in found:
        assert not SECRET.search(variable), f"{resource}: {variable}"
        assert "ClientSecret" not in json.dumps(value), f"{resource}: {variable}"


def test_no_output_is_a_secret(aws: Assembly) -> None:
    for stack in STACKS:
        for name in (*aws.template(stack)["Outputs"], *aws.outputs(stack)):
            assert not SECRET.search(name), f"{stack}: {name}"
        assert "Secret" not in json.dumps(aws.template(stack)["Outputs"]), stack


@pytest.mark.parametrize("stack", STACKS)
def test_a_template_neither_contains_nor_requests_a_secret(aws: Assembly, stack: str) -> None:
    template = aws.template(stack)
    assert not LOOKS_SECRET.search(json.dumps(template))
    assert "AWS::SecretsManager::Secret" not in {resource["Type"] for resource in template["Resources"].values()}
    asked = {name for name in template.get("Parameters", {}) if SECRET.search(name)}
    assert not asked
