"""Every kind of AWS profile works, or commands and the doctor name the cause and the remedy.
botocore is real, and AWS is a fake.
"""

import hashlib
import json
import os
from functools import partial
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from botocore.awsrequest import AWSResponse
from botocore.credentials import AssumeRoleProvider, SSOProvider
from botocore.exceptions import ClientError, RefreshWithMFAUnsupportedError
from botocore.httpsession import URLLib3Session
from botocore.tokens import SSOTokenProvider
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec

from edgetrain.cli import failures
from edgetrain.cli.doctor.account import check_access
from edgetrain.cloud.connection import Connection

PERSON = "arn:aws:iam::111122223333:user/ada"
FUTURE = "2999-01-01T00:00:00Z"
PAST = "2001-01-01T00:00:00Z"
KEYS = "aws_access_key_id = OWN\naws_secret_access_key = secret"
LOGIN = f"login_session = {PERSON}"
SSO = "sso_account_id = 111122223333\nsso_role_name = Admin\n"
PORTAL = "sso_start_url = https://portal.invalid\nsso_region = eu-west-1"
ROLE = "role_arn = arn:aws:iam::111122223333:role/Admin\nsource_profile = base\n"
MFA = f"{ROLE}mfa_serial = arn:aws:iam::111122223333:mfa/ada\n[profile base]\n{KEYS}"
OF_PROCESS = {"Version": 1, "AccessKeyId": "PROCESS", "SecretAccessKey": "secret"}
ANSWERS = {
    "GetCallerIdentity": f"<Arn>{PERSON}</Arn><Account>111122223333</Account>",
    "AssumeRole": "<Credentials><AccessKeyId>ROLE</AccessKeyId><SecretAccessKey>secret</SecretAccessKey>"
    f"<SessionToken>token</SessionToken><Expiration>{FUTURE}</Expiration></Credentials>",
}


def printing(document: Any) -> str:
    return f"credential_process = echo '{json.dumps(document)}'"


class Aws:
    """Answers botocore's requests, and notes the key that has signed each.
    `refusals` has a code and a message for an action.
    """

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.keys = []
        self.refusals = {}
        self.codes = []

    def configure(self, profile: str) -> None:
        (self.folder / "config").write_text(f"[profile work]\nregion = eu-west-1\n{profile}\n")

    def log_in(self, end: str) -> None:
        """Store a session in the form that `aws login` leaves."""
        key = ec.generate_private_key(ec.SECP256R1()).private_bytes(
            serialization.Encoding.PEM, serialization.PrivateFormat.TraditionalOpenSSL, serialization.NoEncryption()
        )
        token = {"accessKeyId": "LOGIN", "secretAccessKey": "s", "sessionToken": "t", "accountId": "1"}
        session = {"refreshToken": "r", "clientId": "c", "dpopKey": key.decode()}
        file = self.folder / f"{hashlib.sha256(PERSON.encode()).hexdigest()}.json"
        file.write_text(json.dumps(session | {"accessToken": token | {"expiresAt": end}}))

    def enter_code(self, prompt: str) -> str:
        if not self.codes:
            raise EOFError
        return self.codes.pop()

    def send(self, request: Any) -> AWSResponse:
        headers = {}
        if request.url.endswith("/v1/token"):  # the renewal of a login
            status = 401
            body = json.dumps({"error": "TOKEN_EXPIRED", "message": "expired"})
            headers = {"x-amzn-errortype": "AccessDeniedException"}
        else:
            action = request.body.removeprefix("Action=").partition("&")[0]
            self.keys.append(request.headers["Authorization"].decode().split("Credential=")[1].partition("/")[0])
            status = 200
            body = f"<Response><{action}Result>{ANSWERS[action]}</{action}Result></Response>"
            if action in self.refusals:
                error = "<Code>{}</Code><Message>{}</Message>".format(*self.refusals[action])
                status = 403
                body = f"<ErrorResponse><Error>{error}</Error></ErrorResponse>"
        return AWSResponse(request.url, status, headers, SimpleNamespace(stream=lambda: [body.encode()]))


