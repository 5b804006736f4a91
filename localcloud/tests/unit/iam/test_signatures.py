"""Signatures: AWS's published examples, botocore's signers, and the mistakes that AWS refuses."""

import io
import time
from datetime import datetime
from urllib.parse import quote

import pytest
from botocore.auth import S3SigV4Auth, SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.config import Config
from botocore.credentials import Credentials
from botocore.exceptions import ClientError
from hypothesis import given, settings
from hypothesis import strategies as st

from localcloud.iam.credentials import Rejected
from localcloud.iam.signatures import verify_signature
from localcloud.loopback import environ_of, session_with
from localcloud.tests.helpers.iam import grant
from localcloud.wsgi import Request

SECRET = "made-up"
INVOKE = f"/2015-03-31/functions/{quote('arn:aws:lambda:us-east-1:111122223333:function:f', safe='')}/invocations"


def sign(service, path="/", signer=None, method="POST", **more):
    request = AWSRequest(method, f"http://localhost{path}", data=b"{}", **more)
    signer = signer or (S3SigV4Auth if service == "s3" else SigV4Auth)
    signer(Credentials("ASIAKEY", SECRET, "token"), service, "us-east-1").add_auth(request)
    return environ_of(request.prepare())


def presign(version, seconds=60, region="us-east-1", **more):
    config = Config(signature_version=version)
    s3 = session_with("ASIAKEY", SECRET, "to+ken=").client("s3", region, endpoint_url="http://localhost", config=config)
    url = s3.generate_presigned_url("get_object", {"Bucket": "bucket", "Key": "a b/ü+", **more}, seconds)
    return environ_of(AWSRequest("GET", url).prepare())


def refusal(environ, secret=SECRET, now=None):
    try:
        verify_signature(Request(environ), secret, now or time.time())
    except Rejected as rejected:
        return rejected.refusal
    return None


def test_the_example_of_a_presigned_url_in_s3s_reference():
    query = (
        "X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=AKIAIOSFODNN7EXAMPLE%2F20130524%2Fus-east-1%2Fs3%2Faws4_request"
        "&X-Amz-Date=20130524T000000Z&X-Amz-Expires=86400&X-Amz-SignedHeaders=host"
        "&X-Amz-Signature=aeeed9bbccd4d02ee5c0109b86d86835f995330da4c265957d157751f604d404"
    )
    environ = environ_of(AWSRequest("GET", f"https://examplebucket.s3.amazonaws.com/test.txt?{query}").prepare())
    then = datetime.fromisoformat("20130524T120000Z").timestamp()
    assert refusal(environ, "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY", then) is None
    assert refusal(environ, SECRET, then).s3 == "SignatureDoesNotMatch"


def test_the_example_get_vanilla_of_awss_test_suite():
    authorization = (
        "AWS4-HMAC-SHA256 Credential=AKIDEXAMPLE/20150830/us-east-1/service/aws4_request, "
        "SignedHeaders=host;x-amz-date, Signature=5fa00fa31553b73ebf1942676e86291e8372ff2a2260956d9b8aae1d763fbf31"
    )
    headers = {"X-Amz-Date": "20150830T123600Z", "Authorization": authorization}
    environ = environ_of(AWSRequest("GET", "https://example.amazonaws.com/", headers).prepare())
    then = datetime.fromisoformat(headers["X-Amz-Date"]).timestamp()
    assert refusal(environ, "wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY", then) is None


TEXT = st.text("a-./ +%=&~:ü", min_size=1, max_size=8)


@settings(derandomize=True, deadline=None, max_examples=100)
@given(st.sampled_from(["s3", "lambda"]), TEXT, st.dictionaries(TEXT, TEXT, max_size=3))
def test_what_botocore_signs_is_accepted(service, path, query):
    headers = {"x-amz-meta-note": " two   words "}
    assert refusal(sign(service, f"/b/{quote(path)}", params=query, headers=headers)) is None


@pytest.mark.parametrize("service", ["s3", "dynamodb"])
@pytest.mark.parametrize(
    "change",
    [{"REQUEST_METHOD": "PUT"}, {"REQUEST_URI": "/other"}, {"QUERY_STRING": "a=1"}, {"HTTP_HOST": "otherü"}],
    ids=str,
)
def test_a_changed_request_is_refused(service, change):
    found = refusal(sign(service) | change)
    assert (found.s3, found.json) == ("SignatureDoesNotMatch", "InvalidSignatureException")


