"""Sign in over HTTP, as a browser and as a script, with deployed stacks."""

import base64
import hashlib
import secrets
import time
from collections.abc import Iterator
from fnmatch import fnmatch
from html.parser import HTMLParser
from typing import Any
from urllib.parse import parse_qs, urlsplit

import pytest
import requests
from joserfc import jwt
from joserfc.jwk import KeySet

from edgetrain.aws.accounts import ACCESS_TOKEN_MINUTES
from edgetrain.operating.users import accounts as users
from edgetrain.operating.users.sign_in import SignIn, connect_sign_in
from edgetrain.operating.users.tokens import fetch_token
from edgetrain.server.setup.web_site import make_config
from localcloud.tests.helpers.waiting import eventually
from tests.helpers.cloud.shell import Shell
from tests.helpers.cloud.target import in_an_account

SECONDS = 30
PASSWORD = "Correct-horse-battery-1"


@pytest.fixture(scope="module")
def outputs(cloud) -> dict[str, str]:
    from edgetrain.cloud.outputs import read_outputs

    return read_outputs(cloud.connection)


@pytest.fixture(scope="module")
def sign_in(cloud) -> SignIn:
    return connect_sign_in(cloud.connection)


@pytest.fixture
def name() -> str:
    return f"user-{secrets.token_hex(4)}"


@pytest.fixture
def person(sign_in: SignIn, name: str) -> Iterator[str]:
    """Create a person whose mails go to the mailbox simulator of SES, which accepts and discards them."""
    users.invite(sign_in, name, email=f"success+{name}@simulator.amazonses.com", password=PASSWORD)
    yield name
    users.remove(sign_in, name)


class Form(HTMLParser):
    """The action and the hidden fields of a sign-in page's form. AWS's page has the same form twice."""

    def __init__(self, page: str) -> None:
        super().__init__()
        self.action = ""
        self.hidden: dict[str, str] = {}
        self.feed(page)
        assert self.action, page

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        given = {name: value or "" for name, value in attrs}
        if tag == "form" and given.get("method", "").lower() == "post":
            self.action = given["action"]
        if tag == "input" and given.get("type") == "hidden":
            self.hidden[given["name"]] = given.get("value", "")


def through_the_page(outputs: dict[str, str], browser: requests.Session, name: str, password: str) -> dict[str, Any]:
    """Return tokens, obtained by authorization code and PKCE."""
    verifier = secrets.token_urlsafe(48)
    challenge = base64.urlsafe_b64encode(hashlib.sha256(verifier.encode()).digest()).rstrip(b"=").decode()
    callback = f"{outputs['WebUrl']}/"
    state = secrets.token_urlsafe()
    page = browser.get(
        f"{outputs['SignInUrl']}/oauth2/authorize",
        params={
            "response_type": "code",
            "client_id": outputs["WebClientId"],
            "redirect_uri": callback,
            "scope": "openid edgetrain/detect",
            "state": state,
            "code_challenge": challenge,
            "code_challenge_method": "S256",
        },
        timeout=SECONDS,
    )
    assert page.status_code == 200
    form = Form(page.text)
    back = browser.post(
        outputs["SignInUrl"] + form.action,
        data={**form.hidden, "username": name, "password": password},
        allow_redirects=False,
        timeout=SECONDS,
    )
    assert back.status_code == 302, back.text
    assert back.headers["Location"].startswith(f"{callback}?")
    answer = parse_qs(urlsplit(back.headers["Location"]).query)
    assert answer["state"] == [state]
    reply = requests.post(
        f"{outputs['SignInUrl']}/oauth2/token",
        data={
            "grant_type": "authorization_code",
            "client_id": outputs["WebClientId"],
            "code": answer["code"][0],
            "redirect_uri": callback,
            "code_verifier": verifier,
        },
        headers={"Origin": outputs["WebUrl"]},
        timeout=SECONDS,
    )
    assert reply.status_code == 200, reply.text
    assert reply.headers["Access-Control-Allow-Origin"] == "*"
    tokens: dict[str, Any] = reply.json()
    return tokens


def versions(outputs: dict[str, str], token: str | None) -> int:
    """Return the status of an API request: 404, if the authorizer accepts the token,
    because the task does not exist.
    """
    headers = {} if token is None else {"Authorization": f"Bearer {token}"}
    url = f"{outputs['ApiUrl']}/models/no-such-task/versions"
    return requests.get(url, headers=headers, timeout=SECONDS).status_code


