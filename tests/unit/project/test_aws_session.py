"""Everything that a session deploys is deleted, however the session ends."""

import subprocess

import pytest

from edgetrain.cloud.connection import Connection
from edgetrain.deployment.naming import PREFIX_VARIABLE
from tests.account import __main__ as program
from tests.account import stacks
from tests.helpers.cloud.target import SITE_PROFILE_VARIABLE, TARGET_VARIABLE

OPTIONS = program._options(["--yes"])
BOTH = ["Test01234567", "Tarm01234567"]


def raising(error):
    def deploy(*_, **__):
        raise error

    return deploy


@pytest.fixture
def session(monkeypatch):
    """Return a function that runs a session with a fake deployment and fake tests.

    It returns exit code, deleted prefixes and written results.
    """
    for name in (TARGET_VARIABLE, PREFIX_VARIABLE, "EDGETRAIN_CLOUD"):
        monkeypatch.setenv(name, "")

    def play(deploy=lambda *_, **__: None, tests=lambda *_, **__: pytest.ExitCode.OK, left=(), endpoint=None):
        removed = []
        written = []
        monkeypatch.setattr(program, "deploy", deploy)
        monkeypatch.setattr(program.pytest, "main", tests)
        monkeypatch.setattr(program, "remove", lambda _, prefix, __: removed.append(prefix) or list(left))
        monkeypatch.setattr(program, "list_deployed_stacks", lambda *_: [])
        monkeypatch.setattr(program.page, "write", lambda _outcomes, cloud, _when: written.append(cloud))
        code = program._session(Connection(endpoint), "eu-west-1", "Test01234567", OPTIONS)
        return code, removed, written

    return play


def test_after_tests_that_passed(session):
    assert session() == (0, BOTH, ["AWS"])
    assert session(endpoint="http://127.0.0.1:1") == (0, BOTH, ["embedded cloud"])


@pytest.mark.parametrize(
    ("ended", "code"), [(pytest.ExitCode.TESTS_FAILED, 1), (pytest.ExitCode.NO_TESTS_COLLECTED, 1), (2, 130)]
)
def test_after_tests_that_did_not(session, ended, code):
    assert session(tests=lambda *_, **__: ended) == (code, BOTH, ["AWS"])


@pytest.mark.parametrize(("error", "code"), [(subprocess.CalledProcessError(1, "cdk"), 1), (KeyboardInterrupt(), 130)])
def test_after_a_deployment_that_did_not_end_well(session, error, code):
    def none(*_, **__):
        raise AssertionError("no test runs without a deployment")

    assert session(deploy=raising(error), tests=none) == (code, BOTH, ["AWS"])


def test_after_an_error_of_our_own(session, monkeypatch):
    torn = []
    monkeypatch.setattr(program, "_tear_down", lambda _, prefix: torn.append(prefix) or 0)
    with pytest.raises(RuntimeError):
        session(deploy=raising(RuntimeError()))
    assert torn == ["Test01234567"]


def test_remaining_resources_are_reported_as_a_failure(session, capsys):
    assert session(left=["AWS::S3::Bucket b: AccessDenied"])[0] == 1
    output = capsys.readouterr().err
    assert "left: AWS::S3::Bucket b: AccessDenied" in output
    assert "make test-aws ARGS='--tear-down Test01234567'" in output


def test_the_second_account_is_emptied_too_and_named_for_the_next_try(session, monkeypatch, capsys):
    monkeypatch.setenv(SITE_PROFILE_VARIABLE, "ward")
    monkeypatch.setattr(program, "site_account", lambda: Connection(region="eu-north-1"))
    monkeypatch.setattr(program, "remove_site", lambda _, prefix: [f"stack {prefix}EdgetrainSite is DELETE_FAILED"])
    assert session(deploy=raising(KeyboardInterrupt()))[:2] == (130, BOTH)
    output = capsys.readouterr().err
    assert "left: stack Test01234567EdgetrainSite is DELETE_FAILED" in output
    assert "ARGS='--tear-down Test01234567 --site-profile ward --site-region eu-north-1'" in output


def test_a_command_for_the_second_account_has_none_of_the_first_ones_credentials(monkeypatch):
    first = {"AWS_PROFILE": "operator", "AWS_SESSION_TOKEN": "operator's", "AWS_REGION": "eu-west-1", "PATH": "/bin"}
    monkeypatch.setattr(stacks, "node_environment", lambda: first)
    owner = Connection(None, "eu-north-1", "key", "secret")
    assert stacks.environment_of(owner) == {"PATH": "/bin", **owner.environment()}
    assert stacks.environment_of(Connection()) == first


def test_an_account_gets_a_deployment_for_each_architecture(monkeypatch):
    commands = []
    monkeypatch.setattr(stacks, "node_environment", dict)
    monkeypatch.setattr(
        stacks.subprocess, "run", lambda command, env, **_: commands.append((env[PREFIX_VARIABLE], command[-1]))
    )
    stacks.deploy(Connection(), "Test01234567", with_site=False, with_endpoints=True)
    assert commands == [("Test01234567", "architecture=x86_64"), ("Tarm01234567", "architecture=arm64")]
