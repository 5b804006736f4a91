"""StorageStack: private, encrypted, TLS only, retained. RunsBucket is write-once."""

import copy
import json
from fnmatch import fnmatchcase
from pathlib import Path

import pytest

from edgetrain import __version__, keys
from edgetrain.cloud.outputs import MASK_KEEPER
from edgetrain.errors import UsageError
from edgetrain.migrations.deployment.catalogue import FORMAT
from edgetrain.storage.rows import EXPIRES
from tests.helpers.templates.reading import FEDERATED, SITE, STORAGE, Assembly, statements, text

BUCKETS = ("DataBucket", "RunsBucket", "ModelsBucket")
STATEFUL = {"AWS::S3::Bucket", "AWS::S3::BucketPolicy", "AWS::DynamoDB::Table", "AWS::KMS::Key"}


@pytest.mark.parametrize("bucket", BUCKETS)
def test_a_bucket_is_private_and_encrypted(aws: Assembly, bucket: str) -> None:
    properties = aws.resources(STORAGE, "AWS::S3::Bucket")[bucket]["Properties"]
    assert properties["PublicAccessBlockConfiguration"] == {
        "BlockPublicAcls": True,
        "BlockPublicPolicy": True,
        "IgnorePublicAcls": True,
        "RestrictPublicBuckets": True,
    }
    (rule,) = properties["BucketEncryption"]["ServerSideEncryptionConfiguration"]
    assert rule["ServerSideEncryptionByDefault"]["SSEAlgorithm"] == "AES256"
    assert properties["OwnershipControls"] == {"Rules": [{"ObjectOwnership": "BucketOwnerEnforced"}]}
    assert "BucketName" not in properties


@pytest.mark.parametrize("bucket", BUCKETS)
@pytest.mark.parametrize(
    "condition",
    [{"Bool": {"aws:SecureTransport": "false"}}, {"NumericLessThan": {"s3:TlsVersion": 1.2}}],
    ids=["no TLS", "old TLS"],
)
def test_a_bucket_refuses_requests_without_tls(aws: Assembly, bucket: str, condition: dict[str, object]) -> None:
    policy = aws.resources(STORAGE, "AWS::S3::BucketPolicy")[f"{bucket}Policy"]
    (refusal,) = [statement for statement in statements(policy) if statement.get("Condition") == condition]
    assert refusal["Effect"] == "Deny"
    assert refusal["Principal"] == {"AWS": "*"}
    assert refusal["Action"] == "s3:*"
    assert {text(resource) for resource in refusal["Resource"]} == {f"${{{bucket}.Arn}}", f"${{{bucket}.Arn}}/*"}


def read_recovery(assembly: Assembly, stack: str = STORAGE) -> dict[str, tuple[bool, int]]:
    """Return for each bucket whether it has versioning, and after how many days its non-current versions expire."""
    found = {}
    for name, bucket in assembly.resources(stack, "AWS::S3::Bucket").items():
        properties = bucket["Properties"]
        (rule,) = (
            one for one in properties["LifecycleConfiguration"]["Rules"] if one.get("Id") == "NoncurrentVersions"
        )
        is_versioned = properties.get("VersioningConfiguration") == {"Status": "Enabled"}
        found[name] = (is_versioned, rule["NoncurrentVersionExpiration"]["NoncurrentDays"])
    return found


def test_deleted_objects_can_be_recovered_by_default(aws: Assembly, sites: Assembly) -> None:
    assert read_recovery(aws) == {"DataBucket": (True, 35), "RunsBucket": (True, 90), "ModelsBucket": (True, 35)}
    assert list(read_recovery(sites, SITE).values()) == [(True, 35)]


@pytest.mark.parametrize(("days", "own", "runs"), [(0, (False, 1), 90), (7, (True, 7), 90), (400, (True, 400), 400)])
def test_the_time_for_recovery_can_be_chosen(tmp_path: Path, days: int, own: tuple[bool, int], runs: int) -> None:
    from aws_cdk import App

    from stacks.storage import StorageStack

    app = App(outdir=str(tmp_path))
    StorageStack(app, STORAGE, recovery_days=days)
    app.synth()
    assert read_recovery(Assembly(tmp_path)) == {"DataBucket": own, "RunsBucket": (True, runs), "ModelsBucket": own}
    with pytest.raises(UsageError, match="recovery_days is -1: expected a whole number from 0 to 3650"):
        StorageStack(App(), STORAGE, recovery_days=-1)


def test_every_table_is_protected_and_can_be_restored(settled: Assembly) -> None:
    for stack in (STORAGE, MASK_KEEPER):
        (table,) = settled.resources(stack, "AWS::DynamoDB::Table").values()
        assert table["Properties"]["DeletionProtectionEnabled"] is True
        assert table["Properties"]["PointInTimeRecoverySpecification"] == {"PointInTimeRecoveryEnabled": True}


