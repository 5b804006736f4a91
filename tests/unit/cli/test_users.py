"""`edgetrain users` and `edgetrain token`."""

import pytest

from edgetrain.cli import cloud
from edgetrain.contracts.changes import Change, ChangesDocument
from edgetrain.documents import users as user_documents
from edgetrain.errors import UsageError
from edgetrain.operating.users import sign_in as client_sign_in
from edgetrain.operating.users import tokens
from edgetrain.sdk.users.public import Users
from localcloud.cognito.names import find_user
from localcloud.cognito.pools import find_pool
from tests.helpers.fakes.sign_in import FakeGateway, UserPoolCloud

PASSWORD = "Correct-horse-1"


@pytest.fixture(scope="module")
def pools():
    return UserPoolCloud()


@pytest.fixture
def gateway():
    return FakeGateway()


@pytest.fixture
def deployed(pools, gateway, process, monkeypatch, tmp_path):
    """Return the sign-in in the cloud of the data directory."""
    process.start(tmp_path / "cloud")
    made = pools.sign_in(gateway)
    monkeypatch.setattr(client_sign_in, "connect_sign_in", lambda _connection: made)
    monkeypatch.setattr(tokens, "connect_sign_in", lambda _connection: made)
    monkeypatch.setattr(tokens.Connections, "request", pools.request)
    return made


def test_changes_name_scripts_and_show_only_the_sentence(edgetrain_, deployed, monkeypatch):
    client = edgetrain_("users", "add", "night", "--json").document["client_id"]
    change = Change(
        id="1",
        at="2026-01-02T03:04:05.678+00:00",
        kind="script",
        who=client,
        action="InviteSite",
        details={"name": "x\n\x1b[2J", "tasks": "toy"},
        result="refused",
        error="body_invalid",
        task=None,
        sentence="Tried to invite a site to toy, but was refused.",
        subjects=(),
    )
    monkeypatch.setattr(Users, "changes", lambda *_: ChangesDocument(changes=(change,), next=None))
    _, row = edgetrain_("users", "changes").stdout.splitlines()
    wanted = "2026-01-02 03:04:05 night (script) Tried to invite a site to toy, but was refused."
    assert " ".join(row.split()) == wanted


def test_a_script_gets_a_token_and_nothing_else_is_printed(edgetrain_, deployed):
    assert "edgetrain token scanner" in edgetrain_("users", "add", "scanner", "--scopes", "detect,contribute").stdout
    outcome = edgetrain_("token", "scanner")
    assert outcome.code == 0
    assert outcome.stderr == ""
    assert outcome.stdout.count("\n") == 1
    assert outcome.stdout.strip().count(".") == 2
    assert outcome.stdout.strip() == outcome.stdout.rstrip("\n")


def test_add_as_a_document(edgetrain_, deployed):
    outcome = edgetrain_("users", "add", "scanner", "--scopes", " detect , admin,", "--json")
    document = user_documents.MachineDocument.model_validate(outcome.document)
    assert (document.name, document.scopes, document.admitted) == ("scanner", ("detect", "admin"), True)
    assert "secret" not in outcome.stdout.lower()


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (
            ("users", "add", "scanner", "--scopes", "fly"),
            "expected one or more of detect, predict, contribute, review, runs, release, fleet, admin",
        ),
        (
            ("users", "add", "scanner", "--scopes", ","),
            "expected one or more of detect, predict, contribute, review, runs, release, fleet, admin",
        ),
        (("users", "add", "a b"), "the name is 'a b'"),
        (("users", "add", "ann"), "user ann exists already"),
        (("users", "invite", "ann"), "user ann exists already"),
        (("users", "invite", "bob", "--email", "nowhere"), "the e-mail address is 'nowhere'"),
        (("users", "remove", "zed"), "no user is named 'zed'"),
        (("users", "reviewer", "zed"), "no user is named 'zed'"),
        (("token", "zed"), "no user is named 'zed'"),
        (("token", "ann"), "is a person"),
    ],
)
def test_a_mistake_is_one_sentence_and_exit_code_2(edgetrain_, deployed, words, message):
    edgetrain_("users", "invite", "ann")
    outcome = edgetrain_(*words)
    assert outcome.code == 2
    assert message in outcome.sentence
    assert outcome.stdout == ""


def test_a_second_add_is_refused(edgetrain_, deployed, gateway):
    assert edgetrain_("users", "add", "scanner").code == 0
    assert edgetrain_("users", "add", "scanner").code == 2
    assert len(gateway.audience) == 2


def test_invite_prints_the_password_once(edgetrain_, deployed):
    outcome = edgetrain_("users", "invite", "ann", "--email", "ann@example.org", "--json")
    document = user_documents.InvitedDocument.model_validate(outcome.document)
    assert document.web == "http://127.0.0.1:4567"
    assert document.password not in edgetrain_("users", "list", "--json").stdout
    assert "with the password" in edgetrain_("users", "invite", "bob").stdout