def test_a_changed_body_is_refused():
    assert refusal(sign("dynamodb") | {"wsgi.input": io.BytesIO(b"[]")}).json == "InvalidSignatureException"
    assert refusal(sign("s3", "/b?delete") | {"wsgi.input": io.BytesIO(b"[]")}).s3 == "XAmzContentSHA256Mismatch"


def test_only_s3_takes_a_path_that_is_encoded_once():
    assert refusal(sign("lambda", INVOKE)) is None
    assert "/functions/arn%253Aaws%253Alambda" in refusal(sign("lambda", INVOKE, S3SigV4Auth)).message


def test_only_s3_takes_an_unsigned_body(monkeypatch):
    monkeypatch.setattr(S3SigV4Auth, "payload", lambda *_: "UNSIGNED-PAYLOAD")
    assert refusal(sign("s3")) is None
    assert refusal(sign("dynamodb", signer=S3SigV4Auth)).json == "InvalidSignatureException"


def test_s3_needs_the_bodys_hash_and_all_of_its_headers_signed():
    assert refusal(sign("s3", signer=SigV4Auth)).s3 == "InvalidRequest"
    for environ in (sign("s3"), presign("s3v4")):
        assert "were not signed" in refusal(environ | {"HTTP_X_AMZ_COPY_SOURCE": "/b/other"}).message


@pytest.mark.parametrize("minutes", [-16, -14, 14, 16])
def test_clocks_may_differ_by_a_quarter_of_an_hour(minutes):
    found = refusal(sign("s3"), now=time.time() + 60 * minutes)
    assert (found and found.s3) == ("RequestTimeTooSkewed" if abs(minutes) > 15 else None)


@pytest.mark.parametrize("version", ["s3v4", "s3"])
def test_a_presigned_url_fits_only_its_object(version):
    environ = presign(version, VersionId="v1", ResponseContentType="text/html; charset=utf-8")
    assert refusal(environ) is None
    other_version = environ["QUERY_STRING"].replace("versionId=v1", "versionId=v2")
    for change in ({"REQUEST_URI": "/bucket/other"}, {"REQUEST_METHOD": "DELETE"}, {"QUERY_STRING": other_version}):
        assert refusal(environ | change).s3 == "SignatureDoesNotMatch"


@pytest.mark.parametrize("mistake", [{"seconds": 604_801}, {"region": "eu-north-1"}], ids=str)
def test_a_presigned_url_needs_the_buckets_region_and_lasts_a_week_at_most(mistake):
    assert refusal(presign("s3v4", **mistake)).s3 == "AuthorizationQueryParametersError"


@pytest.mark.parametrize(
    "change", [{"HTTP_AUTHORIZATION": "AWS4-HMAC-SHA256 ü"}, {"HTTP_X_AMZ_DATE": "20010101T000000Z"}], ids=str
)
def test_a_malformed_signature_is_named(change):
    assert refusal(sign("dynamodb") | change).json == "IncompleteSignatureException"


@pytest.mark.parametrize("owner", ["role", "user"])
def test_each_service_refuses_a_wrong_secret_in_its_own_protocol(cloud, owner):
    if owner == "role":
        keys = cloud.assume(cloud.role(grant("*")))
    else:
        cloud.clients("iam").create_user(UserName="signer")
        keys = cloud.clients("iam").create_access_key(UserName="signer")["AccessKey"]
    clients = cloud.with_keys(keys["AccessKeyId"], "wrong", keys.get("SessionToken"))
    for call, status, code in (
        (clients("s3").list_buckets, 403, "SignatureDoesNotMatch"),
        (clients("sts").get_caller_identity, 403, "SignatureDoesNotMatch"),
        (clients("dynamodb").list_tables, 400, "InvalidSignatureException"),
        (clients("lambda").list_functions, 403, "InvalidSignatureException"),
    ):
        with pytest.raises(ClientError, match=code) as raised:
            call()
        assert raised.value.response["ResponseMetadata"]["HTTPStatusCode"] == status