def post_oauth(outputs: dict[str, str], what: str, **form: str) -> requests.Response:
    """Post to an OAuth endpoint as the page does, without cookies."""
    sent = {"client_id": outputs["WebClientId"], **form}
    return requests.post(f"{outputs['SignInUrl']}/oauth2/{what}", data=sent, timeout=SECONDS)


def refresh(outputs: dict[str, str], tokens: dict[str, Any]) -> dict[str, Any]:
    return post_oauth(outputs, "token", grant_type="refresh_token", refresh_token=tokens["refresh_token"]).json()


def test_a_person_signs_in_by_the_page_and_calls_the_api(outputs, sign_in, name):
    invited = users.invite(sign_in, name)
    browser = requests.Session()
    tokens = through_the_page(outputs, browser, name, invited.password)
    published = requests.get(
        f"{outputs['SignInUrl']}/{outputs['UserPoolId']}/.well-known/jwks.json", timeout=SECONDS
    ).json()
    claims = jwt.decode(tokens["access_token"], KeySet.import_key_set(published), algorithms=["RS256"]).claims
    assert claims["iss"] == f"https://cognito-idp.us-east-1.amazonaws.com/{outputs['UserPoolId']}"
    assert (claims["username"], claims["scope"]) == (name, "openid edgetrain/detect")
    assert versions(outputs, None) == 401
    assert versions(outputs, tokens["access_token"]) == 404
    who = requests.get(
        f"{outputs['SignInUrl']}/oauth2/userInfo",
        headers={"Authorization": f"Bearer {tokens['access_token']}"},
        timeout=SECONDS,
    )
    assert who.json()["username"] == name
    assert "cognito" in browser.cookies


@pytest.mark.account("Sign-in: what a page needs to sign out and to change a password")
def test_the_page_can_delete_the_cookie_and_reach_the_pools_api(outputs):
    settings = make_config(outputs["SignInUrl"], outputs["WebClientId"], ())["signIn"]
    home = f"{outputs['WebUrl']}/"
    asked = {"client_id": settings["clientId"], "logout_uri": home}
    left = requests.get(f"{settings['url']}/logout", params=asked, allow_redirects=False, timeout=SECONDS)
    assert (left.status_code, left.headers["Location"]) == (302, home)
    origin = {"Origin": outputs["WebUrl"]}
    wanted = {"Access-Control-Request-Method": "POST", "Access-Control-Request-Headers": "content-type,x-amz-target"}
    preflight = requests.options(settings["poolUrl"], headers=origin | wanted, timeout=SECONDS)
    assert "x-amz-target" in preflight.headers["Access-Control-Allow-Headers"].lower()
    call = {
        "Content-Type": "application/x-amz-json-1.1",
        "X-Amz-Target": "AWSCognitoIdentityProviderService.ChangePassword",
    }
    body = {"AccessToken": "a.b.c", "PreviousPassword": "Correct-horse-1", "ProposedPassword": "Correct-horse-2"}
    refused = requests.post(settings["poolUrl"], json=body, headers=origin | call, timeout=SECONDS)
    assert (refused.json()["__type"], refused.headers["Access-Control-Allow-Origin"]) == ("NotAuthorizedException", "*")


@pytest.mark.account("Sign-in: the mail for a forgotten password")
def test_cognito_reports_the_mail_with_a_code_as_sent(outputs, sign_in, person):
    """No API shows the mail itself. The pool has its text, and the answer says where it went."""
    pool = sign_in.idp.describe_user_pool(UserPoolId=sign_in.pool_id)["UserPool"]
    assert pool["VerificationMessageTemplate"]["EmailSubject"] == "Reset your password for Edgetrain"
    who = {"ClientId": outputs["WebClientId"], "Username": person}
    delivery = sign_in.idp.forgot_password(**who)["CodeDeliveryDetails"]
    assert (delivery["DeliveryMedium"], delivery["AttributeName"]) == ("EMAIL", "email")
    assert fnmatch(delivery["Destination"], "s*@s*")
    # Without a code that waits, the error would be ExpiredCodeException.
    with pytest.raises(sign_in.idp.exceptions.CodeMismatchException):
        sign_in.idp.confirm_forgot_password(**who, ConfirmationCode="0000000", Password=f"New-{PASSWORD}")