def test_who_may_review(edgetrain_, deployed):
    edgetrain_("users", "invite", "ann")
    assert edgetrain_("users", "invite", "bob", "--reviewer", "--json").document["reviewer"] is True

    def reviewers():
        people = edgetrain_("users", "list", "--json").document["people"]
        return [person["name"] for person in people if person["reviewer"]]

    assert reviewers() == ["bob"]
    assert edgetrain_("users", "reviewer", "ann").stdout == "ann is a reviewer, from the next sign-in on.\n"
    assert reviewers() == ["ann", "bob"]
    assert "reviewer" in edgetrain_("users", "list").stdout
    edgetrain_("users", "reviewer", "bob", "--stop")
    assert reviewers() == ["ann"]


def test_who_may_start_and_stop_runs(edgetrain_, deployed):
    invited = edgetrain_("users", "invite", "ann", "--admin", "--reviewer", "--json").document
    assert (invited["admin"], invited["reviewer"]) == (True, True)
    assert "reviewer, admin" in edgetrain_("users", "list").stdout
    stopped = edgetrain_("users", "admin", "ann", "--stop").stdout
    assert stopped == "ann is no longer an administrator. An open page loses the role within five minutes.\n"
    (ann,) = edgetrain_("users", "list", "--json").document["people"]
    assert (ann["admin"], ann["reviewer"]) == (False, True)
    assert edgetrain_("users", "admin", "ann").stdout == "ann is an administrator, from the next sign-in on.\n"


def test_a_password_comes_from_standard_input(edgetrain_, deployed):
    outcome = edgetrain_("users", "invite", "ann", "--password-stdin", stdin=PASSWORD + "\n")
    assert outcome.code == 0
    assert PASSWORD not in outcome.stdout + outcome.stderr
    empty = edgetrain_("users", "invite", "bob", "--password-stdin", stdin="\n")
    assert (empty.code, "expected the password" in empty.sentence) == (2, True)
    endless = edgetrain_("users", "invite", "bob", "--password-stdin", stdin="\0" * 100_000)
    assert (endless.code, "more than 256 characters" in endless.sentence) == (2, True)
    weak = edgetrain_("users", "invite", "bob", "--password-stdin", stdin="short\n")
    assert (weak.code, "no account was created for bob" in weak.sentence) == (2, True)


def test_a_reset_gives_a_new_password_and_revokes_the_tokens(edgetrain_, deployed, monkeypatch):
    signed_out = []
    monkeypatch.setattr(deployed.idp, "admin_user_global_sign_out", lambda **who: signed_out.append(who["Username"]))
    edgetrain_("users", "invite", "ann")
    edgetrain_("users", "add", "scanner")
    ann = find_user(find_pool(deployed.pool_id), "ann")
    before = ann.password
    for name, password, problem in [
        ("ann", "short", "ann keeps the old one"),
        ("bob", PASSWORD, "no user is named 'bob'"),
        ("a b", PASSWORD, "the name is 'a b'"),
        ("scanner", PASSWORD, "is a machine user"),
    ]:
        refused = edgetrain_("users", "reset-password", name, "--password-stdin", stdin=f"{password}\n")
        assert (refused.code, problem in refused.sentence) == (2, True)
    assert (ann.password, signed_out) == (before, [])
    assert edgetrain_("users", "reset-password", "ann", "--json").document["password"] == ann.password != before
    given = edgetrain_("users", "reset-password", "ann", "--password-stdin", stdin=f"{PASSWORD}\n")
    assert PASSWORD not in given.stdout + given.stderr
    assert (ann.password, ann.status.value, signed_out) == (PASSWORD, "CONFIRMED", ["ann", "ann"])


def test_list_shows_users_without_access_and_sync_restores_it(edgetrain_, deployed, gateway):
    assert "users invite NAME" in edgetrain_("users", "list").stderr
    edgetrain_("users", "add", "scanner")
    edgetrain_("users", "invite", "ann", "--email", "ann@example.org")
    shown = edgetrain_("users", "list").stdout
    assert "ann@example.org" in shown
    assert "active" in shown
    gateway.audience.pop()
    locked = edgetrain_("users", "list")
    assert "rejected by the API" in locked.stdout
    assert "users sync" in locked.stderr
    assert edgetrain_("users", "sync", "--json").document == {"admitted": ["scanner"]}
    assert "already" in edgetrain_("users", "sync").stderr
    document = user_documents.UsersDocument.model_validate(edgetrain_("users", "list", "--json").document)
    assert [machine.admitted for machine in document.machines] == [True]


def test_remove(edgetrain_, deployed):
    edgetrain_("users", "add", "scanner")
    assert "removed" in edgetrain_("users", "remove", "scanner").stdout
    assert edgetrain_("users", "list", "--json").document == {"people": [], "machines": []}


def test_without_a_cloud(edgetrain_, process):
    for words in (("users", "list"), ("token", "scanner")):
        outcome = edgetrain_(*words)
        assert (outcome.code, "no embedded cloud runs" in outcome.sentence) == (2, True)


def test_the_same_from_python(deployed, tmp_path):
    users = cloud.deployment("local", tmp_path / "cloud", None).users
    assert users.add("scanner", ["detect", "contribute"]).scopes == ("detect", "contribute")
    assert users.invite("ann", roles="reviewer").password
    users.set_role("ann", "operator")
    users.set_role("ann", "reviewer", enabled=False)
    with pytest.raises(UsageError, match="the role is 'boss': expected one of reviewer, admin, operator"):
        users.invite("bob", roles=["boss"])
    assert [(one.name, one.reviewer, one.operator) for one in users.list().people] == [("ann", False, True)]
