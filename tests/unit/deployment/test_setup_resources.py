"""The custom resources `Setup` and `Operator`, with the embedded S3, DynamoDB, CloudFront and Cognito."""

import io
import json
import re
import runpy
import time
import uuid
import zipfile
from contextlib import nullcontext
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import pytest
from botocore.exceptions import ClientError

from edgetrain import keys
from edgetrain.aws.invitation_mail import insert_page
from edgetrain.aws.setup_parts import OPERATOR_TYPE, SETUP_TYPE
from edgetrain.deployment.handlers.attempts import MAX_ATTEMPTS, ROLE_DELAY_SECONDS, Attempts
from edgetrain.deployment.handlers.setup_entry import answer_event
from edgetrain.errors import ServiceBusy, TransientError
from edgetrain.operating.setup.pretrained import describe_detr, describe_small_detector
from edgetrain.operating.setup.sample import build_sample
from edgetrain.operating.users import accounts as users
from edgetrain.server.setup.invitation import list_names
from edgetrain.server.setup.web_site import CUSTOM
from edgetrain.server.state.current_task import read_index, read_program
from edgetrain.server.state.live_version import read_served_pointer
from edgetrain.storage.s3 import S3ObjectStore
from localcloud.cognito.pools import find_pool
from tests.helpers.cli.programs import _no_tensorflow
from tests.helpers.fakes.sagemaker import SageMaker, failure
from tests.helpers.fakes.sign_in import POOL_SETTINGS, WEB, FakeGateway, UserPoolCloud
from tests.helpers.project import ROOT, find_handler
from tests.helpers.rounds.handlers import Context

__all__ = ["_no_tensorflow"]

REMEDY = "edgetrain setup --cloud aws"
DETECTOR = {keys.MODEL_FILE: b"model", keys.DETECTOR_FILE: b"{}"}


def make_attempts():
    """Return attempts whose pauses advance a clock of their own."""
    pauses = []
    attempts = Attempts(600, clock=lambda: sum(pauses), sleep=pauses.append)
    attempts.pauses = pauses
    return attempts


class Deployment:
    """Empty buckets and a table, an endpoint, and the archives of all parts."""

    def __init__(self, web, site):
        self.s3 = web.clients.client("s3")
        self.endpoint = SageMaker()
        self.stack_status = "CREATE_IN_PROGRESS"
        data, models, self.assets, table = (f"setup-{uuid.uuid4().hex}" for _ in range(4))
        for bucket in (data, models, self.assets):
            self.s3.create_bucket(Bucket=bucket)
        web.clients.client("dynamodb").create_table(
            TableName=table,
            KeySchema=[{"AttributeName": "PK", "KeyType": "HASH"}, {"AttributeName": "SK", "KeyType": "RANGE"}],
            AttributeDefinitions=[{"AttributeName": name, "AttributeType": "S"} for name in ("PK", "SK")],
            BillingMode="PAY_PER_REQUEST",
        )
        self.data, self.models, self.page = (S3ObjectStore(self.s3, name) for name in (data, models, site["Bucket"]))
        stacks = SimpleNamespace(describe_stacks=lambda **_: {"Stacks": [{"StackStatus": self.stack_status}]})
        fakes = {"sagemaker-runtime": self.endpoint, "cloudformation": stacks}
        self.clients = lambda service: fakes.get(service) or web.clients.client(service)
        self.properties = {
            "data_bucket": data,
            "models_bucket": models,
            "state_table": table,
            "shared_endpoint": "shared",
            "web_url": site["Url"],
            "web_bucket": site["Bucket"],
            "distribution": site["Id"],
            "sign_in_url": "https://sign-in.example",
            "client_id": "client",
            "remedy": REMEDY,
            "archives": {},
        }
        self.pack("web", {"index.html": b"first page"})
        self.pack("digits", build_sample(None, print).to_entries())
        self.pack("objects", describe_small_detector(lambda: DETECTOR).to_entries())
        self.pack("coco", describe_detr(lambda: DETECTOR).to_entries())

    def pack(self, part, entries):
        body = io.BytesIO()
        with zipfile.ZipFile(body, "w") as archive:
            for name, content in entries.items():
                archive.writestr(name, content)
        self.s3.put_object(Bucket=self.assets, Key=part, Body=body.getvalue())
        self.properties["archives"][part] = {"bucket": self.assets, "key": part}

    def leave_unbuilt(self, part):
        del self.properties["archives"][part]
        self.properties["unbuilt"] = [part]

    def send(self, request):
        return send(request, SETUP_TYPE, self.properties, self.clients)

    def read_all(self):
        return {key: store.get(key) for store in (self.data, self.models) for key in store.keys("")}