@pytest.mark.account("Sign-in: the cookie after a sign-out without a network")
def test_the_cookie_signs_in_without_a_password_until_logout_is_visited(outputs, person):
    browser = requests.Session()
    home = f"{outputs['WebUrl']}/"

    def visit(path: str, **query: str) -> str:
        asked = {"client_id": outputs["WebClientId"], **query}
        reply = browser.get(outputs["SignInUrl"] + path, params=asked, allow_redirects=False, timeout=SECONDS)
        return reply.headers["Location"]

    tokens = through_the_page(outputs, browser, person, PASSWORD)
    assert visit("/oauth2/authorize", response_type="code", redirect_uri=home).startswith(f"{home}?code=")
    assert visit("/logout", logout_uri=home) == home
    assert urlsplit(visit("/oauth2/authorize", response_type="code", redirect_uri=home)).path == "/login"
    # The page visits `/logout` after each sign-in, so that must not end its session. The late revocation does.
    assert "access_token" in refresh(outputs, tokens)
    assert post_oauth(outputs, "revoke", token=tokens["refresh_token"]).status_code == 200
    assert refresh(outputs, tokens)["error"] == "invalid_grant"


@pytest.mark.account("Sign-in: a session that really expires")
def test_an_access_token_expires_and_is_refreshed_until_the_session_ends(outputs, sign_in, person):
    if not in_an_account():
        pytest.skip("it waits five minutes for a token to expire")
    tokens = through_the_page(outputs, requests.Session(), person, PASSWORD)
    assert (tokens["expires_in"], versions(outputs, tokens["access_token"])) == (ACCESS_TOKEN_MINUTES * 60, 404)
    time.sleep(tokens["expires_in"])
    eventually(lambda: versions(outputs, tokens["access_token"]) == 401, "the API refuses the token")
    assert versions(outputs, refresh(outputs, tokens)["access_token"]) == 404
    users.reset_password(sign_in, person)
    assert refresh(outputs, tokens)["error"] == "invalid_grant"


def test_a_token_of_the_pools_api_has_no_scope_and_is_forbidden(cloud, outputs, sign_in, name):
    invited = users.invite(sign_in, name)
    idp = cloud.connection.client("cognito-idp")
    client = idp.create_user_pool_client(
        UserPoolId=outputs["UserPoolId"], ClientName=name, ExplicitAuthFlows=["ALLOW_USER_PASSWORD_AUTH"]
    )["UserPoolClient"]["ClientId"]
    sign_in.admit(client)
    try:
        tokens = idp.initiate_auth(
            ClientId=client,
            AuthFlow="USER_PASSWORD_AUTH",
            AuthParameters={"USERNAME": name, "PASSWORD": invited.password},
        )["AuthenticationResult"]
        assert versions(outputs, tokens["AccessToken"]) == 403
        # An ID token is rejected because of its `aud`, without a check of scopes.
        assert versions(outputs, tokens["IdToken"]) == 403
    finally:
        sign_in.dismiss(client)
        idp.delete_user_pool_client(UserPoolId=outputs["UserPoolId"], ClientId=client)


def test_a_script_is_added_calls_the_api_and_is_removed(cloud, outputs, sign_in, name):
    shell = Shell(cloud.data_dir)
    shell.run("users", "add", name, "--scopes", "detect")
    shell.run("users", "add", name, "--scopes", "detect", code=2)
    printed = shell.run("token", name)
    assert (printed.stderr, printed.stdout.count("\n")) == ("", 1)
    token = printed.stdout.strip()
    assert versions(outputs, token) == 404
    assert versions(outputs, token[:-4] + ("AAAA" if token[-4:] != "AAAA" else "BBBB")) == 401
    users.remove(sign_in, name)
    assert versions(outputs, token) == 401, "it is no longer of the audience"
    shell.run("token", name, code=2)


def test_a_script_that_may_only_contribute_may_not_read(cloud, outputs, sign_in, name):
    users.add_machine(sign_in, name, ("contribute",))
    try:
        assert versions(outputs, fetch_token(cloud.connection, name)) == 403
    finally:
        users.remove(sign_in, name)


def test_a_deployment_that_changes_the_authoriser_locks_scripts_out_until_sync(cloud, outputs, sign_in, name):
    users.add_machine(sign_in, name, ("detect",))
    try:
        token = fetch_token(cloud.connection, name)
        machine = users.require_machine(sign_in, name)
        sign_in.gateway.update_authorizer(
            ApiId=outputs["ApiId"],
            AuthorizerId=outputs["AuthorizerId"],
            JwtConfiguration={
                "Issuer": f"https://cognito-idp.us-east-1.amazonaws.com/{outputs['UserPoolId']}",
                "Audience": [client_id for client_id in sign_in.audience() if client_id != machine.client_id],
            },
        )
        assert versions(outputs, token) == 401
        assert name in users.sync(sign_in)
        assert versions(outputs, token) == 404
    finally:
        users.remove(sign_in, name)