@pytest.fixture
def aws(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Aws:
    fake = Aws(tmp_path)
    for name in [name for name in os.environ if name.startswith("AWS_")]:
        monkeypatch.delenv(name)
    for name, value in {
        "AWS_PROFILE": "work",
        "AWS_CONFIG_FILE": tmp_path / "config",
        "AWS_SHARED_CREDENTIALS_FILE": os.devnull,
        "AWS_LOGIN_CACHE_DIRECTORY": tmp_path,
        "AWS_EC2_METADATA_DISABLED": "true",
        "AWS_ENDPOINT_URL": "http://127.0.0.1:9",
    }.items():
        monkeypatch.setenv(name, str(value))
    for provider in (SSOProvider, SSOTokenProvider):
        monkeypatch.setattr(provider, "_SSO_TOKEN_CACHE_DIR", str(tmp_path))
    monkeypatch.setattr(URLLib3Session, "send", lambda _, request: fake.send(request))
    monkeypatch.setattr(
        "botocore.credentials.AssumeRoleProvider", partial(AssumeRoleProvider, prompter=fake.enter_code)
    )
    return fake


def explain() -> str:
    """Return what a command says. The doctor has to say the same."""
    with pytest.raises(Exception) as raised:
        _ = Connection().account
    sentence = failures.sentence_of(raised.value)
    assert failures.exit_code(raised.value) == 2, sentence
    *_, finding = check_access(Connection())
    assert (finding.level, f"{finding.found}: {finding.do}") == ("fail", sentence)
    return sentence


@pytest.mark.parametrize(
    ("profile", "keys"),
    [
        (LOGIN, ["LOGIN"]),
        (printing(OF_PROCESS), ["PROCESS"]),
        (f"{ROLE}[profile base]\n{LOGIN}", ["LOGIN", "ROLE"]),
    ],
)
def test_a_profile_signs_requests(aws: Aws, profile: str, keys: list[str]) -> None:
    aws.configure(profile)
    aws.log_in(FUTURE)
    connection = Connection()
    assert [finding.level for finding in check_access(connection)] == ["ok", "ok"]
    assert aws.keys == keys
    assert "AWS_ACCESS_KEY_ID" not in connection.resolve().environment(), "the CDK can renew these itself"


@pytest.mark.parametrize(
    ("profile", "cause", "remedy"),
    [
        ("", "no AWS credentials found", "`aws login`, `aws configure sso`"),
        (LOGIN, "missing or has expired", "`AWS_PROFILE=work aws login`"),
        (f"{ROLE}[profile base]\n{LOGIN}", "missing or has expired", "`AWS_PROFILE=base aws login`"),
        (SSO + PORTAL, "missing or has expired", "`AWS_PROFILE=work aws sso login`"),
        (f"{SSO}sso_session = a\n[sso-session a]\n{PORTAL}", "missing or has expired", "aws sso login`"),
        (SSO, "missing required configuration", "correct that"),
        (ROLE, '"base" referenced in the profile "work" does not exist', "correct that"),
        ("[", "Unable to parse", "correct that"),
        (MFA, "no MFA code was entered", "aws configure export-credentials"),
        ("credential_process = sh -c 'echo vault is locked >&2; exit 1'", "(vault is locked)", "run that program"),
        ("credential_process = no-such-program", "no-such-program", "run that program"),
        ("credential_process = echo hello", "credential_process has failed", "as JSON"),
        (printing([]), "credential_process has failed", "as JSON"),
        (printing(OF_PROCESS | {"Expiration": PAST, "SessionToken": "t"}), "still expired", "valid credentials"),
        (
            "role_arn = arn:aws:iam::111122223333:role/Admin\nweb_identity_token_file = /no/token",
            "/no/token",
            "renew the profile's web_identity_token_file",
        ),
    ],
)
def test_a_profile_without_credentials_is_explained(aws: Aws, profile: str, cause: str, remedy: str) -> None:
    aws.configure(profile)
    sentence = explain()
    assert cause in sentence
    assert remedy in sentence


def test_a_login_that_cannot_be_renewed(aws: Aws) -> None:
    aws.configure(LOGIN)
    aws.log_in(PAST)
    assert explain() == "your AWS session is missing or has expired: run `AWS_PROFILE=work aws login`"


def test_a_profile_that_does_not_exist(aws: Aws) -> None:
    assert "(work) could not be found: set AWS_PROFILE" in explain()


@pytest.mark.parametrize(
    ("action", "code", "message", "words"),
    [
        ("GetCallerIdentity", "ExpiredToken", "", "ExpiredToken: run `aws login`"),
        ("GetCallerIdentity", "InvalidClientTokenId", "", "enable the region"),
        ("GetCallerIdentity", "SignatureDoesNotMatch", "token", "SignatureDoesNotMatch: check the secret key"),
        ("AssumeRole", "AccessDenied", "ada is not authorized", "AWS refuses the role: ada is not authorized: check"),
        ("AssumeRole", "AccessDenied", "MultiFactorAuthentication failed", "wait for the next MFA code"),
    ],
)
def test_a_refusal_is_explained(aws: Aws, action: str, code: str, message: str, words: str) -> None:
    aws.configure(f"{ROLE}[profile base]\n{KEYS}")
    aws.refusals[action] = (code, message)
    assert words in explain()


def test_expired_keys_in_the_environment_hide_the_profile(aws: Aws, monkeypatch) -> None:
    aws.configure(LOGIN)
    aws.refusals["GetCallerIdentity"] = ("ExpiredToken", "")
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "OLD")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "secret")
    assert "unset AWS_ACCESS_KEY_ID" in explain()


@pytest.mark.parametrize(
    ("profile", "code", "operation"),
    [(ROLE, "AccessDenied", "GetObject"), (ROLE, "Throttling", "AssumeRole"), (KEYS, "AccessDenied", "AssumeRole")],
)
def test_other_refusals_are_not_blamed_on_the_settings(aws: Aws, profile: str, code: str, operation: str) -> None:
    aws.configure(profile)
    assert failures.exit_code(ClientError({"Error": {"Code": code}}, operation)) == 1


def test_one_mfa_code_serves_the_doctor_and_the_cdk(aws: Aws) -> None:
    aws.configure(MFA)
    aws.codes = ["123456"]
    connection = Connection()
    assert [finding.level for finding in check_access(connection)] == ["ok", "ok"]
    variables = connection.resolve().environment()
    assert (variables["AWS_ACCESS_KEY_ID"], variables["AWS_SESSION_TOKEN"]) == ("ROLE", "token")
    assert "a new MFA code" in failures.sentence_of(RefreshWithMFAUnsupportedError())
    aws.codes = ["1", "1"]
    assert explain().startswith("the MFA code is too short")


def test_the_profile_is_the_one_that_the_cdk_deploys_with(aws: Aws, monkeypatch) -> None:
    aws.configure(f"{KEYS}\n[profile other]\nregion = us-west-2\n{printing(OF_PROCESS)}")
    monkeypatch.setenv("AWS_DEFAULT_PROFILE", "other")
    assert (Connection().account_and_region().endswith("eu-west-1"), aws.keys) == (True, ["OWN"])
    monkeypatch.delenv("AWS_PROFILE")
    assert (Connection().account_and_region().endswith("us-west-2"), aws.keys) == (True, ["OWN", "PROCESS"])