def send(request, kind, properties, clients, before=None):
    """Send CloudFormation's event, check the response's form, and return its result."""
    event = {"RequestType": request, "ResourceType": kind, "ResourceProperties": properties}
    event |= {"LogicalResourceId": "Logical", "StackId": "stack", "RequestId": "request"}
    if request != "Create":
        event["PhysicalResourceId"] = "as-created"
    if request == "Update":
        event["OldResourceProperties"] = properties | (before or {})
    response = answer_event(event, clients, make_attempts())
    assert response["PhysicalResourceId"] == event.get("PhysicalResourceId", "Logical")
    assert response["Status"] == "SUCCESS"
    assert len(json.dumps(response)) < 3_500, "real ids are longer, and 4,096 bytes are allowed"
    return response["Data"]["Result"]


@pytest.fixture
def deployment(web, site, monkeypatch):
    monkeypatch.setattr("edgetrain.limits.POINTER_SECONDS", 0)
    return Deployment(web, site)


def test_a_new_deployment_gets_everything_and_an_update_only_the_page(deployment, web):
    assert deployment.send("Create").startswith("Complete")
    assert web.ask("/").body == b"first page"
    assert json.loads(web.ask("/config.json").body)["signIn"]["clientId"] == "client"
    index = read_index(deployment.data, "digits")
    assert sum(client.num_examples for client in index.clients) + index.test_examples == 1_797
    assert read_program(deployment.models, index)[1].task == "digits"
    assert [read_served_pointer(deployment.models, task).version for task in ("objects", "coco")] == [1, 1]
    before = deployment.read_all()
    deployment.pack("web", {"index.html": b"second page"})
    deployment.pack("digits", build_sample("mlp", print).to_entries())
    deployment.pack("coco", describe_detr(lambda: {**DETECTOR, keys.MODEL_FILE: b"newer"}).to_entries())
    assert deployment.send("Update").startswith("Complete")
    assert (web.ask("/").body, deployment.read_all()) == (b"second page", before)
    assert len(deployment.endpoint.tested) == 2


def test_the_users_page_and_tasks_stay_and_are_named(deployment):
    deployment.s3.put_object(Bucket=deployment.page.bucket, Key="index.html", Body=b"mine", Metadata=CUSTOM)
    deployment.data.put(keys.dataset_pointer("coco"), b"{}")
    pointer = json.loads(build_sample("mlp", print).models[keys.program_pointer("digits")])
    deployment.models.put(keys.program_pointer("digits"), json.dumps(pointer).encode())
    before = deployment.read_all()
    result = deployment.send("Create")
    assert [words in result for words in ("Your own page", "You use task digits", "your own task coco")] == [True] * 3
    assert deployment.page.get("index.html") == b"mine"
    assert {key: body for key, body in deployment.read_all().items() if "/objects/" not in key} == before


def test_an_interrupted_sample_is_completed(deployment):
    deployment.send("Create")
    before = deployment.read_all()
    deployment.s3.delete_object(Bucket=deployment.data.bucket, Key=keys.dataset_pointer("digits"))
    deployment.send("Update")
    assert deployment.read_all() == before


def test_a_failed_part_spares_the_others_and_names_the_remedy(deployment, web):
    deployment.s3.put_object(Bucket=deployment.assets, Key="digits", Body=b"no archive")
    deployment.endpoint.reason = "out of memory \N{SNOWMAN}" * 1_000
    result = deployment.send("Create")
    title, _, top, failed, digits, small, coco, _, remedy, bottom = result.splitlines()
    assert (title, top, bottom, remedy) == ("INCOMPLETE", "!" * 72, "!" * 72, f"  {REMEDY}")
    assert failed.startswith("THE SETUP HAS FAILED")
    assert digits == "  - the sample digits (File is not a zip file)"
    assert small.startswith("  - the small detector (")
    assert coco.startswith("  - the detector coco (version 1 of 'coco' is not promoted")
    assert web.ask("/").status == 200
    assert read_served_pointer(deployment.models, "coco") is None


@pytest.mark.parametrize("is_there", [False, True])
def test_a_part_that_could_not_be_built_is_only_missing_if_it_is_not_there(deployment, is_there):
    if is_there:
        deployment.send("Create")
    deployment.leave_unbuilt("coco")
    assert ("the detector coco (the synthesis could not build it)" in deployment.send("Update")) != is_there