def test_an_upgrade_replaces_nothing_and_lets_no_more_objects_expire(aws: Assembly, sites: Assembly) -> None:
    """Only buckets that had no versions get an expiry of versions. All else that release 0.8 has set stays."""
    for stack, resources in json.loads(Path(__file__).with_name("storage_0_8.json").read_text()).items():
        today = (sites if stack == SITE else aws).raw_template(stack)["Resources"]
        for name, was in resources.items():
            properties = copy.deepcopy(today[name]["Properties"])
            properties.pop("DeletionProtectionEnabled", None)
            if "LifecycleConfiguration" in was and "VersioningConfiguration" not in was:
                del properties["VersioningConfiguration"]
                rules = properties["LifecycleConfiguration"]["Rules"]
                rules[:] = [rule for rule in rules if rule.get("Id") != "NoncurrentVersions"]
                for rule in rules:
                    rule.pop("NoncurrentVersionExpiration", None)
            if name.startswith("RunsBucketF"):  # no earlier release has stored anything below this prefix
                rules = properties["LifecycleConfiguration"]["Rules"]
                rules[:] = [rule for rule in rules if rule.get("Prefix") != "predictions/"]
            assert properties == was, name
    assert not [name for name in aws.resources(FEDERATED, "AWS::Lambda::Function") if "Expire" in name]


def test_runs_are_written_once_by_everybody(aws: Assembly) -> None:
    policies = aws.resources(STORAGE, "AWS::S3::BucketPolicy")
    (write_once,) = [
        statement for statement in statements(policies["RunsBucketPolicy"]) if statement.get("Sid") == "WriteOnce"
    ]
    assert write_once == {
        "Sid": "WriteOnce",
        "Effect": "Deny",
        "Principal": {"AWS": "*"},
        "Action": "s3:PutObject",
        "Resource": write_once["Resource"],
        # The parts of an upload create no object and have no such header.
        # The request that completes the upload does both.
        "Condition": {"Null": {"s3:if-none-match": "true"}, "Bool": {"s3:ObjectCreationOperation": "true"}},
    }
    assert text(write_once["Resource"]) == "${RunsBucket.Arn}/*"


def test_only_one_role_accesses_the_secrets_of_private_runs(aws: Assembly) -> None:
    policies = aws.resources(STORAGE, "AWS::S3::BucketPolicy")
    (hidden,) = [
        statement for statement in statements(policies["RunsBucketPolicy"]) if statement.get("Sid") == "HiddenSeeds"
    ]
    assert (hidden["Effect"], hidden["Principal"]) == ("Deny", {"AWS": "*"})
    assert hidden["Action"] == ["s3:GetObject", "s3:GetObjectVersion", "s3:PutObject"]
    pattern = text(hidden["Resource"]).removeprefix("${RunsBucket.Arn}/")
    assert fnmatchcase(keys.noise_seed("run"), pattern)
    assert not fnmatchcase(keys.round_privacy("run", 1), pattern)
    role = aws.resources(FEDERATED, "AWS::IAM::Role")["NoiseRole"]["Properties"]
    named = text(hidden["Condition"]["ArnNotLike"]["aws:PrincipalArn"])
    assert named.endswith(f":role{role['Path']}*")
    others = [role["Properties"].get("Path", "/") for role in aws.resources(FEDERATED, "AWS::IAM::Role").values()]
    assert others.count(role["Path"]) == 1


def test_pointers_may_be_replaced_elsewhere(aws: Assembly) -> None:
    policies = aws.resources(STORAGE, "AWS::S3::BucketPolicy")
    for bucket in ("DataBucketPolicy", "ModelsBucketPolicy"):
        assert [statement for statement in statements(policies[bucket]) if statement["Action"] != "s3:*"] == []


def test_pages_of_any_origin_may_read_models_and_upload_updates(aws: Assembly) -> None:
    """The presigned URLs are a separate protection: each is for one object."""
    buckets = aws.resources(STORAGE, "AWS::S3::Bucket")
    found = {}
    for name in BUCKETS:
        if "CorsConfiguration" in buckets[name]["Properties"]:
            (rule,) = buckets[name]["Properties"]["CorsConfiguration"]["CorsRules"]
            assert rule["AllowedOrigins"] == ["*"]
            found[name] = set(rule["AllowedMethods"])
    assert found == {"ModelsBucket": {"GET", "HEAD"}, "RunsBucket": {"GET", "HEAD", "PUT"}}


