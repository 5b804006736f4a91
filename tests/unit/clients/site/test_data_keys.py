"""Data under an owner's KMS keys: `site new` names the keys, `site check` refuses others,
and a denial has its cause and remedy.
"""

import io
import json
from pathlib import Path

import numpy as np
import pytest
from botocore.exceptions import ClientError
from moto.core.models import DEFAULT_ACCOUNT_ID
from moto.kms.models import kms_backends

from edgetrain import new_site, open_site
from edgetrain.clients.shared import layout
from edgetrain.clients.shared.handing_over import find_output
from edgetrain.clients.site.places import in_buckets
from edgetrain.clients.site.policy_file import policy_of
from edgetrain.clients.site.worker import Worker
from edgetrain.cloud.connection import Connection
from edgetrain.contracts import SiteNotes
from edgetrain.errors import DataFileInvalid, SiteInvalid
from edgetrain.owners.site import new_policy
from edgetrain.owners.site.in_account import InAccount
from edgetrain.storage.base import read_record
from tests.helpers.fakes.aws import fake_aws
from tests.helpers.fakes.stores import MemoryStore
from tests.helpers.sites.servers import DATA, invitation

OWNER = Connection(region="us-east-1", access_key="x", secret_key="x")
KEY = "arn:aws:kms:us-east-1:111122223333:key/ward"
SETTINGS = {"name": "north", "account": "111122223333", "operator": "123456789012", "api": "https://api.example/api"}


@pytest.fixture
def ward(tmp_path, monkeypatch):
    """Return a function that stores a file of examples, with a key or without."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(InAccount, "connection", OWNER)
    monkeypatch.setattr(InAccount, "_outputs", lambda _: {})
    monkeypatch.setenv("AWS_ENDPOINT_URL_S3", "https://s3.amazonaws.com")  # moto finds the bucket only in the path
    body = io.BytesIO()
    np.savez(body, x=np.arange(300, dtype=np.float32).reshape(100, 3), y=np.arange(100) % 2)

    def put(name: str, key: str | None) -> None:
        encryption = {"ServerSideEncryption": "aws:kms", "SSEKMSKeyId": key} if key else {}
        OWNER.client("s3").put_object(Bucket="ward-data", Key=name, Body=body.getvalue(), **encryption)

    with fake_aws():
        OWNER.client("s3").create_bucket(Bucket="ward-data")
        yield put


def new_key(manager: str = "CUSTOMER") -> str:
    made = OWNER.client("kms").create_key()["KeyMetadata"]
    kms_backends[DEFAULT_ACCOUNT_ID]["us-east-1"].keys[made["KeyId"]].key_manager = manager
    return made["Arn"]


def test_a_new_policy_names_only_the_owners_key_of_the_tasks_objects(ward):
    key = new_key()
    for name, its in (("toy/a.npz", None), ("toy/b.npz", key), ("toy/c.npz", new_key("AWS")), ("x.npz", new_key())):
        ward(name, its)
    site = new_site(invitation(), DATA, epsilon=False)
    assert site.policy.data_key == key
    (task,) = site.check().tasks
    assert task.examples + task.test_examples == 300


def test_a_key_that_the_policy_lacks_is_refused_with_the_line_to_write(ward, monkeypatch):
    first, second = sorted([new_key(), new_key()])
    ward("toy/a.npz", first)
    ward("toy/b.npz", second)
    monkeypatch.setattr(new_policy, "SAMPLE", 1)
    with pytest.raises(DataFileInvalid, match=f"^{DATA}b.npz is encrypted with the KMS key {second}") as refused:
        new_site(invitation(), DATA, epsilon=False).check()
    line = f"data_key = {json.dumps([first, second])}"
    file = Path("site.toml")
    assert line in str(refused.value)
    file.write_text(file.read_text().replace(f'data_key = "{first}"', line))
    (task,) = open_site().check().tasks
    assert task.examples + task.test_examples == 200


def test_a_policy_is_written_without_access_to_the_data(ward, capsys):
    assert new_site(invitation(), "s3://not-yet/toy/", epsilon=False).policy.data_key is None
    assert "NoSuchBucket" in capsys.readouterr().err


def test_a_site_of_an_earlier_version_is_not_asked_for_a_trial(monkeypatch, tmp_path):
    policy = policy_of({**SETTINGS, "data_key": KEY, "tasks": {"toy": {"data": DATA}}}, "policy")
    said = []
    assert policy.as_deployed().endswith(f'"data_key":"{KEY}","tasks":{{"toy":{{"data":"{DATA}"}}}}}}')
    outputs = {f"EdgetrainSite{name}": "x" for name in ("Bucket", "Courier", "Wake", "StateMachine", "Policy")}
    monkeypatch.setattr(InAccount, "_outputs", lambda _: outputs)
    monkeypatch.setattr(InAccount, "connection", None)
    InAccount(policy, tmp_path, None).try_reading(said.append)
    assert "cannot try its own access to the data: run `cdk deploy EdgetrainSite`" in said[0]


@pytest.mark.parametrize("key", ["alias/ward", [KEY, "ward"], 7])
def test_a_key_is_named_by_its_arn(key):
    with pytest.raises(SiteInvalid, match=r"data_key is .*: expected arn:aws:kms:REGION"):
        policy_of({**SETTINGS, "data_key": key, "tasks": {"toy": {"data": DATA}}}, "policy")


@pytest.mark.parametrize(
    ("code", "message", "remedy"),
    [
        ("AccessDenied", f"User: x is not authorized to perform: kms:Decrypt on resource: {KEY}", "as data_key"),
        ("AccessDenied", "The ciphertext refers to a customer master key that does not exist", "as data_key"),
        ("KMS.DisabledException", f"{KEY} is disabled", "has to be enabled"),
        ("AccessDenied", "User: x is not authorized to perform: s3:GetObject", "does not deny the site's role"),
    ],
)
def test_a_denied_role_notes_the_cause_and_the_remedy(tmp_path, code, message, remedy):
    class Denying(MemoryStore):
        def get(self, *_, **__):
            raise ClientError({"Error": {"Code": code, "Message": message}}, "GetObject")

    store = MemoryStore()
    data = Denying()
    data.put("toy/a.npz", b"x")
    policy = policy_of({**SETTINGS, "tasks": {"toy": {"data": DATA}}}, "policy")
    Worker(store, in_buckets(lambda _: data, tmp_path / "copies")).read(policy, "a1")
    (note,) = read_record(store, layout.notes("a1"), SiteNotes).notes
    assert note.startswith(f"{DATA} cannot be read ({code}: {message}): ")
    assert (remedy in note, find_output(store, "a1")[0].result.refusal) == (True, "data")