@pytest.mark.parametrize(
    ("status", "is_emptied"),
    [
        ("DELETE_IN_PROGRESS", True),
        ("ROLLBACK_IN_PROGRESS", True),
        ("UPDATE_COMPLETE_CLEANUP_IN_PROGRESS", False),
        ("UPDATE_ROLLBACK_COMPLETE_CLEANUP_IN_PROGRESS", False),
    ],
)
def test_the_page_goes_only_with_its_stack(deployment, status, is_emptied):
    deployment.send("Create")
    before = deployment.read_all()
    deployment.stack_status = status
    deployment.send("Delete")
    assert (list(deployment.page.keys("")) == [], deployment.read_all()) == (is_emptied, before)


@pytest.mark.parametrize("request_type", ["Create", "Update", "Delete"])
@pytest.mark.parametrize("kind", [SETUP_TYPE, OPERATOR_TYPE])
def test_properties_of_another_release_fail_no_stack(kind, request_type):
    result = send(request_type, kind, {"remedy": REMEDY}, None)
    assert REMEDY in result or (kind, request_type) == (OPERATOR_TYPE, "Delete")


@pytest.mark.parametrize("status", [200, 500])
def test_the_handler_uploads_its_response_or_has_lambda_repeat_the_event(monkeypatch, status):
    event = json.loads((ROOT / "tests" / "events" / "resources" / "setup.json").read_text())
    uploads = []

    def request(method, url, *, body, headers, **_):
        uploads.append((method, url, headers, json.loads(body)))
        return SimpleNamespace(status=status)

    monkeypatch.setattr("urllib3.request", request)
    context = Context()
    context.get_remaining_time_in_millis = lambda: 720_000
    with nullcontext() if status == 200 else pytest.raises(RuntimeError, match="status 500"):
        runpy.run_path(str(find_handler("setup")))["handler"](event, context)
    ids = {name: event[name] for name in ("StackId", "RequestId", "LogicalResourceId", "PhysicalResourceId")}
    response = ids | {"Status": "SUCCESS", "Data": {"Result": "The account stays."}}
    assert uploads == [("PUT", event["ResponseURL"], {"Content-Type": ""}, response)]


# --- attempts


def fail_with(*errors):
    """Return a step that raises these errors, one in each call, and then succeeds."""
    left = list(errors)

    def step():
        if left:
            raise left.pop(0)

    return step


def test_a_new_role_is_waited_for_also_behind_another_error():
    wrapped = ServiceBusy("the endpoint does not respond", code="endpoint_unavailable", retry_after=1)
    wrapped.__cause__ = failure("AccessDeniedException")
    errors = [failure("403"), failure("InvalidAccessKeyId"), *[wrapped] * 10]
    assert make_attempts().run(fail_with(*errors)) is None


def test_a_lasting_refusal_is_waited_for_once_for_all_steps():
    attempts = make_attempts()
    for _ in range(3):
        assert "AccessDenied" in attempts.run(fail_with(*[failure("AccessDenied")] * 1_000))
    assert sum(attempts.pauses) == ROLE_DELAY_SECONDS


def test_only_a_transient_failure_is_repeated():
    busy = [TransientError("busy")] * MAX_ATTEMPTS
    assert make_attempts().run(fail_with(*busy[1:])) is None
    assert make_attempts().run(fail_with(*busy)) == "busy"
    assert make_attempts().run(fail_with(MemoryError())) == "MemoryError"


def test_a_step_that_hangs_is_interrupted_and_the_next_does_not_begin():
    def hang():
        while True:
            try:
                time.sleep(30)
            except Exception:  # noqa: S112 (as a library that retries)
                continue

    attempts = Attempts(0.05)
    assert attempts.run(hang) == attempts.run(pytest.fail) == "the function's time was over"


# --- the operator


@pytest.fixture(scope="module")
def pools(tmp_path_factory):
    return UserPoolCloud(tmp_path_factory.mktemp("mail"))


@pytest.fixture
def sign_in(pools):
    for mail in pools.mail.iterdir():
        mail.unlink()
    return pools.sign_in(FakeGateway())


def invite(sign_in, address="ada@example.org", request="Create", was="former@example.org", page=WEB):
    properties = {"address": address, "user_pool": sign_in.pool_id, "web_url": page, "remedy": REMEDY}
    return send(request, OPERATOR_TYPE, properties, lambda _: sign_in.idp, {"address": was})


def list_people(sign_in):
    return [(person.name, person.email, person.operator) for person in users.list_users(sign_in).people]