@pytest.mark.parametrize("bucket", BUCKETS)
def test_abandoned_uploads_end(aws: Assembly, bucket: str) -> None:
    rules = aws.resources(STORAGE, "AWS::S3::Bucket")[bucket]["Properties"]["LifecycleConfiguration"]["Rules"]
    (rule,) = [rule for rule in rules if "AbortIncompleteMultipartUpload" in rule]
    assert rule["Status"] == "Enabled"
    assert rule["AbortIncompleteMultipartUpload"] == {"DaysAfterInitiation": 1}
    assert "Prefix" not in rule


def test_runs_become_cheap_and_are_not_deleted(aws: Assembly) -> None:
    bucket = aws.resources(STORAGE, "AWS::S3::Bucket")["RunsBucket"]["Properties"]
    rules = {rule["Id"]: rule for rule in bucket["LifecycleConfiguration"]["Rules"]}
    for name, prefix in (("AbandonedParts", "uploads/"), ("AbandonedFiles", "predictions/")):
        rule = rules.pop(name)
        assert (rule["Prefix"], rule["ExpirationInDays"]) == (prefix, 1)
        assert rule["NoncurrentVersionExpiration"] == {"NoncurrentDays": 1}
    assert set(rules) == {"AbandonedUploads", "ColdRuns", "NoncurrentVersions"}
    assert rules["ColdRuns"]["Prefix"] == "runs/"
    assert rules["ColdRuns"]["Transitions"] == [{"StorageClass": "INTELLIGENT_TIERING", "TransitionInDays": 30}]
    # A sealed round may refer to a non-current version, which must therefore outlive the round by far.
    assert rules["NoncurrentVersions"]["NoncurrentVersionExpiration"] == {"NoncurrentDays": 90}
    assert not [rule for rule in rules.values() if {"ExpirationInDays", "ExpirationDate"} & set(rule)]


def test_the_ledger(aws: Assembly) -> None:
    (table,) = aws.resources(STORAGE, "AWS::DynamoDB::Table").values()
    properties = table["Properties"]
    assert properties["KeySchema"] == [
        {"AttributeName": "PK", "KeyType": "HASH"},
        {"AttributeName": "SK", "KeyType": "RANGE"},
    ]
    assert {
        definition["AttributeName"]: definition["AttributeType"] for definition in properties["AttributeDefinitions"]
    } == {
        "PK": "S",
        "SK": "S",
    }
    assert properties["BillingMode"] == "PAY_PER_REQUEST"
    assert properties["TimeToLiveSpecification"] == {"AttributeName": EXPIRES, "Enabled": True}
    assert properties["PointInTimeRecoverySpecification"] == {"PointInTimeRecoveryEnabled": True}
    assert "TableName" not in properties


def test_the_publishers_key_signs_and_does_nothing_else(aws: Assembly) -> None:
    (key,) = aws.resources(STORAGE, "AWS::KMS::Key").values()
    assert (key["Properties"]["KeySpec"], key["Properties"]["KeyUsage"]) == ("ECC_NIST_P256", "SIGN_VERIFY")
    (statement,) = key["Properties"]["KeyPolicy"]["Statement"]
    assert text(statement["Principal"]["AWS"]) == "arn:${AWS::Partition}:iam::${AWS::AccountId}:root"


def test_what_holds_data_is_kept(aws: Assembly) -> None:
    kept = {"AWS::S3::Bucket": 3, "AWS::DynamoDB::Table": 1, "AWS::KMS::Key": 1}
    for kind, count in kept.items():
        resources = aws.resources(STORAGE, kind)
        assert len(resources) == count
        for resource in resources.values():
            assert resource["DeletionPolicy"] == resource["UpdateReplacePolicy"] == "Retain"


def test_the_stacks_are_split_by_lifetime(aws: Assembly) -> None:
    storage = {resource["Type"] for resource in aws.template(STORAGE)["Resources"].values()}
    federated = {resource["Type"] for resource in aws.template(FEDERATED)["Resources"].values()}
    assert storage == STATEFUL
    assert not federated & STATEFUL


def test_outputs_name_the_resources_for_clients(aws: Assembly) -> None:
    assert aws.outputs(STORAGE) == {name: f"${{{name}}}" for name in (*BUCKETS, "LedgerTable")} | {
        "PublisherKeyId": "${PublisherKey}",
        "SettingCount": "0",
    }
    machine = "TrainingFederatedTraining"
    assert aws.outputs(FEDERATED) == {
        "StateMachineArn": f"${{{machine}}}",
        "NoiseRoleArn": "${NoiseRole.Arn}",
        "MaskKeeper": "${KeepMasksFunction.Arn}",
        "Architecture": "x86_64",
        "ClientMemorySize": "1769",
        "ServerMemorySize": "1769",
        "Release": __version__,
        "RoundsFormat": str(FORMAT),
    }
