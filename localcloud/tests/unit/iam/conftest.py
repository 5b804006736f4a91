"""S3, DynamoDB, IAM and STS behind the guard, called through boto3 without a socket."""

import uuid

import pytest

from localcloud.durable import Store
from localcloud.dynamodb import DynamoDbApi
from localcloud.front import Front
from localcloud.iam.authoriser import Observed
from localcloud.iam.composed import Iam
from localcloud.iam.iam_api import IamApi
from localcloud.iam.sts_api import StsApi
from localcloud.kms import KmsApi
from localcloud.loopback import Loopback
from localcloud.moto_app import MotoApplication
from localcloud.s3 import S3Api
from localcloud.tests.helpers.iam import Guarded


@pytest.fixture(scope="package")
def cloud(tmp_path_factory: pytest.TempPathFactory) -> Guarded:
    moto = MotoApplication()
    observed: list[Observed] = []
    iam = Iam({"token": "arn:aws:states:us-east-1:123456789012:stateMachine:m"}.get, observed.append)
    front = Front(moto, b"{}", iam.authoriser)
    store = Store(tmp_path_factory.mktemp("store"))
    front.serve("s3", S3Api(moto, tmp_path_factory.mktemp("objects"), store))
    front.serve("dynamodb", DynamoDbApi(moto, store))
    front.serve("iam", IamApi(moto))
    front.serve("sts", StsApi(moto, iam.identities, iam.sessions))
    front.serve("kms", KmsApi(moto))
    return Guarded(front, iam, Loopback(front).client, observed)


@pytest.fixture
def bucket(cloud: Guarded) -> str:
    name = f"bucket-{uuid.uuid4().hex[:12]}"
    cloud.clients("s3").create_bucket(Bucket=name)
    cloud.clients("s3").put_object(Bucket=name, Key="a/there", Body=b"body")
    return name


@pytest.fixture(scope="package")
def table(cloud: Guarded) -> str:
    name = f"table-{uuid.uuid4().hex[:8]}"
    key = [{"AttributeName": "PK", "KeyType": "HASH"}, {"AttributeName": "SK", "KeyType": "RANGE"}]
    cloud.clients("dynamodb").create_table(
        TableName=name,
        KeySchema=key,
        AttributeDefinitions=[{"AttributeName": attribute["AttributeName"], "AttributeType": "S"} for attribute in key],
        BillingMode="PAY_PER_REQUEST",
    )
    return name