def test_the_operator_gets_one_mail_and_outlives_the_resource(sign_in, pools):
    result = invite(sign_in, "Ada@Example.org")
    password = find_pool(sign_in.pool_id).users["ada"].password
    assert "has mailed a temporary password" in result
    assert password not in result
    assert "password is unchanged" in invite(sign_in, request="Update")
    invite(sign_in, request="Delete")
    (mail,) = pools.mail.iterdir()
    assert password in mail.read_text()
    assert list_people(sign_in) == [("ada", "ada@example.org", True)]


def test_the_mail_links_to_the_page_and_has_the_password_on_a_line_of_its_own(sign_in, pools):
    invite(sign_in)
    (mail,) = pools.mail.iterdir()
    lines = mail.read_text().splitlines()
    assert "Subject: Your invitation to Edgetrain" in lines
    assert f'<p id="page">Sign in at <a href="{WEB}">{WEB}</a></p>' in lines
    assert {"ada", find_pool(sign_in.pool_id).users["ada"].password} < set(lines)


def test_each_mail_has_the_current_page_and_no_other_setting_changes(sign_in, pools):
    def describe():
        pool = sign_in.idp.describe_user_pool(UserPoolId=sign_in.pool_id)["UserPool"]
        del pool["AdminCreateUserConfig"]["InviteMessageTemplate"]["EmailMessage"], pool["EstimatedNumberOfUsers"]
        return pool

    invite(sign_in)
    # This is how CloudFormation updates the pool, which removes the page.
    more = {"DeletionProtection": "ACTIVE", "MfaConfiguration": "OPTIONAL", "UserPoolTags": {"team": "blue"}}
    sign_in.idp.update_user_pool(UserPoolId=sign_in.pool_id, **POOL_SETTINGS, **more)
    before = describe()
    invite(sign_in, "bob@example.org")
    invite(sign_in, "eve@example.org", page="https://moved.example")
    links = [re.findall('href="(.*?)"', mail.read_text()) for mail in sorted(pools.mail.iterdir())]
    assert links == [[WEB], [WEB], ["https://moved.example"]]
    assert describe() == before


def test_the_operator_is_invited_even_if_the_pool_refuses_the_link(sign_in, pools, monkeypatch, caplog):
    def refuse(**_):
        raise ClientError({"Error": {"Code": "InvalidParameterException", "Message": "no such setting"}}, "Update")

    monkeypatch.setattr(sign_in.idp, "update_user_pool", refuse)
    assert "has mailed a temporary password" in invite(sign_in, page="https://new.example")
    (mail,) = pools.mail.iterdir()
    assert "new.example" not in mail.read_text()
    assert "no such setting" in caplog.text


def test_a_template_of_the_user_stays():
    assert insert_page("Welcome, {username}: {####}", WEB) == "Welcome, {username}: {####}"


def test_an_update_with_the_same_address_brings_no_removed_operator_back(sign_in):
    invite(sign_in)
    sign_in.idp.admin_delete_user(UserPoolId=sign_in.pool_id, Username="ada")
    assert "nobody was invited" in invite(sign_in, request="Update", was="ada@example.org")
    assert list_people(sign_in) == []


def test_the_owner_of_the_address_keeps_name_and_password(sign_in, pools):
    password = users.invite(sign_in, "lovelace", email="ada@example.org").password
    invite(sign_in)
    assert list_people(sign_in) == [("lovelace", "ada@example.org", True)]
    assert (find_pool(sign_in.pool_id).users["lovelace"].password, list(pools.mail.iterdir())) == (password, [])


@pytest.mark.parametrize("namesake", ["person", "unverified", "machine"])
def test_a_namesake_does_not_become_an_operator(sign_in, namesake):
    if namesake == "machine":
        users.add_machine(sign_in, "ada", ("detect",))
    else:
        claimed = [{"Name": "email", "Value": "ada@example.org"}] if namesake == "unverified" else []
        sign_in.idp.admin_create_user(
            UserPoolId=sign_in.pool_id, Username="ada", MessageAction="SUPPRESS", UserAttributes=claimed
        )
    invite(sign_in)
    assert [name for name, _, is_operator in list_people(sign_in) if is_operator] == [list_names("ada@example.org")[1]]


def test_an_expired_invitation_is_sent_again(sign_in, pools):
    invite(sign_in)
    find_pool(sign_in.pool_id).users["ada"].last_modified_date = datetime.now(UTC) - timedelta(days=4)
    assert "has mailed" in invite(sign_in, request="Update")
    assert len(list(pools.mail.iterdir())) == 2


@pytest.mark.parametrize("address", ["a+b@x.org", "_@x.org", f"{'a' * 64}@x.org", "o'hara@x.org"])
def test_an_address_gives_names_that_the_commands_accept(address):
    assert all(users.NAME.fullmatch(name) for name in list_names(address))
